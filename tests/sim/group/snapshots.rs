//! Snapshots of the state, created and installed by the production store.

use std::sync::Arc;

use fleet_core::NodeId;
use fleet_model::moves::tables::ARRIVALS;
use fleet_store::{SnapshotSource, StateChunk};

use super::{GroupPart, Notice};
use crate::applying::applied_to;
use crate::bugs::PlantedBug;
use crate::consensus::{Input, Request, Snapshot};
use crate::message::{Fact, Situation, Step};

/// Length of a log from which applied entries are purged; small, so that this happens often.
const LOG_ENTRIES_MAX: u64 = 48;
/// Bytes of a piece of a snapshot; small, so that there are several.
const CHUNK_BYTES: usize = 2_048;

impl GroupPart {
    /// Purges the start of a long log.
    pub(super) fn purge(&mut self, step: &mut Step<'_>) {
        if self.consensus.purgeable(self.applied) > LOG_ENTRIES_MAX {
            step.fact(Fact::Seen(Situation::LogPurged));
            let snapshot = Arc::new(self.snapshot());
            self.take(step, Input::Purge(snapshot));
        }
    }

    /// A snapshot of the current state.
    fn snapshot(&self) -> Snapshot {
        let reader = self.reader();
        let mut chunks: Vec<StateChunk> = Vec::new();
        loop {
            let after = chunks.last().and_then(|chunk| chunk.rows.last()).map(|(key, _)| key.as_slice());
            let chunk = reader.chunk(after, CHUNK_BYTES).expect("the state can be read");
            if chunk.rows.is_empty() {
                break;
            }
            chunks.push(chunk);
        }
        let place = self.consensus.place_of(self.applied);
        Snapshot { place, members: self.consensus.members_at(self.applied), chunks }
    }

    pub(super) fn send_snapshot(&mut self, step: &mut Step<'_>, to: NodeId, term: u64) {
        let snapshot = Arc::new(self.snapshot());
        self.call_log(step, to, Request::Install { term, snapshot }, None);
    }

    /// Handles a snapshot of the leader that is on disk and replaces the state.
    pub(super) fn take_snapshot(&mut self, step: &mut Step<'_>, snapshot: &Snapshot) {
        let mut snapshot = snapshot.clone();
        if step.has(PlantedBug::SnapshotLacksArrivals) {
            let is_arrival = |key: &[u8]| key.first() == Some(&ARRIVALS.number());
            snapshot.chunks.iter_mut().for_each(|chunk| chunk.rows.retain(|(key, _)| !is_arrival(key)));
        }
        self.install(&snapshot);
        step.fact(Fact::Installed { node: self.node, place: snapshot.place });
        self.own_entry = None;
        // The results of open proposals are no longer known.
        let replies = self.under_way.take().map(|entry| entry.replies).unwrap_or_default();
        self.notices.extend(replies.into_iter().map(|reply| Notice::Proposed(reply, None)));
    }

    pub(super) fn install(&mut self, snapshot: &Snapshot) {
        for chunk in &snapshot.chunks {
            self.store.spool(self.id, chunk.clone()).wait().expect("a store in memory accepts a piece of a snapshot");
        }
        let installed = self.store.install_snapshot(self.id, SnapshotSource::Spool, applied_to(snapshot.place));
        installed.wait().expect("a store in memory accepts a snapshot");
        self.applied = snapshot.place.1;
        self.told_committed = self.told_committed.max(self.applied);
    }
}
