//! `call: code`: a conversation with the workflow function, which runs in a process of the robot.
//!
//! In a turn, the function receives the results of its steps and asks for further ones. Each step becomes a task of the
//! workflow, inside this one. There is one turn at a time; results that arrive meanwhile wait for the next one.
//! `docs/internals/code.md` has the whole picture.

mod cleanup;
mod connected;
mod left;
mod steps;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::Digest;
use fleet_journal::error::is_uncertain;
use fleet_semantics::Semantics;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::super::command::OnLost;
use super::super::effect::Effect;
use super::super::effect::code::{Asked, CodeProgram, CodeRequest, Ended, PROCESS_STATUS, Past, Start, Turn};
use super::super::engine::Step;
use super::super::event::{ErrorObject, Outcome};
use super::super::plan::{Builder, Delay, TaskId};
use super::super::report::Report;
use super::super::retrying::RetryFrom;
use super::super::secret::{SecretEffect, SecretPlace};
use super::super::state::{Activation, ActivationId, Purpose, Running};
use super::super::{Machine, fault, path};
use crate::dsl::call::code::CodeCall;
use crate::dsl::task::Task;
use crate::expr::Val;
use crate::source::pointer_join;

pub(in super::super) use self::cleanup::Undo;

/// Most steps of a job. Each has a report, and a new process receives all results.
const STEPS_MAX: usize = 10_000;
/// Most steps that run at the same time.
const OPEN_STEPS_MAX: usize = 1_000;

/// The progress of the workflow function.
#[derive(Clone, Debug)]
pub(in super::super) struct Conversation {
    past: Past,
    /// Equal for two jobs if their function has received the same, so that their next turn is the same too.
    pub(in super::super) digest: Digest,
    /// The name and the task of each step, in the order of the requests.
    steps: Vec<(String, TaskId)>,
    names: BTreeSet<String>,
    /// The places of the steps that a cancellation does not stop.
    protected: BTreeSet<usize>,
    /// The places of the steps whose code handles a change without an answer.
    catching_lost: BTreeSet<usize>,
    /// The failed steps that only an operator may repeat.
    unrepeatable: BTreeSet<String>,
    /// The number of turns that were requested.
    turns: u32,
    /// The number of results that the running turn has, if there is one.
    given: Option<usize>,
    /// The number of results that the function had when it last asked for a step.
    answered: usize,
    /// For the position of each consumed event, the steps that have received it.
    receivers: BTreeMap<u64, Vec<String>>,
}

/// Why the workflow function has failed, for further attempts and for jobs that continue this one.
#[derive(Clone, Debug)]
pub(in super::super) struct Failure {
    /// The failed steps after whose errors the function has asked for nothing.
    pub(in super::super) unhandled: Vec<String>,
    /// Where another attempt can avoid the error.
    pub(in super::super) retry_from: Option<RetryFrom>,
}

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, call: &CodeCall) -> Option<Arc<CodeProgram>> {
    let workflow = builder.workflow;
    if workflow.all_tasks().len() > 1 {
        builder
            .error(pointer, "`call: code` must be the only task; start it from other workflows with `run: workflow`");
        return None;
    }
    let name = format!("{}/{}", workflow.document.namespace, workflow.document.name);
    Some(Arc::new(CodeProgram::new(call.clone(), name)))
}

fn invalid_step(asked: &Asked, why: &str) -> ErrorObject {
    fault::configuration(format!("step `{}` at {}: {why}", asked.name, asked.at))
}

impl Machine {
    pub(super) fn start_code(&mut self, id: ActivationId, program: &Arc<CodeProgram>) -> Result<(), ErrorObject> {
        let first_job = self.state.origin.clone().unwrap_or_else(|| self.context.job_id.clone());
        let scheduled_ms = self.state.scheduled_ms;
        let version = self.workflow.workflow().document.version.clone();
        let sees_origin = Semantics::of(self.workflow.interpreter()).code_sees_origin;
        let origin = if sees_origin { format!(" {version} {scheduled_ms:?}") } else { String::new() };

        let activation = self.activation_mut(id)?;
        let input = activation.input.clone();
        let start = Start { id: first_job, started_ms: activation.started_ms, scheduled_ms, version, input };
        let digest = Digest::of(
            format!("{} {} {} {}{origin}", program.digest, start.id, start.started_ms, json!(start.input)).as_bytes(),
        );
        let past = Past {
            program: Arc::clone(program),
            start: Arc::new(start),
            asked: Default::default(),
            results: Default::default(),
            seen: 0,
            left: Arc::default(),
        };
        let (steps, names, receivers) = Default::default();
        activation.running = Running::Code(Box::new(Conversation {
            past,
            digest,
            steps,
            names,
            protected: BTreeSet::new(),
            catching_lost: BTreeSet::new(),
            unrepeatable: BTreeSet::new(),
            turns: 0,
            given: None,
            answered: 0,
            receivers,
        }));
        self.start_turn(id);
        Ok(())
    }

    pub(in super::super) fn conversation(&self, id: ActivationId) -> Option<&Conversation> {
        match &self.state.activations.get(&id)?.running {
            Running::Code(conversation) => Some(conversation),
            _ => None,
        }
    }

    /// Whether `activation` is a step that sleeps until a given time. No pause of the job postpones that.
    pub(in super::super) fn sleeps_until(&self, activation: &Activation) -> bool {
        self.workflow.has_code()
            && matches!(self.workflow.tasks[activation.task].kind, super::Kind::Wait(_))
            && activation.input.get(steps::UNTIL).is_some()
    }

    /// Whether `listener` is a step that waits for a request to the job.
    pub(super) fn receives_requests(&self, listener: &Activation) -> bool {
        self.workflow.has_code() && listener.input.get(steps::REQUESTS).is_some()
    }

    fn conversation_mut(&mut self, id: ActivationId) -> Option<&mut Conversation> {
        match &mut self.state.activations.get_mut(&id)?.running {
            Running::Code(conversation) => Some(conversation),
            _ => None,
        }
    }

    /// Requests a turn, unless one is running.
    fn start_turn(&mut self, id: ActivationId) {
        let Some(conversation) = self.conversation_mut(id).filter(|found| found.given.is_none()) else { return };
        conversation.turns += 1;
        conversation.given = Some(conversation.past.results.len());
        let (below, past) = (path::turn(conversation.turns), conversation.past.clone());
        let request =
            CodeRequest { step: None, attempt: 1, once: false, limit_ms: None, secrets: Value::Null.into(), past };
        self.start_effect_at(id, &below, Purpose::Resource, OnLost::Retry, Effect::Code(Box::new(request)));
    }

    /// Requests the run of a step's function.
    pub(super) fn start_step(&mut self, id: ActivationId, limit: Option<&Delay>) -> Result<(), ErrorObject> {
        let activation = self.activation(id)?;
        let task = &self.workflow.tasks[activation.task];
        let parent = |id: &ActivationId| self.state.activations.get(id)?.parent;
        let conversation = std::iter::successors(Some(id), parent).find_map(|id| self.conversation(id));
        let names = &self.workflow.workflow().components.secrets;
        let effect = Effect::Code(Box::new(CodeRequest {
            step: Some(task.name.clone()),
            attempt: activation.parent.and_then(|parent| self.trial(parent)).map_or(1, |trial| trial.attempt),
            once: task.on_lost == OnLost::Fail,
            limit_ms: limit.map(|limit| self.length_ms(id, limit)).transpose()?,
            secrets: Value::Object(names.iter().map(|name| (name.clone(), json!(""))).collect()).into(),
            past: conversation.ok_or_else(|| fault::runtime("the step has no workflow function"))?.past.clone(),
        }));
        let place = |name: &String| SecretPlace {
            pointer: pointer_join("/Code/secrets", name),
            at: 0,
            keys: vec![name.clone()],
        };
        let secrets: Vec<SecretPlace> = names.iter().map(place).collect();
        let effect = if secrets.is_empty() {
            effect
        } else {
            Effect::Secret(Box::new(SecretEffect { effect, secrets, connection: None }))
        };
        self.start_effect(id, effect);
        Ok(())
    }

    /// The step at `place` of the conversation `id` has ended.
    pub(in super::super) fn step_ended(&mut self, id: ActivationId, place: usize, outcome: Result<Val, ErrorObject>) {
        self.note_cleanup_result(id, place, outcome.as_ref().err());
        let at_ms = self.clock_ms();
        let needs_choice = self.state.needs_choice;
        let Some(conversation) = self.conversation_mut(id) else { return };
        let Some((name, _)) = conversation.steps.get(place).cloned() else { return };

        // No program can tell whether an `except` means such an error, and its fallback could do the work twice.
        let may_handle = conversation.catching_lost.contains(&place)
            || conversation.protected.contains(&place)
            || conversation.past.left.contains_key(&name);
        if let (Err(error @ ErrorObject { is_unanswered: true, .. }), false) = (&outcome, may_handle) {
            let mut error = error.clone();
            // A step that needs a choice has its advice already.
            if !needs_choice {
                error.advise(crate::machine::repetition::NOT_RAISED);
            }
            return self.fault(id, error);
        }
        conversation.unrepeatable.extend((needs_choice && outcome.is_err()).then(|| name.clone()));

        let received =
            format!("{} {}", conversation.digest, serde_json::to_string(&(&name, at_ms, &outcome)).unwrap_or_default());
        conversation.digest = Digest::of(received.as_bytes());
        conversation.past.results.push(Ended { name, at_ms, outcome });
        self.start_turn(id);
    }

    /// Continues the conversation `id` after a turn.
    pub(in super::super) fn turn_ended(&mut self, id: ActivationId, outcome: &Outcome) {
        let Some(conversation) = self.conversation_mut(id) else { return };
        conversation.past.seen = conversation.given.take().unwrap_or(conversation.past.seen);
        let goes_on = match outcome {
            Outcome::Err(error) => Err(self.code_failed(id, error)),
            Outcome::Ok(turn) => match Option::<Turn>::deserialize(turn) {
                Ok(Some(Turn::Output { output })) => return self.end_code(id, &output),
                Ok(Some(Turn::Successor { input, unread })) => {
                    self.state.succession = self.conversation(id).map(|found| found.read_events(&unread));
                    return self.end_code(id, &input);
                }
                Ok(Some(Turn::Requests { requests, left })) => {
                    self.ask(id, requests).map(|()| self.leave_steps(id, left))
                }
                Ok(None) => self.ask(id, Vec::new()),
                Err(error) => Err(fault::runtime(format!("the result of a turn cannot be read: {error}"))),
            },
        };
        match goes_on {
            Ok(()) if self.conversation(id).is_some_and(|found| found.past.results.len() > found.past.seen) => {
                self.start_turn(id);
            }
            Ok(()) => {}
            Err(error) => self.fault(id, error),
        }
    }

    fn end_code(&mut self, id: ActivationId, output: &Value) {
        self.note_code_end(id);
        self.cancel_children(id);
        self.finish(id, Val::from(output));
    }

    /// Starts the steps of `requests`: all of them, or none.
    fn ask(&mut self, id: ActivationId, requests: Vec<Map<String, Value>>) -> Result<(), ErrorObject> {
        let failed = if self.has_cleanup() { self.unhandled_steps(id) } else { Vec::new() };
        let mut entries = Vec::new();
        for mut request in requests {
            let asked = Asked::deserialize(&request)
                .map_err(|error| fault::runtime(format!("a request is damaged: {error}")))?;
            let entry =
                self.take_role(id, &asked, &mut request, &failed).and_then(|()| self.add_step(id, &asked, request));
            entries.push(entry.map_err(|why| invalid_step(&asked, &why))?);
            if let Some(conversation) = self.conversation_mut(id) {
                conversation.past.asked.push(asked);
                conversation.answered = conversation.past.seen;
            }
        }
        if self.conversation(id).is_some_and(|found| found.steps.len() == found.past.seen) {
            return Err(fault::configuration("the workflow function waits for something that is no step"));
        }
        self.steps.extend(entries.into_iter().rev());
        Ok(())
    }

    /// Adds the task for `request` to the workflow, and returns the step that enters it.
    fn add_step(&mut self, id: ActivationId, asked: &Asked, mut request: Map<String, Value>) -> Result<Step, String> {
        let catches_lost = request.shift_remove("catchLost") == Some(Value::Bool(true));
        let (Some(around), Some(conversation)) = (self.state.activations.get(&id), self.conversation(id)) else {
            return Err("its workflow function has ended".to_owned());
        };
        let place = conversation.steps.len();
        if conversation.names.contains(&asked.name) {
            return Err("another step has this name".to_owned());
        } else if place >= STEPS_MAX {
            return Err(format!(
                "a job has at most {STEPS_MAX} steps; continue as a new job before that, or use child jobs"
            ));
        } else if place - conversation.past.results.len() >= OPEN_STEPS_MAX {
            return Err(format!("at most {OPEN_STEPS_MAX} steps can run at the same time; use `job.map` with a limit"));
        }
        let pointer = pointer_join(&format!("{}/steps", self.workflow.tasks[around.task].pointer), &asked.name);
        let path = path::step(&around.path, &asked.name);
        let scope = steps::Scope {
            workflow: self.workflow.workflow(),
            call: &conversation.past.program.call,
            now_ms: self.state.now_ms,
        };
        let protected_pointer = conversation.protected.contains(&place).then(|| pointer.clone());
        let task = scope.task(&asked.name, pointer, request);

        let workflow = Arc::make_mut(&mut self.workflow);
        let mut add = |(definition, input): (Task, Value)| workflow.add(&definition).map(|ids| (ids, input));
        let added = task.and_then(&mut add);
        let ((outer, shown), input) = match (added, protected_pointer) {
            // The rest of the cleanup must still run.
            (Err(why), Some(pointer)) => add(steps::failing(&asked.name, pointer, &invalid_step(asked, &why))?)?,
            (added, _) => added?,
        };
        self.state.reports.resize(self.workflow.tasks.len(), Report::default());
        if let Some(conversation) = self.conversation_mut(id) {
            conversation.names.insert(asked.name.clone());
            conversation.catching_lost.extend(catches_lost.then_some(place));
            conversation.steps.push((asked.name.clone(), shown));
        }
        Ok(Step::Enter { parent: Some(id), task: outer, place, path, input: Val::from(&input) })
    }

    /// The failed steps after whose errors the function has asked for nothing.
    fn unhandled_steps(&self, id: ActivationId) -> Vec<String> {
        let Some(Conversation { past, answered, .. }) = self.conversation(id) else { return Vec::new() };
        let failed = past.results.since(*answered).into_iter().filter(|ended| ended.outcome.is_err());
        failed.map(|ended| ended.name.clone()).collect()
    }

    /// Notes why the turn with this `error` has failed, and returns the error of the workflow.
    fn code_failed(&mut self, id: ActivationId, error: &ErrorObject) -> ErrorObject {
        self.note_code_end(id);
        let Some(Conversation { steps, unrepeatable, .. }) = self.conversation(id) else { return error.clone() };
        let unhandled = self.unhandled_steps(id);
        let cause = steps.iter().find(|(name, _)| Some(name) == error.instance.as_ref());
        let cause = cause.map(|(_, task)| &self.workflow.tasks[*task]);
        let retry_from = match cause {
            _ if unhandled.iter().any(|name| unrepeatable.contains(name)) => None,
            Some(task) if is_uncertain(error) && task.on_lost == OnLost::Fail => None,
            // The next attempt does not have the sessions of tool servers.
            _ if error.is_lost() || !self.state.sessions.is_empty() => Some(RetryFrom::Beginning),
            Some(task) if unhandled.contains(&task.name) => Some(RetryFrom::Failure),
            None if error.status == PROCESS_STATUS => Some(RetryFrom::Failure),
            _ => Some(RetryFrom::Beginning),
        };
        let instance = cause.map(|task| task.pointer.clone());
        self.state.code_failure = Some(Failure { unhandled, retry_from });
        ErrorObject { instance, ..error.clone() }
    }
}
