//! Reports how close the state and the polling triggers are to their limits.

use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::limits::TRIGGERS_MAX;
use fleet_model::state::record::{
    KEYS_MAX, NAMESPACE_BYTES_MAX, NAMESPACES_MAX, RECEIPTS_MAX, SITE_BYTES_MAX, StateUsage,
};
use fleet_model::state::tables::STATE_USAGE;
use fleet_model::triggers::record::poll::POLLED_ITEMS_MAX;
use fleet_model::triggers::tables::POLLS;
use fleet_site_access::{Site, next_beat, read_failed};
use fleet_store::{StateRead, StateReader};

const UPDATE_EVERY: Duration = Duration::from_secs(10);

/// Updates the gauges for ever. They are 0 unless this node leads.
pub(crate) async fn update_gauges(site: Site) {
    loop {
        next_beat(UPDATE_EVERY).await;
        let state = site.group().serving_term().map(|_| site.reader()).transpose();
        if let Err(error) = state.and_then(|state| update(state.as_ref()).map_err(read_failed)) {
            tracing::warn!(error = %chain(&error), "cannot measure the state between jobs");
        }
    }
}

fn update(state: Option<&StateReader>) -> Result<(), fleet_store::Error> {
    let triggers_max = usize::try_from(TRIGGERS_MAX).unwrap_or(usize::MAX);
    let polls = state.map(|state| state.scan(&POLLS, &(), None, triggers_max)).transpose()?.unwrap_or_default();
    let usages =
        state.map(|state| state.scan(&STATE_USAGE, &(), None, NAMESPACES_MAX)).transpose()?.unwrap_or_default();
    let largest = |count: fn(&StateUsage) -> u64| usages.iter().map(|(_, usage)| count(usage)).max().unwrap_or(0);

    for (limit, used, max) in [
        ("keys", largest(|usage| usage.keys), KEYS_MAX),
        ("bytes", largest(|usage| usage.bytes), NAMESPACE_BYTES_MAX),
        ("changes", largest(|usage| usage.receipts), RECEIPTS_MAX),
        ("site_bytes", usages.iter().map(|(_, usage)| usage.bytes).sum(), SITE_BYTES_MAX),
        ("namespaces", usages.len() as u64, NAMESPACES_MAX as u64),
        ("polled_items", polls.iter().map(|(_, poll)| poll.items).max().unwrap_or(0), POLLED_ITEMS_MAX),
    ] {
        metrics::gauge!("fleet_state_used_percent", "limit" => limit).set(100.0 * used as f64 / max as f64);
    }
    Ok(())
}
