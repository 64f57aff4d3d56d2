//! Polling triggers: their settings, their latest poll, and the items that they remember.

use serde::{Deserialize, Serialize};

use crate::jobs::record::JobSpec;

/// Most items that one trigger remembers.
pub const POLLED_ITEMS_MAX: u64 = 100_000;

/// The settings of a polling trigger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PollWatch {
    /// The specification of the jobs that return the list.
    pub source: JobSpec,
    /// The expression for the key of an item.
    pub item_key: String,
    /// Time between the end of a poll and the next one, milliseconds.
    pub check_every_ms: u64,
    /// Whether the items of the first list start jobs.
    pub includes_existing: bool,
    /// An item that was missing from all lists for this long is forgotten, milliseconds.
    pub remember_ms: u64,
}

/// The progress of a polling trigger.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PollProgress {
    /// The number of its latest poll, from 1. The id of the source's job follows from it.
    pub number: u64,
    /// Whether that poll has not been processed completely.
    pub is_open: bool,
    /// Whether any list has been processed.
    pub has_listed: bool,
    /// Number of remembered items.
    pub items: u64,
    /// The counted time at which the latest poll began, milliseconds. Its list says nothing about later times.
    pub begun_ms: u64,
}

/// What the polls of a trigger pass on to the next one.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct PollPosition {
    /// The cursor of the last list whose items were all accepted, JSON. Empty if there is none.
    #[prost(string, tag = "1")]
    pub cursor: String,
    /// The digest of the source's definition, while all lists so far were cut. Another source may show further old items.
    #[prost(bytes = "vec", tag = "2")]
    pub cut_source: Vec<u8>,
    /// An error about items that may have got no job. It stays until an operator enables the trigger.
    #[prost(string, tag = "3")]
    pub lasting_error: String,
}

/// An item that starts no further job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolledItem {
    /// The counted time since which all lists have lacked it, milliseconds.
    pub missing_since_ms: Option<u64>,
}
