//! The types on which the parts of services agree. Pure.
//!
//! ```text
//! Compose file ── Declared ──► planner ── Orders ──► host ── Routes ──► balancer
//!                                 ▲                    │
//!                                 └─── ReplicaStatus ──┘
//! ```
//!
//! All of them are stored or cross a process boundary as JSON. A host outlives an upgrade of its node, so later releases may only
//! add optional fields.

pub mod breaker;
mod check;
pub mod host;
mod image;
mod name;
pub mod routes;
mod scaling;
mod spec;
mod storage;
pub mod web;

pub use check::{Check, CheckTimes, Probe};
pub use image::ImageIdentity;
pub use name::{DEFAULT_NAMESPACE, InvalidName, ReplicaId, ServiceName, check_name};
pub use scaling::{QueueTarget, Scaling, ScalingError, ScalingRule};
pub use spec::{
    Canary, Condition, Constraint, Container, Declared, Dependency, Driver, File, Mount, Placement, Port, Program,
    Protocol, Resources, Restart, SecretUse, Source, Spec, Update,
};

/// The templates of Swarm that a host fills in, in variables and the host name.
pub const TEMPLATES: [&str; 7] = [
    "{{.Node.Hostname}}",
    "{{.Service.Name}}",
    "{{.Task.ID}}",
    "{{.Task.Name}}",
    "{{.Node.ID}}",
    "{{.Service.ID}}",
    SLOT_TEMPLATE,
];
/// The template for a number from 1 that a replica passes on to its successor.
pub const SLOT_TEMPLATE: &str = "{{.Task.Slot}}";

/// The beginning of a plan's warning about storage that another service writes to. Clients recognize the warning by it.
pub const SECOND_WRITER: &str = "two writers can destroy data";

/// Most replicas of one service. Its state must fit into one document.
pub const REPLICAS_MAX: u32 = 200;
/// Most ports of all its replicas together, for the same reason.
pub const REPLICA_PORTS_MAX: u32 = 1_000;

/// The variable in which a process finds the address of the service `name` of its namespace.
pub fn address_variable(name: &str) -> String {
    format!("FLEET_ADDRESS_{}", name.to_ascii_uppercase().replace(['-', '.'], "_"))
}
