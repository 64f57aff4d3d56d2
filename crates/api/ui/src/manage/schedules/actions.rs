//! The actions about schedules.

use serde_json::{Map, Value, json};

use crate::action::{Action, Reversal, Then};
use crate::fields::Fields;
use crate::manage::{restore_defaults, workflow_field};

/// The API reads this time as "none".
const NO_TIME: &str = "1970-01-01T00:00:00Z";
const MORE_SETTINGS: &[&str] = &[
    "afterMs",
    "at",
    "on",
    "input",
    "overlap",
    "catchUp",
    "catchUpWithinMs",
    "queue",
    "priority",
    "jitterMs",
    "startsAt",
    "endsAt",
    "maxRuns",
    "calendar",
];

pub(super) const CREATE: Action = Action {
    fixable: &["workflow"],
    fields: &["name", "workflow", "cron", "zone", "everyMs"],
    more_fields: MORE_SETTINGS,
    keywords,
    then: Then::Open(|visit, created| visit.to("/schedules").below(created.text("/schedule/name"))),
    ..Action::new(
        "schedule_create",
        &fleet_operations::schedules::CREATE,
        ["New schedule", "Create the schedule", "The schedule is created"],
    )
};
pub(super) const CHANGE: Action = Action {
    fields: &["cron", "zone", "everyMs", "workflow"],
    more_fields: MORE_SETTINGS,
    keywords,
    current_json: Some(("schedule get", |schedule, _| schedule)),
    prepare: reset_emptied_settings,
    ..Action::new(
        "schedule_set",
        &fleet_operations::schedules::SET,
        ["Change", "Change the schedule", "The schedule is changed"],
    )
};
pub(super) const PAUSE: Action = Action {
    reversal: Reversal::Undo("schedule_resume"),
    ..Action::new(
        "schedule_pause",
        &fleet_operations::schedules::PAUSE,
        ["Pause", "Pause the schedule", "The schedule is paused"],
    )
};
pub(super) const RESUME: Action = Action {
    reversal: Reversal::Undo("schedule_pause"),
    ..Action::new(
        "schedule_resume",
        &fleet_operations::schedules::RESUME,
        ["Resume", "Resume the schedule", "The schedule starts jobs again"],
    )
};
pub(super) const RUN: Action = Action {
    then: Then::Open(|visit, started| match started["jobId"].as_str() {
        Some(job) => visit.to("/jobs").below(job),
        None => visit.to("/schedules").below(started.text("name")),
    }),
    ..Action::new(
        "schedule_trigger",
        &fleet_operations::schedules::TRIGGER,
        ["Run now", "Start a job now", "The job is submitted"],
    )
};
pub(super) const DELETE: Action = Action {
    reversal: Reversal::Final("The schedule starts no more jobs. Those that it has started continue."),
    then: Then::Open(|visit, _| visit.to("/schedules")),
    ..Action::new(
        "schedule_delete",
        &fleet_operations::schedules::DELETE,
        ["Delete", "Delete the schedule", "The schedule is deleted"],
    )
};
pub(in crate::manage) const ACTIONS: &[Action] = &[CREATE, CHANGE, PAUSE, RESUME, RUN, DELETE];

fn keywords() -> Value {
    json!({
        "required": ["workflow"],
        "workflow": workflow_field("A deployed workflow"),
        "cron": {
            "title": "At these times",
            "description": "A cron expression: minute, hour, day, month, weekday. `0 9 * * MON-FRI` is 9:00 on working days.",
        },
        "zone": { "title": "Time zone" },
        "everyMs": { "title": "Or at this interval", "description": "" },
        "afterMs": { "title": "Or this long after the previous job", "description": "" },
        "at": { "title": "Or once, at this time", "description": "", "type": "string", "format": "date-time" },
        "on": { "title": "Or for events" },
        "overlap": { "enum": ["queue", "allow", "skip", "cancel-previous"] },
        "catchUp": { "enum": ["last", "none", "all"] },
        "startsAt": { "type": "string", "format": "date-time" },
        "endsAt": { "type": "string", "format": "date-time" },
    })
}

fn reset_emptied_settings(input: &mut Map<String, Value>) {
    let defaults = json!({
        "zone": "UTC", "input": {}, "overlap": "queue", "catchUp": "last", "catchUpWithinMs": 86_400_000, "queue": "schedules",
        "priority": 10, "jitterMs": 0, "startsAt": NO_TIME, "endsAt": NO_TIME, "maxRuns": 0, "calendar": {},
    });
    restore_defaults(input, &defaults);
    // A new way to start replaces the old one.
    let ways = ["cron", "everyMs", "afterMs", "at", "on"];
    if ways.iter().any(|way| input.get(*way).is_some_and(|value| !value.is_null())) {
        input.retain(|name, value| !value.is_null() || !ways.contains(&name.as_str()));
    }
}
