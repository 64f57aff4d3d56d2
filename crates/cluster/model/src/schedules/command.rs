//! The commands about schedules.

use fleet_core::{Digest, JobId, Timestamp};
use fleet_store::Content;
use fleet_store::numbered::{Added, Additions, Extensible};
use serde::{Deserialize, Serialize};

use crate::events::record::EventPlace;
use crate::jobs::record::JobSpec;
use crate::schedules::record::{AddedScheduleChange, Overlap, SchedulePlan};
use crate::since;

/// A command about schedules.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "an action has it in a box")]
pub enum ScheduleCommand {
    /// Creates a schedule, or changes its settings.
    Put {
        /// Its name.
        name: String,
        /// Id of a new schedule; an existing one keeps its id.
        id: u128,
        /// Its settings.
        plan: SchedulePlan,
        /// The definition of its jobs, JSON.
        definition: Content,
        /// Its next tick after this command.
        next: Option<Timestamp>,
        /// Whether it must not exist yet.
        is_new: bool,
        /// Whether the deployment of a workflow creates or changes it.
        is_deployed: bool,
        /// All further fields.
        added: Added<AddedScheduleChange>,
    },
    /// Pauses or resumes a schedule.
    Pause {
        /// Its name.
        name: String,
        /// Whether it starts no jobs.
        is_paused: bool,
        /// Its next tick after this command.
        next: Option<Timestamp>,
        /// All further fields.
        added: Added<AddedScheduleChange>,
    },
    /// Deletes a schedule, unless starts wait for it. Its jobs continue.
    Delete {
        /// Its name.
        name: String,
        /// Delete it only if a deployment created it.
        only_deployed: bool,
    },
    /// Starts a job now, independently of the ticks. A repeat with the same id has the same outcome.
    Trigger {
        /// Its name.
        name: String,
        /// The new job.
        job: JobId,
    },
    /// Processes the next tick and moves to a later one. Refused if the schedule has another next tick.
    Tick {
        /// Its name.
        name: String,
        /// Its id.
        id: u128,
        /// The tick.
        tick: Timestamp,
        /// Whether it starts a job. Otherwise it was missed.
        starts: bool,
        /// If it starts none: number of ticks from this one on that were missed.
        missed: u64,
        /// The next tick.
        next: Option<Timestamp>,
    },
    /// Processes the events up to a place. Refused if the schedule has read others since.
    Events {
        /// Its name.
        name: String,
        /// Its id.
        id: u128,
        /// Where it had read to.
        from: EventPlace,
        /// Where it has read to now.
        upto: EventPlace,
        /// The jobs to start: the place of the last event of each, and its input.
        jobs: Vec<(EventPlace, Content)>,
    },
    /// Starts a job for each of some past times, one after the other. Refused while times of another backfill wait. A repeat
    /// changes nothing.
    Backfill {
        /// Its name.
        name: String,
        /// Id of the request.
        id: u128,
        /// The times, oldest first.
        times: Vec<Timestamp>,
    },
    /// Drops the times of a backfill that have no job yet.
    CancelBackfill {
        /// Its name.
        name: String,
    },
    /// Sets whether a schedule follows the latest release of its workflow.
    Follow {
        /// Its name.
        name: String,
        /// Whether it does.
        follows: bool,
    },
    /// Gives a schedule that follows its workflow another version of it. Refused if it has another definition than `from`.
    ChangeVersion {
        /// Its name.
        name: String,
        /// Digest of the definition that it had.
        from: Digest,
        /// The specification of its jobs from now on.
        spec: JobSpec,
        /// Their definition, JSON.
        definition: Content,
    },
    /// Gives a schedule an earlier next tick, because the site's time was ahead.
    Rewind {
        /// Its name.
        name: String,
        /// Its id.
        id: u128,
        /// Its next tick so far.
        from: Option<Timestamp>,
        /// Its next tick from now on.
        to: Timestamp,
    },
    /// Drops all waiting starts of a schedule. Refused if there are more than the operator has named.
    Discard {
        /// Its name.
        name: String,
        /// The most starts that may be dropped.
        count: u64,
    },
}

impl ScheduleCommand {
    /// Pauses the schedule `name`, and drops the times that wait for it.
    pub fn pause(name: String) -> Self {
        Self::Pause { name, is_paused: true, next: None, added: Added::default() }
    }

    /// Resumes the schedule `name` with the tick `next`.
    pub fn resume(name: String, next: Option<Timestamp>) -> Self {
        Self::Pause { name, is_paused: false, next, added: Added::default() }
    }

    /// The version that introduced this command.
    pub(crate) fn version(&self) -> u32 {
        match self {
            Self::Put { plan, .. } if plan.overlap == Overlap::Drop => since::WAITING_STARTS,
            Self::Put { .. }
            | Self::Pause { .. }
            | Self::Delete { .. }
            | Self::Trigger { .. }
            | Self::Tick { .. }
            | Self::Events { .. } => since::SCHEDULES,
            Self::Backfill { .. } | Self::CancelBackfill { .. } | Self::Follow { .. } | Self::ChangeVersion { .. } => {
                since::BACKFILLS
            }
            Self::Rewind { .. } => since::TIME,
            Self::Discard { .. } => since::WAITING_STARTS,
        }
    }
}

impl Extensible for ScheduleCommand {
    fn swap_additions(&mut self, additions: &mut Additions) {
        if let Self::Put { added, .. } | Self::Pause { added, .. } = self {
            added.swap(additions);
        }
    }
}
