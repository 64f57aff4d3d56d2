//! The source's side of a move: a queued job that no robot has held is sent to another site. The target decides, or an
//! operator recalls the job or abandons the move.
//!
//! Invariants: a job has a row in `MOVES` from the start of its move until it returns or is deleted. While it is
//! `transferring`, it also has rows in `JOBS` and `OUTBOX`; after that it has a mirror instead. Only the target's
//! decision, or an operator who abandons the move, ends `transferring`. A wish stays in `WISHES` until the target has
//! answered it.

pub(crate) mod arrivals;
pub(crate) mod mirrors;
pub(crate) mod reports;

use fleet_core::limits::OUTBOX_JOBS_MAX;
use fleet_core::{GroupId, JobId};

use crate::command::{Outcome, Refusal};
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::command::Submission;
use crate::jobs::fsm::submit::{accept_new, is_known};
use crate::jobs::fsm::transition::Transition;
use crate::jobs::record::{Ending, Job, JobState, Reason};
use crate::jobs::{children, index};
use crate::moves::outgoing::Lane;
use crate::moves::record::{Mirror, Move, MoveWish, Outgoing, Peer, PeerSite, ReportedState, Serial, Verdict};
use crate::moves::tables;
use crate::moves::tables::{MOVES, OUTBOX, PEERS, WISHES};
use crate::sites::fsm::expulsion::check_not_removed;
use crate::{moves, queues, since, sites};

/// Accepts `submission` for the site `to`. A repeat has the same outcome.
pub(crate) fn submit_to(
    scope: &mut Scope<'_, '_>,
    submission: &Submission,
    to: &PeerSite,
    because: &str,
) -> Result<Outcome, Halt> {
    if !is_known(scope, submission.job)? {
        check_room(scope, to)?;
    }
    let outcome = accept_new(scope, submission)?;
    if matches!(outcome, Outcome::Submitted { created: true, .. }) {
        let transition = Transition::load(scope, submission.job)?;
        send(scope, transition, to, because)?;
    }
    Ok(outcome)
}

/// Sends the queued or recalled job `id`, after `generation` earlier moves, to the site `to`.
pub(crate) fn begin(
    scope: &mut Scope<'_, '_>,
    id: JobId,
    generation: u32,
    to: &PeerSite,
    because: &str,
) -> Result<Outcome, Halt> {
    let transition = Transition::load(scope, id)?;
    let job = &transition.job;
    if let Some(moved) = moves::of_job(scope.transaction, id)?
        && (moved.to.group, moved.generation) == (to.group, generation + 1)
    {
        return Ok(Outcome::Changed { state: job.state });
    }
    if job.generation != generation {
        return Err(Refusal::GenerationPassed { job: id, generation: job.generation }.into());
    }
    if job.state != JobState::Queued && !matches!(job.reason, Some(Reason::PausedByRecall { .. })) {
        return Err(Refusal::WrongState { job: id, state: job.state, wanted: JobState::Queued }.into());
    }
    // A robot that held the job may have acted. Its journal and fence have no meaning at another site.
    if job.attempt > 0
        || job.journal_length > 0
        || job.inbox_length > 0
        || crate::jobs::chains::of(scope.transaction, id)?.is_some()
    {
        return Err(Refusal::JobBegun(id).into());
    }
    if !moves::origins(scope.transaction, id)?.is_empty() {
        return Err(Refusal::JobMovedHere(id).into());
    }
    if children::parent(scope.transaction, id)?.is_some() {
        return Err(Refusal::JobOfParent(id).into());
    }
    if queues::terms(scope.transaction, id)?.is_some() {
        return Err(Refusal::JobOfQueue(id).into());
    }
    check_room(scope, to)?;
    send(scope, transition, to, because)?;
    Ok(Outcome::Changed { state: JobState::Transferring })
}

fn check_room(scope: &Scope<'_, '_>, to: &PeerSite) -> Result<(), Halt> {
    check_not_removed(scope, to)?;
    let own = scope.site.founding.as_ref().is_some_and(|founding| founding.group == to.group);
    let waiting = scope.site.counters.jobs_in(JobState::Transferring);
    match (own, waiting >= OUTBOX_JOBS_MAX) {
        (true, _) => Err(Refusal::SiteOwn(to.site.clone()).into()),
        (false, true) => Err(Refusal::OutboxFull(waiting).into()),
        (false, false) => Ok(()),
    }
}

fn send(scope: &mut Scope<'_, '_>, mut transition: Transition, to: &PeerSite, because: &str) -> Result<(), Halt> {
    let id = transition.id;
    let known = moves::peer(scope.transaction, to.group)?;
    let mut peer = known.unwrap_or_else(|| Peer::new(to.site.clone()));
    peer.moved = peer.moved.next(scope.entry.epoch);
    let number = peer.moved;
    transition.job.generation += 1;
    let generation = transition.job.generation;
    let row = Move { to: to.clone(), number, generation, since: scope.now, wish: None, mirror: None };
    transition
        .rest(JobState::Transferring, Some(Reason::Moving { site: to.site.clone(), because: because.to_owned() }));
    transition.save(scope)?;
    scope.transaction.put(&PEERS, &to.group, &peer)?;
    scope.transaction.put(&MOVES, &id, &row)?;
    scope.transaction.put(&OUTBOX, &(to.group, number), &Outgoing { job: id })?;
    scope.emit(Event::OutboxChanged { peer: to.group, lane: Lane::Jobs });
    Ok(())
}

/// Handles the target's decision about the move `number`. A repeat, or a decision about an abandoned move, has no
/// effect.
pub(crate) fn settle(
    scope: &mut Scope<'_, '_>,
    target: GroupId,
    number: Serial,
    verdict: &Verdict,
) -> Result<Outcome, Halt> {
    let Some(id) = moves::unanswered(scope.transaction, target, number)? else { return Ok(Outcome::Unchanged) };
    let mut transition = Transition::load(scope, id)?;
    let Some(row) = moves::of_job(scope.transaction, id)? else { return Err(Refusal::JobNotMoving(id).into()) };
    scope.transaction.remove(&OUTBOX, &(target, number))?;
    if row.wish.is_some() {
        scope.transaction.remove(&WISHES, &(target, number))?;
    }
    let site = row.to.site.clone();
    let is_to_end = row.wish == Some(MoveWish::Cancel);
    let is_named = matches!(&transition.job.reason, Some(Reason::Moving { because, .. }) if because.is_empty());
    match verdict {
        Verdict::Accepted => return hand_over(scope, transition, row),
        Verdict::Conflict => {
            transition.leave(scope, &Ending::Error(moves::record::conflict(&site)?))?;
            transition.end(scope, JobState::Failed, None);
        }
        Verdict::Declined(_) | Verdict::Recalled if is_to_end => {
            transition.end(scope, JobState::Cancelled, Some(Reason::CancelledByOperator));
        }
        // Its tasks may be meant only for the machines of that site.
        Verdict::Declined(why) if is_named && scope.site.gate >= since::DECLINED_MOVES => {
            transition.leave(scope, &Ending::Error(moves::record::declined(&site, why)?))?;
            transition.end(scope, JobState::Failed, Some(Reason::Returned { site, why: why.clone() }));
        }
        Verdict::Declined(why) => {
            transition.rest(JobState::Queued, Some(Reason::Returned { site, why: why.clone() }));
        }
        Verdict::Recalled if scope.site.gate >= since::PAUSED_RECALLS => {
            transition.rest(JobState::Suspended, Some(Reason::PausedByRecall { site }));
        }
        Verdict::Recalled => transition.rest(JobState::Queued, Some(Reason::Recalled { site })),
    }
    scope.transaction.remove(&MOVES, &id)?;
    let state = transition.save(scope)?;
    Ok(Outcome::Changed { state })
}

/// The target has the job. Only a mirror stays here.
fn hand_over(scope: &mut Scope<'_, '_>, transition: Transition, mut row: Move) -> Result<Outcome, Halt> {
    let id = transition.id;
    let Job { number, priority, created_at, .. } = transition.job;
    transition.remove(scope)?;
    let mirror =
        Mirror { number, priority, created_at, standing: ReportedState::queued(), heard: None, ended_here: None };
    scope.transaction.put(&tables::MIRRORS_BY_STATE, &index::mirror_key(&mirror), &id)?;
    if row.wish == Some(MoveWish::Cancel) {
        scope.transaction.put(&WISHES, &(row.to.group, row.number), &Outgoing { job: id })?;
        scope.emit(Event::OutboxChanged { peer: row.to.group, lane: Lane::Wishes });
    } else {
        row.wish = None;
    }
    row.mirror = Some(mirror);
    scope.transaction.put(&MOVES, &id, &row)?;
    scope.emit(Event::MirrorChanged { job: id });
    Ok(Outcome::Changed { state: JobState::Queued })
}

/// Recalls a job that is being sent. The target's log decides whether it returns.
pub(crate) fn recall(scope: &mut Scope<'_, '_>, id: JobId, generation: u32) -> Result<Outcome, Halt> {
    load(scope, id, generation)?;
    wish(scope, id, MoveWish::Recall)
}

/// Cancels a job that is being sent or is at another site; `None` if it is neither.
pub(crate) fn cancel(scope: &mut Scope<'_, '_>, id: JobId) -> Result<Option<Outcome>, Halt> {
    let Some(row) = moves::of_job(scope.transaction, id)? else { return Ok(None) };
    match wish(scope, id, MoveWish::Cancel)? {
        // The other site no longer exists, so it cannot answer.
        Outcome::Changed { state }
            if !state.is_ended() && sites::removed(scope.transaction, row.to.group)?.is_some() =>
        {
            abandon(scope, id, row.generation).map(Some)
        }
        outcome => Ok(Some(outcome)),
    }
}

fn wish(scope: &mut Scope<'_, '_>, id: JobId, wish: MoveWish) -> Result<Outcome, Halt> {
    let mut row = moves::of_job(scope.transaction, id)?.ok_or(Refusal::JobNotMoving(id))?;
    let state = row.mirror.as_ref().map_or(JobState::Transferring, |mirror| mirror.standing.state);
    match (state, wish) {
        (JobState::Cancelled, MoveWish::Cancel) => return Ok(Outcome::Changed { state }),
        (state, _) if state.is_ended() => return Err(Refusal::JobEnded { job: id, state }.into()),
        (_, MoveWish::Recall) if row.mirror.is_some() => {
            return Err(Refusal::JobElsewhere { job: id, site: row.to.site }.into());
        }
        _ => {}
    }
    if row.wish < Some(wish) {
        row.wish = Some(wish);
        scope.transaction.put(&MOVES, &id, &row)?;
        scope.transaction.put(&WISHES, &(row.to.group, row.number), &Outgoing { job: id })?;
        scope.emit(Event::OutboxChanged { peer: row.to.group, lane: Lane::Wishes });
    }
    Ok(Outcome::Changed { state })
}

/// The target has committed the cancellation of these jobs. It will report their end.
pub(crate) fn obeyed(scope: &mut Scope<'_, '_>, target: GroupId, numbers: &[Serial]) -> Result<Outcome, Halt> {
    let mut outcome = Outcome::Unchanged;
    for number in numbers {
        if scope.transaction.remove(&WISHES, &(target, *number))? {
            outcome = Outcome::Done;
        }
    }
    Ok(outcome)
}

/// Abandons the move and queues the job here with a higher generation, so that reports of the target no longer count. A
/// job that should be cancelled ends.
pub(crate) fn abandon(scope: &mut Scope<'_, '_>, id: JobId, generation: u32) -> Result<Outcome, Halt> {
    let row = load(scope, id, generation)?;
    let mut transition = match &row.mirror {
        None => Transition::load(scope, id)?,
        Some(mirror) if mirror.standing.state.is_ended() => {
            return Err(Refusal::JobEnded { job: id, state: mirror.standing.state }.into());
        }
        Some(mirror) => {
            mirrors::remove(scope, id, &row, mirror)?;
            Transition::create(id, Job::queued(mirror.number, mirror.priority, mirror.created_at))
        }
    };
    scope.transaction.remove(&MOVES, &id)?;
    scope.transaction.remove(&OUTBOX, &(row.to.group, row.number))?;
    scope.transaction.remove(&WISHES, &(row.to.group, row.number))?;
    transition.job.generation = row.generation + 1;
    if row.wish == Some(MoveWish::Cancel) {
        transition.end(scope, JobState::Cancelled, Some(Reason::CancelledByOperator));
    } else {
        transition.rest(JobState::Queued, Some(Reason::Abandoned { site: row.to.site }));
    }
    let state = transition.save(scope)?;
    Ok(Outcome::Changed { state })
}

/// The last move of the job, if it has this `generation`.
fn load(scope: &Scope<'_, '_>, id: JobId, generation: u32) -> Result<Move, Halt> {
    let row = moves::of_job(scope.transaction, id)?.ok_or(Refusal::JobNotMoving(id))?;
    if row.generation != generation {
        return Err(Refusal::GenerationPassed { job: id, generation: row.generation }.into());
    }
    Ok(row)
}
