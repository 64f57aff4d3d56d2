//! Runs the polling triggers, on the leader. One task, which ends with the daemon and owns a task for each trigger.
//!
//! The log has all progress, so a new leader continues the open poll. Only the pauses are local: it begins without one.

mod doubts;
mod listing;
mod poll;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Error, Timestamp};
use fleet_model::triggers;
use fleet_model::triggers::record::Trigger;
use fleet_replication::Remembered;
use fleet_site_access::{next_beat, read_failed};
use tokio::task::JoinSet;

use crate::Hooks;

/// The pause between two readings of the triggers.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Polls while this node leads.
pub async fn run(hooks: Hooks) {
    let mut enabled = Remembered::default();
    // A change of the settings replaces the task of a trigger.
    let mut tasks: BTreeMap<(u128, Timestamp), JoinSet<()>> = BTreeMap::new();
    loop {
        next_beat(LOOK_EVERY).await;
        let mut earlier = std::mem::take(&mut tasks);
        if hooks.site.group().serving_term().is_none() {
            metrics::gauge!("fleet_polls_failing").set(0);
            continue;
        }

        let triggers =
            enabled.get(hooks.site.group().applied_index(), || read_enabled(&hooks)).unwrap_or_else(|error| {
                tracing::warn!(error = %chain(&error), "cannot read the polling triggers");
                Arc::default()
            });
        let failing = triggers.iter().filter(|(_, trigger)| !trigger.stats.error.is_empty());
        metrics::gauge!("fleet_polls_failing").set(failing.count() as f64);

        for (name, trigger) in triggers.iter() {
            let version = (trigger.id, trigger.changed_at);
            let mut task = earlier.remove(&version).unwrap_or_default();
            if let Some(Err(error)) = task.try_join_next() {
                tracing::error!(trigger = name, %error, "a poll has crashed and starts again");
            }
            if task.is_empty() {
                task.spawn(poll::repeat(hooks.clone(), name.clone(), trigger.clone()));
            }
            tasks.insert(version, task);
        }
    }
}

fn read_enabled(hooks: &Hooks) -> Result<Arc<Vec<(String, Trigger)>>, Error> {
    let mut all = triggers::all(&hooks.site.reader()?).map_err(read_failed)?;
    all.retain(|(_, trigger)| trigger.poll().is_some() && !trigger.is_disabled);
    Ok(Arc::new(all))
}
