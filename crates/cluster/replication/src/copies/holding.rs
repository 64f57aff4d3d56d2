//! Whether this node holds a copy or an excerpt, and which rows have recently changed. The state machine writes these
//! facts, and the group's tasks read them.

use fleet_core::GroupId;
use fleet_store::tables::EXCERPT;
use fleet_store::{ExcerptMark, StateRead, Store};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::recent::Recent;

/// The kind of state that this node holds, and its recent changes.
#[derive(Debug)]
pub(crate) struct Holding {
    /// The mark of the stored excerpt; `None` with a copy.
    pub(crate) excerpt: watch::Sender<Option<ExcerptMark>>,
    pub(crate) recent: Mutex<Recent>,
    /// Signals each commit that has changed a row of the excerpt, so that the leader syncs it.
    pub(crate) news: watch::Sender<()>,
}

impl Default for Holding {
    fn default() -> Self {
        let recent = Mutex::new(Recent::starting_after(0));
        Self { excerpt: watch::Sender::default(), recent, news: watch::Sender::default() }
    }
}

impl Holding {
    /// The index of the excerpt; `None` with a copy.
    pub(crate) fn excerpt_index(&self) -> Option<u64> {
        self.excerpt.borrow().as_ref().map(|mark| mark.index)
    }

    pub(crate) fn has_copy(&self) -> bool {
        self.excerpt.borrow().is_none()
    }

    /// Waits until this node has a copy.
    pub(crate) async fn until_copy(&self) {
        drop(self.excerpt.subscribe().wait_for(Option::is_none).await);
    }

    /// Waits until this node has only an excerpt.
    pub(crate) async fn until_excerpt(&self) {
        drop(self.excerpt.subscribe().wait_for(Option::is_some).await);
    }

    /// Reads the mark again, after the store may have changed it.
    pub(crate) fn refresh(&self, store: &Store, group: GroupId) -> Result<(), fleet_store::Error> {
        let mut result = Ok(());
        // The read is inside the lock, so that an older mark never replaces a newer one.
        self.excerpt.send_if_modified(|known| match store.reader(group).and_then(|state| state.get(&EXCERPT, &())) {
            Ok(stored) => std::mem::replace(known, stored) != *known,
            Err(error) => {
                result = Err(error);
                false
            }
        });
        result
    }
}
