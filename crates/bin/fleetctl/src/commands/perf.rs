//! `perf`: shows durations of recent jobs and their slow steps.

use std::time::Duration;

use clap::Args;
use fleet_operations::monitor;
use fleet_operations::monitor::views::{PerformanceRow, SlowStep};

use crate::error::Failure;
use crate::input::{milliseconds, parse_duration};
use crate::render::{self, minute};
use crate::sections::{paragraphs, table_if_any};
use crate::session::Session;
use crate::table::Column;

const EXAMPLES: &str = "\
Examples:
  fleetctl perf --slower-than 5s                       Steps of the last day that took 5 s or more
  fleetctl perf --avg --workflow shop/order --since 7d  Averages of one workflow and its tasks";

const DURATIONS: [Column; 6] = [
    Column::name("WORKFLOW"),
    Column::name("TASK"),
    Column::whole("RUNS"),
    Column::whole("AVG"),
    Column::whole("P95"),
    Column::whole("MAX"),
];
const STEPS: [Column; 5] = [
    Column::name("SLOW STEP"),
    Column::whole("TOOK"),
    Column::name("WORKFLOW").hidden(1),
    Column::whole("JOB"),
    Column::whole("STARTED UTC").hidden(2),
];

/// Flags of `perf`.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Flags {
    /// List steps that took at least this long
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", default_value = "1s")]
    slower_than: Duration,
    /// Show only the averages, without single steps
    #[arg(long, conflicts_with = "slower_than")]
    avg: bool,
    /// Only this workflow
    #[arg(long, value_name = "NAMESPACE/NAME[:VERSION]")]
    workflow: Option<String>,
    /// Only jobs that ended within this time
    #[arg(long, value_parser = parse_duration, value_name = "DURATION", default_value = "24h")]
    since: Duration,
    /// Maximum number of rows in each list, 1 to 1000
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=1000))]
    limit: u32,
    /// Site of the jobs [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let selection = monitor::Selection {
        workflow: flags.workflow.unwrap_or_default(),
        within_ms: Some(milliseconds(flags.since)),
        slower_than_ms: Some(milliseconds(flags.slower_than)),
        limit: flags.limit,
    };
    let report = session.run(monitor::PERF, flags.site.as_deref(), selection).await?;
    Ok(render::data(session.format, &report, || {
        let [since, slow] = [flags.since, flags.slower_than].map(|time| render::duration(milliseconds(time)));
        let partial = if report.partial { "; older ones were not read" } else { "" };
        let summary = render::list(&[
            ("queue depth", report.queue_depth.to_string()),
            ("processing rate", format!("{:.1} jobs per minute", report.processing_rate)),
            ("ended jobs", format!("{} in the last {since}{partial}", report.jobs)),
        ]);
        let steps = match report.slow_steps.as_slice() {
            _ if flags.avg => String::new(),
            [] => format!("No step took {slow} or longer."),
            steps => render::columns(&STEPS, steps.iter().map(step)),
        };
        paragraphs([summary, table_if_any(&DURATIONS, report.workflows.iter().chain(&report.tasks).map(row)), steps])
    })?)
}

fn row(row: &PerformanceRow) -> Vec<String> {
    let task = row.task.as_deref().unwrap_or("(whole job)");
    let [average, p95, max] = [row.average_ms, row.p95_ms, row.max_ms].map(render::duration);
    vec![row.workflow.clone(), task.to_owned(), row.count.to_string(), average, p95, max]
}

fn step(step: &SlowStep) -> Vec<String> {
    let (took, started) = (render::duration(step.duration_ms), minute(step.started_at.as_deref()));
    vec![step.task.clone(), took, step.workflow.clone(), step.job_id.clone().unwrap_or_default(), started]
}
