//! Schedules and their ticks.

use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::jobs::states::JobState;
use crate::output::descriptions::{comment_of, described_by};
use crate::output::states::states;
use crate::output::{all, document, optional_state, text, time};

/// A schedule.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Schedule>)]
pub struct Schedule {
    pub name: String,
    pub site: Option<String>,
    pub workflow: Option<String>,
    pub paused: bool,
    /// Whether the deployment of its workflow created it.
    pub deployed: bool,
    #[serde(flatten)]
    pub plan: Plan,
    pub next_at: Option<String>,
    pub running: Vec<String>,
    pub started: u64,
    pub skipped: u64,
    pub missed: u64,
    pub recent: Vec<Occurrence>,
    pub created_at: Option<String>,
    pub changed_at: Option<String>,
    /// The caller that gave it its workflow; `null` if that was before the upgrade.
    pub principal: Option<String>,
    /// Its latest backfill; `null` if it had none.
    pub backfill: Option<Backfill>,
    /// The latest job in `recent` that has ended.
    pub last_job_id: Option<String>,
    pub last_result: Option<JobState>,
    /// The latest release of its workflow, if that has a higher version than the one that it runs.
    pub newer_version: Option<String>,
    /// Why it does not run the latest release although it follows it; `null` in lists.
    pub follow_error: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub withheld: Option<String>,
    pub of_trigger: bool,
    pub waiting: u64,
    /// Why they wait; `null` if none does.
    pub waiting_reason: Option<String>,
}

/// Past times of a schedule whose jobs start one after the other.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::Backfill>)]
pub struct Backfill {
    pub started: u32,
    pub waiting: u32,
    /// The oldest of these times.
    pub next: Option<String>,
    /// The newest of these times.
    pub last: Option<String>,
    pub dropped: u32,
}

impl From<&v1::Backfill> for Backfill {
    fn from(backfill: &v1::Backfill) -> Self {
        let v1::Backfill { started, waiting, next_ms, last_ms, dropped } = *backfill;
        Self { started, waiting, next: time(next_ms), last: time(last_ms), dropped }
    }
}

impl Schedule {
    /// Its settings that may not mean what their author expects.
    pub fn notes(&self) -> Vec<String> {
        let mut notes = notes(self.plan.cron.as_deref());
        let losing =
            self.plan.overlap.as_deref().filter(|overlap| matches!(*overlap, "skip" | "drop" | "cancel-previous"));
        if let Some(overlap) = losing.filter(|_| self.plan.catch_up.as_deref() == Some("all")) {
            notes.push(format!(
                "missed times are due at once, so the overlap `{overlap}` lets only one of their jobs finish; \
                 the overlap `queue` runs all of them"
            ));
        }
        if self.plan.catch_up_within_ms.is_some_and(|within| within < 60_000) {
            notes.push("a time counts as missed only when it is over a minute late".to_owned());
        }
        if self.plan.cron.is_none() && self.plan.calendar.as_object().is_some_and(|parts| !parts.contains_key("zone")) {
            notes.push("its calendar is in UTC; set it together with a time zone to change that".to_owned());
        }
        if self.of_trigger && self.plan.on.is_null() {
            notes.push(format!(
                "the events of trigger `{0}` no longer start this workflow, because its schedule has times instead; \
                 to have both, create a second schedule and have an administrator run \
                 `fleetctl trigger set {0} --workflow WORKFLOW`",
                self.name
            ));
        }
        notes.extend(self.version_note());
        notes
    }

    /// What a change from `before` has lost, if its request named this `zone`.
    pub(crate) fn change_notes(&self, before: Option<&Self>, zone: Option<&str>) -> Vec<String> {
        let mut notes = Vec::new();
        let had_zone = before.and_then(|before| before.plan.zone.as_deref());
        let keeps_zone = self.plan.cron.is_some() || !self.plan.calendar.is_null();
        if let Some(zone) = zone.or(had_zone).filter(|zone| !keeps_zone && !matches!(*zone, "" | "UTC")) {
            notes.push(format!("only a cron expression or a calendar keeps a time zone; name {zone} again with those"));
        }
        let times = |plan: &Plan| (plan.cron.clone(), plan.zone.clone(), plan.every_ms, plan.catch_up.clone());
        let was_catching_up =
            |before: &&Self| before.plan.catch_up.as_deref() == Some("all") && times(&before.plan) != times(&self.plan);
        let oldest = before.filter(was_catching_up).and_then(|before| before.next_at.as_ref());
        if let Some(oldest) = oldest.filter(|oldest| Some(*oldest) <= self.changed_at.as_ref()) {
            let is_kept = self.backfill.as_ref().is_some_and(|backfill| backfill.waiting > 0);
            let fate = if is_kept { "run as a backfill" } else { "are dropped; a backfill can run them" };
            notes.push(format!("the times that waited since {oldest} {fate}"));
        }

        let had_other_events = before.is_some_and(|before| !before.plan.on.is_null() && before.plan.on != self.plan.on);
        if self.of_trigger && had_other_events && !self.plan.on.is_null() {
            notes.push(format!(
                "the events of trigger `{0}` start this workflow only if they match the new setting; \
                 check `fleetctl trigger get {0}` for an error",
                self.name
            ));
        }
        notes.extend(self.withheld.as_deref().map(|note| note.trim_end_matches('.').to_owned()));
        notes
    }

    /// A note if it does not run the latest release of its workflow, and will not by itself.
    fn version_note(&self) -> Option<String> {
        let workflow = self.workflow.as_deref().unwrap_or_default();
        if let Some(error) = &self.follow_error {
            return Some(format!("the schedule keeps {workflow} and cannot follow the latest release: {error}"));
        }
        let newer = self.newer_version.as_ref().filter(|_| !self.plan.follow_latest)?;
        Some(format!("the schedule keeps {workflow}, but the latest release is {newer}"))
    }
}

/// The settings of a schedule.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::SchedulePlan>)]
pub struct Plan {
    pub every_ms: Option<u64>,
    pub cron: Option<String>,
    pub after_ms: Option<u64>,
    pub at: Option<String>,
    pub on: Value,
    pub zone: Option<String>,
    /// `null` in lists.
    pub input: Value,
    pub queue: Option<String>,
    pub priority: Option<u32>,
    pub overlap: Option<String>,
    pub catch_up: Option<String>,
    pub catch_up_within_ms: Option<u64>,
    pub jitter_ms: Option<u64>,
    pub starts_at: Option<String>,
    pub ends_at: Option<String>,
    #[schemars(transform = comment_of::<v1::SchedulePlan>("runs_max"))]
    pub max_runs: Option<u64>,
    pub calendar: Value,
    /// Whether it runs the latest release of its workflow, also after later deployments.
    pub follow_latest: bool,
}

impl From<v1::SchedulePlan> for Plan {
    fn from(plan: v1::SchedulePlan) -> Self {
        let json = |text: Option<String>| document(text.unwrap_or_default().as_bytes());
        Self {
            every_ms: plan.every_ms,
            cron: plan.cron,
            after_ms: plan.after_ms,
            at: plan.at_ms.and_then(time),
            on: json(plan.on),
            zone: plan.zone,
            input: document(&plan.input.unwrap_or_default()),
            queue: plan.queue,
            priority: plan.priority,
            overlap: plan.overlap,
            catch_up: plan.catch_up,
            catch_up_within_ms: plan.catch_up_within_ms,
            jitter_ms: plan.jitter_ms,
            starts_at: plan.starts_ms.and_then(time),
            ends_at: plan.ends_ms.and_then(time),
            max_runs: plan.runs_max,
            calendar: json(plan.calendar),
            follow_latest: plan.follow_latest.unwrap_or_default(),
        }
    }
}

/// The result of a tick or an event.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Occurrence>)]
pub struct Occurrence {
    /// `null` for an event.
    pub tick: Option<String>,
    pub at: Option<String>,
    pub result: OccurrenceResult,
    pub job_id: Option<String>,
    pub missed: u64,
}

impl From<&v1::Occurrence> for Occurrence {
    fn from(occurrence: &v1::Occurrence) -> Self {
        Self {
            tick: time(occurrence.tick_ms),
            at: time(occurrence.at_ms),
            result: occurrence.result.as_str().into(),
            job_id: job_id(&occurrence.job_id),
            missed: occurrence.missed,
        }
    }
}

impl From<&v1::Schedule> for Schedule {
    fn from(schedule: &v1::Schedule) -> Self {
        Self {
            name: schedule.name.clone(),
            site: text(&schedule.site),
            principal: text(&schedule.principal),
            workflow: text(&schedule.workflow),
            paused: schedule.paused,
            deployed: schedule.deployed,
            plan: schedule.plan.clone().unwrap_or_default().into(),
            next_at: time(schedule.next_ms),
            running: schedule.running.iter().filter_map(|job| job_id(job)).collect(),
            started: schedule.started,
            skipped: schedule.skipped,
            missed: schedule.missed,
            recent: all(&schedule.recent),
            created_at: time(schedule.created_ms),
            changed_at: time(schedule.changed_ms),
            backfill: schedule.backfill.as_ref().map(Backfill::from),
            last_job_id: job_id(&schedule.last_job_id),
            last_result: optional_state(&schedule.last_result),
            newer_version: text(&schedule.newer_version),
            follow_error: text(&schedule.follow_error),
            withheld: text(&schedule.withheld),
            of_trigger: schedule.of_trigger,
            waiting: schedule.waiting,
            waiting_reason: text(&schedule.waiting_reason),
        }
    }
}

/// A page of schedules.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListSchedulesResponse>)]
pub struct Schedules {
    pub schedules: Vec<Schedule>,
    /// The page after this one.
    pub next: Option<String>,
}

impl From<&v1::ListSchedulesResponse> for Schedules {
    fn from(response: &v1::ListSchedulesResponse) -> Self {
        Self { schedules: all(&response.schedules), next: text(&response.next) }
    }
}

/// A schedule that was created or changed.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::PutScheduleResponse>)]
pub struct PutSchedule {
    /// What the request has done. This operation gives only `created`, `changed` or `unchanged`.
    pub result: ScheduleChange,
    pub schedule: Option<Schedule>,
    /// Settings that may not mean what their author expects.
    pub notes: Vec<String>,
}

/// The notes about the settings of a schedule with this cron expression.
pub fn notes(cron: Option<&str>) -> Vec<String> {
    cron.and_then(fleet_schedule::quartz_note).into_iter().collect()
}

impl From<&v1::PutScheduleResponse> for PutSchedule {
    fn from(response: &v1::PutScheduleResponse) -> Self {
        let schedule = response.schedule.as_ref().map(Schedule::from);
        let notes = schedule.as_ref().map(Schedule::notes).unwrap_or_default();
        Self { result: response.result.as_str().into(), schedule, notes }
    }
}

/// A schedule that was paused, resumed, triggered or deleted.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ControlledSchedule {
    /// Name of the schedule.
    pub name: String,
    /// The started job, if it was triggered.
    pub job_id: Option<String>,
    /// `null` after its deletion.
    pub schedule: Option<Schedule>,
}

impl ControlledSchedule {
    /// The schedule `name` after a change.
    pub fn new(name: &str, response: &v1::ControlScheduleResponse) -> Self {
        Self {
            name: name.to_owned(),
            job_id: job_id(&response.job_id),
            schedule: response.schedule.as_ref().map(Schedule::from),
        }
    }
}

/// The next ticks of a schedule.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListTicksResponse>)]
pub struct Ticks {
    pub zone: Option<String>,
    pub ticks: Vec<Tick>,
    /// Settings that may not mean what their author expects.
    pub notes: Vec<String>,
}

/// A tick.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::Tick>)]
pub struct Tick {
    pub at: Option<String>,
    /// In the zone of the schedule.
    pub time: Option<String>,
    /// In the zone of the caller.
    pub local: Option<String>,
    /// The effect of a clock change on it.
    pub note: Option<String>,
}

impl From<&v1::Tick> for Tick {
    fn from(tick: &v1::Tick) -> Self {
        Self { at: time(tick.at_ms), time: text(&tick.time), local: text(&tick.local), note: text(&tick.note) }
    }
}

impl Ticks {
    /// The ticks in `response`, which are those of `cron` if the schedule has a cron expression.
    pub fn new(response: &v1::ListTicksResponse, cron: Option<&str>) -> Self {
        Self { zone: text(&response.zone), ticks: all(&response.ticks), notes: notes(cron) }
    }
}

states! {
    /// What a tick or an event of a schedule has caused.
    OccurrenceResult {
        Started = "started",
        Pending = "pending",
        Overlapped = "overlapped",
        Missed = "missed",
        LimitReached = "limit-reached",
        Refused = "refused",
        FiredEarly = "fired-early",
    }

    /// What a request has done to a schedule.
    ScheduleChange {
        Created = "created",
        Changed = "changed",
        Unchanged = "unchanged",
        Removed = "removed",
        None = "none",
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const JOB: &str = "01010101-0101-0101-0101-010101010101";

    fn schedule() -> v1::Schedule {
        let plan = v1::SchedulePlan {
            cron: Some("0 9 * * *".to_owned()),
            zone: Some("Europe/Berlin".to_owned()),
            input: Some(b"{\"b\":1}".to_vec()),
            queue: Some("default".to_owned()),
            priority: Some(10),
            overlap: Some("queue".to_owned()),
            catch_up: Some("last".to_owned()),
            catch_up_within_ms: Some(500_000),
            jitter_ms: Some(0),
            starts_ms: Some(1_000),
            calendar: Some("{\"days\":\"mon-fri\"}".to_owned()),
            ..v1::SchedulePlan::default()
        };
        v1::Schedule {
            name: "nightly".to_owned(),
            plan: Some(plan),
            workflow: "billing/invoice:1.0.0".to_owned(),
            deployed: false,
            paused: true,
            created_ms: 1_000,
            changed_ms: 2_000,
            next_ms: 3_000,
            recent: vec![
                v1::Occurrence {
                    tick_ms: 1_000,
                    at_ms: 1_250,
                    result: "started".to_owned(),
                    job_id: vec![1; 16],
                    missed: 0,
                },
                v1::Occurrence { result: "missed".to_owned(), missed: 4, ..v1::Occurrence::default() },
            ],
            started: 7,
            skipped: 2,
            missed: 4,
            running: vec![vec![1; 16]],
            site: "plant-07".to_owned(),
            principal: "user ann".to_owned(),
            backfill: Some(v1::Backfill { started: 1, waiting: 2, next_ms: 1_000, last_ms: 2_000, dropped: 0 }),
            last_job_id: vec![1; 16],
            last_result: "failed".to_owned(),
            newer_version: String::new(),
            follow_error: String::new(),
            withheld: String::new(),
            of_trigger: false,
            waiting: 3,
            waiting_reason: "the schedule is paused".to_owned(),
        }
    }

    fn expected() -> Value {
        json!({
            "name": "nightly",
            "site": "plant-07",
            "workflow": "billing/invoice:1.0.0",
            "paused": true,
            "deployed": false,
            "everyMs": null,
            "cron": "0 9 * * *",
            "afterMs": null,
            "at": null,
            "on": null,
            "zone": "Europe/Berlin",
            "input": { "b": 1 },
            "queue": "default",
            "priority": 10,
            "overlap": "queue",
            "catchUp": "last",
            "catchUpWithinMs": 500_000,
            "jitterMs": 0,
            "startsAt": "1970-01-01T00:00:01.000Z",
            "endsAt": null,
            "maxRuns": null,
            "calendar": { "days": "mon-fri" },
            "followLatest": false,
            "nextAt": "1970-01-01T00:00:03.000Z",
            "running": [JOB],
            "started": 7,
            "skipped": 2,
            "missed": 4,
            "recent": [
                {
                    "tick": "1970-01-01T00:00:01.000Z",
                    "at": "1970-01-01T00:00:01.250Z",
                    "result": "started",
                    "jobId": JOB,
                    "missed": 0,
                },
                { "tick": null, "at": null, "result": "missed", "jobId": null, "missed": 4 },
            ],
            "createdAt": "1970-01-01T00:00:01.000Z",
            "changedAt": "1970-01-01T00:00:02.000Z",
            "principal": "user ann",
            "backfill": { "started": 1, "waiting": 2, "next": "1970-01-01T00:00:01.000Z", "last": "1970-01-01T00:00:02.000Z", "dropped": 0 },
            "lastJobId": JOB,
            "lastResult": "failed",
            "newerVersion": null,
            "followError": null,
            "ofTrigger": false,
            "waiting": 3,
            "waitingReason": "the schedule is paused",
        })
    }

    /// Compares texts, because the order of the keys counts.
    fn check(view: impl Serialize, expected: &Value) {
        assert_eq!(serde_json::to_string(&view).unwrap(), expected.to_string());
    }

    #[test]
    fn schedules_have_the_documented_keys() {
        let list = v1::ListSchedulesResponse {
            schedules: vec![schedule()],
            next: "nightly".to_owned(),
            definition: Vec::new(),
        };
        check(Schedules::from(&list), &json!({ "schedules": [expected()], "next": "nightly" }));
        let put =
            v1::PutScheduleResponse { schedule: Some(schedule()), result: "created".to_owned(), was_paused: false };
        check(PutSchedule::from(&put), &json!({ "result": "created", "schedule": expected(), "notes": [] }));
        let triggered = v1::ControlScheduleResponse { schedule: Some(schedule()), job_id: vec![1; 16] };
        let view = ControlledSchedule::new("nightly", &triggered);
        check(view, &json!({ "name": "nightly", "jobId": JOB, "schedule": expected() }));
        let deleted = ControlledSchedule::new("nightly", &v1::ControlScheduleResponse::default());
        check(deleted, &json!({ "name": "nightly", "jobId": null, "schedule": null }));
    }

    #[test]
    fn ticks_have_the_documented_keys() {
        let tick = v1::Tick { at_ms: 1_000, time: "t".to_owned(), local: String::new(), note: "n".to_owned() };
        let ticks = v1::ListTicksResponse { ticks: vec![tick], zone: "UTC".to_owned() };
        let expected = json!({ "at": "1970-01-01T00:00:01.000Z", "time": "t", "local": null, "note": "n" });
        check(Ticks::new(&ticks, None), &json!({ "zone": "UTC", "ticks": [expected], "notes": [] }));
    }

    #[test]
    fn weekdays_of_quartz_get_a_note() {
        let cron = "0 0 9 ? * 2-6";
        let plan = Some(v1::SchedulePlan { cron: Some(cron.to_owned()), ..v1::SchedulePlan::default() });
        let put = v1::PutScheduleResponse {
            schedule: Some(v1::Schedule { plan, ..schedule() }),
            result: String::new(),
            was_paused: false,
        };
        for notes in [PutSchedule::from(&put).notes, Ticks::new(&v1::ListTicksResponse::default(), Some(cron)).notes] {
            assert!(notes.concat().contains("Tuesday to Saturday in Fleet, but Monday to Friday"), "{notes:?}");
        }
    }

    #[test]
    fn overlap_that_loses_missed_times_gets_a_note() {
        let count = |overlap: &str, catch_up: &str| {
            let plan = Plan { overlap: text(overlap), catch_up: text(catch_up), ..Plan::default() };
            Schedule { plan, ..Schedule::default() }.notes().len()
        };
        assert_eq!([count("skip", "all"), count("cancel-previous", "all")], [1, 1]);
        assert_eq!([count("queue", "all"), count("allow", "all"), count("skip", "last")], [0, 0, 0]);
    }
}
