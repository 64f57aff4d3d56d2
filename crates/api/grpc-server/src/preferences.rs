//! The settings of a node that change how it answers requests.

use std::time::Duration;

use fleet_core::limits;

/// Limits and defaults of requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Preferences {
    /// How long a sign-in lasts.
    pub session: Duration,
    /// The time zone of new schedules that name none; `None`: UTC.
    pub zone: Option<String>,
    /// Largest workflow file, bytes.
    pub workflow_bytes: usize,
}

impl Default for Preferences {
    fn default() -> Self {
        Self { session: Duration::from_secs(24 * 3_600), zone: None, workflow_bytes: limits::WORKFLOW_FILE_BYTES_MAX }
    }
}
