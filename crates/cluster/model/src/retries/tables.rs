//! The tables of further attempts and drafts.

use fleet_core::JobId;
use fleet_store::Record;

use crate::queues::record::FailedAttempt;
use crate::retries::record::JournalDraft;
use crate::table::declare_tables;

declare_tables! {
    /// Failed attempts of jobs that ran again, by (job, number from 1).
    FAILED_ATTEMPTS(64, "failed_attempts"): (JobId, u32) => FailedAttempt, backup: All, excerpt: No;
    /// Drafts of the journals of jobs that do not exist yet.
    DRAFTS(69, "drafts"): JobId => JournalDraft, backup: All, excerpt: No;
}

impl Record for JournalDraft {
    const NAME: &'static str = "draft";
}
