//! Keeps a node from running beside a member below [`FLOOR`].
//!
//! Data with a gate below the floor comes from a site whose other nodes may still run an older release. A node with such data asks
//! them before it starts anything, and waits while one of them responds. It has then changed nothing, so its earlier program can
//! still open the directory. A member that is down delays nobody.
//!
//! An older member may also start later. So the node keeps asking until a leader has raised the gate, and goes back to waiting if it
//! finds one. After that, `replication/floor` keeps the log from such a member, and `status` names it.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::floors::{FLOOR, FLOOR_RELEASE};
use fleet_core::{Error, NodeId};
use fleet_model::members;
use fleet_model::members::record::NodeStanding;
use fleet_protocol::pb::v1;
use fleet_replication::Inquirer;
use fleet_site_access::{NetworkPort, Peers, gate, read_failed};
use fleet_store::Store;
use fleet_trust::identity::Identity;
use futures_util::future::join_all;
use tokio::sync::watch;

use crate::daemon::health::process_status::ProcessStatus;

/// The time for a member to respond.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause between two rounds of questions.
const ASK_EVERY: Duration = Duration::from_millis(500);
/// The next step for a site whose nodes are below [`FLOOR`].
const STOP_AND_UPGRADE: &str = "Stop `fleetd` on all nodes of this site, upgrade them, and start them again.";

/// Finds the running members of a site that are below the floor.
pub(crate) struct OlderMembers {
    store: Store,
    peers: Peers,
    inquirer: Inquirer,
    /// The names of the nodes that a seed has reported. A node that has just joined knows no others.
    introduced: BTreeMap<NodeId, String>,
}

impl OlderMembers {
    /// For the node with `identity`. If it has just joined, its seed has named the `introduced` nodes.
    pub(crate) fn new(store: &Store, peers: &Peers, identity: &Identity, introduced: &[v1::Node]) -> Self {
        let introduced = introduced.iter().filter_map(|node| Some((NodeId::from_slice(&node.node_id)?, node)));
        peers.learn(introduced.clone().map(|(id, node)| (id, node.address.clone())));
        Self {
            store: store.clone(),
            peers: peers.clone(),
            inquirer: Inquirer { group: identity.group_id, epoch: identity.epoch, node: identity.node_id },
            introduced: introduced.map(|(id, node)| (id, node.name.clone())).collect(),
        }
    }

    /// Returns when no older member responds. Until then, the log and `/health` say what to do.
    pub(crate) async fn wait_until_stopped(&self, standing: &ProcessStatus) -> Result<(), Error> {
        let mut reported = None;
        while let Some(name) = self.find().await? {
            if reported.as_ref() != Some(&name) {
                let message = format!("Node {name} runs a release before {FLOOR_RELEASE}. {STOP_AND_UPGRADE}");
                tracing::error!("{message}");
                standing.down(message);
                reported = Some(name);
            }
            tokio::time::sleep(ASK_EVERY).await;
        }
        Ok(())
    }

    /// Sets `restart` if an older member starts before the gate has reached the floor.
    pub(crate) async fn watch(self, restart: watch::Sender<bool>) {
        // A store that cannot be read restarts the node anyway.
        while self.is_below_floor().unwrap_or(false) {
            tokio::time::sleep(ASK_EVERY).await;
            if let Ok(Some(_)) = self.find().await {
                restart.send_replace(true);
                return;
            }
        }
    }

    fn is_below_floor(&self) -> Result<bool, Error> {
        Ok(gate(&self.store.reader(self.inquirer.group).map_err(read_failed)?)? < FLOOR)
    }

    /// The name of an older member that responds.
    async fn find(&self) -> Result<Option<String>, Error> {
        if !self.is_below_floor()? {
            return Ok(None);
        }

        let network = &NetworkPort::new(self.peers.clone());
        let ask = |(node, name)| async move {
            self.inquirer.finds_outdated(network, node, ASK_TIMEOUT).await.then_some(name)
        };
        Ok(join_all(self.others()?.into_iter().map(ask)).await.into_iter().flatten().min())
    }

    /// The other members with their names. The peers learn the addresses that they lack.
    fn others(&self) -> Result<BTreeMap<NodeId, String>, Error> {
        let state = self.store.reader(self.inquirer.group).map_err(read_failed)?;
        let mut admitted = members::nodes(&state).map_err(read_failed)?;
        admitted.retain(|node| node.standing != NodeStanding::Removed);

        let unknown = admitted.iter().filter(|node| self.peers.address(node.id).is_none());
        self.peers.learn(unknown.map(|node| (node.id, node.profile.address.clone())).collect::<Vec<_>>());

        let mut others = self.introduced.clone();
        others.extend(admitted.into_iter().map(|node| (node.id, node.profile.name)));
        others.remove(&self.inquirer.node);
        Ok(others)
    }
}
