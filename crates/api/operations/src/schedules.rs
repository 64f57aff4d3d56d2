//! Schedules and their ticks.

use fleet_core::{Error, ErrorKind, JobId};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::views::{ControlledSchedule, PutSchedule, Schedule, Schedules, Ticks};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::workflows::Source;
use crate::calls::Calls;
use crate::input::Moment;
use crate::operation::Operation;
use crate::operation::Verb::{Delete, Get, Patch, Post};

#[rustfmt::skip]
pub(super) fn operations() -> Vec<Operation> {
    vec![
        Operation::new("schedule list", Method::FleetListSchedules, (Get, "/schedules"), "List schedules with their next job", list),
        Operation::new("schedule create", Method::FleetPutSchedule, (Post, "/schedules"), "Create a schedule that starts jobs of a workflow", create),
        Operation::new("schedule get", Method::FleetListSchedules, (Get, "/schedules/{schedule}"), "Show the settings and the latest jobs of a schedule", get),
        Operation::new("schedule set", Method::FleetPutSchedule, (Patch, "/schedules/{schedule}"), "Change settings of a schedule; all others stay as they are", set),
        Operation::new("schedule delete", Method::FleetControlSchedule, (Delete, "/schedules/{schedule}"), "Delete a schedule; its jobs continue", delete),
        Operation::new("schedule pause", Method::FleetControlSchedule, (Post, "/schedules/{schedule}/pause"), "Start no jobs until the schedule is resumed", pause),
        Operation::new("schedule resume", Method::FleetControlSchedule, (Post, "/schedules/{schedule}/resume"), "Start jobs again; times during the pause are skipped", resume),
        Operation::new("schedule trigger", Method::FleetControlSchedule, (Post, "/schedules/{schedule}/trigger"), "Start a job now", trigger),
        Operation::new("schedule preview", Method::FleetListTicks, (Post, "/ticks"), "Show the next times of a schedule, or of settings", preview),
    ]
}

/// Selects a schedule.
#[derive(Debug, Deserialize, JsonSchema)]
struct Which {
    /// Name of the schedule. In an address, write `/` as `%2F`.
    schedule: String,
}

/// The settings of a schedule, named as in the schedule itself. At most one of `cron`, `everyMs`, `afterMs`, `at` and `on` is
/// given.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
struct Settings {
    /// Start jobs at the times of this cron expression: five fields, six with seconds first, or an alias such as `@daily`.
    cron: Option<String>,
    /// Start jobs at this interval, milliseconds.
    every_ms: Option<u64>,
    /// Start each job this long after the end of the previous one, milliseconds.
    after_ms: Option<u64>,
    /// Start one job at this time.
    at: Option<Moment>,
    /// Start a job for each event of this type, or for a strategy of the workflow language as a JSON object.
    on: Value,
    /// Time zone of the cron expression and the calendar, such as `Europe/Berlin`. The default is UTC.
    zone: Option<String>,
    /// Input of the jobs.
    input: Value,
    /// Queue of the jobs. The default is `schedules`.
    queue: Option<String>,
    /// Priority of the jobs, 0 to 20.
    priority: Option<u32>,
    /// While an earlier job has not ended: `queue` (default), `allow`, `skip` or `cancel-previous`.
    overlap: Option<String>,
    /// For missed times: `last` (default), `none` or `all`.
    catch_up: Option<String>,
    /// Do not catch up on times that are older than this, milliseconds. The default is a day.
    catch_up_within_ms: Option<u64>,
    /// Start each job with a random delay up to this, milliseconds.
    jitter_ms: Option<u64>,
    /// Start no jobs before this time.
    starts_at: Option<Moment>,
    /// Start no jobs from this time on.
    ends_at: Option<Moment>,
    /// Stop after this many jobs; 0 removes the limit.
    max_runs: Option<u64>,
    /// Days and hours on which jobs start. The default is always.
    calendar: Value,
}

impl From<Settings> for v1::SchedulePlan {
    fn from(settings: Settings) -> Self {
        let text = |value: Value| (!value.is_null()).then(|| value.to_string());
        let on = match settings.on {
            Value::String(event_type) => json!({ "one": { "with": { "type": event_type } } }),
            strategy => strategy,
        };
        Self {
            every_ms: settings.every_ms,
            cron: settings.cron,
            after_ms: settings.after_ms,
            at_ms: settings.at.map(Moment::ms),
            on: text(on),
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
        }
    }
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Page {
    /// Maximum number of schedules, 1 to 1000. The default is 1000.
    #[serde(default)]
    limit: u32,
    /// `next` of the previous page.
    #[serde(default)]
    page: String,
}

async fn list(calls: Calls, page: Page) -> Result<Schedules, Error> {
    let request =
        v1::ListSchedulesRequest { name: String::new(), page: page.page, limit: page.limit, definition: false };
    Ok(Schedules::from(&calls.fleet(FleetClient::list_schedules, request).await?))
}

async fn get(calls: Calls, which: Which) -> Result<Schedule, Error> {
    let missing = || Error::new(ErrorKind::NotFound, format!("schedule `{}` does not exist", which.schedule));
    let request = v1::ListSchedulesRequest { name: which.schedule.clone(), ..v1::ListSchedulesRequest::default() };
    let response = calls.fleet(FleetClient::list_schedules, request).await?;
    response.schedules.first().map(Schedule::from).ok_or_else(missing)
}

#[derive(Debug, Deserialize, JsonSchema)]
struct New {
    /// Name of the schedule.
    name: String,
    #[serde(flatten)]
    source: Source,
    #[serde(flatten)]
    settings: Settings,
}

async fn create(calls: Calls, new: New) -> Result<PutSchedule, Error> {
    let workflow = new.source.required(&calls).await?;
    let plan = Some(new.settings.into());
    let request = v1::PutScheduleRequest { name: new.name, workflow, plan, create: true, deployed: false };
    Ok(PutSchedule::from(&calls.fleet(FleetClient::put_schedule, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Change {
    /// Name of the schedule. In an address, write `/` as `%2F`.
    schedule: String,
    #[serde(flatten)]
    source: Source,
    #[serde(flatten)]
    settings: Settings,
}

async fn set(calls: Calls, change: Change) -> Result<PutSchedule, Error> {
    let workflow = change.source.optional(&calls).await?;
    let plan = Some(change.settings.into());
    let request = v1::PutScheduleRequest { name: change.schedule, workflow, plan, create: false, deployed: false };
    Ok(PutSchedule::from(&calls.fleet(FleetClient::put_schedule, request).await?))
}

async fn delete(calls: Calls, which: Which) -> Result<ControlledSchedule, Error> {
    control(&calls, which, v1::ScheduleAction::Delete).await
}

async fn pause(calls: Calls, which: Which) -> Result<ControlledSchedule, Error> {
    control(&calls, which, v1::ScheduleAction::Pause).await
}

async fn resume(calls: Calls, which: Which) -> Result<ControlledSchedule, Error> {
    control(&calls, which, v1::ScheduleAction::Resume).await
}

async fn trigger(calls: Calls, which: Which) -> Result<ControlledSchedule, Error> {
    control(&calls, which, v1::ScheduleAction::Trigger).await
}

async fn control(calls: &Calls, which: Which, action: v1::ScheduleAction) -> Result<ControlledSchedule, Error> {
    let is_trigger = action == v1::ScheduleAction::Trigger;
    let job_id = if is_trigger { JobId::generate().as_bytes().to_vec() } else { Vec::new() };
    let request = v1::ControlScheduleRequest { name: which.schedule.clone(), action: action.into(), job_id };
    let response = calls.fleet(FleetClient::control_schedule, request).await?;
    Ok(ControlledSchedule::new(&which.schedule, &response))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Preview {
    /// Name of a schedule, whose settings the others replace. The default is to use only the given settings.
    #[serde(default)]
    schedule: String,
    #[serde(flatten)]
    settings: Settings,
    /// Number of times, 1 to 1000. The default is 10.
    #[serde(default)]
    count: u32,
    /// Another time zone in which to show the times.
    #[serde(default)]
    local_zone: String,
}

async fn preview(calls: Calls, preview: Preview) -> Result<Ticks, Error> {
    let request = v1::ListTicksRequest {
        schedule: preview.schedule,
        plan: Some(preview.settings.into()),
        count: preview.count,
        from_ms: 0,
        local_zone: preview.local_zone,
    };
    Ok(Ticks::from(&calls.fleet(FleetClient::list_ticks, request).await?))
}
