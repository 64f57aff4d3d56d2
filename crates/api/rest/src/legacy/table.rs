//! All routes of the source systems.

use std::sync::LazyLock;

use fleet_protocol::methods::Method;

use super::casare::{auth, dead_letters, jobs, keys, metrics, robots, schedules, workflows};
use super::demon::{approvals, contracts, graphs, rituals, runs, streams};
use super::route::Mount::{ByBody, Casare, Contracts, Demon, Gateway, Graph, Registry, Ritual, Runbook, Shadowed};
use super::route::Route;
use super::{maintenance, services};
use fleet_operations::Verb::{Delete, Get, Post, Put};

const REFRESH: (&str, &str) = ("a session cannot be extended", "Sign in again, or use an API key.");
const UPLOAD: (&str, &str) =
    ("workflows are not read from forms", "Send the file as `workflow_json` to `POST /workflows`.");
const REGISTRY: (&str, &str) =
    ("workers need no registration", "Call `POST /jobs/claim`, and extend the lease of the job.");
const NODE: (&str, &str) = ("a robot is part of a node", "Change its fleetd.yaml, or run `fleetctl node remove`.");
const PURGE: (&str, &str) = ("ended jobs cannot be deleted on request", "Run `fleetctl deadletter discard`.");
const ANALYTICS: (&str, &str) = ("Fleet does not compute this report", "Read `/metrics` or `/api/v1/jobs`.");

pub(super) fn all() -> &'static [Route] {
    static ALL: LazyLock<Vec<Route>> =
        LazyLock::new(|| collect().into_iter().chain(of_the_runbook()).chain(of_graphs_and_contracts()).collect());
    &ALL
}

#[rustfmt::skip]
fn of_the_runbook() -> Vec<Route> {
    vec![
        Route::new(Runbook, Post, "/maintenance/enable", Method::MaintenanceStartPause, maintenance::enable),
        Route::new(Runbook, Post, "/maintenance/disable", Method::MaintenanceEndPause, maintenance::disable),
        Route::new(Runbook, Get, "/services", Method::ServicesListServices, services::list),
        Route::new(Runbook, Post, "/services", Method::ServicesControlService, services::scale),
        Route::new(Runbook, Get, "/services/{service}/health", Method::ServicesListServices, services::health_of_one),
        Route::new(Runbook, Get, "/health", Method::ServicesListServices, services::health),
        Route::new(Runbook, Get, "/ops/metrics", Method::ServicesListServices, services::metrics),
        Route::new(Gateway, Post, "/circuit-breaker/enable", Method::ServicesSetBreaker, services::open_breaker),
        Route::new(Gateway, Post, "/circuit-breaker/disable", Method::ServicesSetBreaker, services::close_breaker),
    ]
}

#[rustfmt::skip]
fn of_graphs_and_contracts() -> Vec<Route> {
    vec![
        Route::new(Graph, Get, "/commits", Method::GraphsListGraphCommits, graphs::commits),
        Route::new(Graph, Get, "/commits/stream", Method::GraphsListGraphEvents, graphs::stream),
        Route::new(Graph, Get, "/commits/{commit}", Method::GraphsListGraphCommits, graphs::commit),
        Route::new(Graph, Get, "/tags", Method::GraphsListGraphTags, graphs::tags),
        Route::new(Graph, Get, "/tags/{tag}", Method::GraphsListGraphTags, graphs::tag),
        Route::new(Contracts, Post, "/validate/envelope", Method::SchemasListContracts, contracts::validate),
        Route::new(Contracts, Post, "/validate/envelope/bulk", Method::SchemasListContracts, contracts::validate_many),
        Route::new(Contracts, Get, "/status", Method::SchemasListContracts, contracts::status),
        Route::new(Registry, Get, "", Method::SchemasListContracts, contracts::list),
        Route::new(Registry, Post, "", Method::SchemasPublishContract, contracts::publish),
        Route::new(Registry, Get, "/{name}/{version}", Method::SchemasListContracts, contracts::get),
    ]
}

#[rustfmt::skip]
fn collect() -> Vec<Route> {
    vec![
        Route::new(ByBody(&["tenant_id"]), Post, "/auth/login", Method::FleetLogIn, auth::log_in),
        Route::new(Shadowed, Post, "/auth/logout", Method::FleetLogOut, auth::log_out),
        Route::new(Shadowed, Get, "/auth/me", Method::FleetGetCaller, auth::caller),
        Route::new(ByBody(&["workflow_json", "workflow_data"]), Post, "/workflows", Method::CatalogDeploy, workflows::submit),
        Route::new(Shadowed, Get, "/workflows", Method::CatalogListWorkflows, workflows::list),
        Route::new(Casare, Get, "/workflows/{workflow_id}", Method::CatalogGetWorkflow, workflows::get),
        Route::new(Casare, Delete, "/workflows/{workflow_id}", Method::CatalogDeleteWorkflow, workflows::delete),
        Route::new(Casare, Post, "/jobs/claim", Method::FleetClaimJob, jobs::claim),
        Route::new(Casare, Post, "/jobs/{job}/complete", Method::FleetControlLease, jobs::complete),
        Route::new(Casare, Post, "/jobs/{job}/fail", Method::FleetControlLease, jobs::fail),
        Route::new(Casare, Post, "/jobs/{job}/release", Method::FleetControlLease, jobs::release),
        Route::new(Casare, Post, "/jobs/{job}/extend-lease", Method::FleetControlLease, jobs::extend),
        Route::new(Casare, Put, "/jobs/{job}/progress", Method::FleetControlLease, jobs::progress),
        Route::new(Shadowed, Post, "/jobs/{job}/cancel", Method::FleetControlJob, jobs::cancel),
        Route::new(Shadowed, Post, "/jobs/{job}/retry", Method::FleetRetryJob, jobs::retry),
        Route::new(Casare, Get, "/robots", Method::FleetListNodes, robots::list),
        Route::new(Casare, Get, "/robots/{robot}", Method::FleetListNodes, robots::get),
        Route::new(Casare, Put, "/robots/{robot}/status", Method::FleetDrainNode, robots::set_status),
        Route::new(ByBody(&["cron_expression"]), Post, "/schedules", Method::FleetPutSchedule, schedules::create),
        Route::new(Shadowed, Get, "/schedules", Method::FleetListSchedules, schedules::list),
        Route::new(Shadowed, Get, "/schedules/upcoming", Method::FleetListSchedules, schedules::upcoming),
        Route::new(Shadowed, Get, "/schedules/{schedule}", Method::FleetListSchedules, schedules::get),
        Route::new(Shadowed, Delete, "/schedules/{schedule}", Method::FleetControlSchedule, schedules::delete),
        Route::new(Casare, Put, "/schedules/{schedule}/enable", Method::FleetControlSchedule, schedules::enable),
        Route::new(Casare, Put, "/schedules/{schedule}/disable", Method::FleetControlSchedule, schedules::disable),
        Route::new(Casare, Put, "/schedules/{schedule}/trigger", Method::FleetControlSchedule, schedules::trigger),
        Route::new(Casare, Get, "/dlq", Method::FleetListJobs, dead_letters::list),
        Route::new(Casare, Get, "/dlq/stats", Method::FleetListJobs, dead_letters::count),
        Route::new(Casare, Get, "/dlq/{job}", Method::FleetGetJob, dead_letters::get),
        Route::new(Casare, Delete, "/dlq/{job}", Method::FleetChangeJobs, dead_letters::discard),
        Route::new(Casare, Post, "/dlq/{job}/retry", Method::FleetRetryJob, dead_letters::retry),
        Route::new(Casare, Get, "/robot-api-keys", Method::FleetListKeys, keys::list),
        Route::new(Casare, Post, "/robot-api-keys", Method::FleetCreateKey, keys::create),
        Route::new(Casare, Post, "/robot-api-keys/{key}/revoke", Method::FleetRevokeKey, keys::revoke),
        Route::new(Casare, Post, "/robot-api-keys/{key}/rotate", Method::FleetRotateKey, keys::rotate),
        Route::new(Casare, Get, "/metrics/fleet", Method::FleetGetStatus, metrics::fleet),
        Route::new(Casare, Get, "/metrics/robots", Method::FleetListNodes, metrics::robots),
        Route::new(Casare, Get, "/metrics/robots/{robot}", Method::FleetListNodes, metrics::robot),
        Route::new(Casare, Get, "/metrics/jobs", Method::FleetListJobs, metrics::jobs),
        Route::new(Casare, Get, "/metrics/jobs/{job}", Method::FleetGetJob, metrics::job),
        Route::new(Demon, Get, "/runs", Method::FleetListJobs, runs::list),
        Route::new(Demon, Get, "/runs/{job}", Method::FleetGetJob, runs::get),
        Route::new(Demon, Get, "/runs/{job}/events/stream", Method::FleetWatchJob, streams::events),
        Route::new(Demon, Post, "/approvals/{job}/{gate}/grant", Method::FleetDecideApproval, approvals::grant),
        Route::new(Demon, Post, "/approvals/{job}/{gate}/deny", Method::FleetDecideApproval, approvals::deny),
        Route::new(Demon, Post, "/approvals/{job}/{gate}/override", Method::FleetDecideApproval, approvals::overrule),
        Route::new(Ritual, Post, "/runs", Method::FleetSubmit, rituals::start),
        Route::new(Ritual, Get, "/runs", Method::FleetListJobs, rituals::list),
        Route::new(Ritual, Get, "/runs/{job}", Method::FleetGetJob, rituals::get),
        Route::new(Ritual, Get, "/runs/{job}/envelope", Method::FleetGetJob, rituals::result),
        Route::new(Ritual, Get, "/runs/{job}/events/stream", Method::FleetWatchJob, streams::statuses),
        Route::new(Ritual, Post, "/runs/{job}/cancel", Method::FleetControlJob, rituals::cancel),
        Route::missing(Post, "/auth/refresh", REFRESH),
        Route::missing(Post, "/workflows/upload", UPLOAD),
        Route::missing(Post, "/robots/register", REGISTRY),
        Route::missing(Post, "/robots/{robot}/heartbeat", REGISTRY),
        Route::missing(Put, "/robots/{robot}", NODE),
        Route::missing(Delete, "/robots/{robot}", NODE),
        Route::missing(Post, "/dlq/purge", PURGE),
        Route::missing(Get, "/metrics/{report}", ANALYTICS),
        Route::missing(Get, "/analytics/{*report}", ANALYTICS),
        Route::missing(Post, "/analytics/{*report}", ANALYTICS),
    ]
}
