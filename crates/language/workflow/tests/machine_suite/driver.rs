//! A driver for tests, with a virtual clock, a journal and scripted external services.

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::effect::{Effect, Program, ResourcePart, ResourceRequest};
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome};
use fleet_workflow::machine::message::MessageStep;
use fleet_workflow::machine::{CompiledWorkflow, INTERPRETER_VERSION, JobContext, Listener, Machine};
use serde_json::{Value, json};

/// Provides the result of an effect at a path. The path contains the number of the attempt.
pub(crate) type World = fn(&Effect, &str) -> Outcome;

pub(crate) fn compile(definition: &str) -> Arc<CompiledWorkflow> {
    let parsed = fleet_workflow::parse(definition.as_bytes()).unwrap_or_else(|problems| {
        panic!("{}\n{definition}", problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))
    });
    let compiled = CompiledWorkflow::compile(Arc::new(parsed.workflow));
    Arc::new(compiled.unwrap_or_else(|errors| panic!("{errors:?}\n{definition}")))
}

/// A definition with these tasks.
pub(crate) fn workflow(tasks: &str) -> String {
    let indented: String = tasks.lines().map(|line| format!("  {line}\n")).collect();
    format!("document:\n  dsl: '1.0.3'\n  namespace: test\n  name: test\n  version: '1.0.0'\ndo:\n{indented}")
}

/// A workflow with these tasks and these components in `use`, as one line of YAML.
pub(crate) fn with_components(tasks: &str, components: &str) -> Arc<CompiledWorkflow> {
    compile(&format!("{}use: {components}\n", workflow(tasks)))
}

pub(crate) fn context() -> JobContext {
    JobContext { job_id: "0199-job".to_owned(), runtime_version: "0.1.0".to_owned() }
}

/// The events that exist from the beginning, in order.
pub(crate) fn site_events() -> Vec<CloudEvent> {
    let events = [
        ("temperature", json!({"celsius": 30})),
        ("temperature", json!({"celsius": 39})),
        ("order.paid", json!({"order": 1})),
        ("order.sent", json!({"order": 2})),
        ("order.sent", json!({"order": 1})),
        ("temperature", json!({"celsius": 40})),
        ("stop", json!(null)),
        ("temperature", json!({"celsius": 41})),
    ];
    let event = |(id, (type_name, data)): (u32, (&str, Value))| {
        let event = json!({"specversion": "1.0", "id": id.to_string(), "source": "https://test.example", "type": type_name, "data": data});
        CloudEvent::new(event.as_object().expect("an object").clone()).expect("an event")
    };
    (1..).zip(events).map(event).collect()
}

/// The time at which every test job starts.
pub(crate) const START_MS: u64 = 1_700_000_000_000;
/// The duration of an effect.
pub(crate) const EFFECT_MS: u64 = 10;

/// The duration of a child job.
const CHILD_MS: u64 = 2_000;

/// The events and commands of a run.
pub(crate) struct Run {
    pub(crate) machine: Machine,
    pub(crate) journal: Vec<Event>,
    /// Every command, with the number of events applied before it.
    pub(crate) commands: Vec<Command>,
}

impl Run {
    pub(crate) fn result(&self) -> Result<Value, ErrorObject> {
        match self.machine.ended() {
            Some(Command::Complete { output }) => Ok(output.clone()),
            Some(Command::Fail { error }) => Err(error.clone()),
            other => panic!("the workflow did not end: {other:?}, outstanding {:?}", self.machine.outstanding()),
        }
    }
}

/// The state of a driver: running effects and timers, by the time at which they end, and the events of its site.
pub(crate) struct Driver {
    pub(crate) now_ms: u64,
    pub(crate) pending: BTreeMap<EffectPath, (u64, Command)>,
    /// The events of the site in order, including those of the job.
    pub(crate) events: Vec<CloudEvent>,
    /// The duration of an effect.
    pub(crate) takes_ms: fn(&Effect) -> u64,
}

impl Driver {
    pub(crate) fn new(now_ms: u64) -> Self {
        Self { now_ms, pending: BTreeMap::new(), events: site_events(), takes_ms: |_| EFFECT_MS }
    }

    pub(crate) fn take(&mut self, commands: &[Command]) {
        for command in commands {
            match command {
                Command::Start { path, effect, .. } => {
                    let end_ms = self.now_ms + (self.takes_ms)(effect);
                    let before = self.pending.insert(path.clone(), (end_ms, command.clone()));
                    assert!(before.is_none(), "the path {path:?} is not unique");
                }
                Command::AwaitChild { path, .. } => {
                    let before = self.pending.insert(path.clone(), (self.now_ms + CHILD_MS, command.clone()));
                    assert!(before.is_none(), "the path {path:?} is not unique");
                }
                Command::SetTimer { path, due_ms } => {
                    let before = self.pending.insert(path.clone(), (*due_ms, command.clone()));
                    assert!(before.is_none(), "the path {path:?} is not unique");
                }
                Command::Cancel { path } | Command::CancelTimer { path } => {
                    assert!(self.pending.remove(path).is_some(), "cancelled, but not pending: {path:?}");
                }
                Command::Interrupt { .. } | Command::Complete { .. } | Command::Fail { .. } => {}
            }
        }
    }

    /// Reads on for a listener: returns the next event that it accepts, or records that there is none.
    fn read(&self, machine: &Machine) -> Option<Event> {
        let (events, at_ms) = (&self.events, self.now_ms);
        let last = events.len() as u64;
        let Listener { path, read, types } = machine.listeners().into_iter().find(|listener| listener.read < last)?;
        let of_type = |event: &CloudEvent| types.as_ref().is_none_or(|types| types.contains(event.type_name()));
        let wants = |(position, event): &(u64, &CloudEvent)| of_type(event) && machine.wants(&path, *position, event);
        let wanted = (1..).zip(events).skip(read as usize).find(wants);
        Some(match wanted {
            Some((position, event)) => Event::EventReceived { path, position, at_ms, cloud_event: event.clone() },
            None => Event::EventsRead { path, position: last, at_ms, has_gap: false },
        })
    }

    /// The next event: a listener reads on, or the earliest pending item ends; if several end at once, the first by
    /// path.
    pub(crate) fn next(&mut self, machine: &Machine, world: impl Fn(&Effect, &str) -> Outcome) -> Option<Event> {
        if let Some(read) = self.read(machine) {
            return Some(read);
        }
        let path = self.pending.iter().min_by_key(|(path, (due_ms, _))| (*due_ms, *path))?.0.clone();
        self.finish(&path, world)
    }

    /// Ends the pending item at a path.
    pub(crate) fn finish(&mut self, path: &EffectPath, world: impl Fn(&Effect, &str) -> Outcome) -> Option<Event> {
        let (due_ms, command) = self.pending.remove(path)?;
        self.now_ms = self.now_ms.max(due_ms);
        Some(match command {
            Command::Start { effect: Effect::Emit(event), .. } => {
                self.events.push(event.clone());
                Event::EventEmitted { path: path.clone(), at_ms: due_ms, cloud_event: event }
            }
            Command::Start { effect: Effect::Workflow(request), .. } => {
                if request.name == "missing" {
                    let error = ErrorObject::standard("configuration", 404, "workflow not begun", "it is not there");
                    return Some(ended(path, due_ms, Outcome::Err(error)));
                }
                let version = request.version.unwrap_or_else(|| format!("1.0.{}", path.0.len()));
                // The id contains the request, so that the result of the child job can show it.
                let job = format!("{} {}", request.name, request.input);
                Event::ChildBegun { path: path.clone(), at_ms: due_ms, job, version, has_cleanup: false }
            }
            Command::Start { effect: Effect::Approval(question), .. } => {
                // The id contains the title, so that the decision can depend on it.
                let job = format!("{} approval", question.title);
                Event::ChildBegun { path: path.clone(), at_ms: due_ms, job, version: String::new(), has_cleanup: false }
            }
            Command::AwaitChild { job, .. } => {
                let outcome = match job.split_once(' ') {
                    Some(("fails", input)) => Outcome::Err(ErrorObject::standard("runtime", 500, "it failed", input)),
                    Some(("denied", _)) => denied(),
                    _ => Outcome::Ok(json!({ "job": job })),
                };
                Event::ChildEnded { path: path.clone(), at_ms: due_ms, job, outcome, is_late: false }
            }
            Command::Start { effect, .. } => ended(path, due_ms, world(&effect, &path.0)),
            _ => Event::TimerFired { path: path.clone(), at_ms: self.now_ms },
        })
    }
}

/// The result of a denied approval.
pub(crate) fn denied() -> Outcome {
    Outcome::Err(ErrorObject::standard("authorization", 403, "Approval denied", "no"))
}

pub(crate) fn ended(path: &EffectPath, at_ms: u64, outcome: Outcome) -> Event {
    Event::EffectEnded {
        path: path.clone(),
        started_ms: at_ms.saturating_sub(EFFECT_MS),
        at_ms,
        outcome,
        stdout_tail: String::new(),
        stderr_tail: String::new(),
        warnings: Vec::new(),
        session: None,
        files: Vec::new(),
    }
}

/// Runs a workflow to its end, or until nothing is pending.
pub(crate) fn run(workflow: &Arc<CompiledWorkflow>, input: &Value, world: World) -> Run {
    run_with(workflow, input, Driver::new(START_MS), world)
}

/// As [`run`], with a given driver.
pub(crate) fn run_with(
    workflow: &Arc<CompiledWorkflow>,
    input: &Value,
    mut driver: Driver,
    world: impl Fn(&Effect, &str) -> Outcome,
) -> Run {
    let mut machine = Machine::start(Arc::clone(workflow), context(), input);
    let mut run_journal = Vec::new();
    let mut all = Vec::new();
    let mut next = Some(Event::started(START_MS));
    while let Some(event) = next {
        assert!(run_journal.len() < 10_000, "the workflow does not end");
        let commands = machine.apply(&event);
        run_journal.push(event);
        driver.take(&commands);
        all.extend(commands);
        next = if machine.is_ended() { None } else { driver.next(&machine, &world) };
    }
    Run { machine, journal: run_journal, commands: all }
}

/// Runs a workflow with these tasks.
pub(crate) fn run_tasks(tasks: &str, input: &Value, world: World) -> Run {
    run(&compile(&workflow(tasks)), input, world)
}

/// The output of a workflow with these tasks.
pub(crate) fn result(tasks: &str, input: Value, world: World) -> Result<Value, ErrorObject> {
    run_tasks(tasks, &input, world).result()
}

/// The OpenAPI document at every address.
const API: &str = "{swagger: '2.0', host: h, basePath: /api, schemes: [http], paths: {'/things/{id}': {put: \
    {operationId: change, parameters: [{name: id, in: path}, {name: tag, in: query}, {name: thing, in: body}]}}}}";

/// The function in the file at this address.
fn function_at(uri: &str) -> &'static str {
    let functions = [
        ("double", "set: {n: '${ .n * 2 }', of: '${ $task.definition.set.n }'}"),
        (
            "calls",
            "do: [{c: {call: http, with: {method: get, endpoint: 'http://h/{n}'}}}, {d: {call: 'http://h/double/f.yaml', with: {n: 4}}}]",
        ),
        ("itself", "call: 'http://h/itself/f.yaml'"),
        ("wrong", "run: {shell: {}}"),
    ];
    functions.into_iter().find(|(name, _)| uri.contains(&format!("/{name}/"))).expect("a function of these tests").1
}

/// The AsyncAPI document at every address.
const CHANNELS: &str = "{asyncapi: 2.6.0, \
    servers: {broker: {url: 'b:1', protocol: mqtt}, bus: {url: 'n:2', protocol: nats}, web: {url: 'https://w/x', protocol: http}, \
    socket: {url: 'ws://s', protocol: ws}, log: {url: 'k', protocol: kafka}}, \
    channels: {readings: {publish: {}, subscribe: {}}, 'lines/{line}': {publish: {}, parameters: {line: {location: '$message.payload#/line'}}}}}";

/// The replies of an AsyncAPI document and a broker. Each effect that receives gets up to three messages `n`, numbered
/// by the step.
pub(crate) fn broker(effect: &Effect, path: &str) -> Option<Outcome> {
    match effect {
        Effect::Resource(ResourceRequest { uri, part, .. }) if uri.public().contains("channels") => Some(
            part.of(CHANNELS.as_bytes(), uri.public(), INTERPRETER_VERSION)
                .map_or_else(Outcome::Err, |(part, _)| Outcome::Ok(part)),
        ),
        Effect::Message(request) => Some(Outcome::Ok(match &request.step {
            MessageStep::Send { .. } => json!(null),
            MessageStep::Acknowledge { .. } => json!(true),
            MessageStep::Receive { count_max, .. } => {
                let step: u64 = path.rsplit('/').next().and_then(|step| step.parse().ok()).expect("a step");
                let message = |n: u64| json!({"payload": {"n": step * 10 + n}, "headers": {}});
                (0..3.min(*count_max)).map(message).collect()
            }
        })),
        _ => None,
    }
}

/// An HTTP service and a shell. `/status/404` fails with that status; any other address returns the request.
pub(crate) fn web(effect: &Effect, path: &str) -> Outcome {
    if let Some(answer) = broker(effect, path) {
        return answer;
    }
    match effect {
        Effect::Http(request) => {
            match request.uri.public().split("/status/").nth(1).and_then(|code| code.parse::<u16>().ok()) {
                Some(status) => Outcome::Err(ErrorObject::standard("communication", status, "HTTP Error", "it failed")),
                None if request.uri.public().contains("/third") && !path.contains("try~3") => {
                    Outcome::Err(ErrorObject::standard("communication", 503, "HTTP Error", "not yet"))
                }
                None => Outcome::Ok(json!({"uri": request.uri, "body": request.body})),
            }
        }
        Effect::Secret(sealed) => web(&sealed.effect, path),
        Effect::Resource(request) if request.uri.public().contains("/status/") => {
            Outcome::Err(ErrorObject::standard("communication", 404, "HTTP Error", "no document"))
        }
        Effect::Resource(request) => {
            let file = match request.part {
                ResourcePart::Function => function_at(request.uri.public()),
                ResourcePart::Schema => "{type: [object, integer]}",
                _ => API,
            };
            request
                .part
                .of(file.as_bytes(), request.uri.public(), INTERPRETER_VERSION)
                .map_or_else(Outcome::Err, |(part, _)| Outcome::Ok(part))
        }
        Effect::Process(request) => match &request.program {
            Program::Shell { command, .. } => {
                Outcome::Ok(json!(format!("{command} {}", request.arguments.public().join(" "))))
            }
            Program::WindowsShell { shell, command, .. } => Outcome::Ok(json!([shell, command])),
            Program::Script { .. } => Outcome::Ok(json!("script")),
            Program::Container(container) => Outcome::Ok(json!(container)),
        },
        Effect::Grpc(request) => Outcome::Ok(json!({"method": request.method, "got": request.arguments})),
        Effect::Mcp(request) => Outcome::Ok(json!({"method": request.method, "got": request.parameters})),
        Effect::Tool(request) if request.server == "llm" => super::agents::obedient_model(request),
        Effect::Tool(request) => Outcome::Ok(json!({"tool": request.tool, "got": request.arguments})),
        Effect::Log(_) => Outcome::Ok(json!(null)),
        Effect::Code(request) => super::code::every_kind(request),
        Effect::A2a(request) if request.method == "tasks/get" => {
            Outcome::Err(ErrorObject::standard("runtime", 500, "agent failed", "no such task"))
        }
        Effect::A2a(request) => Outcome::Ok(json!([{"method": request.method, "got": request.parameters}])),
        Effect::Emit(_) | Effect::Message(_) | Effect::Workflow(_) | Effect::Approval(_) => {
            panic!("{effect:?} is handled by the driver")
        }
    }
}

/// `definition` as a robot reads it for a job with this version of the `interpreter`.
pub(crate) fn pinned(definition: &str, interpreter: u32) -> Arc<CompiledWorkflow> {
    let parsed = fleet_workflow::validate::parse_without_advice(definition.as_bytes());
    let mut workflow = parsed.unwrap_or_else(|problems| panic!("{problems:?}\n{definition}")).workflow;
    workflow.pin(interpreter);
    Arc::new(CompiledWorkflow::compile(Arc::new(workflow)).expect("it compiles"))
}
