//! The parts of the commands about jobs.

mod import;

pub use import::{ImportedContents, ImportedJob};

use std::collections::BTreeSet;

use fleet_core::{Fence, JobId, Timestamp};
use fleet_store::Content;
use serde::{Deserialize, Serialize};

use crate::events::record::Awaited;
use crate::jobs::record::{JobSpec, JournalMark, JournalRecord};
use crate::since;

/// A job to accept. Everything that needs no state was checked before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Submission {
    /// Its id, created by the client or derived from its idempotency key.
    pub job: JobId,
    /// Its specification.
    pub spec: JobSpec,
    /// Priority, 0 to 20, higher first.
    pub priority: u8,
    /// The input, JSON.
    pub input: Content,
    /// The definition, JSON. Optional if the state has it.
    pub definition: Option<Content>,
}

/// Records of the robot that holds a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Records {
    /// The job.
    pub job: JobId,
    /// The fence of its assignment.
    pub fence: Fence,
    /// Position of the first record in the journal, so that repeats append nothing twice.
    pub from: u32,
    /// The records; may be empty.
    pub records: Vec<JournalRecord>,
    /// How the job continues after them.
    pub next: Next,
}

impl Records {
    /// The version that introduced the newest of their parts.
    pub(crate) fn version(&self) -> u32 {
        if matches!(self.next, Next::ContinueAsNew(_))
            || self.records.iter().any(|record| {
                matches!(
                    record.mark,
                    JournalMark::StateSet
                        | JournalMark::RequestTaken(_)
                        | JournalMark::RequestAnswered(_)
                        | JournalMark::Listens(_)
                        | JournalMark::Cancelled
                        | JournalMark::ChildCancelled(_)
                )
            })
        {
            return since::LONG_JOBS;
        }
        if self.records.iter().any(|record| record.mark == JournalMark::Checkpoint) {
            return since::LARGE_JOBS;
        }
        let opens_approval = |record: &JournalRecord| matches!(record.mark, JournalMark::ApprovalAsked(_));
        let is_new = matches!(self.next, Next::Fault { .. }) || self.records.iter().any(opens_approval);
        if is_new { since::QUEUES } else { since::BASELINE }
    }
}

/// How a job continues after a batch of records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Next {
    /// The robot continues it.
    Continue,
    /// The robot releases it until a timer is due or an event arrives.
    Park {
        /// Time of the next timer.
        wake_at: Option<Timestamp>,
        /// Number of delivered events that the robot has read.
        inbox_read: u32,
    },
    /// The workflow ended with output.
    Complete {
        /// The output, JSON.
        output: Content,
    },
    /// The workflow ended with an uncaught error.
    Fail {
        /// The error, a JSON object of RFC 7807.
        error: Content,
    },
    /// The workflow timed out.
    TimeOut {
        /// The error, a JSON object of RFC 7807.
        error: Content,
    },
    /// The robot releases the job before its end, for example on shutdown or because it must stop the job.
    HandBack,
    /// The robot releases the job until a timer is due or there is an unread event.
    Listen {
        /// Time of the next timer.
        wake_at: Option<Timestamp>,
        /// The awaited events and the read positions.
        awaited: Vec<Awaited>,
    },
    /// The workflow ended with an uncaught error that another attempt may avoid.
    Fault {
        /// The error, a JSON object of RFC 7807.
        error: Content,
        /// Position of the record with the failed effect, if the job may continue with that effect.
        failed: Option<u32>,
    },
    /// The workflow has ended, and a new job takes its place.
    ContinueAsNew(Box<Succession>),
}

/// What a job passes on to its successor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Succession {
    /// The successor's input, JSON.
    pub input: Content,
    /// The number of the job since whose acceptance the listeners have received events, if that is an earlier job.
    pub first_number: Option<u64>,
    /// The distances between the places of the events that the job has read. The places themselves might not fit an entry.
    distances: Vec<u64>,
}

impl Succession {
    /// For a job that has read the events at the places in `consumed`.
    #[must_use]
    pub fn new(input: Content, first_number: Option<u64>, consumed: &BTreeSet<u64>) -> Self {
        let distances =
            consumed.iter().scan(0, |last: &mut u64, place| Some(*place - std::mem::replace(last, *place))).collect();
        Self { input, first_number, distances }
    }

    pub(crate) fn consumed(&self) -> impl Iterator<Item = u64> {
        self.distances.iter().scan(0, |place: &mut u64, distance| {
            *place = place.saturating_add(*distance);
            Some(*place)
        })
    }
}

/// Why a robot loses a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReleaseCause {
    /// Its lease ended, or its node opened a newer session. Counts as a lost robot.
    Lost,
    /// It replied that it does not have this assignment and never will.
    Gone,
    /// It confirmed the stop.
    Stopped,
}
