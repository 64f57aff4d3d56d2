//! `schedule`: when runs start automatically. The site that deploys the workflow acts on it; a submitted job starts at once.
//!
//! Cron expressions are only read here. `fleet-schedule` checks them.

use super::duration::{self, Duration, Length};
use super::event::{ConsumptionStrategy, read_strategy};
use super::feature::Feature;
use super::fields::Fields;
use super::reader::{Place, Reader};
use super::value::text;
use crate::source::{Content, Member};

/// When runs start automatically.
#[derive(Clone, Debug, PartialEq)]
pub enum Schedule {
    /// At an interval, even if the last run has not ended.
    Every(Duration),
    /// At the times of a cron expression.
    Cron(String),
    /// Some time after the end of the last run.
    After(Duration),
    /// When events are received.
    On(ConsumptionStrategy),
}

pub(super) fn read(place: &Place<'_>, reader: &mut Reader) -> Option<Schedule> {
    let what = "a schedule";
    if let Some(text) = place.as_text() {
        reader.problem(place, format!("{what} must be an object, such as `schedule: {}`", example(text)));
        return None;
    }
    let mut fields = Fields::open(place, what, reader)?;
    let chosen = fields.exactly_one(&["every", "cron", "after", "on"], what, reader);
    fields.finish(what, reader);
    // Older versions refuse jobs with this field.
    reader.requires_interpreter(Feature::Schedules);
    let (key, place) = chosen?;
    match key {
        "every" => read_length(&place, reader).map(Schedule::Every),
        "cron" => text(&place, reader).map(Schedule::Cron),
        "after" => read_length(&place, reader).map(Schedule::After),
        _ => read_strategy(&place, reader).map(Schedule::On),
    }
}

/// Reads a duration. Only a constant number of milliseconds can be scheduled.
fn read_length(place: &Place<'_>, reader: &mut Reader) -> Option<Duration> {
    let duration = duration::read(place, reader)?;
    match duration {
        Duration::Expression(_) => reader.cannot_run(place, "an expression as the interval of a schedule"),
        Duration::Fixed(Length { months: 1.., .. }) => {
            reader.cannot_run(place, "months and years as the interval of a schedule; use `cron`");
        }
        Duration::Fixed(_) => {}
    }
    Some(duration)
}

/// The schedule that the author of `schedule: TEXT` probably means.
fn example(text: &str) -> String {
    let cron = match text.trim_start_matches('@').to_ascii_lowercase().as_str() {
        "hourly" => "0 * * * *",
        "weekdays" => "0 9 * * MON-FRI",
        "weekly" => "0 9 * * MON",
        "monthly" => "0 9 1 * *",
        _ if text.contains('*') => text,
        lowercase => match lowercase.trim_start_matches("every ") {
            interval if fleet_core::duration::parse(interval).is_ok() => return format!("{{every: {interval}}}"),
            _ => "0 9 * * *",
        },
    };
    format!("{{cron: '{cron}'}}")
}

/// The advice for an unknown `member` of the object at `place`, if its author means the time zone of the schedule.
pub(super) fn zone_hint(member: &Member, place: &Place<'_>) -> Option<String> {
    let is_zone = ["timezone", "time_zone", "zone", "tz"].iter().any(|key| key.eq_ignore_ascii_case(&member.key));
    let is_outside_of_tasks = || matches!(place.pointer().split('/').nth(1), None | Some("document" | "schedule"));
    let zone = match &member.value.content {
        Content::Text(zone) => zone,
        _ => "Europe/Berlin",
    };
    (is_zone && is_outside_of_tasks()).then(|| {
        let setting = format!("metadata: {{fleet: {{schedule: {{zone: {zone}}}}}}}");
        format!("the time zone is `metadata.fleet.schedule.zone`: write `{setting}` in `document`")
    })
}
