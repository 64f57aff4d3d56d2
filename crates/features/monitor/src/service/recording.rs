//! Stores the history on the leader, and reads it on every node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Error, site_clock};
use fleet_site_access::blocking;
use fleet_site_access::documents::{self, Changes, Stored};

use super::{Monitor, late_jobs};
use crate::history::{HOUR_MS, HOURS_MAX, Hour};

const LOOK_EVERY: Duration = Duration::from_secs(60);
/// Nodes whose disks an hour records.
const DISKS_MAX: usize = 16;
/// Old hours that one write deletes.
const DELETED_AT_ONCE_MAX: usize = 24;

impl Monitor {
    /// Stores the minutes while this node leads. They stay in memory, so a failed write is repeated later.
    pub(super) async fn record(&self) {
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            if self.site.group().serving_term().is_some()
                && let Err(error) = self.store_due().await
            {
                tracing::debug!(error = %chain(&error), "the history was not stored");
            }
        }
    }

    async fn store_due(&self) -> Result<(), Error> {
        // All hours are stored from one copy, so that they agree about the marks that they include.
        let now = site_clock().now();
        let minutes = Arc::new(self.minutes().clone());
        let state = self.site.reader()?;
        let searched = Arc::clone(&minutes);
        let search = blocking("look for late jobs", move || late_jobs::corrections(&state, &searched));
        let Some(corrections) = search.await? else { return Ok(()) };
        for (known, corrected) in corrections {
            let mut changes = Changes::default();
            changes.put(&known.name, Some(&known), &corrected)?;
            changes.commit(&self.site).await?;
        }

        for from_ms in minutes.hours() {
            let name = Hour::name(from_ms);
            let stored: Option<Stored<Hour>> = documents::get(&self.site.reader()?, &name)?;
            let known = stored.as_ref().map_or_else(|| Hour::empty(from_ms), |stored| stored.value.clone());
            let Some(mut hour) = minutes.due(&known, now) else { continue };
            // The disks of now say nothing about an hour that is stored late.
            if now.0 < hour.until_ms + HOUR_MS / 4 {
                hour.disks = self.fullest_disks().await?;
            }
            let mut changes = Changes::default();
            changes.put(&name, stored.as_ref(), &hour)?;
            if stored.is_none() {
                self.read(Self::oldest_beyond_limit).await?.iter().for_each(|old| changes.delete(old));
            }
            changes.commit(&self.site).await?;
            metrics::counter!("fleet_history_writes_total").increment(1);
        }
        Ok(())
    }

    async fn fullest_disks(&self) -> Result<BTreeMap<String, u64>, Error> {
        let mut nodes = self.health_of_all().await?;
        nodes.retain(|node| node.disk_percent.is_some());
        nodes.sort_by_key(|node| node.disk_free_bytes);
        Ok(nodes.into_iter().take(DISKS_MAX).map(|node| (node.node, node.disk_used_bytes)).collect())
    }

    /// The hours that must make room for a new one.
    fn oldest_beyond_limit(&self) -> Result<Vec<Stored<Hour>>, Error> {
        let mut hours = documents::list(&self.site.reader()?, None, HOURS_MAX + DELETED_AT_ONCE_MAX - 1)?;
        hours.truncate((hours.len() + 1).saturating_sub(HOURS_MAX));
        Ok(hours)
    }

    /// The hours from `from_ms` on, oldest first, with the minutes that are not stored yet.
    pub(super) fn hours(&self, from_ms: u64) -> Result<Vec<Hour>, Error> {
        let before = Hour::name(from_ms.saturating_sub(1));
        let stored = documents::list::<Hour>(&self.site.reader()?, Some(&before), HOURS_MAX)?;
        let mut hours: BTreeMap<u64, Hour> = stored.into_iter().map(|hour| (hour.value.from_ms, hour.value)).collect();
        let minutes = self.minutes();
        for from_ms in minutes.hours().into_iter().filter(|start_ms| *start_ms >= from_ms) {
            let known = hours.remove(&from_ms).unwrap_or_else(|| Hour::empty(from_ms));
            hours.insert(from_ms, minutes.complete(known));
        }
        Ok(hours.into_values().collect())
    }
}
