//! `schedule`: starts jobs at certain times or for certain events.

mod settings;

use clap::{Args, Subcommand};
use fleet_core::{Error, ErrorKind, JobId, Timestamp};
use fleet_operations::views::{self, ControlledSchedule, PutSchedule, Schedules, Ticks};
use fleet_protocol::FleetClient;
use fleet_protocol::pb::v1;

use crate::commands::confirm;
use crate::commands::workflow::file_of;
use crate::error::{Failure, invalid};
use crate::render;
use crate::session::Session;
use crate::table::Column;

use settings::{Settings, timing};

/// Columns of the list.
const COLUMNS: [Column; 6] = [
    Column::name("NAME"),
    Column::text("STARTS JOBS"),
    Column::whole("NEXT UTC"),
    Column::whole("STATE").hidden(1),
    Column::whole("MISSED").hidden(3),
    Column::name("WORKFLOW").hidden(2),
];

/// Columns of the next times.
const TICK_COLUMNS: [Column; 3] = [Column::whole("TIME"), Column::whole("LOCAL TIME").hidden(1), Column::text("NOTE")];

/// Commands of `schedule`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a schedule that starts jobs of a workflow
    ///
    /// Without `--cron`, `--every`, `--after`, `--at` or `--on`, the `schedule` of the workflow applies.
    Create {
        /// Name of the schedule
        name: String,
        /// Workflow file, JSON or YAML, or the name of a deployed workflow
        #[arg(value_name = "FILE|NAMESPACE/NAME[:VERSION]")]
        workflow: String,
        /// The settings
        #[command(flatten)]
        settings: Settings,
        /// Site of the schedule [default: that of the workflow, else the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// List schedules with their next job
    List {
        /// Site to list [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// Show the settings and the latest jobs of a schedule
    Get(Which),
    /// Change settings of a schedule
    Set {
        /// The schedule
        #[command(flatten)]
        schedule: Which,
        /// Run this workflow from now on: a file, or the name of a deployed workflow
        #[arg(long, value_name = "FILE|NAMESPACE/NAME[:VERSION]")]
        workflow: Option<String>,
        /// The settings
        #[command(flatten)]
        settings: Settings,
    },
    /// Start no jobs until the schedule is resumed
    Pause(Which),
    /// Start jobs again; times during the pause are skipped
    Resume(Which),
    /// Start a job now
    Trigger(Which),
    /// Delete a schedule; its jobs continue
    Delete {
        /// The schedule
        #[command(flatten)]
        which: Which,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Show the next times of a schedule, or of settings such as `--cron '0 9 * * 1-5' --timezone Berlin`
    Preview {
        /// Name of a schedule; the other settings then replace its own [default: only the given settings]
        name: Option<String>,
        /// The settings
        #[command(flatten)]
        settings: Settings,
        /// Number of times, 1 to 1000
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=1000))]
        count: u32,
        /// Site of the schedule [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
}

/// Selects a schedule.
#[derive(Debug, Args)]
pub(crate) struct Which {
    /// Name of the schedule
    name: String,
    /// Site of the schedule [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Create { name, workflow, settings, site } => {
            let client = session.client_at(site.as_deref())?;
            let plan = Some(settings.plan(&workflow)?);
            let workflow = file_of(session, &workflow).await?;
            let request = v1::PutScheduleRequest { name, workflow, plan, create: true, deployed: false };
            put(session, &client, request).await
        }
        Command::List { site } => list(session, &session.client_at(site.as_deref())?).await,
        Command::Get(which) => get(session, which).await,
        Command::Set { schedule, workflow, settings } => {
            let client = session.client_at(schedule.site.as_deref())?;
            let plan = settings.plan(workflow.as_deref().unwrap_or_default())?;
            if workflow.is_none() && plan == v1::SchedulePlan::default() {
                return Err(invalid("no setting is given, such as `--cron '0 9 * * *'` or `--overlap skip`").into());
            }
            let workflow = match workflow {
                Some(workflow) => file_of(session, &workflow).await?,
                None => Vec::new(),
            };
            let request =
                v1::PutScheduleRequest { name: schedule.name, workflow, plan: Some(plan), ..Default::default() };
            put(session, &client, request).await
        }
        Command::Pause(which) => control(session, which, v1::ScheduleAction::Pause).await,
        Command::Resume(which) => control(session, which, v1::ScheduleAction::Resume).await,
        Command::Trigger(which) => control(session, which, v1::ScheduleAction::Trigger).await,
        Command::Delete { which, yes } => {
            confirm(yes, &format!("Delete schedule {}?", which.name))?;
            control(session, which, v1::ScheduleAction::Delete).await
        }
        Command::Preview { name, settings, count, site } => {
            let request = v1::ListTicksRequest {
                schedule: name.unwrap_or_default(),
                plan: Some(settings.plan("")?),
                count,
                from_ms: 0,
                local_zone: local_zone(),
            };
            preview(session, &session.client_at(site.as_deref())?, request).await
        }
    }
}

/// Creates the schedule of `request`, or changes the existing one.
pub(crate) async fn create_or_change(
    session: &Session,
    request: v1::PutScheduleRequest,
) -> Result<v1::PutScheduleResponse, Error> {
    let client = session.client();
    let created = session.call(client.put_schedule(v1::PutScheduleRequest { create: true, ..request.clone() })).await;
    match created {
        Err(error) if error.kind == ErrorKind::Conflict => {
            session.call(client.put_schedule(v1::PutScheduleRequest { create: false, ..request })).await
        }
        created => created,
    }
}

async fn put(session: &Session, client: &FleetClient, request: v1::PutScheduleRequest) -> Result<(), Failure> {
    let response = session.call(client.put_schedule(request)).await?;
    render::data(session.format, &PutSchedule::from(&response), String::new)?;
    render::say(&described(&response));
    Ok(())
}

/// The result of a change in a sentence.
pub(crate) fn described(response: &v1::PutScheduleResponse) -> String {
    let schedule = response.schedule.clone().unwrap_or_default();
    let result = match response.result.as_str() {
        "created" => "Created schedule",
        "changed" => "Changed schedule",
        _ => "Unchanged: schedule",
    };
    render::one_line(&format!("{result} {}. {}", schedule.name, next(&schedule)))
}

fn next(schedule: &v1::Schedule) -> String {
    match next_time(schedule) {
        _ if schedule.paused => "It is paused.".to_owned(),
        Some(next) => format!("Next job: {next}."),
        None if schedule.plan.as_ref().is_some_and(|plan| plan.on.is_some()) => "It waits for events.".to_owned(),
        None => "It has no next job.".to_owned(),
    }
}

/// The time of the next job, in the time zone of the schedule.
fn next_time(schedule: &v1::Schedule) -> Option<String> {
    let utc = views::time(schedule.next_ms)?;
    let zone = schedule.plan.as_ref().and_then(|plan| plan.zone.as_deref()).unwrap_or_default();
    if matches!(zone, "" | "UTC") {
        return Some(utc);
    }
    let local = fleet_schedule::format(Timestamp(schedule.next_ms), zone);
    Some(local.map_or(utc, |local| format!("{} ({zone})", local.replace('T', " "))))
}

async fn list(session: &Session, client: &FleetClient) -> Result<(), Failure> {
    let mut all = v1::ListSchedulesResponse::default();
    loop {
        let request = v1::ListSchedulesRequest { page: all.next, ..v1::ListSchedulesRequest::default() };
        let page = session.call(client.list_schedules(request)).await?;
        all.schedules.extend(page.schedules);
        all.next = page.next;
        if all.next.is_empty() {
            break;
        }
    }
    Ok(render::data(session.format, &Schedules::from(&all), || {
        let rows = all.schedules.iter().map(|schedule| {
            vec![
                schedule.name.clone(),
                timing(&schedule.plan.clone().unwrap_or_default()),
                render::minute(schedule.next_ms),
                state(schedule).to_owned(),
                schedule.missed.to_string(),
                schedule.workflow.clone(),
            ]
        });
        render::columns(&COLUMNS, rows)
    })?)
}

fn state(schedule: &v1::Schedule) -> &'static str {
    let waits_for_events = schedule.plan.as_ref().is_some_and(|plan| plan.on.is_some());
    if schedule.paused {
        "paused"
    } else if !schedule.running.is_empty() {
        // It has a job that has not ended, and may not have started.
        "active"
    } else if schedule.next_ms > 0 || waits_for_events {
        "waiting"
    } else {
        "ended"
    }
}

async fn get(session: &Session, which: Which) -> Result<(), Failure> {
    let client = session.client_at(which.site.as_deref())?;
    let request = v1::ListSchedulesRequest { name: which.name, ..v1::ListSchedulesRequest::default() };
    let response = session.call(client.list_schedules(request)).await?;
    let schedule = response.schedules.first().cloned().unwrap_or_default();
    Ok(render::data(session.format, &views::Schedule::from(&schedule), || details(&schedule))?)
}

fn details(schedule: &v1::Schedule) -> String {
    let plan = schedule.plan.clone().unwrap_or_default();
    let input = String::from_utf8_lossy(plan.input.as_deref().unwrap_or_default()).into_owned();
    let mut rows = vec![
        ("name", schedule.name.clone()),
        ("workflow", schedule.workflow.clone()),
        ("principal", schedule.principal.clone()),
        ("starts jobs", timing(&plan)),
        ("state", state(schedule).to_owned()),
        ("next job", next_time(schedule).unwrap_or_default()),
        ("input", input),
        ("queue", plan.queue.unwrap_or_default()),
        ("overlap", plan.overlap.unwrap_or_default()),
        ("catch up", plan.catch_up.unwrap_or_default()),
        ("calendar", plan.calendar.unwrap_or_default()),
        ("jobs", format!("{} started, {} skipped, {} missed", schedule.started, schedule.skipped, schedule.missed)),
    ];
    rows.retain(|(_, value)| !value.is_empty());
    let recent = schedule.recent.iter().map(|one| {
        let tick = if one.tick_ms == 0 { one.at_ms } else { one.tick_ms };
        let result = if one.missed > 1 { format!("{} ({})", one.result, one.missed) } else { one.result.clone() };
        vec![views::time(tick).unwrap_or_default(), result, views::job_id(&one.job_id).unwrap_or_default()]
    });
    let recent: Vec<_> = recent.collect();
    if recent.is_empty() {
        return render::list(&rows);
    }
    format!("{}\n\n{}", render::list(&rows), render::table(&["TIME", "RESULT", "JOB"], recent))
}

async fn control(session: &Session, which: Which, action: v1::ScheduleAction) -> Result<(), Failure> {
    let client = session.client_at(which.site.as_deref())?;
    let is_trigger = action == v1::ScheduleAction::Trigger;
    let job_id = if is_trigger { JobId::generate().as_bytes().to_vec() } else { Vec::new() };
    let request = v1::ControlScheduleRequest { name: which.name.clone(), action: action.into(), job_id };
    let response = session.call(client.control_schedule(request)).await?;
    let view = ControlledSchedule::new(&which.name, &response);
    render::data(session.format, &view, || views::job_id(&response.job_id).unwrap_or_default())?;
    let name = render::one_line(&which.name);
    match (action, &response.schedule) {
        (v1::ScheduleAction::Delete, _) => render::say(&format!("Deleted schedule {name}. Its jobs continue.")),
        (v1::ScheduleAction::Pause, _) => render::say(&format!("Paused schedule {name}.")),
        (v1::ScheduleAction::Resume, Some(schedule)) => {
            render::say(&format!("Resumed schedule {name}. {}", next(schedule)));
        }
        _ => {}
    }
    Ok(())
}

async fn preview(session: &Session, client: &FleetClient, request: v1::ListTicksRequest) -> Result<(), Failure> {
    let response = session.call(client.list_ticks(request.clone())).await?;
    let local_zone = Some(&request.local_zone).filter(|zone| !zone.is_empty() && **zone != response.zone);
    render::data(session.format, &Ticks::from(&response), || {
        let (mut columns, mut rows) = (TICK_COLUMNS.to_vec(), response.ticks.iter().map(tick_row).collect::<Vec<_>>());
        if local_zone.is_none() {
            columns.remove(1);
            rows.iter_mut().for_each(|row| drop(row.remove(1)));
        }
        render::columns(&columns, rows)
    })?;
    let local = local_zone.map(|zone| format!(", local time in {zone}")).unwrap_or_default();
    let first = if response.ticks.is_empty() { "No further times. " } else { "" };
    render::say(&format!("{first}Time in {}{local}.", response.zone));
    Ok(())
}

fn tick_row(tick: &v1::Tick) -> Vec<String> {
    let readable = |time: &str| time.replace('T', " ");
    vec![readable(&tick.time), readable(&tick.local), tick.note.clone()]
}

/// The time zone of this machine or of `TZ`; empty if it has no IANA name.
fn local_zone() -> String {
    jiff::tz::TimeZone::system().iana_name().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::{Long, format};

    #[test]
    fn times_of_a_clock_change_fit_a_terminal() {
        let tick = v1::Tick {
            time: "2026-03-29T03:00:00+02:00".to_owned(),
            local: "2026-03-28T21:00:00-04:00".to_owned(),
            note: "02:30 is skipped by the clock change".to_owned(),
            ..v1::Tick::default()
        };
        let text = format(&TICK_COLUMNS, vec![tick_row(&tick)], Long::Cut, Some(80));
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        assert!(text.contains("2026-03-29 03:00:00+02:00") && text.contains("02:30 is skipped"), "{text}");
    }

    #[test]
    fn next_job_is_shown_in_the_zone_of_the_schedule() {
        let next = |zone: Option<&str>, next_ms| {
            let plan = Some(v1::SchedulePlan { zone: zone.map(str::to_owned), ..v1::SchedulePlan::default() });
            next_time(&v1::Schedule { plan, next_ms, ..v1::Schedule::default() })
        };
        let local = next(Some("Europe/Berlin"), 1_797_773_618_000);
        assert_eq!(local.as_deref(), Some("2026-12-20 14:33:38+01:00 (Europe/Berlin)"));
        assert_eq!(next(None, 1_797_773_618_000).as_deref(), Some("2026-12-20T13:33:38.000Z"));
        assert_eq!(next(Some("Europe/Berlin"), 0), None);
    }

    #[test]
    fn schedule_without_further_jobs_has_ended() {
        let mut schedule = v1::Schedule { next_ms: 5, ..v1::Schedule::default() };
        assert_eq!(state(&schedule), "waiting");
        schedule.next_ms = 0;
        assert_eq!(state(&schedule), "ended");
        schedule.running = vec![vec![1; 16]];
        assert_eq!(state(&schedule), "active", "an `after` schedule has its next time when the job ends");
        let on = Some("{}".to_owned());
        let plan = Some(v1::SchedulePlan { on, ..v1::SchedulePlan::default() });
        assert_eq!(state(&v1::Schedule { plan, ..v1::Schedule::default() }), "waiting");
    }
}
