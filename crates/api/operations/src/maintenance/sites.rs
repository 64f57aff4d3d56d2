//! Operations that call every site, and report those that they could not reach.

use std::collections::BTreeSet;

use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::pb::v1::maintenance_client::MaintenanceClient;
use futures_util::{StreamExt, stream};
use schemars::JsonSchema;
use serde::Deserialize;

use super::views::{NodeVersion, Pause, Pauses, UnreachedSite, Versions};
use crate::Nothing;
use crate::calls::Calls;
use crate::input::Moment;

/// Sites that are called concurrently.
const CALLED_AT_ONCE_MAX: usize = 32;

/// The result of `call` at the selected site, or else at each site by name.
///
/// # Errors
/// That of the first site, if no site succeeded.
async fn each_site<Res, Call: Future<Output = Result<Res, Error>>>(
    calls: Calls,
    call: impl Fn(Calls) -> Call,
) -> Result<Vec<(String, Result<Res, Error>)>, Error> {
    if let Some(site) = calls.site().map(str::to_owned) {
        return Ok(vec![(site, Ok(call(calls).await?))]);
    }
    let (mut names, mut running) = (Vec::new(), Vec::new());
    for site in calls.fleet(FleetClient::list_sites, v1::ListSitesRequest {}).await?.sites {
        if site.state != "removed" {
            running.push(call(if site.own { calls.clone() } else { calls.clone().at_site(&site.name)? }));
            names.push(site.name);
        }
    }
    let mut results: Vec<_> = stream::iter(running).buffered(CALLED_AT_ONCE_MAX).collect().await;
    if !results.is_empty() && results.iter().all(Result::is_err) {
        return results.swap_remove(0).map(|_| Vec::new());
    }
    Ok(names.into_iter().zip(results).collect())
}

fn pauses(results: Vec<(String, Result<v1::SitePause, Error>)>) -> Pauses {
    let view = |(site, result): (String, Result<_, Error>)| {
        result.map_or_else(|error| Pause::unknown(site, error.message), Pause::from)
    };
    Pauses { sites: results.into_iter().map(view).collect() }
}

pub(super) async fn status(calls: Calls, _: Nothing) -> Result<Pauses, Error> {
    // It needs no leader, so a repeat would only delay the report of a disconnected site.
    let read =
        |calls: Calls| async move { calls.fleet_once(MaintenanceClient::get_pause, v1::GetPauseRequest {}).await };
    Ok(pauses(each_site(calls, read).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Enable {
    /// The end of the pause. Give either this or its duration.
    pub until: Option<Moment>,
    /// The length of the pause, milliseconds.
    pub duration_ms: Option<u64>,
    /// The reason, which the status and every page show.
    #[serde(default)]
    pub reason: String,
}

pub(super) async fn enable(calls: Calls, enable: Enable) -> Result<Pauses, Error> {
    let Enable { until, duration_ms, reason } = enable;
    let request = v1::StartPauseRequest { reason, until_ms: until.map(Moment::ms), duration_ms };
    let start = |calls: Calls| {
        let request = request.clone();
        async move { calls.fleet(MaintenanceClient::start_pause, request).await }
    };
    Ok(pauses(each_site(calls, start).await?))
}

pub(super) async fn disable(calls: Calls, _: Nothing) -> Result<Pauses, Error> {
    let end = |calls: Calls| async move { calls.fleet(MaintenanceClient::end_pause, v1::EndPauseRequest {}).await };
    Ok(pauses(each_site(calls, end).await?))
}

pub(super) async fn versions(calls: Calls, _: Nothing) -> Result<Versions, Error> {
    let mut versions = Versions::default();
    for (site, result) in each_site(calls, versions_at).await? {
        match result {
            Ok(nodes) => versions.nodes.extend(nodes),
            Err(error) => versions.unreached.push(UnreachedSite { site, error: error.message }),
        }
    }
    let programs: BTreeSet<&str> = versions.nodes.iter().map(|node| node.version.as_str()).collect();
    let commands: BTreeSet<u32> = versions.nodes.iter().filter_map(|node| node.command_version).collect();
    versions.mixed = programs.len() > 1 || commands.len() > 1;
    Ok(versions)
}

async fn versions_at(calls: Calls) -> Result<Vec<NodeVersion>, Error> {
    let nodes = calls.fleet_once(FleetClient::list_nodes, v1::ListNodesRequest {}).await?.nodes;
    let commands = calls.fleet_once(MaintenanceClient::get_command_versions, v1::GetCommandVersionsRequest {}).await?;
    let view = |node: v1::Node| NodeVersion {
        command_version: commands.nodes.get(&node.name).copied(),
        gate: Some(commands.gate),
        site: node.site,
        node: node.name,
        state: node.state.as_str().into(),
        version: node.version,
    };
    Ok(nodes.into_iter().map(view).collect())
}
