//! HTTP: `/health` for people and probes, `/ready` for load balancers, `/metrics` for Prometheus, `/events` and `/hooks` for
//! programs that publish events or start jobs, and the routes that crates above this one register.

mod access_log;
mod base;
mod body;
mod certificate;
mod cloud_events;
mod connection;
pub mod events;
pub mod feed;
pub mod forms;
mod health;
pub mod hooks;
mod nearby;
mod problem;
mod proxy;
pub mod rate;
mod response;
mod routes;
mod server;
pub mod session;

pub use access_log::ACCESS_TARGET;
pub use base::{Base, BaseError};
pub use body::read_body;
pub use certificate::ServerFiles;
pub use connection::{Bounds, connection};
pub use events::EventDoor;
pub use health::{DatabaseState, HealthCheck, HealthDocument, HealthFacts, HealthStatus, QueueState};
pub use hooks::HookDoor;
pub use nearby::{has_proxy, is_loopback};
pub use problem::{PROBLEM_JSON, problem, with_status};
pub use response::{failed, json};
pub use routes::{Client, PlainRoutes, refusing, report_route, service, unknown_path};
pub use server::{FactsSource, Security, Server, ServerParts, metrics_text};
