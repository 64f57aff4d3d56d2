//! Nodes.

use crate::views::{Node, Nodes, RemovedNode, Services};
use fleet_core::{Error, ErrorKind, NodeId};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::pb::v1::services_client::ServicesClient;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::calls::Calls;
use crate::declaration::operations;
use crate::shortlist::Shortlist;

operations! {
    /// List the nodes of a site
    LIST: Shortlist => Nodes = "node list", FleetListNodes, Get "/nodes", list;
    /// Show a node
    GET: Which => Node = "node get", FleetListNodes, Get "/nodes/{node}", get;
    /// Stop placing jobs on a node
    DRAIN: Drain => Node = "node drain", FleetDrainNode, Post "/nodes/{node}/drain", drain;
    /// Place jobs on a drained or isolated node again
    RESUME: Which => Node = "node resume", FleetDrainNode, Post "/nodes/{node}/resume", resume;
    /// Remove a node from the fleet permanently and revoke its certificate
    REMOVE: Which => RemovedNode = "node remove", FleetRemoveNode, Delete "/nodes/{node}", remove;
}

async fn list(calls: Calls, shortlist: Shortlist) -> Result<Nodes, Error> {
    let mut found = Nodes::from(&calls.fleet(FleetClient::list_nodes, v1::ListNodesRequest {}).await?);
    shortlist.apply(&mut found.nodes);
    Ok(found)
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Name or id of the node.
    pub node: String,
}

async fn get(calls: Calls, which: Which) -> Result<Node, Error> {
    let nodes = calls.fleet(FleetClient::list_nodes, v1::ListNodesRequest {}).await?.nodes;
    let has_id = |node: &&v1::Node| NodeId::from_slice(&node.node_id).is_some_and(|id| id.to_string() == which.node);
    let found = nodes.iter().find(|node| node.name == which.node).or_else(|| nodes.iter().find(has_id));
    let missing = || Error::new(ErrorKind::NotFound, format!("node `{}` does not exist at this site", which.node));
    found.map(Node::from).ok_or_else(missing)
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Drain {
    /// Name or id of the node.
    pub node: String,
    /// Move running jobs to other nodes after this time, milliseconds. The default is to let them finish.
    pub deadline_ms: Option<u64>,
}

async fn drain(calls: Calls, drain: Drain) -> Result<Node, Error> {
    let warnings = Box::pin(warnings_before_drain(&calls, &drain.node)).await;
    let request = v1::DrainNodeRequest { node: drain.node, drain: true, deadline_ms: drain.deadline_ms };
    let drained = calls.fleet(FleetClient::drain_node, request).await?;
    Ok(Node { warnings, ..Node::from(&drained) })
}

/// The warnings for the response to a drain of the node `name`. After the drain, its replicas may already be gone.
pub(crate) async fn warnings_before_drain(calls: &Calls, name: &str) -> Vec<String> {
    // The caller has not asked for these reads, so their refusals must not reach the audit log.
    let found = async {
        calls.check(Method::FleetListNodes)?;
        get(calls.clone(), Which { node: name.to_owned() }).await
    };
    let node = match found.await {
        Ok(node) if deletes_volumes(&node) => node,
        Ok(_) => return Vec::new(),
        Err(error) => {
            return vec![format!("cannot check whether node {name} keeps its anonymous volumes: {}", error.message)];
        }
    };

    let listed = async {
        calls.check(Method::ServicesListServices)?;
        calls.fleet_once(ServicesClient::list_services, v1::ListServicesRequest::default()).await
    };
    let services = listed.await.as_ref().ok().map(Services::from);
    drain_warning(&node, services.as_ref()).into_iter().collect()
}

/// Whether `node` has a release that deletes anonymous volumes with their replica.
#[must_use]
pub fn deletes_volumes(node: &Node) -> bool {
    node.version.starts_with("0.4.")
}

/// The warning that a drain of `node` may delete data. `services` is absent if they cannot be read.
///
/// The loss is never certain, because such a node does not report its volumes.
#[must_use]
pub fn drain_warning(node: &Node, services: Option<&Services>) -> Option<String> {
    if !deletes_volumes(node) {
        return None;
    }

    let owners = match services {
        Some(listed) => {
            let containers = listed.services.iter().filter(|service| service.kind == "container");
            let here = containers.filter(|service| service.replicas.iter().any(|replica| replica.node == node.name));
            here.map(|service| service.service.as_str()).collect::<Vec<_>>().join(", ")
        }
        None => "its containers".to_owned(),
    };
    (!owners.is_empty()).then(|| format!(
"node {} has release 0.4, so a drain or an isolation deletes any anonymous volumes of {owners}, including an \
             image's `VOLUME`; to keep them, first upgrade the node without a drain", node.name))
}

async fn resume(calls: Calls, which: Which) -> Result<Node, Error> {
    let request = v1::DrainNodeRequest { node: which.node, drain: false, deadline_ms: None };
    Ok(Node::from(&calls.fleet(FleetClient::drain_node, request).await?))
}

async fn remove(calls: Calls, which: Which) -> Result<RemovedNode, Error> {
    let request = v1::RemoveNodeRequest { node: which.node };
    calls.fleet_once(FleetClient::remove_node, request.clone()).await?;
    Ok(RemovedNode::from(&request))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drain_warns_only_about_containers_on_an_old_node() {
        let service = |name: &str, kind: &str, node: &str| v1::ServiceInfo {
            service: name.to_owned(),
            kind: kind.to_owned(),
            replicas: vec![v1::ReplicaInfo { node: node.to_owned(), ..v1::ReplicaInfo::default() }],
            ..v1::ServiceInfo::default()
        };
        let services = vec![service("shop/db", "container", "a"), service("shop/web", "process", "b")];
        let listed = Services::from(&v1::ListServicesResponse { services, revision: 1 });
        let node =
            |name: &str, version: &str| Node { name: name.to_owned(), version: version.to_owned(), ..Node::default() };

        assert!(drain_warning(&node("a", "0.4.0"), Some(&listed)).unwrap().contains("volumes of shop/db, including"));
        assert!(drain_warning(&node("b", "0.4.0"), None).unwrap().contains("its containers"));
        assert_eq!(drain_warning(&node("b", "0.4.0"), Some(&listed)), None);
        assert_eq!(drain_warning(&node("a", "0.5.0"), Some(&listed)), None);
    }
}
