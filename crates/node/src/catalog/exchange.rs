//! How two replicas converge. The requester compares sums, then processes the parts that differ: it takes the rows it
//! lacks and sends the rows the other side lacks. Pure: the caller transports the messages and merges the rows.
//!
//! No state is kept between runs. Merged rows stay, so the next run continues where an interrupted one ended.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use fleet_core::{Error, ErrorKind};
use fleet_store::{CatalogEntry, CatalogKey, Payload};

use super::message::{Answer, Exchange, Request, pack, pack_sums, unpack, unpack_sums};
use super::replica::{EntryId, EntrySummary, Merge, Replica};
use super::row::{FILES_BYTES_MAX, Row};
use super::sums::{BITS_MAX, bits_for, part_of, short};

/// Most entry ids in one request.
const IDS_MAX: usize = 256;
/// Most parts in one request.
const PARTS_MAX: usize = 256;
/// Most hashes that one response requests.
const WANTED_MAX: usize = 1_024;
/// Most bytes of rows in one response, regardless of the limit of the requester.
const ROOM_BYTES_MAX: usize = 512 * 1024;

/// Loads a complete entry.
pub(super) type Load<'a> = &'a dyn Fn(&CatalogKey) -> Result<Option<CatalogEntry>, Error>;

/// The first request: are the replicas equal?
pub(super) fn compare(replica: &Replica) -> Request {
    Request::Compare { root: replica.sums().root(), bits: bits_for(replica.len()) }
}

/// The response to it.
pub(super) fn answer_compare(replica: &Replica, root: u128, bits: u8) -> Answer {
    if replica.sums().root() == root {
        return Answer::Same;
    }
    let bits = bits.max(bits_for(replica.len())).min(BITS_MAX);
    Answer::Differ { bits, sums: pack_sums(&replica.sums().of_parts(bits)) }
}

/// Remaining size of a message with rows. The first row always fits.
#[derive(Debug)]
struct ByteBudget {
    bytes: usize,
    file_bytes: usize,
    is_empty: bool,
}

impl ByteBudget {
    fn new(bytes: usize) -> Self {
        Self { bytes, file_bytes: FILES_BYTES_MAX, is_empty: true }
    }

    /// Whether the entry of `head` fits; if so, its size is subtracted.
    fn take(&mut self, head: &EntrySummary) -> bool {
        if !self.is_empty && (head.bytes > self.bytes || head.file_bytes() > self.file_bytes) {
            return false;
        }
        self.bytes = self.bytes.saturating_sub(head.bytes);
        self.file_bytes = self.file_bytes.saturating_sub(head.file_bytes());
        self.is_empty = false;
        true
    }
}

/// The requester's state of one exchange.
#[derive(Debug)]
pub(super) struct SyncRun {
    bits: u8,
    room_bytes: usize,
    /// Parts still to process.
    parts: VecDeque<u16>,
    /// Number of parts in the pending request.
    requested: usize,
    /// Keys of entries to send.
    send_queue: VecDeque<u64>,
    queued: BTreeSet<u64>,
    /// Rows of the other side that were rejected here. They are listed as present, so that they are not sent again.
    rejected: BTreeMap<u16, BTreeSet<EntryId>>,
}

/// Rows that this node does not accept yet, so sending them is useless.
pub(super) type DeferredRows = BTreeSet<EntryId>;

impl SyncRun {
    /// The exchange after [`Answer::Differ`], with about `room_bytes` of rows per message. Rows in `deferred` are
    /// skipped.
    ///
    /// # Errors
    /// `InvalidInput` if the sums do not match the request.
    pub(super) fn begin(
        replica: &Replica,
        bits: u8,
        sums: &Payload,
        room_bytes: usize,
        deferred: &DeferredRows,
    ) -> Result<Self, Error> {
        let (theirs, ours) = (unpack_sums(sums), replica.sums().of_parts(bits));
        if theirs.len() != ours.len() {
            return Err(Error::new(ErrorKind::InvalidInput, "compare catalogs: the response has other parts"));
        }
        let differ = |(part, (ours, theirs)): (u16, (&u64, &u64))| (ours != theirs).then_some(part);
        let parts = (0_u16..).zip(ours.iter().zip(&theirs)).filter_map(differ).collect();
        let mut run = Self {
            bits,
            room_bytes,
            parts,
            requested: 0,
            send_queue: VecDeque::new(),
            queued: BTreeSet::new(),
            rejected: BTreeMap::new(),
        };
        deferred.iter().for_each(|id| run.reject(*id));
        Ok(run)
    }

    /// Lists `id` as present from now on.
    fn reject(&mut self, id: EntryId) {
        let part = u16::try_from(part_of(id.0, self.bits)).unwrap_or_default();
        self.rejected.entry(part).or_default().insert(id);
    }

    /// The next request; `None` at the end.
    ///
    /// # Errors
    /// If an entry cannot be read.
    pub(super) fn next_request(&mut self, replica: &Replica, load: Load<'_>) -> Result<Option<Request>, Error> {
        let mut keys = Vec::new();
        let mut budget = ByteBudget::new(self.room_bytes);
        while let Some(hash) = self.send_queue.front().copied() {
            if let Some((key, head)) = replica.key_of(hash).and_then(|key| Some((key, replica.head(key)?))) {
                if !budget.take(head) {
                    break;
                }
                keys.push(key.clone());
            }
            self.send_queue.pop_front();
        }
        let rows = read(&keys, load)?;
        let mut parts: Vec<(u16, Payload)> = Vec::new();
        let mut ids = 0;
        for part in self.parts.iter().take(PARTS_MAX) {
            let ids_in = self.ids_in(replica, *part);
            if ids + ids_in.len() > IDS_MAX && !parts.is_empty() {
                break;
            }
            ids += ids_in.len();
            parts.push((*part, pack(ids_in.into_iter())));
        }
        self.requested = parts.len();
        if parts.is_empty() && rows.is_empty() {
            return Ok(None);
        }
        let room_bytes = u32::try_from(self.room_bytes).unwrap_or(u32::MAX);
        Ok(Some(Request::Exchange(Exchange { bits: self.bits, parts, rows, room_bytes })))
    }

    fn ids_in(&self, replica: &Replica, part: u16) -> Vec<EntryId> {
        let own = replica.part(part, self.bits).map(|(hash, _, head)| (hash, short(head.digest)));
        own.chain(self.rejected.get(&part).into_iter().flatten().copied()).collect()
    }

    /// Processes a response except for its rows.
    ///
    /// # Errors
    /// `InvalidInput` if it contains no row and completes no part, because the exchange would never end.
    pub(super) fn handle_response(&mut self, rows: usize, done: u16, wanted: Vec<u64>) -> Result<(), Error> {
        let done = usize::from(done).min(self.requested);
        if self.requested > 0 && done == 0 && rows == 0 {
            return Err(Error::new(ErrorKind::InvalidInput, "exchange catalog rows: the response is empty"));
        }
        for part in self.parts.drain(..done) {
            self.rejected.remove(&part);
        }
        for hash in wanted {
            self.queue_to_send(hash);
        }
        Ok(())
    }

    /// Processes the result of merging a response's rows.
    pub(super) fn merged(&mut self, merge: &Merge) {
        for id in &merge.rejected {
            self.reject(*id);
        }
        for hash in &merge.newer_here {
            self.queue_to_send(*hash);
        }
    }

    /// Sends each key at most once per run: a row rejected now would be rejected again.
    fn queue_to_send(&mut self, hash: u64) {
        if self.queued.insert(hash) {
            self.send_queue.push_back(hash);
        }
    }
}

/// The response to `requested`, whose rows are already merged. Does not request `deferred` rows.
///
/// # Errors
/// If an entry cannot be read.
pub(super) fn answer_exchange(
    replica: &Replica,
    requested: &Exchange,
    deferred: &DeferredRows,
    load: Load<'_>,
) -> Result<Answer, Error> {
    let mut budget = ByteBudget::new(usize::try_from(requested.room_bytes).unwrap_or(usize::MAX).min(ROOM_BYTES_MAX));
    let bits = requested.bits.min(BITS_MAX);
    let (mut keys, mut wanted, mut done) = (Vec::new(), Vec::new(), 0_u16);
    'parts: for (part, packed_ids) in requested.parts.iter().take(PARTS_MAX) {
        let theirs: BTreeSet<EntryId> = unpack(packed_ids).collect();
        for (hash, key, head) in replica.part(*part, bits) {
            if theirs.contains(&(hash, short(head.digest))) {
                continue;
            }
            if !budget.take(head) {
                break 'parts;
            }
            keys.push(key.clone());
        }
        let is_lacking = |id: &&EntryId| replica.key_of(id.0).is_none() && !deferred.contains(*id);
        let lacking = theirs.iter().filter(is_lacking);
        wanted.extend(lacking.map(|id| id.0));
        done += 1;
        if wanted.len() >= WANTED_MAX {
            break;
        }
    }
    Ok(Answer::Rows { rows: read(&keys, load)?, done, wanted })
}

/// The rows of `keys`, without those deleted in the meantime.
fn read(keys: &[CatalogKey], load: Load<'_>) -> Result<Vec<Row>, Error> {
    let mut rows = Vec::with_capacity(keys.len());
    for key in keys {
        if let Some(entry) = load(key)? {
            rows.push((key.clone(), entry));
        }
    }
    Ok(rows)
}
