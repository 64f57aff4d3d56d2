//! Notifications about job changes. One task follows the applied entries and wakes the affected watchers.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use fleet_core::{JobId, NodeId};
use fleet_model::fsm::Event;
use fleet_model::jobs::record::JobState;
use fleet_replication::AppliedEntry;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{broadcast, watch};

/// Watched jobs, each with a sender that counts changes.
type Watched = HashMap<(JobId, Interest), watch::Sender<u64>>;

/// The changes of a job that wake a watcher.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Interest {
    /// All changes of the job and of its journal.
    All,
    /// Those that may be its end.
    End,
}

/// Notifications about one job. Several changes may cause one notification, so the receiver reads the state.
#[derive(Debug)]
pub struct JobChanges {
    watchers: Watchers,
    key: (JobId, Interest),
    changes: watch::Receiver<u64>,
}

impl JobChanges {
    /// Completes when the job or its journal has changed since the last call. `false` if there will be no more
    /// notifications.
    pub async fn changed(&mut self) -> bool {
        self.changes.changed().await.is_ok()
    }
}

impl Drop for JobChanges {
    fn drop(&mut self) {
        self.watchers.remove_unused(self.key);
    }
}

/// Wakes the watchers of jobs, and the listening jobs of this node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Watchers {
    node: NodeId,
    watched: Arc<Mutex<Watched>>,
    is_closed: Arc<AtomicBool>,
    /// Counts changes that may concern listening jobs.
    revision: watch::Sender<u64>,
}

impl Watchers {
    pub(crate) fn of(node: NodeId) -> Self {
        Self { node, ..Self::default() }
    }

    fn lock(&self) -> MutexGuard<'_, Watched> {
        self.watched.lock()
    }

    /// Notifications about `job` from now on.
    pub(crate) fn watch(&self, job: JobId, interest: Interest) -> JobChanges {
        let key = (job, interest);
        let changes = self.lock().entry(key).or_insert_with(|| watch::channel(0).0).subscribe();
        if self.is_closed.load(Ordering::SeqCst) {
            self.close();
        }
        JobChanges { watchers: self.clone(), key, changes }
    }

    /// Ends all notifications about jobs, also those that are requested later.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
        self.lock().clear();
    }

    /// Changes when there is a new site event or request, when a child job ended, and when an assignment to this node was applied,
    /// which makes its events readable.
    pub(crate) fn revision(&self) -> watch::Receiver<u64> {
        self.revision.subscribe()
    }

    /// Removes `key` after its last watcher was dropped.
    fn remove_unused(&self, key: (JobId, Interest)) {
        let mut watched = self.lock();
        if watched.get(&key).is_some_and(|sender| sender.receiver_count() <= 1) {
            watched.remove(&key);
        }
    }

    /// Follows the applied entries until the group ends.
    pub(crate) async fn follow(self, mut applied: broadcast::Receiver<Arc<AppliedEntry>>) {
        loop {
            match applied.recv().await {
                Ok(entry) => self.wake(&entry.events),
                Err(broadcast::error::RecvError::Lagged(_)) => self.wake_all(),
                Err(broadcast::error::RecvError::Closed) => return,
            }
        }
    }

    fn wake(&self, events: &[Event]) {
        if events.contains(&Event::StateReplaced) {
            return self.wake_all();
        }
        let concerns_listeners = |event: &Event| match event {
            Event::JobChanged { to: JobState::Assigned, assignment, .. } => {
                assignment.is_some_and(|assignment| assignment.session.node == self.node)
            }
            Event::RequestStored(holder) => *holder == self.node,
            _ => matches!(event, Event::EventKept { .. } | Event::ChildEnded { .. }),
        };
        if events.iter().any(concerns_listeners) {
            self.revision.send_modify(|revision| *revision += 1);
        }
        let watched = self.lock();
        for event in events {
            let (job, may_be_end) = match event {
                Event::JobChanged { job, to, .. } => (*job, to.is_ended()),
                Event::MirrorChanged { job } => (*job, true),
                Event::JournalAppended { job, .. } => (*job, false),
                _ => continue,
            };
            let interests = std::iter::once(Interest::All).chain(may_be_end.then_some(Interest::End));
            for sender in interests.filter_map(|interest| watched.get(&(job, interest))) {
                sender.send_modify(|changes| *changes += 1);
            }
        }
    }

    /// Wakes all watchers, because anything may have changed.
    pub(crate) fn wake_all(&self) {
        self.revision.send_modify(|revision| *revision += 1);
        for sender in self.lock().values() {
            sender.send_modify(|changes| *changes += 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn appended(job: JobId) -> Arc<AppliedEntry> {
        let events = vec![Event::JournalAppended { job, from: 0, length: 1 }];
        Arc::new(AppliedEntry { index: 1, events })
    }

    #[tokio::test]
    async fn only_watchers_of_the_changed_job_are_woken() {
        let (one, other) = (JobId::from_bytes([1; 16]), JobId::from_bytes([2; 16]));
        let watchers = Watchers::default();
        let (entries, applied) = broadcast::channel(4);
        tokio::spawn(watchers.clone().follow(applied));
        let [mut first, mut second, unmoved] = [one, one, other].map(|job| watchers.watch(job, Interest::All));
        let end = watchers.watch(one, Interest::End);
        entries.send(appended(one)).unwrap();
        assert!(first.changed().await && second.changed().await);
        assert!(!unmoved.changes.has_changed().unwrap() && !end.changes.has_changed().unwrap());
        drop((first, second, unmoved, end));
        assert!(watchers.lock().is_empty());
    }

    #[tokio::test]
    async fn nobody_keeps_waiting_on_a_stopped_node() {
        let (watchers, job) = (Watchers::default(), JobId::from_bytes([1; 16]));
        let mut early = watchers.watch(job, Interest::End);
        watchers.close();
        assert!(!early.changed().await && !watchers.watch(job, Interest::End).changed().await);
    }

    #[test]
    fn snapshot_wakes_all_watchers() {
        let watchers = Watchers::default();
        let (revision, job) = (watchers.revision(), watchers.watch(JobId::from_bytes([1; 16]), Interest::End));
        watchers.wake(&[Event::StateReplaced]);
        assert!(revision.has_changed().unwrap() && job.changes.has_changed().unwrap());
    }
}
