//! Keeps the key of the site's authority with the site's voters. The leader seals it for new voters and deletes it for former
//! ones. It also checks after each admission: of two machines, the second may soon be the only one left.
//!
//! Each check compares the whole state, so the next leader completes interrupted changes.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::{Error, NodeId};
use fleet_model::command::Action;
use fleet_model::members;
use fleet_model::members::record::NodeStanding;
use fleet_store::StateReader;
use fleet_trust::custody::{Custody, decide};

use crate::keeper::{TrustKeeper, dropped_row, sealed_for, sealed_row, sealing_key_row, sealing_keys};
use crate::{Site, next_beat, read_failed};

/// Time between two checks while the voters stay the same.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Retry delay after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// Repeats the check for as long as the node runs.
pub async fn run(site: Site, trust: TrustKeeper) {
    let (mut looked_at, mut status, mut voter_sets) = (None, site.group().status(), Vec::new());
    loop {
        // New voters get the key at once: if the leader were lost before, the next one could not open it.
        tokio::select! {
            () = next_beat(LOOK_EVERY) => {}
            Ok(changed) = status.wait_for(|status| status.voter_sets != voter_sets) => drop(changed),
        }
        voter_sets = status.borrow().voter_sets.clone();
        let Some(term) = site.group().serving_term() else { continue };
        // Everything that the check depends on. The set of voters may change after the applied index.
        let now_at = Some((term, site.group().applied_index(), site.group().status().borrow().voters()));
        if looked_at == now_at {
            continue;
        }
        match look(&site, &trust).await {
            Ok(()) => looked_at = now_at,
            Err(error) => {
                tracing::warn!(
                    error = fleet_core::error::chain(&error),
                    "cannot give all voters the key of the site's authority"
                );
                tokio::time::sleep(RETRY_AFTER).await;
            }
        }
    }
}

/// Checks once, and seals or deletes keys as needed.
///
/// # Errors
/// If this node does not lead, or cannot open the key.
pub async fn look(site: &Site, trust: &TrustKeeper) -> Result<(), Error> {
    let state = site.reader()?;
    let own = site.group().node();
    let mut custody = read(&state, site.group().status().borrow().voters())?;
    let own_key = trust.public_key();
    let mut rows = Vec::new();
    if custody.keys.get(&own) != Some(&own_key) {
        // The founder, and nodes that joined under an early version, have no such row yet.
        rows.push(sealing_key_row(own, &own_key));
        custody.keys.insert(own, own_key);
    }
    let change = decide(&custody);
    if !change.seal.is_empty() {
        let authority = trust.authority(&state)?;
        for (node, key) in &change.seal {
            tracing::info!(%node, "signing key sealed for a voter");
            rows.push(sealed_row(&authority, *node, key)?);
        }
    }
    for node in change.drop {
        tracing::info!(%node, "signing key withdrawn from a non-voter");
        rows.push(dropped_row(&state, node)?);
    }
    if !rows.is_empty() {
        site.propose(Action::PutTrust { rows }).await?;
    }
    Ok(())
}

fn read(state: &StateReader, voters: BTreeSet<NodeId>) -> Result<Custody, Error> {
    let nodes = members::nodes(state).map_err(read_failed)?;
    let (removed, there): (Vec<_>, Vec<_>) = nodes.iter().partition(|node| node.standing == NodeStanding::Removed);
    let removed = removed.into_iter().map(|node| node.id).collect();
    let may_vote = there.into_iter().filter(|node| !node.profile.tags.iter().any(|tag| tag == crate::NO_VOTE_TAG));
    let may_vote = may_vote.map(|node| node.id).collect();
    Ok(Custody { holders: holders(voters, &may_vote), sealed: sealed_for(state)?, keys: sealing_keys(state)?, removed })
}

/// The nodes that must have the key: the voters, and if two `nodes` may vote, of which one does, also the other one. If the
/// voter is lost, the site is recovered from that node, which could admit or renew no node without the key.
fn holders(mut voters: BTreeSet<NodeId>, nodes: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
    if nodes.len() == 2 {
        voters.extend(nodes);
    }
    voters
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_of_two_nodes_or_all_voters_have_the_key() {
        let nodes = |count: u8| (1..=count).map(|byte| NodeId::from_bytes([byte; 16])).collect::<BTreeSet<_>>();
        assert_eq!(holders(nodes(1), &nodes(1)), nodes(1));
        assert_eq!(holders(nodes(1), &nodes(2)), nodes(2));
        assert_eq!(holders(nodes(1), &nodes(3)), nodes(1), "other nodes are not voters");
        assert_eq!(holders(nodes(3), &nodes(5)), nodes(3));
        assert_eq!(holders(nodes(3), &nodes(2)), nodes(3), "a removed node that is still a voter");
    }
}
