//! Converts the events for which a state waits.
//!
//! A timer of the ritual is a `wait` until its due time, so only its own job receives it. Other events come from the site.

use serde_json::{Value, json};

use super::place::Place;
use super::ritual::Ritual;
use super::task::Task;

/// The type of the event of a timer.
pub(super) const TIMER_FIRED: &str = "timer.fired:v1";

const TIME_LEFT: &str = r#"${ ($context.pendingTimers[0] // error("no timer is pending; call scheduleTimer first"))
  | "PT\(([.dueMs - now * 1000, 0] | max | round) / 1000)S" }"#;
const TIMER_DATA: &str = ". + ($context.pendingTimers[0] | {timerId, scheduledFor: (.dueMs / 1000 | floor | todate)})";

/// Waits for the events of a handler and merges their data into that of the ritual: for the first one, or for `all`.
pub(super) fn receive(handler: &Place<'_>, all: bool, ritual: &mut Ritual<'_>) -> Task {
    let events = handler.all(&["eventRef", "eventRefs"]);
    if events.is_empty() {
        ritual.error(handler, "`eventRef` is missing");
    }
    let names: Vec<&str> = events.iter().filter_map(|event| ritual.text(event)).collect();
    let types: Vec<&str> = names.into_iter().map(|name| ritual.event_type(name)).collect();
    if ritual.awaits_timers && types.contains(&TIMER_FIRED) {
        if types.len() > 1 {
            ritual.error(handler, format!("give `{TIMER_FIRED}` an entry of its own"));
        }
        return Task::new(json!({ "wait": TIME_LEFT })).output(TIMER_DATA).export(".pendingTimers |= .[1:]");
    }
    let filters: Vec<Value> = types.into_iter().map(|kind| json!({ "with": { "type": kind } })).collect();
    let to = match filters.as_slice() {
        [one] => json!({ "one": one }),
        _ if all => json!({ "all": filters }),
        _ => json!({ "any": filters }),
    };
    Task::new(json!({ "listen": { "to": to } })).output("$input + (map(objects) | add)")
}
