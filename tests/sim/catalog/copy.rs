//! One node's copy of the catalog: the complete production [`Catalog`] on a simulated disk and clock.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use fleet_core::{BootInstant, Clock, Error, ErrorKind, NodeId, Timestamp};
use fleet_node::catalog::{Catalog, Comparison, SignatureVerifier, signed_bytes};
use fleet_node::ports::CatalogRows;
use fleet_sim::{Disk, Random};
use fleet_store::{CatalogChange, CatalogContent, CatalogEntry, CatalogKey, SignedBy};

type Later<T> = std::pin::Pin<Box<dyn Future<Output = T> + Send>>;

/// All catalog data on a disk.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Kept {
    pub(super) entries: BTreeMap<CatalogKey, CatalogEntry>,
}

impl Kept {
    pub(super) fn apply(&mut self, change: &CatalogChange) {
        self.entries.extend(change.put.iter().cloned());
        change.remove.iter().for_each(|key| drop(self.entries.remove(key)));
    }

    /// Whether it has `entry` under `key`, or a later entry, which may be a deletion.
    pub(super) fn has(&self, key: &CatalogKey, entry: &CatalogEntry) -> bool {
        self.entries.get(key).is_some_and(|last| last.stamp >= entry.stamp)
    }
}

/// A planted bug of a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Flaw {
    #[default]
    None,
    /// It acknowledges writes that are not synced.
    AcksBeforeSync,
    /// It ignores deletions.
    ForgetsDeletions,
}

#[derive(Debug, Default)]
struct Platter {
    disk: Disk<CatalogChange>,
    /// Acknowledged data.
    kept: Kept,
    /// Changes that were acknowledged since the judge's last check, with the previous entries.
    fresh: Vec<CatalogChange>,
    /// A change that was written but not acknowledged at the power loss.
    pending: Option<CatalogChange>,
    /// Number of further writes until the power is lost.
    writes_left: Option<usize>,
    is_off: bool,
    flaw: Flaw,
}

/// The disk of a node. Clones share the same disk.
#[derive(Clone, Debug)]
pub(super) struct Drive {
    pub(super) node: NodeId,
    platter: Arc<Mutex<Platter>>,
}

impl Drive {
    pub(super) fn new(node: NodeId, flaw: Flaw) -> Self {
        Self { node, platter: Arc::new(Mutex::new(Platter { flaw, ..Platter::default() })) }
    }

    fn platter(&self) -> MutexGuard<'_, Platter> {
        self.platter.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn kept(&self) -> Kept {
        self.platter().kept.clone()
    }

    pub(super) fn take_fresh(&self) -> Vec<CatalogChange> {
        std::mem::take(&mut self.platter().fresh)
    }

    pub(super) fn is_off(&self) -> bool {
        self.platter().is_off
    }

    /// The power is lost after `writes` more writes, before the last of them is synced.
    pub(super) fn lose_power_after(&self, writes: usize) {
        self.platter().writes_left = Some(writes);
    }

    pub(super) fn lose_power(&self, random: &mut Random) {
        let mut platter = self.platter();
        platter.disk.lose_power(random);
        platter.is_off = true;
    }

    /// The present state of the disk, to be restored later.
    pub(super) fn snapshot(&self) -> (Disk<CatalogChange>, Kept) {
        let platter = self.platter();
        (platter.disk.clone(), platter.kept.clone())
    }

    pub(super) fn put_back(&self, (disk, kept): (Disk<CatalogChange>, Kept)) {
        let mut platter = self.platter();
        (platter.disk, platter.kept, platter.pending) = (disk, kept, None);
    }

    /// Opens the disk after a start. Returns a write that was interrupted by a power loss but is on disk; an error
    /// describes missing acknowledged data.
    pub(super) fn open(&self) -> Result<Option<CatalogChange>, String> {
        let mut platter = self.platter();
        (platter.is_off, platter.writes_left) = (false, None);
        let mut found = Kept::default();
        let records = platter.disk.open().map_err(|error| error.to_string())?;
        records.iter().for_each(|change| found.apply(change));
        let pending = platter.pending.take();
        if found == platter.kept {
            return Ok(None);
        }
        let mut with_pending = platter.kept.clone();
        pending.iter().for_each(|change| with_pending.apply(change));
        if found == with_pending {
            platter.kept = found;
            return Ok(pending);
        }
        Err(format!("acknowledged {} entries, found {}", platter.kept.entries.len(), found.entries.len()))
    }

    /// Makes all earlier writes durable, if a planted bug had left them unsynced.
    pub(super) fn sync(&self) {
        self.platter().disk.sync();
    }
}

impl Platter {
    fn write(&mut self, change: CatalogChange) -> Result<(), Error> {
        let off = || Error::new(ErrorKind::Unavailable, "write to the catalog: the power is off");
        if self.is_off {
            return Err(off());
        }
        let mut written = change.clone();
        if self.flaw == Flaw::ForgetsDeletions {
            let is_deletion = |(_, entry): &(_, CatalogEntry)| matches!(entry.content, CatalogContent::Deleted { .. });
            written.remove.extend(written.put.extract_if(.., |row| is_deletion(row)).map(|(key, _)| key));
        }
        self.disk.write(written.clone()).map_err(|error| Error::new(ErrorKind::Internal, error.to_string()))?;
        match &mut self.writes_left {
            Some(0) => {
                self.is_off = true;
                self.pending = Some(written);
                return Err(off());
            }
            Some(left) => *left -= 1,
            None => {}
        }
        if self.flaw != Flaw::AcksBeforeSync {
            self.disk.sync();
        }
        self.kept.apply(&written);
        self.fresh.push(change);
        Ok(())
    }
}

impl CatalogRows for Drive {
    fn node(&self) -> NodeId {
        self.node
    }

    fn each(&self, look: &mut dyn FnMut(CatalogKey, CatalogEntry)) -> Result<(), Error> {
        self.kept().entries.into_iter().for_each(|(key, entry)| look(key, entry));
        Ok(())
    }

    fn entry(&self, key: &CatalogKey) -> Result<Option<CatalogEntry>, Error> {
        Ok(self.platter().kept.entries.get(key).cloned())
    }

    fn write(&self, change: CatalogChange) -> Later<Result<(), Error>> {
        Box::pin(ready(self.platter().write(change)))
    }
}

/// The wall clock of a node, set at each of its steps.
#[derive(Debug, Default)]
pub(super) struct Watch {
    wall_ms: AtomicU64,
}

impl Watch {
    pub(super) fn set(&self, now: Timestamp) {
        self.wall_ms.store(now.0, Ordering::Relaxed);
    }
}

impl Clock for Watch {
    fn now(&self) -> Timestamp {
        Timestamp(self.wall_ms.load(Ordering::Relaxed))
    }

    fn boot_now(&self) -> BootInstant {
        BootInstant::default()
    }
}

/// Accepts a signature that repeats the signed key.
struct Repeated;

impl SignatureVerifier for Repeated {
    fn is_valid(&self, signed_by: &SignedBy, key: &CatalogKey) -> bool {
        matches!(signed_by, SignedBy::Root(signature) if signature.as_slice() == signed_bytes(key))
    }
}

/// The signature of an authority that may revoke `key`.
pub(super) fn signature(key: &CatalogKey) -> SignedBy {
    SignedBy::Root(signed_bytes(key).into())
}

/// A process with its copy.
#[derive(Debug)]
pub(super) struct Copy {
    pub(super) catalog: Catalog,
    pub(super) watch: Arc<Watch>,
    /// Comparisons in progress, by the number of their open request.
    pub(super) meetings: BTreeMap<u64, Comparison>,
    pub(super) turn: usize,
}

impl Copy {
    pub(super) fn open(drive: &Drive, now: Timestamp) -> Result<Self, Error> {
        let watch = Arc::new(Watch::default());
        watch.set(now);
        let catalog = Catalog::open(drive.clone(), Arc::<Watch>::clone(&watch), Arc::new(Repeated))?;
        Ok(Self { catalog, watch, meetings: BTreeMap::new(), turn: 0 })
    }
}
