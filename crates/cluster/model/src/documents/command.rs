//! The command about documents.

use fleet_core::Digest;
use fleet_store::Payload;
use serde::{Deserialize, Serialize};

use crate::documents::record::DocumentKey;
use crate::events::command::Publication;

/// Changes documents and publishes events about the change, all or none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentCommand {
    /// The changes, each of another document.
    pub changes: Vec<DocumentChange>,
    /// The events.
    pub events: Vec<Publication>,
}

/// Creates, replaces or deletes a document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentChange {
    /// Its kind and name.
    pub key: DocumentKey,
    /// SHA-256 of the value that the proposer has read. `None`: there was none.
    pub replaces: Option<Digest>,
    /// Its new value. `None` deletes it.
    pub value: Option<Payload>,
}
