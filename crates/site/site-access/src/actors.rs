//! The ports of actor links: streams to other nodes over the daemon's TLS, and this node's responses.
//!
//! Only for live values. Nothing may depend on the delivery of these messages.

use std::sync::Arc;
use std::time::Instant;

use aws_lc_rs::hmac;
use data_encoding::HEXLOWER;
use fleet_core::{Error, ErrorKind, FleetId, NodeId};
use fleet_node::Node;
use fleet_node::actor_mesh::{Dialer, LinkRequestHandler, LinkResponse, LinkStream, NodeStatus, Request};
use fleet_protocol::PeerDialer;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use crate::{Site, read_failed};

/// Separates the cookie from other values that are derived from the same key.
const COOKIE_PURPOSE: &[u8] = b"fleet-actors/1 cookie";

/// The cookie of the fleet's actor links. It is the same on every node with `secret`, and does not reveal the secret.
pub fn cookie(secret: &[u8; 32], fleet: FleetId) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret);
    let mut context = hmac::Context::with_key(&key);
    context.update(COOKIE_PURPOSE);
    context.update(fleet.as_bytes());
    HEXLOWER.encode(context.sign().as_ref())
}

/// Dials other nodes' actors.
#[derive(Clone, Debug)]
pub struct ActorDialer {
    dialer: PeerDialer,
}

impl ActorDialer {
    /// Dials with `dialer`.
    pub fn new(dialer: PeerDialer) -> Self {
        Self { dialer }
    }
}

impl Dialer for ActorDialer {
    fn dial(&self, node: NodeId, address: String) -> BoxFuture<'static, Result<LinkStream, Error>> {
        let dialer = self.dialer.clone();
        async move { Ok(LinkStream::new(node, dialer.actor_stream(&address, node).await?)) }.boxed()
    }
}

/// Responds for this node. A cheap handle.
#[derive(Clone)]
pub struct NodeAnswerer {
    name: String,
    site: Site,
    node: Node,
    started: Instant,
    services: Arc<ServiceAnswerer>,
}

/// Answers the questions about this node's replicas.
pub type ServiceAnswerer = dyn Fn(Vec<u8>) -> BoxFuture<'static, Result<Vec<u8>, Error>> + Send + Sync;

impl NodeAnswerer {
    /// Responds for the node named `name`, which has just started.
    pub fn new(name: String, site: Site, node: Node, services: Arc<ServiceAnswerer>) -> Self {
        Self { name, site, node, started: Instant::now(), services }
    }

    async fn status(&self) -> Result<NodeStatus, Error> {
        let robot = self.node.observe().await.robot.ok_or_else(|| {
            Error::new(ErrorKind::Unavailable, format!("read node {}: its robot does not respond", self.name))
        })?;
        let free_bytes = self.site.store().free_bytes().map_err(read_failed)?;
        Ok(NodeStatus {
            node: self.site.group().node(),
            name: self.name.clone(),
            uptime_ms: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
            slots: robot.slots,
            slots_busy: u32::try_from(robot.jobs).unwrap_or(u32::MAX),
            is_draining: robot.is_draining,
            store_free_bytes: free_bytes.unwrap_or(u64::MAX),
            applied_index: self.site.group().status().borrow().last_applied.unwrap_or(0),
        })
    }
}

impl LinkRequestHandler for NodeAnswerer {
    fn answer(&self, request: Request) -> BoxFuture<'static, Result<LinkResponse, Error>> {
        let here = self.clone();
        async move {
            match request {
                Request::Status => Ok(LinkResponse::Status(Box::new(here.status().await?))),
                Request::Services(question) => Ok(LinkResponse::Services((here.services)(question).await?)),
            }
        }
        .boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cookie_depends_only_on_key_and_fleet() {
        let (fleet, other) = (FleetId::generate(), FleetId::generate());
        assert_eq!(cookie(&[7; 32], fleet), cookie(&[7; 32], fleet));
        assert_eq!(cookie(&[7; 32], fleet).len(), 64);
        assert_ne!(cookie(&[7; 32], fleet), cookie(&[8; 32], fleet));
        assert_ne!(cookie(&[7; 32], fleet), cookie(&[7; 32], other));
    }
}
