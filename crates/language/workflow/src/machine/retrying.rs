//! Further attempts of a failed job: which errors another attempt may avoid, and which journal records count for it. Pure.
//!
//! The journal only grows, and [`Event::Retried`] marks each new attempt. The attempt starts from the beginning, or it
//! repeats the failed effect and keeps all completed steps.

use std::collections::{BTreeMap, BTreeSet};

use fleet_journal::error::{is_type, is_uncertain};
use fleet_journal::event::has_requests;
use fleet_semantics::Semantics;
use serde_json::json;

use super::command::{Command, EffectPath};
use super::event::{ErrorObject, Event, Outcome, ToolSession};
use super::repetition::{Last, Next, Safety, decide};
use super::tasks::Kind;
use super::{Machine, path};

/// Types of errors that every attempt would repeat, or that are decisions: see [`ErrorObject::standard`].
pub(super) const FINAL_ERRORS: [&str; 4] = ["validation", "configuration", "authentication", "authorization"];

/// Where another attempt can avoid the error of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetryFrom {
    /// At the effect, child job or task timeout that failed.
    Failure,
    /// At the beginning: the error was computed from the results of earlier steps.
    Beginning,
}

/// The part of a journal that counts for the current attempt.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Effective {
    /// The events that count, each with its position in the journal.
    pub events: Vec<(u32, Event)>,
    /// For effects that run again: the number of their earlier runs with a known outcome. The next run needs another
    /// idempotency key. Without a known outcome, it has the same key.
    pub earlier_runs: BTreeMap<EffectPath, u32>,
    /// The effects that may have happened in an earlier attempt, with the key that they still have.
    pub uncertain: BTreeSet<EffectPath>,
}

/// The events of a journal that count for the current attempt. Its job has the version `interpreter`.
pub fn effective(events: Vec<Event>, interpreter: u32) -> Effective {
    let mut journal = Journal { means_once: Semantics::of(interpreter).once_means_once, ..Journal::default() };
    events.into_iter().for_each(|event| journal.add(event));
    let events = (0..).zip(journal.records).filter_map(|(position, event)| Some((position, event?))).collect();
    Effective { events, earlier_runs: journal.earlier_runs, uncertain: journal.uncertain }
}

/// `event` without the data that [`effective`] does not read, so that a long journal fits into memory.
pub fn outline(mut event: Event) -> Event {
    match &mut event {
        Event::EffectEnded { outcome, stdout_tail, stderr_tail, .. } => {
            (*stdout_tail, *stderr_tail) = Default::default();
            drop_data(outcome);
        }
        Event::ChildEnded { outcome, .. } => drop_data(outcome),
        Event::Kept { steps, items, .. } => (*steps, *items) = Default::default(),
        Event::Checkpoint { state, .. } => *state = String::new(),
        Event::Notice { notice, .. } => *notice = super::event::Notice::State(serde_json::Value::Null),
        Event::EventReceived { path, position, at_ms, .. } => {
            return Event::EventsRead { path: path.clone(), position: *position, at_ms: *at_ms, has_gap: false };
        }
        _ => {}
    }
    event
}

/// The compensations that a turn has requested: the name of each, and that of the step which it undoes.
fn undos_in(turn: &serde_json::Value) -> impl Iterator<Item = [&str; 2]> {
    let requests = turn["requests"].as_array().into_iter().flatten();
    requests.filter_map(|request| Some([request["name"].as_str()?, request["undoes"].as_str()?]))
}

/// The number in the key of the effect at `path`, from [`Effective::earlier_runs`]. That of a step counts for all its attempts.
#[must_use]
pub fn earlier_runs_of(earlier_runs: &BTreeMap<EffectPath, u32>, path: &EffectPath) -> u32 {
    if earlier_runs.is_empty() {
        return 0;
    }
    let step = path::step_of(path).filter(|step| step != path);
    step.iter().chain([path]).filter_map(|own| earlier_runs.get(own)).sum()
}

fn drop_data(outcome: &mut Outcome) {
    match outcome {
        // It stays visible whether a turn has asked for something, and what it undoes.
        Outcome::Ok(value) => {
            let undos: Vec<_> =
                undos_in(value).map(|[name, undoes]| json!({ "name": name, "undoes": undoes })).collect();
            *value = if undos.is_empty() {
                has_requests(value).then_some(true).into()
            } else {
                json!({ "requests": undos })
            };
        }
        Outcome::Err(error) => {
            error.exception = None;
            if let Some(response) = &mut error.response {
                response.content = None;
            }
        }
    }
}

/// Whether the effect at `path` ended together with the failure in `event`: a timeout also ends the effects of its task.
pub fn ends_with(event: &Event, path: &EffectPath) -> bool {
    matches!(event, Event::TimerFired { path: timer, .. } if is_in_task_of(timer, path))
}

/// Whether `path` belongs to the task that has the timeout at `timer`.
#[must_use]
pub fn is_in_task_of(timer: &EffectPath, path: &EffectPath) -> bool {
    // The path of a timeout is one segment longer than that of its task.
    let task = timer.0.rsplit_once('/').map_or("", |(task, _)| task);
    path.0.strip_prefix(task).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// A journal up to a position.
#[derive(Default)]
struct Journal {
    /// `None` for records that do not count.
    records: Vec<Option<Event>>,
    earlier_runs: BTreeMap<EffectPath, u32>,
    uncertain: BTreeSet<EffectPath>,
    /// The timeouts that have ended earlier attempts.
    timeouts: BTreeSet<EffectPath>,
    /// The ended jobs that this one continues, latest first. The journal begins with a record for each of them.
    origins: Vec<String>,
    /// The number of these records that did not exist when the job wrote the current part of the journal. Positions in
    /// that part are lower by this number.
    shift: usize,
    /// See [`Semantics::once_means_once`].
    means_once: bool,
}

impl Journal {
    fn add(&mut self, event: Event) {
        match &event {
            Event::Continued { job, at_ms: 0 } if self.origins.len() == self.records.len() => {
                self.origins.push(job.clone());
                self.shift = self.origins.len();
            }
            // The following records are from the job that continued `job`.
            Event::Continued { job, .. } => {
                self.shift = self.origins.iter().position(|origin| origin == job).unwrap_or_default();
            }
            Event::Retried { failed: Some(failed), .. } => {
                self.repeat(usize::try_from(*failed).unwrap_or(usize::MAX).saturating_add(self.shift));
            }
            Event::Retried { failed: None, .. } => {
                let undone = self.undone_steps();
                (self.origins.len()..self.records.len()).for_each(|position| self.drop_record(position));
                for step in undone {
                    self.renew_key(step);
                }
                self.records.push(None);
                return;
            }
            _ => {}
        }
        self.records.push(Some(event));
    }

    /// The steps that sagas have undone, and their compensations.
    fn undone_steps(&self) -> Vec<EffectPath> {
        let mut steps = Vec::new();
        for event in self.records.iter().flatten() {
            if let Event::EffectEnded { path, outcome: Outcome::Ok(turn), .. } = event
                && let Some(code) = path::task_of_turn(path)
            {
                steps.extend(undos_in(turn).flatten().map(|name| EffectPath(path::step(code, name))));
            }
        }
        steps
    }

    /// Gives all attempts of `step` a key that none of them has had, even if their outcomes are unknown.
    fn renew_key(&mut self, step: EffectPath) {
        let is_own = |own: &EffectPath| path::step_of(own).as_ref() == Some(&step);
        let runs: u32 = self.earlier_runs.iter().filter(|(own, _)| is_own(own)).map(|(_, runs)| *runs).sum();
        self.earlier_runs.retain(|own, _| !is_own(own));
        self.uncertain.retain(|own| !is_own(own));
        self.earlier_runs.insert(step, runs + 1);
    }

    /// The effect with the failure at `failed` runs again, and so do the effects that the robot stopped because of it.
    /// Exception: an effect with `onLost: fail` has a journaled start. Without a result it stays lost, because its
    /// outcome is unknown. If the failure is the timeout of its task, that is its result.
    fn repeat(&mut self, failed: usize) {
        let failure = self.records.get(failed).cloned().flatten();
        if let Some(Event::EffectEnded { path, outcome: Outcome::Err(error), .. }) = &failure
            && let Some((code, name)) = path::task_of_turn(path).zip(error.instance.as_ref())
        {
            let mut steps = self.unhandled_steps();
            steps.insert(EffectPath(path::step(code, name)));
            self.repeat_steps(&steps);
        }
        let has_result = |path: &EffectPath| failure.as_ref().is_some_and(|failure| ends_with(failure, path));
        let mut again = BTreeSet::new();
        for position in failed..self.records.len() {
            // The workflow has ended with the first failure and ignored further ones.
            let path = match &self.records[position] {
                Some(
                    Event::EffectEnded { path, outcome: Outcome::Err(_), .. }
                    | Event::ChildEnded { path, outcome: Outcome::Err(_), .. }
                    | Event::ChildLeft { path, .. }
                    | Event::TimerFired { path, .. },
                ) => path.clone(),
                Some(Event::EffectLost { path, .. }) if has_result(path) => path.clone(),
                _ => continue,
            };
            again.insert(path);
            self.drop_record(position);
        }
        again.extend(self.running().into_iter().filter(has_result));
        for position in 0..self.records.len() {
            if let Some(Event::EffectStarted { path, .. } | Event::ChildBegun { path, .. }) = &self.records[position]
                && again.contains(path)
            {
                self.drop_record(position);
            }
        }
    }

    /// The steps of code that have failed since its last request, and that another attempt may complete. Steps with
    /// `onLost: fail` are left out.
    fn unhandled_steps(&self) -> BTreeSet<EffectPath> {
        let (mut failed, mut once) = (BTreeSet::new(), BTreeSet::new());
        for event in self.records.iter().flatten() {
            let Some(own) = event.path() else { continue };
            let may_pass =
                |error: &ErrorObject| !error.is_lost() && !FINAL_ERRORS.iter().any(|slug| is_type(error, slug));
            match (event, path::step_of(own)) {
                (Event::EffectEnded { outcome: Outcome::Ok(turn), .. }, None) if has_requests(turn) => failed.clear(),
                (Event::EffectStarted { .. }, Some(step)) => drop(once.insert(step)),
                (Event::EffectEnded { outcome, .. } | Event::ChildEnded { outcome, .. }, Some(step)) => match outcome {
                    Outcome::Err(error) if may_pass(error) => drop(failed.insert(step)),
                    _ => drop(failed.remove(&step)),
                },
                (Event::TimerFired { .. }, Some(step)) if step != *own && own.0.ends_with("/timeout") => {
                    failed.insert(step);
                }
                _ => {}
            }
        }
        &failed - &once
    }

    /// These `steps` of code run again, and so do the turns after the last request. Only those may have received their errors.
    fn repeat_steps(&mut self, steps: &BTreeSet<EffectPath>) {
        let first_positions: BTreeMap<&EffectPath, usize> =
            steps.iter().map(|step| (step, self.restart_of(step))).collect();
        let is_own = |position: usize, event: &Event| {
            let first = event.path().and_then(path::step_of).and_then(|step| first_positions.get(&step).copied());
            first.is_some_and(|first| first <= position)
        };
        // For a completed turn: whether it has asked for nothing.
        let turn_of = |event: &Event| match event {
            Event::EffectEnded { path, outcome: Outcome::Ok(turn), .. } if path::is_turn(path) => {
                Some(!has_requests(turn))
            }
            _ => None,
        };
        let last_request = self.records.iter().rposition(|event| event.as_ref().and_then(turn_of) == Some(false));
        for position in 0..self.records.len() {
            let is_later_turn = |event: &Event| Some(position) > last_request && turn_of(event).is_some();
            if self.records[position].as_ref().is_some_and(|event| is_own(position, event) || is_later_turn(event)) {
                self.drop_record(position);
            }
        }
    }

    /// The position from which the records of `step` are dropped. After an unknown outcome, only its last attempt runs again,
    /// because the first one may have had another key.
    fn restart_of(&self, step: &EffectPath) -> usize {
        let mut last_attempt = 0;
        let mut has_doubt = false;
        for (position, event) in self.records.iter().enumerate().filter(|_| self.means_once) {
            match event.as_ref().filter(|event| event.path().and_then(path::step_of).as_ref() == Some(step)) {
                Some(Event::EffectEnded { outcome: Outcome::Err(error), .. }) => {
                    has_doubt |= Last::of_error(error) == Last::Unknown
                }
                Some(Event::TimerFired { path, .. }) if path.0.ends_with("/timeout") => has_doubt = true,
                Some(Event::TimerFired { .. }) => last_attempt = position + 1,
                _ => {}
            }
        }
        if has_doubt { last_attempt } else { 0 }
    }

    /// The effects with a journaled start and no end.
    fn running(&self) -> BTreeSet<EffectPath> {
        let mut running = BTreeSet::new();
        for event in self.records.iter().flatten() {
            match event {
                Event::EffectStarted { path, .. } => drop(running.insert(path.clone())),
                Event::EffectEnded { path, .. }
                | Event::EffectLost { path, .. }
                | Event::EventEmitted { path, .. }
                | Event::ChildBegun { path, .. } => drop(running.remove(path)),
                _ => {}
            }
        }
        running
    }

    /// The record at `position` does not count any more.
    fn drop_record(&mut self, position: usize) {
        let path = match self.records[position].take() {
            Some(Event::EffectEnded { path, outcome: Outcome::Err(error), .. }) if self.keeps_key(&path, &error) => {
                self.uncertain.insert(path);
                return;
            }
            // A timeout leaves no record of the call that it has ended.
            Some(Event::TimerFired { path, .. }) if self.means_once => {
                self.timeouts
                    .extend(Some(path).filter(|path| path.0.ends_with("/timeout") || path.0.ends_with("/limit")));
                return;
            }
            Some(Event::EffectEnded { path, outcome, .. }) if is_known(&outcome) => path,
            // The id of a child job is derived from the key, so each needs its own.
            Some(Event::ChildBegun { path, .. }) => path,
            Some(Event::EffectEnded { path, outcome: Outcome::Err(error), .. }) if is_uncertain(&error) => {
                self.uncertain.insert(path);
                return;
            }
            _ => return,
        };
        self.uncertain.remove(&path);
        *self.earlier_runs.entry(path).or_default() += 1;
    }

    /// Whether the rule for repetition leaves the key of the call at `path` as it is after `error`.
    fn keeps_key(&self, path: &EffectPath, error: &ErrorObject) -> bool {
        let was_unknown = self.uncertain.contains(path) || self.timeouts.iter().any(|timer| is_in_task_of(timer, path));
        let earlier = if was_unknown { Last::Unknown } else { Last::Failed };
        self.means_once
            && decide(Safety::Keyed, earlier.followed_by(Last::of_error(error)), false) == Next::RunWithSameKey
    }
}

/// Whether the outcome of an effect is certain. Without a response, the server may have processed the request. The same
/// holds if only a gateway in front of it responded.
fn is_known(outcome: &Outcome) -> bool {
    match outcome {
        Outcome::Ok(_) => true,
        Outcome::Err(error) => error.response.is_some() && !matches!(error.status, 502 | 504),
    }
}

/// Whether `error` is the failure in `event`, and not computed after it. The rule for repetition may have added its advice.
pub(super) fn is_failure(event: &Event, error: &ErrorObject) -> bool {
    match event {
        Event::EffectEnded { outcome: Outcome::Err(cause), .. }
        | Event::ChildEnded { outcome: Outcome::Err(cause), .. } => {
            let cause = cause.clone().bounded();
            let [own, passed] = [&cause, error].map(|error| error.detail.as_deref().unwrap_or_default());
            (cause.type_uri == error.type_uri || error.is_unanswered)
                && (cause.status, &cause.title) == (error.status, &error.title)
                && passed.strip_prefix(own).is_some_and(|advice| advice.is_empty() || advice.starts_with("; "))
        }
        Event::TimerFired { .. } => is_type(error, "timeout") || error.is_unanswered,
        _ => false,
    }
}

/// Whether the task that raised `error` is in the task list of a `try`.
fn is_in_try(error: &ErrorObject) -> bool {
    let segments: Vec<&str> = error.instance.as_deref().unwrap_or_default().split('/').collect();
    segments.windows(2).any(|pair| pair[0] == "try" && pair[1].parse::<usize>().is_ok())
}

impl Machine {
    /// Where another attempt can avoid the error with which `last` has just ended the workflow. `None` if the error is
    /// final: the author raised it, every attempt would repeat it, or an approver denied the step. An effect that
    /// may have happened is final too, unless it has a key. So are a cancellation and a half undone saga.
    pub fn retry_from(&self, last: &Event) -> Option<RetryFrom> {
        let Some(Command::Fail { error }) = self.ended() else { return None };
        if !Semantics::of(self.workflow.interpreter()).further_attempts
            || self.is_timed_out()
            || self.state.needs_choice
            || self.state.cancellation.is_some()
            || self.state.undos.values().any(|undo| !undo.is_done)
            || FINAL_ERRORS.iter().any(|slug| is_type(error, slug))
            || self.is_raised(error)
        {
            return None;
        }
        if let Some(failure) = &self.state.code_failure {
            return failure.retry_from;
        }
        match last {
            // At the start, the error depends only on the input.
            Event::Started { .. } | Event::EffectLost { .. } | Event::Overrun { .. } => None,
            // The call would name the same session again, and no `try` has started a new one.
            Event::EffectEnded { .. } if error.is_lost() => Some(RetryFrom::Beginning),
            // The session ends with this attempt, and no `try` could start a new one.
            Event::EffectEnded { session: Some(ToolSession::Open(_)), .. } if !is_in_try(error) => {
                Some(RetryFrom::Beginning)
            }
            _ if is_failure(last, error) => Some(RetryFrom::Failure),
            _ => Some(RetryFrom::Beginning),
        }
    }

    /// Whether a `raise` task ended with `error` because of the last event.
    fn is_raised(&self, error: &ErrorObject) -> bool {
        let last = self.state.events.checked_sub(1);
        self.workflow.tasks.iter().zip(&self.state.reports).any(|(task, report)| {
            matches!(task.kind, Kind::Raise(_)) && {
                let report = report.public(&task.pointer, &task.name, 0);
                let is_equal = |own: &ErrorObject| (&own.type_uri, &own.instance) == (&error.type_uri, &error.instance);
                report.last_event == last && report.error.as_ref().is_some_and(is_equal)
            }
        })
    }
}
