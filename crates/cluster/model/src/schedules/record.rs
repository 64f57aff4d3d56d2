//! Schedules: rows that start jobs at certain times or for certain events.

pub mod backlog;
pub mod job_times;
pub mod started_ticks;

pub use started_ticks::StartedTicks;

use fleet_core::limits::LISTENED_TYPES_MAX;
use fleet_core::{JobId, Timestamp};
use fleet_store::Content;
use fleet_store::numbered::AddedFields;
use serde::{Deserialize, Serialize};

use crate::events::record::EventPlace;
use crate::jobs::record::JobSpec;
use crate::since;

pub use fleet_core::limits::SCHEDULES_QUEUE;

/// A schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// Random id of its creation. The ids of its jobs depend on it, so a later schedule with the same name has others.
    pub id: u128,
    /// Its settings.
    pub plan: SchedulePlan,
    /// Whether the deployment of a workflow created it, so that a later deployment may change or remove it.
    pub is_deployed: bool,
    /// Whether it starts no jobs until an operator resumes it.
    pub is_paused: bool,
    /// When it was created.
    pub created_at: Timestamp,
    /// When its settings were last changed.
    pub changed_at: Timestamp,
    /// Its next tick. `None` while it waits for events or the end of a job, and after the last tick.
    pub next: Option<Timestamp>,
    /// The events up to this place were processed.
    pub read: EventPlace,
    /// A tick that waits for the end of an earlier job, milliseconds.
    pub pending: Option<u64>,
    /// The latest occurrences, oldest first, a limited number.
    pub recent: Vec<Occurrence>,
    /// Numbers of all occurrences.
    pub counts: OccurrenceCounts,
}

impl Schedule {
    /// Whether it starts jobs by itself: it is not paused, and more jobs may start.
    pub fn is_active(&self) -> bool {
        !self.is_paused && self.has_runs_left()
    }

    /// Whether it has started fewer jobs than it may.
    pub fn has_runs_left(&self) -> bool {
        self.plan.runs_max.is_none_or(|max| self.counts.started < max)
    }

    /// The types of the events that it reads at a site with this `gate`. An empty type stands for all.
    pub fn awaited_types(&self, gate: u32) -> Vec<String> {
        let reads = self.has_runs_left() && (!self.is_paused || gate >= since::WAITING_STARTS);
        match &self.plan.timing {
            Timing::On { types, .. } if reads => match types.len() {
                1..=LISTENED_TYPES_MAX => types.clone(),
                _ => vec![String::new()],
            },
            _ => Vec::new(),
        }
    }
}

/// The settings of a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SchedulePlan {
    /// When jobs start.
    pub timing: Timing,
    /// The specification of its jobs, with the digest of their definition.
    pub spec: JobSpec,
    /// Priority of its jobs, 0 to 20.
    pub priority: u8,
    /// The input of its jobs, JSON. Jobs that an event starts get the event instead.
    pub input: Content,
    /// The queue of its jobs.
    pub queue: String,
    /// The reaction to a tick while an earlier job has not ended.
    pub overlap: Overlap,
    /// The ticks that start jobs after an outage.
    pub catch_up: CatchUp,
    /// Missed ticks before this time are only counted, milliseconds before now.
    pub catch_up_within_ms: u64,
    /// Each job starts up to this much later, milliseconds.
    pub jitter_ms: u64,
    /// No ticks before this time.
    pub starts_at: Option<Timestamp>,
    /// No ticks from this time on.
    pub ends_at: Option<Timestamp>,
    /// Number of jobs after which it stops.
    pub runs_max: Option<u64>,
    /// Days and hours on which it starts jobs, as JSON of `fleet_schedule::Calendar`. Empty: always.
    pub calendar: String,
}

impl SchedulePlan {
    /// Whether `now` is between the start and the end of the schedule.
    pub fn is_open(&self, now: Timestamp) -> bool {
        self.starts_at.is_none_or(|start| start <= now) && self.ends_at.is_none_or(|end| now < end)
    }

    /// Whether the jobs of both plans have the same definition and input.
    pub fn has_same_jobs(&self, other: &Self) -> bool {
        let for_events = |plan: &Self| matches!(plan.timing, Timing::On { .. });
        (self.spec.definition, &self.input, for_events(self))
            == (other.spec.definition, &other.input, for_events(other))
    }

    /// Whether both plans have the same ticks.
    pub fn has_same_ticks(&self, other: &Self) -> bool {
        (&self.timing, &self.calendar, self.starts_at, self.ends_at)
            == (&other.timing, &other.calendar, other.starts_at, other.ends_at)
    }
}

/// The [numbered fields](fleet_store::numbered) of the commands that create, change or pause a schedule.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct AddedScheduleChange {
    /// Whether a new schedule is paused.
    #[prost(bool, tag = "1")]
    pub is_paused: bool,
    /// The due times that the change would drop, oldest first. Those without a job join its backfill.
    #[prost(uint64, repeated, tag = "2")]
    pub waiting_ms: Vec<u64>,
}

impl AddedFields for AddedScheduleChange {
    const PLACE: u32 = 8;

    fn version(&self) -> u32 {
        since::WAITING_STARTS
    }
}

/// The latest backfill of a schedule: past times whose jobs start one after the other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backfill {
    /// Random id of its request. The ids of its jobs depend on it, so a time that had a job gets another one.
    pub id: u128,
    /// The times without a job yet, oldest first.
    pub waiting: Vec<Timestamp>,
    /// Number of jobs that it has started.
    pub started: u32,
    /// The last of them.
    pub job: Option<JobId>,
}

/// The number of times that a cancelled backfill has not started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DroppedTimes(pub u32);

/// When jobs of a schedule start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Timing {
    /// At an interval, milliseconds.
    Every(u64),
    /// At the times of a cron expression.
    Cron {
        /// The expression.
        expression: String,
        /// The IANA time zone in which it counts.
        zone: String,
    },
    /// Some time after the end of the last job, milliseconds.
    After(u64),
    /// At one time.
    At(Timestamp),
    /// For each matching event.
    On {
        /// Types of the events; empty for all.
        types: Vec<String>,
        /// The strategy of the workflow language, JSON.
        strategy: String,
    },
}

/// The reaction to a tick while an earlier job has not ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Overlap {
    /// One job waits for the end of the earlier one; further ticks are skipped. Each event starts a job at once.
    #[default]
    Queue,
    /// Both run.
    Allow,
    /// The tick is skipped. An event waits for the end of the earlier job.
    Skip,
    /// The earlier job is cancelled.
    CancelPrevious,
    /// The tick or event is skipped.
    Drop,
}

/// The missed ticks that start jobs. A tick that is at most a minute late is not missed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum CatchUp {
    /// The last one.
    #[default]
    Last,
    /// None.
    None,
    /// All.
    All,
}

/// A processed tick or event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Occurrence {
    /// Time of the tick, milliseconds, or place of the event.
    pub tick: u64,
    /// When it was processed.
    pub at: Timestamp,
    /// The result.
    pub result: OccurrenceResult,
}

/// The result of an occurrence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OccurrenceResult {
    /// It started a job.
    Started(JobId),
    /// It waits for the end of an earlier job.
    Pending,
    /// An earlier job had not ended.
    Overlapped,
    /// The site was down or the schedule was late.
    Missed {
        /// Number of consecutive missed ticks.
        count: u64,
    },
    /// The schedule or the site had the maximum number of jobs that have not ended.
    LimitReached,
    /// The site refused the job, for example because its queue was deleted.
    Refused,
    /// The tick had its turn while the site's time was ahead.
    FiredEarly,
}

/// Numbers of occurrences by result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OccurrenceCounts {
    /// Started jobs.
    pub started: u64,
    /// Skipped because of an earlier job, a limit or a refusal.
    pub skipped: u64,
    /// Missed.
    pub missed: u64,
}
