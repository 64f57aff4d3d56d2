//! Watches the directories and mailboxes of triggers on a robot, and reports what is new to the leader, which starts the jobs.

pub mod file_triggers;
pub mod mail_triggers;

use fleet_core::NodeId;
use fleet_membership::Membership;
use fleet_site_access::Site;

use crate::Hooks;

/// The node that watches. A cheap handle.
#[derive(Clone)]
pub struct WatchingNode {
    /// Its id.
    pub id: NodeId,
    /// Its name, which events and errors show.
    pub name: String,
    /// Its site, whose state has the triggers.
    pub site: Site,
    /// Tells which other nodes are alive.
    pub membership: Membership,
    /// Takes reports to the leader.
    pub hooks: Hooks,
}
