//! Starts scheduled backups on the leader, records interrupted ones as failed, and keeps the gauges current.

use std::sync::atomic::Ordering;
use std::time::Duration;

use fleet_archives::Origin;
use fleet_core::error::chain;
use fleet_core::{Clock, Error, Timestamp, site_clock};
use fleet_replication::Remembered;
use fleet_site_access::documents::Stored;
use fleet_site_access::next_beat;
use metrics::gauge;
use uuid::Uuid;

use super::{Work, Worker};
use crate::records::{self, Record};
use crate::release::Restore;
use crate::stored_plan::StoredPlan;
use crate::{Settings, plan};

/// Time between two checks.
const LOOK_EVERY: Duration = Duration::from_secs(2);

impl Worker {
    /// Checks as long as the node runs.
    pub(super) async fn keep_time(&self) {
        let (mut has_gauges, mut known, mut plan) = (false, Remembered::default(), Remembered::default());
        loop {
            next_beat(LOOK_EVERY).await;
            self.tasks.expire().await;
            let health = self.look(&mut known, &mut plan).unwrap_or_else(|error| {
                tracing::debug!(error = chain(&error), "the schedule of backups was not checked");
                None
            });
            if let Err(error) = self.end_interrupted(&mut known).await {
                tracing::warn!(error = chain(&error), "an interrupted backup was not recorded");
            }
            // A former leader resets its gauges.
            if std::mem::replace(&mut has_gauges, health.is_some()) || has_gauges {
                let (age, has_failed) = health.unwrap_or_default();
                gauge!("fleet_backup_age_seconds").set(age.as_secs_f64());
                gauge!("fleet_backup_failed").set(u8::from(has_failed));
            }
        }
    }

    /// Starts a backup if one is due. Returns the age of the newest good backup and whether the last one or its retention
    /// failed, if this node leads a site with backups.
    fn look(
        &self,
        known: &mut Remembered<Vec<Stored<Record>>>,
        plan: &mut Remembered<Option<Stored<StoredPlan>>>,
    ) -> Result<Option<(Duration, bool)>, Error> {
        if self.context.site.group().serving_term().is_none() {
            return Ok(None);
        }
        let (site, now) = (&self.context.site, site_clock().now());
        let settings =
            self.context.settings_from(|| plan.get(site.group().applied_index(), || self.context.stored_plan()))?;
        let records = known.get(site.group().applied_index(), || records::all(site))?;
        let is_running = || self.tasks.running().iter().any(|record| record.origin() == Some(Origin::Scheduled));
        if !is_running() && self.due(&settings, &records)?.is_some_and(|due| due <= site_clock().due_until()) {
            let id = Uuid::now_v7();
            let record = self.new_record(id, Origin::Scheduled, settings.encrypt);
            self.submit(id, Work::Store(record, settings.place()?.clone()))?;
        }
        if records.is_empty() && settings.schedule.is_none() {
            return Ok(None);
        }
        // An export must not hide that the schedule stores nothing.
        let counts = |record: &Record| settings.schedule.is_none() || record.origin() != Some(Origin::Exported);
        // Neither must a backup from a time that was ahead.
        let mut past = records.iter().filter(|record| record.started_at <= now);
        let newest = past.clone().find(|record| record.is_good() && counts(record));
        let newest = newest.map_or(self.watching_since(now), |record| record.started_at);
        // The caller of an export has seen its failure.
        let last = past.find(|record| record.ended_at.is_some() && record.origin() != Some(Origin::Exported));
        Ok(Some((
            now.saturating_since(newest),
            last.is_some_and(|record| !record.is_good() || record.has_retention_failed),
        )))
    }

    /// Ends the recorded backups that are not running on this node, if it leads. Their own node cannot record a result.
    async fn end_interrupted(&self, known: &mut Remembered<Vec<Stored<Record>>>) -> Result<(), Error> {
        let site = &self.context.site;
        if site.group().serving_term().is_none() {
            return Ok(());
        }
        // In this order, because a task starts before its record exists.
        let records = known.get(site.group().applied_index(), || records::all(site))?;
        let running = self.tasks.running();
        let is_interrupted =
            |record: &&Stored<Record>| record.ended_at.is_none() && running.iter().all(|task| task.id != record.id);
        let interrupted: Vec<_> = records.iter().filter(is_interrupted).collect();
        if interrupted.is_empty() { Ok(()) } else { records::end_interrupted(site, &interrupted).await }
    }

    /// The time of the next scheduled backup. A restored site has none until its release, so that the retention deletes no
    /// backup that the operator may still prefer.
    pub(crate) fn due(&self, settings: &Settings, records: &[Stored<Record>]) -> Result<Option<Timestamp>, Error> {
        let Some(schedule) = &settings.schedule else { return Ok(None) };
        if Restore::of(&self.context.site)?.is_some() {
            return Ok(None);
        }
        let own = *self.last_attempt.lock();
        let attempts: Vec<_> = records.iter().filter_map(|record| record.attempt()).chain(own).collect();
        let now = site_clock().now();
        Ok(plan::due(schedule, &attempts, self.watching_since(now), now))
    }

    /// The start of this worker, or the earliest time to which the site's time was set back since.
    fn watching_since(&self, now: Timestamp) -> Timestamp {
        Timestamp(self.started_at_ms.fetch_min(now.0, Ordering::Relaxed)).min(now)
    }
}
