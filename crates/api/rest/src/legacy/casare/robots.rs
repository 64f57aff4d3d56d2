//! Robots: the nodes of the site. The id of a robot is the name of its node, and its environment is the site.

use fleet_core::Error;
use serde_json::{Value, json};

use crate::legacy::request::{Reply, Request, invalid, items, ok, text};

/// The robots that the filters of the request select.
pub(super) async fn selected(request: &Request) -> Result<Vec<Value>, Error> {
    let (nodes, jobs) = (request.run("node list", json!({})).await?, running(request).await?);
    let robots = items(&nodes["nodes"]).iter().map(|node| view(node, &jobs));
    Ok(robots.filter(|robot| request.selects(robot, &["status", "environment"])).collect())
}

/// The robot in the path.
pub(super) async fn named(request: &Request) -> Result<Value, Error> {
    let node = request.run("node get", json!({ "node": request.input["robot"] })).await?;
    Ok(view(&node, &running(request).await?))
}

async fn running(request: &Request) -> Result<Vec<Value>, Error> {
    let place = |job: &Value| Some(json!({ "node": job["node"], "jobId": job["jobId"] }));
    request.find("job", json!({ "state": ["assigned", "running", "stopping"] }), usize::MAX, &place).await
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
    let operation = match request.required("status")? {
        "maintenance" | "offline" => "node drain",
        "online" | "idle" => "node resume",
        _ => {
            return Err(invalid(
                "status: use maintenance, offline, online or idle; nodes report all others themselves",
            ));
        }
    };
    let node = request.run(operation, json!({ "node": request.input["robot"] })).await?;
    ok(view(&node, &running(&request).await?))
}

pub(super) fn status(node: &Value) -> &'static str {
    match text(&node["state"]) {
        "alive" if node["slotsBusy"] == 0 => "idle",
        "alive" => "busy",
        "draining" | "isolated" => "maintenance",
        _ => "offline",
    }
}

fn view(node: &Value, jobs: &[Value]) -> Value {
    let jobs: Vec<&Value> = jobs.iter().filter(|job| job["node"] == node["name"]).map(|job| &job["jobId"]).collect();
    json!({
        "robot_id": node["name"],
        "name": node["name"],
        "hostname": text(&node["address"]).rsplit_once(':').map(|(host, _)| host),
        "status": status(node),
        "environment": node["site"],
        "max_concurrent_jobs": node["slots"],
        "capabilities": node["tags"],
        "tags": node["tags"],
        "current_job_ids": jobs,
        "last_seen": null,
        "last_heartbeat": null,
        "created_at": null,
        "metrics": {},
    })
}
