//! The logs of nodes.

pub mod views;

use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use fleet_protocol::node_logs::{Search, only_site};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::pb::v1::logs_client::LogsClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::{LogArchives, NodeLogs};
use crate::calls::Calls;
use crate::declaration::operations;
use crate::input::{Moment, Text};

const ARCHIVE_AFTER_MS: u64 = 30 * 24 * 3_600_000;

operations! {
    /// Show the latest lines of the logs of nodes; without `site`, those of all sites
    LOGS: Conditions => NodeLogs = "logs", LogsListNodeLogs, Get "/logs", search;
    /// Move old log files into an archive on each node of a site
    ARCHIVE: Old => LogArchives = "logs archive", LogsArchiveLogs, Post "/logs/archive", archive;
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Conditions {
    /// Only this node.
    pub node: Text,
    /// Only the lines about this job: its id, or a unique prefix.
    pub job: Text,
    /// Only this level and more severe ones: trace, debug, info, warn or error.
    pub level: Text,
    /// Only lines since a time such as `2026-12-24T18:00:00Z`, or of the last period such as `15m`.
    pub since: Text,
    /// Only lines that match this regular expression; case does not matter.
    pub grep: Text,
    /// Maximum number of lines, 1 to 5000. The default is 100.
    pub limit: u32,
}

async fn search(calls: Calls, conditions: Conditions) -> Result<NodeLogs, Error> {
    let Conditions { node: Text(node), job: Text(job), level: Text(level), since, grep: Text(grep), limit } =
        conditions;
    let since_ms = if since.0.is_empty() { 0 } else { since_ms(&since.0)? };
    let request = v1::ListNodeLogsRequest { node, job, level, since_ms, grep, limit, ..Default::default() };
    let sites = match calls.site() {
        Some(site) => only_site(site),
        None => calls.fleet(FleetClient::list_sites, v1::ListSitesRequest {}).await?.sites,
    };
    let ask = |site: String, request| {
        let calls = calls.clone();
        async move { calls.at_site(&site)?.fleet_once(LogsClient::list_node_logs, request).await }
    };
    Ok(NodeLogs::from(&Search::new(request).next(&sites, ask).await?))
}

fn since_ms(text: &str) -> Result<u64, Error> {
    let start = fleet_core::duration::parse(text).ok().map(|period| SystemClock.now().saturating_sub(period).0);
    start.or_else(|| serde_json::from_value(text.into()).ok().map(Moment::ms)).ok_or_else(|| {
        Error::new(ErrorKind::InvalidInput, "since: use a time such as 2026-12-24T18:00:00Z, or a period such as 15m")
    })
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Old {
    /// Only this node.
    pub node: Text,
    /// Only files whose last change is this long ago. The default is 30 days.
    pub older_than_ms: Option<u64>,
}

async fn archive(calls: Calls, old: Old) -> Result<LogArchives, Error> {
    let request =
        v1::ArchiveLogsRequest { node: old.node.0, older_than_ms: old.older_than_ms.unwrap_or(ARCHIVE_AFTER_MS) };
    Ok(LogArchives::from(&calls.fleet_once(LogsClient::archive_logs, request).await?))
}
