//! The record of a restore, and the release that ends it.

use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, Timestamp, site_clock};
use fleet_model::command::Action;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::Timing;
use fleet_model::triggers::command::TriggerCommand;
use fleet_model::{schedules, triggers};
use fleet_node::decisions::schedules::next_tick;
use fleet_protocol::pb::v1;
use fleet_site_access::documents::{Changes, Document};
use fleet_site_access::{Site, documents, read_failed};
use fleet_store::StateReader;
use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};

/// Commands that are proposed together.
const PROPOSED_AT_ONCE_MAX: usize = 64;

/// Exists from the restore of the site until its release.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Restore {
    pub(crate) backup_at: Timestamp,
    pub(crate) restored_at: Timestamp,
    /// The schedules and triggers that the restore has paused.
    pub(crate) schedules: Vec<String>,
    pub(crate) triggers: Vec<String>,
}

impl Document for Restore {
    const KIND: &'static str = documents::RESTORE_KEY.0;
}

impl Restore {
    /// The name of the only one.
    pub(crate) const NAME: &'static str = documents::RESTORE_KEY.1;

    /// The restore of `site`, if it is not released.
    pub(crate) fn of(site: &Site) -> Result<Option<v1::SiteRestore>, Error> {
        let state = site.reader()?;
        documents::get::<Self>(&state, Self::NAME)?.map(|restore| restore.message(&state)).transpose()
    }

    fn message(&self, state: &StateReader) -> Result<v1::SiteRestore, Error> {
        let mut still_paused = Vec::new();
        for name in &self.schedules {
            if stays_paused(state, name).map_err(read_failed)? {
                still_paused.push(name.clone());
            }
        }
        Ok(v1::SiteRestore {
            backup_ms: self.backup_at.0,
            restored_ms: self.restored_at.0,
            schedules: self.schedules.len() as u64,
            triggers: self.triggers.len() as u64,
            still_paused,
        })
    }
}

/// Whether the schedule `name` is paused with starts or times that the lost site may have run after the backup.
fn stays_paused(state: &StateReader, name: &str) -> Result<bool, fleet_store::Error> {
    let is_paused = schedules::schedule(state, name)?.is_some_and(|schedule| schedule.is_paused);
    let has_times = schedules::backfill(state, name)?.is_some_and(|backfill| !backfill.waiting.is_empty());
    Ok(is_paused && (has_times || schedules::backlog(state, name)?.is_some()))
}

/// Resumes what the restore has paused, and ends the hold. The record is deleted last, so a failed release can be repeated.
pub(crate) async fn release(site: &Site) -> Result<v1::SiteRestore, Error> {
    let state = site.current_reader().await?;
    let restore = documents::get::<Restore>(&state, Restore::NAME)?.ok_or_else(|| {
        Error::new(ErrorKind::FailedPrecondition, format!("site {} does not wait for a release", site.name()))
            .with_next_step("After `fleetctl site recover`, use `fleetctl site recover --release-hold`.")
    })?;
    let (now, mut actions) = (site_clock().now(), Vec::new());
    let message = restore.message(&state)?;
    let mut resumed = 0;
    for name in restore.schedules.iter().filter(|name| !message.still_paused.contains(name)).cloned() {
        let Some(schedule) = schedules::schedule(&state, &name).map_err(read_failed)? else { continue };
        resumed += 1;
        let next = match schedule.plan.timing {
            Timing::After(delay_ms) => Some(now.saturating_add(Duration::from_millis(delay_ms))),
            _ => next_tick(&schedule.plan, schedule.created_at, now)?,
        };
        actions.push(Action::Schedule(Box::new(ScheduleCommand::resume(name, next))));
    }
    for name in restore.triggers.iter().cloned() {
        if triggers::trigger(&state, &name).map_err(read_failed)?.is_some() {
            actions.push(Action::Trigger(Box::new(TriggerCommand::Enable { name, is_enabled: true })));
        }
    }
    drop(state);
    for batch in actions.chunks(PROPOSED_AT_ONCE_MAX) {
        let proposals: Vec<_> = batch.iter().map(|action| site.propose(action.clone())).collect();
        try_join_all(proposals).await?;
    }
    site.propose(Action::EndHold).await?;
    let mut changes = Changes::default();
    changes.delete(&restore);
    changes.commit(site).await?;
    tracing::info!(still_paused = ?message.still_paused, "the restored site is released");
    Ok(v1::SiteRestore { schedules: resumed, ..message })
}
