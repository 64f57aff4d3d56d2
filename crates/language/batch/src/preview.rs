//! A summary of checked data: the first items, and the bad ones.

use crate::{Entry, Item, Refusal};

/// Items that a preview shows.
const ITEMS_MAX: usize = 10;

/// What the data would add.
#[derive(Debug)]
pub struct Preview {
    /// The number of valid items.
    pub valid: u64,
    /// The number of bad items.
    pub refused: u64,
    /// The number of valid items that are downloaded rows.
    pub corrections: u64,
    /// The first valid items.
    pub items: Vec<Item>,
    /// The first bad items.
    pub refusals: Vec<Refusal>,
    refusals_max: usize,
}

impl Preview {
    /// An empty preview that keeps up to `refusals_max` bad items.
    pub fn new(refusals_max: usize) -> Self {
        Self { valid: 0, refused: 0, corrections: 0, items: Vec::new(), refusals: Vec::new(), refusals_max }
    }

    /// Counts the next entry.
    pub fn add(&mut self, entry: &Entry) {
        match entry {
            Ok(item) => {
                self.valid += 1;
                self.corrections += u64::from(!item.corrects.is_empty());
                self.items.extend((self.items.len() < ITEMS_MAX).then(|| item.clone()));
            }
            Err(refusal) => {
                self.refused += 1;
                self.refusals.extend(
                    (self.refusals.len() < self.refusals_max).then(|| Refusal { cells: None, ..refusal.clone() }),
                );
            }
        }
    }
}
