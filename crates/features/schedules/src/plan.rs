//! The settings of schedules, as messages and as stored. Pure.
//!
//! The settings of a workflow file, of a stored schedule and of a request are the same message, so that one function merges
//! them and one converts the result.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, Timestamp, limits};
use fleet_model::jobs::record::JobSpec;
use fleet_model::schedules::record::{CatchUp, Overlap, SCHEDULES_QUEUE, SchedulePlan, Timing};
use fleet_operations::schedules::Settings;
use fleet_protocol::pb::v1;
use fleet_schedule::Recurrence;
use fleet_store::Content;
use fleet_workflow::Workflow;
use fleet_workflow::dsl::duration::Duration as WorkflowDuration;
use fleet_workflow::dsl::event::{ConsumptionStrategy, EventFilter, Until};
use fleet_workflow::dsl::schedule::Schedule;
use serde_json::{Value, json};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Largest random delay of a job.
const JITTER_MS_MAX: u64 = DAY_MS;

const OVERLAPS: [(&str, Overlap); 5] = [
    ("queue", Overlap::Queue),
    ("allow", Overlap::Allow),
    ("skip", Overlap::Skip),
    ("cancel-previous", Overlap::CancelPrevious),
    ("drop", Overlap::Drop),
];
const CATCH_UPS: [(&str, CatchUp); 3] = [("last", CatchUp::Last), ("none", CatchUp::None), ("all", CatchUp::All)];

fn refused(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

/// The settings in a workflow: its `schedule`, and `metadata.fleet.schedule`.
pub(super) fn of_workflow(workflow: &Workflow) -> v1::SchedulePlan {
    let fleet = &workflow.document.fleet;
    let settings = &fleet.schedule;
    let constant = |duration: &WorkflowDuration| match duration {
        WorkflowDuration::Fixed(length) => Some(length.milliseconds),
        WorkflowDuration::Expression(_) => None,
    };
    let mut plan = v1::SchedulePlan {
        zone: settings.zone.clone(),
        input: settings.input.as_ref().map(|input| input.to_string().into_bytes()),
        queue: settings.queue.clone(),
        priority: fleet.priority.map(u32::from),
        overlap: settings.overlap.map(str::to_owned),
        catch_up: settings.catch_up.map(str::to_owned),
        jitter_ms: settings.jitter_ms,
        calendar: settings.calendar.clone().map(|calendar| Value::Object(calendar).to_string()),
        ..v1::SchedulePlan::default()
    };
    match &workflow.schedule {
        Some(Schedule::Every(interval)) => plan.every_ms = constant(interval),
        Some(Schedule::Cron(expression)) => plan.cron = Some(expression.clone()),
        Some(Schedule::After(delay)) => plan.after_ms = constant(delay),
        Some(Schedule::On(_)) => plan.on = workflow.source.pointer("/schedule/on").map(Value::to_string),
        None => {}
    }
    plan
}

/// Whether `workflow` reads the time for which its job was scheduled.
pub(super) fn reads_time(workflow: &Workflow) -> bool {
    let source = workflow.source.to_string();
    source.contains("scheduledAt") || source.contains("scheduled_at")
}

/// `plan` with the default for a workflow that `reads_time`: each of its jobs processes a period, so no time may be left out.
pub(super) fn for_periods(plan: v1::SchedulePlan, reads_time: bool) -> v1::SchedulePlan {
    let has_periods = reads_time && (plan.cron.is_some() || plan.every_ms.is_some());
    let leaves_out = matches!(plan.overlap.as_deref(), Some("skip" | "drop" | "cancel-previous"));
    let default = name_of(&CATCH_UPS, &CatchUp::All).filter(|_| has_periods && !leaves_out);
    v1::SchedulePlan { catch_up: plan.catch_up.or(default), ..plan }
}

/// Whether `plan` defines when jobs start.
pub(super) fn has_timing(plan: &v1::SchedulePlan) -> bool {
    timings_in(plan) > 0
}

fn timings_in(plan: &v1::SchedulePlan) -> usize {
    let given = [
        plan.every_ms.is_some(),
        plan.cron.is_some(),
        plan.after_ms.is_some(),
        plan.at_ms.is_some(),
        plan.on.is_some(),
    ];
    given.into_iter().filter(|is_given| *is_given).count()
}

/// `base` with the settings that `changes` has. For events, the input of `base` does not apply.
pub(super) fn merged(base: v1::SchedulePlan, changes: v1::SchedulePlan) -> v1::SchedulePlan {
    let timing = if has_timing(&changes) { changes.clone() } else { base.clone() };
    v1::SchedulePlan {
        every_ms: timing.every_ms,
        cron: timing.cron,
        after_ms: timing.after_ms,
        at_ms: timing.at_ms,
        on: timing.on,
        zone: changes.zone.or(base.zone),
        input: changes.input.or(base.input.filter(|_| changes.on.is_none())),
        queue: changes.queue.or(base.queue),
        priority: changes.priority.or(base.priority),
        overlap: changes.overlap.or(base.overlap),
        catch_up: changes.catch_up.or(base.catch_up),
        catch_up_within_ms: changes.catch_up_within_ms.or(base.catch_up_within_ms),
        jitter_ms: changes.jitter_ms.or(base.jitter_ms),
        starts_ms: changes.starts_ms.or(base.starts_ms),
        ends_ms: changes.ends_ms.or(base.ends_ms),
        runs_max: changes.runs_max.or(base.runs_max),
        calendar: changes.calendar.or(base.calendar),
        follow_latest: changes.follow_latest.or(base.follow_latest),
    }
}

/// `plan` in the site's default `zone`, unless it names a zone.
pub(super) fn in_zone(plan: v1::SchedulePlan, zone: Option<&str>) -> v1::SchedulePlan {
    v1::SchedulePlan { zone: plan.zone.filter(|own| !own.is_empty()).or(zone.map(str::to_owned)), ..plan }
}

/// The settings as stored, for jobs with `spec` and `input`. Times and numbers that are 0, and empty texts, mean their
/// defaults.
///
/// # Errors
/// `InvalidInput` that names the setting and a correct value.
pub(super) fn stored(plan: &v1::SchedulePlan, spec: JobSpec, input: Content) -> Result<SchedulePlan, Error> {
    let time = |time: Option<u64>| time.filter(|time| *time > 0).map(Timestamp);
    let text = |text: &Option<String>| text.clone().filter(|text| !text.is_empty());
    let priority = plan.priority.unwrap_or(u32::from(limits::PRIORITY_NORMAL));
    if plan.on.is_some() && plan.input.is_some() {
        return Err(refused("the input of jobs for events is the list of these events; remove the other input"));
    }
    let timing = timing(plan)?;
    let stored = SchedulePlan {
        calendar: calendar(plan, &timing)?,
        timing,
        spec,
        priority: u8::try_from(priority)
            .ok()
            .filter(|priority| *priority <= limits::PRIORITY_MAX)
            .ok_or_else(|| refused(format!("priority {priority} is not 0 to {}", limits::PRIORITY_MAX)))?,
        input,
        queue: text(&plan.queue).unwrap_or_else(|| SCHEDULES_QUEUE.to_owned()),
        overlap: named(&OVERLAPS, plan.overlap.as_deref(), "overlap policy")?,
        catch_up: named(&CATCH_UPS, plan.catch_up.as_deref(), "catch-up policy")?,
        catch_up_within_ms: plan.catch_up_within_ms.unwrap_or(Settings::CATCH_UP_WITHIN_MS),
        jitter_ms: plan.jitter_ms.unwrap_or_default(),
        starts_at: time(plan.starts_ms),
        ends_at: time(plan.ends_ms),
        runs_max: plan.runs_max.filter(|runs| *runs > 0),
    };
    if stored.jitter_ms > JITTER_MS_MAX {
        return Err(refused("the random delay of a job can be at most 1 day"));
    }
    if let (Some(start), Some(end)) = (stored.starts_at, stored.ends_at)
        && start >= end
    {
        return Err(refused(format!("the schedule ends at {end}, before it starts at {start}")));
    }
    check(&stored)?;
    Ok(stored)
}

/// The calendar as stored. Only cron expressions keep their time zone, so the calendar of another schedule gets it.
fn calendar(plan: &v1::SchedulePlan, timing: &Timing) -> Result<String, Error> {
    let calendar = plan.calendar.clone().unwrap_or_default();
    let Some(zone) = plan.zone.as_deref().filter(|zone| !zone.is_empty()) else { return Ok(calendar) };
    let zone = fleet_schedule::zone_name(zone)?;
    if matches!(timing, Timing::Cron { .. }) {
        return Ok(calendar);
    }
    // `check` reports the mistakes in other texts.
    let Ok(Value::Object(mut parts)) = serde_json::from_str(&calendar) else { return Ok(calendar) };
    parts.entry("zone").or_insert(Value::from(zone));
    Ok(Value::Object(parts).to_string())
}

/// The value called `name`; the default without a name.
fn named<T: Copy + Default>(values: &[(&str, T)], name: Option<&str>, what: &str) -> Result<T, Error> {
    let Some(name) = name.filter(|name| !name.is_empty()) else { return Ok(T::default()) };
    let found = values.iter().find(|(known, _)| *known == name).map(|(_, value)| *value);
    found.ok_or_else(|| {
        let known: Vec<&str> = values.iter().map(|(known, _)| *known).collect();
        refused(format!("`{name}` is not an {what}; use {}", known.join(", ")))
    })
}

/// The name of `value`.
fn name_of<T: PartialEq>(values: &[(&str, T)], value: &T) -> Option<String> {
    values.iter().find(|(_, known)| known == value).map(|(name, _)| (*name).to_owned())
}

fn timing(plan: &v1::SchedulePlan) -> Result<Timing, Error> {
    let ways = "an interval, a cron expression, a delay after the last job, a time, or events";
    match timings_in(plan) {
        0 => return Err(refused(format!("the schedule does not say when jobs start; set {ways}"))),
        1 => {}
        _ => return Err(refused(format!("the schedule says in several ways when jobs start; set only one of {ways}"))),
    }
    if let Some(expression) = &plan.cron {
        let zone = fleet_schedule::zone_name(plan.zone.as_deref().unwrap_or_default())?;
        return Ok(Timing::Cron { expression: fleet_schedule::portable_cron(expression), zone });
    }
    if let Some(strategy) = &plan.on {
        return on(strategy);
    }
    let others = [
        plan.every_ms.map(Timing::Every),
        plan.after_ms.map(Timing::After),
        plan.at_ms.map(|time| Timing::At(Timestamp(time))),
    ];
    others.into_iter().flatten().next().ok_or_else(|| refused(format!("set {ways}")))
}

/// The timing for an event strategy, which the workflow parser checks.
fn on(strategy: &str) -> Result<Timing, Error> {
    let json: Value =
        serde_json::from_str(strategy).map_err(|error| refused(format!("the event strategy is not JSON: {error}")))?;
    let workflow = json!({
        "document": { "dsl": "1.0.3", "namespace": "schedule", "name": "events", "version": "1.0.0" },
        "do": [{ "nothing": { "set": { "nothing": true } } }],
        "schedule": { "on": json },
    });
    let parsed = fleet_workflow::parse_without_advice(workflow.to_string().as_bytes()).map_err(|problems| {
        let problem = problems.into_iter().next().map(|problem| problem.message).unwrap_or_default();
        refused(format!("the event strategy is invalid: {problem}"))
    })?;
    let types = match &parsed.workflow.schedule {
        Some(Schedule::On(strategy)) => event_types(strategy),
        _ => Vec::new(),
    };
    Ok(Timing::On { types, strategy: json.to_string() })
}

/// The types of all events that `strategy` can accept, sorted. Empty if it can accept any.
fn event_types(strategy: &ConsumptionStrategy) -> Vec<String> {
    let filters: &[EventFilter] = match strategy {
        ConsumptionStrategy::Any { until: Some(until), .. } if matches!(**until, Until::Consumed(_)) => &[],
        ConsumptionStrategy::All(filters) | ConsumptionStrategy::Any { filters, .. } => filters,
        ConsumptionStrategy::One(filter) => std::slice::from_ref(&**filter),
    };
    let is_literal = |text: &String| text.chars().all(|letter| letter.is_alphanumeric() || "._-:/".contains(letter));
    let types: Option<BTreeSet<String>> =
        filters.iter().map(|filter| filter.with.type_name.clone().filter(is_literal)).collect();
    types.unwrap_or_default().into_iter().collect()
}

/// Checks the parts that `fleet-schedule` reads.
fn check(plan: &SchedulePlan) -> Result<(), Error> {
    let recurrence = match &plan.timing {
        Timing::Cron { expression, zone } => Recurrence::cron(expression, zone)?,
        Timing::Every(interval_ms) | Timing::After(interval_ms) => {
            Recurrence::every(Duration::from_millis(*interval_ms), Timestamp(0))?
        }
        Timing::At(time) => Recurrence::at(*time)?,
        Timing::On { .. } => Recurrence::at(Timestamp(0))?,
    };
    if !plan.calendar.is_empty() {
        recurrence.with_calendar(&plan.calendar)?;
    }
    Ok(())
}

/// The message for stored settings, without the input.
pub(super) fn message(plan: &SchedulePlan) -> v1::SchedulePlan {
    let mut message = v1::SchedulePlan {
        queue: Some(plan.queue.clone()),
        priority: Some(u32::from(plan.priority)),
        overlap: name_of(&OVERLAPS, &plan.overlap),
        catch_up: name_of(&CATCH_UPS, &plan.catch_up),
        catch_up_within_ms: Some(plan.catch_up_within_ms),
        jitter_ms: Some(plan.jitter_ms),
        starts_ms: plan.starts_at.map(|time| time.0),
        ends_ms: plan.ends_at.map(|time| time.0),
        runs_max: plan.runs_max,
        calendar: Some(plan.calendar.clone()).filter(|calendar| !calendar.is_empty()),
        ..v1::SchedulePlan::default()
    };
    match &plan.timing {
        Timing::Every(interval_ms) => message.every_ms = Some(*interval_ms),
        Timing::Cron { expression, zone } => {
            (message.cron, message.zone) = (Some(expression.clone()), Some(zone.clone()));
        }
        Timing::After(delay_ms) => message.after_ms = Some(*delay_ms),
        Timing::At(time) => message.at_ms = Some(time.0),
        Timing::On { strategy, .. } => message.on = Some(strategy.clone()),
    }
    message
}

#[cfg(test)]
mod tests {
    use fleet_core::{Digest, SiteName, WorkflowName};
    use fleet_model::jobs::record::Authorship;

    use super::*;

    fn spec() -> JobSpec {
        let part = || "a".to_owned();
        JobSpec {
            workflow: WorkflowName { namespace: part(), name: part(), version: part() },
            definition: Digest([0; 32]),
            interpreter: 6,
            site: SiteName::default(),
            tags: Vec::new(),
            capabilities: Vec::new(),
            lost_max: 3,
            finish_within_ms: None,
            retry_of: None,
            principal: Authorship::not_admitted(),
        }
    }

    fn store(plan: &v1::SchedulePlan) -> Result<SchedulePlan, Error> {
        stored(plan, spec(), Content::inline("{}"))
    }

    fn of_file(schedule: &str, settings: &str) -> v1::SchedulePlan {
        let file = format!(
            "document: {{dsl: 1.0.3, namespace: a, name: b, version: 1.0.0, metadata: {{fleet: {{schedule: {{{settings}}}}}}}}}\n\
             schedule: {{{schedule}}}\ndo: [{{s: {{set: {{x: 1}}}}}}]"
        );
        of_workflow(&fleet_workflow::parse(file.as_bytes()).expect(&file).workflow)
    }

    #[test]
    fn workflow_settings_are_stored_and_shown_again() {
        let settings = "zone: Berlin, overlap: skip, catchUp: all, jitter: PT5S, queue: q, calendar: {days: mon-fri}";
        let plan = store(&of_file("cron: '0 9 * * *'", settings)).unwrap();
        let expected = Timing::Cron { expression: "0 9 * * *".to_owned(), zone: "Europe/Berlin".to_owned() };
        assert_eq!((&plan.timing, plan.overlap, plan.catch_up), (&expected, Overlap::Skip, CatchUp::All));
        assert_eq!((plan.jitter_ms, plan.queue.as_str()), (5_000, "q"));
        assert_eq!((plan.priority, plan.catch_up_within_ms), (10, 86_400_000));
        assert_eq!(store(&message(&plan)).unwrap(), plan);
        assert_eq!(store(&of_file("every: PT15M", "")).unwrap().timing, Timing::Every(900_000));
        assert_eq!(store(&of_file("after: {hours: 1}", "")).unwrap().timing, Timing::After(3_600_000));
    }

    #[test]
    fn year_is_not_stored_because_older_nodes_refuse_it() {
        let plan = store(&of_file("cron: '0 0 12 ? * MON-FRI *'", "")).unwrap();
        assert_eq!(message(&plan).cron.as_deref(), Some("0 0 12 ? * MON-FRI"));
    }

    #[test]
    fn event_types_are_known_if_all_filters_have_one() {
        for (strategy, expected) in [
            ("{one: {with: {type: com.example.order}}}", &["com.example.order"] as &[&str]),
            ("{any: [{with: {type: b}}, {with: {type: a}}]}", &["a", "b"]),
            ("{any: [{with: {type: b}}, {with: {source: 'https://a.example'}}]}", &[]),
            ("{one: {with: {type: '^a.*$'}}}", &[]),
            ("{any: [{with: {type: a}}], until: {one: {with: {type: b}}}}", &[]),
        ] {
            let Timing::On { types, .. } = store(&of_file(&format!("on: {strategy}"), "")).unwrap().timing else {
                panic!("{strategy}");
            };
            assert_eq!(types, expected, "{strategy}");
        }
    }

    #[test]
    fn changes_replace_only_the_settings_that_they_have() {
        let base = v1::SchedulePlan { cron: Some("@daily".to_owned()), jitter_ms: Some(5), ..Default::default() };
        let changes =
            v1::SchedulePlan { every_ms: Some(60_000), overlap: Some("skip".to_owned()), ..Default::default() };
        let both = merged(base.clone(), changes);
        assert_eq!((both.every_ms, &both.cron, both.jitter_ms), (Some(60_000), &None, Some(5)));
        assert_eq!(merged(base.clone(), v1::SchedulePlan::default()), base);
    }

    #[test]
    fn calendar_has_the_time_zone_of_its_schedule() {
        let every = |zone: &str, calendar: &str| {
            let calendar = Some(calendar.to_owned()).filter(|calendar| !calendar.is_empty());
            let settings =
                v1::SchedulePlan { every_ms: Some(60_000), zone: Some(zone.to_owned()), ..Default::default() };
            store(&v1::SchedulePlan { calendar, ..settings }).map(|plan| plan.calendar)
        };
        let hours = r#"{"hours":"08:00-17:00"}"#;
        assert_eq!(every("Berlin", hours).unwrap(), r#"{"hours":"08:00-17:00","zone":"Europe/Berlin"}"#);
        assert_eq!(every("", hours).unwrap(), hours);
        assert_eq!(every("Berlin", "").unwrap(), "");
        let own = r#"{"zone":"Asia/Tokyo"}"#;
        assert_eq!(every("Berlin", own).unwrap(), own);
        assert!(every("Nowhere", "").is_err());
    }

    #[test]
    fn jobs_for_events_have_no_other_input() {
        let on = |input: Option<&str>| v1::SchedulePlan {
            on: Some(r#"{"one":{"with":{"type":"paid"}}}"#.to_owned()),
            input: input.map(|input| input.as_bytes().to_vec()),
            ..Default::default()
        };
        assert!(store(&on(Some("{}"))).unwrap_err().message.contains("list of these events"));
        let nightly = of_file("cron: '@daily'", "input: {a: 1}");
        assert_eq!(merged(nightly, on(None)).input, None, "a trigger can run a workflow that has a schedule");
    }

    #[test]
    fn invalid_settings_are_refused_with_a_correct_value() {
        let cron = |expression: &str| v1::SchedulePlan { cron: Some(expression.to_owned()), ..Default::default() };
        let daily = cron("@daily");
        let text = |text: &str| Some(text.to_owned());
        for (plan, part) in [
            (v1::SchedulePlan::default(), "does not say when"),
            (v1::SchedulePlan { every_ms: Some(5_000), ..daily.clone() }, "only one of"),
            (v1::SchedulePlan { every_ms: Some(5), ..Default::default() }, "at least 1 second"),
            (cron("61 * * * *"), "`*/15`"),
            (v1::SchedulePlan { zone: text("Nowhere"), ..daily.clone() }, "Europe/Berlin"),
            (v1::SchedulePlan { overlap: text("never"), ..daily.clone() }, "use queue, allow, skip, cancel-previous"),
            (v1::SchedulePlan { catch_up: text("some"), ..daily.clone() }, "use last, none, all"),
            (v1::SchedulePlan { priority: Some(21), ..daily.clone() }, "0 to 20"),
            (v1::SchedulePlan { jitter_ms: Some(DAY_MS + 1), ..daily.clone() }, "at most 1 day"),
            (v1::SchedulePlan { calendar: text("[]"), ..daily.clone() }, "calendar"),
            (v1::SchedulePlan { starts_ms: Some(9), ends_ms: Some(9), ..daily }, "before it starts"),
            (v1::SchedulePlan { on: text("{}"), ..Default::default() }, "event strategy is invalid"),
        ] {
            let error = store(&plan).expect_err(part);
            assert!(error.kind == ErrorKind::InvalidInput && error.message.contains(part), "{part}: {error}");
        }
    }
}
