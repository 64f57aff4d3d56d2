//! `schedule`: starts jobs at certain times or for certain events.

mod settings;

use clap::{Args, Subcommand};
use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_operations::Operation;
use fleet_operations::schedules::views::{
    Backfill, ControlledSchedule, PutSchedule, Schedule, ScheduleChange, Schedules, Tick,
};
use fleet_operations::schedules::{self, Change, Discarding, New, Page, Preview, Range, Settings};
use fleet_operations::submission::Source;
use serde_json::Value;

use crate::commands::confirm;
use crate::commands::workflow::source_of;
use crate::error::{Failure, invalid};
use crate::render;
use crate::session::Session;
use crate::table::Column;

use settings::{SettingFlags, checked_moment, moment, timing};

/// Columns of the list.
const COLUMNS: [Column; 8] = [
    Column::name("NAME"),
    Column::text("STARTS JOBS"),
    Column::whole("NEXT UTC"),
    Column::whole("STATE").hidden(1),
    Column::whole("LAST JOB").hidden(2),
    Column::whole("MISSED").hidden(4),
    Column::whole("WAITING").hidden(1),
    Column::name("WORKFLOW").hidden(3),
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
        /// Workflow file, or the name of a deployed workflow
        #[arg(value_name = "FILE|NAMESPACE/NAME[:VERSION]")]
        workflow: String,
        /// The settings
        #[command(flatten)]
        settings: SettingFlags,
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
        settings: SettingFlags,
    },
    /// Start no jobs until the schedule is resumed
    Pause(Which),
    /// Start jobs again; the events of the pause get their jobs, and its times are skipped
    Resume {
        /// The schedule
        #[command(flatten)]
        which: Which,
        /// Drop the events that wait for their jobs, if there are at most this many
        #[arg(long, value_name = "COUNT")]
        discard: Option<u64>,
    },
    /// Start a job now
    Trigger(Which),
    /// Start a job for each time of a past range that had none, one after the other
    ///
    /// A job reads its time from `$workflow.scheduledAt`.
    Backfill {
        /// The schedule
        #[command(flatten)]
        which: Which,
        /// The times
        #[command(flatten)]
        range: RangeFlags,
    },
    /// Start no further jobs of a backfill
    CancelBackfill(Which),
    /// Delete a schedule; its jobs continue
    Delete {
        /// The schedule
        #[command(flatten)]
        which: Which,
        /// Drop the events that wait for their jobs, if there are at most this many
        #[arg(long, value_name = "COUNT")]
        discard: Option<u64>,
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
        settings: SettingFlags,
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

/// A past range.
#[derive(Debug, Args)]
pub(crate) struct RangeFlags {
    /// Start jobs for the times from this one on, such as 2026-12-01
    #[arg(long, value_parser = checked_moment, value_name = "TIME")]
    from: String,
    /// Start no jobs for the times from this one on [default: now]
    #[arg(long, value_parser = checked_moment, value_name = "TIME")]
    to: Option<String>,
    /// Time zone of times without an offset, such as Europe/Berlin [default: that of the cron expression, else of this machine]
    #[arg(long, alias = "zone", value_name = "ZONE")]
    timezone: Option<String>,
    /// Also start jobs for the times that had one
    #[arg(long)]
    again: bool,
}

impl Which {
    async fn run<Output: 'static>(
        &self,
        session: &Session,
        operation: Operation<schedules::Which, Output>,
    ) -> Result<Output, Error> {
        session.run(operation, self.site.as_deref(), schedules::Which { schedule: self.name.clone() }).await
    }

    /// Runs an `operation` that may `discard` starts, prints its result, and returns the schedule unless it was deleted.
    async fn run_discarding(
        &self,
        session: &Session,
        operation: Operation<Discarding, ControlledSchedule>,
        discard: Option<u64>,
    ) -> Result<Option<Schedule>, Failure> {
        let input = Discarding { schedule: self.name.clone(), discard: discard.unwrap_or_default() };
        let controlled = session.run(operation, self.site.as_deref(), input).await?;
        render::data(session.format, &controlled, String::new)?;
        Ok(controlled.schedule)
    }
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Create { name, workflow, settings, site } => {
            let settings = settings.read(&workflow)?;
            let source = source_of(session, Some(&workflow), site.as_deref()).await?;
            show_put(session, &session.run(schedules::CREATE, site.as_deref(), New { name, source, settings }).await?)
        }
        Command::List { site } => list(session, site.as_deref()).await,
        Command::Get(which) => {
            let schedule = which.run(session, schedules::GET).await?;
            Ok(render::data(session.format, &schedule, || details(&schedule))?)
        }
        Command::Set { schedule: Which { name, site }, workflow, settings } => {
            let zone = if settings.lacks_zone() { zone_of(session, site.as_deref(), &name).await? } else { None };
            let settings = settings.read_in(workflow.as_deref().unwrap_or_default(), zone.as_deref())?;
            if workflow.is_none() && settings == Settings::default() {
                return Err(invalid("no setting is given, such as `--cron '0 9 * * *'` or `--overlap skip`").into());
            }
            let change = Change {
                schedule: name,
                source: source_of(session, workflow.as_deref(), site.as_deref()).await?,
                settings,
            };
            show_put(session, &session.run(schedules::SET, site.as_deref(), change).await?)
        }
        Command::Pause(which) => {
            control(session, &which, schedules::PAUSE).await?;
            render::say(&render::one_line(&format!("Paused schedule {}.", which.name)));
            Ok(())
        }
        Command::Resume { which, discard } => {
            if let Some(schedule) = which.run_discarding(session, schedules::RESUME, discard).await? {
                let name = &which.name;
                render::say(&render::one_line(&format!("Resumed schedule {name}. {}", next(&schedule))));
                if schedule.plan.catch_up.as_deref() == Some("all") && schedule.plan.on.is_null() {
                    let backfill = format!("fleetctl schedule backfill {name} --from TIME");
                    render::say(&render::one_line(&format!(
                        "Times during the pause have no jobs. `{backfill}` runs them."
                    )));
                }
            }
            Ok(())
        }
        Command::Trigger(which) => control(session, &which, schedules::TRIGGER).await.map(drop),
        Command::Backfill { which, range } => backfill(session, which, range).await,
        Command::CancelBackfill(which) => {
            control(session, &which, schedules::CANCEL_BACKFILL).await?;
            render::say(&render::one_line(&format!("Schedule {} starts no further jobs for past times.", which.name)));
            Ok(())
        }
        Command::Delete { which, discard, yes } => delete(session, &which, discard, yes).await,
        Command::Preview { name, settings, count, site } => {
            let (schedule, settings) = (name.unwrap_or_default(), settings.read("")?);
            preview(session, site.as_deref(), Preview { schedule, settings, count, local_zone: local_zone() }).await
        }
    }
}

/// The time zone of the schedule `name`, if it has one.
async fn zone_of(session: &Session, site: Option<&str>, name: &str) -> Result<Option<String>, Error> {
    Ok(session.run(schedules::GET, site, schedules::Which { schedule: name.to_owned() }).await?.plan.zone)
}

async fn backfill(session: &Session, Which { name, site }: Which, flags: RangeFlags) -> Result<(), Failure> {
    // A date means the day of the schedule, or a daily job would run for the day before or after it.
    let zone = match flags.timezone {
        Some(zone) => Some(zone),
        None => zone_of(session, site.as_deref(), &name).await?,
    };
    let zone = zone.as_deref();
    let from = moment("--from", &flags.from, zone)?;
    let to = flags.to.map(|to| moment("--to", &to, zone)).transpose()?;
    let controlled = session
        .run(schedules::BACKFILL, site.as_deref(), Range { schedule: name, from, to, again: flags.again })
        .await?;
    render::data(session.format, &controlled, String::new)?;
    let Schedule { name, paused, backfill, plan, .. } = controlled.schedule.unwrap_or_default();
    let progress = backfill.as_ref().map(progress).unwrap_or_default();
    let counted =
        plan.max_runs.map(|runs| format!("these jobs count toward the {runs} runs after which the schedule ends"));
    let text = render::one_line(&format!("Backfill of schedule {name}: {progress}."));
    render::say(&with_notes(text, counted.as_slice()));
    render::say(&render::one_line(&match paused {
        true => format!("The schedule is paused. Its jobs start after `fleetctl schedule resume {name}`."),
        false => format!("Run `fleetctl schedule get {name}` for its progress."),
    }));
    Ok(())
}

fn progress(backfill: &Backfill) -> String {
    if backfill.dropped > 0 {
        return format!("cancelled: {} started, {} dropped", backfill.started, backfill.dropped);
    }
    let times = backfill.next.as_ref().zip(backfill.last.as_ref()).map(|(next, last)| format!(" ({next} to {last})"));
    format!("{} started, {} waiting{}", backfill.started, backfill.waiting, times.unwrap_or_default())
}

/// Creates the schedule `name`, or changes the existing one.
pub(crate) async fn create_or_change(
    session: &Session,
    name: &str,
    source: Source,
    settings: Settings,
) -> Result<PutSchedule, Error> {
    let new = New { name: name.to_owned(), source: source.clone(), settings: settings.clone() };
    match session.run(schedules::CREATE, None, new).await {
        Err(error) if error.kind == ErrorKind::Conflict => {
            session.run(schedules::SET, None, Change { schedule: name.to_owned(), source, settings }).await
        }
        created => created,
    }
}

fn show_put(session: &Session, put: &PutSchedule) -> Result<(), Failure> {
    render::data(session.format, put, String::new)?;
    render::say(&described(put));
    Ok(())
}

/// The result of a change in a sentence, and its notes.
pub(crate) fn described(put: &PutSchedule) -> String {
    let schedule = put.schedule.clone().unwrap_or_default();
    let result = match put.result {
        ScheduleChange::Created => "Created schedule",
        ScheduleChange::Changed => "Changed schedule",
        _ => "Unchanged: schedule",
    };
    with_notes(render::one_line(&format!("{result} {}. {}", schedule.name, next(&schedule))), &put.notes)
}

/// `text`, and a line for each note.
fn with_notes(text: String, notes: &[String]) -> String {
    notes.iter().fold(text, |text, note| format!("{text}\nNote: {note}."))
}

fn next(schedule: &Schedule) -> String {
    match next_time(schedule) {
        _ if schedule.paused => "It is paused.".to_owned(),
        Some(next) => format!("Next job: {next}."),
        None if schedule.waiting > 0 => format!("Waiting starts: {}.", schedule.waiting),
        None if !schedule.plan.on.is_null() => "It waits for events.".to_owned(),
        None => "It has no next job.".to_owned(),
    }
}

/// The time of the next job, in the time zone of the schedule.
fn next_time(schedule: &Schedule) -> Option<String> {
    let utc = schedule.next_at.clone()?;
    let zone = schedule.plan.zone.as_deref().unwrap_or_default();
    if matches!(zone, "" | "UTC") {
        return Some(utc);
    }
    let local = fleet_operations::output::time_ms(&Some(utc.clone()))
        .and_then(|ms| fleet_schedule::format(Timestamp(ms), zone).ok());
    Some(local.map_or(utc, |local| format!("{} ({zone})", local.replace('T', " "))))
}

async fn list(session: &Session, site: Option<&str>) -> Result<(), Failure> {
    let mut all = Schedules { schedules: Vec::new(), next: Some(String::new()) };
    while let Some(page) = all.next {
        let found = session.run(schedules::LIST, site, Page { page, limit: 0 }).await?;
        all.schedules.extend(found.schedules);
        all.next = found.next;
    }
    Ok(render::data(session.format, &all, || {
        let rows = all.schedules.iter().map(|schedule| {
            vec![
                schedule.name.clone(),
                timing(&schedule.plan),
                render::minute(schedule.next_at.as_deref()),
                state(schedule).to_owned(),
                last_result(schedule),
                schedule.missed.to_string(),
                schedule.waiting.to_string(),
                workflow(schedule),
            ]
        });
        render::columns(&COLUMNS, rows)
    })?)
}

fn state(schedule: &Schedule) -> &'static str {
    if schedule.paused {
        "paused"
    } else if !schedule.running.is_empty() {
        // It has a job that has not ended, and may not have started.
        "active"
    } else if schedule.next_at.is_some() || !schedule.plan.on.is_null() {
        "waiting"
    } else {
        "ended"
    }
}

fn workflow(schedule: &Schedule) -> String {
    let workflow = schedule.workflow.clone().unwrap_or_default();
    match &schedule.newer_version {
        Some(newer) => format!("{workflow} (latest: {newer})"),
        None if schedule.follow_error.is_some() => format!("{workflow} (not following)"),
        None if schedule.plan.follow_latest => format!("{workflow} (follows)"),
        None => workflow,
    }
}

/// The number of waiting starts with their reason, if there are any.
pub(super) fn waiting(count: u64, reason: Option<&str>) -> Option<String> {
    reason.map(|reason| format!("{count}, because {reason}"))
}

fn last_result(schedule: &Schedule) -> String {
    schedule.last_result.as_ref().map(fleet_operations::words::state).unwrap_or_default()
}

fn details(schedule: &Schedule) -> String {
    let plan = schedule.plan.clone();
    let json = |value: &Value| if value.is_null() { String::new() } else { value.to_string() };
    let mut rows = vec![
        ("name", schedule.name.clone()),
        ("workflow", workflow(schedule)),
        ("not following", schedule.follow_error.clone().unwrap_or_default()),
        ("not received", schedule.withheld.clone().unwrap_or_default()),
        ("principal", schedule.principal.clone().unwrap_or_default()),
        ("starts jobs", timing(&plan)),
        ("state", state(schedule).to_owned()),
        ("next job", next_time(schedule).unwrap_or_default()),
        ("last job", last_result(schedule)),
        ("input", json(&plan.input)),
        ("queue", plan.queue.unwrap_or_default()),
        ("overlap", plan.overlap.unwrap_or_default()),
        ("catch up", plan.catch_up.unwrap_or_default()),
        ("calendar", json(&plan.calendar)),
        ("jobs", format!("{} started, {} skipped, {} missed", schedule.started, schedule.skipped, schedule.missed)),
        ("waiting", waiting(schedule.waiting, schedule.waiting_reason.as_deref()).unwrap_or_default()),
        ("backfill", schedule.backfill.as_ref().map(progress).unwrap_or_default()),
    ];
    rows.retain(|(_, value)| !value.is_empty());
    let recent = schedule.recent.iter().map(|one| {
        let tick = one.tick.clone().or_else(|| one.at.clone());
        let result = if one.missed > 1 { format!("{} ({})", one.result, one.missed) } else { one.result.to_string() };
        vec![tick.unwrap_or_default(), result, one.job_id.clone().unwrap_or_default()]
    });
    let recent: Vec<_> = recent.collect();
    if recent.is_empty() {
        return render::list(&rows);
    }
    format!("{}\n\n{}", render::list(&rows), render::table(&["TIME", "RESULT", "JOB"], recent))
}

/// Runs `operation`, prints its result, and returns the schedule unless it was deleted.
async fn control(
    session: &Session,
    which: &Which,
    operation: Operation<schedules::Which, ControlledSchedule>,
) -> Result<Option<Schedule>, Failure> {
    let controlled = which.run(session, operation).await?;
    render::data(session.format, &controlled, || controlled.job_id.clone().unwrap_or_default())?;
    Ok(controlled.schedule)
}

async fn delete(session: &Session, which: &Which, discard: Option<u64>, yes: bool) -> Result<(), Failure> {
    let name = &which.name;
    let trigger = match which.run(session, schedules::GET).await {
        Ok(schedule) => schedule.of_trigger.then_some("its trigger"),
        // A role may delete schedules without the right to read them.
        Err(error) if error.kind == ErrorKind::PermissionDenied => Some("its trigger, if it has one,"),
        Err(error) => return Err(error.into()),
    };
    // A caller with a scope gets a refusal instead.
    if let Some(trigger) = trigger
        && super::whoami::scope(session).await?.is_unlimited()
    {
        render::say(&render::one_line(&format!(
            "Warning: without this schedule, {trigger} refuses all further events. \
             To delete both, run `fleetctl trigger delete {name}`."
        )));
    }

    confirm(yes, &format!("Delete schedule {name}?"))?;
    which.run_discarding(session, schedules::DELETE, discard).await?;
    render::say(&render::one_line(&format!("Deleted schedule {name}. Its jobs continue.")));
    Ok(())
}

async fn preview(session: &Session, site: Option<&str>, preview: Preview) -> Result<(), Failure> {
    let local_zone = preview.local_zone.clone();
    let found = session.run(schedules::PREVIEW, site, preview).await?;
    let zone = found.zone.as_deref().unwrap_or_default();
    let local_zone = Some(local_zone).filter(|local| !local.is_empty() && local != zone);
    render::data(session.format, &found, || {
        let (mut columns, mut rows) = (TICK_COLUMNS.to_vec(), found.ticks.iter().map(tick_row).collect::<Vec<_>>());
        if local_zone.is_none() {
            columns.remove(1);
            rows.iter_mut().for_each(|row| drop(row.remove(1)));
        }
        render::columns(&columns, rows)
    })?;
    let local = local_zone.map(|zone| format!(", local time in {zone}")).unwrap_or_default();
    let first = if found.ticks.is_empty() { "No further times. " } else { "" };
    render::say(&with_notes(format!("{first}Time in {zone}{local}."), &found.notes));
    Ok(())
}

fn tick_row(tick: &Tick) -> Vec<String> {
    let readable = |time: &Option<String>| time.as_deref().unwrap_or_default().replace('T', " ");
    vec![readable(&tick.time), readable(&tick.local), tick.note.clone().unwrap_or_default()]
}

/// The time zone of this machine or of `TZ`; empty if it has no IANA name.
fn local_zone() -> String {
    jiff::tz::TimeZone::system().iana_name().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;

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
        let text = format(&TICK_COLUMNS, vec![tick_row(&Tick::from(&tick))], Long::Cut, Some(80));
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        assert!(text.contains("2026-03-29 03:00:00+02:00") && text.contains("02:30 is skipped"), "{text}");
    }

    #[test]
    fn next_job_is_shown_in_the_zone_of_the_schedule() {
        let next = |zone: Option<&str>, next_ms| {
            let plan = Some(v1::SchedulePlan { zone: zone.map(str::to_owned), ..v1::SchedulePlan::default() });
            next_time(&Schedule::from(&v1::Schedule { plan, next_ms, ..v1::Schedule::default() }))
        };
        let local = next(Some("Europe/Berlin"), 1_797_773_618_000);
        assert_eq!(local.as_deref(), Some("2026-12-20 14:33:38+01:00 (Europe/Berlin)"));
        assert_eq!(next(None, 1_797_773_618_000).as_deref(), Some("2026-12-20T13:33:38.000Z"));
        assert_eq!(next(Some("Europe/Berlin"), 0), None);
    }

    #[test]
    fn schedule_without_further_jobs_has_ended() {
        let state = |schedule: &v1::Schedule| state(&schedule.into());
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
