//! The services of a site: drives the [planner](fleet_planner) on the leader, and the [host](fleet_service_host) on every node.
//!
//! ```text
//!  client ── commands ──► leader ── documents, through the log ──► agent of each node ── orders ──► host
//!                           ▲  ▲                                        │   │
//!                           │  └───────── reports, over gRPC ───────────┘   │
//!                           └─ load, drains and output, over actor links ───┘
//! ```
//!
//! A node derives its orders from its own copy of the state, so it needs the leader only for changes and for exclusive replicas.
//! A site without services sends no reports, and runs no host.

mod agent;
mod breakers;
mod certificates;
mod commands;
mod doctor;
mod files;
mod gauges;
mod images;
mod incidents;
mod leader;
mod load;
mod local;
mod output;
mod permissions;
mod questions;
mod service;
mod stored;
mod targets;
mod view;

use std::sync::Arc;

use fleet_core::{Error, NodeId, Timestamp};
use fleet_node::actor_mesh::Links;
use fleet_site_access::Site;
use fleet_site_access::keeper::TrustKeeper;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::Notify;

pub use agent::Machine;
pub use certificates::{AccountBinding, Acme};
pub use incidents::IncidentEntry;
pub use local::Local;
pub use service::install;

/// What services need from the other areas of a node.
pub trait Areas: Send + Sync {
    /// The last change of the stored secret `name`, for a version of a service in `namespace` that a team may have written.
    ///
    /// # Errors
    /// If it does not exist, or that version may not use it.
    fn secret_changed_at(&self, namespace: &str, is_of_team: bool, name: &str) -> Result<Timestamp, Error>;

    /// Its value, on the leader.
    ///
    /// # Errors
    /// The same.
    fn secret(&self, namespace: &str, is_of_team: bool, name: &str) -> Result<String, Error>;

    /// Adds `entry` to its incident, on the leader.
    fn add_to_incident(&self, entry: IncidentEntry) -> BoxFuture<'_, Result<(), Error>>;

    /// Whether gossip counts `node` as alive.
    fn is_alive(&self, node: NodeId) -> bool;

    /// The client for the node's own requests.
    ///
    /// # Errors
    /// If its certificates cannot be read.
    fn http_client(&self) -> Result<reqwest::Client, Error>;
}

/// The services of a site, and the gRPC services for them. A cheap handle.
#[derive(Clone)]
pub struct Services(Arc<ServicesContext>);

/// The parts that all tasks and requests share.
struct ServicesContext {
    site: Site,
    local: Arc<Local>,
    links: Option<Links>,
    areas: Box<dyn Areas>,
    /// Seals secrets for this node, and opens those of the site.
    trust: TrustKeeper,
    /// The authority for certificates, if the settings name one.
    acme: Option<Acme>,
    /// What this node has learned as the leader.
    term: Mutex<leader::Term>,
    /// Held from the read of the state to the commit of its change.
    writing: tokio::sync::Mutex<()>,
    /// Notified when a node has told the leader something new.
    news: Notify,
}

impl Services {
    /// The services of the site of `local`. Without `links`, live data travels over gRPC.
    pub fn new(
        local: Arc<Local>,
        links: Option<Links>,
        areas: Box<dyn Areas>,
        trust: TrustKeeper,
        acme: Option<Acme>,
    ) -> Self {
        let (site, term, writing) = (local.site.clone(), Mutex::default(), tokio::sync::Mutex::default());
        Self(Arc::new(ServicesContext { site, local, links, areas, trust, acme, term, writing, news: Notify::new() }))
    }

    /// Runs the agent of this node on `machine`, and the controller while the node leads.
    pub async fn run(self, machine: Machine) {
        tokio::join!(self.0.local.follow(), agent::run(&self.0, machine), leader::run(&self.0));
    }
}
