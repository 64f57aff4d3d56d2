//! The part of the state that a node without a copy keeps: what it needs to check callers, run services and watch triggers,
//! also while it is cut off. It has nothing about jobs.
//!
//! The declaration of each table says which of its rows belong to the excerpt. They are the same rows as in a whole state, so the
//! same queries read them. One further row marks an excerpt, and a query for anything else then fails instead of finding nothing.

use std::collections::BTreeSet;
use std::ops::Bound;

use fleet_core::GroupId;
use serde::{Deserialize, Serialize};

use crate::pending::Pending;
use crate::snapshot::StateChunk;
use crate::table::{InExcerpt, TableLayout};
use crate::tables::{EXCERPT, ExcerptMark};
use crate::transaction::{StateRead, StateReader, end_of_prefix};
use crate::writer::Urgency;
use crate::{Error, Store, snapshot};

/// Rows per read of a piece.
const ROWS_PER_STEP: usize = 16;

/// What brings an excerpt up to date.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExcerptUpdate {
    /// The lowest index of an excerpt for which `rows` are sufficient.
    pub since: u64,
    /// The new mark.
    pub mark: ExcerptMark,
    /// The rows that may have changed.
    pub rows: Vec<ChangedRow>,
}

/// A key that starts with its table's number, and its record. A removed row has none.
pub type ChangedRow = (Vec<u8>, Option<Vec<u8>>);

/// The beginning of the keys of `table` that an excerpt has, from the table's number on.
fn excerpt_prefix(table: &TableLayout) -> Option<Vec<u8>> {
    match table.excerpt {
        InExcerpt::No => None,
        InExcerpt::Whole | InExcerpt::WithOthers => Some(vec![table.number]),
        InExcerpt::Prefix(prefix) => Some([&[table.number], prefix].concat()),
    }
}

impl StateReader {
    /// Like [`Self::chunk`], with only the rows of `tables` that an excerpt has.
    pub fn excerpt_chunk(
        &self,
        tables: &[TableLayout],
        after: Option<&[u8]>,
        bytes_max: usize,
    ) -> Result<StateChunk, Error> {
        let prefixes: BTreeSet<Vec<u8>> = tables.iter().filter_map(excerpt_prefix).collect();

        let group_bytes = self.group().as_bytes().len();
        let mut last = self.stored_key(after.unwrap_or_default());
        let mut chunk = StateChunk::default();
        let mut bytes = 0;
        for prefix in prefixes {
            let start = self.stored_key(&prefix);
            let end = end_of_prefix(&start).unwrap_or_default();
            while bytes < bytes_max {
                let from = if last < start { Bound::Included(&*start) } else { Bound::Excluded(&*last) };
                let rows = self.raw_range(from, &end, ROWS_PER_STEP, false)?;
                let Some((key, _)) = rows.last() else { break };
                last.clone_from(key);

                for (mut key, record) in rows {
                    bytes += key.len() + record.len();
                    chunk.rows.push((key.split_off(group_bytes), record));
                }
            }
        }
        Ok(chunk)
    }

    /// The rows for an update after changes of `keys`. `None` if they have more than `bytes_max`.
    pub fn changed_rows(
        &self,
        tables: &[TableLayout],
        keys: BTreeSet<Vec<u8>>,
        bytes_max: usize,
    ) -> Result<Option<Vec<ChangedRow>>, Error> {
        let companions = tables.iter().filter(|table| table.excerpt == InExcerpt::WithOthers);

        let mut rows = Vec::new();
        let mut bytes = 0;
        for key in keys.into_iter().chain(companions.filter_map(excerpt_prefix)) {
            let record = self.raw_get(&self.stored_key(&key))?;
            bytes += key.len() + record.as_ref().map_or(0, Vec::len);
            if bytes > bytes_max {
                return Ok(None);
            }
            rows.push((key, record));
        }
        Ok(Some(rows))
    }

    fn stored_key(&self, key: &[u8]) -> Vec<u8> {
        [self.group().as_bytes().as_slice(), key].concat()
    }
}

impl Store {
    /// Replaces the state of `group` by the spooled excerpt with `mark`, unless the state is newer. `index_of` reads the
    /// applied position. That position stays, because it belongs to the node's own log.
    pub fn install_excerpt(
        &self,
        group: GroupId,
        mark: ExcerptMark,
        index_of: fn(&[u8]) -> Result<Option<u64>, Error>,
    ) -> Pending<()> {
        self.submit("install an excerpt", Urgency::Synced, 0, move |tables| {
            let state = tables.state(group)?;
            let applied = state.applied()?;
            let copy_index = applied.as_deref().map(index_of).transpose()?.flatten();
            let excerpt_index = state.get(&EXCERPT, &())?.map(|own| own.index);
            if copy_index.max(excerpt_index) > Some(mark.index) {
                return snapshot::clear(tables, group);
            }

            state.clear()?;
            if let Some(applied) = applied {
                state.put_applied(&applied)?;
            }
            state.put(&EXCERPT, &(), &mark)?;
            snapshot::install_spool(tables, group)
        })
    }

    /// Applies `update` to the excerpt of `group`. It has no effect on a whole state, or on an excerpt that it does not fit.
    pub fn update_excerpt(&self, group: GroupId, update: ExcerptUpdate) -> Pending<()> {
        self.apply(group, move |state| {
            let fitting = update.since..update.mark.index;
            if !state.get(&EXCERPT, &())?.is_some_and(|own| fitting.contains(&own.index)) {
                return Ok(());
            }

            for (key, record) in &update.rows {
                match record {
                    Some(record) => state.put_raw(key, record)?,
                    None => state.remove_raw(key)?,
                }
            }
            state.put(&EXCERPT, &(), &update.mark)
        })
    }
}
