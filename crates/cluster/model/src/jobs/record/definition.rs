//! Definitions of workflows, stored once per digest.

use serde::{Deserialize, Serialize};

/// Number of stored jobs with a definition.
///
/// Ended jobs count too: `retry` runs their definition again, and `job get` replays it. The count is a separate row
/// because every submit changes it, and the definition may be large.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DefinitionUse {
    /// Stored jobs with this definition.
    pub jobs: u64,
}
