//! Groups items into requests that a node accepts.

use crate::Entry;

/// Most items in one request.
const ITEMS_MAX: usize = 500;
/// Bytes of input after which a request is full. With the largest item, it stays below the limit of 2 MiB.
const FULL_BYTES: usize = 1024 * 1024;

/// The items of one request.
#[derive(Debug, Default)]
pub struct Batch {
    items: Vec<Entry>,
    bytes: usize,
}

impl Batch {
    /// Adds a valid or bad item. Returns all items if they fill a request, and then begins the next one.
    pub fn push(&mut self, entry: Entry) -> Option<Vec<Entry>> {
        self.bytes += match &entry {
            Ok(item) => item.cells.iter().chain([&item.input]).map(|value| value.to_string().len()).sum(),
            // A bad correction changes nothing, so it is not sent.
            Err(refusal) => refusal.reason().len() + refusal.cells.as_ref()?.to_string().len(),
        };
        self.items.push(entry);
        (self.items.len() >= ITEMS_MAX || self.bytes >= FULL_BYTES).then(|| std::mem::take(self).items)
    }

    /// The items of the last request, if there are any.
    pub fn finish(self) -> Option<Vec<Entry>> {
        Some(self.items).filter(|items| !items.is_empty())
    }
}
