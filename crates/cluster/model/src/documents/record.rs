//! Documents: small JSON objects about the operation of a site, such as alerts and encrypted secrets.

use fleet_core::Timestamp;
use fleet_store::Payload;
use serde::{Deserialize, Serialize};

/// The kind of a document, and its name within the kind.
pub type DocumentKey = (String, String);

/// A document. This crate does not interpret the value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentRow {
    /// The value, JSON.
    pub value: Payload,
    /// Time of the last change.
    pub changed_at: Timestamp,
}

/// Number of the documents of a kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentCount(pub u32);
