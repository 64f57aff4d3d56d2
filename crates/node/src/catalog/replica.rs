//! A replica of the catalog without the files, and all decisions about it. Pure: a plan returns a change, and
//! [`Replica::apply`] applies it after it was stored.
//!
//! The entry with the greatest rank of a key stays. A deletion is an entry too, so no node needs to track which node
//! received what. `catalog` explains why this suffices.

mod admission;
mod write;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::limits::{
    CATALOG_BYTES_MAX, CATALOG_CLOCK_AHEAD_MAX, CATALOG_DELETION_RETENTION, CATALOG_DELETIONS_MAX, CATALOG_ENTRIES_MAX,
    CATALOG_ENTRY_BYTES_MAX,
};
use fleet_core::{Digest, Error, NodeId, SiteName, Timestamp, WorkflowName};
use fleet_store::{CatalogChange, CatalogContent, CatalogEntry, CatalogKey, CatalogStamp, CatalogTime};

pub(super) use self::admission::{Admission, Claim};
use super::held_back::HeldChange;
use super::row::{Row, hash_of, measure};
use super::signatures::{is_adopted, is_of_team, is_recent, signers};
use super::sums::{Sums, bounds, short};

/// Most deletions removed in one step.
const REMOVED_MAX: usize = 1_000;
/// Largest entry without a workflow file, bytes with its key: a name or serial number, a certificate and a signature.
const SMALL_ENTRY_BYTES_MAX: usize = 4 * 1024;
/// The beginning of 2025; every correct clock shows a later time. An earlier stamp comes from a clock that started at
/// 1970, so it does not reveal the age of the entry.
const VALID_CLOCKS_FROM: Timestamp = Timestamp(1_735_689_600_000);

/// The in-memory part of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct EntrySummary {
    pub(super) stamp: CatalogStamp,
    /// Digest of key and entry.
    pub(super) digest: u128,
    /// Bytes of key and entry.
    pub(super) bytes: usize,
    pub(super) kind: Kind,
    /// The sites that have signed a workflow.
    pub(super) signers: Vec<SiteName>,
    /// Whether the signature comes from an adoption.
    pub(super) is_adopted: bool,
    /// Whether a caller with a scope has deployed the workflow.
    pub(super) is_of_team: bool,
    /// Whether a release after 0.5.0 has first deployed it.
    pub(super) is_recent: bool,
}

/// Content of an entry without the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Workflow { digest: Digest, file_bytes: u32 },
    Deleted { digest: Digest },
    Revocation,
}

impl EntrySummary {
    pub(super) fn of((key, entry): &Row) -> Result<Self, Error> {
        let (digest, bytes) = measure(key, entry)?;
        let kind = match &entry.content {
            CatalogContent::Workflow { digest, file_bytes, .. } => {
                Kind::Workflow { digest: *digest, file_bytes: *file_bytes }
            }
            CatalogContent::Deleted { digest } => Kind::Deleted { digest: *digest },
            CatalogContent::Revocation => Kind::Revocation,
        };
        Ok(Self {
            stamp: entry.stamp,
            digest,
            bytes,
            kind,
            signers: signers(&entry.content),
            is_adopted: is_adopted(&entry.content),
            is_of_team: is_of_team(&entry.content),
            is_recent: is_recent(&entry.content),
        })
    }

    /// Declared size of the file, bytes.
    pub(super) fn file_bytes(&self) -> usize {
        match self.kind {
            Kind::Workflow { file_bytes, .. } => file_bytes as usize,
            _ => 0,
        }
    }

    /// Whether `content` has the same signers, for the same reason.
    pub(super) fn is_signed_like(&self, content: &CatalogContent) -> bool {
        self.signers == signers(content) && self.is_adopted == is_adopted(content)
    }

    fn is_deletion(&self) -> bool {
        matches!(self.kind, Kind::Deleted { .. })
    }

    /// Whether it exceeds the size limit of its kind.
    fn is_too_large(&self) -> bool {
        let is_workflow = matches!(self.kind, Kind::Workflow { .. });
        self.bytes > if is_workflow { CATALOG_ENTRY_BYTES_MAX } else { SMALL_ENTRY_BYTES_MAX }
    }

    /// Rank among the entries of its key. The order is total, so all replicas keep the same entry.
    fn rank(&self) -> (CatalogStamp, u128) {
        (self.stamp, self.digest)
    }
}

/// Identifies an exact entry: hash of its key and short digest.
pub(super) type EntryId = (u64, u64);

/// Decision about a received row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MergeDecision {
    Accepted,
    /// This replica has a later entry.
    NewerHere,
    /// Its stamp is too far ahead of this node's clock.
    Ahead,
    /// Its correction counter is higher than possible.
    Implausible,
    NoRoom,
    /// A deletion that has expired, of an unknown key.
    Expired,
}

/// The result of merging received rows.
#[derive(Debug, Default)]
pub(super) struct Merge {
    pub(super) change: CatalogChange,
    /// Keys with a later entry in this replica.
    pub(super) newer_here: Vec<u64>,
    /// All rejected rows.
    pub(super) rejected: Vec<EntryId>,
    /// Rejected rows that would be rejected again, and until when.
    pub(super) deferred: Vec<(EntryId, Timestamp)>,
    /// The rows stamped too far ahead.
    pub(super) ahead: Vec<HeldChange>,
    /// Number of rows without space.
    pub(super) no_room: usize,
    /// Number of rows with an impossible correction counter.
    pub(super) implausible: usize,
    /// Workflows with concurrent deployments of different files; one file was discarded.
    pub(super) conflicts: Vec<WorkflowName>,
}

impl Merge {
    /// Records that row `id`, stamped `time`, was rejected at `now` for the reason `decision`.
    fn reject(&mut self, id: EntryId, decision: MergeDecision, time: CatalogTime, now: Timestamp) {
        self.rejected.push(id);
        let later = now.saturating_add(CATALOG_CLOCK_AHEAD_MAX);
        match decision {
            MergeDecision::Accepted => {}
            // The sender keeps its entry until it accepts the later one, which it may have to defer.
            MergeDecision::NewerHere => self.newer_here.push(id.0),
            MergeDecision::Ahead => self.deferred.push((id, time.at.saturating_sub(CATALOG_CLOCK_AHEAD_MAX))),
            MergeDecision::Implausible => {
                self.implausible += 1;
                self.deferred.push((id, later));
            }
            MergeDecision::NoRoom => {
                self.no_room += 1;
                self.deferred.push((id, later));
            }
            MergeDecision::Expired => self.deferred.push((id, later)),
        }
    }
}

/// Size of the catalog for its limits. Revocations do not count: a full catalog must not block revocations, nor many
/// revocations block workflows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct CatalogSize {
    /// Number of workflows.
    pub(super) entries: usize,
    /// Their size, bytes.
    pub(super) bytes: u64,
    deletions: usize,
}

impl CatalogSize {
    fn add(&mut self, head: &EntrySummary) {
        match head.kind {
            Kind::Workflow { .. } => {
                self.entries += 1;
                self.bytes += head.bytes as u64;
            }
            Kind::Deleted { .. } => self.deletions += 1,
            Kind::Revocation => {}
        }
    }

    fn subtract(&mut self, head: &EntrySummary) {
        match head.kind {
            Kind::Workflow { .. } => {
                self.entries -= 1;
                self.bytes -= head.bytes as u64;
            }
            Kind::Deleted { .. } => self.deletions -= 1,
            Kind::Revocation => {}
        }
    }

    /// The size after `head` replaces `here`.
    fn with(mut self, head: &EntrySummary, here: Option<&EntrySummary>) -> Self {
        here.into_iter().for_each(|here| self.subtract(here));
        self.add(head);
        self
    }

    /// Whether merging received rows may grow the replica to `next`. The limit is an eighth above the limit of new
    /// writes, because concurrent writes can exceed that one together, and twice the limit of deletions, because
    /// surplus deletions are removed step by step. A row that does not increase the size is always accepted, so space
    /// can be freed everywhere and deferred rows are accepted later.
    fn may_grow_to(&self, next: &Self) -> bool {
        next.entries <= self.entries.max(CATALOG_ENTRIES_MAX + CATALOG_ENTRIES_MAX / 8)
            && next.bytes <= self.bytes.max(CATALOG_BYTES_MAX + CATALOG_BYTES_MAX / 8)
            && next.deletions <= self.deletions.max(2 * CATALOG_DELETIONS_MAX)
    }
}

/// A replica.
#[derive(Clone, Debug)]
pub(super) struct Replica {
    node: NodeId,
    heads: BTreeMap<CatalogKey, EntrySummary>,
    by_hash: BTreeMap<u64, CatalogKey>,
    /// Deletions, the oldest first.
    deletions: BTreeSet<(CatalogTime, CatalogKey)>,
    sums: Sums,
    size: CatalogSize,
}

impl Replica {
    /// An empty replica of `node`.
    pub(super) fn new(node: NodeId) -> Self {
        Self {
            node,
            heads: BTreeMap::new(),
            by_hash: BTreeMap::new(),
            deletions: BTreeSet::new(),
            sums: Sums::new(),
            size: CatalogSize::default(),
        }
    }

    /// Number of entries including deletions.
    pub(super) fn len(&self) -> usize {
        self.heads.len()
    }

    /// The size that counts towards the limits.
    pub(super) fn size(&self) -> CatalogSize {
        self.size
    }

    /// Number of deletions.
    pub(super) fn deletions(&self) -> usize {
        self.deletions.len()
    }

    pub(super) fn sums(&self) -> &Sums {
        &self.sums
    }

    pub(super) fn head(&self, key: &CatalogKey) -> Option<&EntrySummary> {
        self.heads.get(key)
    }

    pub(super) fn heads(&self) -> impl Iterator<Item = (&CatalogKey, &EntrySummary)> {
        self.heads.iter()
    }

    /// The entries of the workflow `namespace/name`, including deletions.
    pub(super) fn versions(&self, namespace: &str, name: &str) -> impl Iterator<Item = (&WorkflowName, &EntrySummary)> {
        let first = WorkflowName { namespace: namespace.to_owned(), name: name.to_owned(), version: String::new() };
        self.heads.range(CatalogKey::Workflow(first)..).map_while(move |(key, head)| match key {
            CatalogKey::Workflow(found) if found.namespace == namespace && found.name == name => Some((found, head)),
            _ => None,
        })
    }

    /// All revocations.
    pub(super) fn revoked(&self) -> impl Iterator<Item = &CatalogKey> {
        // Revocations sort after all other keys.
        self.heads.keys().rev().take_while(|key| key.revoking_site().is_some())
    }

    pub(super) fn key_of(&self, hash: u64) -> Option<&CatalogKey> {
        self.by_hash.get(&hash)
    }

    /// All entries of `part` out of `2^bits`: hash, key and summary.
    pub(super) fn part(&self, part: u16, bits: u8) -> impl Iterator<Item = (u64, &CatalogKey, &EntrySummary)> {
        let (first, last) = bounds(part, bits);
        self.by_hash.range(first..=last).filter_map(|(hash, key)| Some((*hash, key, self.heads.get(key)?)))
    }

    /// Applies a stored `change`.
    pub(super) fn apply(&mut self, change: &CatalogChange) -> Result<(), Error> {
        for row in &change.put {
            let head = EntrySummary::of(row)?;
            self.remove_entry(&row.0);
            self.insert(&row.0, head);
        }
        for key in &change.remove {
            self.remove_entry(key);
        }
        Ok(())
    }

    fn insert(&mut self, key: &CatalogKey, head: EntrySummary) {
        let hash = hash_of(key);
        self.by_hash.insert(hash, key.clone());
        self.sums.add(hash, head.digest);
        self.size.add(&head);
        if head.is_deletion() {
            self.deletions.insert((head.stamp.time, key.clone()));
        }
        self.heads.insert(key.clone(), head);
    }

    fn remove_entry(&mut self, key: &CatalogKey) {
        let Some(head) = self.heads.remove(key) else { return };
        let hash = hash_of(key);
        self.by_hash.remove(&hash);
        self.sums.subtract(hash, head.digest);
        self.size.subtract(&head);
        if head.is_deletion() {
            self.deletions.remove(&(head.stamp.time, key.clone()));
        }
    }

    /// Plans the merge of `rows`, which are valid individually, at this node's wall time `now`.
    pub(super) fn plan_merge(&self, rows: Vec<Row>, now: Timestamp) -> Result<Merge, Error> {
        let mut merge = Merge::default();
        let mut accepted: BTreeMap<CatalogKey, (EntrySummary, CatalogEntry)> = BTreeMap::new();
        let mut size = self.size;
        for row in rows {
            let head = EntrySummary::of(&row)?;
            let here = accepted.get(&row.0).map(|(head, _)| head).or_else(|| self.heads.get(&row.0));
            if here.is_some_and(|here| here.digest == head.digest) {
                continue;
            }
            match self.decide(&row.0, &head, here, size, now) {
                MergeDecision::Accepted => {
                    merge.conflicts.extend(conflict(&row.0, here, &head));
                    size = size.with(&head, here);
                    accepted.insert(row.0, (head, row.1));
                }
                decision => {
                    merge.reject((hash_of(&row.0), short(head.digest)), decision, head.stamp.time, now);
                    if let (MergeDecision::Ahead, CatalogKey::Workflow(name)) = (decision, row.0) {
                        merge.ahead.push(HeldChange { name, is_deletion: head.is_deletion(), stamp: head.stamp });
                    }
                }
            }
        }
        merge.change.put = accepted.into_iter().map(|(key, (_, entry))| (key, entry)).collect();
        Ok(merge)
    }

    /// Decides about `head` of `key` at `now`, with the current entry `here` and the replica's `size`.
    fn decide(
        &self,
        key: &CatalogKey,
        head: &EntrySummary,
        here: Option<&EntrySummary>,
        size: CatalogSize,
        now: Timestamp,
    ) -> MergeDecision {
        // Revocations are signed by an authority, so they cannot be used to fill the catalog. They always have space
        // and take effect immediately.
        let is_revocation = head.kind == Kind::Revocation;
        if here.is_some_and(|here| here.rank() >= head.rank()) {
            MergeDecision::NewerHere
        } else if !is_plausible(head.stamp.corrections, now) {
            MergeDecision::Implausible
        } else if !is_revocation && is_ahead(head.stamp.time, now) {
            MergeDecision::Ahead
        } else if here.is_none() && head.is_deletion() && self.is_expired(key, head.stamp.time, now) {
            MergeDecision::Expired
        } else if head.is_too_large() || !size.may_grow_to(&size.with(head, here)) {
            MergeDecision::NoRoom
        } else {
            MergeDecision::Accepted
        }
    }

    /// Whether a deletion of `key`, stamped `time`, would be removed immediately.
    fn is_expired(&self, key: &CatalogKey, time: CatalogTime, now: Timestamp) -> bool {
        let is_before_all = || self.deletions.first().is_some_and(|(oldest, of)| (time, key) < (*oldest, of));
        is_outdated(time, now) || self.deletions.len() >= CATALOG_DELETIONS_MAX && is_before_all()
    }

    /// The change that removes expired and surplus deletions.
    pub(super) fn plan_removal(&self, now: Timestamp) -> CatalogChange {
        let surplus = self.deletions.len().saturating_sub(CATALOG_DELETIONS_MAX);
        let aged = self.deletions.iter().skip(surplus).skip_while(|(time, _)| time.at < VALID_CLOCKS_FROM);
        let outdated = aged.take_while(|(time, _)| is_outdated(*time, now));
        let expired = self.deletions.iter().take(surplus).chain(outdated).take(REMOVED_MAX);
        CatalogChange { put: Vec::new(), remove: expired.map(|(_, key)| key.clone()).collect() }
    }
}

/// Whether an entry stamped `time` must be deferred at wall time `now`.
pub(super) fn is_ahead(time: CatalogTime, now: Timestamp) -> bool {
    time.at > now.saturating_add(CATALOG_CLOCK_AHEAD_MAX)
}

/// Whether a deletion stamped `time` has expired. Never true if the stamp comes from a wrong clock.
fn is_outdated(time: CatalogTime, now: Timestamp) -> bool {
    time.at >= VALID_CLOCKS_FROM && time.at.saturating_add(CATALOG_DELETION_RETENTION) < now
}

/// Whether a correction counter is possible. Counters only grow, so a single message could otherwise exhaust them. The
/// limit is one correction per millisecond since 1970.
fn is_plausible(corrections: u64, now: Timestamp) -> bool {
    corrections <= now.saturating_add(CATALOG_CLOCK_AHEAD_MAX).0
}

/// The workflow whose file `here` is discarded in favor of the concurrent entry `head`.
fn conflict(key: &CatalogKey, here: Option<&EntrySummary>, head: &EntrySummary) -> Option<WorkflowName> {
    let (CatalogKey::Workflow(name), Kind::Workflow { digest, .. }) = (key, &head.kind) else { return None };
    match &here?.kind {
        Kind::Workflow { digest: discarded, .. } if discarded != digest => Some(name.clone()),
        _ => None,
    }
}
