//! Schedules and their ticks.

pub mod views;

use fleet_core::{Error, ErrorKind, limits};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use self::views::{ControlledSchedule, PutSchedule, Schedule, Schedules, Ticks};
use crate::calls::Calls;
use crate::declaration::operations;
use crate::input::Moment;
use crate::submission::Source;

operations! {
    /// List schedules with their next job
    LIST: Page => Schedules = "schedule list", FleetListSchedules, Get "/schedules", list;
    /// Create a schedule that starts jobs of a workflow
    CREATE: New => PutSchedule = "schedule create", FleetPutSchedule, Post "/schedules", create;
    /// Show the settings and the latest jobs of a schedule
    GET: Which => Schedule = "schedule get", FleetListSchedules, Get "/schedules/{schedule}", get;
    /// Change settings of a schedule; all others stay as they are
    SET: Change => PutSchedule = "schedule set", FleetPutSchedule, Patch "/schedules/{schedule}", set;
    /// Delete a schedule; its jobs continue
    DELETE: Discarding => ControlledSchedule = "schedule delete", FleetControlSchedule, Delete "/schedules/{schedule}", delete;
    /// Start no jobs until the schedule is resumed
    PAUSE: Which => ControlledSchedule = "schedule pause", FleetControlSchedule, Post "/schedules/{schedule}/pause", pause;
    /// Start jobs again; the events of the pause get their jobs, and its times are skipped
    RESUME: Discarding => ControlledSchedule = "schedule resume", FleetControlSchedule, Post "/schedules/{schedule}/resume", resume;
    /// Start a job now
    TRIGGER: Which => ControlledSchedule = "schedule trigger", FleetControlSchedule, Post "/schedules/{schedule}/trigger", trigger;
    /// Start a job for each time of a past range that had none, one after the other
    BACKFILL: Range => ControlledSchedule = "schedule backfill", FleetControlSchedule, Post "/schedules/{schedule}/backfill", backfill;
    /// Start no further jobs of a backfill
    CANCEL_BACKFILL: Which => ControlledSchedule = "schedule cancel-backfill", FleetControlSchedule, Delete "/schedules/{schedule}/backfill", cancel_backfill;
    /// Show the next times of a schedule, or of settings
    PREVIEW: Preview => Ticks = "schedule preview", FleetListTicks, Post "/ticks", preview;
}

/// Selects a schedule.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Name of the schedule. In an address, write `/` as `%2F`.
    pub schedule: String,
}

/// Selects a schedule, and may drop its waiting starts.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct Discarding {
    /// Name of the schedule. In an address, write `/` as `%2F`.
    pub schedule: String,
    /// Drop the events that wait for their jobs, if there are at most this many.
    #[serde(default)]
    pub discard: u64,
}

/// The settings of a schedule, named as in the schedule itself. At most one of `cron`, `everyMs`, `afterMs`, `at` and `on` is
/// given.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Settings {
    /// Start jobs at the times of this cron expression: five fields, six with seconds first, or an alias such as `@daily`.
    pub cron: Option<String>,
    /// Start jobs at this interval, milliseconds.
    pub every_ms: Option<u64>,
    /// Start each job this long after the end of the previous one, milliseconds.
    pub after_ms: Option<u64>,
    /// Start one job at this time.
    pub at: Option<Moment>,
    /// Start a job for each event of this type, or for a strategy of the workflow language as a JSON object.
    pub on: Value,
    /// Time zone of the cron expression and the calendar, such as `Europe/Berlin`. The default is the setting `schedules.zone`, or UTC.
    pub zone: Option<String>,
    /// Input of the jobs.
    pub input: Option<Value>,
    /// Queue of the jobs. The default is `schedules`.
    pub queue: Option<String>,
    /// Priority of the jobs, 0 to 20.
    pub priority: Option<u32>,
    /// While an earlier job has not ended: `queue` (default), `allow`, `skip`, `cancel-previous` or `drop`.
    pub overlap: Option<String>,
    /// For missed times: `last`, `none` or `all`. The default is `all` if the workflow reads its scheduled time, else `last`.
    pub catch_up: Option<String>,
    /// Do not catch up on times that are older than this, milliseconds. The default is a day.
    pub catch_up_within_ms: Option<u64>,
    /// Start each job with a random delay up to this, milliseconds.
    pub jitter_ms: Option<u64>,
    /// Start no jobs before this time.
    pub starts_at: Option<Moment>,
    /// Start no jobs from this time on.
    pub ends_at: Option<Moment>,
    /// Stop after this many jobs; 0 removes the limit.
    pub max_runs: Option<u64>,
    /// Days and hours on which jobs start. The default is always.
    pub calendar: Option<Value>,
    /// Run the latest release of the workflow, also after later deployments. By default the schedule keeps its version.
    pub follow_latest: Option<bool>,
}

impl Settings {
    /// The values of `overlap`, the default first.
    pub const OVERLAPS: [&str; 5] = ["queue", "allow", "skip", "cancel-previous", "drop"];
    /// The values of `catch_up`, the default first.
    pub const CATCH_UPS: [&str; 3] = ["last", "none", "all"];
    /// By default, older missed ticks are only counted.
    pub const CATCH_UP_WITHIN_MS: u64 = 24 * 60 * 60 * 1_000;

    /// The input that gives each setting its default again.
    pub fn defaults() -> Value {
        let no_time = "1970-01-01T00:00:00Z";
        json!({
            "zone": "UTC", "input": {}, "overlap": Self::OVERLAPS[0], "catchUp": Self::CATCH_UPS[0],
            "catchUpWithinMs": Self::CATCH_UP_WITHIN_MS, "queue": limits::SCHEDULES_QUEUE, "priority": limits::PRIORITY_NORMAL,
            "jitterMs": 0, "startsAt": no_time, "endsAt": no_time, "maxRuns": 0, "calendar": {},
        })
    }
}

impl From<Settings> for v1::SchedulePlan {
    fn from(settings: Settings) -> Self {
        let text = |value: Option<Value>| value.map(|value| value.to_string());
        let on = match settings.on {
            Value::String(event_type) => json!({ "one": { "with": { "type": event_type } } }),
            strategy => strategy,
        };
        Self {
            every_ms: settings.every_ms,
            cron: settings.cron,
            after_ms: settings.after_ms,
            at_ms: settings.at.map(Moment::ms),
            on: text(Some(on).filter(|on| !on.is_null())),
            zone: settings.zone,
            input: text(settings.input).map(String::into_bytes),
            queue: settings.queue,
            priority: settings.priority,
            overlap: settings.overlap,
            catch_up: settings.catch_up,
            catch_up_within_ms: settings.catch_up_within_ms,
            jitter_ms: settings.jitter_ms,
            starts_ms: settings.starts_at.map(Moment::ms),
            ends_ms: settings.ends_at.map(Moment::ms),
            runs_max: settings.max_runs,
            calendar: text(settings.calendar),
            follow_latest: settings.follow_latest,
        }
    }
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
pub struct Page {
    /// Maximum number of schedules, 1 to 1000. The default is 1000.
    #[serde(default)]
    pub limit: u32,
    /// `next` of the previous page.
    #[serde(default)]
    pub page: String,
}

async fn list(calls: Calls, page: Page) -> Result<Schedules, Error> {
    let request = v1::ListSchedulesRequest {
        name: String::new(),
        page: page.page,
        limit: page.limit,
        definition: false,
        within: None,
    };
    Ok(Schedules::from(&calls.fleet(FleetClient::list_schedules, request).await?))
}

async fn get(calls: Calls, which: Which) -> Result<Schedule, Error> {
    let missing = || Error::new(ErrorKind::NotFound, format!("schedule `{}` does not exist", which.schedule));
    let request = v1::ListSchedulesRequest { name: which.schedule.clone(), ..v1::ListSchedulesRequest::default() };
    let response = calls.fleet(FleetClient::list_schedules, request).await?;
    response.schedules.first().map(Schedule::from).ok_or_else(missing)
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct New {
    /// Name of the schedule.
    pub name: String,
    #[serde(flatten)]
    pub source: Source,
    #[serde(flatten)]
    pub settings: Settings,
}

async fn create(calls: Calls, new: New) -> Result<PutSchedule, Error> {
    create_paused_if(&calls, new, false).await
}

/// Creates a schedule that may be `paused` before its first job.
pub(crate) async fn create_paused_if(calls: &Calls, new: New, paused: bool) -> Result<PutSchedule, Error> {
    let workflow = new.source.required(calls).await?;
    let plan = Some(new.settings.into());
    let request = v1::PutScheduleRequest { name: new.name, workflow, plan, create: true, deployed: false, paused };
    put(calls, request).await
}

async fn put(calls: &Calls, request: v1::PutScheduleRequest) -> Result<PutSchedule, Error> {
    let name = request.name.clone();
    let asked = request.plan.clone().unwrap_or_default();
    // Notes are only advice, and the caller may lack the right to read schedules or queues.
    let before = if request.create { None } else { get(calls.clone(), Which { schedule: name }).await.ok() };
    let mut put = PutSchedule::from(&calls.fleet(FleetClient::put_schedule, request).await?);
    if let Some(schedule) = &put.schedule {
        put.notes.extend(schedule.change_notes(before.as_ref(), asked.zone.as_deref()));
    }
    if let Some(queue) = asked.queue.filter(|queue| !queue.is_empty()) {
        let found = calls
            .fleet(FleetClient::list_queues, v1::ListQueuesRequest { name: queue.clone(), namespaces: Vec::new() })
            .await;
        let rules = found.ok().and_then(|found| found.queues.into_iter().next()?.rules).unwrap_or_default();
        put.notes.extend(crate::queues::ignored_by_schedules(&queue, &rules));
    }
    Ok(put)
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Change {
    /// Name of the schedule. In an address, write `/` as `%2F`.
    pub schedule: String,
    #[serde(flatten)]
    pub source: Source,
    #[serde(flatten)]
    pub settings: Settings,
}

async fn set(calls: Calls, change: Change) -> Result<PutSchedule, Error> {
    let workflow = change.source.optional(&calls).await?;
    let plan = Some(change.settings.into());
    let request = v1::PutScheduleRequest { name: change.schedule, workflow, plan, ..Default::default() };
    put(&calls, request).await
}

async fn delete(calls: Calls, which: Discarding) -> Result<ControlledSchedule, Error> {
    discard_and(&calls, which, v1::ScheduleAction::Delete).await
}

async fn pause(calls: Calls, which: Which) -> Result<ControlledSchedule, Error> {
    control(&calls, which, v1::ScheduleAction::Pause).await
}

async fn resume(calls: Calls, which: Discarding) -> Result<ControlledSchedule, Error> {
    discard_and(&calls, which, v1::ScheduleAction::Resume).await
}

async fn trigger(calls: Calls, which: Which) -> Result<ControlledSchedule, Error> {
    control(&calls, which, v1::ScheduleAction::Trigger).await
}

async fn control(calls: &Calls, which: Which, action: v1::ScheduleAction) -> Result<ControlledSchedule, Error> {
    let is_trigger = action == v1::ScheduleAction::Trigger;
    let job_id = if is_trigger { calls.change_id().as_bytes().to_vec() } else { Vec::new() };
    let name = which.schedule;
    send(calls, v1::ControlScheduleRequest { name, action: action.into(), job_id, ..Default::default() }).await
}

async fn discard_and(
    calls: &Calls,
    which: Discarding,
    action: v1::ScheduleAction,
) -> Result<ControlledSchedule, Error> {
    let Discarding { schedule: name, discard } = which;
    send(calls, v1::ControlScheduleRequest { name, action: action.into(), discard, ..Default::default() }).await
}

async fn send(calls: &Calls, request: v1::ControlScheduleRequest) -> Result<ControlledSchedule, Error> {
    let name = request.name.clone();
    Ok(ControlledSchedule::new(&name, &calls.fleet(FleetClient::control_schedule, request).await?))
}

/// A past range of a schedule.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct Range {
    /// Name of the schedule. In an address, write `/` as `%2F`.
    pub schedule: String,
    /// Start jobs for the times from this one on.
    pub from: Moment,
    /// Start no jobs for the times from this one on. The default is now.
    pub to: Option<Moment>,
    /// Also start jobs for the times that had one.
    #[serde(default)]
    pub again: bool,
}

async fn backfill(calls: Calls, range: Range) -> Result<ControlledSchedule, Error> {
    let request = v1::ControlScheduleRequest {
        name: range.schedule,
        action: v1::ScheduleAction::Backfill.into(),
        job_id: calls.change_id().as_bytes().to_vec(),
        from_ms: range.from.ms(),
        to_ms: range.to.map_or(0, Moment::ms),
        again: range.again,
        discard: 0,
    };
    send(&calls, request).await
}

async fn cancel_backfill(calls: Calls, which: Which) -> Result<ControlledSchedule, Error> {
    control(&calls, which, v1::ScheduleAction::CancelBackfill).await
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Preview {
    /// Name of a schedule, whose settings the others replace. The default is to use only the given settings.
    #[serde(default)]
    pub schedule: String,
    #[serde(flatten)]
    pub settings: Settings,
    /// Number of times, 1 to 1000. The default is 10.
    #[serde(default)]
    pub count: u32,
    /// Another time zone in which to show the times.
    #[serde(default)]
    pub local_zone: String,
}

async fn preview(calls: Calls, preview: Preview) -> Result<Ticks, Error> {
    let Settings { cron, every_ms, after_ms, at, on, .. } = &preview.settings;
    let has_timing = cron.is_some() || every_ms.is_some() || after_ms.is_some() || at.is_some() || !on.is_null();
    let given_cron = cron.clone();
    let request = v1::ListTicksRequest {
        schedule: preview.schedule.clone(),
        plan: Some(preview.settings.into()),
        count: preview.count,
        from_ms: 0,
        local_zone: preview.local_zone,
    };
    let response = calls.fleet(FleetClient::list_ticks, request).await?;
    let cron = if has_timing { given_cron } else { get(calls, Which { schedule: preview.schedule }).await?.plan.cron };
    Ok(Ticks::new(&response, cron.as_deref()))
}
