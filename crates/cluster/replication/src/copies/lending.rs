//! The leader's side of reads from nodes without a copy. A query needs several round trips that must all see the same
//! state, so the leader keeps that state open for a moment.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::BootInstant;
use fleet_core::Clock;
use fleet_store::{Lookup, RawRow, StateReader, Store};
use serde::{Deserialize, Serialize};

use crate::consensus::StoredError;
use crate::member::Member;
use crate::snapshot;

/// How long a state stays open after its last use. The database cannot reuse its pages until then.
const OPEN_FOR: Duration = Duration::from_millis(500);
/// Most open states.
const OPEN_MAX: usize = 1_024;
/// Once a response has this many bytes, the remaining lookups are left for the next request.
const RESPONSE_BYTES: usize = 1024 * 1024;

/// The rows for the lookups of a request, in their order. Later lookups are left out if the response is large.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Answers {
    /// The applied index of the state from which the rows come.
    pub(crate) index: u64,
    pub(crate) rows: Vec<Vec<RawRow>>,
}

/// The states that other nodes are reading, by their applied index, each with the time at which it is closed.
#[derive(Debug, Default)]
pub(crate) struct LentStates(BTreeMap<u64, (StateReader, BootInstant)>);

impl LentStates {
    pub(crate) fn close_unused(&mut self, now: BootInstant) {
        self.0.retain(|_, (_, until)| *until > now);
    }
}

/// Answers `lookups` from the state at `index` if that is still open, and otherwise from the current state.
pub(crate) fn answer(
    member: &Member,
    store: &Store,
    index: Option<u64>,
    lookups: &[Lookup],
) -> Result<Answers, StoredError> {
    let open = index.and_then(|index| Some(member.lent.lock().0.get(&index)?.0.clone()));
    let state = open.map_or_else(|| store.reader(member.group), Ok)?;
    let index = snapshot::applied_to(&state)?.last.map_or(0, |last| last.index);

    let mut rows = Vec::new();
    let mut bytes = 0;
    for lookup in lookups {
        let found = lookup.answer(&state)?;
        bytes += found.iter().map(|(key, record)| key.len() + record.len()).sum::<usize>();
        rows.push(found);
        if bytes >= RESPONSE_BYTES {
            break;
        }
    }

    let now = member.clock.boot_now();
    let mut lent = member.lent.lock();
    lent.close_unused(now);
    if lent.0.len() >= OPEN_MAX {
        lent.0.pop_first();
    }
    lent.0.insert(index, (state, now.saturating_add(OPEN_FOR * member.patience())));
    Ok(Answers { index, rows })
}
