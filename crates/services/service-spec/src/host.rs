//! The orders for the host of a node, and its reports. The host is the process that runs the replicas and the balancer.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use fleet_core::{BootInstant, NodeId, SiteName, Timestamp};
use serde::{Deserialize, Serialize};

use crate::routes::{Balancing, Routes};
use crate::{ImageIdentity, ReplicaId, ServiceName, Source, Spec};

/// Everything that a host must run. It stops what is missing here.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Orders {
    /// The revision of the site's services from which they follow.
    pub revision: u64,
    /// The replicas.
    pub replicas: BTreeMap<ReplicaId, Order>,
    /// The routes. The host removes those of its own replicas that are not healthy.
    pub routes: Routes,
    /// The addresses of the services, by namespace and name.
    pub names: BTreeMap<String, BTreeMap<String, Addresses>>,
    /// The [image keys](Order::image_key) of all versions that a rollback can reach.
    pub kept_images: BTreeSet<String>,
    /// The port that its gateway had before, so that other nodes still find it after a restart of the machine.
    pub gateway_port: Option<u16>,
    /// What it needs to connect with the hosts of other nodes.
    pub peers: Option<Peers>,
}

/// What a host needs to connect with the other hosts of its site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peers {
    /// The address at which its gateway listens.
    pub listen: IpAddr,
    /// The nodes of the site.
    pub nodes: BTreeSet<NodeId>,
    /// That site.
    pub site: SiteName,
    /// The first site of the fleet.
    pub first_site: SiteName,
    /// The key and the certificates of its node.
    pub identity: Pem,
    /// The time by which certificates are judged. It stands still while the node is stopped.
    pub judged_at: Timestamp,
}

/// A text with a private key. `Debug` leaves it out.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pem(pub String);

impl std::fmt::Debug for Pem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Pem")
    }
}

impl Orders {
    /// Whether they need a host.
    pub fn has_work(&self) -> bool {
        !self.replicas.is_empty() || !self.names.is_empty() || !self.kept_images.is_empty()
    }
}

/// The addresses of a service on one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Addresses {
    /// For containers, with all ports of the service.
    pub container: Ipv4Addr,
    /// For processes and jobs, if the service has a port.
    pub local: Option<SocketAddr>,
}

/// The order for one replica.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Order {
    /// Its service.
    pub service: ServiceName,
    /// The number of its version.
    pub version: u32,
    /// That version.
    pub spec: Arc<Spec>,
    /// Identifies the version among all services that ever had this name. A node keeps one image for each key, so restarts and
    /// rollbacks do not depend on what a tag means later.
    pub image_key: String,
    /// Whether it may start. Otherwise the host only fetches its image.
    pub may_start: bool,
    /// Whether it has done its work, so that a restart of the machine must not run it again.
    pub has_exited: bool,
    /// Whether it has used up its attempts at that work, with the same consequence.
    #[serde(default)]
    pub has_failed: bool,
    /// The ports that it had before, so that other nodes still find it after a restart of the machine.
    pub ports: BTreeMap<u16, u16>,
    /// For an exclusive replica: the time at which it is killed, unless later orders extend it.
    pub lease_end: Option<BootInstant>,
    /// The values of its secrets by name.
    pub secrets: SecretValues,
    /// Why this node cannot start it at the moment.
    pub obstacle: Option<String>,
    /// What the site knows about its data.
    #[serde(default)]
    pub storage: Storage,
    /// Always set. Without it, a host of release 0.5 opens the ports of the replica to the network.
    #[serde(default)]
    pub is_private: bool,
    /// The image that the site has recorded for its version.
    #[serde(default)]
    pub image: Option<ImageIdentity>,
    /// Whether it must wait for that record.
    #[serde(default)]
    pub awaits_image: bool,
    /// The id of its node.
    #[serde(default)]
    pub node: String,
    /// The value of its [slot](crate::SLOT_TEMPLATE).
    #[serde(default)]
    pub slot: String,
}

impl Order {
    /// Identifies its service among all that ever had this name.
    pub fn service_key(&self) -> &str {
        self.image_key.rsplit_once('-').map_or(&self.image_key, |(service, _)| service)
    }
}

/// What the site knows about the data of a replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Storage {
    /// Its named volumes that have had data. It must not start without them.
    pub filled: BTreeSet<String>,
    /// Whether it waits for the end of its predecessor.
    pub stops_first: bool,
}

/// The values of secrets by name. `Debug` leaves them out.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretValues(pub BTreeMap<String, String>);

impl std::fmt::Debug for SecretValues {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.0.keys()).finish()
    }
}

/// The state of a host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// The revision of the orders that it follows.
    pub revision: u64,
    /// Every replica that is ordered, or still has a process.
    pub replicas: BTreeMap<ReplicaId, ReplicaStatus>,
    /// The use of the machine by those that run.
    pub samples: BTreeMap<ReplicaId, Sample>,
    /// The state of its balancer.
    pub balancing: Balancing,
    /// Whether it is later than release 0.4. A node replaces an earlier host.
    pub is_current: bool,
    /// Why it does not run in its own unit, although its node runs under systemd.
    pub outside_unit: Option<String>,
}

impl Report {
    /// The report for a host that does not run, because the orders of this `revision` have no work.
    pub fn idle(revision: u64) -> Self {
        Self { revision, is_current: true, ..Self::default() }
    }
}

/// The state of one replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReplicaStatus {
    /// Its health.
    pub health: Health,
    /// The port of the node for each of its ports.
    pub ports: BTreeMap<u16, u16>,
    /// Its starts after the first one.
    pub restarts: u32,
    /// Its failures since it was last healthy for a minute.
    pub failures: u32,
    /// The id of its process on the node, while it runs.
    pub process_id: Option<i32>,
    /// Whether it has stayed healthy until a check that began after the watch time of its version.
    pub has_held: bool,
    /// What it waits for, or the output of its failing check.
    pub detail: String,
    /// Its last failure.
    pub failure: Option<Failure>,
    /// The paths of its anonymous volumes, with those that its image declares.
    pub anonymous_volumes: BTreeSet<String>,
    /// Whether it has failed its last check.
    pub is_failing: bool,
    /// The port of the gateway of its host.
    pub gateway: Option<u16>,
    /// Its image.
    pub image: Option<ImageIdentity>,
    /// A port of its node at which its process accepts connections from the network.
    pub open_port: Option<u16>,
    /// The lowest UDP port on which its container listens, although the port is not published.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unpublished_udp_port: Option<u16>,
    /// The real locations of the storage that it can write to, while it runs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub locations: Vec<Location>,
    /// Whether it is a container, whose ports are only on loopback. Only its host needs to know.
    #[serde(skip)]
    pub is_container: bool,
}

/// The real location of a mount. Two mounts have files in common if the path of one begins with that of the other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Location {
    /// The source of the mount, as its version names it.
    pub source: Source,
    /// A path without links. It begins at the root of the node, with a device, or with a network share.
    pub path: String,
    /// Whether it is on a network share, so that the path means the same on all nodes.
    pub is_remote: bool,
}

/// The health of a replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    /// Its node fetches its image, or has not heard of it yet.
    #[default]
    Pending,
    /// It has its image, and waits until it may start.
    Prepared,
    /// It has not passed its check since it was started.
    Starting,
    /// It passes its check.
    Healthy,
    /// It fails its check, or waits for a restart.
    Unhealthy,
    /// It has exited with code 0, and does not start again.
    Exited,
    /// It has failed, and does not start again.
    Failed,
    /// Its node does not report. Only the leader sets this.
    Lost,
}

impl Health {
    /// Its name in JSON and tables.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Prepared => "prepared",
            Self::Starting => "starting",
            Self::Healthy => "healthy",
            Self::Unhealthy => "unhealthy",
            Self::Exited => "exited",
            Self::Failed => "failed",
            Self::Lost => "lost",
        }
    }

    /// Whether the replica does what it should.
    pub const fn is_good(self) -> bool {
        matches!(self, Self::Healthy | Self::Exited)
    }
}

/// Why a replica has failed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Failure {
    /// One clause, such as `it exited with code 3`.
    pub reason: String,
    /// Its exit code.
    pub exit_code: Option<i32>,
    /// Whether it never passed its check in the time that it had.
    pub is_timeout: bool,
    /// The output of its last failed check.
    pub check: String,
    /// The last lines of its output.
    pub log: Vec<String>,
}

/// The use of the machine by one replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Sample {
    /// Thousandths of a processor since the previous sample.
    pub millicores: u64,
    /// The resident memory of its processes.
    pub memory_bytes: u64,
}

/// A line of a replica's output, or of the host about it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogLine {
    /// The time at which the host read it.
    pub at: Timestamp,
    /// The replica.
    pub replica: ReplicaId,
    /// `stdout`, `stderr`, or `fleet` for lines of the host.
    pub stream: String,
    /// Its text, without secrets.
    pub text: String,
}
