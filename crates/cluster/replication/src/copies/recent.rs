//! The changes of the latest entries. Every node with a copy remembers them, so a new leader can continue the updates
//! of its predecessor. Pure.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use crate::state_machine::AppliedEntry;

/// Most items of a history.
const ITEMS_MAX: usize = 4_096;

/// Items with the indexes of their entries, the oldest first.
#[derive(Debug)]
pub(crate) struct History<T> {
    /// No item of an entry after this index has been forgotten.
    complete_after: u64,
    items: VecDeque<(u64, T)>,
}

impl<T> History<T> {
    fn starting_after(index: u64) -> Self {
        Self { complete_after: index, items: VecDeque::new() }
    }

    pub(crate) fn push(&mut self, index: u64, item: T) {
        if self.items.len() == ITEMS_MAX
            && let Some((dropped, _)) = self.items.pop_front()
        {
            self.complete_after = dropped;
        }
        self.items.push_back((index, item));
    }

    /// The items of the entries after `index`. `None` if some are forgotten.
    pub(crate) fn after(&self, index: u64) -> Option<impl Iterator<Item = &T>> {
        let first = self.items.partition_point(|(at, _)| *at <= index);
        (index >= self.complete_after).then(|| self.items.range(first..).map(|(_, item)| item))
    }

    /// The index of the newest item, or that of the history's start if it has none.
    pub(crate) fn end(&self) -> u64 {
        self.items.back().map_or(self.complete_after, |(index, _)| *index)
    }
}

/// The recent changes, in the two forms that nodes without a copy need.
#[derive(Debug)]
pub(crate) struct Recent {
    /// The changed rows of the excerpt. They are noted before their commit, so no reader sees a change that is missing here.
    pub(crate) keys: History<Vec<u8>>,
    /// The events. They are noted after their commit, so every later reader sees their changes.
    pub(crate) entries: History<Arc<AppliedEntry>>,
}

impl Recent {
    pub(crate) fn starting_after(index: u64) -> Self {
        Self { keys: History::starting_after(index), entries: History::starting_after(index) }
    }

    /// The rows of the excerpt that have changed after `index`. `None` if that is too long ago.
    pub(crate) fn keys_after(&self, index: u64) -> Option<BTreeSet<Vec<u8>>> {
        Some(self.keys.after(index)?.cloned().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn history_returns_all_later_items_or_none() {
        let mut history = History::starting_after(3);
        for item in 0..ITEMS_MAX {
            history.push(4 + item as u64 / 2, item);
        }
        assert!(history.after(2).is_none());
        assert_eq!(history.after(3).unwrap().count(), ITEMS_MAX);

        history.push(9_999, 0);
        assert!(history.after(3).is_none(), "half of the entry 4 is forgotten");
        assert_eq!(history.after(4).unwrap().next(), Some(&2));
        assert_eq!(history.after(history.end()).unwrap().count(), 0);
    }
}
