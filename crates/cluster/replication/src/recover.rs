//! Founds a group again from one replica, after a majority was lost permanently.
//!
//! The new epoch starts with the state of this replica. Log entries that were not applied yet are kept, so that as
//! little as possible is lost. They end before the next change of the membership, because that would restore the lost
//! voters. This node becomes the only voter. Everything happens in one transaction. The log up to the state is deleted:
//! members of the new epoch start from a snapshot and never receive an entry with the old voters.
//!
//! Live members of the old epoch learn about the new one, give up their data, and join as new members.

use std::collections::BTreeSet;

use fleet_core::GroupId;
use fleet_core::encoding::CodecError;
use fleet_model::command::{Batch, Command};
use fleet_model::fsm;
use fleet_model::fsm::EntryPosition;
use fleet_store::{LogFact, Refounding, StateTransaction, Store};
use openraft::{EmptyNode, EntryPayload, Membership, StoredMembership, Vote};

use crate::consensus::{AppliedTo, Entry, VoterId};
use crate::error::Error;
use crate::{consensus, snapshot};

/// The result of a recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Recovered {
    /// The new epoch.
    pub epoch: u64,
    /// Index of the last entry whose effect is in the state.
    pub applied_index: u64,
    /// Index of the last entry that is kept. The group applies the entries after `applied_index` when it opens.
    pub kept_index: u64,
}

/// A fact about the node, by name, written in the same transaction.
pub type NodeFact = (String, Vec<u8>);

/// Founds `group` again in `store`, in the next epoch, with this node as the only voter. `prepare` changes the initial
/// state, for example to hold all assignments. The same transaction writes `facts`. The group must not be open.
pub async fn recover(
    store: &Store,
    group: GroupId,
    facts: Vec<NodeFact>,
    prepare: impl FnOnce(&mut StateTransaction<'_>) -> Result<(), fleet_store::Error> + Send + 'static,
) -> Result<Recovered, Error> {
    let operation = "found the group again";
    let damaged = |error: &dyn std::error::Error| Error::consensus(operation, error);
    let reader = store.reader(group).map_err(Error::store(operation))?;
    let AppliedTo { last, .. } = snapshot::applied_to(&reader).map_err(|error| damaged(&error))?;
    let is_excerpt = reader.is_excerpt().map_err(Error::store(operation))?;
    drop(reader);
    let Some(last) = last.filter(|_| !is_excerpt) else {
        return Err(Error::Refused("found the group again: this replica has no state"));
    };
    let epoch = stored_epoch(store, group)?.unwrap_or(1) + 1;
    let vote: Vote<VoterId> = match store.log_fact(group, LogFact::Vote).map_err(Error::store(operation))? {
        Some(bytes) => consensus::decode("vote", &bytes).map_err(|error| damaged(&error))?,
        None => Vote::default(),
    };
    let own = VoterId(store.node_id());
    // A state from a backup has no vote.
    let term = vote.leader_id.term.max(last.leader_id.term);
    let voters = Membership::new(vec![BTreeSet::from([own])], None);
    let to =
        AppliedTo { last: Some(last), membership: StoredMembership::<VoterId, EmptyNode>::new(Some(last), voters) };
    let kept_index = last_kept(store, group, last.index)?;
    let encode = |what, result: Result<Vec<u8>, CodecError>| result.map_err(|error| Error::consensus(what, &error));
    let refounding = Refounding {
        applied: encode(operation, consensus::encode("applied log id", &to))?,
        vote: encode(operation, consensus::encode("vote", &Vote::new(term + 1, own)))?,
        committed: encode(operation, consensus::encode("committed log id", &last))?,
        epoch: epoch.to_be_bytes().to_vec(),
        purged: encode(operation, consensus::encode("purged log id", &last))?,
        purge_through: last.index,
        truncate_from: kept_index + 1,
        facts,
    };
    store.refound(group, refounding, prepare).await.map_err(Error::store(operation))?;
    Ok(Recovered { epoch, applied_index: last.index, kept_index })
}

/// Founds `group` in `epoch` from a state that was installed from a backup, with this node as the only voter. `commands` are
/// applied to that state first; refused ones have no effect. The group must not be open.
pub async fn restore(store: &Store, group: GroupId, epoch: u64, commands: Vec<Command>) -> Result<(), Error> {
    let before = store.put_log_fact(group, LogFact::Epoch, epoch.saturating_sub(1).to_be_bytes().to_vec());
    before.await.map_err(Error::store("restore the group"))?;
    let position = EntryPosition { epoch, term: 0, index: 0 };
    recover(store, group, Vec::new(), move |state| fsm::apply(state, position, &commands).map(drop)).await.map(drop)
}

/// Gives up the local data of `group`, so that this node can join it in `epoch` as a new member. The same transaction
/// writes `facts`. The group must not be open. If the local epoch is not older than `epoch`, only `facts` are written.
pub async fn rejoin(store: &Store, group: GroupId, epoch: u64, facts: Vec<NodeFact>) -> Result<(), Error> {
    let operation = "give up the old epoch of the group";
    let (current, mut facts) = (stored_epoch(store, group)?.unwrap_or(1), facts);
    if current < epoch {
        let forgotten = store.forget_group(group, epoch.to_be_bytes().to_vec(), facts);
        return forgotten.await.map_err(Error::store(operation));
    }
    // Votes of the current epoch must never be lost.
    while let Some((name, value)) = facts.pop() {
        store.put_meta(name, value).await.map_err(Error::store(operation))?;
    }
    Ok(())
}

/// The commands of log entries that are not applied to the state, with the index of their entry. They may be committed.
/// The group must not be open.
pub fn unapplied(store: &Store, group: GroupId) -> Result<Vec<(u64, Command)>, Error> {
    let operation = "read the log of the group";
    let damaged = |error: &dyn std::error::Error| Error::consensus(operation, error);
    let reader = store.reader(group).map_err(Error::store(operation))?;
    let applied = snapshot::applied_to(&reader).map_err(|error| damaged(&error))?;
    let (mut next, mut commands) = (applied.last.map_or(0, |last| last.index + 1), Vec::new());
    loop {
        let rows = store.read_log(group, next..u64::MAX, 1024 * 1024).map_err(Error::store(operation))?;
        if rows.is_empty() {
            return Ok(commands);
        }
        for row in rows {
            let entry: Entry = consensus::decode("log entry", &row).map_err(|error| damaged(&error))?;
            next = entry.log_id.index + 1;
            if let EntryPayload::Normal(data) = entry.payload {
                let batch = Batch::decode(&data.0).map_err(|error| damaged(&error))?;
                commands.extend(batch.commands.into_iter().map(|command| (entry.log_id.index, command)));
            }
        }
    }
}

/// Index of the last entry after `applied` and before the next change of the membership.
fn last_kept(store: &Store, group: GroupId, applied: u64) -> Result<u64, Error> {
    let operation = "read the log of the group";
    let mut kept = applied;
    loop {
        let rows = store.read_log(group, kept + 1..u64::MAX, 1024 * 1024).map_err(Error::store(operation))?;
        if rows.is_empty() {
            return Ok(kept);
        }
        for row in rows {
            let entry: Entry =
                consensus::decode("log entry", &row).map_err(|error| Error::consensus(operation, &error))?;
            if entry.log_id.index != kept + 1 || matches!(entry.payload, EntryPayload::Membership(_)) {
                return Ok(kept);
            }
            kept += 1;
        }
    }
}

/// The stored epoch of `group`.
pub(crate) fn stored_epoch(store: &Store, group: GroupId) -> Result<Option<u64>, Error> {
    let operation = "read the group's epoch";
    let bytes = store.log_fact(group, LogFact::Epoch).map_err(Error::store(operation))?;
    bytes
        .map(|bytes| {
            let array = bytes.try_into().map_err(|_| Error::Refused("read the group's epoch: it is not 8 bytes"))?;
            Ok(u64::from_be_bytes(array))
        })
        .transpose()
}
