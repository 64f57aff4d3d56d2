//! Decides whether a node may be removed from the fleet: only if the group keeps a quorum without it.
//!
//! A lock on the leader serializes removals, so that each one sees the previous ones in the applied state.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, NodeId};
use fleet_replication::autopilot::has_quorum_without;
use fleet_site_access::Site;

/// The retry delay while the group replaces another voter.
const RETRY_AFTER: Duration = Duration::from_millis(500);

/// Refuses to remove `node` for `operation` if too few voters would remain to replace it. The caller must hold
/// [`Site::removing`] until the removal is committed.
///
/// The remaining voters are called directly, because gossip may be wrong about them.
pub(super) async fn check(site: &Site, node: NodeId, operation: &str) -> Result<(), Error> {
    let status = site.group().status().borrow().clone();
    if !status.voters().contains(&node) {
        return Ok(());
    }
    let answered = site.group().survey().await.answered;
    let members: BTreeSet<NodeId> = site.nodes()?.iter().map(|record| record.id).collect();
    let live: BTreeSet<NodeId> = answered.intersection(&members).copied().collect();
    if has_quorum_without(&status.voter_sets, &live, node) {
        return Ok(());
    }
    if status.voter_sets.len() > 1 || !status.voters().is_subset(&members) {
        let message = format!("{operation}: the group is still replacing another voter");
        return Err(Error::new(ErrorKind::Unavailable, message).with_retry_after(RETRY_AFTER));
    }
    let message = format!("{operation}: too few of the remaining voters respond");
    Err(Error::new(ErrorKind::FailedPrecondition, message)
        .with_next_step("Start the voters that are down (`fleetctl node list`), or remove them first."))
}
