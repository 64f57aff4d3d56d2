//! The tables of triggers.

use fleet_core::{Digest, NodeId};
use fleet_store::Record;
use fleet_store::numbered::{Numbered, NumberedRecord};

use crate::table::declare_tables;
use crate::triggers::record::poll::{PollPosition, PollProgress, PolledItem};
use crate::triggers::record::{FileStart, SeenFile, Trigger};

declare_tables! {
    /// Triggers, by name.
    TRIGGERS(80, "triggers"): String => Trigger, backup: Encrypted, excerpt: Whole;
    /// Files that triggers have reported, by (id of the trigger, node or zeros, digest of the path).
    SEEN_FILES(81, "seen_files"): (u128, NodeId, Digest) => SeenFile, backup: Encrypted, excerpt: Whole;
    /// Deleted triggers and removed nodes whose files must still be forgotten, as in the keys of these files.
    LEFT_FILES(82, "left_files"): (u128, NodeId) => (), backup: Encrypted, excerpt: No;
    /// The progress of polling triggers, by their ids.
    POLLS(83, "polls"): u128 => PollProgress, backup: Encrypted, excerpt: No;
    /// The items that polling triggers remember, by (id of the trigger, digest of the key).
    POLLED_ITEMS(84, "polled_items"): (u128, Digest) => PolledItem, backup: Encrypted, excerpt: No;
    /// The position of each polling trigger, by its id.
    POLL_POSITIONS(85, "poll_positions"): u128 => Numbered<PollPosition>, backup: Encrypted, excerpt: No;
    /// The starts of reported files, by (trigger, digest of the path, node). Each has a row in [`SEEN_FILES`].
    FILE_STARTS(86, "file_starts"): (u128, Digest, NodeId) => Numbered<FileStart>, backup: Encrypted, excerpt: No;
}

impl Record for PollProgress {
    const NAME: &'static str = "progress of a polling trigger";
}

impl Record for PolledItem {
    const NAME: &'static str = "polled item";
}

impl Record for Trigger {
    const NAME: &'static str = "trigger";
}

impl NumberedRecord for PollPosition {
    const NAME: &'static str = "position of a poll";
}

impl NumberedRecord for FileStart {
    const NAME: &'static str = "start of a file";
}

impl Record for SeenFile {
    const NAME: &'static str = "seen file";
}
