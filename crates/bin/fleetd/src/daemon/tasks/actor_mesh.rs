//! The actor links of this node. They start with the other parts, and the node works without them.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use fleet_listener::ActorLink;
use fleet_membership::Membership;
use fleet_node::Node;
use fleet_node::actor_mesh::{LinkStream, Links, LinksConfig};
use fleet_services::Local;
use fleet_site_access::{ActorDialer, NodeAnswerer, Site, cookie};
use fleet_trust::identity::Identity;
use futures_util::FutureExt;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

/// Time limit for the actors to stop.
const STOP_GRACE: Duration = Duration::from_secs(1);

/// The responses of this node.
pub(crate) fn answerer(identity: &Identity, site: &Site, node: &Node, services: Arc<Local>) -> NodeAnswerer {
    let services = Arc::new(move |question| Arc::clone(&services).answer(question).boxed());
    NodeAnswerer::new(identity.name.clone(), site.clone(), node.clone(), services)
}

/// Starts the links on `runtime` if they are `wanted`. Without them the node has only gossip's data about others, so a
/// failure is only logged.
pub(crate) async fn start(
    wanted: bool,
    identity: &Identity,
    site: &Site,
    answerer: NodeAnswerer,
    membership: &Membership,
    runtime: &Handle,
) -> Option<Links> {
    if !wanted {
        tracing::info!("actor links are disabled by actors.links: the status of other nodes comes from gossip");
        return None;
    }
    match try_start(identity, site, answerer, membership, runtime).await {
        Ok(links) => Some(links),
        Err(error) => {
            tracing::warn!(error = %chain(&error), "no actor links: the status of other nodes comes from gossip");
            None
        }
    }
}

async fn try_start(
    identity: &Identity,
    site: &Site,
    answerer: NodeAnswerer,
    membership: &Membership,
    runtime: &Handle,
) -> Result<Links, Error> {
    let secret = identity.link_secret().ok_or_else(|| {
        Error::new(ErrorKind::Internal, "start the links to other nodes: the data directory has no gossip key")
    })?;
    let cookie = cookie(&secret, identity.fleet_id);
    let config = LinksConfig { node: identity.node_id, site: identity.site.clone(), cookie };
    let dialer = Arc::new(ActorDialer::new(site.peers().dialer().clone()));
    let started = runtime.spawn(Links::start(config, membership.view(), dialer, Arc::new(answerer))).await;
    started.map_err(|source| Error::new(ErrorKind::Internal, "start the links to other nodes").with_source(source))?
}

/// Passes on accepted connections until the listener ends. Without links, incoming connections are closed.
pub(crate) async fn take_over(links: Option<Links>, mut inbound: mpsc::Receiver<ActorLink>) {
    while let Some(ActorLink { node, stream, .. }) = inbound.recv().await {
        let taken = links.as_ref().map(|links| links.accept(LinkStream::new(node, stream)));
        if let Some(Err(error)) = taken {
            tracing::debug!(%node, %error, "an actor link was not accepted");
        }
    }
}

/// Stops the links.
pub(crate) async fn stop(links: Option<&Links>) {
    let Some(links) = links else { return };
    if tokio::time::timeout(STOP_GRACE, links.stop()).await.is_err() {
        tracing::warn!("the actor links did not stop in time");
    }
}
