//! The site's time: its count, the end of a probation, and corrections backwards.
//!
//! [`Scope::begin`] notices gaps, so no command can bring a large jump into the log unnoticed. The timekeeper decides what
//! the jump means.

pub(crate) mod patience;

use std::time::Duration;

use fleet_core::Timestamp;
use fleet_core::limits::{EVENT_RETENTION, PURGED_ROWS_PER_ENTRY_MAX};

use crate::command::Outcome;
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::record::JobState;
use crate::time::command::TimeCommand;
use crate::time::record::{Gap, SetBack, Timeline};
use crate::time::tables::COUNTED_TIME;
use crate::{state, time};

/// Smaller corrections delay nothing that an operator must know of.
const REPORTED_SET_BACK_MIN: Duration = Duration::from_secs(60);

/// Applies a command that was proposed at `at`.
pub(crate) fn apply(scope: &mut Scope<'_, '_>, command: TimeCommand, at: Timestamp) -> Result<Outcome, Halt> {
    match (command, scope.timeline) {
        (TimeCommand::Count { .. }, None) => begin(scope, None, at),
        (TimeCommand::BeginAfterGap { from }, None) => begin(scope, Gap::between(from, at), at),
        (TimeCommand::Count { from_ms, added_ms }, Some(timeline)) if timeline.counted_ms == from_ms => {
            count(scope, timeline, added_ms, at)
        }
        (TimeCommand::AcceptGap { to, is_proven }, Some(timeline)) => Ok(accept_gap(scope, timeline, to, is_proven)),
        (TimeCommand::Confirm, Some(timeline)) => {
            scope.timeline = Some(Timeline { unproven_ms: 0, ..timeline });
            Ok(Outcome::Done)
        }
        (TimeCommand::Guess { is_guess }, Some(timeline)) if timeline.gap.is_none() => {
            let guessed_since = is_guess.then(|| timeline.guessed_since.unwrap_or(at));
            scope.timeline = Some(Timeline { guessed_since, ..timeline });
            Ok(Outcome::Done)
        }
        (TimeCommand::SetBack { from }, Some(timeline)) if from == scope.site.latest && at < from => {
            set_back(scope, timeline, at)
        }
        _ => Ok(Outcome::Unchanged),
    }
}

/// Begins the timeline. All data has the age zero, and a wrong clock of the past no longer counts.
fn begin(scope: &mut Scope<'_, '_>, gap: Option<Gap>, at: Timestamp) -> Result<Outcome, Halt> {
    let set_back = large_set_back(std::mem::replace(&mut scope.site.latest, at), at);
    scope.emit(Event::TimeSetBack);
    count(scope, Timeline { gap, set_back, ..Timeline::default() }, 0, at)
}

fn count(scope: &mut Scope<'_, '_>, mut timeline: Timeline, added_ms: u64, at: Timestamp) -> Result<Outcome, Halt> {
    timeline.counted_ms = timeline.counted_ms.saturating_add(added_ms);

    let mut counted = time::counted(scope.transaction)?;
    counted.mark(timeline.counted_ms, at);
    scope.transaction.put(&COUNTED_TIME, &(), &counted)?;

    timeline.events_expired_before = counted.older_than(EVENT_RETENTION);
    scope.timeline = Some(timeline);
    state::fsm::purge(scope, PURGED_ROWS_PER_ENTRY_MAX)?;
    Ok(Outcome::Done)
}

fn accept_gap(scope: &mut Scope<'_, '_>, mut timeline: Timeline, to: Timestamp, is_proven: bool) -> Outcome {
    let has_waiting_jobs = scope.site.counters.jobs_in(JobState::Waiting) > 0;
    let wrong_guess = timeline.guess_before_gap().filter(|_| has_waiting_jobs);
    let Some(gap) = timeline.gap.take_if(|gap| gap.to == to) else { return Outcome::Unchanged };

    timeline.guessed_since = None;
    timeline.wrong_guess = wrong_guess.or(timeline.wrong_guess);
    if !is_proven {
        timeline.unproven_ms = timeline.unproven_ms.max(gap.to.0 - gap.from.0);
    }
    scope.timeline = Some(timeline);
    Outcome::Done
}

fn set_back(scope: &mut Scope<'_, '_>, mut timeline: Timeline, to: Timestamp) -> Result<Outcome, Halt> {
    let from = std::mem::replace(&mut scope.site.latest, to);
    scope.now = to;
    state::fsm::move_expiries(scope, SetBack { from, to })?;
    crate::schedules::fsm::backlog::plan_all(scope)?;

    let mut counted = time::counted(scope.transaction)?;
    counted.set_back(to);
    scope.transaction.put(&COUNTED_TIME, &(), &counted)?;

    match timeline.gap {
        Some(gap) => timeline.gap = Gap::between(gap.from, to),
        None => timeline.unproven_ms = timeline.unproven_ms.saturating_sub(from.0 - to.0),
    }
    timeline.set_back = large_set_back(from, to).or(timeline.set_back);
    timeline.wrong_guess = timeline.wrong_guess.filter(|guess| guess.corrected_to <= to);
    timeline.events_expired_before = timeline.events_expired_before.min(to);
    scope.timeline = Some(timeline);

    scope.emit(Event::TimeSetBack);
    Ok(Outcome::Done)
}

fn large_set_back(from: Timestamp, to: Timestamp) -> Option<SetBack> {
    (from.saturating_since(to) > REPORTED_SET_BACK_MIN).then_some(SetBack { from, to })
}
