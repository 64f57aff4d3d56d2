//! The pause of a site for maintenance. It is the only document that the state machine reads.

use fleet_core::Timestamp;
use serde::{Deserialize, Serialize};

/// The kind and name of the document.
pub const PAUSE_KEY: (&str, &str) = ("pause", "site");

/// No job starts until a time. Later releases may only add optional fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pause {
    /// Its start.
    pub since: Timestamp,
    /// Its end.
    pub until: Timestamp,
    /// The operator's reason; may be empty.
    pub reason: String,
}

impl Pause {
    /// Whether it has not ended at `now`.
    pub fn lasts_at(&self, now: Timestamp) -> bool {
        now < self.until
    }
}
