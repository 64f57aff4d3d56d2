//! Decides which problems a trigger shows, such as a schedule that keeps it from starting jobs. Pure.

use fleet_core::Timestamp;
use fleet_store::record::{Schedule, Timing, Trigger, TriggerSource};

use crate::firing::{passes_body, starts_directly};

/// Follows the robot's name in the recorded error of a file trigger if that is only a warning.
pub const WARNING_MARK: &str = "warning: ";

/// The warning that a robot has recorded in place of an error.
#[must_use]
pub fn shown_warning(trigger: &Trigger) -> Option<String> {
    let (robot, text) = trigger.stats.error.split_once(": ")?;
    let warning = text.strip_prefix(WARNING_MARK)?;
    matches!(trigger.source, TriggerSource::Files(_)).then(|| format!("on {robot}, {warning}"))
}

/// The problems of the trigger `name` with its own `schedule`, followed by its last error. Empty if it has neither.
#[must_use]
pub fn shown_error(name: &str, trigger: &Trigger, schedule: Option<&Schedule>, now: Timestamp) -> String {
    let last = if shown_warning(trigger).is_some() { "" } else { trigger.stats.error.as_str() };
    match obstacle(name, trigger, schedule, now) {
        None => last.to_owned(),
        Some(obstacle) if last.is_empty() => obstacle,
        Some(obstacle) => format!("{obstacle}. Last attempt: {last}"),
    }
}

fn obstacle(name: &str, trigger: &Trigger, schedule: Option<&Schedule>, now: Timestamp) -> Option<String> {
    let is_form = trigger.form().is_some();
    let advice = format!("run `fleetctl trigger set {name} --workflow WORKFLOW`");
    let Some(schedule) = schedule else {
        let effect = if is_form { "the form answers 404" } else { "it starts no jobs itself" };
        return trigger.schedule.map(|_| format!("its schedule was deleted, so {effect}; {advice}"));
    };
    if !takes_events(schedule, trigger) {
        return Some(format!("its schedule no longer takes its events, so it starts no jobs itself; {advice}"));
    }

    // Other triggers record an error when a closed schedule refuses an event.
    let is_open = schedule.is_active() && schedule.plan.is_open(now);
    (is_form && !trigger.is_disabled && !is_open).then(|| {
        format!("its schedule starts no jobs now, so the form answers 404; see `fleetctl schedule get {name}`")
    })
}

/// Whether any event of `trigger` can start a job of `schedule`, which may have a filter.
fn takes_events(schedule: &Schedule, trigger: &Trigger) -> bool {
    if passes_body(trigger) || trigger.poll().is_some() {
        return starts_directly(schedule, trigger);
    }
    matches!(&schedule.plan.timing, Timing::On { types, .. } if types.is_empty() || types.contains(&trigger.event_type))
}
