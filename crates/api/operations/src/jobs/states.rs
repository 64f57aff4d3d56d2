//! The states of jobs, and of what belongs to them.

use crate::output::states::states;

states! {
    /// The state of a job.
    JobState {
        Queued = "queued",
        Assigned = "assigned",
        Running = "running",
        Waiting = "waiting",
        AwaitingApproval = "awaiting_approval",
        Suspended = "suspended",
        Stopping = "stopping",
        Transferring = "transferring",
        Completed = "completed",
        Failed = "failed",
        Cancelled = "cancelled",
        TimedOut = "timed_out",
        DeadLettered = "dead_lettered",
    }

    /// The state of a task, or of one of its runs. Only a run is `skipped` in a response.
    TaskState {
        Pending = "pending",
        Running = "running",
        Waiting = "waiting",
        Suspended = "suspended",
        Completed = "completed",
        Faulted = "faulted",
        Cancelled = "cancelled",
        Skipped = "skipped",
    } + only_in_clients {
        Kept = "kept",
    }

    /// What has become of a request to a job. It is `unanswered` if the job has ended without a response.
    RequestState {
        Pending = "pending",
        Responded = "responded",
        Rejected = "rejected",
        Unanswered = "unanswered",
    }

    /// Whether the content of a job's file can be read.
    FileState {
        Available = "available",
        Unreachable = "unreachable",
        Deleted = "deleted",
    }
}

impl JobState {
    /// Whether the job has ended without an output, and nobody has cancelled it.
    pub const fn is_failure(&self) -> bool {
        matches!(self, Self::Failed | Self::TimedOut | Self::DeadLettered)
    }
}
