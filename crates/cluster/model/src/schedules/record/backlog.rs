//! Starts that a schedule has accepted, and whose jobs it cannot create yet.

use std::fmt;

use fleet_core::limits::{WAITING_STARTS_BYTES_MAX, WAITING_STARTS_MAX};
use fleet_core::{JobId, Timestamp};
use fleet_store::Content;
use serde::{Deserialize, Serialize};

/// The reason of a job that has lost its file. Every member writes this text into its state, so it must never change.
pub const FILE_LOST: &str = "its file was changed or removed before the job began, so the reported content is gone";

/// The totals of a schedule's waiting starts. It exists only while at least one waits.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Backlog {
    /// The starts up to this place have their jobs, or were discarded.
    #[prost(uint64, tag = "1")]
    pub after: u64,
    /// Number of starts.
    #[prost(uint64, tag = "2")]
    pub count: u64,
    /// Total size of their inputs.
    #[prost(uint64, tag = "3")]
    pub bytes: u64,
    /// When the next job is tried. `None` while only a change of the schedule or the end of a job can help.
    #[prost(uint64, optional, tag = "4")]
    pub due_ms: Option<u64>,
}

impl Backlog {
    /// Whether senders are refused.
    pub fn is_full(&self) -> bool {
        self.count >= WAITING_STARTS_MAX || self.bytes >= WAITING_STARTS_BYTES_MAX
    }

    /// Whether it takes no start at all. Jobs and other sites cannot be refused, so their events get as much room again.
    pub fn is_overfull(&self) -> bool {
        self.count >= 2 * WAITING_STARTS_MAX || self.bytes >= 2 * WAITING_STARTS_BYTES_MAX
    }
}

/// A start that waits. Its key has the place of its event, which may have been deleted since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitingStart {
    /// The id that its job will have.
    pub job: JobId,
    /// The input of that job.
    pub input: Content,
    /// Whether its file has changed since, so that the job must not run.
    pub has_lost_file: bool,
}

/// Why a schedule starts no job for an event now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// It is paused.
    Paused,
    /// It begins at this time.
    NotBegun(Timestamp),
    /// It has reached its end or its number of runs.
    Ended,
    /// It runs one job at a time, and has one.
    EarlierJob,
}

impl fmt::Display for Obstacle {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Paused => formatter.write_str("the schedule is paused"),
            Self::NotBegun(start) => write!(formatter, "the schedule begins at {start}"),
            Self::Ended => formatter.write_str("the schedule has reached its end or its number of runs"),
            Self::EarlierJob => formatter.write_str("an earlier job has not ended"),
        }
    }
}
