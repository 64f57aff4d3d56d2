//! The reason for a job's state, for people: `reason` of `job get`.

use std::fmt;

use fleet_core::{Fence, JobId, NodeId, SiteName, Timestamp};
use serde::{Deserialize, Serialize};

/// Why a job is queued, waiting or ended. Add new reasons at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// Its robot was lost. It waits for another one.
    RobotLost {
        /// Its last node.
        node: NodeId,
        /// Number of lost robots.
        lost: u32,
        /// Number of lost robots that the job may have.
        lost_max: u32,
    },
    /// Its robot did not accept it, or released it.
    GivenBack {
        /// Its last node.
        node: NodeId,
    },
    /// Its node is being drained.
    Drained {
        /// Its last node.
        node: NodeId,
    },
    /// It waits for a timer.
    TimerRuns {
        /// Time of the timer.
        due: Timestamp,
    },
    /// It waits for an event.
    EventAwaited,
    /// An operator paused it.
    PausedByOperator,
    /// An operator cancelled it.
    CancelledByOperator,
    /// It timed out.
    TimeOver,
    /// Its robots were lost too often.
    LostTooOften {
        /// Number of lost robots.
        lost: u32,
        /// Number of lost robots that the job may have.
        lost_max: u32,
    },
    /// Its journal would exceed the limit.
    JournalFull {
        /// The limit, bytes.
        bytes_max: u64,
    },
    /// Any other reason.
    Text(String),
    /// It is being sent to another site.
    Moving {
        /// The site.
        site: SiteName,
        /// Why that site was chosen; empty if the sender chose it.
        because: String,
    },
    /// Another site can never run it. It is queued here again, or has failed if it named that site.
    Returned {
        /// The other site.
        site: SiteName,
        /// The reason that the site gave.
        why: String,
    },
    /// It was recalled before another site had accepted it.
    Recalled {
        /// The other site.
        site: SiteName,
    },
    /// Its move to another site was abandoned. It may run there too.
    Abandoned {
        /// The other site.
        site: SiteName,
    },
    /// It waits for events.
    Listens {
        /// The first few types; the empty type stands for all.
        types: Vec<String>,
        /// Time at which it continues without an event.
        due: Option<Timestamp>,
    },
    /// It waits for the end of a child, perhaps of several.
    ChildAwaited {
        /// The child.
        job: JobId,
    },
    /// Its parent no longer waits for it.
    LeftByParent {
        /// The parent.
        job: JobId,
    },
    /// An attempt failed, and it runs again.
    RetryAwaited {
        /// The error in a few words.
        error: String,
        /// Number of the next attempt, from 2.
        attempt: u32,
        /// Number of attempts that it may have.
        attempts_max: u32,
        /// Start of the next attempt.
        due: Timestamp,
    },
    /// All its attempts failed.
    AttemptsFailed {
        /// Their number.
        attempts: u32,
    },
    /// An attempt failed with an error after which the job does not run again.
    ErrorRepeats {
        /// Number of the attempt, from 1.
        attempt: u32,
        /// Number of attempts that it could have had.
        attempts_max: u32,
    },
    /// It did not start in time.
    NotStarted {
        /// The time limit.
        due: Timestamp,
    },
    /// It did not end in time.
    NotEnded {
        /// The time limit.
        due: Timestamp,
    },
    /// Robots held it for too long.
    RanTooLong {
        /// The maximum, milliseconds.
        max_ms: u64,
    },
    /// A worker outside the fleet does its work. The job's timer is the end of the lease.
    Leased(WorkerLease),
    /// It has lost several robots in a row, and pauses before it gets the next one.
    RobotLostAgain {
        /// Number of these robots.
        lost: u32,
        /// The end of the pause.
        due: Timestamp,
    },
    /// It was recalled, and is paused until an operator chooses where it runs.
    PausedByRecall {
        /// The site to which it was sent.
        site: SiteName,
    },
}

/// The tag of jobs that workers outside the fleet may claim.
pub const EXTERNAL_TAG: &str = "external";

/// The right of a worker outside the fleet to end a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerLease {
    /// The name that the worker gave.
    pub worker: String,
    /// The proof of the lease.
    pub fence: Fence,
    /// The last report of the worker; may be empty.
    pub progress: String,
}

/// Characters of a title in the reason of a job, whose row is written often.
const EXCERPT_CHARACTERS_MAX: usize = 100;

/// The beginning of a title for the reason of a job. Each member writes it into its state, so the result must never
/// change.
pub fn excerpt(title: &str) -> String {
    title.chars().take(EXCERPT_CHARACTERS_MAX).collect()
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RobotLost { lost, lost_max, .. } => {
                write!(f, "robot lost ({lost} of at most {lost_max} times)")
            }
            Self::RobotLostAgain { lost, due } => write!(
                f,
                "robot lost {lost} times in a row, so it continues at {due}; slow machines need `fleetctl site patience 5`"
            ),
            Self::GivenBack { .. } => f.write_str("returned by its robot"),
            Self::Drained { .. } => f.write_str("its node is draining"),
            Self::TimerRuns { due } => write!(f, "waits until {due}"),
            Self::EventAwaited => f.write_str("waits for an event"),
            Self::PausedByOperator => f.write_str("paused by an operator"),
            Self::CancelledByOperator => f.write_str("cancelled by an operator"),
            Self::TimeOver => f.write_str("timed out"),
            Self::LostTooOften { lost, lost_max } => {
                write!(f, "robot lost {lost} times; at most {lost_max} are allowed")
            }
            Self::JournalFull { bytes_max } => write!(f, "its journal would be larger than {bytes_max} bytes"),
            Self::ChildAwaited { job } => write!(f, "waits for child {job}"),
            Self::LeftByParent { job } => write!(f, "its parent {job} no longer waits for it"),
            Self::Text(text) => f.write_str(text),
            Self::Listens { types, due } => {
                let named: Vec<&str> = types.iter().map(String::as_str).filter(|name| !name.is_empty()).collect();
                match named.len() == types.len() && !named.is_empty() {
                    true => write!(f, "listens for an event `{}`", named.join("` or `"))?,
                    false => f.write_str("listens for events")?,
                }
                due.map_or(Ok(()), |due| write!(f, ", until {due}"))
            }
            Self::Moving { site, because } if because.is_empty() => write!(f, "goes to site {site}"),
            Self::Moving { site, because } => write!(f, "goes to site {site}: {because}"),
            Self::Returned { site, why } => write!(f, "came back from site {site}: {why}"),
            Self::Recalled { site } => write!(f, "recalled on its way to site {site}"),
            Self::PausedByRecall { site } => write!(
                f,
                "recalled on its way to site {site}; `fleetctl job resend` sends it there again, `job resume` runs it at this \
                 site, and `job cancel` ends it"
            ),
            Self::Abandoned { site } => write!(f, "the move to site {site} was abandoned; the job may run there too"),
            Self::RetryAwaited { error, attempt, attempts_max, due } => {
                write!(f, "attempt {attempt} of {attempts_max} starts at {due}, after an error: {error}")
            }
            Self::AttemptsFailed { attempts } => write!(f, "all {attempts} attempts failed"),
            Self::ErrorRepeats { attempt, attempts_max } => {
                write!(f, "attempt {attempt} of {attempts_max} failed with an error that is not retried")
            }
            Self::NotStarted { due } => write!(f, "not started by {due}"),
            Self::NotEnded { due } => write!(f, "not finished by {due}"),
            Self::Leased(lease) if lease.progress.is_empty() => write!(f, "runs at worker {}", lease.worker),
            Self::Leased(lease) => write!(f, "runs at worker {}: {}", lease.worker, lease.progress),
            Self::RanTooLong { max_ms } => write!(f, "ran longer than {max_ms} ms"),
        }
    }
}
