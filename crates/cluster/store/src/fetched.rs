//! Lets the ordinary queries read the state of another node, without waiting inside a query.
//!
//! A query runs on the rows that were fetched so far. A lookup that has no answer yet finds nothing, and is noted. The caller
//! then discards the result, fetches all noted lookups at once, and runs the query again. So the number of round trips is the
//! depth of the query, not the number of its rows.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::transaction::{RawRow, StateRead};
use crate::{Error, StateReader};

/// At most `limit` rows with `from <= key < to`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Lookup {
    from: Vec<u8>,
    to: Vec<u8>,
    limit: usize,
    backwards: bool,
}

impl Lookup {
    pub(crate) fn row(key: &[u8]) -> Self {
        Self::range(Bound::Included(key), &successor(key), 1, false)
    }

    pub(crate) fn range(from: Bound<&[u8]>, to: &[u8], limit: usize, backwards: bool) -> Self {
        let from = match from {
            Bound::Included(key) => key.to_vec(),
            Bound::Excluded(key) => successor(key),
            Bound::Unbounded => Vec::new(),
        };
        Self { from, to: to.to_vec(), limit, backwards }
    }

    /// Its rows in `state`, which must be whole.
    pub fn answer(&self, state: &StateReader) -> Result<Vec<RawRow>, Error> {
        if state.is_excerpt()? {
            return Err(Error::NoCopy);
        }
        state.raw_range(Bound::Included(&self.from), &self.to, self.limit, self.backwards)
    }
}

/// The smallest key after `key`.
fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

/// Rows from one state of another node. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct FetchedRows(Arc<Mutex<Lookups>>);

#[derive(Debug, Default)]
struct Lookups {
    answered: BTreeMap<Lookup, Vec<RawRow>>,
    open: BTreeSet<Lookup>,
}

impl FetchedRows {
    /// The lookups without an answer since the last call. The result of a query counts only if there are none.
    pub fn take_open(&self) -> Vec<Lookup> {
        std::mem::take(&mut self.0.lock().open).into_iter().collect()
    }

    /// Adds answers.
    pub fn extend(&self, answers: impl IntoIterator<Item = (Lookup, Vec<RawRow>)>) {
        self.0.lock().answered.extend(answers);
    }

    pub(crate) fn look_up(&self, lookup: Lookup) -> Vec<RawRow> {
        let mut lookups = self.0.lock();
        if let Some(rows) = lookups.answered.get(&lookup) {
            return rows.clone();
        }
        lookups.open.insert(lookup);
        Vec::new()
    }
}
