//! Health, reports, slow steps and event streams.

use fleet_core::Error;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::monitor_client::MonitorClient;
use fleet_protocol::views::{Health, Performance, Report, SecurityReport, Streams};
use schemars::JsonSchema;
use serde::Deserialize;

use super::Nothing;
use crate::calls::Calls;
use crate::operation::Operation;
use crate::operation::Verb::Get;

#[rustfmt::skip]
pub(super) fn operations() -> Vec<Operation> {
    vec![
        Operation::new("health", Method::MonitorGetHealth, (Get, "/health"), "Show the health, memory, disk and processors of nodes", health),
        Operation::new("report", Method::MonitorGetReport, (Get, "/report"), "Show jobs, load and disks of a day, week or month", report),
        Operation::new("report security", Method::MonitorGetSecurityReport, (Get, "/report/security"), "Check keys, certificates, encryption, permissions and refused calls", security),
        Operation::new("perf", Method::MonitorGetPerformance, (Get, "/perf"), "Show durations of recent jobs and their slow steps", performance),
        Operation::new("streams", Method::MonitorListStreams, (Get, "/streams"), "List the stored events by type, and their consumers", streams),
    ]
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Nodes {
    /// All nodes of the site instead of the called one.
    #[serde(default)]
    all: bool,
}

async fn health(calls: Calls, nodes: Nodes) -> Result<Health, Error> {
    Ok(Health::from(&calls.fleet(MonitorClient::get_health, v1::GetHealthRequest { all: nodes.all }).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Kind {
    /// `daily`, `weekly`, `monthly` or `capacity`. The default is `daily`.
    #[serde(default)]
    kind: String,
}

async fn report(calls: Calls, Kind { kind }: Kind) -> Result<Report, Error> {
    Ok(Report::from(&calls.fleet(MonitorClient::get_report, v1::GetReportRequest { kind }).await?))
}

async fn security(calls: Calls, _: Nothing) -> Result<SecurityReport, Error> {
    Ok(SecurityReport::from(&calls.fleet(MonitorClient::get_security_report, v1::GetSecurityReportRequest {}).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Selection {
    /// Only this workflow: `namespace/name` or `namespace/name:version`.
    #[serde(default)]
    workflow: String,
    /// Only jobs that ended within this time, milliseconds. The default is a day.
    within_ms: Option<u64>,
    /// Steps of at least this duration are slow, milliseconds. The default is 1000.
    slower_than_ms: Option<u64>,
    /// Maximum number of rows in each list, 1 to 1000. The default is 20.
    #[serde(default)]
    limit: u32,
}

async fn performance(calls: Calls, selection: Selection) -> Result<Performance, Error> {
    let Selection { workflow, within_ms, slower_than_ms, limit } = selection;
    let request = v1::GetPerformanceRequest { workflow, within_ms, slower_than_ms, limit };
    Ok(Performance::from(&calls.fleet(MonitorClient::get_performance, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Stream {
    /// Only this stream: `events`, or a type of events.
    #[serde(default)]
    name: String,
}

async fn streams(calls: Calls, Stream { name }: Stream) -> Result<Streams, Error> {
    Ok(Streams::from(&calls.fleet(MonitorClient::list_streams, v1::ListStreamsRequest { name }).await?))
}
