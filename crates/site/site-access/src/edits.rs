//! Counts the requests that set an object, in the leader's memory. `apply` compares the counts to notice a concurrent edit.
//!
//! A request counts from before its first read. A failed one stops counting, because its caller gets an error.

use std::collections::BTreeMap;

use fleet_protocol::pb::v1;
use parking_lot::Mutex;
use uuid::Uuid;

/// Most objects in one series of counts.
const OBJECTS_MAX: usize = 50_000;

/// The edits that this node has handled as the leader. An object is named like `queue/orders`.
#[derive(Default)]
pub struct Edits(Mutex<Series>);

#[derive(Default)]
struct Series {
    /// Chosen at the first read.
    id: Option<Uuid>,
    succeeded: BTreeMap<String, u64>,
    running: Vec<String>,
}

/// A request in progress.
#[must_use]
pub struct Edit<'a> {
    edits: &'a Edits,
    key: String,
}

impl Edits {
    /// Begins an edit of `object`.
    pub fn begin(&self, object: &str) -> Edit<'_> {
        let key = key_of(object);
        self.0.lock().running.push(key.clone());
        Edit { edits: self, key }
    }

    /// The counts of `object`, while this node leads in `term`.
    pub fn counts(&self, object: &str, term: u64) -> v1::EditCounts {
        let key = key_of(object);
        let mut series = self.0.lock();
        let id = *series.id.get_or_insert_with(Uuid::new_v4);
        v1::EditCounts {
            series: format!("{id}/{term}"),
            succeeded: series.succeeded.get(&key).copied().unwrap_or_default(),
            running: series.running.iter().filter(|running| **running == key).count() as u64,
        }
    }
}

impl Edit<'_> {
    /// Counts the request as successful.
    pub fn succeed(self) {
        let mut series = self.edits.0.lock();
        if series.succeeded.len() >= OBJECTS_MAX {
            series.succeeded.clear();
            series.id = None;
        }
        *series.succeeded.entry(self.key.clone()).or_default() += 1;
    }
}

impl Drop for Edit<'_> {
    fn drop(&mut self) {
        let mut series = self.edits.0.lock();
        if let Some(position) = series.running.iter().position(|running| *running == self.key) {
            series.running.swap_remove(position);
        }
    }
}

/// A change of a trigger also writes the schedule with its name, so they share their counts.
fn key_of(object: &str) -> String {
    object.strip_prefix("trigger/").map_or_else(|| object.to_owned(), |name| format!("schedule/{name}"))
}
