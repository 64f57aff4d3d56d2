//! The port for facts about this node's own site. The daemon reads them from group, gossip and store. Tests use fixed ones.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::{GroupId, NodeId, SiteName};
use fleet_node::site_link::{Hello, SiteReport};
use fleet_protocol::Issuer;
use futures_util::stream::BoxStream;

/// The possible addresses of another site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteContact {
    /// The site's group.
    pub group: GroupId,
    /// `host:port` of its nodes, the most likely first.
    pub addresses: Vec<String>,
}

/// The current facts about this node's own site.
pub trait Home: Send + Sync + 'static {
    /// This node's first message on a link.
    fn hello(&self) -> Hello;
    /// Whether this node is the serving leader of the site's group.
    fn is_leading(&self) -> bool;
    /// The leader, if it is another node.
    fn other_leader(&self) -> Option<NodeId>;
    /// Whether `node` belongs to the site.
    fn is_member(&self, node: NodeId) -> bool;
    /// The other active nodes of this site that report a link to `site`.
    fn holders(&self, site: &SiteName) -> Vec<NodeId>;
    /// The other active nodes of this site that report a link to any site.
    fn all_holders(&self) -> BTreeSet<NodeId>;
    /// The site's report for other sites.
    fn report(&self) -> SiteReport;
    /// The authority of the nodes of `site`.
    fn issuer(&self, site: &SiteName) -> Issuer;
    /// The groups of sites that were removed from the fleet.
    fn removed(&self) -> BTreeSet<GroupId>;
    /// The other sites of the fleet, without removed ones.
    fn contacts(&self) -> BTreeMap<SiteName, SiteContact>;
    /// Configured nodes of other sites, `host:port`, for a site that has no link at all: all other machines may have
    /// received new addresses.
    fn seeds(&self) -> Vec<String> {
        Vec::new()
    }
    /// Yields when these facts may have changed since the call, at most about twenty times per second.
    fn changes(&self) -> BoxStream<'static, ()>;
}
