//! Health, reports, slow steps and event streams.

use crate::views::{Health, Performance, Report, SecurityReport, Streams};
use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::monitor_client::MonitorClient;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// Show the health, memory, disk and processors of nodes
    HEALTH: Nodes => Health = "health", MonitorGetHealth, Get "/health", health;
    /// Show jobs, load and disks of a day, week or month
    REPORT: Kind => Report = "report", MonitorGetReport, Get "/report", report;
    /// Check keys, certificates, encryption, permissions and refused calls
    SECURITY: Nothing => SecurityReport = "report security", MonitorGetSecurityReport, Get "/report/security", security;
    /// Show durations of recent jobs and their slow steps
    PERF: Selection => Performance = "perf", MonitorGetPerformance, Get "/perf", performance;
    /// List the stored events by type, and their consumers
    STREAMS: Stream => Streams = "streams", MonitorListStreams, Get "/streams", streams;
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Nodes {
    /// All nodes of the site instead of the called one.
    #[serde(default)]
    pub all: bool,
}

async fn health(calls: Calls, nodes: Nodes) -> Result<Health, Error> {
    Ok(Health::from(&calls.fleet(MonitorClient::get_health, v1::GetHealthRequest { all: nodes.all }).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Kind {
    /// `daily`, `weekly`, `monthly` or `capacity`. The default is `daily`.
    #[serde(default)]
    pub kind: String,
}

async fn report(calls: Calls, Kind { kind }: Kind) -> Result<Report, Error> {
    Ok(Report::from(&calls.fleet(MonitorClient::get_report, v1::GetReportRequest { kind }).await?))
}

async fn security(calls: Calls, _: Nothing) -> Result<SecurityReport, Error> {
    Ok(SecurityReport::from(&calls.fleet(MonitorClient::get_security_report, v1::GetSecurityReportRequest {}).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Selection {
    /// Only this workflow: `namespace/name` or `namespace/name:version`.
    #[serde(default)]
    pub workflow: String,
    /// Only jobs that ended within this time, milliseconds. The default is a day.
    pub within_ms: Option<u64>,
    /// Steps of at least this duration are slow, milliseconds. The default is 1000.
    pub slower_than_ms: Option<u64>,
    /// Maximum number of rows in each list, 1 to 1000. The default is 20.
    #[serde(default)]
    pub limit: u32,
}

async fn performance(calls: Calls, selection: Selection) -> Result<Performance, Error> {
    let Selection { workflow, within_ms, slower_than_ms, limit } = selection;
    let request = v1::GetPerformanceRequest { workflow, within_ms, slower_than_ms, limit };
    Ok(Performance::from(&calls.fleet(MonitorClient::get_performance, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Stream {
    /// Only this stream: `events`, or a type of events.
    #[serde(default)]
    pub name: String,
}

async fn streams(calls: Calls, Stream { name }: Stream) -> Result<Streams, Error> {
    Ok(Streams::from(&calls.fleet(MonitorClient::list_streams, v1::ListStreamsRequest { name }).await?))
}
