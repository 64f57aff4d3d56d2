//! The replicated state of one group as typed rows. The state machine writes them in a transaction; readers read them.
//!
//! One redb table, `state`, holds the state of all groups under `group ‖ table number ‖ key`. So a snapshot is one
//! range of rows and always complete, and a commit changes few pages. Transactions and readers see only one group.
//! Scans are in key order and have a limit.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Bound;
use std::sync::OnceLock;

use fleet_core::GroupId;
use redb::{ReadableTable, Table};

use crate::codec::Record;
use crate::fetched::{FetchedRows, Lookup};
use crate::key::StateKey;
use crate::open_file::StateView;
use crate::table::{GROUP_AND_NUMBER_BYTES, InExcerpt, StateTable, TableLayout};
use crate::tables::EXCERPT;
use crate::{Error, codec};

/// A row as stored: the key without group and table number, and the bytes of the record.
pub type RawRow = (Vec<u8>, Vec<u8>);
/// The redb table that holds the state rows, opened for writing.
pub(crate) type StateRows<'txn> = Table<'txn, &'static [u8], &'static [u8]>;

/// Number of the row with the applied position. No table may use it.
pub(crate) const APPLIED_NUMBER: u8 = 0;

fn applied_key(group: GroupId) -> Vec<u8> {
    let mut key = group.as_bytes().to_vec();
    key.push(APPLIED_NUMBER);
    key
}

/// A stored key from its table's number on.
fn without_group(key: &[u8]) -> &[u8] {
    key.get(GROUP_AND_NUMBER_BYTES - 1..).unwrap_or_default()
}

/// The smallest byte string that is greater than every string with this `prefix`; `None` if there is none.
pub(crate) fn end_of_prefix(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte != 0xff)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end)
}

/// Read access to the state of one group. A write transaction sees its own writes.
pub trait StateRead {
    /// The group.
    fn group(&self) -> GroupId;
    /// The bytes of one row.
    fn raw_get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error>;
    /// At most `limit` rows from `from` up to but not including `to`. With `backwards`, the last ones, greatest key
    /// first.
    fn raw_range(&self, from: Bound<&[u8]>, to: &[u8], limit: usize, backwards: bool) -> Result<Vec<RawRow>, Error>;

    /// Fails if the rows of `table` whose stored keys begin with `key` are missing only because this is an excerpt.
    fn check_held(&self, table: &TableLayout, key: &[u8]) -> Result<(), Error>;

    /// The applied position, as written by [`StateTransaction::put_applied`].
    fn applied(&self) -> Result<Option<Vec<u8>>, Error> {
        self.raw_get(&applied_key(self.group()))
    }

    /// The record under `key`.
    fn get<K: StateKey, V: Record>(&self, table: &StateTable<K, V>, key: &K) -> Result<Option<V>, Error> {
        let key = table.locate(self.group(), key);
        match self.raw_get(&key)? {
            Some(bytes) => codec::decode(&bytes).map(Some),
            None => self.check_held(table.layout(), &key).map(|()| None),
        }
    }

    /// At most `limit` rows whose keys start with `prefix` (the leading parts of the key's tuple, or `()` for all), in
    /// key order, after the key `after` if it is given.
    fn scan<K: StateKey, V: Record>(
        &self,
        table: &StateTable<K, V>,
        prefix: &impl StateKey,
        after: Option<&K>,
        limit: usize,
    ) -> Result<Vec<(K, V)>, Error> {
        let start = table.locate(self.group(), prefix);
        let end = end_of_prefix(&start).unwrap_or_default();
        let after = after.map(|key| table.locate(self.group(), key));
        let from = match &after {
            Some(key) if *key >= start => Bound::Excluded(key.as_slice()),
            _ => Bound::Included(start.as_slice()),
        };
        self.check_held(table.layout(), start_of(from))?;
        self.raw_range(from, &end, limit, false)?.iter().map(|row| table.decode_row(row)).collect()
    }

    /// At most `limit` rows with `from <= key < to`, in key order. The bounds may be leading parts of the key's tuple.
    fn range<K: StateKey, V: Record>(
        &self,
        table: &StateTable<K, V>,
        from: &impl StateKey,
        to: &impl StateKey,
        limit: usize,
    ) -> Result<Vec<(K, V)>, Error> {
        let start = table.locate(self.group(), from);
        let end = table.locate(self.group(), to);
        self.check_held(table.layout(), &start)?;

        let rows = self.raw_range(Bound::Included(&start), &end, limit, false)?;
        rows.iter().map(|row| table.decode_row(row)).collect()
    }

    /// At most `limit` rows with `from <= key < to`, greatest key first. The bounds may be leading parts of the key's tuple.
    fn range_back<K: StateKey, V: Record>(
        &self,
        table: &StateTable<K, V>,
        from: &impl StateKey,
        to: &impl StateKey,
        limit: usize,
    ) -> Result<Vec<(K, V)>, Error> {
        let start = table.locate(self.group(), from);
        let end = table.locate(self.group(), to);
        self.check_held(table.layout(), &start)?;

        let rows = self.raw_range(Bound::Included(&start), &end, limit, true)?;
        rows.iter().map(|row| table.decode_row(row)).collect()
    }

    /// The row with the greatest key that starts with `prefix`.
    fn last<K: StateKey, V: Record>(
        &self,
        table: &StateTable<K, V>,
        prefix: &impl StateKey,
    ) -> Result<Option<(K, V)>, Error> {
        let start = table.locate(self.group(), prefix);
        let end = end_of_prefix(&start).unwrap_or_default();
        self.check_held(table.layout(), &start)?;
        self.raw_range(Bound::Included(&start), &end, 1, true)?.first().map(|row| table.decode_row(row)).transpose()
    }
}

fn read_row(rows: &impl ReadableTable<&'static [u8], &'static [u8]>, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
    let found = rows.get(key).map_err(|error| Error::database("read a state row", error))?;
    Ok(found.map(|value| value.value().to_vec()))
}

fn start_of(from: Bound<&[u8]>) -> &[u8] {
    match from {
        Bound::Included(key) | Bound::Excluded(key) => key,
        Bound::Unbounded => &[],
    }
}

fn read_range(
    rows: &impl ReadableTable<&'static [u8], &'static [u8]>,
    from: Bound<&[u8]>,
    to: &[u8],
    limit: usize,
    backwards: bool,
) -> Result<Vec<RawRow>, Error> {
    let fail = |error| Error::database("read a range of state rows", error);
    if start_of(from) >= to {
        return Ok(Vec::new());
    }
    let range = rows.range((from, Bound::Excluded(to))).map_err(fail)?;
    let take = |row: Result<_, redb::StorageError>| -> Result<RawRow, Error> {
        let (key, value): (redb::AccessGuard<'_, &'static [u8]>, redb::AccessGuard<'_, &'static [u8]>) =
            row.map_err(fail)?;
        Ok((key.value().to_vec(), value.value().to_vec()))
    };
    if backwards { range.rev().take(limit).map(take).collect() } else { range.take(limit).map(take).collect() }
}

/// The state of one group, open for writing. Only the store's writer creates it, inside an `apply` operation.
pub struct StateTransaction<'txn> {
    group: GroupId,
    rows: StateRows<'txn>,
    excerpt_changes: BTreeSet<Vec<u8>>,
}

impl fmt::Debug for StateTransaction<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StateTransaction").field("group", &self.group).finish_non_exhaustive()
    }
}

impl fmt::Debug for StateReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StateReader").field("group", &self.group).finish_non_exhaustive()
    }
}

impl<'txn> StateTransaction<'txn> {
    pub(crate) fn new(group: GroupId, rows: StateRows<'txn>) -> Self {
        Self { group, rows, excerpt_changes: BTreeSet::new() }
    }

    /// The keys of the rows of an excerpt that have changed since the last call.
    pub fn take_excerpt_changes(&mut self) -> BTreeSet<Vec<u8>> {
        std::mem::take(&mut self.excerpt_changes)
    }

    fn note_change(&mut self, table: &TableLayout, key: &[u8]) {
        let is_sent_alone = table.excerpt != InExcerpt::WithOthers && table.number != EXCERPT.number();
        if is_sent_alone && table.is_in_excerpt(key) {
            self.excerpt_changes.insert(without_group(key).to_vec());
        }
    }

    /// The same open rows, for `group`.
    pub(crate) fn into_group(self, group: GroupId) -> Self {
        Self { group, ..self }
    }

    /// Writes `record` under `key`, replacing an existing one.
    pub fn put<K: StateKey, V: Record>(&mut self, table: &StateTable<K, V>, key: &K, record: &V) -> Result<(), Error> {
        let bytes = codec::encode(record)?;
        let key = table.locate(self.group, key);
        let replaced = self.rows.insert(&*key, &*bytes).map_err(|error| Error::database("write a state row", error))?;
        if replaced.is_none_or(|replaced| replaced.value() != bytes) {
            self.note_change(table.layout(), &key);
        }
        Ok(())
    }

    /// Writes the applied position. Always in the same transaction as the state itself.
    pub fn put_applied(&mut self, applied: &[u8]) -> Result<(), Error> {
        self.put_raw(&[APPLIED_NUMBER], applied)
    }

    /// Writes a row of a snapshot.
    pub(crate) fn put_raw(&mut self, key: &[u8], value: &[u8]) -> Result<(), Error> {
        let key = [self.group.as_bytes().as_slice(), key].concat();
        self.rows.insert(key.as_slice(), value).map_err(|error| Error::database("write a state row", error))?;
        Ok(())
    }

    /// Removes every row of the group.
    pub(crate) fn clear(&mut self) -> Result<(), Error> {
        let start = self.group.as_bytes().to_vec();
        let end = end_of_prefix(&start).unwrap_or_default();
        self.rows
            .retain_in(start.as_slice()..end.as_slice(), |_, _| false)
            .map_err(|error| Error::database("clear the state", error))
    }

    /// Removes a row of an excerpt.
    pub(crate) fn remove_raw(&mut self, key: &[u8]) -> Result<(), Error> {
        let key = [self.group.as_bytes().as_slice(), key].concat();
        self.rows.remove(key.as_slice()).map_err(|error| Error::database("remove a state row", error))?;
        Ok(())
    }

    /// Removes the row under `key`. Returns whether it existed.
    pub fn remove<K: StateKey, V: Record>(&mut self, table: &StateTable<K, V>, key: &K) -> Result<bool, Error> {
        Ok(self.remove_stored(table.layout(), &table.locate(self.group, key), |_| ())?.is_some())
    }

    /// Removes the record under `key` and returns it.
    pub fn take<K: StateKey, V: Record>(&mut self, table: &StateTable<K, V>, key: &K) -> Result<Option<V>, Error> {
        self.remove_stored(table.layout(), &table.locate(self.group, key), codec::decode)?.transpose()
    }

    fn remove_stored<T>(&mut self, table: &TableLayout, key: &[u8], read: fn(&[u8]) -> T) -> Result<Option<T>, Error> {
        let removed = self.rows.remove(key).map_err(|error| Error::database("remove a state row", error))?;
        let removed = removed.map(|bytes| read(bytes.value()));
        if removed.is_some() {
            self.note_change(table, key);
        }
        Ok(removed)
    }
}

impl StateRead for StateTransaction<'_> {
    fn group(&self) -> GroupId {
        self.group
    }

    fn raw_get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        read_row(&self.rows, key)
    }

    fn raw_range(&self, from: Bound<&[u8]>, to: &[u8], limit: usize, backwards: bool) -> Result<Vec<RawRow>, Error> {
        read_range(&self.rows, from, to, limit, backwards)
    }

    /// Commands are applied only to a whole state.
    fn check_held(&self, _table: &TableLayout, _key: &[u8]) -> Result<(), Error> {
        Ok(())
    }
}

/// The state of one group as of one commit. Drop it soon: the file keeps the pages of that commit until then.
#[derive(Clone)]
pub struct StateReader {
    group: GroupId,
    rows: ReadRows,
    is_excerpt: OnceLock<bool>,
}

#[derive(Clone)]
enum ReadRows {
    Stored(StateView),
    Fetched(FetchedRows),
}

impl StateReader {
    pub(crate) fn new(group: GroupId, rows: StateView) -> Self {
        Self { group, rows: ReadRows::Stored(rows), is_excerpt: OnceLock::new() }
    }

    /// A reader of `rows` from another node. See [`FetchedRows::take_open`].
    pub fn of_fetched(group: GroupId, rows: FetchedRows) -> Self {
        Self { group, rows: ReadRows::Fetched(rows), is_excerpt: OnceLock::from(false) }
    }

    /// Whether this is only the excerpt of a node without a copy.
    pub fn is_excerpt(&self) -> Result<bool, Error> {
        if let Some(is_excerpt) = self.is_excerpt.get() {
            return Ok(*is_excerpt);
        }
        let is_marked = self.raw_get(&EXCERPT.locate(self.group, &()))?.is_some();
        Ok(*self.is_excerpt.get_or_init(|| is_marked))
    }
}

impl StateRead for StateReader {
    fn group(&self) -> GroupId {
        self.group
    }

    fn raw_get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        match &self.rows {
            ReadRows::Stored(rows) => read_row(&**rows, key),
            ReadRows::Fetched(rows) => Ok(rows.look_up(Lookup::row(key)).pop().map(|(_, record)| record)),
        }
    }

    fn raw_range(&self, from: Bound<&[u8]>, to: &[u8], limit: usize, backwards: bool) -> Result<Vec<RawRow>, Error> {
        match &self.rows {
            ReadRows::Stored(rows) => read_range(&**rows, from, to, limit, backwards),
            ReadRows::Fetched(rows) => Ok(rows.look_up(Lookup::range(from, to, limit, backwards))),
        }
    }

    fn check_held(&self, table: &TableLayout, key: &[u8]) -> Result<(), Error> {
        if table.is_in_excerpt(key) || !self.is_excerpt()? {
            return Ok(());
        }
        tracing::warn!(table = table.number, "a query needs a table that this node has no copy of");
        Err(Error::NoCopy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Store;

    const NUMBERS: StateTable<(u8, u64), u32> = StateTable::new(200, "numbers", InExcerpt::No);

    impl Record for u32 {
        const NAME: &'static str = "number";
    }

    fn group(byte: u8) -> GroupId {
        GroupId::from_bytes([byte; 16])
    }

    #[test]
    fn scans_are_in_key_order_within_the_group() {
        let store = Store::in_memory().unwrap();
        for byte in [1, 2] {
            let fill = store.apply(group(byte), |state| {
                for key in [(1, 9), (2, 1), (1, 3), (255, u64::MAX)] {
                    state.put(&NUMBERS, &key, &7)?;
                }
                Ok(state.scan(&NUMBERS, &(), None, 10)?.len())
            });
            assert_eq!(fill.wait().unwrap(), 4, "a transaction sees its own writes, of its group only");
        }
        let reader = store.reader(group(1)).unwrap();
        let keys = |rows: Vec<((u8, u64), u32)>| rows.into_iter().map(|(key, _)| key).collect::<Vec<_>>();
        assert_eq!(keys(reader.scan(&NUMBERS, &1_u8, None, 10).unwrap()), [(1, 3), (1, 9)]);
        assert_eq!(keys(reader.scan(&NUMBERS, &(), Some(&(1, 9)), 10).unwrap()), [(2, 1), (255, u64::MAX)]);
        assert_eq!(keys(reader.scan(&NUMBERS, &255_u8, None, 10).unwrap()), [(255, u64::MAX)]);
        assert_eq!(keys(reader.range(&NUMBERS, &(1_u8, 4_u64), &(2_u8, 2_u64), 10).unwrap()), [(1, 9), (2, 1)]);
        assert_eq!(reader.last(&NUMBERS, &1_u8).unwrap().unwrap().0, (1, 9));
        assert_eq!(reader.last(&NUMBERS, &3_u8).unwrap(), None);
    }

    #[test]
    fn end_of_a_prefix_is_after_all_its_keys() {
        assert_eq!(end_of_prefix(&[1, 0xff]), Some(vec![2]));
        assert_eq!(end_of_prefix(&[0xff]), None);
    }
}
