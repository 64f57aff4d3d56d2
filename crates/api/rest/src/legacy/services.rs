//! The routes that the container runbook calls at its load balancer and its gateway.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use fleet_core::{Clock, SystemClock};
use fleet_operations::alerts::incidents;
use fleet_operations::services;
use fleet_operations::services::breakers;
use fleet_operations::services::states::{ReplicaState, ServiceStatus};
use fleet_operations::services::views::Service;
use serde_json::{Value, json};

use super::request::{Reply, Request, invalid, ok, reply};

pub(super) async fn list(request: Request) -> Reply {
    ok(request.run(services::LIST, json!({})).await?)
}

pub(super) async fn scale(request: Request) -> Reply {
    let replicas =
        request.number("replicas", 0..=u32::MAX as usize)?.ok_or_else(|| invalid("`replicas` is missing"))?;
    let plan =
        request.run(services::SCALE, json!({ "service": request.required("service")?, "replicas": replicas })).await?;
    ok(json!({ "service": plan.service, "replicas": replicas }))
}

/// The state of `service`, with its healthy replicas by node.
fn distribution(service: &Service) -> Value {
    let mut nodes: BTreeMap<&str, u32> = BTreeMap::new();
    for replica in service.replicas.iter().filter(|replica| replica.state == ReplicaState::Healthy) {
        *nodes.entry(&replica.node).or_default() += 1;
    }
    let Service { status, problem, healthy, wanted, .. } = service;
    json!({ "status": status, "problem": problem, "healthy": healthy, "wanted": wanted, "nodes": nodes })
}

fn status_code(is_down: bool) -> StatusCode {
    if is_down { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::OK }
}

pub(super) async fn health(request: Request) -> Reply {
    let all = request.run(services::LIST, json!({})).await?.services;
    let is_down = all.iter().any(|service| service.status == ServiceStatus::Unhealthy);
    let status = match all.iter().all(|service| service.problem.is_none()) {
        _ if is_down => "unhealthy",
        true => "healthy",
        false => "degraded",
    };
    let services: BTreeMap<_, _> = all.iter().map(|service| (&service.service, distribution(service))).collect();
    reply(status_code(is_down), json!({ "status": status, "services": services }))
}

pub(super) async fn health_of_one(request: Request) -> Reply {
    let service = request.run(services::GET, json!({ "service": request.required("service")? })).await?;
    reply(status_code(service.healthy == 0), distribution(&service))
}

/// As in the runbook, the uptime is the share of the services that are healthy now.
pub(super) async fn metrics(request: Request) -> Reply {
    let all = request.run(services::LIST, json!({})).await?.services;
    // Incidents concern the whole site, so a caller with a scope cannot count them.
    let incidents = match incidents::LIST.check(&request.calls) {
        Ok(()) => Some(request.run(incidents::LIST, json!({})).await?.incidents.len()),
        Err(_) => None,
    };
    let average = |value: fn(&Service) -> Option<f64>| {
        let values: Vec<f64> = all.iter().filter_map(value).collect();
        (!values.is_empty()).then(|| values.iter().sum::<f64>() / values.len() as f64)
    };
    let is_up = |service: &Service| {
        Some(if matches!(service.status, ServiceStatus::Healthy | ServiceStatus::Completed) { 100.0 } else { 0.0 })
    };
    ok(json!({
        "timestamp": SystemClock.now().to_string(),
        "services": all.len(),
        "uptime": average(is_up),
        "incidents": incidents,
        "resource_utilization": {
            "cpu_usage": average(|service| service.load.cpu_percent),
            "memory_usage": average(|service| service.load.memory_percent),
        },
    }))
}

/// The runbook sends no body, which means all services.
fn target(request: &Request) -> Result<Value, fleet_core::Error> {
    let members = request.input.as_object().into_iter().flatten();
    match members.into_iter().find(|(name, value)| *name != "service" || value.as_str().is_none_or(str::is_empty)) {
        Some((name, _)) => Err(invalid(format!("`{name}` is unknown or empty: send `service`, or nothing for all"))),
        None => Ok(json!({ "service": request.optional("service")?.unwrap_or("*") })),
    }
}

pub(super) async fn open_breaker(request: Request) -> Reply {
    ok(request.run(breakers::OPEN, target(&request)?).await?)
}

pub(super) async fn close_breaker(request: Request) -> Reply {
    ok(request.run(breakers::CLOSE, target(&request)?).await?)
}
