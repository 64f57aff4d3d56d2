//! The gauges about the whole site. Every node has them, so they have no gap when the leader changes.

use std::collections::HashSet;

use fleet_core::Timestamp;
use fleet_core::limits::SCHEDULES_MAX;
use fleet_model::jobs::queue;
use fleet_model::jobs::record::JobState;
use fleet_model::schedules;
use fleet_model::site::record::Counters;
use fleet_store::{Error, StateReader};
use metrics::gauge;

use crate::history::{Load, Minutes};
use crate::machine::{percent, tenths};
use crate::{Member, streams};

/// The minutes over which rates are averaged.
pub(crate) const RATE_MINUTES: u64 = 5;
/// The minutes whose jobs count for the success rate and the percentile.
const RECENT_MINUTES: u64 = 60;

/// The load now. A node that an operator has drained is not expected to be online.
pub(crate) fn load(counters: &Counters, members: &[Member]) -> Load {
    let online = || members.iter().filter(|member| member.is_online);
    let held = JobState::ALL.into_iter().filter(|state| state.has_holder());
    Load {
        queued: counters.jobs_in(JobState::Queued),
        slots_busy: held.map(|state| counters.jobs_in(state)).sum(),
        slots: online().map(|member| u64::from(member.slots)).sum(),
        nodes_online: online().count() as u64,
        nodes: members.iter().filter(|member| member.is_online || !member.is_drained).count() as u64,
    }
}

pub(crate) fn set_load(load: Load, members: &[Member]) {
    gauge!("job_queue_depth").set(load.queued as f64);
    gauge!("casare_jobs_pending").set(load.queued as f64);
    gauge!("casare_jobs_running").set(load.slots_busy as f64);
    gauge!("fleet_slots").set(load.slots as f64);
    gauge!("robot_availability").set(percent(load.nodes_online, load.nodes).unwrap_or(100.0));
    for (status, count) in robots_by_status(members) {
        gauge!("casare_robots_total", "status" => status).set(count);
    }
}

/// `idle` and `busy` are NaN if the load is unknown.
fn robots_by_status(members: &[Member]) -> [(&'static str, f64); 4] {
    let status_of = |member: &Member| match member {
        Member { is_drained: true, .. } => Some("maintenance"),
        Member { is_online: false, .. } => Some("offline"),
        Member { is_busy, .. } => is_busy.map(|is_busy| if is_busy { "busy" } else { "idle" }),
    };
    let count = |status: Option<&str>| members.iter().filter(|member| status_of(member) == status).count();
    ["idle", "busy", "offline", "maintenance"].map(|status| match status {
        "idle" | "busy" if count(None) > 0 => (status, f64::NAN),
        _ => (status, count(Some(status)) as f64),
    })
}

/// Reads from the jobs in `state` which `members` are busy.
pub(crate) fn find_busy(state: &StateReader, members: &mut [Member]) -> Result<(), Error> {
    let busy: HashSet<_> = queue::held(state)?.into_values().filter_map(|job| job.node).collect();
    for member in members {
        member.is_busy = Some(busy.contains(&member.id));
    }
    Ok(())
}

/// Without recent jobs, the values are those for which no alert fires.
pub(crate) fn set_results(minutes: &Minutes, now: Timestamp) {
    let recent = minutes.latest(RECENT_MINUTES, now).0.period(0);
    gauge!("workflow_success_rate").set(recent.success_percent.unwrap_or(100.0));
    gauge!("workflow_duration_p95").set(recent.durations.map_or(0.0, |durations| durations.p95_ms as f64 / 1_000.0));
    let (latest, length) = minutes.latest(RATE_MINUTES, now);
    gauge!("error_rate").set(tenths(latest.period(0).failed as f64 / length));
}

/// For a node without a copy, which must not keep the values from the time when it had one.
pub(crate) fn set_jobs_unknown() {
    for name in
        ["workflow_success_rate", "workflow_duration_p95", "error_rate", "casare_schedules_active", "fleet_stream_lag"]
    {
        gauge!(name).set(f64::NAN);
    }
}

/// Reads all schedules. Returns the time of the next tick.
pub(crate) fn set_schedules(state: &StateReader) -> Result<Option<Timestamp>, Error> {
    let (mut active, mut lag) = (0, 0);
    for (name, schedule) in schedules::list(state, None, SCHEDULES_MAX as usize)? {
        if schedule.is_active() {
            active += 1;
            lag = lag.max(streams::of_schedule(state, name, &schedule)?.map_or(0, |consumer| consumer.pending));
        }
    }
    gauge!("casare_schedules_active").set(f64::from(active));
    gauge!("fleet_stream_lag").set(lag as f64);
    schedules::next_due(state)
}
