//! The actions about schedules.

use fleet_core::Timestamp;
use fleet_operations::output::time_ms;
use fleet_operations::schedules::views::Schedule;
use fleet_operations::schedules::{self, Settings};
use serde_json::{Map, Value, json};

use crate::action::{Action, Current, Open, Reversal};
use crate::manage::{restore_defaults, workflow_field};

const MORE_SETTINGS: &[&str] = &[
    "afterMs",
    "at",
    "on",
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
    fields: &["name", "workflow", "followLatest", "cron", "zone", "everyMs", "input"],
    more_fields: MORE_SETTINGS,
    keywords,
    ..Action::new(
        "schedule_create",
        &Open(schedules::CREATE, |visit, created| {
            visit.to("/schedules").below(created.schedule.as_ref().map_or("", |schedule| &schedule.name))
        }),
        ["New schedule", "Create the schedule", "The schedule is created"],
    )
};
pub(super) const CHANGE: Action = Action {
    fields: &["cron", "zone", "everyMs", "workflow", "followLatest", "input"],
    more_fields: MORE_SETTINGS,
    keywords,
    current: Some(&Current(schedules::GET, |schedule, _| with_local_times(schedule))),
    prepare: reset_emptied_settings,
    ..Action::new("schedule_set", &schedules::SET, ["Change", "Change the schedule", "The schedule is changed"])
};
pub(super) const PAUSE: Action = Action {
    reversal: Reversal::Undo("schedule_resume"),
    ..Action::new("schedule_pause", &schedules::PAUSE, ["Pause", "Pause the schedule", "The schedule is paused"])
};
pub(super) const RESUME: Action = Action {
    reversal: Reversal::Undo("schedule_pause"),
    ..Action::new(
        "schedule_resume",
        &schedules::RESUME,
        ["Resume", "Resume the schedule", "The schedule starts jobs again"],
    )
};
pub(in crate::manage) const DISCARD: Action = Action {
    fixable: &["discard"],
    reversal: Reversal::Final("The waiting events never get a job. The schedule starts jobs for later ones."),
    ..Action::new(
        "schedule_discard",
        &schedules::RESUME,
        ["Discard and resume", "Discard the waiting starts", "The waiting starts are discarded"],
    )
};
pub(super) const RUN: Action = Action::new(
    "schedule_trigger",
    &Open(schedules::TRIGGER, |visit, started| match &started.job_id {
        Some(job) => visit.to("/jobs").below(job),
        None => visit.to("/schedules").below(&started.name),
    }),
    ["Run now", "Start a job now", "The job is submitted"],
);
pub(super) const BACKFILL: Action = Action {
    fields: &["from", "to", "again"],
    ..Action::new(
        "schedule_backfill",
        &schedules::BACKFILL,
        ["Backfill", "Start jobs for past times", "The jobs start one after the other"],
    )
};
pub(super) const CANCEL_BACKFILL: Action = Action::new(
    "schedule_cancel_backfill",
    &schedules::CANCEL_BACKFILL,
    ["Cancel the backfill", "Cancel the backfill", "The backfill starts no further jobs"],
);
pub(super) const DELETE: Action = Action {
    fixable: &["discard"],
    reversal: Reversal::Final(
        "The schedule starts no more jobs, not even for waiting events. Those that it has started continue. \
         If it belongs to a trigger, that trigger refuses further events.",
    ),
    ..Action::new(
        "schedule_delete",
        &Open(schedules::DELETE, |visit, _| visit.to("/schedules")),
        ["Delete", "Delete the schedule", "The schedule is deleted"],
    )
};
pub(in crate::manage) const ACTIONS: &[Action] =
    &[CREATE, CHANGE, PAUSE, RESUME, DISCARD, RUN, BACKFILL, CANCEL_BACKFILL, DELETE];

/// The values for the form, which shows times in the zone of the schedule.
fn with_local_times(mut schedule: Schedule) -> Value {
    let plan = &mut schedule.plan;
    let zone = plan.zone.as_deref().unwrap_or_default();
    for time in [&mut plan.at, &mut plan.starts_at, &mut plan.ends_at] {
        *time = time_ms(time).and_then(|ms| fleet_schedule::format(Timestamp(ms), zone).ok());
    }
    json!(schedule)
}

fn keywords() -> Value {
    let time = |title: &str, description: &str| json!({ "title": title, "description": description, "type": "string", "format": "date-time", "x-zone-field": "/zone" });
    json!({
        "required": ["workflow"],
        "workflow": workflow_field("The workflow that runs"),
        "queue": { "x-choices": "queues" },
        "followLatest": {
            "title": "Follow the latest release",
            "description": "Otherwise the schedule keeps its version of the workflow when a newer one is deployed.",
        },
        "cron": {
            "title": "At these times",
            "description": "A cron expression: minute, hour, day, month, weekday.",
            "format": "cron",
        },
        "zone": { "title": "Time zone", "description": "", "x-choices": "zones" },
        "everyMs": { "title": "Or at this interval", "description": "" },
        "afterMs": { "title": "Or this long after the previous job", "description": "" },
        "at": time("Or once, at this time", ""),
        "on": { "title": "Or for events" },
        "overlap": { "enum": Settings::OVERLAPS },
        "catchUp": { "enum": Settings::CATCH_UPS },
        "startsAt": time("Starts at", "Start no jobs before this time."),
        "endsAt": time("Ends at", "Start no jobs from this time on."),
    })
}

fn reset_emptied_settings(input: &mut Map<String, Value>) {
    restore_defaults(input, &Settings::defaults());
    // A new way to start replaces the old one.
    let ways = ["cron", "everyMs", "afterMs", "at", "on"];
    if ways.iter().any(|way| input.get(*way).is_some_and(|value| !value.is_null())) {
        input.retain(|name, value| !value.is_null() || !ways.contains(&name.as_str()));
    }
}

#[cfg(test)]
mod tests {
    use fleet_operations::schedules::views::Plan;

    use super::*;
    use crate::parts::form::Form;

    #[test]
    fn form_shows_and_reads_times_in_the_zone_of_the_schedule() {
        let schema = json!({ "properties": { "zone": { "type": "string" }, "endsAt": keywords()["endsAt"] } });
        let form = Form::new(&schema, "", "");
        for (zone, shown) in [(Some("Asia/Tokyo"), "2027-01-17T00:00:00"), (None, "2027-01-16T15:00:00")] {
            let ends_at = Some("2027-01-16T15:00:00.000Z".to_owned());
            let plan = Plan { zone: zone.map(str::to_owned), ends_at, ..Plan::default() };
            let filled = form.filled(&with_local_times(Schedule { plan, ..Schedule::default() }));
            assert_eq!(filled["/endsAt"], shown);
            assert_eq!(form.read(&filled).unwrap()["endsAt"], "2027-01-16T15:00:00Z");
        }
    }
}
