//! The cost of the workflow language without a fleet: checking a file, evaluating expressions, running tasks without
//! effects, replaying a long journal, and storing a waiting job. One thread, no disk, no network.
//!
//! `cargo bench --profile dist -p fleet --bench interpreter -- --json`. Method: `benches/README.md`.

#[path = "../tests/harness/mod.rs"]
#[allow(dead_code, unused_imports, reason = "the tests use the rest")]
mod harness;
mod support;

use std::fmt::Write as _;
use std::hint::black_box;
use std::sync::Arc;
use std::time::{Duration, Instant};

use fleet_workflow::expr::{Program, Val, begin_event};
use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::event::{Event, Outcome};
use fleet_workflow::machine::{CompiledWorkflow, JobContext, Machine, on_big_stack};
use serde_json::{Value, json};
use support::options::Options;
use support::percentile;
use support::process::memory;
use support::report::Report;

/// Start time of all jobs here, milliseconds since the epoch.
const START_MS: u64 = 1_700_000_000_000;
/// Measurements per figure; the median is printed.
const ROUNDS_DEFAULT: usize = 21;
/// Tasks in the checked file.
const FILE_TASKS: usize = 20;
/// Rounds of the loop whose tasks are counted; one event may enter 100,000 tasks.
const LOOP_ROUNDS: usize = 20_000;
/// Events in the replayed journal.
const JOURNAL_EVENTS: usize = 10_000;
/// Evaluations per sample.
const EVALUATIONS: u32 = 10_000;
/// Evaluations per event, which has a limit.
const EVALUATIONS_PER_EVENT: u32 = 100;
/// Machines whose memory is measured together.
const MACHINES: usize = 20_000;

/// A workflow file with these tasks, one line of YAML each.
fn file(tasks: &[String]) -> String {
    let mut text = "document: {dsl: '1.0.3', namespace: bench, name: interpreter, version: '1.0.0'}\ndo:\n".to_owned();
    for task in tasks {
        writeln!(text, "- {task}").expect("a string accepts text");
    }
    text
}

fn compile(tasks: &[String]) -> Arc<CompiledWorkflow> {
    let parsed = fleet_workflow::parse(file(tasks).as_bytes()).expect("the bench's own file is valid");
    Arc::new(CompiledWorkflow::compile(Arc::new(parsed.workflow)).expect("the bench's own file compiles"))
}

fn machine(workflow: &Arc<CompiledWorkflow>, input: &Value) -> Machine {
    let context = JobContext { job_id: "0199-bench".to_owned(), runtime_version: "0.1.0".to_owned() };
    Machine::start(Arc::clone(workflow), context, input)
}

/// The median duration of `work`.
fn median(options: &Options, mut work: impl FnMut()) -> Duration {
    let mut time = || {
        let started = Instant::now();
        work();
        started.elapsed()
    };
    time();
    let mut times: Vec<Duration> = (0..options.rounds.unwrap_or(ROUNDS_DEFAULT)).map(|_| time()).collect();
    percentile(&mut times, 50)
}

fn micros(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e6
}

/// Twenty tasks of the most common kinds.
fn usual_tasks() -> Vec<String> {
    let task = |index: usize| match index % 4 {
        0 => {
            format!("call{index}: {{call: http, with: {{method: get, endpoint: 'https://example.com/orders/{{id}}'}}}}")
        }
        1 => format!("set{index}: {{set: {{id: '${{ .id + 1 }}', name: 'order ${{ .id }}'}}}}"),
        2 => format!("switch{index}: {{switch: [{{large: {{when: '${{ .id > 100 }}', then: end}}}}]}}"),
        _ => format!("wait{index}: {{wait: {{seconds: 1}}, if: '${{ .id < 50 }}'}}"),
    };
    (0..FILE_TASKS).map(task).collect()
}

fn checking(options: &Options, report: &Report) {
    let yaml = file(&usual_tasks());
    let parsed = fleet_workflow::parse(yaml.as_bytes()).expect("the bench's own file is valid");
    let json = parsed.workflow.source.to_string();
    for (name, text) in [("YAML", yaml), ("JSON", json)] {
        let time = median(options, || {
            black_box(fleet_workflow::parse(black_box(text.as_bytes()))).expect("the bench's own file is valid");
        });
        report.print(&format!("check a file of {FILE_TASKS} tasks, {name}"), micros(time), "us", 0);
    }
}

fn expressions(options: &Options, report: &Report) {
    let input = Val::from(&json!({"id": 7, "total": 12.5, "lines": [{"price": 3}, {"price": 4}]}));
    let expressions = [
        ("a path", ".lines[1].price"),
        ("arithmetic", ".id + 1"),
        ("a condition", ".total > 10 and .id != 8"),
        ("a sum over an array", "[.lines[].price] | add"),
    ];
    for (name, text) in expressions {
        let program = Program::compile(text, &[]).expect("the bench's own expression is valid");
        let time = median(options, || {
            for number in 0..EVALUATIONS {
                if number % EVALUATIONS_PER_EVENT == 0 {
                    begin_event();
                }
                black_box(program.evaluate(black_box(&input), &|_| Val::Null, START_MS)).expect("it has a value");
            }
        });
        report.print(&format!("evaluate {name}"), micros(time / EVALUATIONS), "us", 0);
    }
}

fn deterministic_tasks(options: &Options, report: &Report) {
    let loops = [
        ("set of a literal", vec!["set: {state: done}"]),
        ("set of an expression", vec!["set: {n: '${ .n + 1 }'}"]),
        ("set and switch", vec!["set: {n: 1}", "switch: [{one: {when: '${ .n == 1 }', then: continue}}]"]),
    ];
    for (name, tasks) in loops {
        let body: Vec<String> = (0..).zip(&tasks).map(|(index, task)| format!("{{t{index}: {{{task}}}}}")).collect();
        let tasks_entered = LOOP_ROUNDS * tasks.len();
        let workflow = compile(&[format!("all: {{for: {{in: '${{ .items }}'}}, do: [{}]}}", body.join(", "))]);
        let input = json!({"n": 0, "items": vec![0; LOOP_ROUNDS]});
        let time = median(options, || {
            let mut machine = machine(&workflow, &input);
            machine.apply(&Event::started(START_MS));
            assert!(matches!(machine.ended(), Some(Command::Complete { .. })), "the loop ends");
        });
        report.print(&format!("tasks, {name}"), tasks_entered as f64 / time.as_secs_f64(), "1/s", 0);
    }
}

fn replay(options: &Options, report: &Report) {
    let workflow = compile(&[
        "all: {for: {in: '${ .items }'}, do: [{get: {call: http, with: {method: get, endpoint: 'http://h/x'}}}]}"
            .to_owned(),
    ]);
    let input = json!({"items": vec![0; JOURNAL_EVENTS]});
    let mut journal = vec![Event::started(START_MS)];
    let mut running = machine(&workflow, &input);
    let mut commands = running.apply(&journal[0]);
    while journal.len() < JOURNAL_EVENTS {
        let Some(Command::Start { path, .. }) = commands.pop() else { panic!("each event leads to the next call") };
        let event = Event::effect_ended(path, START_MS, Outcome::Ok(json!({"answer": journal.len()})));
        commands = running.apply(&event);
        journal.push(event);
    }
    let time = median(options, || {
        let mut machine = machine(&workflow, &input);
        journal.iter().for_each(|event| drop(machine.apply(event)));
        assert_eq!(machine.events_applied(), JOURNAL_EVENTS as u64);
    });
    report.print(&format!("replay a journal of {JOURNAL_EVENTS} events"), support::millis(time), "ms", 0);
}

fn waiting(report: &Report) {
    let workflow = compile(&["pause: {wait: {hours: 1}}".to_owned()]);
    let input = json!({"id": 7});
    let before = memory(std::process::id()).anonymous;
    let machines: Vec<Machine> = (0..MACHINES)
        .map(|_| {
            let mut machine = machine(&workflow, &input);
            machine.apply(&Event::started(START_MS));
            machine
        })
        .collect();
    let taken = memory(std::process::id()).anonymous.saturating_sub(before);
    assert!(machines.iter().all(Machine::is_waiting_for_time), "all wait");
    report.print("memory of a job that waits", taken as f64 / MACHINES as f64, "bytes", 0);
}

fn main() {
    let options = Options::of_process();
    on_big_stack(move || {
        let report = Report::new(&options, 0);
        // This runs first, while the process is small. Later it could reuse memory that other measurements freed.
        waiting(&report);
        checking(&options, &report);
        expressions(&options, &report);
        deterministic_tasks(&options, &report);
        replay(&options, &report);
    })
    .expect("a thread starts");
}
