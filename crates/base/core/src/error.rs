//! The closed set of error kinds. Each crate has its own error type with a `kind()`. The kind alone determines the gRPC
//! code, the HTTP status, the exit code and whether a retry can help.

use std::fmt;
use std::io;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::JobId;

/// The title of a job's error after a denied approval. Workflows catch it by this title, so it never changes.
pub const APPROVAL_DENIED: &str = "Approval denied";
/// The same after an approval that nobody decided in time.
pub const APPROVAL_EXPIRED: &str = "Approval expired";

/// The category of an error, as far as the caller can act on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ErrorKind {
    /// The input is wrong; a retry cannot help.
    InvalidInput,
    /// The named object does not exist.
    NotFound,
    /// The object exists already with different content.
    Conflict,
    /// The object is in a state that does not allow the operation.
    FailedPrecondition,
    /// The caller sent no credentials, or invalid ones.
    Unauthenticated,
    /// The caller is authenticated but not allowed to do this.
    PermissionDenied,
    /// A limit is reached; a later retry may succeed.
    ResourceExhausted,
    /// This node is not the leader; the error may name the leader.
    NotLeader,
    /// No quorum, no leader or no link; retry later.
    Unavailable,
    /// The deadline passed. A write may or may not have taken effect.
    DeadlineExceeded,
    /// This version does not support the operation.
    Unsupported,
    /// A bug or a disk failure.
    Internal,
}

impl ErrorKind {
    /// Every kind, for tables and tests.
    pub const ALL: [Self; 12] = [
        Self::InvalidInput,
        Self::NotFound,
        Self::Conflict,
        Self::FailedPrecondition,
        Self::Unauthenticated,
        Self::PermissionDenied,
        Self::ResourceExhausted,
        Self::NotLeader,
        Self::Unavailable,
        Self::DeadlineExceeded,
        Self::Unsupported,
        Self::Internal,
    ];

    /// Whether the same call may succeed later without any change by the caller.
    pub const fn is_retryable(self) -> bool {
        matches!(self, Self::ResourceExhausted | Self::NotLeader | Self::Unavailable | Self::DeadlineExceeded)
    }

    /// The exit code of a command that ends with this kind: 1 failure or conflict, 2 usage or invalid input, 3 not
    /// found, 4 unavailable, exhausted or timed out, 5 denied.
    pub const fn exit_code(self) -> u8 {
        match self {
            Self::Conflict | Self::FailedPrecondition | Self::Internal => 1,
            Self::InvalidInput | Self::Unsupported => 2,
            Self::NotFound => 3,
            Self::ResourceExhausted | Self::NotLeader | Self::Unavailable | Self::DeadlineExceeded => 4,
            Self::Unauthenticated | Self::PermissionDenied => 5,
        }
    }

    /// The stable name of this kind on the wire and in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::InvalidInput => "invalid_input",
            Self::NotFound => "not_found",
            Self::Conflict => "conflict",
            Self::FailedPrecondition => "failed_precondition",
            Self::Unauthenticated => "unauthenticated",
            Self::PermissionDenied => "permission_denied",
            Self::ResourceExhausted => "resource_exhausted",
            Self::NotLeader => "not_leader",
            Self::Unavailable => "unavailable",
            Self::DeadlineExceeded => "deadline_exceeded",
            Self::Unsupported => "unsupported",
            Self::Internal => "internal",
        }
    }

    /// The kind named `text`.
    pub fn from_name(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.as_str() == text)
    }
}

impl fmt::Display for ErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// An error that can cross an interface: kind, message and next step.
///
/// The message names the operation and its object, in lower case and without a final period. The source is kept for the
/// log and never repeated in the message.
#[derive(Debug)]
pub struct Error {
    /// The category.
    pub kind: ErrorKind,
    /// The failed operation and its object.
    pub message: String,
    /// The next step for the user, as a sentence.
    pub next_step: Option<String>,
    /// The delay before a retry, if the kind allows one.
    pub retry_after: Option<Duration>,
    /// Address of the leader (`host:port`), for [`ErrorKind::NotLeader`].
    pub leader_hint: Option<String>,
    /// The job that already has the id, key or reference, for [`ErrorKind::Conflict`]. Boxed to keep every result small.
    pub job: Option<Box<JobId>>,
    /// Whether the caller's credential was revoked, for [`ErrorKind::Unauthenticated`].
    pub is_revoked: bool,
    details: Option<Box<Details>>,
}

/// The rarely used parts of an [`Error`]. They are boxed to keep every result small.
#[derive(Debug, Default)]
struct Details {
    /// The operation that the message names before its reason.
    operation: Option<&'static str>,
    source: Option<Box<dyn std::error::Error + Send + Sync>>,
    next_step_without_flags: Option<String>,
}

impl Error {
    /// An error of `kind` with `message`.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            next_step: None,
            retry_after: None,
            leader_hint: None,
            job: None,
            is_revoked: false,
            details: None,
        }
    }

    /// The error of `operation`, which cannot read a file that the user has named. `if_missing` is the next step if the
    /// file does not exist.
    pub fn unreadable(operation: String, source: io::Error, if_missing: &str) -> Self {
        let error = match source.kind() {
            io::ErrorKind::NotFound => Self::new(ErrorKind::NotFound, operation).with_next_step(if_missing),
            io::ErrorKind::PermissionDenied => Self::new(ErrorKind::PermissionDenied, operation)
                .with_next_step("Check the owner and the permissions of the file and its directories."),
            _ => Self::new(ErrorKind::InvalidInput, operation),
        };
        error.with_source(source)
    }

    /// Adds the next step for the user.
    #[must_use]
    pub fn with_next_step(mut self, next_step: impl Into<String>) -> Self {
        self.next_step = Some(next_step.into());
        if let Some(details) = &mut self.details {
            details.next_step_without_flags = None;
        }
        self
    }

    /// Puts `operation` in front of the message. A caller whose own operation includes it can still get the [`Self::reason`].
    #[must_use]
    pub fn in_operation(mut self, operation: &'static str) -> Self {
        self.message = format!("{operation}: {}", self.message);
        self.details.get_or_insert_default().operation = Some(operation);
        self
    }

    /// The message without the operation that [`Self::in_operation`] has added.
    pub fn reason(&self) -> &str {
        let operation = self.details.as_ref().and_then(|details| details.operation);
        let reason = operation.and_then(|operation| self.message.strip_prefix(operation)?.strip_prefix(": "));
        reason.unwrap_or(&self.message)
    }

    /// Adds another form of the next step for callers without a command line. A step needs it if it names a flag that no
    /// parameter replaces, such as `--endpoint`.
    #[must_use]
    pub fn with_next_step_without_flags(mut self, next_step: impl Into<String>) -> Self {
        self.details.get_or_insert_default().next_step_without_flags = Some(next_step.into());
        self
    }

    /// The form of the next step for callers without a command line, if it has one of its own.
    pub fn next_step_without_flags(&self) -> Option<&str> {
        self.details.as_ref()?.next_step_without_flags.as_deref()
    }

    /// Marks the caller's credential as revoked.
    #[must_use]
    pub fn revoked(self) -> Self {
        Self { is_revoked: true, ..self }
    }

    /// Adds the cause for the log.
    #[must_use]
    pub fn with_source(mut self, source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        self.details.get_or_insert_default().source = Some(source.into());
        self
    }

    /// Adds the delay before a retry.
    #[must_use]
    pub fn with_retry_after(mut self, delay: Duration) -> Self {
        self.retry_after = Some(delay);
        self
    }

    /// Adds the job that is in the way.
    #[must_use]
    pub fn with_job(mut self, job: JobId) -> Self {
        self.job = Some(Box::new(job));
        self
    }

    /// Adds the address of the leader.
    #[must_use]
    pub fn with_leader_hint(mut self, address: impl Into<String>) -> Self {
        self.leader_hint = Some(address.into());
        self
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.details.as_ref()?.source.as_deref().map(|source| source as &(dyn std::error::Error + 'static))
    }
}

/// The messages of `error` and its sources, outermost first, joined by `: `. For logs.
pub fn chain(error: &(dyn std::error::Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        text.push_str(": ");
        text.push_str(&cause.to_string());
        next = cause.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kind_names_parse_back() {
        for kind in ErrorKind::ALL {
            assert_eq!(ErrorKind::from_name(kind.as_str()), Some(kind));
            assert!((1..=5).contains(&kind.exit_code()));
        }
        assert_eq!(ErrorKind::from_name("other"), None);
    }

    #[test]
    fn chain_prints_every_cause_once() {
        let inner = Error::new(ErrorKind::Internal, "write page 7");
        let outer = Error::new(ErrorKind::Unavailable, "append to the log").with_source(inner);
        assert_eq!(chain(&outer), "append to the log: write page 7");
    }
}
