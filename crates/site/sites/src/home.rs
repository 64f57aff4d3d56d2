//! The port for facts about this node's own site. The daemon reads them from group, gossip and store. Tests use fixed ones.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::{GroupId, NodeId, SiteName};
use fleet_node::site_link::{Hello, SiteReport};
use fleet_protocol::PeerDialer;
use fleet_protocol::tls::CertificateCell;
use fleet_trust::verification::FleetTrust;
use futures_util::stream::BoxStream;

/// The possible addresses of another site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteContact {
    /// The site's group.
    pub group: GroupId,
    /// `host:port` of its nodes, the most likely first.
    pub addresses: Vec<String>,
}

/// The facts that do not change while the node runs.
#[derive(Clone, Debug)]
pub struct LinkSettings {
    /// The trusted authorities.
    pub trust: FleetTrust,
    /// The node's certificate.
    pub certificate: CertificateCell,
    /// The sites that `sites.trusted` names.
    pub trusted: BTreeSet<SiteName>,
    /// Whether other sites may use this one as a hub.
    pub may_be_hub: bool,
}

impl LinkSettings {
    pub(super) fn dialer(&self) -> PeerDialer {
        let FleetTrust { root, revocations, validity, .. } = self.trust.clone();
        PeerDialer::new(root, self.certificate.clone(), revocations, validity)
    }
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
    /// The other active nodes of this site that report a link to `site`. Gossip has room for only some links of a hub.
    fn holders(&self, site: &SiteName) -> Vec<NodeId>;
    /// The other active nodes of this site that report a link to any site.
    fn all_holders(&self) -> BTreeSet<NodeId>;
    /// The site's report for other sites.
    fn report(&self) -> SiteReport;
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
