//! Detects that this node was removed from the fleet, and stops it. The source is the site's state if it has the entry,
//! otherwise other nodes, which refuse the revoked certificate.
//!
//! Invariant: reports of other nodes count only without a leader, only if no node with a leader accepts this one, and
//! only if they are repeated. A node that is merely disconnected keeps running.

use std::time::Duration;

use fleet_core::{BootInstant, Clock, Error, ErrorKind, NodeId, SystemClock};
use fleet_model::members::record::{NodeRecord, NodeStanding};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::tls::is_revoked_here;
use fleet_site_access::{Site, next_beat, nodes};

use super::peer_calls::ANSWER_TIMEOUT;
use crate::daemon::health::leader_silence::{Silence, has_leader};
use crate::daemon::sites::removed_sites::is_own_removed;
use crate::daemon::start::parts::Parts;

/// Check interval.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Interval at which a node without a leader calls other nodes.
const ASK_EVERY: Duration = Duration::from_secs(10);
/// Time without a leader before a node that sees others calls them: they may have been removed as well.
const SILENCE_MIN: Duration = Duration::from_secs(30);
/// Most nodes called at once.
const ASKED_MAX: usize = 8;
/// Required number of reports.
const TIMES: u32 = 2;

/// Resolves when this node is known to be removed.
pub(crate) async fn noticed(parts: &Parts) {
    let mut doubt = Doubt::new(SystemClock.boot_now());
    let is_led_now = || has_leader(&parts.site.group().status().borrow());
    loop {
        next_beat(LOOK_EVERY).await;
        let is_site_removed = is_own_removed(parts).unwrap_or(false);
        let mut is_over = is_site_removed || is_removed(&parts.site).unwrap_or(false);
        let sees_others = parts.membership.current_view().active_peers().next().is_some();
        if !is_over && doubt.is_due(is_led_now(), sees_others, SystemClock.boot_now()) {
            let said = ask_some(parts, doubt.round).await;
            is_over = doubt.conclude(said, is_led_now());
        }
        if is_over {
            tracing::error!(node = %parts.identity.name, "this node was removed from the fleet and stops");
            return;
        }
    }
}

/// The report of one or several nodes about this one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Said {
    /// This node was removed.
    Removed,
    /// This node belongs to a fleet that has a leader.
    Belongs,
    /// No information: no node was reachable, or those that accept this node have no leader either and may have been
    /// removed with it.
    Nothing,
}

/// Decides whether this node may have been removed. Pure.
#[derive(Debug)]
struct Doubt {
    silence: Silence,
    asked: BootInstant,
    /// Number of rounds of calls; each round uses other nodes.
    round: usize,
    said: u32,
}

impl Doubt {
    fn new(now: BootInstant) -> Self {
        Self { silence: Silence::default(), asked: now, round: 0, said: 0 }
    }

    /// Whether to call other nodes.
    fn is_due(&mut self, is_led: bool, sees_others: bool, now: BootInstant) -> bool {
        let Some(silent) = self.silence.note(is_led, now) else {
            self.said = 0;
            return false;
        };
        let is_due = (!sees_others || silent >= SILENCE_MIN) && now.saturating_since(self.asked) >= ASK_EVERY;
        if is_due {
            self.asked = now;
            self.round = self.round.wrapping_add(1);
        }
        is_due
    }

    /// Whether the removal is certain after the report `said`.
    fn conclude(&mut self, said: Said, is_led: bool) -> bool {
        match said {
            _ if is_led => self.said = 0,
            Said::Removed => self.said += 1,
            Said::Belongs => self.said = 0,
            Said::Nothing => {}
        }
        self.said >= TIMES
    }
}

/// The error with which the process ends.
pub(crate) fn expelled() -> Error {
    Error::new(ErrorKind::PermissionDenied, "this node was removed from the fleet")
        .with_next_step("To use this machine again, run `fleetd join` with an empty data directory and a new token.")
}

/// Whether this node's own copy of the state contains its removal.
pub(crate) fn is_removed(site: &Site) -> Result<bool, Error> {
    let (roster, own) = (site.roster()?, site.group().node());
    Ok(roster.nodes.iter().any(|record| record.id == own && record.standing == NodeStanding::Removed))
}

async fn ask_some(parts: &Parts, round: usize) -> Said {
    let Ok(mut nodes) = parts.site.nodes() else { return Said::Nothing };
    nodes.retain(|node| node.id != parts.identity.node_id);
    let asked = sample(&nodes, round).map(|node| ask(parts, node));
    together(&futures_util::future::join_all(asked).await)
}

/// The nodes to call in `round`: different ones each time, until all were called.
fn sample<T>(nodes: &[T], round: usize) -> impl Iterator<Item = &T> {
    let first = round.wrapping_mul(ASKED_MAX).checked_rem(nodes.len()).unwrap_or(0);
    nodes.iter().cycle().skip(first).take(ASKED_MAX.min(nodes.len()))
}

async fn ask(parts: &Parts, node: &NodeRecord) -> Said {
    let address = parts.site.peers().address(node.id).unwrap_or_else(|| node.profile.address.clone());
    match parts.site.peers().dialer().greet(&address, node.id).await {
        Ok(()) if hears_leader(&parts.site, node.id).await => Said::Belongs,
        Err(error) if is_revoked_here(&error) => Said::Removed,
        Ok(()) | Err(_) => Said::Nothing,
    }
}

/// Whether `node`, which accepts this node, has a leader. Assumed if it does not report it.
async fn hears_leader(site: &Site, node: NodeId) -> bool {
    let status = nodes::ask(site, node, ANSWER_TIMEOUT, FleetClient::get_status, v1::GetStatusRequest {}).await;
    status.ok().and_then(|status| status.site).is_none_or(|site| !site.leader.is_empty())
}

/// The combined result of all reports. A removal stays in the log, so a node that refuses this one has read it; only a
/// node whose group has a leader can have newer information.
fn together(answers: &[Said]) -> Said {
    if answers.contains(&Said::Belongs) {
        Said::Belongs
    } else if answers.contains(&Said::Removed) {
        Said::Removed
    } else {
        Said::Nothing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(secs: u64) -> BootInstant {
        BootInstant::default().saturating_add(Duration::from_secs(secs))
    }

    #[test]
    fn refusal_counts_unless_a_node_with_leader_contradicts() {
        assert_eq!(together(&[]), Said::Nothing, "there are no reports");
        assert_eq!(together(&[Said::Nothing, Said::Nothing]), Said::Nothing, "no node is reachable");
        assert_eq!(
            together(&[Said::Nothing, Said::Removed]),
            Said::Removed,
            "the node that accepts us was removed as well"
        );
        assert_eq!(together(&[Said::Removed, Said::Belongs]), Said::Belongs, "one of them still accepts us");
    }

    #[test]
    fn node_without_leader_calls_its_gossip_peers() {
        let mut doubt = Doubt::new(at(0));
        assert!(!doubt.is_due(false, true, at(1)), "the next leader comes soon");
        assert!(!doubt.is_due(false, true, at(30)));
        assert!(doubt.is_due(false, true, at(31)));
        assert!(!doubt.is_due(false, true, at(40)));
        assert!(doubt.is_due(false, true, at(41)));
        assert!(!doubt.is_due(true, false, at(60)), "there is a leader");
        assert!(doubt.is_due(false, false, at(61)), "it is alone and has no other source");
    }

    #[test]
    fn removal_needs_two_reports_and_no_leader() {
        let mut doubt = Doubt::new(at(0));
        assert!(!doubt.conclude(Said::Removed, false));
        assert!(!doubt.conclude(Said::Nothing, false), "others could not be reached");
        assert!(doubt.conclude(Said::Removed, false));
        let mut doubt = Doubt::new(at(0));
        for said in [Said::Removed, Said::Belongs, Said::Removed] {
            assert!(!doubt.conclude(said, false), "{said:?}");
        }
        assert!(!doubt.conclude(Said::Removed, true), "there was a leader in between");
        assert!(!doubt.conclude(Said::Removed, false));
        assert!(!doubt.is_due(true, true, at(1)), "a leader is known");
        assert!(!doubt.conclude(Said::Removed, false), "the count starts again");
    }

    #[test]
    fn all_nodes_are_called_in_turn() {
        let nodes: Vec<usize> = (0..20).collect();
        let mut asked: Vec<usize> =
            (1..=5).flat_map(|round| sample(&nodes, round).copied().collect::<Vec<_>>()).collect();
        asked.sort_unstable();
        asked.dedup();
        assert_eq!(asked, nodes);
        assert_eq!(sample(&nodes[..3], 7).count(), 3, "no node is called twice at once");
        assert_eq!(sample::<usize>(&[], 1).count(), 0);
    }
}
