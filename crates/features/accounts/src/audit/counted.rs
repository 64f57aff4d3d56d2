//! Counts equal calls, so that one entry stands for many. Entries for which there is no room are counted too, so that the log
//! itself shows its gaps.

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_core::{Clock, SystemClock};
use fleet_model::accounts::record::AuditEntry;
use parking_lot::Mutex;

use super::KEY_USE;

/// Kinds of calls that are counted at once.
const KINDS_MAX: usize = 1_000;
/// The action of an entry that stands for lost ones.
const GAP: &str = "audit.gap";

/// The parts by which counted calls are equal: caller, source, action, object and outcome.
type Equal = [String; 5];

/// The calls since the last [`Counted::take`]. A cheap handle.
#[derive(Clone, Default)]
pub(super) struct Counted(Arc<Mutex<BTreeMap<Equal, AuditEntry>>>);

impl Counted {
    pub(super) fn add(&self, mut entry: AuditEntry) {
        let mut kinds = self.0.lock();
        // Calls about many objects must not displace those of other callers.
        if kinds.len() >= KINDS_MAX / 2 {
            entry.object.clear();
        }

        let equal = [&entry.caller, &entry.source, &entry.action, &entry.object, &entry.outcome].map(String::clone);
        if let Some(known) = kinds.get_mut(&equal) {
            known.count = known.count.saturating_add(entry.count);
        } else if kinds.len() < KINDS_MAX || entry.action == GAP {
            kinds.insert(equal, entry);
        } else {
            drop(kinds);
            self.lose(&entry);
        }
    }

    /// Notes that the log will lack `entry`. A gap is counted again instead.
    pub(super) fn lose(&self, entry: &AuditEntry) {
        match entry.action.as_str() {
            GAP => self.add(entry.clone()),
            KEY_USE => {}
            _ => self.note_gap(entry.count),
        }
    }

    /// Notes that the log will lack `count` calls.
    pub(super) fn note_gap(&self, count: u32) {
        metrics::counter!("fleet_audit_entries_lost_total").increment(count.into());
        self.add(AuditEntry {
            at: SystemClock.now(),
            caller: "Fleet".to_owned(),
            action: GAP.to_owned(),
            outcome: "lost".to_owned(),
            count,
            ..AuditEntry::default()
        });
    }

    pub(super) fn has_calls(&self) -> bool {
        self.0.lock().values().any(|entry| entry.action != GAP)
    }

    pub(super) fn entries(&self) -> Vec<AuditEntry> {
        self.0.lock().values().cloned().collect()
    }

    pub(super) fn take(&self) -> Vec<AuditEntry> {
        std::mem::take(&mut *self.0.lock()).into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_without_room_become_one_gap() {
        let counted = Counted::default();
        for caller in 0..KINDS_MAX + 3 {
            counted.add(AuditEntry { caller: caller.to_string(), count: 1, ..AuditEntry::default() });
        }

        let (gaps, calls): (Vec<_>, Vec<_>) = counted.take().into_iter().partition(|entry| entry.action == GAP);
        assert_eq!((calls.len(), gaps.len(), gaps[0].count), (KINDS_MAX, 1, 3));
        counted.lose(&gaps[0]);
        assert!(!counted.has_calls());
        assert_eq!(counted.take(), gaps);
    }
}
