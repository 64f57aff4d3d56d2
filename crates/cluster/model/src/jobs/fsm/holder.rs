//! Records of the robot that holds a job: results of effects, and how the job continues.

use fleet_core::limits::{EARLY_JOURNAL_BYTES_MAX, JOURNAL_BYTES_MAX};
use fleet_core::{JobId, Timestamp};
use fleet_semantics::Semantics;

use super::release::{hand_back, let_go};
use super::transition::Transition;
use super::{children, cleanup, succession};
use crate::command::{Outcome, Refusal};
use crate::events::record::OriginKind;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::command::{Next, Records};
use crate::jobs::record::journal::journal_full;
use crate::jobs::record::{Ending, JobState, JournalMark, JournalRecord, Reason, Settled, StopCause};
use crate::{approvals, events, jobs, retries, since};

/// Appends records of the job's robot, at most once even if they are repeated, and continues the job.
pub(crate) fn record(scope: &mut Scope<'_, '_>, records: &Records) -> Result<Outcome, Halt> {
    let mut transition = Transition::load(scope, records.job)?;
    let job = &transition.job;
    let end = records.from.saturating_add(u32::try_from(records.records.len()).unwrap_or(u32::MAX));
    if let Some(settled) = job.settled
        && settled.fence == records.fence
        && end <= settled.journal_length
    {
        return Ok(Outcome::Recorded { length: settled.journal_length, state: job.state });
    }
    if !job.assignment.is_some_and(|assignment| assignment.fence.accepts(&records.fence)) {
        return Err(Refusal::StaleFence { job: records.job, presented: records.fence }.into());
    }
    if records.from > job.journal_length {
        return Err(Refusal::JournalGap { job: records.job, length: job.journal_length }.into());
    }
    let known = usize::try_from(job.journal_length - records.from).unwrap_or(usize::MAX);
    let new = records.records.get(known..).unwrap_or_default();
    children::check(scope, new)?;
    transition.by_holder = true;
    begin(scope, &mut transition);
    if let Some(bytes_max) = exceeded(scope, records.job, transition.job.journal_bytes.saturating_add(bytes_of(new)))? {
        let reason = Reason::JournalFull { bytes_max };
        retries::fsm::fail(scope, &mut transition, &journal_full(bytes_max)?, Some(reason))?;
    } else {
        for record in new {
            transition.append(scope, record)?;
            if let JournalMark::EventEmitted { type_name, .. } = &record.mark {
                events::fsm::keep_of_job(scope, (OriginKind::Job, records.job), type_name, &record.event)?;
            }
            obey(scope, &transition, &record.mark)?;
        }
        go_on(scope, &mut transition, records)?;
    }
    let length = transition.job.journal_length;
    let state = transition.save(scope)?;
    Ok(Outcome::Recorded { length, state })
}

/// Handles the mark of a new record: children and approvals start, or the job no longer waits for them.
pub(crate) fn obey(scope: &mut Scope<'_, '_>, transition: &Transition, mark: &JournalMark) -> Result<(), Halt> {
    if let JournalMark::Listens(types) = mark {
        crate::events::fsm::lifecycle::listeners_changed(scope, types, false)?;
    }
    children::obey(scope, transition, mark)?;
    approvals::fsm::obey(scope, transition, mark)
}

/// The limit of the journal of `job`, if `bytes` exceed it.
fn exceeded(scope: &Scope<'_, '_>, job: JobId, bytes: u64) -> Result<Option<u64>, Halt> {
    if bytes <= EARLY_JOURNAL_BYTES_MAX {
        return Ok(None);
    }
    // Members of an earlier release apply the early limit.
    let is_large = scope.site.gate >= since::LARGE_JOBS
        && jobs::spec(scope.transaction, job)?.is_some_and(|spec| Semantics::of(spec.interpreter).large_data);
    let bytes_max = if is_large { JOURNAL_BYTES_MAX } else { EARLY_JOURNAL_BYTES_MAX };
    Ok((bytes > bytes_max).then_some(bytes_max))
}

fn bytes_of(records: &[JournalRecord]) -> u64 {
    records.iter().map(|record| record.event.length()).fold(0, u64::saturating_add)
}

/// The first records show that the robot runs the job.
fn begin(scope: &Scope<'_, '_>, transition: &mut Transition) {
    let job = &mut transition.job;
    if job.state == JobState::Assigned {
        job.state = JobState::Running;
    }
    if job.started_at.is_none() {
        // The first records may arrive only after the first tasks. Members of an earlier release take their time.
        let assigned = job.assignment.as_ref().filter(|_| scope.site.gate >= since::GRAPHS).map(|held| held.at);
        job.started_at = Some(assigned.unwrap_or(scope.now).max(job.created_at));
    }
}

/// Continues the job after the records of its robot. A robot that ended the job before it learned of a stop has ended
/// it.
fn go_on(scope: &mut Scope<'_, '_>, transition: &mut Transition, records: &Records) -> Result<(), Halt> {
    if records.next != Next::Continue {
        let journal_length = transition.job.journal_length;
        transition.job.settled = Some(Settled { fence: records.fence, journal_length });
    }
    if let Next::Fail { error } | Next::Fault { error, .. } | Next::TimeOut { error } = &records.next
        && cleanup::finish(scope, transition, error)?
    {
        return Ok(());
    }

    match &records.next {
        Next::Continue => {}
        Next::Park { wake_at, inbox_read } => {
            let has_news = transition.job.inbox_length > *inbox_read;
            let reason = wake_at.map_or(Reason::EventAwaited, |due| Reason::TimerRuns { due });
            park(scope, transition, *wake_at, has_news, reason)?;
        }
        Next::Complete { output } => {
            transition.leave(scope, &Ending::Output(output.clone()))?;
            transition.end(scope, JobState::Completed, None);
        }
        Next::Fail { error } => retries::fsm::fail(scope, transition, error, None)?,
        Next::Fault { error, failed } => retries::fsm::fault(scope, transition, error, *failed)?,
        Next::TimeOut { error } => {
            transition.leave(scope, &Ending::Error(error.clone()))?;
            let reason = cleanup::timeout_reason(scope, transition, error)?;
            transition.end(scope, JobState::TimedOut, Some(reason));
        }
        Next::HandBack => hand_back(scope, transition)?,
        Next::ContinueAsNew(passed) => succession::continue_as_new(scope, transition, passed)?,
        Next::Listen { wake_at, awaited } => events::fsm::listen(scope, transition, *wake_at, awaited)?,
    }
    Ok(())
}

/// Parks the job, unless it can continue immediately or must stop for another reason than a drain. Returns whether it
/// is parked.
pub(crate) fn park(
    scope: &mut Scope<'_, '_>,
    transition: &mut Transition,
    wake_at: Option<Timestamp>,
    has_news: bool,
    reason: Reason,
) -> Result<bool, Halt> {
    if transition.job.stop.is_some_and(|cause| cause != StopCause::Drain) {
        let_go(scope, transition)?;
        return Ok(false);
    }
    if has_news || children::has_news(scope, transition.id)? || wake_at.is_some_and(|due| due <= scope.due_until()) {
        transition.leave_holder(scope, JobState::Queued, None)?;
        return Ok(false);
    }
    let reason = children::reason(scope, transition.id)?.unwrap_or(reason);
    transition.leave_holder(scope, JobState::Waiting, Some(reason))?;
    transition.job.wake_at = wake_at;
    Ok(true)
}
