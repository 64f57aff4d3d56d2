//! Groups items into requests that a node accepts.

use crate::Item;

/// Most items in one request.
const ITEMS_MAX: usize = 500;
/// Bytes of input after which a request is full. With the largest item, it stays below the limit of 2 MiB.
const FULL_BYTES: usize = 1024 * 1024;

/// The items of one request.
#[derive(Debug, Default)]
pub struct Batch {
    items: Vec<Item>,
    bytes: usize,
}

impl Batch {
    /// Adds an item. Returns all items if they fill a request, and then begins the next one.
    pub fn push(&mut self, item: Item) -> Option<Vec<Item>> {
        self.bytes += item.input.to_string().len();
        self.items.push(item);
        (self.items.len() >= ITEMS_MAX || self.bytes >= FULL_BYTES).then(|| std::mem::take(self).items)
    }

    /// The items of the last request, if there are any.
    pub fn finish(self) -> Option<Vec<Item>> {
        Some(self.items).filter(|items| !items.is_empty())
    }
}
