//! What the clients and the server of the backup service share.

use std::fmt;
use std::time::Duration;

use fleet_core::{Error, ErrorKind};

use crate::pb::v1;

/// Most bytes of an archive in one message.
pub const PART_BYTES_MAX: usize = 1024 * 1024;
/// The pause between two requests for the state of a task.
pub const POLL_EVERY: Duration = Duration::from_millis(200);

impl v1::BackupTask {
    /// Whether the task has completed.
    ///
    /// # Errors
    /// The error with which it failed.
    pub fn is_completed(&self) -> Result<bool, Error> {
        if self.error.is_empty() {
            return Ok(self.ended);
        }
        let mut error = Error::new(ErrorKind::from_name(&self.error_kind).unwrap_or(ErrorKind::Internal), &self.error);
        error.next_step = Some(self.next_step.clone()).filter(|next_step| !next_step.is_empty());
        Err(error)
    }
}

/// Without the passphrase.
impl fmt::Debug for v1::ExportBackupRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExportBackupRequest").field("id", &self.id).finish_non_exhaustive()
    }
}

/// Without the passphrase.
impl fmt::Debug for v1::OpenBackupRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OpenBackupRequest").field("id", &self.id).finish_non_exhaustive()
    }
}
