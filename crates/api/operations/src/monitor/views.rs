//! The health of nodes, durations of recent jobs, and event streams.

pub mod reports;

use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use schemars::JsonSchema;
use serde::Serialize;

use crate::checks::views::{Check, HealthStatus};
use crate::output::descriptions::{comment_of, described_by};
use crate::output::states::states;
use crate::output::{all, text, time};

/// The health of nodes.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::GetHealthResponse>)]
pub struct Health {
    pub nodes: Vec<NodeHealth>,
}

impl From<&v1::GetHealthResponse> for Health {
    fn from(response: &v1::GetHealthResponse) -> Self {
        Self { nodes: all(&response.nodes) }
    }
}

/// The health of one node.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::NodeHealth>)]
pub struct NodeHealth {
    pub node: String,
    pub status: HealthStatus,
    pub cpu_percent: Option<f64>,
    pub memory_percent: Option<f64>,
    pub disk_percent: Option<f64>,
    pub disk_free_bytes: Option<u64>,
    pub checks: Vec<Check>,
}

impl From<&v1::NodeHealth> for NodeHealth {
    fn from(health: &v1::NodeHealth) -> Self {
        Self {
            node: health.node.clone(),
            status: health.status.as_str().into(),
            cpu_percent: health.cpu_percent,
            memory_percent: health.memory_percent,
            disk_percent: health.disk_percent,
            disk_free_bytes: health.disk_percent.map(|_| health.disk_free_bytes),
            checks: all(&health.checks),
        }
    }
}

/// Durations of recent jobs and their steps.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::PerformanceReport>)]
pub struct Performance {
    pub queue_depth: u64,
    pub processing_rate: f64,
    pub jobs: u64,
    pub partial: bool,
    pub slower_than_ms: u64,
    pub workflows: Vec<PerformanceRow>,
    pub tasks: Vec<PerformanceRow>,
    pub slow_steps: Vec<SlowStep>,
}

impl From<&v1::PerformanceReport> for Performance {
    fn from(report: &v1::PerformanceReport) -> Self {
        Self {
            queue_depth: report.queue_depth,
            processing_rate: report.processing_rate,
            jobs: report.jobs,
            partial: report.partial,
            slower_than_ms: report.slower_than_ms,
            workflows: all(&report.workflows),
            tasks: all(&report.tasks),
            slow_steps: all(&report.slow_steps),
        }
    }
}

/// Durations of a workflow or of one of its tasks.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::PerformanceRow>)]
pub struct PerformanceRow {
    pub workflow: String,
    pub task: Option<String>,
    #[schemars(transform = comment_of::<v1::DurationSummary>("count"))]
    pub count: u64,
    #[schemars(transform = comment_of::<v1::DurationSummary>("average_ms"))]
    pub average_ms: u64,
    #[schemars(transform = comment_of::<v1::DurationSummary>("p95_ms"))]
    pub p95_ms: u64,
    #[schemars(transform = comment_of::<v1::DurationSummary>("max_ms"))]
    pub max_ms: u64,
}

impl From<&v1::PerformanceRow> for PerformanceRow {
    fn from(row: &v1::PerformanceRow) -> Self {
        let v1::DurationSummary { count, average_ms, p95_ms, max_ms } = row.durations.unwrap_or_default();
        Self { workflow: row.workflow.clone(), task: text(&row.task), count, average_ms, p95_ms, max_ms }
    }
}

/// One slow call or process.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::SlowStep>)]
pub struct SlowStep {
    pub job_id: Option<String>,
    pub workflow: String,
    pub task: String,
    pub started_at: Option<String>,
    pub duration_ms: u64,
}

impl From<&v1::SlowStep> for SlowStep {
    fn from(step: &v1::SlowStep) -> Self {
        Self {
            job_id: job_id(&step.job_id),
            workflow: step.workflow.clone(),
            task: step.task.clone(),
            started_at: time(step.started_ms),
            duration_ms: step.duration_ms,
        }
    }
}

/// Event streams and their consumers.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListStreamsResponse>)]
pub struct Streams {
    pub streams: Vec<EventStream>,
    pub consumers: Vec<StreamConsumer>,
}

impl From<&v1::ListStreamsResponse> for Streams {
    fn from(response: &v1::ListStreamsResponse) -> Self {
        Self { streams: all(&response.streams), consumers: all(&response.consumers) }
    }
}

/// A page of a stream.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct StreamPage {
    /// The events, the oldest first.
    pub events: Vec<StreamEvent>,
    /// The position after which the next page begins.
    pub next: u64,
    /// Whether further events may follow now.
    pub more: bool,
}

/// An event of a stream.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::RunEvent>)]
pub struct StreamEvent {
    pub position: u64,
    pub event: serde_json::Value,
}

/// The stored events of a site, those of one type, or a stream of Demon.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::EventStream>)]
pub struct EventStream {
    pub name: String,
    pub messages: u64,
    pub bytes: Option<u64>,
    pub first: u64,
    pub last: u64,
    pub last_at: Option<String>,
    pub consumers: u64,
}

impl From<&v1::EventStream> for EventStream {
    fn from(stream: &v1::EventStream) -> Self {
        let v1::EventStream { messages, bytes, first, last, last_ms, consumers, .. } = *stream;
        Self { name: stream.name.clone(), messages, bytes, first, last, last_at: time(last_ms), consumers }
    }
}

/// A reader of events.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::StreamConsumer>)]
pub struct StreamConsumer {
    pub name: String,
    pub kind: String,
    pub state: ConsumerState,
    pub types: Vec<String>,
    pub position: u64,
    pub pending: u64,
}

impl From<&v1::StreamConsumer> for StreamConsumer {
    fn from(consumer: &v1::StreamConsumer) -> Self {
        let v1::StreamConsumer { name, kind, state, types, position, pending } = consumer.clone();
        Self { name, kind, state: state.as_str().into(), types, position, pending }
    }
}

states! {
    /// The state of a reader of events.
    ConsumerState {
        Active = "active",
        Paused = "paused",
        Waiting = "waiting",
    }
}
