//! What the leader knows besides the replicated state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{NodeId, Timestamp};
use fleet_service_spec::host::ReplicaStatus;
use fleet_service_spec::routes::Traffic;
use fleet_service_spec::{ReplicaId, Resources, ServiceName};
use serde::{Deserialize, Serialize};

use crate::Replica;
use crate::autoscale::Load;
use crate::contacts::LOST_AFTER;

/// The input of one [step](crate::step).
#[derive(Clone, Debug, Default)]
pub struct World {
    /// The time.
    pub now: Timestamp,
    /// The nodes of the site.
    pub nodes: BTreeMap<NodeId, Node>,
    /// The latest revision that was committed so long ago that every lease from before it has ended.
    pub settled: u64,
    /// The factor by which the site lengthens its leases.
    pub patience: u32,
    /// The load of the services that have samples.
    pub loads: BTreeMap<ServiceName, Load>,
    /// The responses of each replica, as all balancers together have counted them.
    pub responses: BTreeMap<ReplicaId, Traffic>,
    /// Why a service has not got a certificate since its last deployment.
    pub certificate_problems: BTreeMap<ServiceName, String>,
}

/// One node.
#[derive(Clone, Debug, Default)]
pub struct Node {
    /// Its name.
    pub name: String,
    /// Its tags.
    pub tags: Vec<String>,
    /// The words of its `robot.allow`.
    pub capabilities: Vec<String>,
    /// Whether its replicas must move.
    pub is_draining: bool,
    /// The time since its last report, or since this leader began to expect one, divided by the factor of the leases.
    pub silence: Duration,
    /// Its last report to this leader.
    pub report: Option<Arc<NodeReport>>,
    /// Its last confirmation of drains: the revision of its routes, and the removed replicas that still have requests there.
    pub drains: (u64, BTreeSet<ReplicaId>),
}

/// What a node tells the leader about its replicas.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeReport {
    /// The revision that its host follows.
    pub revision: u64,
    /// The processors and memory of its machine.
    pub capacity: Resources,
    /// Every replica that is ordered there, or still has a process.
    pub replicas: BTreeMap<ReplicaId, ReplicaStatus>,
    /// The reasons why it cannot listen for a service.
    pub problems: BTreeMap<ServiceName, String>,
    /// The reasons why its containers cannot reach a service by its name.
    pub warnings: BTreeMap<ServiceName, String>,
    /// The services whose certificate or users it does not have yet.
    pub lacking: BTreeSet<ServiceName>,
    /// Whether its host is later than release 0.4.
    pub is_current: bool,
}

impl Node {
    /// Whether it has not reported for so long that its replicas are replaced.
    pub fn is_lost(&self) -> bool {
        self.silence >= LOST_AFTER
    }
}

impl World {
    /// The last report about `replica`.
    pub fn status(&self, replica: &Replica) -> Option<&ReplicaStatus> {
        self.nodes.get(&replica.node)?.report.as_ref()?.replicas.get(&replica.id)
    }

    /// The name of `node`, or its id if it has left the site.
    pub fn name(&self, node: NodeId) -> String {
        self.nodes.get(&node).map_or_else(|| node.to_string(), |node| node.name.clone())
    }

    /// The time since `earlier`, milliseconds.
    pub(crate) fn ms_since(&self, earlier: Timestamp) -> u64 {
        self.now.0.saturating_sub(earlier.0)
    }
}
