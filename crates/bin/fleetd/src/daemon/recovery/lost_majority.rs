//! `site recover`: founds a group again from this node's copy after it lost its majority for good.
//!
//! The request only stores a mark and restarts the node; the start does the work before the group is opened, so the old
//! and the new epoch never run together. Dispatch is held until every node's robot has reported, or the operator
//! releases it.

use fleet_core::{Clock, Error, ErrorKind, GroupId, NodeId, SystemClock, Timestamp};
use fleet_members::recovery::{ASKED, DONE, MARK};
use fleet_model::members::record::NodeStanding;
use fleet_model::members::tables::KEYRING;
use fleet_model::site::record::Hold;
use fleet_model::site::tables::SITE;
use fleet_model::{jobs, members};
use fleet_replication::recover;
use fleet_store::{StateTransaction, Store};
use fleet_trust::identity::DataDir;

use super::rejoin;

/// Distance between the gossip key generations of two epochs: more than the rotations within one.
const GENERATIONS_PER_EPOCH: u64 = 1 << 32;

/// Executes the requests stored by the last run: rejoins a group that was recovered on another node, or recovers
/// `group`. The group must not be open.
pub(crate) async fn carry_out(store: &Store, group: GroupId, directory: &DataDir) -> Result<(), Error> {
    rejoin::carry_out(store, group, directory.path()).await?;
    found_anew(store, group).await
}

async fn found_anew(store: &Store, group: GroupId) -> Result<(), Error> {
    let failed = |source: fleet_store::Error| Error::new(source.kind(), "recover the site").with_source(source);
    if store.meta(MARK).map_err(failed)?.as_deref() != Some(ASKED) {
        return Ok(());
    }
    let now = SystemClock.now();
    let facts = vec![(MARK.to_owned(), DONE.to_vec())];
    let recovered = recover(store, group, facts, move |state| hold(state, now))
        .await
        .map_err(|source| Error::new(ErrorKind::FailedPrecondition, "recover the site").with_source(source))?;
    tracing::warn!(epoch = recovered.epoch, kept = recovered.kept_index, "the site was recovered; dispatch is held");
    Ok(())
}

/// Holds dispatch until the robots of all nodes of the site have reported.
fn hold(state: &mut StateTransaction<'_>, since: Timestamp) -> Result<(), fleet_store::Error> {
    let nodes = members::nodes(state)?.into_iter().filter(|node| node.standing != NodeStanding::Removed);
    let mut awaited: Vec<NodeId> = nodes.map(|node| node.id).collect();
    awaited.sort_unstable();
    let mut site = jobs::site(state)?;
    site.hold = Some(Hold { awaited, since });
    state.put(&SITE, &(), &site)?;
    outdate_keyrings(state)
}

/// Raises the generation of the gossip keys above all of the lost group's. Returning nodes may have keys that it made
/// after this copy was written; they must accept these as newer.
fn outdate_keyrings(state: &mut StateTransaction<'_>) -> Result<(), fleet_store::Error> {
    let mut keyring = members::keyring(state)?;
    if keyring.keys.is_empty() {
        return Ok(());
    }
    keyring.generation = (keyring.generation / GENERATIONS_PER_EPOCH + 1) * GENERATIONS_PER_EPOCH;
    state.put(&KEYRING, &(), &keyring)
}

#[cfg(test)]
mod tests {
    use fleet_members::recovery::ask;
    use fleet_model::fsm;
    use fleet_model::fsm::EntryPosition;
    use fleet_model::members::record::{GossipKey, Keyring, NodeRecord};
    use fleet_model::members::tables::NODES;
    use fleet_store::Payload;

    use super::*;
    use crate::daemon::identity::trust_tests::profile;

    const GROUP: GroupId = GroupId::from_bytes([3; 16]);

    fn node(byte: u8, standing: NodeStanding) -> NodeRecord {
        let profile = profile(&format!("node-{byte}"));
        NodeRecord { id: NodeId::from_bytes([byte; 16]), profile, standing, joined_at: Timestamp(1), certificate: None }
    }

    #[tokio::test]
    async fn hold_awaits_every_remaining_node() {
        let store = Store::in_memory().unwrap();
        let held = store.apply(GROUP, |state| {
            for row in [node(1, NodeStanding::Active), node(2, NodeStanding::Removed), node(3, NodeStanding::Active)] {
                state.put(&NODES, &row.id, &row)?;
            }
            hold(state, Timestamp(5))?;
            // A command on the state requires the form that applying leaves.
            fsm::apply(state, EntryPosition { epoch: 2, term: 1, index: 1 }, &[]).map(drop)
        });
        held.wait().unwrap();
        let site = jobs::site(&store.reader(GROUP).unwrap()).unwrap();
        let awaited = [1, 3].map(|byte| NodeId::from_bytes([byte; 16])).to_vec();
        assert_eq!(site.hold, Some(Hold { awaited, since: Timestamp(5) }), "its own robot is awaited too");
    }

    #[tokio::test]
    async fn recovered_group_has_newer_gossip_keys() {
        let store = Store::in_memory().unwrap();
        let keyring = |generation| {
            let key = GossipKey { key_id: 1, key: Payload::from(vec![7; 32]) };
            Keyring { generation, keys: vec![key] }
        };
        for (before, after) in [(3, 1 << 32), (1 << 32, 2 << 32), ((1 << 32) + 5, 2 << 32)] {
            let held = store.apply(GROUP, move |state| {
                state.put(&KEYRING, &(), &keyring(before))?;
                hold(state, Timestamp(5))
            });
            held.wait().unwrap();
            assert_eq!(members::keyring(&store.reader(GROUP).unwrap()).unwrap(), keyring(after));
        }
    }

    #[tokio::test]
    async fn recovery_needs_the_mark_and_a_failure_keeps_it() {
        let store = Store::in_memory().unwrap();
        found_anew(&store, GROUP).await.unwrap();
        ask(&store).await.unwrap();
        let refused = found_anew(&store, GROUP).await.unwrap_err();
        assert_eq!(refused.kind, ErrorKind::FailedPrecondition);
        assert_eq!(store.meta(MARK).unwrap().as_deref(), Some(ASKED));
    }
}
