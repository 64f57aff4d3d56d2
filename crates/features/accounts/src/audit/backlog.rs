//! The entries of this node that the leader has not stored yet. Pure.
//!
//! They are sent in numbered batches, one at a time, and the leader ignores a repeat of a node's last batch. Entries that have
//! to wait are also saved on the node's disk, with those numbers. The disk must forget a delivered batch before the next one is
//! sent. So only the last batch can be repeated after a restart, and each entry is stored once.
//!
//! While a batch has counted calls, further ones go on counting outside, or they would take the room of changes. The disk then
//! has a copy of their counts.

use std::collections::VecDeque;
use std::time::Duration;

use fleet_core::Error;
use fleet_core::encoding::Format;
use fleet_model::accounts::record::AuditEntry;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::{BATCH_MAX, Note, WAITING_MAX};

const FORMAT: Format = Format::exact("waiting entries of the audit log", 1);
/// An entry that has waited this long is saved. Its caller waits much longer, so the disk has it before the response.
const SAVED_AFTER: Duration = Duration::from_millis(500);

/// Entries that the leader stores together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Batch {
    /// The random number of the start of the node that has made it.
    pub(super) start: u64,
    /// Its number since then.
    pub(super) number: u64,
    pub(super) entries: Vec<AuditEntry>,
}

/// What the disk has.
#[derive(Serialize, Deserialize)]
struct Saved {
    batches: Vec<Batch>,
    counts: Vec<AuditEntry>,
}

struct WaitingBatch {
    batch: Batch,
    callers: Vec<oneshot::Sender<()>>,
    /// Whether it may have counted calls.
    has_counts: bool,
    /// Whether it may have been sent, so that it must not change.
    is_closed: bool,
    /// Whether the disk has it, or its earlier entries.
    is_on_disk: bool,
    /// The time at which the disk must get the entries that it lacks.
    save_at: Option<Instant>,
}

pub(super) struct Backlog {
    start: u64,
    last_number: u64,
    batches: VecDeque<WaitingBatch>,
    /// The counted calls that the disk must have outside the batches.
    held_counts: Vec<AuditEntry>,
}

impl Backlog {
    /// An empty backlog. `start` must differ from that of earlier starts of the node.
    pub(super) fn new(start: u64) -> Self {
        Self { start, last_number: 0, batches: VecDeque::new(), held_counts: Vec::new() }
    }

    /// The backlog that an earlier start has `saved`, and the calls that it had counted.
    pub(super) fn restored(start: u64, saved: &[u8]) -> Result<(Self, Vec<AuditEntry>), Error> {
        let waiting = |batch: Batch| WaitingBatch {
            batch,
            callers: Vec::new(),
            has_counts: true,
            is_closed: true,
            is_on_disk: true,
            save_at: None,
        };
        let Saved { batches, counts } = FORMAT.decode(saved)?;
        let batches = batches.into_iter().map(waiting).collect();
        Ok((Self { batches, held_counts: counts.clone(), ..Self::new(start) }, counts))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    /// Makes all entries due for the disk at `now`.
    pub(super) fn save_all_at(&mut self, now: Instant) {
        self.batches.iter_mut().for_each(|waiting| waiting.save_at = Some(now));
    }

    pub(super) fn has_counts(&self) -> bool {
        self.batches.iter().any(|waiting| waiting.has_counts)
    }

    /// Notes the `counts` that stay outside the batches for now. Returns whether the disk is outdated.
    pub(super) fn hold_counts(&mut self, counts: Vec<AuditEntry>) -> bool {
        std::mem::replace(&mut self.held_counts, counts) != self.held_counts
    }

    pub(super) fn has_room(&self) -> bool {
        self.batches.iter().map(|waiting| waiting.batch.entries.len()).sum::<usize>() < WAITING_MAX
    }

    pub(super) fn add(&mut self, Note(entry, caller): Note, now: Instant) {
        let open = self.batches.back_mut().filter(|last| !last.is_closed && last.batch.entries.len() < BATCH_MAX);
        if let Some(last) = open {
            last.batch.entries.push(entry);
            last.callers.extend(caller);
            last.save_at.get_or_insert(now + SAVED_AFTER);
            return;
        }

        self.last_number += 1;
        self.batches.push_back(WaitingBatch {
            batch: Batch { start: self.start, number: self.last_number, entries: vec![entry] },
            callers: Vec::from_iter(caller),
            has_counts: false,
            is_closed: false,
            is_on_disk: false,
            save_at: Some(now + SAVED_AFTER),
        });
    }

    /// Adds all counted calls. Returns whether the disk has some of them, and must replace these with the batches at once.
    pub(super) fn add_counts(&mut self, counts: Vec<AuditEntry>, now: Instant) -> bool {
        if counts.is_empty() {
            return false;
        }

        for entry in counts {
            self.add(Note(entry, None), now);
        }
        let were_held = !std::mem::take(&mut self.held_counts).is_empty();
        if let Some(last) = self.batches.back_mut() {
            last.has_counts = true;
            last.save_at = if were_held { Some(now) } else { last.save_at };
        }
        were_held
    }

    /// The batch to send. It stays the same until [`Self::remove_first`].
    pub(super) fn close_first(&mut self) -> Option<Batch> {
        let first = self.batches.front_mut()?;
        first.is_closed = true;
        Some(first.batch.clone())
    }

    /// Removes the first batch, and releases its callers. Returns whether the disk must forget it.
    pub(super) fn remove_first(&mut self) -> bool {
        let Some(first) = self.batches.pop_front() else { return false };
        for caller in first.callers {
            // The caller may have stopped waiting.
            let _gone = caller.send(());
        }
        first.is_on_disk
    }

    /// The time at which [`Self::bytes_to_save`] has further entries.
    pub(super) fn next_save(&self) -> Option<Instant> {
        self.batches.iter().filter_map(|waiting| waiting.save_at).min()
    }

    /// What the disk must have from `now` on: all batches if one is due, and otherwise those that it has already.
    pub(super) fn bytes_to_save(&mut self, now: Instant) -> Result<Vec<u8>, Error> {
        let is_due = self.next_save().is_some_and(|due| due <= now);
        let mut batches: Vec<Batch> = Vec::new();
        for waiting in self.batches.iter_mut().filter(|waiting| is_due || waiting.is_on_disk) {
            waiting.is_on_disk = true;
            waiting.save_at = None;
            batches.push(waiting.batch.clone());
        }
        Ok(FORMAT.encode(&Saved { batches, counts: self.held_counts.clone() })?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn note(object: &str) -> Note {
        Note(AuditEntry { object: object.to_owned(), ..AuditEntry::default() }, None)
    }

    fn restart(saved: &[u8]) -> (Backlog, Vec<AuditEntry>) {
        Backlog::restored(8, saved).unwrap()
    }

    /// The start, the number and the objects of each batch, in the order of their delivery.
    fn delivered(mut backlog: Backlog) -> Vec<(u64, u64, String)> {
        let next = || {
            let batch = backlog.close_first()?;
            backlog.remove_first();
            Some((batch.start, batch.number, batch.entries.into_iter().map(|entry| entry.object).collect()))
        };
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn saved_batches_keep_their_numbers_after_a_restart() {
        let now = Instant::now();
        let mut backlog = Backlog::new(7);
        backlog.add(note("a"), now);
        backlog.close_first();
        backlog.add(note("b"), now);
        backlog.add(note("c"), now + SAVED_AFTER);
        assert_eq!(backlog.next_save(), Some(now + SAVED_AFTER));
        let saved = backlog.bytes_to_save(now + SAVED_AFTER).unwrap();
        assert_eq!(backlog.next_save(), None);

        let mut restarted = restart(&saved).0;
        restarted.add(note("d"), now);
        assert_eq!(delivered(restarted), [(7, 1, "a".to_owned()), (7, 2, "bc".to_owned()), (8, 1, "d".to_owned())]);
    }

    #[test]
    fn disk_is_used_only_for_entries_that_have_waited() {
        let now = Instant::now();
        let mut backlog = Backlog::new(7);
        backlog.add(note("a"), now);
        backlog.close_first();
        backlog.bytes_to_save(now + SAVED_AFTER).unwrap();
        backlog.add(note("b"), now + SAVED_AFTER);

        assert!(backlog.remove_first());
        let saved = backlog.bytes_to_save(now + SAVED_AFTER).unwrap();
        assert_eq!(delivered(restart(&saved).0), []);
        assert!(!backlog.remove_first());
    }

    #[test]
    fn counts_are_on_the_disk_once_until_their_delivery() {
        let now = Instant::now();
        let counts = vec![note("counted").0];
        let mut backlog = Backlog::new(7);
        assert!(!backlog.add_counts(vec![note("first").0], now));
        assert!(backlog.has_counts() && backlog.hold_counts(counts.clone()));
        assert!(!backlog.hold_counts(counts.clone()), "an idle node writes nothing");

        backlog.remove_first();
        assert!(!backlog.has_counts());
        assert_eq!(restart(&backlog.bytes_to_save(now).unwrap()).1, counts);

        assert!(backlog.add_counts(counts.clone(), now));
        let (restarted, left) = restart(&backlog.bytes_to_save(now).unwrap());
        assert_eq!((delivered(restarted), left), (vec![(7, 2, "counted".to_owned())], vec![]));
        assert!(!backlog.add_counts(counts, now));
    }

    #[test]
    fn batches_and_their_sum_are_limited() {
        let mut backlog = Backlog::new(7);
        while backlog.has_room() {
            backlog.add(note("a"), Instant::now());
        }
        let sizes: Vec<usize> = delivered(backlog).iter().map(|(_, _, objects)| objects.len()).collect();
        assert_eq!(sizes, [BATCH_MAX; WAITING_MAX / BATCH_MAX]);
    }

    #[test]
    fn saved_bytes_keep_their_format() {
        let saved = [1, 1, 7, 2, 1, 0, 0, 0, 0, 1, b'a', 0, 0, 0];
        assert_eq!(delivered(restart(&saved).0), [(7, 2, "a".to_owned())]);
        assert!(Backlog::restored(8, &saved[..5]).is_err());
    }
}
