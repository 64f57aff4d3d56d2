//! `report`: shows the history of a site, its capacity, or findings about its security.

use clap::{Args, ValueEnum};
use fleet_operations::monitor::views::reports::{DiskForecast, Report, ReportPeriod, growth, percent};
use fleet_operations::{Nothing, monitor};
use fleet_protocol::check::{JOB_COUNTS, WORKFLOW_FIGURES};
use fleet_protocol::text::size;

use crate::error::Failure;
use crate::render::{self, minute};
use crate::sections::{findings, paragraphs, table_if_any};
use crate::session::Session;
use crate::table::Column;

const EXAMPLES: &str = "\
Examples:
  fleetctl report                           The last 24 hours
  fleetctl report capacity --site plant-07  Slots, queue and disks of another site
  fleetctl report weekly -o json            All figures, for a script";

const PERIODS: [Column; 9] = [
    Column::whole("FROM UTC"),
    Column::whole("COMPLETED"),
    Column::whole("FAILED"),
    Column::whole("AVG").hidden(3),
    Column::whole("P95"),
    Column::whole("SLOTS"),
    Column::whole("QUEUE MAX"),
    Column::whole("ONLINE").hidden(1),
    Column::whole("RECORDED").hidden(2),
];
const FAILURES: [Column; 2] = [Column::name("WORKFLOW"), Column::whole("FAILED")];
const WORKFLOWS: [Column; 4] =
    [Column::name("WORKFLOW"), Column::whole("COMPLETED"), Column::whole("FAILED"), Column::whole("AVG")];
const DISKS: [Column; 5] = [
    Column::name("NODE"),
    Column::whole("DISK USED"),
    Column::whole("FREE"),
    Column::whole("PER DAY"),
    Column::whole("DAYS UNTIL FULL"),
];

/// Flags of `report`.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Flags {
    /// The report
    #[arg(value_enum, default_value_t = Kind::Daily, ignore_case = true)]
    kind: Kind,
    /// Site of the report [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Kind {
    /// The last 24 hours
    Daily,
    /// The last 7 days
    Weekly,
    /// The last 30 days
    Monthly,
    /// Slots, queue and disks in the last 90 days
    Capacity,
    /// Keys, certificates, encryption, permissions and refused calls; for admins
    Security,
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let site = flags.site.as_deref();
    let kind = match flags.kind {
        Kind::Daily => "daily",
        Kind::Weekly => "weekly",
        Kind::Monthly => "monthly",
        Kind::Capacity => "capacity",
        Kind::Security => {
            let report = session.run(monitor::SECURITY, site, Nothing {}).await?;
            return Ok(render::data(session.format, &report, || findings(&report.findings))?);
        }
    };

    let scope = super::whoami::scope(session).await?;
    let jobs_only = !scope.has_whole_sites() && !matches!(flags.kind, Kind::Capacity);
    let report = session.run(monitor::REPORT, site, monitor::Kind { kind: kind.to_owned(), jobs_only }).await?;
    if jobs_only {
        render::say(&format!("This report only counts the jobs in your scope ({scope}). It omits load and health."));
    }
    Ok(render::data(session.format, &report, || if jobs_only { team_text(&report) } else { text(&report) })?)
}

/// The figures that a team may read.
fn team_text(report: &Report) -> String {
    let mut rows = summary(report);
    rows.retain(|(label, _)| matches!(*label, "report" | "period" | "jobs" | "success"));
    let workflows = report.workflows.iter().map(|row| {
        vec![row.workflow.clone(), row.completed.to_string(), row.failed.to_string(), duration(row.average_ms)]
    });
    let gaps = report.findings.iter().filter(|finding| matches!(finding.name.as_str(), JOB_COUNTS | WORKFLOW_FIGURES));
    paragraphs([render::list(&rows), table_if_any(&WORKFLOWS, workflows), findings(gaps)])
}

fn text(report: &Report) -> String {
    let failures = report.failures.iter().map(|row| vec![row.workflow.clone(), row.failed.to_string()]);
    paragraphs([
        render::list(&summary(report)),
        table_if_any(&PERIODS, report.periods.iter().filter(|period| period.has_data()).map(period)),
        table_if_any(&FAILURES, failures.filter(|_| report.kind != "capacity")),
        table_if_any(&DISKS, report.disks.iter().map(disk)),
        findings(&report.findings),
    ])
}

fn summary(report: &Report) -> Vec<(&'static str, String)> {
    let total = &report.total;
    let [from, to, data_from] = [&total.from, &report.to, &report.data_from].map(|time| minute(time.as_deref()));
    let data = format!("{} recorded since {data_from}", render::duration(total.recorded_ms()));
    let durations = total.average_ms.map(|_| {
        let [average, p95, max] = [total.average_ms, total.p95_ms, total.max_ms].map(duration);
        format!("{average} on average, p95 {p95}, longest {max}")
    });
    let slots =
        total.slots_percent.map(|share| format!("{share:.1} % in use, at most {} at once", total.slots_busy_max));
    let mut rows = vec![
        ("report", format!("{}, site {}", report.kind, report.site)),
        ("period", format!("{from} to {to} UTC")),
        ("data", if data_from.is_empty() { "none yet".to_owned() } else { data }),
        ("status", report.status.to_string()),
        ("jobs", format!("{} completed, {} failed, {} cancelled", total.completed, total.failed, total.cancelled)),
        ("success", percent(total.success_percent)),
        ("duration", durations.unwrap_or_default()),
        ("slots", slots.unwrap_or_default()),
        ("queue", format!("{:.1} jobs on average, at most {}", total.queue_average, total.queue_max)),
        ("nodes online", percent(total.availability_percent)),
    ];
    rows.retain(|(_, value)| !value.is_empty());
    rows
}

fn duration(ms: Option<u64>) -> String {
    ms.map(render::duration).unwrap_or_default()
}

fn period(period: &ReportPeriod) -> Vec<String> {
    vec![
        minute(period.from.as_deref()),
        period.completed.to_string(),
        period.failed.to_string(),
        duration(period.average_ms),
        duration(period.p95_ms),
        percent(period.slots_percent),
        period.queue_max.to_string(),
        percent(period.availability_percent),
        render::duration(period.recorded_ms()),
    ]
}

fn disk(disk: &DiskForecast) -> Vec<String> {
    vec![
        disk.node.clone(),
        size(disk.used_bytes),
        size(disk.free_bytes),
        disk.growth_bytes_per_day.map(growth).unwrap_or_default(),
        disk.days_until_full.map_or_else(|| disk.why_no_forecast().to_owned(), |days| days.to_string()),
    ]
}
