//! Commands that create a job with the beginning of its journal. An entry is small, so the journal comes in parts.

use fleet_core::JobId;
use serde::{Deserialize, Serialize};

use crate::jobs::command::Submission;
use crate::jobs::record::JournalRecord;
use crate::queues::record::Terms;
use crate::retries::record::DraftPlan;

/// A command about the draft of a job's journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "an action has it in a box")]
pub enum DraftCommand {
    /// Adds records to the draft of a job that does not exist yet. The first part creates the draft.
    Append {
        /// The job.
        job: JobId,
        /// The same in all parts.
        plan: DraftPlan,
        /// Position of the first record, so that repeats append nothing twice.
        from: u32,
        /// The records.
        records: Vec<JournalRecord>,
    },
    /// Deletes a limited number of a draft's records, and the draft after the last one.
    Discard {
        /// The job.
        job: JobId,
        /// The token of the draft, so that a late repeat has no effect.
        token: u128,
    },
    /// Accepts a job whose journal is its draft. A repeat has the same outcome.
    Begin {
        /// The job.
        submission: Submission,
        /// Its terms, if it has some.
        terms: Option<Terms>,
        /// The token of the draft.
        token: u128,
        /// The number of its records.
        length: u32,
        /// Whether to refuse it if another job retries the ended one, whose work it would repeat.
        is_only_retry: bool,
    },
}
