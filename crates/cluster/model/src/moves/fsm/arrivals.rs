//! The target's side of a move: the job is accepted, declined or recalled. The first decision is final.
//!
//! Invariants: the decision about a move is stored in `ARRIVALS` until the source's watermark has passed it, however
//! long that takes. After that, every move below the watermark is refused. A refusal because of a full queue is no
//! decision.

use fleet_core::limits::{PRIORITY_MAX, PURGED_ARRIVALS_PER_ENTRY_MAX, QUEUE_JOBS_MAX};
use fleet_core::{GroupId, JobId};
use fleet_store::StateRead;

use super::reports;
use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::fsm::submit::{is_repeat, store_contents};
use crate::jobs::fsm::transition::Transition;
use crate::jobs::fsm::{control, namespace_index};
use crate::jobs::record::{Job, JobSpec, JobState, StopCause};
use crate::moves::command::Arriving;
use crate::moves::record::{Arrival, Origin, Peer, PeerSite, Serial, Verdict};
use crate::moves::tables::{ARRIVALS, ORIGINS, PEERS};
use crate::sites::fsm::expulsion::check_not_removed;
use crate::{jobs, moves};

/// Longest time for which the language lets a disconnected robot continue, milliseconds.
const FINISH_WITHIN_MS_MAX: u64 = 24 * 60 * 60 * 1_000;

/// Accepts a job, unless its move is already decided.
pub(crate) fn accept(scope: &mut Scope<'_, '_>, arriving: &Arriving) -> Result<Outcome, Halt> {
    let Arriving { source, number, generation, created_at, submission } = arriving;
    let id = submission.job;
    check_not_removed(scope, source)?;
    if let Some(verdict) = decided(scope, source.group, *number, id)? {
        let must_report_again = verdict == Verdict::Accepted && is_lost_at_source(scope, arriving)?;
        return if must_report_again { adopt(scope, arriving) } else { Ok(Outcome::Decided(verdict)) };
    }
    if moves::of_job(scope.transaction, id)?.is_some() {
        // The job was sent from here to a third site. The source's copy must not run too.
        return keep(scope, source, *number, Verdict::Conflict);
    }
    if let Some(job) = jobs::job(scope.transaction, id)? {
        return match is_repeat(scope, submission, &job)? {
            true => adopt(scope, arriving),
            false if *number < passed(scope, source.group)? => Err(Refusal::MovePassed(*number).into()),
            false => keep(scope, source, *number, Verdict::Conflict),
        };
    }
    if let Some(why) = reason_to_decline(arriving) {
        return keep(scope, source, *number, Verdict::Declined(why));
    }
    let queued = scope.site.counters.jobs_in(JobState::Queued);
    if queued >= QUEUE_JOBS_MAX {
        return Err(Refusal::QueueFull(queued).into());
    }
    let site = scope.site.founding.as_ref().map(|founding| founding.site.clone()).ok_or(Refusal::NotFounded)?;
    let spec = JobSpec { site, ..submission.spec.clone() };
    store_contents(scope, submission, &spec)?;
    let job_number = namespace_index::number_job(scope, id, &spec)?;
    let mut job = Job::queued(job_number, submission.priority, scope.now.min(*created_at));
    job.generation = *generation;
    Transition::create(id, job).save(scope)?;
    note_origin(scope, arriving)?;
    keep(scope, source, *number, Verdict::Accepted)
}

/// Why a job is always declined: it violates a limit that its own site should have checked. The text is stored, so it
/// must never change.
fn reason_to_decline(arriving: &Arriving) -> Option<String> {
    let Arriving { generation, submission, .. } = arriving;
    if *generation == 0 {
        return Some("it comes by a move without a generation".to_owned());
    }
    if submission.priority > PRIORITY_MAX {
        return Some(format!("its priority is {}, the highest is {PRIORITY_MAX}", submission.priority));
    }
    let within_ms = submission.spec.finish_within_ms.filter(|within_ms| *within_ms > FINISH_WITHIN_MS_MAX)?;
    Some(format!("it may go on cut off for {within_ms} ms, the longest is {FINISH_WITHIN_MS_MAX} ms"))
}

/// The job was already accepted here under the same key. The source gets reports about it.
fn adopt(scope: &mut Scope<'_, '_>, arriving: &Arriving) -> Result<Outcome, Halt> {
    let id = arriving.submission.job;
    let known = jobs::job(scope.transaction, id)?.ok_or(Refusal::JobUnknown(id))?;
    let generation = known.generation.max(arriving.generation);
    scope.transaction.put(&crate::jobs::tables::JOBS, &id, &Job { generation, ..known })?;
    note_origin(scope, arriving)?;
    reports::note_change(scope, id)?;
    if arriving.number < passed(scope, arriving.source.group)? {
        // A move that its source has settled has no row.
        return Ok(Outcome::Decided(Verdict::Accepted));
    }
    keep(scope, &arriving.source, arriving.number, Verdict::Accepted)
}

fn note_origin(scope: &mut Scope<'_, '_>, arriving: &Arriving) -> Result<(), Halt> {
    let Arriving { source, number, generation, submission, .. } = arriving;
    let known = moves::origin(scope.transaction, submission.job, source.group)?;
    let pending = known.and_then(|known| known.pending);
    let origin = Origin { number: *number, generation: *generation, pending };
    Ok(scope.transaction.put(&ORIGINS, &(submission.job, source.group), &origin)?)
}

/// Decides a move without its job: it is declined or recalled.
pub(crate) fn decide(
    scope: &mut Scope<'_, '_>,
    source: &PeerSite,
    number: Serial,
    verdict: &Verdict,
) -> Result<Outcome, Halt> {
    if *verdict == Verdict::Accepted {
        return Err(Refusal::MoveEmpty(number).into());
    }
    check_not_removed(scope, source)?;
    if let Some(known) = moves::arrival(scope.transaction, source.group, number)? {
        return Ok(Outcome::Decided(known.verdict));
    }
    if number < passed(scope, source.group)? {
        return Err(Refusal::MovePassed(number).into());
    }
    keep(scope, source, number, verdict.clone())
}

/// The decision about the move `number` of `job`, if there is one.
fn decided(scope: &Scope<'_, '_>, source: GroupId, number: Serial, job: JobId) -> Result<Option<Verdict>, Halt> {
    if let Some(known) = moves::arrival(scope.transaction, source, number)? {
        return Ok(Some(known.verdict));
    }
    if number >= passed(scope, source)? {
        return Ok(None);
    }
    // A recovered source may repeat a move that it had settled. The job's own rows still prove the decision.
    match moves::origin(scope.transaction, job, source)? {
        Some(origin) if origin.number == number => Ok(Some(Verdict::Accepted)),
        // The job ran here, and the source knew its end. It gets another report.
        None if jobs::job(scope.transaction, job)?.is_some() => Ok(None),
        _ => Err(Refusal::MovePassed(number).into()),
    }
}

/// Whether the source knew the end of the job and sends it again: it was recovered, or its letter is late.
fn is_lost_at_source(scope: &Scope<'_, '_>, arriving: &Arriving) -> Result<bool, Halt> {
    let Arriving { source, submission, .. } = arriving;
    if moves::origin(scope.transaction, submission.job, source.group)?.is_some() {
        return Ok(false);
    }
    let known = jobs::job(scope.transaction, submission.job)?;
    known.map_or(Ok(false), |job| is_repeat(scope, submission, &job))
}

fn passed(scope: &Scope<'_, '_>, source: GroupId) -> Result<Serial, Halt> {
    Ok(moves::peer(scope.transaction, source)?.map(|peer| peer.passed).unwrap_or_default())
}

fn keep(scope: &mut Scope<'_, '_>, source: &PeerSite, number: Serial, verdict: Verdict) -> Result<Outcome, Halt> {
    if moves::peer(scope.transaction, source.group)?.is_none() {
        scope.transaction.put(&PEERS, &source.group, &Peer::new(source.site.clone()))?;
    }
    let arrival = Arrival { verdict: verdict.clone(), at: scope.now };
    scope.transaction.put(&ARRIVALS, &(source.group, number), &arrival)?;
    Ok(Outcome::Decided(verdict))
}

/// Deletes the decisions that `source` has settled. The watermark moves only as far as rows are deleted, so that none
/// is left below it.
pub(crate) fn pass(scope: &mut Scope<'_, '_>, source: &PeerSite, watermark: Serial) -> Result<Outcome, Halt> {
    let known = moves::peer(scope.transaction, source.group)?;
    let mut peer = known.unwrap_or_else(|| Peer::new(source.site.clone()));
    if watermark <= peer.passed {
        return Ok(Outcome::Unchanged);
    }
    let limit = PURGED_ARRIVALS_PER_ENTRY_MAX + 1;
    let from = (source.group, Serial::default());
    let mut rows = scope.transaction.range(&ARRIVALS, &from, &(source.group, watermark), limit)?;
    let more = rows.len() == limit;
    let reached = rows.pop_if(|_| more).map_or(watermark, |((_, number), _)| number);
    let count = rows.len();
    for (key, _) in rows {
        scope.transaction.remove(&ARRIVALS, &key)?;
    }
    peer.passed = reached;
    scope.transaction.put(&PEERS, &source.group, &peer)?;
    Ok(Outcome::Forgotten { jobs: u32::try_from(count).unwrap_or(u32::MAX), more })
}

/// Cancels a job for an operator at its source.
pub(crate) fn stop(scope: &mut Scope<'_, '_>, source: GroupId, number: Serial, job: JobId) -> Result<Outcome, Halt> {
    match moves::origin(scope.transaction, job, source)? {
        Some(origin) if origin.number == number => control::stop(scope, job, StopCause::Cancel),
        None => report_again(scope, source, number, job),
        Some(_) => Err(Refusal::MoveStale { job, number }.into()),
    }
}

/// Reports the end of a job again, although the source knew it. The source was recovered and lost it, or its letter is
/// late and the report changes nothing.
fn report_again(scope: &mut Scope<'_, '_>, source: GroupId, number: Serial, id: JobId) -> Result<Outcome, Halt> {
    let known = jobs::job(scope.transaction, id)?.filter(|job| job.state.is_ended() && job.generation > 0);
    let Some(Job { state, generation, .. }) = known else {
        return Err(Refusal::MoveStale { job: id, number }.into());
    };
    scope.transaction.put(&ORIGINS, &(id, source), &Origin { number, generation, pending: None })?;
    reports::note_change(scope, id)?;
    Ok(Outcome::Changed { state })
}
