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
    pub fn check_workflow(&self, file: &[u8]) -> Result<(), Error> {
        let (length, bound) = (file.len(), self.workflow_bytes);
        if length <= bound || bound == limits::WORKFLOW_FILE_BYTES_MAX {
            return Ok(());
        }
        let message = format!("the workflow file has {length} bytes, at most {bound} are allowed");
        Err(Error::new(ErrorKind::InvalidInput, message).with_next_step("Shorten it, or raise `workflows.file-bytes`."))
    }
}

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::assert_refused;

    use super::*;

    #[test]
    fn only_a_configured_limit_refuses_a_file() {
        let strict = Preferences { workflow_bytes: 3, ..Preferences::default() };
        assert!(strict.check_workflow(b"abc").is_ok());
        assert_refused(strict.check_workflow(b"abcd"), ErrorKind::InvalidInput, "has 4 bytes, at most 3");

        let large = vec![b' '; limits::WORKFLOW_FILE_BYTES_MAX + 1];
        assert!(Preferences::default().check_workflow(&large).is_ok(), "the intake applies the fixed limit");
    }
}
