//! The workflows of the simulation's jobs, the results of their effects, and their expected outputs.

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_core::{Digest, JobId, SiteName, WorkflowName};
use fleet_model::jobs::command::Submission;
use fleet_model::jobs::record::{Authorship, JobSpec};
use fleet_node::execution::EffectStart;
use fleet_node::ports;
use fleet_node::ports::JobMachine;
use fleet_sim::Random;
use fleet_store::Content;
use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome};
use fleet_workflow::machine::retrying::RetryFrom;
use fleet_workflow::machine::{CompiledWorkflow, INTERPRETER_VERSION, JobContext, Machine};
use serde_json::{Value, json};

fn call(name: &str) -> Value {
    json!({ "call": "http", "with": { "method": "get", "endpoint": format!("http://outside/{name}") } })
}

fn document(name: &str, tasks: &Value) -> String {
    let document = json!({ "dsl": "1.0.3", "namespace": "sim", "name": name, "version": "1.0.0" });
    json!({ "document": document, "do": tasks }).to_string()
}

/// A workflow that continues if `task` fails.
fn guarded(name: &str, task: &Value) -> String {
    let mut catch = json!({ "do": [{ "caught": { "set": { "failed": true } } }] });
    if task["metadata"]["fleet"]["onLost"] == "fail" {
        catch["errors"] = json!({ "with": { "type": "https://serverlessworkflow.io/spec/1.0.0/errors/lost" } });
    }
    document(name, &json!([{ "guarded": { "try": [{ "once": task }], "catch": catch } }, { "after": call("after") }]))
}

/// All workflows, by number. Those before [`WAITING_FROM`] never wait for a time.
pub(crate) fn all() -> Vec<String> {
    let mut fragile = call("fragile");
    fragile["metadata"] = json!({ "fleet": { "onLost": "fail" } });
    vec![
        document("line", &json!([{ "one": call("one") }, { "two": call("two") }, { "three": call("three") }])),
        document(
            "rounds",
            &json!([{ "each": {
                "for": { "each": "item", "in": "${ [1, 2, 3] }" },
                "do": [{ "ask": call("item") }, { "keep": { "set": { "last": "${ $item }" } } }],
            } }, { "end": call("end") }]),
        ),
        document(
            "branches",
            &json!([{ "both": { "fork": { "branches": [{ "left": call("left") }, { "right": call("right") }] } } },
                { "after": call("after") }]),
        ),
        guarded("fragile", &fragile),
        document(
            "flaky",
            &json!([{ "both": { "fork": { "branches": [{ "flaky": call("flaky") }, { "steady": call("steady") }] } } },
                { "after": call("after") }]),
        ),
        guarded("asks", &json!({ "call": "approval", "with": { "title": "Go on?" } })),
        document(
            "parks",
            &json!([{ "one": call("one") }, { "rest": { "wait": { "seconds": 2 } } }, { "two": call("two") }]),
        ),
        document("naps", &json!([{ "nap": { "wait": { "milliseconds": 200 } } }, { "one": call("one") }])),
        guarded(
            "asks-briefly",
            &json!({ "call": "approval", "with": { "title": "Go on?", "within": { "milliseconds": 300 } } }),
        ),
    ]
}

/// The first workflow that waits for a time.
pub(crate) const WAITING_FROM: usize = 6;
/// The workflow whose jobs are in a queue with retries.
pub(crate) const FLAKY: usize = 4;
/// The workflow with another possible result, because one of its effects may be lost.
const FRAGILE: usize = 3;

/// The interpreter version that a workflow needs. At its first start, a job gets the version of its site.
fn required_interpreter(definition: &str) -> u32 {
    if definition.contains("approval") { 6 } else { 1 }
}

/// The outcome of one run of an effect. A task called `flaky` fails half of the time.
pub(crate) fn outcome_of(start: &EffectStart, random: &mut Random) -> Outcome {
    match start.task.ends_with("/flaky") && random.chance(50) {
        true => Outcome::Err(ErrorObject::standard("communication", 503, "unavailable", "the server is busy")),
        false => Outcome::Ok(result_of(&start.effect)),
    }
}

/// The result of an effect.
fn result_of(effect: &Effect) -> Value {
    match effect {
        Effect::Http(request) => json!({ "said": request.uri }),
        Effect::Emit(event) => event.to_json(),
        _ => Value::Null,
    }
}

/// Runs definitions; each is compiled once.
#[derive(Clone)]
pub(crate) struct Interpreter {
    compiled: Arc<BTreeMap<String, Arc<CompiledWorkflow>>>,
    expected: Arc<Vec<Option<Value>>>,
}

impl Interpreter {
    pub(crate) fn new() -> Self {
        let compile = |text: String| {
            let mut parsed =
                fleet_workflow::parse_definition(text.as_bytes()).expect("the workflows of the simulation are valid");
            assert_eq!(parsed.workflow.interpreter, required_interpreter(&text));
            parsed.workflow.pin(INTERPRETER_VERSION);
            let compiled = CompiledWorkflow::compile(Arc::new(parsed.workflow)).expect("their expressions are valid");
            (text, Arc::new(compiled))
        };
        let compiled = Arc::new(all().into_iter().map(compile).collect());
        let mut interpreter = Self { compiled, expected: Arc::default() };
        interpreter.expected = Arc::new((0..all().len()).map(|number| interpreter.outcome(number)).collect());
        interpreter
    }

    fn machine(&self, job: JobId, definition: &str, input: &Value) -> Machine {
        let workflow = Arc::clone(&self.compiled[definition]);
        let context = JobContext { job_id: job.to_string(), runtime_version: workflow.interpreter().to_string() };
        Machine::start(workflow, context, input)
    }

    /// The output of workflow `number` without failures; `None` if several outputs are correct.
    pub(crate) fn expected(&self, number: usize) -> Option<&Value> {
        self.expected.get(number).and_then(Option::as_ref)
    }

    fn outcome(&self, number: usize) -> Option<Value> {
        let mut machine = self.machine(JobId::default(), &all()[number], &json!({}));
        let mut commands = machine.apply(&Event::started(0));
        while let Some(command) = (!commands.is_empty()).then(|| commands.remove(0)) {
            let event = match command {
                Command::Start { path, effect, .. } => Event::EffectEnded {
                    warnings: Vec::new(),
                    path,
                    started_ms: 0,
                    at_ms: 0,
                    outcome: Outcome::Ok(result_of(&effect)),
                    stdout_tail: String::new(),
                    stderr_tail: String::new(),
                    session: None,
                    files: Vec::new(),
                },
                Command::SetTimer { path, due_ms } => Event::TimerFired { path, at_ms: due_ms },
                Command::Complete { output } => return Some(output).filter(|_| number != FRAGILE),
                Command::Fail { error } => panic!("workflow {number} fails: {error:?}"),
                Command::AwaitChild { .. }
                | Command::Cancel { .. }
                | Command::Interrupt { .. }
                | Command::CancelTimer { .. } => continue,
            };
            commands.extend(machine.apply(&event));
        }
        panic!("workflow {number} does not end")
    }
}

impl ports::Interpreter for Interpreter {
    fn begin(
        &self,
        job: JobId,
        definition: &[u8],
        _: fleet_core::JobRules,
        input: &[u8],
    ) -> Result<Box<dyn JobMachine>, ErrorObject> {
        let definition = String::from_utf8_lossy(definition);
        let input = serde_json::from_slice(input).expect("inputs of the simulation are JSON");
        Ok(Box::new(RunningMachine(self.machine(job, &definition, &input))))
    }
}

struct RunningMachine(Machine);

impl JobMachine for RunningMachine {
    fn apply(&mut self, event: &Event) -> Vec<Command> {
        self.0.apply(event)
    }

    fn is_timed_out(&self) -> bool {
        self.0.is_timed_out()
    }

    fn workflow(&self) -> String {
        self.0.workflow_name()
    }

    fn retry_from(&self, last: &Event) -> Option<RetryFrom> {
        self.0.retry_from(last)
    }
}

/// A submission of workflow `number` as `job`, for any robot that stays connected.
pub(crate) fn submission(job: JobId, number: usize, priority: u8, site: SiteName) -> Submission {
    let definition = all()[number].clone();
    let workflow =
        WorkflowName { namespace: "sim".to_owned(), name: format!("workflow-{number}"), version: "1.0.0".to_owned() };
    let spec = JobSpec {
        workflow,
        definition: Digest::of(definition.as_bytes()),
        interpreter: required_interpreter(&definition),
        site,
        tags: Vec::new(),
        capabilities: vec!["http".to_owned()],
        lost_max: 5,
        finish_within_ms: None,
        retry_of: None,
        principal: Authorship::Unrecorded,
    };
    Submission {
        job,
        spec,
        priority,
        input: Content::inline("{}"),
        definition: Some(Content::inline(definition.into_bytes())),
    }
}
