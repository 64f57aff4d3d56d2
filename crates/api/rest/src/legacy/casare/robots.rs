//! Robots: the nodes of the site. The id of a robot is the name of its node, and its environment is the site.

use fleet_core::Error;
use fleet_operations::jobs::views::Job;
use fleet_operations::members::nodes;
use fleet_operations::members::nodes::views::{Node, NodeState};
use serde_json::{Value, json};

use crate::legacy::request::{JOBS, Reply, Request, invalid, ok};

/// The robots that the filters of the request select.
pub(super) async fn selected(request: &Request) -> Result<Vec<Value>, Error> {
    let (nodes, jobs) = (request.run(nodes::LIST, json!({})).await?, running(request).await?);
    let robots = nodes.nodes.iter().map(|node| view(node, &jobs));
    Ok(robots.filter(|robot| request.selects(robot, &["status", "environment"])).collect())
}

/// The robot in the path.
pub(super) async fn named(request: &Request) -> Result<Value, Error> {
    let node = request.run(nodes::GET, json!({ "node": request.input["robot"] })).await?;
    Ok(view(&node, &running(request).await?))
}

pub(super) async fn running(request: &Request) -> Result<Vec<Job>, Error> {
    request.find(JOBS, json!({ "state": ["assigned", "running", "stopping"] }), usize::MAX, Some).await
}

pub(in crate::legacy) async fn list(request: Request) -> Reply {
    let robots = selected(&request).await?;
    let page: Vec<&Value> = robots.iter().skip(request.offset()?).take(request.limit(100)?).collect();
    ok(json!({ "robots": page, "total": robots.len() }))
}

pub(in crate::legacy) async fn get(request: Request) -> Reply {
    ok(named(&request).await?)
}

pub(in crate::legacy) async fn set_status(request: Request) -> Reply {
    let unknown = "status: use maintenance, offline, online or idle; nodes report all others themselves";
    let which = json!({ "node": request.input["robot"] });
    let node = match request.required("status")? {
        "maintenance" | "offline" => request.run(nodes::DRAIN, which).await?,
        "online" | "idle" => request.run(nodes::RESUME, which).await?,
        _ => return Err(invalid(unknown)),
    };

    let mut robot = view(&node, &running(&request).await?);
    if !node.warnings.is_empty() {
        robot["warnings"] = json!(node.warnings);
    }
    ok(robot)
}

fn status(node: &Node) -> &'static str {
    match node.state {
        NodeState::Alive if node.load_is_old => "online",
        NodeState::Alive if node.slots_busy == 0 => "idle",
        NodeState::Alive => "busy",
        NodeState::Draining | NodeState::Isolated => "maintenance",
        _ => "offline",
    }
}

/// The status for totals, which have no `online`. If the load is unknown, the names of the `working` nodes decide.
pub(super) fn counted_status(node: &Node, working: &[String]) -> &'static str {
    match status(node) {
        "online" if working.contains(&node.name) => "busy",
        "online" => "idle",
        known => known,
    }
}

fn view(node: &Node, jobs: &[Job]) -> Value {
    let jobs: Vec<_> = jobs.iter().filter(|job| job.node.as_ref() == Some(&node.name)).map(|job| &job.job_id).collect();
    json!({
        "robot_id": node.name,
        "name": node.name,
        "hostname": node.address.as_ref().and_then(|address| address.rsplit_once(':')).map(|(host, _)| host),
        "status": status(node),
        "environment": node.site,
        "max_concurrent_jobs": node.slots,
        "capabilities": node.tags,
        "tags": node.tags,
        "current_job_ids": jobs,
        "last_seen": null,
        "last_heartbeat": null,
        "created_at": null,
        "metrics": {},
    })
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;

    use super::*;

    #[test]
    fn node_with_an_old_load_is_not_called_idle() {
        let node =
            |load_is_old| Node::from(&v1::Node { state: "alive".to_owned(), load_is_old, ..v1::Node::default() });
        assert_eq!([status(&node(false)), status(&node(true))], ["idle", "online"]);
    }

    #[test]
    fn node_with_an_old_load_is_counted_by_its_jobs() {
        let name = "desk".to_owned();
        let node = Node::from(&v1::Node { name, state: "alive".to_owned(), load_is_old: true, ..v1::Node::default() });
        assert_eq!(counted_status(&node, &["desk".to_owned()]), "busy");
        assert_eq!(counted_status(&node, &["other".to_owned()]), "idle");
    }
}
