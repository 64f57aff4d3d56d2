//! Changes of one job: loads its row, and saves it together with all dependent rows.
//!
//! Invariants of every save: a job has exactly one row in `JOBS_BY_STATE`, and one in `TIMERS` exactly while it waits
//! for a time, parked or queued. It listens only while it is parked. The counters match the rows. A job has a robot
//! exactly in the states that need one, and a reason to stop exactly while stopping. An ended job is never saved again.

use fleet_core::{JobId, Timestamp};
use fleet_store::Error;

use super::{chains, children, cleanup, requests};
use crate::command::Refusal;
use crate::events::fsm::lifecycle;
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::index::{state_key, timer_due};
use crate::jobs::record::{Assignment, Ending, Job, JobState, JournalMark, JournalRecord, Reason, StopCause};
use crate::jobs::tables::{JOBS, JOBS_BY_STATE, JOURNAL, LOSSES, TIMERS};
use crate::moves::fsm::reports;
use crate::queues::fsm::terms;
use crate::{events, jobs, moves};

/// Commands of operators and senders that a job remembers.
const HANDLED_MAX: usize = 8;

/// A change of a job.
pub(crate) struct Transition {
    pub(crate) id: JobId,
    pub(crate) job: Job,
    /// Whether the job's robot itself caused the change.
    pub(crate) by_holder: bool,
    before: Option<Before>,
}

/// Data about the job before the change, for indexes, counters and events.
struct Before {
    state: JobState,
    key: (u8, u8, u64),
    due: Option<Timestamp>,
    assignment: Option<Assignment>,
    stop: Option<StopCause>,
    journal_length: u32,
    has_started: bool,
}

impl Transition {
    /// Loads the job `id`.
    pub(crate) fn load(scope: &Scope<'_, '_>, id: JobId) -> Result<Self, Halt> {
        let Some(job) = jobs::job(scope.transaction, id)? else { return Err(missing(scope, id)?.into()) };
        let before = Before {
            state: job.state,
            key: state_key(&job),
            due: timer_due(&job),
            assignment: job.assignment,
            stop: job.stop,
            journal_length: job.journal_length,
            has_started: job.started_at.is_some(),
        };
        Ok(Self { id, job, by_holder: false, before: Some(before) })
    }

    /// A new job.
    pub(crate) fn create(id: JobId, job: Job) -> Self {
        Self { id, job, by_holder: false, before: None }
    }

    /// Whether this command already changed the job.
    pub(crate) fn has_handled(&self, scope: &Scope<'_, '_>) -> bool {
        self.job.handled.contains(&scope.id)
    }

    /// Remembers that this command changed the job.
    pub(crate) fn note_handled(&mut self, scope: &Scope<'_, '_>) {
        if self.job.handled.len() == HANDLED_MAX {
            self.job.handled.remove(0);
        }
        self.job.handled.push(scope.id);
    }

    /// Appends a record to the journal.
    pub(crate) fn append(&mut self, scope: &mut Scope<'_, '_>, record: &JournalRecord) -> Result<(), Error> {
        let key = (self.id, self.job.journal_length);
        match &record.mark {
            // The data of a child or an approval is stored with it.
            JournalMark::ChildBegun(_) | JournalMark::ApprovalAsked(_) => {
                let kept = JournalRecord { node: record.node, mark: JournalMark::Plain, event: record.event.clone() };
                scope.transaction.put(&JOURNAL, &key, &kept)?;
            }
            _ => scope.transaction.put(&JOURNAL, &key, record)?,
        }
        scope.count_blob(&record.event)?;
        self.job.journal_length += 1;
        self.job.journal_bytes += record.event.length();
        scope.site.counters.journaled += 1;
        match &record.mark {
            JournalMark::Plain
            | JournalMark::Checkpoint
            | JournalMark::Listens(_)
            | JournalMark::ChildBegun(_)
            | JournalMark::ChildLeft(_)
            | JournalMark::ChildCancelled(_)
            | JournalMark::ApprovalAsked(_) => {}
            JournalMark::StateSet => chains::set_state(scope, self.id, &record.event)?,
            JournalMark::RequestTaken(request) => requests::take(scope, self.id, *request)?,
            JournalMark::RequestAnswered(request) => requests::answer(scope, self.id, *request, &record.event)?,
            JournalMark::Cancelled => cleanup::note_journaled(scope, self)?,
            JournalMark::EffectStarted(path) => {
                if !self.job.in_flight.contains(path) {
                    self.job.in_flight.push(path.clone());
                }
            }
            JournalMark::EffectEnded(path) | JournalMark::EventEmitted { path, .. } => {
                self.job.in_flight.retain(|started| started != path);
            }
        }
        Ok(())
    }

    /// Takes the job from its robot and sets a `state` that is not final. Effects that had started and not ended were
    /// lost with the robot; the journal gets a record for each.
    pub(crate) fn leave_holder(
        &mut self,
        scope: &mut Scope<'_, '_>,
        state: JobState,
        reason: Option<Reason>,
    ) -> Result<(), Error> {
        for path in std::mem::take(&mut self.job.in_flight) {
            let record = JournalRecord::effect_lost(&path, scope.now)?;
            self.append(scope, &record)?;
        }
        self.rest(state, reason);
        Ok(())
    }

    /// Sets the `state` of the job. No robot holds it any longer.
    pub(crate) fn rest(&mut self, state: JobState, reason: Option<Reason>) {
        self.job.assignment = None;
        self.job.stop = None;
        self.job.wake_at = None;
        self.job.state = state;
        self.job.reason = reason;
    }

    /// Ends the job.
    pub(crate) fn end(&mut self, scope: &Scope<'_, '_>, state: JobState, reason: Option<Reason>) {
        self.rest(state, reason);
        self.job.in_flight.clear();

        // With a timeline, only a correction lets a job end before its start, and the job must age from that end.
        let began_at = self.job.started_at.unwrap_or(self.job.created_at);
        self.job.ended_at = Some(if scope.timeline.is_some() { scope.now } else { scope.now.max(began_at) });
    }

    /// Writes the result of the job.
    pub(crate) fn leave(&self, scope: &mut Scope<'_, '_>, ending: &Ending) -> Result<(), Error> {
        scope.put_ending(self.id, ending)
    }

    /// Writes the job and all dependent rows. Returns the job's state.
    pub(crate) fn save(self, scope: &mut Scope<'_, '_>) -> Result<JobState, Error> {
        let Self { id, mut job, by_holder, before } = self;
        if job.state.is_ended() {
            cleanup::conclude(scope, id, &mut job)?;
        }

        debug_assert_eq!(job.assignment.is_some(), job.state.has_holder(), "job {id}: holder and state disagree");
        debug_assert_eq!(job.stop.is_some(), job.state == JobState::Stopping, "job {id}: stop and state disagree");
        debug_assert!(before.as_ref().is_none_or(|before| !before.state.is_ended()), "job {id}: changed after its end");
        let key = state_key(&job);
        if before.as_ref().map(|before| before.key) != Some(key) {
            if let Some(before) = &before {
                scope.transaction.remove(&JOBS_BY_STATE, &before.key)?;
            }
            scope.transaction.put(&JOBS_BY_STATE, &key, &id)?;
        }
        scope.change_due(&TIMERS, &id, before.as_ref().and_then(|before| before.due), timer_due(&job))?;
        if job.state != JobState::Waiting && before.as_ref().is_some_and(|before| before.state == JobState::Waiting) {
            events::fsm::stop_listening(scope, id)?;
        }
        let counts = &mut scope.site.counters.jobs;
        if let Some(before) = &before {
            counts[usize::from(before.state.number())] -= 1;
        }
        counts[usize::from(job.state.number())] += 1;
        scope.transaction.put(&JOBS, &id, &job)?;
        announce(scope, id, &job, by_holder, before.as_ref());
        if let Some(before) = &before {
            lifecycle::note(scope, id, &job, Some(before.state), before.has_started);
        }
        // Only jobs that moved can have a source site.
        if job.generation > 0 && before.as_ref().map(|before| before.state) != Some(job.state) {
            reports::note_change(scope, id)?;
        }
        terms::job_changed(scope, id, &job, before.as_ref().map(|before| before.state))?;
        if job.state.is_ended() {
            children::ended(scope, id)?;
        }
        Ok(job.state)
    }

    /// Removes the job from this group, because another group has it. The specification stays for the mirror.
    pub(crate) fn remove(self, scope: &mut Scope<'_, '_>) -> Result<(), Error> {
        let Some(before) = &self.before else { return Ok(()) };
        debug_assert_eq!(before.state, JobState::Transferring, "job {}: only a moving job can leave", self.id);
        scope.transaction.remove(&JOBS_BY_STATE, &before.key)?;
        scope.transaction.remove(&JOBS, &self.id)?;
        scope.transaction.remove(&LOSSES, &self.id)?;
        scope.site.counters.jobs[usize::from(before.state.number())] -= 1;
        Ok(())
    }
}

/// Why the job `id`, which has no row, cannot be changed.
fn missing(scope: &Scope<'_, '_>, id: JobId) -> Result<Refusal, Error> {
    Ok(match moves::of_job(scope.transaction, id)? {
        Some(moved) => Refusal::JobElsewhere { job: id, site: moved.to.site },
        None => Refusal::JobUnknown(id),
    })
}

fn announce(scope: &mut Scope<'_, '_>, id: JobId, job: &Job, by_holder: bool, before: Option<&Before>) {
    let journaled = before.map_or(0, |before| before.journal_length);
    if job.journal_length > journaled {
        scope.emit(Event::JournalAppended { job: id, from: journaled, length: job.journal_length });
    }
    let changed = before.is_none_or(|before| {
        // A queued job is not placed before its timer has fired. The record of a cleanup gives it another place.
        let is_due = job.state == JobState::Queued && (before.due != timer_due(job) || job.journal_length > journaled);
        is_due || (before.state, before.assignment, before.stop) != (job.state, job.assignment, job.stop)
    });
    if changed {
        // A new session with the same fence is not a release.
        let fence = job.assignment.map(|assignment| assignment.fence);
        let released = before.and_then(|before| before.assignment).filter(|held| fence != Some(held.fence));
        scope.emit(Event::JobChanged {
            job: id,
            from: before.map(|before| before.state),
            to: job.state,
            attempt: job.attempt,
            assignment: job.assignment,
            settled: by_holder && released.is_some(),
            released,
            stop: job.stop,
        });
    }
}
