//! The cleanup of a job that was cancelled or has missed a deadline.

use fleet_core::Timestamp;
use fleet_journal::cleanup::{FINISHED, NO_STEP};
use fleet_store::{Content, Error};
use serde::{Deserialize, Serialize};

use super::journal::standard_error;
use super::{Job, JobState};
use crate::jobs::record::reason::Reason;
use crate::queues::record::inline_error;

pub use fleet_journal::cleanup::{OUT_OF_TIME, TIMED_OUT};

/// The result of a cleanup that an operator has stopped.
pub const FORCED: &str = "the cancellation was forced, so the cleanup did not finish";
/// The beginning of the reason of a job that its cleanup [fails](Cleanup::fails_job).
const FAILED: &str = "not cleaned up: ";

/// A request to clean up. It exists until its job ends. Each member writes its texts into its state, so they never change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cleanup {
    /// The state in which the job ends, unless the cleanup [fails it](Self::fails_job).
    pub end: JobState,
    /// Why the job must end.
    pub cause: Reason,
    /// The end of its time limit.
    pub due: Timestamp,
    /// Whether the job's journal has the request.
    pub is_journaled: bool,
    /// How it has ended, once that is decided.
    pub result: Option<String>,
    /// Since when it cannot work. If this is set, its time limit begins anew with its next robot.
    pub stalled_since: Option<Timestamp>,
}

impl Cleanup {
    /// A request that the journal lacks.
    #[must_use]
    pub fn new(end: JobState, cause: Reason, due: Timestamp) -> Self {
        Self { end, cause, due, is_journaled: false, result: None, stalled_since: None }
    }

    /// Whether a cancelled job that ends now must fail, because it may leave work that nobody knows about.
    #[must_use]
    pub fn fails_job(&self) -> bool {
        let result = self.result.as_deref().unwrap_or_default();
        let outcome = result.split("; ").find(|part| *part != TIMED_OUT);
        self.end == JobState::Cancelled && !matches!(outcome, Some(FINISHED | NO_STEP | FORCED))
    }

    /// The job's reason, with the `other` one that its row has.
    #[must_use]
    pub fn reason(&self, state: JobState, other: Option<&Reason>) -> String {
        let cause = &self.cause;
        let other = other.map(|reason| format!(": {reason}")).unwrap_or_default();
        match &self.result {
            // The report on a timeout names its cause itself.
            Some(result) if result.starts_with(&cause.to_string()) => result.clone(),
            Some(result) => format!("{cause}; {result}"),
            None if state.is_ended() => format!("{cause}; the cleanup did not finish{other}"),
            None => format!("{cause}; the cleanup may run until {}{other}", self.due),
        }
    }

    /// Its result if the workflow has ended with an `error` that is no [report](report_in).
    #[must_use]
    pub fn failure(&self, error: &Content) -> String {
        let what = if self.is_journaled { "the cleanup failed" } else { "the job had failed before its cleanup" };
        inline_error(error).map_or_else(|| what.to_owned(), |error| format!("{what}: {}", error.brief()))
    }
}

/// The stored form of the `reason` for which a cleanup [fails](Cleanup::fails_job) its job.
#[must_use]
pub fn unfinished_reason(reason: &str) -> Reason {
    Reason::Text(format!("{FAILED}{reason}"))
}

/// Whether `job` was cancelled, and has failed because its cleanup did not finish.
#[must_use]
pub fn has_failed_after_cancellation(job: &Job) -> bool {
    job.state == JobState::Failed && matches!(&job.reason, Some(Reason::Text(text)) if text.starts_with(FAILED))
}

/// The error of a job that its cleanup [fails](Cleanup::fails_job) for this `reason`.
///
/// # Errors
/// If it cannot be encoded.
pub fn unfinished_error(reason: &str) -> Result<Content, Error> {
    standard_error(
        "Cleanup not finished",
        format!("{reason}; undo the remaining steps yourself, then use `fleetctl deadletter resolve`"),
    )
}

/// The interpreter's report on a cleanup, if the last `error` of a workflow is a cancellation or its own timeout.
#[must_use]
pub fn report_in(error: &Content) -> Option<String> {
    let error = inline_error(error).filter(|error| error.instance.as_deref() == Some("/"))?;
    if error.is_cancellation() || error.status == 408 { error.detail } else { None }
}
