//! Runs a converted file on the interpreter, with a virtual clock.
//!
//! File tools and processes are real, unless the test's script answers first. Every run is also crashed at each position
//! of its journal.

use std::collections::BTreeMap;
use std::io::Write;
use std::process::Stdio;
use std::sync::Arc;

use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::effect::{Effect, ProcessRequest, ProcessReturn, Program, ScriptLanguage, ScriptSource};
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome};
use fleet_workflow::machine::{CompiledWorkflow, INTERPRETER_VERSION, JobContext, Machine};
use serde_json::{Value, json};

/// The time at which every job starts: 2023-11-14T22:13:20Z, a Tuesday.
pub(crate) const START_MS: u64 = 1_700_000_000_000;
/// The duration of an effect.
const EFFECT_MS: u64 = 10;

/// The result of a job and what it did.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) result: Result<Value, ErrorObject>,
    /// Its effects in the order in which they ended.
    pub(crate) effects: Vec<Effect>,
    pub(crate) elapsed_ms: u64,
}

impl Run {
    pub(crate) fn output(&self) -> Value {
        self.result.clone().expect("the job completes")
    }

    /// The title and the detail of the job's error.
    pub(crate) fn error(&self) -> String {
        let error = self.result.clone().expect_err("the job fails");
        format!("{}: {}", error.title.unwrap_or_default(), error.detail.unwrap_or_default())
    }

    /// The lines of the job's log.
    pub(crate) fn log(&self) -> Vec<&str> {
        let lines = self.effects.iter().map(|effect| if let Effect::Log(line) = effect { Some(line) } else { None });
        lines.flatten().map(|line| line.trim_end()).collect()
    }
}

/// Converts and compiles a file, and checks that its YAML is the same workflow.
pub(crate) fn compile(file: &str) -> Arc<CompiledWorkflow> {
    let converted = fleet_import::convert(file.as_bytes()).expect("a file of another system");
    let converted = converted.unwrap_or_else(|problems| panic!("{problems:#?}\n{file}"));
    let yaml = converted.yaml();
    let tree = fleet_workflow::source::parse(yaml.as_bytes()).unwrap_or_else(|error| panic!("{error:?}\n{yaml}"));
    assert_eq!(tree.root.to_value(), converted.workflow, "{yaml}");
    let mut parsed = fleet_import::parse(file.as_bytes()).expect("a valid file");
    parsed.workflow.pin(INTERPRETER_VERSION);
    let compiled = CompiledWorkflow::compile(Arc::new(parsed.workflow));
    Arc::new(compiled.unwrap_or_else(|errors| panic!("{errors:?}\n{yaml}")))
}

/// The messages of a file that is refused.
pub(crate) fn refusal(file: &str) -> Vec<String> {
    let problems = fleet_import::parse(file.as_bytes()).map(|_| ()).expect_err("the file is refused");
    problems.into_iter().map(|problem| problem.message).collect()
}

/// The warnings of a file that is accepted.
pub(crate) fn warnings(file: &str) -> Vec<String> {
    let parsed = fleet_import::parse(file.as_bytes()).expect("a valid file");
    parsed.notes.into_iter().map(|problem| problem.message).collect()
}

/// Runs a file that needs no script.
pub(crate) fn run(file: &str, input: &Value) -> Run {
    run_with(file, input, &[], |_| None)
}

/// Runs a file at a site that has these events. `script` gives the outcome of an effect or of a child job.
pub(crate) fn run_with(
    file: &str,
    input: &Value,
    events: &[CloudEvent],
    script: impl FnMut(&Effect) -> Option<Outcome>,
) -> Run {
    run_compiled(compile(file), input, events, script)
}

/// Runs a file with the newest interpreter, as a new site does. Its expressions can take large data.
pub(crate) fn run_newest(file: &str, script: impl FnMut(&Effect) -> Option<Outcome>) -> Run {
    let mut workflow = fleet_workflow::Workflow::clone(compile(file).workflow());
    workflow.pin(INTERPRETER_VERSION);
    run_compiled(Arc::new(CompiledWorkflow::compile(Arc::new(workflow)).expect("it compiles")), &json!({}), &[], script)
}

fn run_compiled(
    workflow: Arc<CompiledWorkflow>,
    input: &Value,
    events: &[CloudEvent],
    script: impl FnMut(&Effect) -> Option<Outcome>,
) -> Run {
    let context = JobContext { job_id: "0199-job".to_owned(), runtime_version: "0.1.0".to_owned() };
    let mut machine = Machine::start(Arc::clone(&workflow), context.clone(), input);
    let mut site =
        Site { now_ms: START_MS, due: BTreeMap::new(), events: events.to_vec(), effects: Vec::new(), script };
    let (mut journal, mut outstanding) = (Vec::new(), Vec::new());
    let mut event = Event::started(START_MS);
    let result = loop {
        machine.apply(&event);
        journal.push(serde_json::to_string(&event).expect("a record"));
        outstanding.push(machine.outstanding());
        match machine.ended() {
            Some(Command::Complete { output }) => break Ok(output.clone()),
            Some(Command::Fail { error }) => break Err(error.clone()),
            _ => event = site.read(&machine).unwrap_or_else(|| site.next(&machine)),
        }
        assert!(journal.len() < 2_000, "the job does not end");
    };
    let journal: Vec<Event> = journal.iter().map(|record| serde_json::from_str(record).expect("an event")).collect();
    for (last, expected) in outstanding.iter().enumerate() {
        let (mut resumed, commands) = Machine::replay(Arc::clone(&workflow), context.clone(), input, &journal[..=last]);
        assert_eq!(&commands, expected, "after a crash at record {last}");
        journal[last + 1..].iter().for_each(|event| drop(resumed.apply(event)));
        assert_eq!(resumed.ended(), machine.ended(), "after a crash at record {last}");
    }
    Run { result, effects: site.effects, elapsed_ms: site.now_ms - START_MS }
}

/// Everything outside of the job.
struct Site<S> {
    now_ms: u64,
    /// When each command that was seen ends.
    due: BTreeMap<EffectPath, u64>,
    events: Vec<CloudEvent>,
    effects: Vec<Effect>,
    script: S,
}

impl<S: FnMut(&Effect) -> Option<Outcome>> Site<S> {
    /// The next event that a listener accepts, or the record that there is none.
    fn read(&self, machine: &Machine) -> Option<Event> {
        let (last, at_ms) = (self.events.len() as u64, self.now_ms);
        let listener = machine.listeners().into_iter().find(|listener| listener.read < last)?;
        let mut unread = (1..).zip(&self.events).skip(listener.read as usize);
        let path = listener.path;
        Some(match unread.find(|(position, event)| machine.wants(&path, *position, event)) {
            Some((position, event)) => Event::EventReceived { path, position, at_ms, cloud_event: event.clone() },
            None => Event::EventsRead { path, position: last, at_ms, has_gap: false },
        })
    }

    /// Ends the command that is due first.
    fn next(&mut self, machine: &Machine) -> Event {
        let timed = machine.outstanding().into_iter().map(|command| match &command {
            Command::SetTimer { due_ms, .. } => (*due_ms, command),
            Command::Start { effect, .. } if asks_for_zone(effect) => (self.now_ms, command),
            Command::Start { path, .. } | Command::AwaitChild { path, .. } => {
                (*self.due.entry(path.clone()).or_insert(self.now_ms + EFFECT_MS), command)
            }
            other => panic!("{other:?} is not outstanding"),
        });
        let (due_ms, command) = timed.min_by_key(|(due_ms, _)| *due_ms).expect("the job waits for something");
        self.now_ms = self.now_ms.max(due_ms);
        let at_ms = self.now_ms;
        match command {
            Command::Start { path, effect, .. } => {
                self.effects.push(effect.clone());
                match effect {
                    Effect::Emit(cloud_event) => {
                        self.events.push(cloud_event.clone());
                        Event::EventEmitted { path, at_ms, cloud_event }
                    }
                    Effect::Workflow(_) | Effect::Approval(_) => {
                        let job = (self.effects.len() - 1).to_string();
                        Event::ChildBegun { path, at_ms, job, version: "1.0.0".to_owned(), has_cleanup: false }
                    }
                    _ => Event::effect_ended(path, at_ms, self.outcome(effect.without_secrets())),
                }
            }
            Command::AwaitChild { path, job } => {
                let effect = self.effects[job.parse::<usize>().expect("the number of an effect")].clone();
                Event::ChildEnded { path, at_ms, job, outcome: self.outcome(&effect), is_late: false }
            }
            Command::SetTimer { path, .. } => Event::TimerFired { path, at_ms },
            other => panic!("{other:?} is not outstanding"),
        }
    }

    fn outcome(&mut self, effect: &Effect) -> Outcome {
        (self.script)(effect).unwrap_or_else(|| match effect {
            Effect::Log(_) => Outcome::Ok(Value::Null),
            _ if asks_for_zone(effect) => Outcome::Ok(json!({"name": "UTC", "offsets": [[0, 0]]})),
            Effect::Process(request) => process(request),
            Effect::Tool(request) if request.server == "files" => file_tool(&request.tool, request.arguments.public()),
            other => panic!("the script has no outcome for {other:?}"),
        })
    }
}

/// The robot's zone is UTC unless the script has another. Its call takes no time.
fn asks_for_zone(effect: &Effect) -> bool {
    matches!(effect, Effect::Tool(request) if request.tool == "timeZone")
}

fn file_tool(tool: &str, arguments: &Value) -> Outcome {
    match fleet_tool_server::files::server().call(tool, arguments.clone(), &fleet_tool_server::Call::default()) {
        Ok(reply) => Outcome::Ok(reply.value),
        Err(failure) => {
            let (slug, status) = failure.kind.error();
            Outcome::Err(ErrorObject::standard(slug, status, "Tool failed", failure.message))
        }
    }
}

fn process(request: &ProcessRequest) -> Outcome {
    let (program, arguments) = match &request.program {
        Program::Shell { command, .. } => ("sh", vec!["-c", command, "sh"]),
        Program::Script { language, source: ScriptSource::Code(code) } => match language {
            ScriptLanguage::Python => ("python3", vec!["-c", code]),
            ScriptLanguage::Js => ("node", vec!["-e", code]),
        },
        other => panic!("the script has no outcome for {other:?}"),
    };
    let mut command = std::process::Command::new(program);
    command.args(arguments).args(request.arguments.public()).envs(request.environment.public().iter().cloned());
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect(program);
    // A process may end without reading its input.
    drop(child.stdin.take().expect("a pipe").write_all(request.stdin.public().as_deref().unwrap_or("").as_bytes()));
    let output = child.wait_with_output().expect("the process ends");
    let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    let code = output.status.code().expect("an exit code");
    Outcome::Ok(match request.returns {
        ProcessReturn::All => json!({"code": code, "stdout": stdout, "stderr": stderr}),
        ProcessReturn::Code => json!(code),
        _ if code != 0 => return Outcome::Err(ErrorObject::standard("runtime", 500, "Process failed", stderr)),
        ProcessReturn::Stdout => json!(stdout),
        ProcessReturn::Stderr => json!(stderr),
        ProcessReturn::None => Value::Null,
    })
}
