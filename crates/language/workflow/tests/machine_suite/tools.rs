//! `call: SERVER.TOOL` and `call: log`: their requests, the sessions in the journal, and a restart after a lost session.

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::effect::tool::ToolRequest;
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome, ToolSession};
use fleet_workflow::machine::retrying::RetryFrom;
use fleet_workflow::machine::{CompiledWorkflow, Machine};
use serde_json::{Value, json};

use crate::machine_suite::driver::{START_MS, compile, context, workflow};
use crate::machine_suite::fixtures::Fixture;

/// A workflow with these settings in `metadata.fleet`.
fn with_settings(settings: &str, rest: &str) -> String {
    format!("document: {{dsl: 1.0.3, namespace: a, name: b, version: 1.0.0, metadata: {{fleet: {settings}}}}}\n{rest}")
}

/// A workflow for the stored journals.
pub(crate) fn fixtures() -> Vec<Fixture<'static>> {
    let settings = "{tools: {git: {stdio: {command: git-tools}, idle: PT1M}}, files: {replicate: true, keep: P1D}}";
    let tasks = "do:\n- a: {call: browser.open, with: {url: '${ .url }'}}\n\
                 - b: {call: log, with: {message: 'got ${ .got }', level: info}}\n- c: {call: git.repo.status}";
    vec![Fixture { name: "tools", workflow: compile(&with_settings(settings, tasks)), input: json!({"url": "u"}) }]
}

/// A job whose events are also replayed from the beginning, as after a crash.
struct Job {
    compiled: std::sync::Arc<CompiledWorkflow>,
    journal: Vec<Event>,
}

impl Job {
    fn start(file: &str) -> Self {
        Self { compiled: compile(file), journal: vec![Event::started(START_MS)] }
    }

    fn machine(&self) -> Machine {
        Machine::replay(self.compiled.clone(), context(), &json!({}), &self.journal).0
    }

    /// Ends the first outstanding call, and returns its tool and session. An empty `session` has no state.
    fn respond(&mut self, outcome: Outcome, session: Option<&str>) -> (String, Option<String>) {
        let outstanding = self.machine().outstanding();
        let Some(Command::Start { path, effect: Effect::Tool(request), .. }) = outstanding.first() else {
            panic!("{outstanding:?}")
        };
        let mut event = Event::effect_ended(path.clone(), START_MS, outcome);
        if let Event::EffectEnded { session: own, .. } = &mut event {
            *own =
                session.map(|id| if id.is_empty() { ToolSession::Stateless } else { ToolSession::Open(id.to_owned()) });
        }
        self.journal.push(event);
        let ToolRequest { tool, session, .. } = ToolRequest::clone(request);
        (tool, session)
    }
}

fn done() -> Outcome {
    Outcome::Ok(json!({}))
}

fn failed(kind: &str) -> Outcome {
    Outcome::Err(ErrorObject::standard(kind, 500, "t", "d"))
}

fn called(tool: &str, session: Option<&str>) -> (String, Option<String>) {
    (tool.to_owned(), session.map(str::to_owned))
}

#[test]
fn try_starts_a_new_session_after_a_lost_one() {
    let tasks = "- t:\n    try: [{a: {call: browser.open}}, {b: {call: browser.click}}, {c: {call: browser.close}}]\n\
                 \x20   catch: {errors: {with: {type: 'https://serverlessworkflow.io/spec/1.0.0/errors/lost'}}, retry: {}}\n\
                 - d: {call: browser.open}";
    let mut job = Job::start(&workflow(tasks));
    assert_eq!(job.respond(done(), Some("first")), called("open", None));
    assert_eq!(job.machine().sessions_until_ms(), Some(START_MS + 600_000));
    assert_eq!(job.respond(failed("lost"), None), called("click", Some("first")));
    if let [Command::SetTimer { path, .. }] = job.machine().outstanding().as_slice() {
        job.journal.push(Event::TimerFired { path: path.clone(), at_ms: START_MS });
    }
    assert_eq!(job.respond(done(), Some("second")), called("open", None));
    assert_eq!(job.respond(done(), Some("second")), called("click", Some("second")));
    assert_eq!(job.respond(done(), None), called("close", Some("second")));
    assert_eq!(job.machine().sessions_until_ms(), None, "a server without state does not keep the job in its slot");
    assert_eq!(job.respond(done(), None), called("open", None));
}

#[test]
fn warning_of_an_early_iteration_stays_in_the_report() {
    let tasks = "do:\n- each: {for: {in: '${ [1, 2, 3] }'}, do: [{read: {call: pdf.tables, with: {path: a.pdf}}}]}";
    let mut job = Job::start(&with_settings("{}", tasks));
    let details = json!([{"kind": "layout", "text": "a column is a guess", "place": "page 2"}]);
    for result in [json!({"warningDetails": details}), json!({}), json!({"warnings": []})] {
        job.respond(Outcome::Ok(result), None);
    }

    let warning = job.machine().tasks()[1].warning.clone();
    assert_eq!(warning.unwrap(), "the tool has warned in 1 of 3 runs, first: a column is a guess (layout, page 2)");
}

#[test]
fn integer_beyond_64_bits_gets_a_warning_where_it_enters() {
    let tasks = "do:\n- a: {set: {n: 1}}\n- b: {call: pdf.tables, with: {path: a.pdf}}\n\
                 - c: {set: {text: '${ .text }', n: '${ .text | fromjson | tostring }'}}\n\
                 - d: {set: {n: '${ .text | tonumber }'}}\n- e: {set: {n: '${ .n }'}}";
    for (text, warns) in [
        ("18446744073709551617", true),
        ("-9223372036854775809", true),
        ("18446744073709551615", false),
        ("-9223372036854775808", false),
        ("0.12345678901234567890123", false),
    ] {
        let data = json!({"ids": [text.parse::<Value>().unwrap()], "text": text});
        let mut job = Job::start(&with_settings("{}", tasks));
        job.respond(Outcome::Ok(data.clone()), None);

        let (machine, _) = Machine::replay(job.compiled, context(), &data, &job.journal);
        let warned: Vec<bool> = machine.tasks().iter().map(|task| task.warning.is_some()).collect();
        assert_eq!(warned, [warns, warns, warns, warns, false], "{text}");
    }
}

#[test]
fn task_fails_on_the_warnings_that_it_names() {
    let layout = json!({"warnings": ["a guess"], "warningDetails": [{"kind": "layout", "text": "a guess"}]});
    let without_kind = json!({"warnings": ["old"]});
    for (setting, result, expected) in [
        ("true", &layout, Some("a guess (layout)")),
        ("true", &json!("a text"), None),
        ("[damaged, layout]", &layout, Some("a guess (layout)")),
        ("[damaged]", &layout, None),
        ("[damaged]", &without_kind, Some("old")),
        ("false", &without_kind, None),
    ] {
        let task =
            format!("{{call: pdf.tables, with: {{path: a}}, metadata: {{fleet: {{failOnWarnings: {setting}}}}}}}");
        let mut job = Job::start(&with_settings("{}", &format!("do:\n- read: {task}")));
        job.respond(Outcome::Ok(result.clone()), None);

        let error = job.machine().tasks()[0].error.clone();
        assert_eq!(error.and_then(|error| error.detail).as_deref(), expected, "{setting} with {result}");
    }
}

#[test]
fn other_errors_keep_the_session() {
    let tasks = "- a: {call: browser.open}\n- t: {try: [{b: {call: browser.click}}], catch: {}}\n\
                 - s: {call: sql.query}\n- c: {call: browser.read}";
    let mut job = Job::start(&workflow(tasks));
    job.respond(done(), Some("first"));
    job.respond(failed("timeout"), None);
    assert_eq!(job.respond(done(), None), called("query", None), "each server has its own session");
    assert_eq!(job.respond(done(), None), called("read", Some("first")));
    let mut job = Job::start(&workflow(tasks));
    job.respond(done(), Some("first"));
    job.respond(failed("runtime"), Some(""));
    assert_eq!(job.machine().sessions_until_ms(), None, "unless the server reports that its state is gone");
}

#[test]
fn attempt_after_a_lost_session_starts_at_the_beginning() {
    let plain = "- a: {call: browser.open}\n- b: {call: browser.click}";
    let guarded = "- t: {try: [{a: {call: browser.open}}, {b: {call: browser.click}}], catch: {when: 'false'}}";
    for (tasks, kind, session, expected) in [
        (plain, "lost", None, RetryFrom::Beginning),
        (plain, "timeout", Some("first"), RetryFrom::Beginning),
        (plain, "timeout", Some(""), RetryFrom::Failure),
        (guarded, "timeout", Some("first"), RetryFrom::Failure),
    ] {
        let mut job = Job::start(&workflow(tasks));
        job.respond(done(), Some("first"));
        job.respond(failed(kind), session);
        assert_eq!(job.machine().retry_from(job.journal.last().unwrap()), Some(expected));
    }
}

#[test]
fn log_has_its_level_and_passes_its_input_on() {
    let tasks = compile(&workflow("- l: {call: log, with: {message: 'n is ${ .n }', level: warning}}"));
    let mut machine = Machine::start(tasks, context(), &json!({"n": 3}));
    let commands = machine.apply(&Event::started(START_MS));
    let [Command::Start { path, effect, .. }] = commands.as_slice() else { panic!("{commands:?}") };
    assert_eq!(*effect, Effect::Log("warning: n is 3\n".to_owned()));
    let ended = machine.apply(&Event::effect_ended(path.clone(), START_MS, Outcome::Ok(Value::Null)));
    assert_eq!(ended, [Command::Complete { output: json!({"n": 3}) }]);
}

#[test]
fn servers_decide_the_needs_of_a_job() {
    let settings = "{tools: {git: null, own: {stdio: {command: x}}, unused: {}, \
                    browser: {http: {endpoint: 'https://pc/browser', headers: {K: '${ $secrets.pc }'}}}}}";
    let tasks = "use: {secrets: [pc]}\n\
                 do: [{a: {call: git.log}}, {b: {call: own.x}}, {c: {call: browser.open}}, {d: {call: files.read}}]";
    let workflow = fleet_workflow::parse(with_settings(settings, tasks).as_bytes()).unwrap().workflow;
    let needs = ["http", "http:pc", "secret:pc", "shell", "tool:files", "tool:git"];
    assert_eq!((fleet_workflow::needs(&workflow), workflow.interpreter), (needs.map(str::to_owned).to_vec(), 7));
}

#[test]
fn own_functions_keep_their_names() {
    let tasks = "use: {functions: {log: {set: {a: 1}}, files.read: {set: {b: 2}}}}\n\
                 do: [{a: {call: log, with: {x: 1}}}, {b: {call: files.read}}]";
    let workflow = fleet_workflow::parse(with_settings("{}", tasks).as_bytes()).unwrap().workflow;
    assert_eq!((fleet_workflow::needs(&workflow).len(), workflow.interpreter), (0, 2));
}

#[test]
fn wrong_declarations_are_refused() {
    for (settings, call, part) in [
        ("{}", "git.log", "add its server to `metadata.fleet.tools`"),
        ("{tools: [Git]}", "Git.log", "not a valid name"),
        ("{tools: git}", "files.read", "a list of names or an object"),
        ("{tools: {git: {idle: PT0S}}}", "git.log", "more than 0"),
        ("{tools: {git: {stdio: {command: x}, http: {endpoint: 'http://h'}}}}", "git.log", "either"),
        ("{files: {replicated: true}}", "files.read", "did you mean `replicate`?"),
    ] {
        let file = with_settings(settings, &format!("do: [{{a: {{call: {call}}}}}]"));
        let problems = fleet_workflow::parse(file.as_bytes()).expect_err(part);
        assert!(problems.len() == 1 && problems[0].message.contains(part), "{problems:?}");
    }
}
