//! The tables of approvals.

use fleet_core::{JobId, Timestamp};
use fleet_store::Record;

use crate::approvals::record::Approval;
use crate::table::declare_tables;

declare_tables! {
    /// Approvals, by id.
    APPROVALS(90, "approvals"): JobId => Approval, backup: All, excerpt: No;
    /// Open approvals, by number.
    OPEN_APPROVALS(91, "open_approvals"): u64 => JobId, backup: All, excerpt: No;
    /// Open approvals that expire or need a reminder, by due time.
    APPROVAL_TIMES(92, "approval_times"): (Timestamp, JobId) => (), backup: All, excerpt: No;
    /// Approvals of each job, by (job, approval).
    APPROVALS_OF_JOB(93, "approvals_of_job"): (JobId, JobId) => (), backup: All, excerpt: No;
}

impl Record for Approval {
    const NAME: &'static str = "approval";
}
