//! Decides which problems a trigger shows, such as a schedule that keeps it from starting jobs. Pure.

use fleet_core::Timestamp;
use fleet_model::schedules::record::{Schedule, Timing};
use fleet_model::triggers::record::{Trigger, TriggerSource};

use crate::firing::{passes_body, starts_directly};

/// Follows the robot's name in the recorded error of a file trigger if that is only a warning.
pub const WARNING_MARK: &str = "warning: ";

/// The warning that a robot has recorded in place of an error.
#[must_use]
pub fn shown_warning(trigger: &Trigger) -> Option<String> {
    // The stored record has one text for the robot, the mark and the message.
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

/// Why a trigger with a workflow refuses all events, until it gets a schedule for them again.
pub(crate) fn disconnection(trigger: &Trigger, schedule: Option<&Schedule>) -> Option<&'static str> {
    match schedule {
        None => trigger.schedule.map(|_| "its schedule was deleted"),
        Some(schedule) => (!takes_events(schedule, trigger)).then_some("its schedule no longer takes its events"),
    }
}

fn obstacle(name: &str, trigger: &Trigger, schedule: Option<&Schedule>, now: Timestamp) -> Option<String> {
    let is_form = trigger.form().is_some();
    if let Some(cause) = disconnection(trigger, schedule) {
        let effect = if is_form { "the form answers 404" } else { "it accepts no events" };
        return Some(format!("{cause}, so {effect}; run `fleetctl trigger set {name} --workflow WORKFLOW`"));
    }

    // Other triggers record an error when a closed schedule refuses an event.
    let is_open = schedule.is_none_or(|schedule| schedule.is_active() && schedule.plan.is_open(now));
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
