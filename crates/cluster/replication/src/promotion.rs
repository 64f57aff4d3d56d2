//! The condition for giving nodes a vote: they have every blob that an acknowledged command may reference. Pure.
//!
//! While a promotion is being prepared, puts must also reach a majority of the future voters. The state will reference
//! an earlier put soon, or never. After that, a new voter has all blobs if its blobs are complete for the state at that
//! time.

use std::collections::BTreeSet;

use fleet_core::{BootInstant, Digest, NodeId};

use crate::autopilot::Change;
use crate::blobs::NAMED_WITHIN;

/// A change of voters in preparation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Promotion {
    /// The future voters.
    pub(crate) target: BTreeSet<NodeId>,
    /// Earlier puts that the state does not reference yet.
    unnamed: Vec<(Digest, BootInstant)>,
    /// The blobs of the new voters must be complete at this index of the log.
    index: Option<u64>,
}

impl Promotion {
    /// Starts the preparation of `target`. `put_before` has the recent puts.
    pub(crate) fn begin(target: BTreeSet<NodeId>, put_before: Vec<(Digest, BootInstant)>) -> Self {
        Self { target, unnamed: put_before, index: None }
    }

    /// The index at which the blobs of the new voters must be complete, once it is known. `applied` is the index of a
    /// state at `now`; `is_named` returns whether that state references a blob.
    pub(crate) fn settle(&mut self, now: BootInstant, applied: u64, is_named: impl Fn(Digest) -> bool) -> Option<u64> {
        self.unnamed.retain(|(digest, at)| now.saturating_since(*at) < NAMED_WITHIN && !is_named(*digest));
        if self.unnamed.is_empty() {
            self.index.get_or_insert(applied);
        }
        self.index
    }
}

/// The voters after `change`, if it adds some.
pub(crate) fn promoted<'a>(change: Option<&'a Change>, voters: &BTreeSet<NodeId>) -> Option<&'a BTreeSet<NodeId>> {
    match change {
        Some(Change::SetVoters(target)) if !target.is_subset(voters) => Some(target),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn set(numbers: &[u8]) -> BTreeSet<NodeId> {
        numbers.iter().map(|number| NodeId::from_bytes([*number; 16])).collect()
    }

    fn at(seconds: u64) -> BootInstant {
        BootInstant(Duration::from_secs(seconds))
    }

    #[test]
    fn what_was_put_before_is_named_first_or_never() {
        let (named, forgotten) = (Digest::of(b"named"), Digest::of(b"forgotten"));
        let mut promotion = Promotion::begin(set(&[1, 2, 3]), vec![(forgotten, at(0)), (named, at(1))]);
        assert_eq!(promotion.settle(at(2), 7, |_| false), None);
        assert_eq!(promotion.settle(at(3), 8, |digest| digest == named), None, "an entry may still reference one");
        let later = BootInstant(at(0).0 + NAMED_WITHIN);
        assert_eq!(promotion.settle(later, 9, |digest| digest == named), Some(9));
        assert_eq!(promotion.settle(later, 12, |_| false), Some(9), "later puts reach the new voters anyway");
    }

    #[test]
    fn only_changes_that_add_voters_are_promotions() {
        let grown = Change::SetVoters(set(&[1, 2, 3]));
        assert_eq!(promoted(Some(&grown), &set(&[1])), Some(&set(&[1, 2, 3])));
        assert_eq!(promoted(Some(&grown), &set(&[1, 2, 3, 4])), None);
        assert_eq!(promoted(Some(&Change::AddLearner(NodeId::from_bytes([2; 16]))), &set(&[1])), None);
        assert_eq!(promoted(None, &set(&[1])), None);
    }
}
