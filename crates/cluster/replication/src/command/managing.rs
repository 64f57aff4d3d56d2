//! Commands about queues, schedules, triggers and approvals.

use fleet_core::{Digest, JobId, NodeId, Timestamp};
use fleet_store::numbered::{Added, Additions, Extensible};
use fleet_store::record::batch::{BatchFile, BatchRow, RowDigests, RowPlace};
use fleet_store::record::schedule::AddedScheduleChange;
use fleet_store::record::trigger::AddedFiring;
use fleet_store::record::{
    Content, EventPlace, JobSpec, Overlap, QueueRules, Resolution, SchedulePlan, SeenFile, Terms, Trigger,
    WebhookOptions,
};
use fleet_store::since;
use serde::{Deserialize, Serialize};

use super::{PollStep, Publication, Submission};

/// A command about queues and their jobs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueueCommand {
    /// Creates a queue, or replaces the rules of one.
    Put {
        /// Its name.
        name: String,
        /// Its rules.
        rules: QueueRules,
        /// Whether it must not exist yet.
        is_new: bool,
    },
    /// Pauses or resumes a queue.
    Pause {
        /// Its name.
        name: String,
        /// Whether its jobs wait.
        is_paused: bool,
    },
    /// Deletes a queue without jobs that have not ended.
    Delete {
        /// Its name.
        name: String,
    },
    /// Accepts a job with terms. A repeat with the same content has the same outcome.
    Submit {
        /// The job.
        submission: Submission,
        /// Its terms.
        terms: Terms,
        /// If it continues the ended job that it retries: the number of journal records that it keeps.
        kept_records: Option<u32>,
    },
    /// Records an operator's decision about a dead-lettered job.
    Resolve {
        /// The job.
        job: JobId,
        /// The decision.
        resolution: Resolution,
    },
    /// Like `Put`, and replaces the namespaces whose jobs the queue accepts, and whether they hold their key.
    PutLimited {
        /// Its name.
        name: String,
        /// Its rules.
        rules: QueueRules,
        /// Whether it must not exist yet.
        is_new: bool,
        /// The namespaces, sorted. Empty: all.
        namespaces: Vec<String>,
        /// Whether its jobs hold their key from their start to their end.
        holds_keys: bool,
    },
    /// Like `Resolve`, and frees the reference of the job, so that its item can be added again.
    ResolveAndFree {
        /// The job.
        job: JobId,
        /// The decision.
        resolution: Resolution,
    },
    /// Gives jobs of schedules their keys. A job that has a key, or has started, stays as it is.
    SetKeys(Vec<(JobId, String)>),
    /// Like `PutLimited`, and replaces the statuses of the errors that the queue does not retry.
    PutWithStatuses {
        /// Its name.
        name: String,
        /// Its rules.
        rules: QueueRules,
        /// Whether it must not exist yet.
        is_new: bool,
        /// As in `PutLimited`.
        namespaces: Vec<String>,
        /// As in `PutLimited`.
        holds_keys: bool,
        /// The statuses, sorted.
        statuses: Vec<u32>,
    },
    /// Makes a job that waits for its next attempt a dead letter, so that a corrected job can continue it.
    EndAttempts {
        /// The job.
        job: JobId,
        /// The number of its assignments. With another number, it has run again, and the command is refused.
        attempt: u32,
    },
    /// Creates a batch, unless it exists.
    OpenBatch {
        /// Its id.
        id: JobId,
        /// Its file.
        file: BatchFile,
        /// The valid rows that follow this command.
        rows: Added<RowDigests>,
    },
    /// Like `Submit`, for a row of a batch. If the job has inherited that row without cells, the row gets these.
    SubmitRow {
        /// The job.
        submission: Submission,
        /// Its terms.
        terms: Terms,
        /// The row.
        place: RowPlace,
        /// The values of the row, if they differ from the input.
        cells: Option<Content>,
    },
    /// Stores a row that gets no job.
    LeaveOutRow {
        /// Its place.
        place: RowPlace,
        /// The row.
        row: BatchRow,
    },
    /// Cancels a job without a cleanup, or ends the one that runs.
    ForceCancel {
        /// The job.
        job: JobId,
    },
}

impl QueueCommand {
    /// The version that introduced it.
    pub(super) fn version(&self) -> u32 {
        match self {
            Self::Put { .. }
            | Self::Pause { .. }
            | Self::Delete { .. }
            | Self::Submit { .. }
            | Self::Resolve { .. } => since::QUEUES,
            Self::PutLimited { .. } | Self::ResolveAndFree { .. } => since::TEAMS,
            Self::SetKeys(_) | Self::PutWithStatuses { .. } => since::RETRY_RULES,
            Self::ForceCancel { .. } => since::CLEANUPS,
            Self::EndAttempts { .. } | Self::OpenBatch { .. } | Self::SubmitRow { .. } | Self::LeaveOutRow { .. } => {
                since::BATCHES
            }
        }
    }
}

impl Extensible for QueueCommand {
    fn swap_additions(&mut self, additions: &mut Additions) {
        if let Self::Put { rules, .. } | Self::PutLimited { rules, .. } | Self::PutWithStatuses { rules, .. } = self {
            rules.swap_additions(additions);
        } else if let Self::OpenBatch { file, rows, .. } = self {
            file.swap_additions(additions);
            rows.swap(&mut additions.row_digests);
        }
    }
}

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

impl Extensible for ScheduleCommand {
    fn swap_additions(&mut self, additions: &mut Additions) {
        if let Self::Put { added, .. } | Self::Pause { added, .. } = self {
            added.swap(&mut additions.schedule_change);
        }
    }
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
    pub(super) fn version(&self) -> u32 {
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

/// A command about triggers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TriggerCommand {
    /// Creates a trigger, or replaces the settings of one. Its id, times and numbers stay.
    Put {
        /// Its name.
        name: String,
        /// The trigger.
        trigger: Trigger,
        /// Whether it must not exist yet.
        is_new: bool,
    },
    /// Enables or disables a trigger.
    Enable {
        /// Its name.
        name: String,
        /// Whether it creates events.
        is_enabled: bool,
    },
    /// Deletes a trigger.
    Delete {
        /// Its name.
        name: String,
    },
    /// Publishes an event of a trigger, unless it is disabled or its cooldown runs. A repeat has the same outcome while
    /// the event is stored.
    Fire {
        /// Its name.
        name: String,
        /// Its id.
        id: u128,
        /// The event.
        publication: Publication,
        /// The input of the job that the trigger's schedule starts in the same entry. `None`: schedules read the event
        /// later.
        input: Option<Content>,
        /// The file that caused it: its node (zeros for a shared directory), the digest of its path, size and time.
        file: Option<(NodeId, Digest, SeenFile)>,
        /// All further fields.
        added: Added<AddedFiring>,
    },
    /// Forgets files that were removed.
    ForgetFiles {
        /// Its name.
        name: String,
        /// Its id.
        id: u128,
        /// The node, or zeros for a shared directory.
        node: NodeId,
        /// Digests of the paths.
        files: Vec<Digest>,
    },
    /// Records the last error of a trigger; empty after a success.
    NoteError {
        /// Its name.
        name: String,
        /// Its id.
        id: u128,
        /// The error.
        error: String,
    },
    /// Moves the cursor of a mail trigger, and fires its event in the same entry. Nothing changes if the cursor is
    /// elsewhere, so a message counts once, whichever nodes report it.
    Advance {
        /// Its name.
        name: String,
        /// Its id.
        id: u128,
        /// The digest of the present cursor.
        from: Digest,
        /// The next cursor.
        to: String,
        /// The event and the input of its job, as in [`Self::Fire`].
        event: Option<(Publication, Option<Content>)>,
    },
    /// Like [`Self::Put`], for a polling trigger.
    PutPolling {
        /// Its name.
        name: String,
        /// The trigger.
        trigger: Trigger,
        /// Whether it must not exist yet.
        is_new: bool,
        /// The definition of its source. Optional if the state has it.
        definition: Option<Content>,
    },
    /// A step of a polling trigger. Nothing changes if the trigger is at another poll.
    Poll {
        /// Its name.
        name: String,
        /// Its id.
        id: u128,
        /// The number of the poll.
        number: u64,
        /// The step.
        step: PollStep,
    },
}

impl Extensible for TriggerCommand {
    fn swap_additions(&mut self, additions: &mut Additions) {
        if let Self::Fire { added, .. } = self {
            added.swap(&mut additions.firing);
        }
    }
}

impl TriggerCommand {
    pub(super) fn is_about_position(&self) -> bool {
        matches!(self, Self::Poll { step: PollStep::Advance { .. } | PollStep::KeepError(_), .. })
    }

    pub(super) fn is_about_form(&self) -> bool {
        matches!(self, Self::Put { trigger, .. } if trigger.form().is_some())
    }

    pub(super) fn is_about_polling(&self) -> bool {
        matches!(self, Self::PutPolling { .. } | Self::Poll { .. })
    }

    /// Whether releases cannot read it.
    pub(super) fn is_unknown_to_releases(&self) -> bool {
        let Self::Put { trigger, .. } = self else { return matches!(self, Self::Advance { .. }) };
        trigger.mail().is_some()
            || trigger.webhook().is_some_and(|webhook| webhook.options != WebhookOptions::default())
    }
}

/// A command about approvals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ApprovalCommand {
    /// Decides an open approval. The first decision wins; a repeat of the same decision changes nothing.
    Decide {
        /// The approval.
        approval: JobId,
        /// Whether it is granted.
        is_granted: bool,
        /// Name of the person who decides.
        by: String,
        /// The note or reason; may be empty.
        note: String,
        /// The data of the form, checked by its schema; the output of the task.
        data: Content,
        /// Whether this is an emergency override.
        is_override: bool,
    },
}
