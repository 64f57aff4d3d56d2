//! openraft's state machine on the store. The deterministic `fsm` applies committed entries in a transaction of the
//! store's writer, which also updates the applied position.
//!
//! Invariant: the state is always an exact prefix of the log. An error ends the group; no entry is ever skipped. An
//! excerpt is no such state: entries only advance its applied position, and a snapshot replaces it.

use std::sync::Arc;

use fleet_core::GroupId;
use fleet_model::command::{Batch, Command};
use fleet_model::fsm::{Applied as CommandApplied, EntryPosition, Event};
use fleet_store::tables::EXCERPT;
use fleet_store::{SnapshotSource, StateRead, StateTransaction, Store};
use openraft::storage::{RaftStateMachine, Snapshot};
use openraft::{
    AnyError, EmptyNode, EntryPayload, ErrorSubject, ErrorVerb, OptionalSend, RaftSnapshotBuilder, StorageIOError,
    StoredMembership,
};
use serde::{Deserialize, Serialize};
use tokio::sync::broadcast;

use crate::consensus::{AppliedTo, Entry, EntryOutcome, LogId, StorageError, StoredError, TypeConfig, VoterId};
use crate::copies::holding::Holding;
use crate::copies::recent::Recent;
use crate::snapshot::{Meta, SnapshotData};
use crate::{consensus, snapshot};

/// Applies the commands of one entry. Deterministic. Only this function changes a state.
pub type ApplyCommands =
    fn(&mut StateTransaction<'_>, EntryPosition, &[Command]) -> Result<Vec<CommandApplied>, fleet_store::Error>;

/// The changes of one entry, for watchers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedEntry {
    /// Index of the entry.
    pub index: u64,
    /// The changes, in the order of the commands.
    pub events: Vec<Event>,
}

/// The state of one group.
#[derive(Clone, Debug)]
pub struct StateMachine {
    store: Store,
    group: GroupId,
    epoch: u64,
    apply_commands: ApplyCommands,
    watchers: broadcast::Sender<Arc<AppliedEntry>>,
    holding: Arc<Holding>,
}

impl StateMachine {
    /// The state of `group` in `store`, changed by `apply_commands`. `watchers` receives every entry.
    pub fn new(
        store: Store,
        group: GroupId,
        epoch: u64,
        apply_commands: ApplyCommands,
        watchers: broadcast::Sender<Arc<AppliedEntry>>,
    ) -> Self {
        Self { store, group, epoch, apply_commands, watchers, holding: Arc::default() }
    }

    /// Makes it keep `holding` current, starting with the stored state.
    pub(crate) fn reporting_to(self, holding: Arc<Holding>) -> Result<Self, StoredError> {
        holding.refresh(&self.store, self.group)?;
        *holding.recent.lock() = Recent::starting_after(self.current()?.last.map_or(0, |last| last.index));
        Ok(Self { holding, ..self })
    }

    fn current(&self) -> Result<AppliedTo, StoredError> {
        snapshot::applied_to(&self.store.reader(self.group)?)
    }
}

/// An `error` during `verb`.
fn state_error(verb: ErrorVerb, error: &(impl std::error::Error + 'static)) -> StorageError {
    StorageIOError::new(ErrorSubject::StateMachine, verb, AnyError::new(error)).into()
}

/// Applies `entries` in order. Returns their results and events.
fn apply_entries(
    state: &mut StateTransaction<'_>,
    entries: Vec<Entry>,
    epoch: u64,
    apply_commands: ApplyCommands,
    holding: &Holding,
) -> Result<Vec<(EntryOutcome, Vec<Event>)>, fleet_store::Error> {
    let damaged = |error: &dyn std::error::Error| fleet_store::Error::corrupt("log entry", error.to_string());
    let mut to: AppliedTo = match state.applied()? {
        Some(bytes) => consensus::decode("applied log id", &bytes).map_err(|error| damaged(&error))?,
        None => AppliedTo::default(),
    };
    let mark = state.get(&EXCERPT, &())?;
    let is_excerpt = mark.is_some();
    if is_excerpt {
        // The call that installed it may have been cancelled before it told the tasks.
        holding.excerpt.send_replace(mark);
    }

    let mut results = Vec::with_capacity(entries.len());
    for entry in entries {
        let index = entry.log_id.index;
        let mut applied = EntryOutcome { index, outcomes: Vec::new() };
        let mut events = Vec::new();
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Membership(membership) => {
                to.membership = StoredMembership::new(Some(entry.log_id), membership);
            }
            EntryPayload::Normal(_) if is_excerpt => {}
            EntryPayload::Normal(data) => {
                let batch = Batch::decode(&data.0).map_err(|error| damaged(&error))?;
                let position = EntryPosition { epoch, term: entry.log_id.leader_id.term, index };
                for changed in apply_commands(state, position, &batch.commands)? {
                    applied.outcomes.push(changed.outcome);
                    events.extend(changed.events);
                }
            }
        }
        for key in state.take_excerpt_changes() {
            holding.recent.lock().keys.push(index, key);
        }
        to.last = Some(entry.log_id);
        results.push((applied, events));
    }
    state.put_applied(&consensus::encode("applied log id", &to).map_err(|error| damaged(&error))?)?;
    Ok(results)
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership<VoterId, EmptyNode>), StorageError> {
        let current = self.current().map_err(|error| state_error(ErrorVerb::Read, &error));
        let AppliedTo { last, membership } = current?;
        Ok((last, membership))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<EntryOutcome>, StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        let Self { epoch, apply_commands, .. } = *self;
        let holding = Arc::clone(&self.holding);
        let last_news = holding.recent.lock().keys.end();
        let work =
            self.store.apply(self.group, move |state| apply_entries(state, entries, epoch, apply_commands, &holding));
        let results = work.await.map_err(|error| state_error(ErrorVerb::Write, &error))?;

        let mut recent = self.holding.recent.lock();
        if recent.keys.end() != last_news {
            self.holding.news.send_replace(());
        }
        let mut answers = Vec::with_capacity(results.len());
        for (applied, events) in results {
            if !events.is_empty() {
                let entry = Arc::new(AppliedEntry { index: applied.index, events });
                recent.entries.push(entry.index, Arc::clone(&entry));
                // There may be no watchers.
                let _ = self.watchers.send(entry);
            }
            answers.push(applied);
        }
        Ok(answers)
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<SnapshotData>, StorageError> {
        Ok(Box::new(SnapshotData::Incoming))
    }

    async fn install_snapshot(&mut self, meta: &Meta, snapshot: Box<SnapshotData>) -> Result<(), StorageError> {
        let to = AppliedTo { last: meta.last_log_id, membership: meta.last_membership.clone() };
        let applied =
            consensus::encode("applied log id", &to).map_err(|error| state_error(ErrorVerb::Write, &error))?;
        let index = meta.last_log_id.map_or(0, |last| last.index);
        *self.holding.recent.lock() = Recent::starting_after(index);

        let source: SnapshotSource = snapshot.into_source();
        let installed = self.store.install_snapshot(self.group, source, applied).await;
        installed.map_err(|error| state_error(ErrorVerb::Write, &error))?;
        self.holding.refresh(&self.store, self.group).map_err(|error| state_error(ErrorVerb::Read, &error))?;
        // There may be no watchers.
        let _ = self.watchers.send(Arc::new(AppliedEntry { index, events: vec![Event::StateReplaced] }));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<TypeConfig>>, StorageError> {
        let taken = snapshot::take(&self.store, self.group).map_err(|error| state_error(ErrorVerb::Read, &error))?;
        Ok(Some(taken).filter(|snapshot| snapshot.meta.last_log_id.is_some()))
    }
}

impl RaftSnapshotBuilder<TypeConfig> for StateMachine {
    async fn build_snapshot(&mut self) -> Result<Snapshot<TypeConfig>, StorageError> {
        snapshot::take(&self.store, self.group).map_err(|error| state_error(ErrorVerb::Read, &error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn watchers_hear_of_an_installed_snapshot() {
        let (watchers, mut applied) = broadcast::channel(4);
        let group = GroupId::from_bytes([1; 16]);
        let mut machine = StateMachine::new(Store::in_memory().unwrap(), group, 1, |_, _, _| Ok(Vec::new()), watchers);
        let taken = snapshot::take(&Store::in_memory().unwrap(), group).unwrap();
        machine.install_snapshot(&taken.meta, taken.snapshot).await.unwrap();
        assert_eq!(applied.try_recv().unwrap().events, [Event::StateReplaced]);
    }
}
