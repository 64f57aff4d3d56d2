//! Removal of unused blobs.
//!
//! A blob is stored before the entry that references it is proposed, so a new blob is unused for a moment. A sweep
//! therefore removes only blobs that were already unused at the previous sweep and were not stored again since. The blobs of
//! a deleted journal need not wait for that, unless they were stored again a moment ago.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use fleet_core::{Digest, GroupId};
use parking_lot::{Mutex, MutexGuard};
use redb::ReadableTable;

use crate::blob::part_key;
use crate::database::{BLOBS, Tables};
use crate::tables::blob_uses;
use crate::writer::Urgency;
use crate::{Error, Store, database};

/// Most blobs that one commit removes.
const SWEPT_MAX: usize = 256;
/// How long a blob that was stored may wait for its entry: twice the time that a put and a proposal may take.
const NEW_BLOB_KEPT: Duration = Duration::from_secs(30);

/// The blobs that were unused at the last sweep and were not stored again since. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct UnusedBlobs {
    digests: Arc<Mutex<BTreeSet<Digest>>>,
    /// The blobs that were stored within [`NEW_BLOB_KEPT`], oldest first.
    recent: Arc<Mutex<VecDeque<(Instant, Digest)>>>,
    /// The blobs of deleted journals that are still stored.
    released: Arc<Mutex<BTreeSet<Digest>>>,
}

impl UnusedBlobs {
    fn lock(&self) -> MutexGuard<'_, BTreeSet<Digest>> {
        self.digests.lock()
    }

    /// A caller has stored `digest`, and is about to reference it.
    pub(crate) fn note_stored(&self, digest: Digest, now: Instant) {
        self.lock().remove(&digest);
        let mut recent = self.recent.lock();
        while recent.pop_front_if(|(at, _)| *at + NEW_BLOB_KEPT <= now).is_some() {}
        recent.push_back((now, digest));
    }

    fn stored_recently(&self, now: Instant) -> BTreeSet<Digest> {
        self.recent.lock().iter().filter(|(at, _)| now < *at + NEW_BLOB_KEPT).map(|(_, digest)| *digest).collect()
    }
}

impl Store {
    /// Removes blobs that no row of `group` references now or referenced at the previous sweep. Returns their number.
    /// Call it rarely: a new blob must be referenced before the second sweep after it was stored.
    pub async fn sweep_blobs(&self, group: GroupId) -> Result<usize, Error> {
        let unused_now = self.read_unused_blobs(group)?;
        let unused = self.unused_blobs().clone();
        let old: Vec<Digest> = unused.lock().intersection(&unused_now).copied().collect();
        let mut removed = BTreeSet::new();
        for part in old.chunks(SWEPT_MAX).map(<[Digest]>::to_vec) {
            let watched = unused.clone();
            let swept = self.submit("remove blobs", Urgency::Readable, 0, move |tables| {
                let mut removed = Vec::new();
                for digest in part {
                    if watched.lock().remove(&digest) && blob_uses(tables.state(group)?, digest)? == 0 {
                        remove(tables, digest)?;
                        removed.push(digest);
                    }
                }
                Ok(removed)
            });
            removed.extend(swept.await?);
        }
        *unused.lock() = unused_now.difference(&removed).copied().collect();
        Ok(removed.len())
    }

    /// Notes the `blobs` of a deleted journal for [`Self::remove_released_blobs`].
    pub fn release_blobs(&self, blobs: &[Digest]) {
        self.unused_blobs().released.lock().extend(blobs);
    }

    /// Whether released blobs wait for their removal.
    pub fn has_released_blobs(&self) -> bool {
        !self.unused_blobs().released.lock().is_empty()
    }

    /// Removes the released blobs that no row of `group` references. Those that were stored in the half minute before `now`
    /// wait for a later call.
    pub async fn remove_released_blobs(&self, group: GroupId, now: Instant) -> Result<(), Error> {
        let released: Vec<Digest> = self.unused_blobs().released.lock().iter().copied().collect();
        for part in released.chunks(SWEPT_MAX).map(<[Digest]>::to_vec) {
            let unused = self.unused_blobs().clone();
            let removal = self.submit("remove blobs", Urgency::Readable, 0, move |tables| {
                let recent = unused.stored_recently(now);
                for digest in part.into_iter().filter(|digest| !recent.contains(digest)) {
                    if blob_uses(tables.state(group)?, digest)? == 0 {
                        remove(tables, digest)?;
                    }
                    unused.released.lock().remove(&digest);
                }
                Ok(())
            });
            removal.await?;
        }
        Ok(())
    }

    /// Every stored blob that no row of `group` references. A node without a copy has only blobs that it can fetch again.
    fn read_unused_blobs(&self, group: GroupId) -> Result<BTreeSet<Digest>, Error> {
        let fail = |error| Error::database("look for unused blobs", error);
        let rows = database::read_table(&*self.database("look for unused blobs")?, BLOBS)?;
        let state = self.reader(group)?;
        let mut unused = BTreeSet::new();
        for row in rows.range(..).map_err(fail)? {
            let (key, _) = row.map_err(fail)?;
            let (digest, part) = key.value().split_at_checked(32).unwrap_or_default();
            if let Ok(digest) = <[u8; 32]>::try_from(digest)
                && part == [0; 4]
                && (state.is_excerpt()? || blob_uses(&state, Digest(digest))? == 0)
            {
                unused.insert(Digest(digest));
            }
        }
        Ok(unused)
    }
}

fn remove(tables: &mut Tables<'_>, digest: Digest) -> Result<(), Error> {
    let (start, end) = (part_key(digest, 0), part_key(digest, u32::MAX));
    tables
        .other(BLOBS)?
        .retain_in(start.as_slice()..=end.as_slice(), |_, _| false)
        .map_err(|error| Error::database("remove a blob", error))
}

#[cfg(test)]
mod tests {
    use std::future::Future;
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use bytes::Bytes;

    use super::*;
    use crate::BlobUse;
    use crate::tables::BLOB_USES;

    /// Runs `work` on this thread. The writer has its own.
    fn block_on<T>(work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            match work.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                Poll::Ready(value) => return value,
                Poll::Pending => std::thread::yield_now(),
            }
        }
    }

    #[test]
    fn only_blobs_that_stay_unused_between_sweeps_are_removed() {
        let (store, group) = (Store::in_memory().unwrap(), GroupId::from_bytes([1; 16]));
        let put = |text: &'static str| store.put_blob(Bytes::from(text)).wait().unwrap();
        let [used, again, old] = [put("used"), put("again"), put("old")];
        store.apply(group, move |state| state.put(&BLOB_USES, &used, &BlobUse { rows: 1 })).wait().unwrap();
        assert_eq!(block_on(store.sweep_blobs(group)).unwrap(), 0, "each is unused for the first time");
        put("again");
        let fresh = put("fresh");
        assert_eq!(block_on(store.sweep_blobs(group)).unwrap(), 1);
        let is_here = |digest| store.has_blob(digest).unwrap();
        assert_eq!([used, again, fresh, old].map(is_here), [true, true, true, false]);
        store.apply(group, move |state| state.put(&BLOB_USES, &fresh, &BlobUse { rows: 1 })).wait().unwrap();
        assert_eq!(block_on(store.sweep_blobs(group)).unwrap(), 1, "stored again once, and still unused");
        assert_eq!([used, again, fresh].map(is_here), [true, false, true]);
    }

    #[test]
    fn released_blob_is_removed_unless_it_is_new_or_used() {
        let store = Store::in_memory().unwrap();
        let group = GroupId::from_bytes([1; 16]);
        let start = Instant::now();
        let [used, released, other] =
            ["used", "released", "other"].map(|text| store.put_blob(Bytes::from(text)).wait().unwrap());
        store.apply(group, move |state| state.put(&BLOB_USES, &used, &BlobUse { rows: 1 })).wait().unwrap();
        let are_here = || [used, released, other].map(|digest| store.has_blob(digest).unwrap());

        store.release_blobs(&[used, released]);
        block_on(store.remove_released_blobs(group, start)).unwrap();
        assert_eq!((are_here(), store.has_released_blobs()), ([true; 3], true));
        block_on(store.remove_released_blobs(group, Instant::now() + NEW_BLOB_KEPT)).unwrap();
        assert_eq!((are_here(), store.has_released_blobs()), ([true, false, true], false));
    }
}
