//! Reports about a site.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::checks::views::{Check, HealthStatus};
use crate::output::descriptions::{comment_of, described_by};
use crate::output::{all, time};

/// A report from the recorded history of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::SiteReport>)]
pub struct Report {
    pub kind: String,
    pub site: String,
    pub status: HealthStatus,
    pub to: Option<String>,
    pub data_from: Option<String>,
    pub step_ms: u64,
    pub total: ReportPeriod,
    pub periods: Vec<ReportPeriod>,
    pub failures: Vec<WorkflowFailures>,
    pub disks: Vec<DiskForecast>,
    pub findings: Vec<Check>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub workflows: Vec<WorkflowFigures>,
}

/// The completed and failed jobs of a workflow in the time of a report.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::WorkflowFigures>)]
pub struct WorkflowFigures {
    pub workflow: String,
    pub completed: u64,
    pub failed: u64,
    /// Average duration of the completed ones, milliseconds.
    pub average_ms: Option<u64>,
    pub last_at: Option<String>,
    pub last_failed: bool,
}

impl From<&v1::WorkflowFigures> for WorkflowFigures {
    fn from(figures: &v1::WorkflowFigures) -> Self {
        Self {
            workflow: figures.workflow.clone(),
            completed: figures.completed,
            failed: figures.failed,
            average_ms: (figures.completed > 0).then_some(figures.average_ms),
            last_at: time(figures.last_ms),
            last_failed: figures.last_failed,
        }
    }
}

impl From<&v1::SiteReport> for Report {
    fn from(report: &v1::SiteReport) -> Self {
        Self {
            kind: report.kind.clone(),
            site: report.site.clone(),
            status: report.status.as_str().into(),
            to: time(report.to_ms),
            data_from: time(report.data_from_ms),
            step_ms: report.step_ms,
            total: ReportPeriod::from(&report.total.unwrap_or_default()),
            periods: all(&report.periods),
            failures: all(&report.failures),
            disks: all(&report.disks),
            workflows: all(&report.workflows),
            findings: all(&report.findings),
        }
    }
}

/// The figures of a period.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::ReportPeriod>)]
pub struct ReportPeriod {
    pub from: Option<String>,
    pub recorded_minutes: u64,
    pub completed: u64,
    pub failed: u64,
    pub cancelled: u64,
    pub success_percent: Option<f64>,
    #[schemars(transform = comment_of::<v1::DurationSummary>("average_ms"))]
    pub average_ms: Option<u64>,
    #[schemars(transform = comment_of::<v1::DurationSummary>("p95_ms"))]
    pub p95_ms: Option<u64>,
    #[schemars(transform = comment_of::<v1::DurationSummary>("max_ms"))]
    pub max_ms: Option<u64>,
    pub queue_average: f64,
    pub queue_max: u64,
    pub slots_percent: Option<f64>,
    pub slots_busy_max: u64,
    pub availability_percent: Option<f64>,
}

impl ReportPeriod {
    /// Whether the site has recorded anything in it.
    pub fn has_data(&self) -> bool {
        self.recorded_minutes + self.completed + self.failed > 0
    }

    pub fn recorded_ms(&self) -> u64 {
        self.recorded_minutes.saturating_mul(60_000)
    }
}

impl From<&v1::ReportPeriod> for ReportPeriod {
    fn from(period: &v1::ReportPeriod) -> Self {
        Self {
            from: time(period.from_ms),
            recorded_minutes: period.recorded_minutes,
            completed: period.completed,
            failed: period.failed,
            cancelled: period.cancelled,
            success_percent: period.success_percent,
            average_ms: period.durations.map(|durations| durations.average_ms),
            p95_ms: period.durations.map(|durations| durations.p95_ms),
            max_ms: period.durations.map(|durations| durations.max_ms),
            queue_average: period.queue_average,
            queue_max: period.queue_max,
            slots_percent: period.slots_percent,
            slots_busy_max: period.slots_busy_max,
            availability_percent: period.availability_percent,
        }
    }
}

/// Failed jobs of a workflow.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::WorkflowFailures>)]
pub struct WorkflowFailures {
    pub workflow: String,
    pub failed: u64,
}

impl From<&v1::WorkflowFailures> for WorkflowFailures {
    fn from(failures: &v1::WorkflowFailures) -> Self {
        Self { workflow: failures.workflow.clone(), failed: failures.failed }
    }
}

/// The disk of a node.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::DiskForecast>)]
pub struct DiskForecast {
    pub node: String,
    pub used_bytes: u64,
    pub free_bytes: u64,
    pub growth_bytes_per_day: Option<i64>,
    pub days_until_full: Option<u64>,
}

impl DiskForecast {
    /// Why `days_until_full` is not set.
    pub fn why_no_forecast(&self) -> &'static str {
        if self.growth_bytes_per_day.is_some() { "not growing" } else { "needs 6 h of history" }
    }
}

impl From<&v1::DiskForecast> for DiskForecast {
    fn from(disk: &v1::DiskForecast) -> Self {
        let v1::DiskForecast { node, used_bytes, free_bytes, growth_bytes_per_day, days_until_full } = disk.clone();
        Self { node, used_bytes, free_bytes, growth_bytes_per_day, days_until_full }
    }
}

/// Findings about keys, certificates, endpoints, permissions and refused calls.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::SecurityReport>)]
pub struct SecurityReport {
    pub findings: Vec<Check>,
}

impl From<&v1::SecurityReport> for SecurityReport {
    fn from(report: &v1::SecurityReport) -> Self {
        Self { findings: all(&report.findings) }
    }
}

/// `12.5 %`; empty if the share is not known.
pub fn percent(share: Option<f64>) -> String {
    share.map(|share| format!("{share:.1} %")).unwrap_or_default()
}

/// A change of a size, such as `+1.2 GiB`.
pub fn growth(bytes: i64) -> String {
    format!("{}{}", if bytes < 0 { '-' } else { '+' }, fleet_protocol::text::size(bytes.unsigned_abs()))
}
