//! The other copies of the catalog within the site, over gRPC.

use fleet_core::{Error, NodeId, SiteName};
use fleet_membership::{Membership, is_small_site};
use fleet_node::catalog::{CatalogPeers, CatalogWitnesses};
use fleet_protocol::pb::peer::CatalogMessage;
use fleet_protocol::pb::peer::catalog_sync_client::CatalogSyncClient;
use fleet_protocol::rpc::Stub;
use fleet_protocol::status::error_of;
use fleet_store::Payload;
use futures_util::future::BoxFuture;

use super::peers::Purpose;
use crate::Site;

/// Calls the site's other nodes.
#[derive(Clone)]
pub struct CatalogPort {
    site: Site,
    name: SiteName,
    membership: Membership,
}

impl CatalogPort {
    /// For the nodes of `site`, named `name`, that are alive by `membership`.
    pub fn new(site: Site, name: SiteName, membership: Membership) -> Self {
        Self { site, name, membership }
    }
}

impl CatalogPeers for CatalogPort {
    fn others(&self) -> Vec<NodeId> {
        let view = self.membership.current_view();
        let own = self.site.group().node();
        view.active_in(&self.name).map(|member| member.node).filter(|node| *node != own).collect()
    }

    fn notified(&self) -> Vec<NodeId> {
        let others = self.others();
        let status = self.site.group().status().borrow().clone();
        let copies: Vec<NodeId> = others.iter().copied().filter(|node| status.has_copy(*node)).collect();
        if is_small_site(others.len() + 1) || copies.is_empty() { others } else { copies }
    }

    /// A node without a copy of the log asks its leader. In a large site, only that leader calls it, which saves connections.
    fn compared(&self) -> Vec<NodeId> {
        let leader = self.site.other_leader().filter(|_| !self.site.group().has_copy());
        leader.map_or_else(|| self.notified(), |leader| vec![leader])
    }

    fn dependents(&self) -> Vec<NodeId> {
        if self.site.group().serving_term().is_none() {
            return Vec::new();
        }
        let compared = self.compared();
        self.others().into_iter().filter(|node| !compared.contains(node)).collect()
    }

    fn ask(&self, node: NodeId, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        let channel = self.site.peers().channel(node, Purpose::Catalog);
        Box::pin(async move {
            let mut client = CatalogSyncClient::over(channel?);
            let answer = client.ask(CatalogMessage { payload: message.0.into() }).await;
            answer.map(|answer| answer.into_inner().payload.into()).map_err(|status| error_of(&status))
        })
    }
}

impl CatalogWitnesses for CatalogPort {
    fn witnesses(&self) -> Option<Vec<NodeId>> {
        let own = self.site.group().node();
        let status = self.site.group().status().borrow().clone();
        match status.leader? {
            leader if leader == own => Some(status.voters().into_iter().filter(|voter| *voter != own).collect()),
            leader => Some(vec![leader]),
        }
    }
}
