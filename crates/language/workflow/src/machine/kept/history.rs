//! Replays an ended job and lists its steps: every request with its fate.

use std::collections::{BTreeMap, BTreeSet};

use fleet_journal::error::{is_type, is_uncertain, is_unsent};
use serde_json::Value;

use super::error::RepeatError;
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
    /// The digests of all items of each loop in which the job has made a request, including the items that it did not
    /// reach.
    pub(super) items: Vec<String>,
    /// The latest run of each task: its path, and the number of steps before it.
    runs: BTreeMap<TaskId, (EffectPath, usize)>,
    /// Whether the operator has selected a task that runs again.
    pub(super) repeats_task: bool,
    /// A task that failed and will now run again, after which the ended job ran other effects, such as a refund in
    /// `catch`. These may have undone earlier steps, so the operator must answer `TASK:undone`.
    pub(super) compensated: Option<String>,
    /// The indexes of all failed steps that other effects have followed, whether or not they run again.
    pub(super) compensations: Vec<usize>,
    /// The task whose cancellation or error has started a cleanup, if Fleet cannot tell which steps that cleanup has
    /// undone.
    pub(super) cleaned_up: Option<String>,
    /// Which steps have used the results of which others. It is empty unless a saga has undone a step.
    pub(super) passed_on: Vec<PassedOn>,
}

/// A step with the data that only the plan needs.
#[derive(Clone, Debug)]
pub(super) struct Recorded {
    pub(super) step: KeptStep,
    /// The fate that the step gets if its result is dropped, so that it runs again.
    again: Fate,
    /// The position of its result in the journal, if it has a record of its own.
    pub(super) position: Option<u32>,
    /// Whether another run may give another result. That is so for an error, a timeout and a file that was read.
    pub(super) may_differ: bool,
    /// Whether the step had finished and now runs again. The preview lists such steps.
    pub(super) is_repeated: bool,
    /// Whether the step is in a loop over indexes. The items of such a loop say nothing about the data.
    pub(super) is_by_index: bool,
}

impl Recorded {
    /// A step without a result in the job's own records: it has none, or it comes from an earlier job.
    fn of(step: KeptStep) -> Self {
        let again = if step.has_ended() { Fate::Failed } else { step.fate.clone() };
        Self { step, again, position: None, may_differ: false, is_repeated: false, is_by_index: false }
    }

    /// Whether its result is an error or a timeout.
    pub(super) fn has_failed(&self) -> bool {
        self.may_differ && self.step.request.kind != RequestKind::Read
    }

    /// Whether the step has had an effect that must not be repeated without a choice.
    pub(super) fn is_finished(&self) -> bool {
        self.step.has_ended() && self.step.matters()
    }

    /// Whether the step's child job has run, and would start from its beginning if the new job requested it again.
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

    /// Drops the result and the key permanently, and leaves the step out of the preview.
    pub(super) fn discard(&mut self) {
        self.again = Fate::Failed;
        self.step.fate = Fate::Failed;
        self.may_differ = false;
        self.is_repeated = false;
    }

    /// Makes the step harmless, because a later attempt has taken over its place and its key.
    fn supersede(&mut self) {
        self.again = Fate::Failed;
        match &mut self.step.fate {
            Fate::Ended { matters, .. } => *matters = false,
            fate => *fate = Fate::Failed,
        }
    }

    /// Drops the result because the operator has asked for that. Unlike after [`Self::run_again`], the preview also
    /// lists the step if it ended with an error that may have had an effect.
    pub(super) fn repeat(&mut self) {
        self.is_repeated |= self.is_finished();
        self.run_again();
    }

    /// Drops the result. A call whose outcome is unknown keeps its key.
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
    /// The step of an earlier job that this request has claimed, if that step has no result.
    claimed: Option<KeptStep>,
    /// Whether the interpreter has passed it to the robot.
    is_issued: bool,
    /// Whether its task has `onLost: fail`. Such a request leaves the robot only after its start was recorded.
    is_once: bool,
    /// Whether the journal has the record of its start.
    is_started: bool,
    /// Whether it may have had its effect in an earlier attempt or job.
    was_uncertain: bool,
    /// Whether it runs a function of the user. Such a function may have had an effect before it raised an exception,
    /// and the exception may stand for a timeout.
    is_function: bool,
    /// See [`Recorded::is_by_index`].
    is_by_index: bool,
    /// What a second run would do. `None` if the job does not follow the rule of the module `repetition`.
    safety: Option<Safety>,
    /// The outcome of the request according to that rule, once it has an answer.
    outcome: Option<Last>,
}

/// The items of a loop.
#[derive(Default)]
struct LoopItems {
    /// The digest of each item.
    digests: Vec<String>,
    /// How often each digest occurs.
    counts: BTreeMap<String, usize>,
    /// Whether the items are data. They are mere indexes if they are consecutive numbers from 0 or 1.
    has_data: bool,
}

impl LoopItems {
    /// Adds the items of `all` that are not known yet. A listener's list of items grows while it runs.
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
    /// The fate of this request if it ends without a usable result. `is_uncertain` says whether it may have had its
    /// effect.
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

    /// Whether a repetition must use the key of this request. `is_uncertain` says whether this run may have had its
    /// effect.
    fn keeps_key(&self, is_uncertain: bool) -> bool {
        let Some(safety) = self.safety else { return is_uncertain };
        let outcome = |is_unknown: bool| if is_unknown { Last::Unknown } else { Last::Failed };
        // A task with `onLost: fail` runs again only after an operator has decided about its earlier run.
        let last = outcome(self.was_uncertain && !self.is_once).followed_by(outcome(is_uncertain));
        decide(safety, last, false) != Next::RunWithNewKey
    }

    /// The fate of this request if the robot has answered it with `error`. Even if this run was never sent, an earlier
    /// run may have had the effect.
    fn fate_after(&self, error: &ErrorObject) -> Fate {
        // A function whose result was refused has run too.
        let is_exception = self.is_function && (is_type(error, "runtime") || is_type(error, "validation"));
        let is_unknown = self.outcome.map_or_else(|| is_uncertain(error), |outcome| outcome == Last::Unknown);
        let is_unsettled_function = self.is_function && is_uncertain(error);
        let is_still_uncertain = is_unsent(error) && self.was_uncertain;
        let may_have_acted = is_exception || is_unknown || is_unsettled_function || is_still_uncertain;
        match (self.fate(may_have_acted), &self.claimed) {
            (Fate::Failed, Some(KeptStep { fate: child @ Fate::Child { .. }, .. })) => child.clone(),
            (Fate::Failed, _) if is_unsent(error) => Fate::Unsent { key: self.key.clone() },
            (fate, _) => fate,
        }
    }
}

/// Watches the replay of a journal, and turns each request into a step.
#[derive(Default)]
struct Recorder {
    steps: Vec<Recorded>,
    runs: BTreeMap<TaskId, (EffectPath, usize)>,
    open: BTreeMap<EffectPath, Open>,
    earlier_runs: BTreeMap<EffectPath, u32>,
    uncertain: BTreeSet<EffectPath>,
    /// The loops that have requests, by their paths.
    loops: BTreeMap<String, LoopItems>,
    /// Which requests belong to the cleanup after a cancellation.
    cleanup: CleanupRequests,
}

impl Recorder {
    /// Passes `event` to `machine`, and records the step that the event ends. `position` is that of the event's record
    /// in the journal. A result from an earlier job has none.
    fn take(&mut self, machine: &mut Machine, position: Option<u32>, event: &Event) {
        // The event ends its request, so read the facts about that request first.
        self.follow(machine);
        let session = session_of(machine, event);
        let answered = self.answer(machine, event);
        let is_interrupted = event.path().is_some_and(|path| machine.is_interrupted(path));

        machine.take_in(event);
        machine.commands.clear();

        if let Some((open, mut events)) = answered {
            events.push(event.clone().moved(&open.request.path, machine.clock_ms()));
            let session = session.map(|(server, id)| {
                let is_open = machine.state.sessions.get(&server).is_some_and(|current| current.id == id);
                SessionUse { server, id, is_open }
            });
            let mut recorded = recorded(open, events, session);
            recorded.position = position;

            if is_interrupted && recorded.has_failed() {
                recorded.run_again();
            }
            // The error that ended the workflow was never handled.
            if recorded.may_differ && has_failed_with(machine, event) {
                recorded.run_again();
            }
            self.steps.push(recorded);
        }

        self.follow(machine);
        self.note_entered_tasks(machine);
    }

    /// Notes the tasks that `machine` has entered since the last call as their latest runs.
    fn note_entered_tasks(&mut self, machine: &mut Machine) {
        let entered = machine.entered_paths.replace(Vec::new()).unwrap_or_default();
        for (task, path) in entered {
            // A step of code is repeated with all its attempts.
            if !machine.workflow.has_code() || !self.runs.contains_key(&task) {
                self.runs.insert(task, (EffectPath(path), self.steps.len()));
            }
        }
    }

    /// If `event` ends a request, returns that request and its earlier events, such as the start of its child job.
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

    /// Opens the new requests of `machine`, and closes the requests that it has cancelled.
    fn follow(&mut self, machine: &Machine) {
        let paths: BTreeSet<EffectPath> = machine.open_paths().into_iter().collect();
        let cancelled: Vec<EffectPath> = self.open.keys().filter(|path| !paths.contains(*path)).cloned().collect();
        for path in &cancelled {
            self.close(path);
        }

        for path in paths {
            if !self.open.contains_key(&path) {
                self.note_request(machine, &path);
            }
            self.note_claim(machine, &path);
        }
    }

    /// Opens the new request at `path`, and notes the items of the loops around it.
    fn note_request(&mut self, machine: &Machine, path: &EffectPath) {
        let mut open = self.opened(machine, machine.request_at(path));
        self.cleanup.note(machine, path);

        let mut equal_items = 1;
        for (loop_path, all, index) in machine.loops_around(path) {
            let items = self.loops.entry(loop_path.to_owned()).or_default();
            items.extend(all);
            equal_items *= items.count_at(index);
            open.is_by_index |= !items.has_data;
        }
        open.request.equal_items = Some(equal_items).filter(|count| *count > 1);

        self.open.insert(path.clone(), open);
    }

    /// If the request at `path` has claimed an earlier job's step without a result, notes that step and its key.
    fn note_claim(&mut self, machine: &Machine, path: &EffectPath) {
        let claimed = machine.state.reserve.as_ref().and_then(|unused| unused.claimed(path));
        let Some(step) = claimed.filter(|step| !step.has_ended()) else { return };
        let Some(open) = self.open.get_mut(path) else { return };

        let takes_key = open.claimed.is_none() && (open.safety.is_some() || open.key.earlier_runs == 0);
        if takes_key && let Some(key) = step.fate.key() {
            open.key = key.clone();
            open.was_uncertain |= step.matters();
        }
        open.claimed.get_or_insert_with(|| step.clone());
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

    /// Records the request at `path`, which never got an answer, if a later job must know about it.
    fn close(&mut self, path: &EffectPath) {
        let Some(open) = self.open.remove(path) else { return };
        let may_have_acted = if open.is_once { open.is_started } else { open.is_issued };
        let kind = &open.request.kind;
        let leaves_no_trace = !open.is_issued || kind.is_harmless() || *kind == RequestKind::Listen;

        let step = match (open.fate(may_have_acted), open.claimed) {
            // Nothing has happened since the earlier job.
            (Fate::Failed, Some(claimed)) => claimed,
            (fate @ Fate::Unknown { .. }, _) => KeptStep { request: open.request, fate, choice: None },
            _ if leaves_no_trace => return,
            (fate, _) => KeptStep { request: open.request, fate, choice: None },
        };
        self.steps.push(Recorded::of(step));
    }
}

/// Whether the workflow of `machine` has failed with the error that `event` reports.
fn has_failed_with(machine: &Machine, event: &Event) -> bool {
    let Some(Command::Fail { error }) = machine.ended() else { return false };
    let is_loss = matches!(event, Event::EffectLost { .. }) && error.is_lost();
    is_failure(event, error) || is_loss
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
        // A turn of code is deterministic. Its result may differ only if the turn itself has failed, and not if it
        // passes on the error of a step.
        Some(Event::EffectEnded { path, outcome, .. }) if is_turn(path) => {
            matches!(outcome, Outcome::Err(error) if error.instance.is_none())
        }
        _ => is_error || matches!(kind, RequestKind::Timeout | RequestKind::Read),
    };

    // A changed read needs no choice. Approvals have their own questions.
    let is_free = open.safety.is_some_and(|safety| decide(safety, Last::Succeeded, true) == Next::RunWithNewKey);
    let choice = (is_free && *kind == RequestKind::Call && session.is_none()).then_some(Choice::Again);

    let is_by_index = open.is_by_index;
    let step = KeptStep { request: open.request, fate: Fate::Ended { events, matters, session }, choice };
    Recorded { step, again, position: None, may_differ, is_repeated: false, is_by_index }
}

/// Joins the attempts that a `try` has made for a call whose outcome is still unknown. Only the last attempt matters,
/// and it runs again with its key.
fn join_retried(steps: &mut [Recorded], retried: &Retried) {
    for place in 0..steps.len() {
        let recorded = &mut steps[place];
        if retried.replaced.contains(&recorded.step.request.path) {
            recorded.supersede();
        } else if retried.waiting.contains(&recorded.step.request.path) {
            // A request without an answer was ended by the error or timeout before it.
            if let Some(ending) = steps[..=place].iter_mut().rfind(|earlier| earlier.has_failed()) {
                ending.run_again();
            }
        }
    }
}

/// Clears `equal_items` wherever it raises no doubt. It stays only in the finished steps of a task that has not
/// finished for all of the equal items.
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

/// The indexes of the `steps` that have failed without a later success, and that the effect of another task has
/// followed. That effect may be a compensation, such as a refund.
fn compensations(steps: &[Recorded]) -> Vec<usize> {
    let mut places = Vec::new();
    let mut succeeded = BTreeSet::new();
    let mut later: Vec<&Request> = Vec::new();
    for (place, recorded) in steps.iter().enumerate().rev() {
        let request = &recorded.step.request;
        let follows = |other: &&Request| other.task != request.task && !are_concurrent(&other.path, &request.path);
        let stays_failed = recorded.has_failed() && !succeeded.contains(&(&request.task, &request.items));
        if stays_failed && later.iter().rev().any(follows) {
            places.push(place);
        }

        if recorded.is_finished() {
            later.push(request);
            if !recorded.has_failed() {
                succeeded.insert((&request.task, &request.items));
            }
        }
    }
    places.reverse();
    places
}

/// Makes only the last attempt of each step of code matter. A step whose name is in `unhandled` runs again from its
/// first attempt, which takes over the fate of the last attempt.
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
        for attempt in earlier.iter_mut() {
            attempt.supersede();
        }
        if unhandled.contains(&name) {
            for attempt in earlier.iter_mut() {
                attempt.run_again();
            }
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
        // These records describe the state of the ended job, which does not apply to the new job.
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
            for open in recorder.open.values_mut() {
                open.is_issued = true;
            }
        }
        let open: Vec<EffectPath> = recorder.open.keys().cloned().collect();
        for path in &open {
            recorder.close(path);
        }
        join_retried(&mut recorder.steps, &machine.retried.take().unwrap_or_default());
        // With a cleanup, further steps may run again: see `drop_undone_work`.
        if machine.workflow.has_code() && !machine.has_cleanup() {
            let unhandled = machine.state.code_failure.as_ref().map_or(&[][..], |failure| &failure.unhandled);
            join_attempts(&mut recorder.steps, unhandled);
        }

        // The ended job may itself have continued a job, whose unused steps pass on.
        let mut items: BTreeSet<String> =
            recorder.loops.into_values().flat_map(|items| items.counts.into_keys()).collect();
        if let Some(unused) = machine.state.reserve.as_ref() {
            items.extend(unused.old_items.iter().cloned());
            let claimed = unused.claimed_numbers();
            let left = unused.iter().filter(|(number, step)| step.has_ended() || !claimed.contains(number));
            recorder.steps.extend(left.map(|(_, step)| Recorded::of(step.clone())));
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
    pub fn repeat_from(&mut self, from: &str) -> Result<(), RepeatError> {
        let tasks = &self.machine.workflow.tasks;
        let named: Vec<TaskId> = match tasks.iter().position(|task| task.pointer == from) {
            Some(task) => vec![task],
            None => (0..tasks.len()).filter(|task| tasks[*task].name == from).collect(),
        };
        let task = match named[..] {
            [task] => task,
            [] => return Err(RepeatError::Unknown(from.to_owned())),
            _ => return Err(RepeatError::Ambiguous(from.to_owned())),
        };
        let (path, first) = self.runs.get(&task).ok_or_else(|| RepeatError::NotRun(tasks[task].pointer.clone()))?;
        // Its latest run is that of any item, and rarely the one that the operator means.
        if path.0.contains(LANE) {
            return Err(RepeatError::InLoop(from.to_owned()));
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

    /// Lets child jobs that are started as `latest` use the latest version, instead of the version of the kept child
    /// jobs.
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

    /// Gives the unfinished child job `job` the result `output`, because it has completed since. `last` is the job that
    /// has completed: `job` itself, or a job that continues it.
    pub fn child_completed(&mut self, job: &str, last: &str, version: &str, output: &Value) {
        let at_ms = self.machine.state.now_ms;
        for recorded in self.steps.iter_mut().filter(|recorded| is_child(&recorded.again, job)) {
            let path = recorded.step.request.path.clone();
            let job = last.to_owned();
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
