//! The members of the fleet: how nodes join, talk to each other and leave, and the status of their site.
//!
//! Only the site's log says who is a member. Gossip adds what seems true at the moment, such as whether a node responds.

mod admission;
mod convert;
mod live;
mod nodes;
mod pause;
mod peer;
mod recover;
pub mod recovery;
mod registry;
mod removal;
mod rpc;
mod site_checks;
mod site_removal;
mod status;
mod tokens;
mod voters;

use std::sync::Arc;

use fleet_core::Digest;
use fleet_http_server::FactsSource;
use fleet_membership::Membership;
use fleet_model::members::record::Keyring;
use fleet_node::Node;
use fleet_node::actor_mesh::Links;
use fleet_protocol::check::Check;
use fleet_site_access::Site;
use fleet_site_access::keeper::TrustKeeper;
use fleet_sites::SiteLinks;
use fleet_trust::identity::Identity;
use futures_util::future::BoxFuture;
use tokio::sync::watch;

pub use convert::current_profile;
pub use live::RecentCount;
pub use peer::renew_certificate;
pub use rpc::install;
pub use tokens::{create as create_token, live as live_tokens};

/// Runs the checks of `doctor`. The argument is true if another node collects the results, and wants only this node's.
pub type RunDoctor = Arc<dyn Fn(bool) -> BoxFuture<'static, Vec<Check>> + Send + Sync>;

/// Handles the methods for nodes, sites and join tokens.
pub struct Members {
    /// The site's group.
    pub site: Site,
    /// The node's actors.
    pub node: Node,
    /// The node's identity.
    pub identity: Identity,
    /// The site's gossip.
    pub membership: Membership,
    /// The key of the site's authority.
    pub trust: TrustKeeper,
    /// SHA-256 of the fleet's root certificate.
    pub root: Digest,
    /// The current gossip keys.
    pub gossip_keys: watch::Receiver<Keyring>,
    /// Links to other nodes' actors, if they could be started.
    pub links: Option<Links>,
    /// Links to other sites, and their last reports.
    pub other_sites: SiteLinks,
    /// The facts for `/health`.
    pub health: Arc<dyn FactsSource>,
    /// The checks of `doctor`.
    pub doctor: RunDoctor,
    /// Set to true to restart the node.
    pub restart: watch::Sender<bool>,
    /// The busy slots that the leader has counted last. It begins empty.
    pub recent_count: RecentCount,
}
