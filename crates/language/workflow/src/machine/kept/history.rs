//! Replays an ended job and lists its steps: every request, and what became of it.

use std::collections::{BTreeMap, BTreeSet};

use fleet_journal::error::{is_type, is_uncertain, is_unsent};
use serde_json::Value;

use super::passed_on::{PassedOn, trace_results};
use super::request::{Request, RequestKind, item_digest};
use super::undone::CleanupRequests;
use super::{Choice, EARLIER_VERSION, EffectKey, Fate, KeptStep, SessionUse, are_concurrent};
use crate::expr::Val;
use crate::machine::Machine;
use crate::machine::command::{Command, EffectPath};
use crate::machine::effect::{Effect, WorkflowRequest};
use crate::machine::event::{ErrorObject, Event, Outcome, ToolSession};
use crate::machine::path::{LANE, is_turn, step_of};
use crate::machine::plan::TaskId;
use crate::machine::repetition::{Last, Next, Retried, Safety, decide};
use crate::machine::retrying::{Effective, earlier_runs_of, effective, is_failure};

/// The steps of an ended job, in the order of its journal.
#[derive(Debug)]
pub struct History {
    pub(super) steps: Vec<Recorded>,
    /// The interpreter after the last record.
    pub(super) machine: Machine,
    /// The digests of all items of the loops that have requests.
    pub(super) items: Vec<String>,
    /// The latest run of each task: its path, and the number of steps before it.
    runs: BTreeMap<TaskId, (EffectPath, usize)>,
    /// Whether the operator has selected a task that runs again.
    pub(super) repeats_task: bool,
    /// A task among the repeated ones whose error the job has answered with further effects.
    pub(super) compensated: Option<String>,
    /// The places of all steps with such an error.
    pub(super) compensations: Vec<usize>,
    /// The task after whose cancellation or error a cleanup has run that may have undone any step.
    pub(super) cleaned_up: Option<String>,
    /// The results that steps have passed on, if a saga has undone any step.
    pub(super) passed_on: Vec<PassedOn>,
}

/// A step with the data that only the plan needs.
#[derive(Clone, Debug)]
pub(super) struct Recorded {
    pub(super) step: KeptStep,
    /// Its fate if its result is not used.
    again: Fate,
    /// The position of its result in the journal, if it has a record of its own.
    pub(super) position: Option<u32>,
    /// Whether its result is an error, a timeout or a file that was read. Another run may give another one.
    pub(super) may_differ: bool,
    /// Whether it had finished, and runs again.
    pub(super) is_repeated: bool,
    /// Whether a loop around it runs over indexes, so that its items say nothing about the data.
    pub(super) is_by_index: bool,
}

impl Recorded {
    /// A step whose result, if it has one, is not in the job's own records.
    fn of(step: KeptStep) -> Self {
        let again = if step.has_ended() { Fate::Failed } else { step.fate.clone() };
        Self { step, again, position: None, may_differ: false, is_repeated: false, is_by_index: false }
    }

    /// Whether its result is an error or a timeout.
    pub(super) fn has_failed(&self) -> bool {
        self.may_differ && self.step.request.kind != RequestKind::Read
    }

    /// Whether it has had an effect that must not be repeated unasked.
    pub(super) fn is_finished(&self) -> bool {
        self.step.has_ended() && self.step.matters()
    }

    /// Whether its child job has run, and starts anew if the new job requests it without using this step.
    pub(super) fn restarts_child(&self) -> bool {
        let runs_again = match self.step.fate {
            Fate::Failed => self.is_repeated || matches!(self.again, Fate::Child { .. }),
            _ => self.step.has_ended() && self.step.choice == Some(Choice::Again),
        };
        runs_again && matches!(self.step.request.kind, RequestKind::Child(..))
    }

    /// Drops its result and its key.
    pub(super) fn start_anew(&mut self) {
        self.repeat();
        self.step.fate = Fate::Failed;
    }

    /// Drops its result and its key for good, and leaves it out of the preview.
    pub(super) fn discard(&mut self) {
        self.again = Fate::Failed;
        self.step.fate = Fate::Failed;
        self.may_differ = false;
        self.is_repeated = false;
    }

    /// A later attempt has taken its place, and its key.
    fn supersede(&mut self) {
        self.again = Fate::Failed;
        match &mut self.step.fate {
            Fate::Ended { matters, .. } => *matters = false,
            fate => *fate = Fate::Failed,
        }
    }

    /// Drops its result at the operator's order. The preview then also lists an error that may have had an effect.
    pub(super) fn repeat(&mut self) {
        self.is_repeated |= self.is_finished();
        self.run_again();
    }

    /// Drops its result.
    pub(super) fn run_again(&mut self) {
        self.is_repeated |= self.step.has_ended() && self.step.matters() && !self.may_differ;
        self.step.fate = self.again.clone();
    }
}

/// A request without an answer.
struct Open {
    request: Request,
    key: EffectKey,
    /// The child job that it requests.
    workflow: Option<WorkflowRequest>,
    /// The record that began its child job or approval.
    begun: Option<Event>,
    /// The step of an earlier job that it has claimed, if that has no result.
    claimed: Option<KeptStep>,
    /// Whether the interpreter has passed it to the robot.
    is_issued: bool,
    /// Whether its task has `onLost: fail`. Then it leaves the robot only after the record of its start.
    is_once: bool,
    /// Whether the journal has that record.
    is_started: bool,
    /// Whether it may have had its effect in an earlier attempt or job.
    was_uncertain: bool,
    /// Whether it runs a function of the user. Its exception may follow an effect, or stand for a timeout.
    is_function: bool,
    /// See [`Recorded::is_by_index`].
    is_by_index: bool,
    /// Its safety, if its job follows the rule for repetition.
    safety: Option<Safety>,
    /// The outcome that this rule has read from its answer.
    outcome: Option<Last>,
}

/// The items of a loop.
#[derive(Default)]
struct LoopItems {
    /// The digest of each.
    digests: Vec<String>,
    /// How often each digest occurs.
    counts: BTreeMap<String, usize>,
    /// Whether they are anything but consecutive numbers from 0 or 1.
    has_data: bool,
}

impl LoopItems {
    /// Adds those of `all` that are new. The items of a listener grow.
    fn extend(&mut self, all: &[Val]) {
        let first = all.first().and_then(|item| item.to_json().as_u64()).filter(|first| *first <= 1);
        for (index, item) in (0..).zip(all).skip(self.digests.len()) {
            let digest = item_digest(item);
            *self.counts.entry(digest.clone()).or_default() += 1;
            self.digests.push(digest);
            self.has_data = self.has_data || first.is_none_or(|first| item.to_json().as_u64() != Some(first + index));
        }
    }

    fn count_at(&self, index: usize) -> usize {
        self.digests.get(index).and_then(|digest| self.counts.get(digest)).copied().unwrap_or(1)
    }
}

impl Open {
    /// Its fate if it ends without a usable result. `is_uncertain`: it may have had its effect.
    fn fate(&self, is_uncertain: bool) -> Fate {
        match (&self.request.kind, &self.begun, &self.workflow) {
            (_, Some(Event::ChildBegun { job, .. }), Some(workflow)) => {
                Fate::Child { job: job.clone(), workflow: Box::new(workflow.clone()), continued: None }
            }
            (RequestKind::Call, ..) if self.keeps_key(is_uncertain) => {
                Fate::Unknown { key: self.key.clone(), is_once: self.is_once }
            }
            _ => Fate::Failed,
        }
    }

    /// Whether no request may take its place with a new key. `is_uncertain`: this run may have had its effect.
    fn keeps_key(&self, is_uncertain: bool) -> bool {
        let Some(safety) = self.safety else { return is_uncertain };
        let outcome = |is_unknown: bool| if is_unknown { Last::Unknown } else { Last::Failed };
        // If nobody checks the key, an operator has decided about the earlier run.
        let last = outcome(self.was_uncertain && !self.is_once).followed_by(outcome(is_uncertain));
        decide(safety, last, false) != Next::RunWithNewKey
    }

    /// Its fate if the robot has answered it with `error`. If that run did nothing, the earlier ones still count.
    fn fate_after(&self, error: &ErrorObject) -> Fate {
        // A function whose result was refused has run too.
        let is_exception = self.is_function && (is_type(error, "runtime") || is_type(error, "validation"));
        let is_unknown = self.outcome.map_or_else(|| is_uncertain(error), |outcome| outcome == Last::Unknown);
        let is_unsettled_function = self.is_function && is_uncertain(error);
        let may_have_acted =
            is_exception || is_unknown || is_unsettled_function || is_unsent(error) && self.was_uncertain;
        match (self.fate(may_have_acted), &self.claimed) {
            (Fate::Failed, Some(KeptStep { fate: child @ Fate::Child { .. }, .. })) => child.clone(),
            (Fate::Failed, _) if is_unsent(error) => Fate::Unsent { key: self.key.clone() },
            (fate, _) => fate,
        }
    }
}

/// Watches a replay.
#[derive(Default)]
struct Recorder {
    steps: Vec<Recorded>,
    runs: BTreeMap<TaskId, (EffectPath, usize)>,
    open: BTreeMap<EffectPath, Open>,
    earlier_runs: BTreeMap<EffectPath, u32>,
    uncertain: BTreeSet<EffectPath>,
    /// The loops that have requests, by their paths.
    loops: BTreeMap<String, LoopItems>,
    /// Which requests answer a cancellation.
    cleanup: CleanupRequests,
}

impl Recorder {
    /// Passes `event` to `machine`. `position` is that of its record, if it has one.
    fn take(&mut self, machine: &mut Machine, position: Option<u32>, event: &Event) {
        self.follow(machine);
        let session = session_of(machine, event);
        let answered = self.answer(machine, event);
        let is_interrupted = event.path().is_some_and(|path| machine.is_interrupted(path));
        machine.take_in(event);
        machine.commands.clear();
        if let Some((open, mut events)) = answered {
            events.push(event.clone().moved(&open.request.path, machine.clock_ms()));
            let is_open = |(server, id): &(String, String)| {
                machine.state.sessions.get(server).is_some_and(|session| session.id == *id)
            };
            let session = session.map(|found| SessionUse { is_open: is_open(&found), server: found.0, id: found.1 });
            let mut recorded = recorded(open, events, session);
            recorded.position = position;
            if is_interrupted && recorded.has_failed() {
                recorded.run_again();
            }
            // The error that ended the workflow was never handled.
            if let Some(Command::Fail { error }) = machine.ended()
                && recorded.may_differ
                && (is_failure(event, error) || matches!(event, Event::EffectLost { .. }) && error.is_lost())
            {
                recorded.run_again();
            }
            self.steps.push(recorded);
        }
        self.follow(machine);
        let entered = machine.entered_paths.replace(Vec::new()).unwrap_or_default();
        for (task, path) in entered {
            // A step of code is repeated with all its attempts.
            if !machine.workflow.has_code() || !self.runs.contains_key(&task) {
                self.runs.insert(task, (EffectPath(path), self.steps.len()));
            }
        }
    }

    /// The request that `event` answers, and the earlier events of that answer.
    fn answer(&mut self, machine: &Machine, event: &Event) -> Option<(Open, Vec<Event>)> {
        let path = event.path()?;
        if machine.timeout_paths().any(|timeout| timeout == path) {
            let request = machine.timeout_at(path, self.open.values().map(|open| &open.request));
            return Some((self.opened(machine, request), Vec::new()));
        }
        let open = self.open.get_mut(path)?;
        match event {
            Event::EffectStarted { .. } => open.is_started = true,
            Event::ChildLeft { .. } => {}
            Event::ChildBegun { .. } if !matches!(open.request.kind, RequestKind::Child(_, false)) => {
                open.begun = Some(event.clone());
            }
            _ => {
                let mut open = self.open.remove(path)?;
                open.outcome = machine.read_reply(event).map(|(outcome, _)| outcome);
                let earlier = open.begun.iter().cloned().collect();
                return Some((open, earlier));
            }
        }
        None
    }

    /// Notes the new requests of `machine`, and those that were cancelled.
    fn follow(&mut self, machine: &Machine) {
        let paths: BTreeSet<EffectPath> = machine.open_paths().into_iter().collect();
        let cancelled: Vec<EffectPath> = self.open.keys().filter(|path| !paths.contains(*path)).cloned().collect();
        cancelled.iter().for_each(|path| self.close(path));
        for path in paths {
            if !self.open.contains_key(&path) {
                let mut open = self.opened(machine, machine.request_at(&path));
                self.cleanup.note(machine, &path);
                let mut equal_items = 1;
                for (around, all, index) in machine.loops_around(&path) {
                    let items = self.loops.entry(around.to_owned()).or_default();
                    items.extend(all);
                    equal_items *= items.count_at(index);
                    open.is_by_index |= !items.has_data;
                }
                open.request.equal_items = Some(equal_items).filter(|count| *count > 1);
                self.open.insert(path.clone(), open);
            }
            let claimed = machine.state.reserve.as_ref().and_then(|reserve| reserve.claimed(&path));
            if let Some((open, step)) = self.open.get_mut(&path).zip(claimed.filter(|step| !step.has_ended())) {
                let takes_key = open.claimed.is_none() && (open.safety.is_some() || open.key.earlier_runs == 0);
                if let Some(key) = step.fate.key().filter(|_| takes_key) {
                    open.key = key.clone();
                    open.was_uncertain |= step.matters();
                }
                open.claimed.get_or_insert_with(|| step.clone());
            }
        }
    }

    fn opened(&self, machine: &Machine, request: Request) -> Open {
        let path = &request.path;
        let key = EffectKey {
            job: machine.context.job_id.clone(),
            path: path.clone(),
            earlier_runs: earlier_runs_of(&self.earlier_runs, path),
            interpreter: machine.workflow.interpreter(),
        };
        let repeats_unknown_run = machine.repeats_unknown_run(path);
        let inherited = machine.inherited_key(path, &self.earlier_runs).filter(|_| repeats_unknown_run);
        let key = inherited.map_or(key, |inherited| inherited.key);
        let is_once = machine.fails_if_lost(path);
        Open {
            safety: machine.safety_at(path),
            outcome: None,
            workflow: machine.child_at(path),
            was_uncertain: repeats_unknown_run || self.uncertain.contains(path),
            is_function: matches!(machine.effect_at(path).map(Effect::without_secrets), Some(Effect::Code(_))),
            request,
            key,
            begun: None,
            claimed: None,
            is_issued: false,
            is_once,
            is_started: false,
            is_by_index: false,
        }
    }

    /// The request at `path` got no answer.
    fn close(&mut self, path: &EffectPath) {
        let Some(open) = self.open.remove(path) else { return };
        let step = match (open.fate(if open.is_once { open.is_started } else { open.is_issued }), open.claimed) {
            // Nothing has happened since the earlier job.
            (Fate::Failed, Some(claimed)) => claimed,
            (fate @ Fate::Unknown { .. }, _) => KeptStep { request: open.request, fate, choice: None },
            _ if !open.is_issued || open.request.kind.is_harmless() || open.request.kind == RequestKind::Listen => {
                return;
            }
            (fate, _) => KeptStep { request: open.request, fate, choice: None },
        };
        self.steps.push(Recorded::of(step));
    }
}

/// The step of the request `open`, which `events` answered.
fn recorded(open: Open, events: Vec<Event>, session: Option<SessionUse>) -> Recorded {
    let kind = &open.request.kind;
    let (is_error, again) = match events.last() {
        Some(Event::EffectEnded { outcome: Outcome::Err(error), .. }) => (true, open.fate_after(error)),
        Some(Event::ChildEnded { outcome: Outcome::Err(_), .. }) => (true, open.fate(false)),
        Some(Event::EffectLost { .. }) => (true, open.fate(true)),
        _ => (false, Fate::Failed),
    };
    let is_skip = matches!(events.last(), Some(Event::EventsRead { .. }));
    let matters = !kind.is_harmless() && !is_skip && (!is_error || again.matters());
    let may_differ = match events.last() {
        // The same code does the same with the same results. So does a turn that passes on the error of a step.
        Some(Event::EffectEnded { path, outcome, .. }) if is_turn(path) => {
            matches!(outcome, Outcome::Err(error) if error.instance.is_none())
        }
        _ => is_error || matches!(kind, RequestKind::Timeout | RequestKind::Read),
    };
    let is_by_index = open.is_by_index;
    // A changed read needs no choice. Approvals have their own questions.
    let is_free = open.safety.is_some_and(|safety| decide(safety, Last::Succeeded, true) == Next::RunWithNewKey);
    let choice = (is_free && *kind == RequestKind::Call && session.is_none()).then_some(Choice::Again);
    let step = KeptStep { request: open.request, fate: Fate::Ended { events, matters, session }, choice };
    Recorded { step, again, position: None, may_differ, is_repeated: false, is_by_index }
}

/// Leaves one step for each change whose outcome a `try` has not found out: the last one, which runs again with its key.
fn join_retried(steps: &mut [Recorded], retried: &Retried) {
    for place in 0..steps.len() {
        let recorded = &mut steps[place];
        if retried.replaced.contains(&recorded.step.request.path) {
            recorded.supersede();
        } else if retried.waiting.contains(&recorded.step.request.path) {
            // A request without an answer was ended by the error or timeout before it.
            let ending = steps[..=place].iter_mut().rfind(|earlier| earlier.has_failed());
            ending.into_iter().for_each(Recorded::run_again);
        }
    }
}

/// Leaves the number of equal items only at steps whose task has not finished for all of them.
fn note_equal_items(steps: &mut [Recorded]) {
    let key = |request: &Request| (request.task.clone(), request.items.clone());
    let mut positions: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
    for recorded in steps.iter().filter(|recorded| recorded.is_finished() && !recorded.step.request.items.is_empty()) {
        positions.entry(key(&recorded.step.request)).or_default().insert(recorded.step.request.position.clone());
    }

    for recorded in steps.iter_mut().filter(|recorded| recorded.step.request.equal_items.is_some()) {
        let finished = positions.get(&key(&recorded.step.request)).filter(|_| recorded.is_finished());
        recorded.step.request.equal_items.take_if(|count| finished.is_none_or(|finished| finished.len() >= *count));
    }
}

/// The places of the `steps` that have failed for good, and were followed by the effect of another task.
fn compensations(steps: &[Recorded]) -> Vec<usize> {
    let mut places = Vec::new();
    let mut succeeded = BTreeSet::new();
    let mut later: Vec<&Request> = Vec::new();
    for (place, recorded) in steps.iter().enumerate().rev() {
        let request = &recorded.step.request;
        let follows = |other: &&Request| other.task != request.task && !are_concurrent(&other.path, &request.path);
        if recorded.has_failed()
            && !succeeded.contains(&(&request.task, &request.items))
            && later.iter().rev().any(follows)
        {
            places.push(place);
        }
        if recorded.is_finished() {
            later.push(request);
            succeeded.extend((!recorded.has_failed()).then_some((&request.task, &request.items)));
        }
    }
    places.reverse();
    places
}

/// Lets only the last attempt of each step of code matter. The steps that are named in `unhandled` run again from their first
/// attempt, which takes over the fate of the last one.
pub(super) fn join_attempts(steps: &mut [Recorded], unhandled: &[String]) {
    let mut attempts: BTreeMap<String, Vec<&mut Recorded>> = BTreeMap::new();
    for recorded in steps.iter_mut().filter(|recorded| step_of(&recorded.step.request.path).is_some()) {
        let is_unhandled = unhandled.contains(&recorded.step.request.task);
        if !recorded.step.request.kind.is_harmless() {
            attempts.entry(recorded.step.request.task.clone()).or_default().push(recorded);
        } else if is_unhandled {
            recorded.run_again();
        }
    }
    for (name, mut attempts) in attempts {
        let Some((last, earlier)) = attempts.split_last_mut() else { continue };
        earlier.iter_mut().for_each(|attempt| attempt.supersede());
        if unhandled.contains(&name) {
            earlier.iter_mut().for_each(|attempt| attempt.run_again());
            last.run_again();
            if let Some(first) = earlier.first_mut() {
                std::mem::swap(&mut first.step.fate, &mut last.step.fate);
            }
        }
    }
}

/// The server and the session of the tool call that `event` answers.
fn session_of(machine: &Machine, event: &Event) -> Option<(String, String)> {
    let Effect::Tool(call) = machine.effect_at(event.path()?)?.without_secrets() else { return None };
    let id = match event {
        Event::EffectEnded { session: Some(ToolSession::Open(id)), .. } => id,
        _ => call.session.as_ref()?,
    };
    Some((call.server.clone(), id.clone()))
}

impl History {
    /// The steps in the journal `events`. `machine` is the interpreter of its job before the first record.
    pub fn read(mut machine: Machine, mut events: Vec<Event>) -> Self {
        // Until the next attempt starts, the job is in the state of the failed one.
        events.pop_if(|event| matches!(event, Event::Retried { .. }));
        let Effective { mut events, earlier_runs, uncertain } = effective(events, machine.interpreter());
        // They have the state of the ended job, which is not that of the new one.
        events.retain(|(_, event)| !matches!(event, Event::Checkpoint { .. } | Event::Notice { .. }));
        for (_, change) in events.extract_if(.., |(_, event)| matches!(event, Event::FolderChanged { .. })) {
            machine.apply(&change);
        }
        let mut recorder = Recorder { earlier_runs, uncertain, ..Recorder::default() };
        machine.entered_paths = Some(Vec::new());
        machine.retried = Some(Retried::default());
        for (position, event) in events {
            machine.set_clock(&event);
            recorder.take(&mut machine, Some(position), &event);
            machine.reuse(&mut |machine, _, event| recorder.take(machine, None, event));
            recorder.follow(&machine);
            machine.stop_for_choice();
            recorder.follow(&machine);
            recorder.open.values_mut().for_each(|open| open.is_issued = true);
        }
        let open: Vec<EffectPath> = recorder.open.keys().cloned().collect();
        open.iter().for_each(|path| recorder.close(path));
        join_retried(&mut recorder.steps, &machine.retried.take().unwrap_or_default());
        // With a cleanup, further steps may run again: see `drop_undone_work`.
        if machine.workflow.has_code() && !machine.has_cleanup() {
            let unhandled = machine.state.code_failure.as_ref().map_or(&[][..], |failure| &failure.unhandled);
            join_attempts(&mut recorder.steps, unhandled);
        }
        let mut items: BTreeSet<String> =
            recorder.loops.into_values().flat_map(|items| items.counts.into_keys()).collect();
        if let Some(reserve) = machine.state.reserve.as_ref() {
            items.extend(reserve.old_items.iter().cloned());
            let claimed = reserve.claimed_numbers();
            let unused = reserve.unused().filter(|(number, step)| step.has_ended() || !claimed.contains(number));
            recorder.steps.extend(unused.map(|(_, step)| Recorded::of(step.clone())));
        }
        note_equal_items(&mut recorder.steps);

        let mut history = Self {
            compensations: Vec::new(),
            cleaned_up: None,
            passed_on: if machine.state.undos.is_empty() { Vec::new() } else { trace_results(&recorder.steps) },
            steps: recorder.steps,
            machine,
            items: items.into_iter().collect(),
            runs: recorder.runs,
            repeats_task: false,
            compensated: None,
        };
        history.drop_undone_work(&recorder.cleanup);
        history.compensations = compensations(&history.steps);
        history
    }

    /// Lets all steps run again with new keys.
    pub fn repeat_all(&mut self) {
        self.steps.iter_mut().for_each(Recorded::start_anew);
        self.compensations.clear();
        self.cleaned_up = None;
    }

    /// Lets the latest run of a task and all later steps run again. Other branches of its forks keep their results. `from`
    /// is the task's JSON pointer or name.
    ///
    /// # Errors
    /// Why that is no task which has run.
    pub fn repeat_from(&mut self, from: &str) -> Result<(), String> {
        let tasks = &self.machine.workflow.tasks;
        let named: Vec<TaskId> = match tasks.iter().position(|task| task.pointer == from) {
            Some(task) => vec![task],
            None => (0..tasks.len()).filter(|task| tasks[*task].name == from).collect(),
        };
        let task = match named[..] {
            [task] => task,
            [] => return Err(format!("it has no task `{from}`")),
            _ => return Err(format!("several tasks match `{from}`; use the JSON pointer of one")),
        };
        let (path, first) = self.runs.get(&task).ok_or_else(|| format!("task {} did not run", tasks[task].pointer))?;
        // Its latest run is that of any item, and rarely the one that the operator means.
        if path.0.contains(LANE) {
            return Err(format!(
                "task `{from}` is in a collecting or parallel loop; use `--from failed-task`, or name the loop"
            ));
        }

        let failed = self.compensations.iter().find(|place| *place >= first);
        self.compensated = failed.map(|place| self.steps[*place].step.request.task.clone());
        for recorded in &mut self.steps[*first..] {
            if !are_concurrent(&recorded.step.request.path, path) {
                recorded.repeat();
                if let Fate::Child { .. } = recorded.step.fate {
                    recorded.step.fate = Fate::Failed;
                }
                recorded.step.choice = Some(Choice::Again);
            }
        }
        self.repeats_task = true;
        Ok(())
    }

    /// Lets child jobs that are started as `latest` use the latest version, and not that of the kept ones.
    pub fn release_versions(&mut self) {
        for recorded in &mut self.steps {
            if let Fate::Ended { events, .. } = &mut recorded.step.fate
                && let Some(Event::ChildBegun { version, .. }) = events.first_mut()
                && !version.is_empty()
            {
                EARLIER_VERSION.clone_into(version);
            }
        }
    }

    /// The unfinished child job `job` has a result after all: the job `last`, which is itself or continues it, completed
    /// with `output`.
    pub fn child_completed(&mut self, job: &str, last: &str, version: &str, output: &Value) {
        let at_ms = self.machine.state.now_ms;
        for recorded in self.steps.iter_mut().filter(|recorded| is_child(&recorded.again, job)) {
            let (path, job) = (recorded.step.request.path.clone(), last.to_owned());
            let events = vec![
                Event::ChildBegun {
                    path: path.clone(),
                    at_ms,
                    job: job.clone(),
                    version: version.to_owned(),
                    has_cleanup: false,
                },
                Event::ChildEnded { path, at_ms, job, outcome: Outcome::Ok(output.clone()), is_late: false },
            ];
            let fate = Fate::Ended { events, matters: true, session: None };
            *recorded = Recorded::of(KeptStep { fate, ..recorded.step.clone() });
        }
    }
}

fn is_child(fate: &Fate, id: &str) -> bool {
    matches!(fate, Fate::Child { job, .. } if job == id)
}
