//! Follows a run from its request to its end: looks for an earlier run first, and remembers what became of this one.

use std::collections::{BTreeMap, BTreeSet};

use fleet_journal::cleanup::CHILD_CANCELLED;
use fleet_journal::error::is_type;
use serde::{Deserialize, Serialize};

use super::agents::AgentRole;
use super::memory::{Asked, KeySource, Run};
use super::safety::is_connector;
use super::sessions::SessionCall;
use super::{Doubt, Last, Next, Safety, has_no_answer, is_early_refusal};
use crate::expr::Val;
use crate::machine::command::{Command, EffectPath, OnLost};
use crate::machine::effect::Effect;
use crate::machine::event::{ErrorObject, Event, Outcome, ToolSession};
use crate::machine::kept::{EffectKey, Inherited, item_digest};
use crate::machine::plan::TaskId;
use crate::machine::retrying::earlier_runs_of;
use crate::machine::state::{ActivationId, Purpose, Running};
use crate::machine::tasks::Kind;
use crate::machine::{Machine, fault};

const EARLIER_UNANSWERED: &str = "; an earlier attempt has got no answer, so the call may have had its effect";

/// What the rule knows about a running task.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(in crate::machine) struct Progress {
    run: Option<Box<OpenRun>>,
    /// The value of `now`, if it repeats an earlier attempt. A request that contains the time would change otherwise.
    pub(in crate::machine) clock_ms: Option<u64>,
    pub(super) agent: Option<Box<AgentRole>>,
}

impl Progress {
    pub(in crate::machine) fn is_empty(&self) -> bool {
        self.run.is_none() && self.clock_ms.is_none() && self.agent.is_none()
    }
}

/// A run that has not ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct OpenRun {
    safety: Safety,
    /// The number of the event that has caused it. It leaves the interpreter only after that event.
    intake: u64,
    /// Present if a `try` remembers it.
    asked: Option<Asked>,
    /// The key of an earlier run with an unknown outcome.
    key: Option<KeySource>,
    /// Whether that run has got no answer.
    was_unanswered: bool,
    /// Whether a failed attempt of the job may have sent it. That record no longer counts, but its key does.
    is_resumed: bool,
    /// What the robot's reply has shown, and whether that was no answer.
    reply: Option<(Last, bool)>,
    session: Option<SessionCall>,
}

/// The runs with an unknown outcome that a `try` has retried, by their paths.
#[derive(Clone, Debug, Default)]
pub(in crate::machine) struct Retried {
    /// Those whose next run has not begun.
    pub(in crate::machine) waiting: BTreeSet<EffectPath>,
    /// Those that a later run has replaced.
    pub(in crate::machine) replaced: BTreeSet<EffectPath>,
}

impl Machine {
    /// The safety of the `effect` that the task `id` requests. `None` if the rule does not apply to it.
    pub(in crate::machine) fn safety_of(&self, id: ActivationId, effect: &Effect) -> Option<Safety> {
        let task_of = |id: ActivationId| Some(&self.workflow.tasks[self.state.activations.get(&id)?.task]);
        // The messages of an approval are sent exactly if that is asked.
        let is_message =
            self.task_and_outer(id).skip(1).filter_map(task_of).any(|outer| matches!(outer.kind, Kind::Approval(_)));
        let task = task_of(id).filter(|_| self.means_once() && !is_message)?;

        let for_changes =
            self.workflow.workflow().document.fleet.on_lost.filter(|_| Safety::by_default(effect).is_change());
        Some(Safety::of(effect, task.chosen_on_lost.or(for_changes)))
    }

    /// What the loss of the robot does to an `effect` with this `safety`. `stated` is what its task says.
    pub(in crate::machine) fn on_lost_of(effect: &Effect, safety: Safety, stated: OnLost) -> OnLost {
        match (effect.without_secrets(), safety) {
            // Another robot lacks the session, so it would not run the call anyway.
            (Effect::Tool(request), Safety::Unchecked) if request.session.is_some() => stated,
            (Effect::Workflow(_) | Effect::Approval(_), _) => OnLost::Retry,
            (_, Safety::Unchecked) => OnLost::Fail,
            _ => OnLost::Retry,
        }
    }

    /// The task `id` has made its request at `path`. Withdraws that, and returns false, if an earlier run decides its outcome.
    pub(in crate::machine) fn begin_run(&mut self, id: ActivationId, safety: Safety, path: &EffectPath) -> bool {
        let mut run = OpenRun {
            safety,
            intake: self.state.intakes,
            asked: None,
            key: None,
            was_unanswered: false,
            is_resumed: false,
            reply: None,
            session: None,
        };
        if safety.is_change() {
            self.freeze_caught_runs(id);
        }
        run.asked = self.remembers(id).then(|| self.asked_at(id, path)).flatten();

        if let Some((earlier, is_changed)) = run.asked.as_ref().and_then(|asked| self.take_earlier_run(id, asked)) {
            match earlier.next(is_changed) {
                Next::RunWithNewKey => {}
                Next::RunWithSameKey => {
                    self.note_replaced(&earlier.asked.request.path);
                    run.was_unanswered = earlier.result.as_ref().is_err_and(|error| error.is_unanswered);
                    run.key = Some(earlier.key);
                }
                Next::Ask if is_changed => return self.stop_for_changed_request(id),
                Next::Ask | Next::KeepResult => return self.repeat_result(id, path, earlier),
            }
        }

        self.state.changes += u64::from(safety.is_change());
        if let Ok(activation) = self.activation_mut(id) {
            activation.progress.run = Some(Box::new(run));
        }
        true
    }

    fn asked_at(&self, id: ActivationId, path: &EffectPath) -> Option<Asked> {
        let activation = self.activation(id).ok()?;
        let mut request = self.request_at(path);
        // The filter of a listener may read its input.
        if matches!(activation.running, Running::Listen(_)) {
            request.content.push_str(&item_digest(&activation.input));
        }
        Some(Asked { place: self.place_of(id), request, clock_ms: self.clock_of(Some(id)) })
    }

    /// The task of `id`, followed by those that have called or extended it.
    pub(super) fn place_of(&self, id: ActivationId) -> Vec<TaskId> {
        let activations = self.task_and_outer(id).filter_map(|id| self.state.activations.get(&id));
        let callers = activations.enumerate().filter(|(depth, outer)| {
            *depth == 0
                || matches!(outer.running, Running::Extension(_))
                || matches!(self.workflow.tasks[outer.task].kind, Kind::Function(_) | Kind::Foreign(_))
        });
        callers.map(|(_, outer)| outer.task).collect()
    }

    /// Removes the run that belongs to `asked` from the memories around the task `id`. Also returns whether its request differs.
    fn take_earlier_run(&mut self, id: ActivationId, asked: &Asked) -> Option<(Run, bool)> {
        let around: Vec<ActivationId> = self.remembering(id).collect();
        if let Some(run) = around.iter().find_map(|outer| self.memory_mut(*outer)?.take_equal(asked)) {
            return Some((run, false));
        }
        // An extension reports each run of its task, so it has something else to say about a new one.
        self.activation(id).ok().filter(|activation| !activation.in_extension)?;
        around.iter().find_map(|outer| self.memory_mut(*outer)?.take_similar(asked))
    }

    /// Gives the task `id` the result of its `earlier` run in place of its request at `path`. Returns false.
    fn repeat_result(&mut self, id: ActivationId, path: &EffectPath, earlier: Run) -> bool {
        self.cancel_outstanding(path);
        if let Some(paths) = &mut self.entered_paths {
            paths.retain(|(_, entered)| *entered != path.0);
        }
        // An attempt may pass through many finished tasks at once, which is no endless loop.
        self.entered = 0;
        crate::expr::begin_event();
        if earlier.safety.is_change() && earlier.last != Last::Failed {
            self.state.changes += 1;
            self.note_change_of_call(id);
        }
        self.state.needs_choice |= earlier.next(false) == Next::Ask;

        if let Ok(activation) = self.activation_mut(id) {
            activation.progress.clock_ms = Some(earlier.ended_ms);
            activation.running = Running::Single;
        }
        match earlier.result.clone() {
            Ok(output) => self.finish(id, output),
            Err(error) => self.fault(id, error),
        }
        if let Some(memory) = self.memory_around(id) {
            memory.current.push(earlier);
        }
        false
    }

    /// Fails the job, because the task `id` would repeat a change with another request. No `try` can catch that. Returns false.
    fn stop_for_changed_request(&mut self, id: ActivationId) -> bool {
        let Ok(task) = self.activation(id).map(|activation| &self.workflow.tasks[activation.task]) else {
            return false;
        };
        let detail = format!(
            "task `{}` has another request or loop item than in the previous attempt, which may have had its effect, so it was \
             not run; check that, and continue with `fleetctl job retry`. To run all tasks again in each attempt, give the `try` \
             the setting `repeat: all`",
            task.name
        );
        let instance = Some(task.pointer.clone());
        self.fail(fault::choice(instance, detail));
        false
    }

    fn note_replaced(&mut self, path: &EffectPath) {
        if let Some(retried) = &mut self.retried {
            retried.replaced.extend(retried.waiting.take(path));
        }
    }

    fn open_run(&self, path: &EffectPath) -> Option<&OpenRun> {
        let waiting =
            self.state.waiting.get(path).filter(|own| matches!(own.purpose, Purpose::Effect | Purpose::Child))?;
        self.state.activations.get(&waiting.activation?)?.progress.run.as_deref()
    }

    /// The safety of the run at `path`, if the rule applies to it.
    pub(in crate::machine) fn safety_at(&self, path: &EffectPath) -> Option<Safety> {
        self.open_run(path).map(|run| run.safety)
    }

    /// Whether the run at `path` has the key of an earlier attempt of its `try`.
    pub(in crate::machine) fn repeats_unknown_run(&self, path: &EffectPath) -> bool {
        self.open_run(path).is_some_and(|run| run.key.is_some())
    }

    /// The key and the version that the effect at `path` takes over from an earlier run. `earlier_runs` is that of
    /// [`Effective`](crate::machine::retrying::Effective).
    pub fn inherited_key(&self, path: &EffectPath, earlier_runs: &BTreeMap<EffectPath, u32>) -> Option<Inherited> {
        let key = match self.key_source(path, self.open_run(path)) {
            Some(KeySource::Inherited(key)) => key,
            Some(KeySource::Own(path)) => EffectKey {
                job: self.context.job_id.clone(),
                earlier_runs: earlier_runs_of(earlier_runs, &path),
                path,
                interpreter: self.workflow.interpreter(),
            },
            // After a known outcome, the next attempt of the job needs a key of its own.
            None => return self.inherited(path).filter(|_| earlier_runs_of(earlier_runs, path) == 0),
        };
        Some(Inherited { key, version: None })
    }

    fn key_source(&self, path: &EffectPath, run: Option<&OpenRun>) -> Option<KeySource> {
        let run = run?;
        self.claimed_fate(path)
            .and_then(|fate| fate.key())
            .cloned()
            .map(KeySource::Inherited)
            .or_else(|| run.key.clone())
    }

    /// What `event` says about the run that it answers, and whether it is no answer. `None` if it answers no run.
    pub(in crate::machine) fn read_reply(&self, event: &Event) -> Option<(Last, bool)> {
        let path = event.path()?;
        let run = self.open_run(path)?;
        let (error, session) = match event {
            Event::EffectEnded { outcome: Outcome::Ok(_), .. } | Event::ChildEnded { outcome: Outcome::Ok(_), .. } => {
                return Some((Last::Succeeded, false));
            }
            Event::EffectEnded { .. } | Event::ChildEnded { .. } if !run.safety.is_change() => {
                return Some((Last::Failed, false));
            }
            Event::EffectEnded { outcome: Outcome::Err(error), session, .. } => (error, session),
            Event::ChildEnded { outcome: Outcome::Err(error), .. } => {
                return Some((child_outcome(run.safety, error), false));
            }
            Event::EffectLost { .. } => return Some((Last::Unknown, true)),
            _ => return None,
        };

        let effect = self.effect_at(path)?;
        let is_timeout = is_type(error, "timeout");
        let is_lost = match effect.without_secrets() {
            // Only its record gives such a request an effect.
            Effect::Workflow(_) | Effect::Emit(_) => false,
            Effect::Code(_) if run.safety == Safety::Unchecked => {
                error.is_lost() || is_timeout || error.is_broken_exchange()
            }
            // A function keeps its key in any case, and its errors are those of any code, unless a lost robot has run it before.
            Effect::Code(_) => error.may_have_effect,
            Effect::Tool(_) if is_connector(effect) => error.is_lost(),
            Effect::Tool(request) if request.session.is_some() && !SessionCall::of(request).outlasts => false,
            // The timeout of these tools means that they have not found their element.
            Effect::Tool(request) if session.is_some() => {
                error.is_lost() || is_timeout && !matches!(request.server.as_str(), "browser" | "desktop")
            }
            _ if run.is_resumed && run.safety == Safety::Keyed && is_early_refusal(error) => {
                return Some((Last::Unknown, has_no_answer(error)));
            }
            _ => return Some((Last::of_error(error), has_no_answer(error))),
        };
        Some((if is_lost { Last::Unknown } else { Last::Failed }, is_lost))
    }

    /// Notes what `event` says about the runs, before its task learns of it.
    pub(in crate::machine) fn note_reply(&mut self, event: &Event) {
        if matches!(event, Event::Retried { .. }) {
            let runs = self.state.activations.values_mut().filter_map(|activation| activation.progress.run.as_mut());
            return runs.for_each(|run| run.is_resumed = true);
        }
        let Some((reply, path)) = self.read_reply(event).zip(event.path()) else { return };
        let is_open = matches!(event, Event::EffectEnded { session: Some(ToolSession::Open(_)), .. });
        let session = match self.effect_at(path).map(Effect::without_secrets) {
            Some(Effect::Tool(request)) if is_open || request.session.is_some() => Some(SessionCall::of(request)),
            _ => None,
        };

        let id = self.state.waiting.get(path).and_then(|waiting| waiting.activation);
        let Some(progress) = id.and_then(|id| self.state.activations.get_mut(&id)).map(|own| &mut own.progress) else {
            return;
        };
        progress.clock_ms = None;
        if let Some(run) = &mut progress.run {
            run.reply = Some(reply);
            run.session = session;
        }
    }

    /// The task `id` has its raw `output`.
    pub(in crate::machine) fn complete_run(&mut self, id: ActivationId, output: &Val) {
        self.note_call_result(id, output);
        let Some(mut run) = self.take_run(id) else { return };
        // A listener that has consumed nothing has only looked.
        let listens = self.activation(id).is_ok_and(|activation| matches!(activation.running, Running::Listen(_)));
        if listens && output.as_items().is_some_and(<[Val]>::is_empty) {
            run.safety = Safety::Read;
        }

        let ended_server = run.session.as_ref().map(|call| call.server.clone());
        self.remember(id, run, Last::Succeeded, Ok(output.clone()));

        let Some(server) = ended_server.filter(|server| !self.state.sessions.contains_key(server)) else { return };
        let around: Vec<ActivationId> = self.remembering(id).collect();
        let has_submitted =
            around.iter().filter_map(|outer| self.memory(*outer)).any(|memory| memory.has_submitted(&server));
        for outer in around {
            if let Some(memory) = self.memory_mut(outer) {
                memory.end_session(&server, has_submitted);
            }
        }
    }

    /// The task `id` fails with `error`. Returns that with all that is unknown about its run.
    pub(in crate::machine) fn fail_run(&mut self, id: ActivationId, mut error: ErrorObject) -> ErrorObject {
        self.note_interrupted_listeners(id);
        let unreplied = self.outcome_without_reply(id);
        let Some(run) = self.take_run(id) else { return error };
        let is_child = self.is_child_task(id);
        let last = self.earlier_outcome(id, &run).followed_by(run.reply.map_or(unreplied, |(last, _)| last));

        // The error of a timeout has its doubt already.
        if let (Some((_, has_no_answer)), false) = (run.reply, is_child) {
            error.may_have_effect = false;
            let is_unrepeatable = last == Last::Unknown && run.safety == Safety::Unchecked;
            let unrepeatable = self.activation(id).ok().map(|activation| activation.task).filter(|_| is_unrepeatable);
            let is_unanswered = is_unrepeatable || last == Last::Unknown && (has_no_answer || run.was_unanswered);
            if run.was_unanswered && !has_no_answer {
                error.advise(EARLIER_UNANSWERED);
            }
            error = self.with_doubt(error, Doubt { is_unanswered, unrepeatable });
        }
        self.state.needs_choice |= is_child && last == Last::Unknown;
        self.remember(id, run, last, Err(error.clone()));
        error
    }

    /// Ends the runs inside the task `id`, which are cancelled.
    pub(in crate::machine) fn abandon_runs(&mut self, id: ActivationId) {
        for inner in self.task_and_inner(id).into_iter().skip(1).rev() {
            let unreplied = self.outcome_without_reply(inner);
            let is_unanswered = self.doubt_about(inner).is_unanswered;
            if let Some(run) = self.take_run(inner) {
                let last = self.earlier_outcome(inner, &run).followed_by(unreplied);
                let error = ErrorObject { may_have_effect: is_unanswered, is_unanswered, ..fault::abandoned() };
                self.remember(inner, run, last, Err(error));
            }
            self.hand_over_memory(inner);
        }
    }

    /// The `error` of a timeout that ends the task `id`, with all that is unknown about the runs in it.
    pub(in crate::machine) fn with_doubt_inside(&mut self, id: ActivationId, error: ErrorObject) -> ErrorObject {
        let join = |all: Doubt, one: Doubt| Doubt {
            is_unanswered: all.is_unanswered || one.is_unanswered,
            unrepeatable: all.unrepeatable.or(one.unrepeatable),
        };
        let inside = self.task_and_inner(id);
        let doubt = inside.iter().map(|inner| self.doubt_about(*inner)).fold(Doubt::default(), join);
        let stops_child =
            |inner: &ActivationId| self.is_child_task(*inner) && self.outcome_without_reply(*inner) == Last::Unknown;
        self.state.needs_choice |= inside.iter().any(stops_child);
        self.with_doubt(error, doubt)
    }

    /// What is unknown if the task `id` ends now, without a reply.
    fn doubt_about(&self, id: ActivationId) -> Doubt {
        let Ok(activation) = self.activation(id) else { return Doubt::default() };
        let is_unanswered = !self.is_child_task(id) && self.outcome_without_reply(id) == Last::Unknown;
        let is_unchecked = activation.progress.run.as_ref().is_some_and(|run| run.safety == Safety::Unchecked);

        let waits = self.waits_for_answer(id);
        Doubt {
            is_unanswered: is_unanswered || waits,
            unrepeatable: (is_unanswered && is_unchecked).then_some(activation.task),
        }
    }

    /// The outcome of the run of the task `id` if it ends now, without a reply.
    fn outcome_without_reply(&self, id: ActivationId) -> Last {
        let Ok(activation) = self.activation(id) else { return Last::Failed };
        let Some(run) = activation.progress.run.as_ref().filter(|run| run.safety.is_change()) else {
            return Last::Failed;
        };
        let may_have_acted = |path: &EffectPath| {
            self.state.waiting.get(path).is_some_and(|waiting| match &waiting.command {
                Command::Start { effect: Effect::Workflow(_) | Effect::Emit(_), .. } => false,
                // A job that continues this one lacks the records of starts, and must decide the same.
                Command::Start { .. } => run.intake < self.state.intakes,
                Command::AwaitChild { .. } => run.safety == Safety::Unchecked,
                _ => false,
            })
        };
        if activation.waits.iter().any(may_have_acted) { Last::Unknown } else { Last::Failed }
    }

    /// The outcome of the earlier runs with the key of `run`, which belongs to the task `id`.
    fn earlier_outcome(&self, id: ActivationId, run: &OpenRun) -> Last {
        let path = self.activation(id).map(|activation| EffectPath(activation.path.clone()));
        // An operator has decided to send a change whose key nobody checks.
        let is_kept_unknown = run.safety == Safety::Keyed
            && path
                .is_ok_and(|path| self.claimed_fate(&path).is_some_and(|fate| fate.key().is_some() && fate.matters()));
        if run.key.is_some() || is_kept_unknown { Last::Unknown } else { Last::Failed }
    }

    fn take_run(&mut self, id: ActivationId) -> Option<OpenRun> {
        self.state.activations.get_mut(&id)?.progress.run.take().map(|run| *run)
    }

    fn is_child_task(&self, id: ActivationId) -> bool {
        self.activation(id).is_ok_and(|activation| matches!(self.workflow.tasks[activation.task].kind, Kind::Child(_)))
    }

    /// The task `id` and all tasks inside it, each before its children.
    pub(super) fn task_and_inner(&self, id: ActivationId) -> Vec<ActivationId> {
        let mut found = vec![id];
        let mut next = 0;
        while let Some(outer) = found.get(next) {
            found.extend(self.state.activations.get(outer).into_iter().flat_map(|activation| &activation.children));
            next += 1;
        }
        found
    }

    /// Adds the ended `run` of the task `id` to the memory around it.
    fn remember(&mut self, id: ActivationId, mut run: OpenRun, last: Last, result: Result<Val, ErrorObject>) {
        match (run.safety.is_change(), last) {
            (true, Last::Failed) => self.state.changes -= 1,
            (true, _) => self.note_change_of_call(id),
            (false, _) => {}
        }
        let Some(asked) = run.asked.take() else { return };
        let path = &asked.request.path;
        let key = self.key_source(path, Some(&run)).unwrap_or_else(|| KeySource::Own(path.clone()));
        let is_needed = run.safety != Safety::Read || run.session.is_some() || self.may_freeze(id);
        let is_child = self.is_child_task(id);
        let is_log = self
            .activation(id)
            .is_ok_and(|activation| matches!(self.workflow.tasks[activation.task].kind, Kind::Log(_)));
        let ended_ms = self.clock_ms();

        let Some(memory) = self.memory_around(id).filter(|_| !is_log) else { return };
        let OpenRun { safety, session, .. } = run;
        match is_needed {
            true => memory.current.push(Run {
                asked,
                safety,
                last,
                result,
                ended_ms,
                key,
                session,
                is_final: false,
                is_child,
            }),
            false => memory.has_read = true,
        }
    }
}

/// The outcome of a child job that has failed with `error`. With `onLost: retry`, a new one may repeat its work.
fn child_outcome(safety: Safety, error: &ErrorObject) -> Last {
    let has_no_own_error =
        error.is_lost() || matches!(error.title.as_deref(), Some(CHILD_CANCELLED | "workflow timed out"));
    if safety == Safety::Unchecked && (error.may_have_effect || has_no_own_error) {
        Last::Unknown
    } else {
        Last::Failed
    }
}
