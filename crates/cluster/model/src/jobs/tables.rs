//! The tables of jobs.

use fleet_core::{Digest, JobId, Timestamp};
use fleet_store::numbered::{Numbered, NumberedRecord};
use fleet_store::{Content, Record};

use crate::events::record::EventPlace;
use crate::jobs::record::chain::{Chain, ChainLink, RequestReceipt, SentRequest};
use crate::jobs::record::run::RunMark;
use crate::jobs::record::tree::{Tree, TreeCancellation, TreeMember};
use crate::jobs::record::{Cleanup, DefinitionUse, Ending, Job, JobNumber, JobSpec, JournalRecord, Losses, Parent};
use crate::table::declare_tables;

declare_tables! {
    /// The state of each job.
    JOBS(2, "jobs"): JobId => Job, backup: All, excerpt: No;
    /// The specification of each job.
    JOB_SPECS(3, "job_specs"): JobId => JobSpec, backup: All, excerpt: No;
    /// The input of each job.
    JOB_INPUTS(4, "job_inputs"): JobId => Content, backup: All, excerpt: No;
    /// The result of each ended job.
    JOB_ENDINGS(5, "job_endings"): JobId => Ending, backup: All, excerpt: No;
    /// All jobs by (state, rank, number): the queue and all lists.
    JOBS_BY_STATE(6, "jobs_by_state"): (u8, u8, u64) => JobId, backup: All, excerpt: No;
    /// The records of each job, by position.
    JOURNAL(7, "journal"): (JobId, u32) => JournalRecord, backup: All, excerpt: No;
    /// Events delivered to each job, by position.
    INBOX(8, "inbox"): (JobId, u32) => Content, backup: All, excerpt: No;
    /// Parked jobs with a timer, by due time.
    TIMERS(9, "timers"): (Timestamp, JobId) => (), backup: All, excerpt: No;
    /// Definitions of workflows.
    DEFINITIONS(10, "definitions"): Digest => Content, backup: All, excerpt: No;
    /// Number of jobs with each definition.
    DEFINITION_USES(11, "definition_uses"): Digest => DefinitionUse, backup: All, excerpt: No;
    /// The parent of each child job.
    PARENTS(50, "parents"): JobId => Parent, backup: All, excerpt: No;
    /// Children for which a parent waits, by (parent, standing, child).
    CHILDREN(51, "children"): (JobId, u8, JobId) => (), backup: All, excerpt: No;
    /// Ended parents whose awaited children must still be stopped.
    LEFT_ALONE(52, "left_alone"): JobId => (), backup: All, excerpt: No;
    /// The trees with unfinished jobs below their root, and cancelled ones whose root may still start some.
    TREES(53, "trees"): JobId => Numbered<Tree>, backup: All, excerpt: No;
    /// The tree of each child job.
    TREE_MEMBERS(54, "tree_members"): JobId => Numbered<TreeMember>, backup: All, excerpt: No;
    /// The unfinished jobs below each root, by (root, place).
    UNFINISHED_MEMBERS(55, "unfinished_members"): (JobId, u64) => JobId, backup: All, excerpt: No;
    /// The trees whose jobs must still be cancelled.
    TREE_CANCELLATIONS(56, "tree_cancellations"): JobId => Numbered<TreeCancellation>, backup: All, excerpt: No;
    /// The ended jobs whose journal, logs and files were deleted, with the time of that.
    DELETED_JOURNALS(57, "deleted_journals"): JobId => Timestamp, backup: All, excerpt: No;
    /// The child jobs that deleted journals have named, by (job, [`Mention`](crate::jobs::children::Mention), child).
    DELETED_MENTIONS(58, "deleted_mentions"): (JobId, u8, JobId) => (), backup: All, excerpt: No;
    /// The steps of all jobs, by position.
    RUN_MARKS(129, "run_marks"): u64 => RunMark, backup: All, excerpt: No;
    /// For each job that continues an ended one, the first job of that chain. They share their idempotency keys.
    FIRST_JOBS(148, "first_jobs"): JobId => JobId, backup: All, excerpt: No;
    /// The same pairs, by (first job, continuing job).
    CONTINUING_JOBS(149, "continuing_jobs"): (JobId, JobId) => (), backup: All, excerpt: No;
    /// The lost robots of jobs.
    LOSSES(154, "losses"): JobId => Losses, backup: All, excerpt: No;
    /// Jobs by (namespace, number), also those at other sites.
    JOBS_BY_NAMESPACE(186, "jobs_by_namespace"): (String, u64) => JobId, backup: All, excerpt: No;
    /// The number of the last job before that index began. A site that has always had the index has no row.
    LAST_UNINDEXED_JOB(187, "last_unindexed_job"): () => JobNumber, backup: All, excerpt: No;
    /// The jobs that clean up.
    CLEANUPS(166, "cleanups"): JobId => Cleanup, backup: All, excerpt: No;
    /// Those whose cleanup has no result yet, by the end of its time limit.
    CLEANUP_TIMES(167, "cleanup_times"): (Timestamp, JobId) => (), backup: All, excerpt: No;
    /// Chains of jobs, by their first job.
    CHAINS(168, "chains"): JobId => Chain, backup: All, excerpt: No;
    /// The place of each job that has a chain.
    CHAIN_LINKS(169, "chain_links"): JobId => ChainLink, backup: All, excerpt: No;
    /// The events that jobs have read before they continued as new, by (chain, place).
    CONSUMED_EVENTS(170, "consumed_events"): (JobId, u64) => (), backup: All, excerpt: No;
    /// The position of the latest request. It counts for all jobs, because a retry keeps the positions in its journal.
    LAST_REQUEST(171, "last_request"): () => EventPlace, backup: All, excerpt: No;
    /// Unread requests, by (chain, position).
    OPEN_REQUESTS(172, "open_requests"): (JobId, u64) => SentRequest, backup: All, excerpt: No;
    /// The receipts of all requests, by (chain, id).
    REQUEST_RECEIPTS(173, "request_receipts"): (JobId, Digest) => RequestReceipt, backup: All, excerpt: No;
    /// The requests that each job has read, by (job, id).
    TAKEN_REQUESTS(174, "taken_requests"): (JobId, Digest) => (), backup: All, excerpt: No;
    /// The journal's event with the latest state that the workflow of a job has set.
    WORKFLOW_STATES(175, "workflow_states"): JobId => Content, backup: All, excerpt: No;
}

impl Record for Chain {
    const NAME: &'static str = "chain of jobs";
}

impl Record for ChainLink {
    const NAME: &'static str = "place in a chain";
}

impl Record for SentRequest {
    const NAME: &'static str = "request to a job";
}

impl Record for RequestReceipt {
    const NAME: &'static str = "receipt of a request";
}

impl Record for Cleanup {
    const NAME: &'static str = "cleanup of a job";
}

impl Record for Losses {
    const NAME: &'static str = "losses of a job";
}

impl Record for RunMark {
    const NAME: &'static str = "step of a job";
}

impl Record for Job {
    const NAME: &'static str = "job";
}

impl Record for JobSpec {
    const NAME: &'static str = "job spec";
}

impl Record for Ending {
    const NAME: &'static str = "ending";
}

impl Record for JobNumber {
    const NAME: &'static str = "number of a job";
}

impl Record for JournalRecord {
    const NAME: &'static str = "journal record";
}

impl Record for DefinitionUse {
    const NAME: &'static str = "definition use";
}

impl Record for Parent {
    const NAME: &'static str = "parent of a job";
}

impl NumberedRecord for Tree {
    const NAME: &'static str = "tree of jobs";
}

impl NumberedRecord for TreeMember {
    const NAME: &'static str = "member of a tree";
}

impl NumberedRecord for TreeCancellation {
    const NAME: &'static str = "cancellation of a tree";
}
