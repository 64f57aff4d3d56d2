//! The tables of queues.

use fleet_core::{JobId, Timestamp};
use fleet_store::Record;
use fleet_store::numbered::{Additions, Extensible, Numbered, NumberedRecord};

use crate::queues::record::batch::{Batch, BatchRow, RowDigests, RowPlace};
use crate::queues::record::{
    FailedAttempt, NoRetryStatuses, Queue, QueueCounters, QueueNamespaces, Resolution, Terms, TermsUse,
};
use crate::table::declare_tables;

declare_tables! {
    /// Queues, by name.
    QUEUES(60, "queues"): String => Queue, backup: All, excerpt: Whole;
    /// Numbers of jobs of each queue except the default one.
    QUEUE_COUNTERS(61, "queue_counters"): String => QueueCounters, backup: All, excerpt: No;
    /// The terms of jobs that have some.
    TERMS(62, "terms"): JobId => Terms, backup: All, excerpt: No;
    /// The changing data of these jobs.
    TERMS_USES(63, "terms_uses"): JobId => TermsUse, backup: All, excerpt: No;
    /// Jobs with terms, by (queue, state, number).
    JOBS_BY_QUEUE(65, "jobs_by_queue"): (String, u8, u64) => JobId, backup: All, excerpt: No;
    /// Jobs with a reference from before command version 18, by (queue, reference).
    REFERENCES(66, "references"): (String, String) => JobId, backup: All, excerpt: No;
    /// Time limits of jobs, by due time.
    TIME_LIMITS(67, "time_limits"): (Timestamp, JobId) => (), backup: All, excerpt: No;
    /// Decisions of operators about dead-lettered jobs.
    RESOLUTIONS(68, "resolutions"): JobId => Resolution, backup: All, excerpt: No;
    /// The queues whose jobs hold their key from their start to their end, by name.
    KEY_HOLDING_QUEUES(76, "key_holding_queues"): String => (), backup: All, excerpt: No;
    /// Jobs with a reference, by (reference, queue, namespace).
    NAMESPACE_REFERENCES(126, "namespace_references"): (String, String, String) => JobId, backup: All, excerpt: No;
    /// The namespaces to which a queue is limited, by its name.
    QUEUE_NAMESPACES(127, "queue_namespaces"): String => QueueNamespaces, backup: All, excerpt: No;
    /// The files that were added to queues.
    BATCHES(160, "batches"): JobId => Batch, backup: All, excerpt: No;
    /// Those of each queue, by the time of their creation.
    BATCHES_BY_QUEUE(161, "batches_by_queue"): (String, Timestamp, JobId) => (), backup: All, excerpt: No;
    /// Those without a stored job, by the time of their creation. Only they can expire.
    JOBLESS_BATCHES(162, "jobless_batches"): (Timestamp, JobId) => (), backup: All, excerpt: No;
    /// The rows of each batch, by line.
    BATCH_ROWS(163, "batch_rows"): (JobId, u64) => BatchRow, backup: All, excerpt: No;
    /// The digests of the rows of each batch, by the first line of the request that brought them.
    ROW_DIGESTS(185, "row_digests"): (JobId, u64) => Numbered<RowDigests>, backup: All, excerpt: No;
    /// The row that a job runs.
    ROWS_OF_JOBS(164, "rows_of_jobs"): JobId => RowPlace, backup: All, excerpt: No;
    /// The statuses that a queue does not retry.
    NO_RETRY_STATUSES(165, "no_retry_statuses"): String => NoRetryStatuses, backup: All, excerpt: No;
}

impl Record for QueueNamespaces {
    const NAME: &'static str = "namespaces of a queue";
}

impl Record for Queue {
    const NAME: &'static str = "queue";

    fn swap_additions(&mut self, additions: &mut Additions) {
        Extensible::swap_additions(&mut self.rules, additions);
    }
}

impl Record for QueueCounters {
    const NAME: &'static str = "counters of a queue";
}

impl Record for Terms {
    const NAME: &'static str = "terms of a job";
}

impl Record for TermsUse {
    const NAME: &'static str = "use of a job's terms";
}

impl Record for FailedAttempt {
    const NAME: &'static str = "failed attempt";
}

impl Record for Resolution {
    const NAME: &'static str = "resolution";
}

impl NumberedRecord for RowDigests {
    const NAME: &'static str = "digests of rows";
}

impl Record for Batch {
    const NAME: &'static str = "batch";

    fn swap_additions(&mut self, additions: &mut Additions) {
        Extensible::swap_additions(&mut self.file, additions);
    }
}

impl Record for BatchRow {
    const NAME: &'static str = "row of a batch";
}

impl Record for RowPlace {
    const NAME: &'static str = "place of a row";
}

impl Record for NoRetryStatuses {
    const NAME: &'static str = "statuses without retries";
}
