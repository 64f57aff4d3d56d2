//! Health, reports, slow steps and event streams.

pub mod views;

use fleet_contracts::{GRAPH_COMMITS, GRAPH_TAGS, RITUAL_EVENTS};
use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::pb::v1::graphs_client::GraphsClient;
use fleet_protocol::pb::v1::monitor_client::MonitorClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::reports::{Report, SecurityReport};
use self::views::{Health, Performance, StreamEvent, StreamPage, Streams};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;
use crate::graphs::views::event_of;
use crate::output::document;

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
    /// Read a stream from any position, oldest first
    READ_STREAM: Reading => StreamPage = "streams read", MonitorListStreams, Get "/streams/{name}/events", read_stream;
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
    /// Only the figures of jobs. No other node is asked.
    #[serde(skip)]
    pub jobs_only: bool,
}

async fn report(calls: Calls, Kind { kind, jobs_only }: Kind) -> Result<Report, Error> {
    let request = v1::GetReportRequest { kind, jobs_only, namespaces: Vec::new() };
    Ok(Report::from(&calls.fleet(MonitorClient::get_report, request).await?))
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
    /// Only this stream: `events`, a type of events, `RITUAL_EVENTS`, `GRAPH_COMMITS` or `GRAPH_TAGS`.
    #[serde(default)]
    pub name: String,
}

async fn streams(calls: Calls, Stream { name }: Stream) -> Result<Streams, Error> {
    Ok(Streams::from(&calls.fleet(MonitorClient::list_streams, v1::ListStreamsRequest { name }).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Reading {
    /// `events`, a type of events, `RITUAL_EVENTS`, `GRAPH_COMMITS` or `GRAPH_TAGS`. `RITUAL_EVENTS` needs the action
    /// `job.journal`, and the last two need `graph.get`.
    pub name: String,
    /// Only events after this position: `next` of the previous page.
    #[serde(default)]
    pub after: u64,
    /// Maximum number of events, 1 to 1000. The default is 50. A page of large events has fewer.
    #[serde(default)]
    pub limit: u32,
}

async fn read_stream(calls: Calls, Reading { name, after, limit }: Reading) -> Result<StreamPage, Error> {
    let one = |position: u64, json: &[u8]| StreamEvent { position, event: document(json) };
    match name.as_str() {
        RITUAL_EVENTS => {
            let page = calls.fleet(MonitorClient::list_run_events, v1::ListRunEventsRequest { after, limit }).await?;
            let events = page.events.iter().map(|run| one(run.position, &run.event)).collect();
            Ok(StreamPage { events, next: page.next, more: page.next > after && page.next < page.last })
        }
        GRAPH_COMMITS | GRAPH_TAGS => {
            let request =
                v1::ListGraphEventsRequest { after, limit, is_of_tags: name == GRAPH_TAGS, ..Default::default() };
            let page = calls.fleet(GraphsClient::list_graph_events, request).await?;
            let one = |event: v1::GraphEvent| {
                Ok(StreamEvent { position: event.position, event: serde_json::json!(event_of(event)?) })
            };
            let events = page.events.into_iter().map(one).collect::<Result<_, Error>>()?;
            Ok(StreamPage { events, next: page.next, more: page.next < page.last })
        }
        _ => {
            // A name with a mistake must not look like a stream without events.
            streams(calls.clone(), Stream { name: name.clone() }).await?;
            let request = v1::ListEventsRequest {
                types: Vec::from_iter((name != "events").then_some(name)),
                after,
                limit,
                own: false,
            };
            let page = calls.fleet(FleetClient::list_events, request).await?;
            let events = page.events.iter().map(|kept| one(kept.place, &kept.event)).collect();
            Ok(StreamPage { events, next: page.next, more: page.next > after && page.next < page.last })
        }
    }
}
