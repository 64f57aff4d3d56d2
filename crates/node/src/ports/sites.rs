//! Other sites of the fleet as ports: calling them, handling their requests, and their known state.
//!
//! There may be no link between two sites for days. Callers then get `Unavailable` and retry later. Messages are not
//! durable, and all are safe to repeat.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::{Error, GroupId, SiteName, Timestamp};
use fleet_store::Payload;
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

/// The topic of a message between sites. Its bytes begin with a format version defined by the topic's owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum SiteTopic {
    /// Moves of jobs and their results; handled by the site's leader.
    Courier,
    /// Digests and rows of the catalog; handled by any node.
    Catalog,
    /// A client's call about the other site's own jobs; handled by the site's leader.
    Client,
    /// The fleet's sites and the addresses of their nodes; handled by the site's leader.
    Registry,
    /// News about the other site's links, and bytes of tunnels that it should forward; handled by any node.
    Hub,
    /// Bytes of a tunnel that ends at the other site; handled by the site's leader.
    Tunnel,
}

/// Calls other sites. A call consists of one message and one response.
pub trait Sites: Send + Sync + 'static {
    /// Sends `message` to `site` and returns its response.
    ///
    /// Returns `Unavailable` if there is no link or it broke (the other site may have processed the message),
    /// `NotFound` for an unknown site, otherwise the error of the other site.
    fn ask(&self, site: SiteName, topic: SiteTopic, message: Payload) -> BoxFuture<'static, Result<Payload, Error>>;

    /// The known state of the other sites, with updates.
    fn known(&self) -> watch::Receiver<Arc<KnownSites>>;

    /// The version of commands that all nodes of `site` know, if it has reported.
    fn command_version(&self, _site: &SiteName) -> Option<u32> {
        None
    }

    /// Names all unreachable sites for which work waits. This matters only if not all sites are dialled anyway.
    fn wait_for(&self, _sites: BTreeSet<SiteName>) {}
}

/// Handles the messages of other sites for one topic.
pub trait SiteServer: Send + Sync + 'static {
    /// Handles `message` from site `from`, which the link has authenticated.
    fn answer(&self, from: SiteName, message: Payload) -> BoxFuture<'static, Result<Payload, Error>>;
}

/// The other sites by name, without this one.
pub type KnownSites = BTreeMap<SiteName, KnownSite>;

/// The known state of another site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownSite {
    /// Its group.
    pub group: GroupId,
    /// Whether there is a link to it, from this site or from a hub.
    pub is_linked: bool,
    /// That hub, if this site has no direct link.
    pub through: Option<SiteName>,
    /// Whether it last reported that it has no leader.
    pub is_leaderless: bool,
    /// The obstacle in its last report.
    pub obstacle: Option<SiteObstacle>,
    /// Time of the last contact by this node's wall clock; `None` if there was none.
    pub heard_at: Option<Timestamp>,
    /// The robots in its last report.
    pub robots: Vec<RobotOffer>,
}

impl KnownSite {
    /// Whether this site has a direct link to it.
    pub fn is_neighbour(&self) -> bool {
        self.is_linked && self.through.is_none()
    }

    /// Its obstacle, unless the report may be old.
    #[must_use]
    pub fn current_obstacle(&self) -> Option<SiteObstacle> {
        self.obstacle.filter(|_| self.is_linked)
    }
}

/// Why a site does no new work although it is connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteObstacle {
    /// It is on hold after a restore or recovery.
    Held,
    /// Its leader has less free space than the reserve.
    DiskFull,
}

/// A robot of another site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RobotOffer {
    /// Name of its node.
    pub node: String,
    /// Its tags, sorted.
    pub tags: Vec<String>,
    /// Its capabilities, sorted.
    pub capabilities: Vec<String>,
    /// Number of slots.
    pub slots: u32,
}
