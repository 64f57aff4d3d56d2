//! Saves the membership state on a separate thread, so that a slow disk does not delay gossip.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::time::Duration;

use crate::error::Error;
use crate::saved::{Persistence, SavedMembership};

/// Minimum interval between saves.
const SAVE_EVERY: Duration = Duration::from_secs(5);

/// The gossip loop's side of the saver.
pub(crate) struct MembershipSaver {
    queue: SyncSender<SavedMembership>,
    has_changes: bool,
    saved: SavedMembership,
    saved_at: Option<Duration>,
}

impl MembershipSaver {
    /// Starts the thread. `persistence` already contains `saved`.
    pub(crate) fn start(persistence: Arc<dyn Persistence>, saved: SavedMembership) -> Result<Self, Error> {
        let (queue, receiver) = sync_channel(1);
        std::thread::Builder::new()
            .name("fleet-remember".into())
            .spawn(move || save_all(&receiver, persistence.as_ref()))
            .map_err(|source| Error::Thread { source })?;
        Ok(Self { queue, has_changes: false, saved, saved_at: None })
    }

    /// Marks the state as changed.
    pub(crate) fn changed(&mut self) {
        self.has_changes = true;
    }

    /// Saves the state if it changed and the last save is long enough ago.
    pub(crate) fn save_if_due(&mut self, now: Duration, state: impl FnOnce() -> SavedMembership) {
        if !self.has_changes || self.saved_at.is_some_and(|saved_at| now < saved_at + SAVE_EVERY) {
            return;
        }
        let state = state();
        if state == self.saved {
            self.has_changes = false;
            return;
        }
        self.saved_at = Some(now);
        match self.queue.try_send(state.clone()) {
            Ok(()) => {
                self.has_changes = false;
                self.saved = state;
            }
            Err(TrySendError::Full(_)) => tracing::debug!("the last save of the members is still running"),
            Err(TrySendError::Disconnected(_)) => tracing::debug!("the thread that saves the members has ended"),
        }
    }
}

fn save_all(receiver: &Receiver<SavedMembership>, persistence: &dyn Persistence) {
    while let Ok(state) = receiver.recv() {
        if let Err(error) = persistence.save(&state) {
            tracing::warn!(error = %fleet_core::error::chain(error.as_ref()), "cannot save the members");
        }
    }
}
