//! The steps of one poll of a trigger.

use fleet_core::Digest;
use fleet_store::Content;
use serde::{Deserialize, Serialize};

use crate::events::command::Publication;

/// A step of a poll. Items are named by the digests of their keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PollStep {
    /// Opens the poll, and submits the job of its source.
    Begin,
    /// Starts the job of an item and remembers the item, unless it is remembered already.
    Fire {
        /// The item.
        item: Digest,
        /// Its event.
        publication: Publication,
        /// The input of its job.
        input: Content,
    },
    /// Remembers that the list has these items, without a job.
    Listed(Vec<Digest>),
    /// Notes that the list lacks these items.
    Missing(Vec<Digest>),
    /// Forgets these items.
    Forget(Vec<Digest>),
    /// Closes the poll.
    End {
        /// Whether the source has returned a list.
        has_listed: bool,
        /// What was wrong; empty if nothing.
        error: String,
    },
    /// Stores the position for the next poll, after all items of the list.
    Advance {
        /// The cursor, JSON; empty if there is none.
        cursor: String,
        /// The definition of the source, if all lists so far were cut.
        cut_source: Option<Digest>,
    },
    /// Stores an error that later polls do not clear.
    KeepError(String),
}
