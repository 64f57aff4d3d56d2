//! Finds nodes, counts their jobs, and isolates them.

use fleet_core::{Error, ErrorKind};
use fleet_model::jobs;
use fleet_model::jobs::queue;
use fleet_model::jobs::record::JobState;
use fleet_model::members::record::{NodeRecord, NodeStanding};
use fleet_node::Node;
use fleet_protocol::pb::v1;
use fleet_site_access::{Site, not_found, read_failed};

/// Jobs that are read from the store at once.
const PAGE_JOBS: usize = 1_000;

/// The node of the site with the name or id `wanted`.
pub(crate) fn find(site: &Site, wanted: &str) -> Result<NodeRecord, Error> {
    let found = site.nodes()?.into_iter().find(|node| node.profile.name == wanted || node.id.to_string() == wanted);
    let next_step = "Run `fleetctl node list`; add `--site SITE` for another site.";
    found.ok_or_else(|| not_found("node", wanted).with_next_step(next_step))
}

/// The error for callers of a failed call to `node`. Refusals of the node itself stay as they are.
pub(crate) fn unreached(node: &NodeRecord, error: Error) -> Error {
    let name = &node.profile.name;
    match error.kind {
        ErrorKind::Unsupported => Error::new(error.kind, format!("node {name} runs a release without this function"))
            .with_next_step("Upgrade fleetd on its machine, and restart it there."),
        ErrorKind::Unavailable | ErrorKind::DeadlineExceeded => {
            Error::new(ErrorKind::FailedPrecondition, format!("node {name} does not respond: {}", error.message))
                .with_next_step("Check on its machine that fleetd runs, and read its log.")
        }
        _ => error,
    }
}

/// Counts the jobs that are assigned to a node and the replicas that leave it, on the leader.
pub(crate) async fn load(
    site: &Site,
    replicas: &dyn crate::Replicas,
    request: v1::NamedNode,
) -> Result<v1::NodeLoad, Error> {
    let state = site.current_reader().await?;
    let node = find(site, &request.node)?;
    let mut count = 0;
    for held in JobState::ALL.into_iter().filter(|state| state.has_holder()) {
        let mut after = None;
        loop {
            let page = queue::jobs_in(&state, held, after.as_ref(), PAGE_JOBS).map_err(read_failed)?;
            let Some((last, _)) = page.last() else { break };
            after = Some(*last);
            for (_, job) in page {
                let row = jobs::job(&state, job).map_err(read_failed)?;
                count += u32::from(row.is_some_and(|row| row.node == Some(node.id)));
            }
        }
    }
    let (replicas, staying) =
        if node.standing == NodeStanding::Active { (0, Vec::new()) } else { replicas.leaving(node.id)? };
    Ok(v1::NodeLoad { node: node.profile.name, jobs: count, replicas, staying })
}

/// Isolates a node, on the leader.
pub(crate) async fn isolate(site: &Site, actors: &Node, request: v1::NamedNode) -> Result<v1::NamedNode, Error> {
    let node = find(site, &request.node)?;
    actors.drain(node.id, Some(NodeStanding::ISOLATION_DEADLINE)).await.map_err(|error| site.node_failed(error))?;
    tracing::warn!(node = node.profile.name, "the node is isolated");
    Ok(v1::NamedNode { node: node.profile.name })
}

/// The versions of commands, as this node knows them.
pub(crate) fn command_versions(site: &Site) -> Result<v1::CommandVersions, Error> {
    let version = |node: NodeRecord| Some((node.profile.name, site.group().command_version_of(node.id)?));
    let gate = jobs::site(&site.reader()?).map_err(read_failed)?.gate;
    Ok(v1::CommandVersions { gate, nodes: site.nodes()?.into_iter().filter_map(version).collect() })
}

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::{NODE_NAME, assert_refused, site};

    use super::*;

    #[tokio::test]
    async fn node_is_found_by_its_whole_name_or_id() {
        let site = site().await;
        let own = site.group().node();
        for wanted in [NODE_NAME, &own.to_string()] {
            assert_eq!(find(&site, wanted).unwrap().id, own);
        }
        assert_refused(find(&site, "alp"), ErrorKind::NotFound, "node `alp` does not exist");
    }

    #[tokio::test]
    async fn silent_node_is_named_and_its_refusals_stay() {
        let node = find(&site().await, NODE_NAME).unwrap();
        for (kind, expected, message) in [
            (ErrorKind::Unavailable, ErrorKind::FailedPrecondition, "node alpha does not respond: why"),
            (ErrorKind::DeadlineExceeded, ErrorKind::FailedPrecondition, "node alpha does not respond: why"),
            (ErrorKind::Unsupported, ErrorKind::Unsupported, "node alpha runs a release without this function"),
            (ErrorKind::PermissionDenied, ErrorKind::PermissionDenied, "why"),
        ] {
            let error = unreached(&node, Error::new(kind, "why"));
            assert_eq!((error.kind, error.message.as_str()), (expected, message));
        }
    }
}
