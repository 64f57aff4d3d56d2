//! Runs a workflow in the real interpreter without any effect. Samples replace the responses, and time jumps to the
//! next timer.
//!
//! Documents on other servers are not read: a call that needs one returns its sample, and an external schema accepts
//! all data.

mod recorded;
mod samples;

use std::borrow::BorrowMut;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_workflow::Workflow;
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::dsl::call::Call;
use fleet_workflow::dsl::task::TaskKind;
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome};
use fleet_workflow::machine::trace::Trace;
use fleet_workflow::machine::{CompiledWorkflow, INTERPRETER_VERSION, JobContext, Machine, TaskReport, TaskState};
use serde_json::{Map, Value, json};

pub use self::recorded::Recorded;
use self::samples::Sample;
pub(crate) use self::samples::error_type;
pub use self::samples::{Samples, complete};
use crate::Error;

/// Maximum number of responses and timers in a dry run.
pub const STEPS_MAX: usize = 2_000;
/// 400 days, 1 hour, 1 minute and 1.001 seconds: every part of a time is different that much later.
const PROBE_LATER_MS: u64 = 400 * 86_400_000 + 3_661_001;

/// How a dry run ended.
#[derive(Clone, Debug, PartialEq)]
pub enum End {
    /// The workflow completed with this output.
    Completed(Value),
    /// The workflow failed.
    Failed(ErrorObject),
    /// A task waits for an event that its samples do not contain.
    Waiting,
    /// The run reached [`STEPS_MAX`], or the caller stopped it.
    Stopped,
}

/// The result of a dry run.
#[derive(Clone, Debug)]
pub struct DryRun {
    /// How it ended.
    pub end: End,
    /// The latest run of each task, in the order of the file.
    pub tasks: Vec<TaskReport>,
    /// The time that a real run would have waited, milliseconds.
    pub waited_ms: u64,
    /// All runs of the tasks, and the data of the latest ones.
    pub trace: Trace,
    /// In a run with [`Recorded`] results: the pointers of the tasks that wait, because their result is not known.
    pub unanswered: BTreeSet<String>,
}

/// Runs a workflow from the time `now_ms`. `must_stop` is asked before each step. Call it on a big stack.
pub fn run(
    workflow: &Workflow,
    input: &Value,
    mut samples: impl BorrowMut<Samples>,
    now_ms: u64,
    must_stop: &dyn Fn() -> bool,
) -> Result<DryRun, Error> {
    run_in(&mut World::new(workflow, samples.borrow_mut(), None, now_ms), input, must_stop)
}

/// The same with the results of real jobs in place of samples. It goes only as far as these reach, so all its data is real.
pub fn run_recorded(
    workflow: &Workflow,
    input: &Value,
    recorded: &Recorded,
    now_ms: u64,
    must_stop: &dyn Fn() -> bool,
) -> Result<DryRun, Error> {
    let mut samples = Samples::default();
    let mut at_other_time = BTreeMap::new();
    if recorded::varies(&workflow.source) {
        let mut probe = World::new(workflow, &mut samples, Some(recorded), now_ms.saturating_add(PROBE_LATER_MS));
        probe.is_probe = true;
        run_in(&mut probe, input, must_stop)?;
        at_other_time = probe.at_other_time;
    }
    run_in(&mut World { at_other_time, ..World::new(workflow, &mut samples, Some(recorded), now_ms) }, input, must_stop)
}

fn run_in(world: &mut World<'_>, input: &Value, must_stop: &dyn Fn() -> bool) -> Result<DryRun, Error> {
    let (workflow, now_ms) = (world.workflow, world.now_ms);
    let job_id = if world.is_probe { "probe" } else { "dry-run" }.to_owned();
    let context = JobContext { job_id, runtime_version: env!("CARGO_PKG_VERSION").to_owned() };
    let mut machine = Machine::start(Arc::new(compile(workflow)?), context, input);
    machine.record_trace(None);
    machine.apply(&Event::started(now_ms));
    let mut steps = 0;
    let end = loop {
        match machine.ended() {
            Some(Command::Complete { output }) => break End::Completed(output.clone()),
            Some(Command::Fail { error }) => break End::Failed(error.clone()),
            _ if steps == STEPS_MAX || must_stop() => break End::Stopped,
            _ => steps += 1,
        }
        let Some(event) = world.next_event(&machine)? else { break End::Waiting };
        machine.apply(&event);
    };
    let (tasks, trace) = (machine.tasks(), machine.take_trace());
    Ok(DryRun {
        end,
        tasks,
        waited_ms: world.now_ms - now_ms,
        trace,
        unanswered: std::mem::take(&mut world.unanswered),
    })
}

/// Compiles the workflow with a plain request in place of each call that needs a document.
fn compile(workflow: &Workflow) -> Result<CompiledWorkflow, Error> {
    let mut source = workflow.source.clone();
    for task in workflow.all_tasks() {
        let needs_document = match &task.kind {
            TaskKind::Call(Call::Function(call)) => !workflow.components.functions.contains_key(&call.function),
            kind => matches!(kind, TaskKind::Call(Call::OpenApi(_) | Call::AsyncApi(_))),
        };
        if let Some(fields) =
            source.pointer_mut(&task.pointer).and_then(Value::as_object_mut).filter(|_| needs_document)
        {
            fields.insert("call".to_owned(), json!("http"));
            fields.insert("with".to_owned(), json!({ "method": "get", "endpoint": "https://sample.invalid/" }));
            fields.shift_remove("metadata");
        }
    }
    let refuse = |reason: Option<String>| Error::new(format!("cannot start a dry run: {}", reason.unwrap_or_default()));
    let parsed = fleet_workflow::parse_definition(source.to_string().as_bytes());
    let mut workflow = parsed.map_err(|problems| refuse(problems.first().map(|first| first.message.clone())))?.workflow;
    workflow.pin(INTERPRETER_VERSION);
    CompiledWorkflow::compile(Arc::new(workflow))
        .map_err(|errors| refuse(errors.first().map(|first| first.message.clone())))
}

/// Everything outside of the interpreter.
struct World<'a> {
    workflow: &'a Workflow,
    /// Task names by pointer.
    names: BTreeMap<&'a str, &'a str>,
    samples: &'a mut Samples,
    recorded: Option<&'a Recorded>,
    /// Whether this run only collects the requests of another time and job, to show which of their parts vary.
    is_probe: bool,
    /// Those requests, by the names of their tasks.
    at_other_time: BTreeMap<String, Effect>,
    /// The requests that have received a recorded result, by the names of their tasks.
    answered: BTreeMap<&'a str, Vec<Effect>>,
    unanswered: BTreeSet<String>,
    now_ms: u64,
    /// The position of the latest event.
    position: u64,
    /// The number of events offered to each listener.
    offered: BTreeMap<EffectPath, usize>,
}

impl<'a> World<'a> {
    fn new(workflow: &'a Workflow, samples: &'a mut Samples, recorded: Option<&'a Recorded>, now_ms: u64) -> Self {
        let names = workflow.all_tasks().into_iter().map(|task| (task.pointer.as_str(), task.name.as_str())).collect();
        Self {
            workflow,
            names,
            is_probe: false,
            at_other_time: BTreeMap::new(),
            samples,
            recorded,
            answered: BTreeMap::new(),
            unanswered: BTreeSet::new(),
            now_ms,
            position: 0,
            offered: BTreeMap::new(),
        }
    }

    /// The next sample of `task`, or the real result of its `request` if there is one.
    fn result(&mut self, task: &str, request: &Effect) -> Option<Outcome> {
        let name = self.names.get(task).copied().unwrap_or_default();
        let Some(recorded) = self.recorded else { return Some(self.samples.next(name).outcome()) };
        let is_loop =
            |pointer: &str| self.workflow.task_definition(pointer).is_some_and(|fields| fields.get("for").is_some());
        let mut others = self.names.iter().filter(|(pointer, _)| **pointer != task);
        let is_alone = others
            .all(|(pointer, other)| *other != name && !(task.starts_with(&format!("{pointer}/")) && is_loop(pointer)));
        // An approval without a form has no result.
        let is_plain = matches!(request, Effect::Approval(question) if question.form.is_none());

        let answered = self.answered.entry(name).or_default();
        let repeats = answered.iter().filter(|earlier| *earlier == request).count();
        let found = if self.is_probe {
            self.at_other_time.insert(name.to_owned(), request.clone());
            recorded.result(name, request, repeats, None).or(recorded.only_result(name))
        } else {
            recorded.result(name, request, repeats, self.at_other_time.get(name).filter(|_| is_alone))
        };
        answered.extend(found.map(|_| request.clone()));

        let result = found.cloned().or(is_plain.then_some(Outcome::Ok(Value::Null)));
        self.unanswered.extend(result.is_none().then(|| task.to_owned()));
        result
    }

    /// Effects end first, then events arrive, then timers fire.
    fn next_event(&mut self, machine: &Machine) -> Result<Option<Event>, Error> {
        let mut timers = Vec::new();
        for command in machine.outstanding() {
            match command {
                Command::Start { path, task, effect, .. } => {
                    if let Some(event) = self.respond(path, &task, effect) {
                        return Ok(Some(event));
                    }
                }
                Command::SetTimer { path, due_ms } => timers.push((due_ms, path)),
                _ => {}
            }
        }
        if let Some(event) = self.offer(machine)? {
            return Ok(Some(event));
        }
        // A time limit must not end a task whose result is only unknown.
        timers.retain(|_| self.unanswered.is_empty());
        Ok(timers.into_iter().min_by_key(|(due_ms, _)| *due_ms).map(|(due_ms, path)| {
            self.now_ms = self.now_ms.max(due_ms);
            Event::TimerFired { path, at_ms: self.now_ms }
        }))
    }

    fn respond(&mut self, path: EffectPath, task: &str, effect: Effect) -> Option<Event> {
        let at_ms = self.now_ms;
        let outcome = match effect {
            Effect::Secret(sealed) => return self.respond(path, task, sealed.effect),
            Effect::Emit(cloud_event) => return Some(Event::EventEmitted { path, at_ms, cloud_event }),
            Effect::Resource(request) => match request.part.of(b"{}", "a dry run", INTERPRETER_VERSION) {
                Ok((part, _)) => Outcome::Ok(part),
                Err(error) => Outcome::Err(error),
            },
            Effect::Log(_) => Outcome::Ok(Value::Null),
            Effect::Code(_) => {
                let detail = "a dry run cannot run code; test it with the module `testing` of its package";
                Outcome::Err(ErrorObject::standard("configuration", 400, "No dry run for code", detail))
            }
            request => self.result(task, &request)?,
        };
        Some(Event::effect_ended(path, at_ms, outcome))
    }

    /// The next event for a listener. Each listener is offered every sample of its task once.
    fn offer(&mut self, machine: &Machine) -> Result<Option<Event>, Error> {
        let listeners = machine.listeners();
        if listeners.is_empty() {
            return Ok(None);
        }
        let listens = |task: &TaskReport| {
            let definition = self.workflow.task_definition(&task.pointer);
            task.state == TaskState::Waiting && definition.is_some_and(|fields| fields.get("listen").is_some())
        };
        // Listeners are in the order of their start.
        let mut tasks: Vec<TaskReport> = machine.tasks().into_iter().filter(listens).collect();
        tasks.sort_by_key(|task| task.number);
        for (listener, task) in listeners.into_iter().zip(tasks) {
            if self.recorded.is_some() {
                self.unanswered.insert(task.pointer);
                continue;
            }
            let offered = self.offered.entry(listener.path.clone()).or_default();
            if !self.samples.has_event(&task.name, *offered) {
                continue;
            }
            let types: Vec<String> = listener.types.into_iter().flatten().collect();
            let type_name = types.get(*offered).or(types.first()).map_or("sample", String::as_str);
            (*offered, self.position) = (*offered + 1, self.position + 1);
            let cloud_event = cloud_event(self.samples.next(&task.name), type_name, self.position)
                .map_err(|reason| Error::new(format!("the sample event of `{}` is invalid: {reason}", task.name)))?;
            let (path, position, at_ms) = (listener.path, self.position, self.now_ms);
            return Ok(Some(Event::EventReceived { path, position, at_ms, cloud_event }));
        }
        Ok(None)
    }
}

fn cloud_event(sample: Sample, type_name: &str, position: u64) -> Result<CloudEvent, String> {
    let id = position.to_string();
    let defaults = [("specversion", "1.0"), ("id", &id), ("source", "urn:fleet:dry-run"), ("type", type_name)];
    let mut members: Map<String, Value> = defaults.into_iter().map(|(key, text)| (key.into(), text.into())).collect();
    match sample {
        Sample::Output(data) => drop(members.insert("data".to_owned(), data)),
        Sample::Event(attributes) => members.extend(attributes),
        Sample::Error(_) => return Err("`listen` takes `output` or `event`".to_owned()),
    }
    Ok(CloudEvent::new(members)?)
}
