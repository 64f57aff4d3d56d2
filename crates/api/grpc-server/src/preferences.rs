//! The settings of a node that change how it answers requests.

use std::time::Duration;

use fleet_core::{Error, ErrorKind, limits};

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

impl Preferences {
    /// Refuses a workflow `file` of a client that is above the configured limit. The intake applies the fixed one.
    pub(crate) fn check_workflow(&self, file: &[u8]) -> Result<(), Error> {
        let (length, bound) = (file.len(), self.workflow_bytes);
        if length <= bound || bound == limits::WORKFLOW_FILE_BYTES_MAX {
            return Ok(());
        }
        let message = format!("the workflow file has {length} bytes, at most {bound} are allowed");
        Err(Error::new(ErrorKind::InvalidInput, message).with_next_step("Shorten it, or raise `workflows.file-bytes`."))
    }
}
