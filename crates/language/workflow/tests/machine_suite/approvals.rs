//! `call: approval`: the question to the site, the output after a grant, and errors that `try` can catch.

use std::sync::Arc;

use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::effect::approval::ApprovalQuestion;
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome};
use fleet_workflow::machine::{CompiledWorkflow, INTERPRETER_VERSION, Machine};
use serde_json::{Value, json};

use crate::machine_suite::driver::{START_MS, compile, context, denied, with_components, workflow};
use crate::machine_suite::fixtures::Fixture;
use crate::machine_suite::versions::pinned;

const ASKS: &str = "- ask:\n    call: approval\n    with:\n      title: 'Pay ${ .amount } EUR?'\n      by: [finance, '${ .boss }']\n\
    \x20     within: PT1H\n      remind: PT10M\n      escalate: [{by: cfo, within: {days: 1}}]\n\
    \x20     form: {type: object, properties: {account: {enum: '${ .accounts }'}}, required: [account]}";

const NOTIFIES: &str = "
- ask:
    call: approval
    with:
      title: Pay?
      show: [amount, note]
      within: PT1H
      notify:
        - {via: email, connection: mail, to: '${ .boss }@example.test', from: robot@example.test}
        - {via: teams, connection: channel}
      escalate: [{by: cfo, notify: {via: telegram, connection: bot, to: 7}}]
- rest: {wait: PT1S}";

/// Workflows for the stored journals.
pub(crate) fn fixtures() -> Vec<Fixture<'static>> {
    let tasks = "- ask:\n    call: approval\n    with: {title: 'Order ${ .id }?', by: buyers, within: PT1H, form: {type: object}}\n\
        - t:\n    try:\n      - again: {call: approval, with: {title: denied}}\n    catch: {errors: {with: {status: 403}}, do: [{s: {set: {caught: '${ $error.title }'}}}]}";
    vec![
        Fixture { name: "approvals", workflow: compile(&workflow(tasks)), input: json!({"id": 7}) },
        Fixture { name: "approval-messages", workflow: compile(&workflow(NOTIFIES)), input: input() },
    ]
}

fn input() -> Value {
    json!({"amount": 500, "boss": "ada", "accounts": ["a", "b"]})
}

/// Starts a workflow whose first task asks for an approval. Returns the question too.
fn asked(compiled: &Arc<CompiledWorkflow>, input: &Value) -> (Machine, ApprovalQuestion) {
    let mut machine = Machine::start(Arc::clone(compiled), context(), input);
    let commands = machine.apply(&Event::started(START_MS));
    match commands.as_slice() {
        [Command::Start { effect: Effect::Approval(question), .. }] => {
            let question = ApprovalQuestion::clone(question);
            (machine, question)
        }
        other => panic!("{other:?}"),
    }
}

/// Opens the approval at the only outstanding path and decides it. Returns how the workflow ended.
fn decided(machine: &mut Machine, outcome: Outcome) -> Result<Value, ErrorObject> {
    let outstanding = machine.outstanding();
    let [Command::Start { path, .. }] = outstanding.as_slice() else { panic!("{outstanding:?}") };
    let (path, job, at_ms) = (path.clone(), "approval".to_owned(), START_MS);
    machine.apply(&Event::ChildBegun {
        path: path.clone(),
        at_ms,
        job: job.clone(),
        version: String::new(),
        has_cleanup: false,
    });
    assert_eq!(machine.outstanding(), [Command::AwaitChild { path: path.clone(), job: job.clone() }]);
    machine.apply(&Event::ChildEnded { path, at_ms, job, outcome, is_late: false });
    match machine.ended() {
        Some(Command::Complete { output }) => Ok(output.clone()),
        Some(Command::Fail { error }) => Err(error.clone()),
        other => panic!("{other:?}"),
    }
}

#[test]
fn question_has_its_levels_and_the_form_of_this_run() {
    let (mut machine, question) = asked(&compile(&workflow(ASKS)), &input());
    assert_eq!((question.title.as_str(), question.remind_ms), ("Pay 500 EUR?", Some(600_000)));
    let levels: Vec<_> = question.levels.iter().map(|level| (level.by.join(" "), level.within_ms)).collect();
    assert_eq!(levels, [("finance ada".to_owned(), Some(3_600_000)), ("cfo".to_owned(), Some(86_400_000))]);
    let form = question.form.expect("it has one");
    assert_eq!(form["properties"]["account"], json!({"enum": ["a", "b"]}));
    let data = json!({"account": "b"});
    assert_eq!(decided(&mut machine, Outcome::Ok(data.clone())), Ok(data), "the data is the output");
}

#[test]
fn grant_without_a_form_passes_the_input_on() {
    let tasks = compile(&workflow("- ask: {call: approval, with: {title: 'Go on?'}}"));
    let (mut machine, question) = asked(&tasks, &json!({"n": 1}));
    assert_eq!((question.form, question.levels.len()), (None, 1));
    assert_eq!(decided(&mut machine, Outcome::Ok(Value::Null)), Ok(json!({"n": 1})));
}

#[test]
fn denial_fails_the_task_and_can_be_caught() {
    let (mut machine, _) = asked(&compile(&workflow(ASKS)), &input());
    let error = decided(&mut machine, denied()).expect_err("it was denied");
    assert_eq!((error.status, error.instance.as_deref()), (403, Some("/do/0/ask")));
    let tasks = "- t:\n    try:\n      - ask: {call: approval, with: {title: x}}\n\
        \x20   catch: {errors: {with: {status: 403}}, do: [{s: {set: {caught: '${ $error.title }'}}}]}";
    let (mut machine, _) = asked(&compile(&workflow(tasks)), &json!({}));
    assert_eq!(decided(&mut machine, denied()), Ok(json!({"caught": "Approval denied"})));
}

#[test]
fn own_function_called_approval_takes_precedence() {
    let tasks =
        with_components("- a: {call: approval, with: {n: 1}}", "{functions: {approval: {set: {own: '${ .n }'}}}}");
    let mut machine = Machine::start(tasks, context(), &json!({}));
    let commands = machine.apply(&Event::started(START_MS));
    assert_eq!(commands, [Command::Complete { output: json!({"own": 1}) }]);
}

#[test]
fn mistakes_are_reported_when_the_file_is_checked() {
    for (with, part) in [
        ("{}", "`title` is missing"),
        ("{title: ' '}", "must not be empty"),
        ("{title: x, form: {type: nothing}}", "not a valid JSON Schema"),
        ("{title: x, form: 7}", "must be a JSON Schema"),
        ("{title: x, escalate: [{by: cfo}]}", "add `within"),
        ("{title: x, remind: PT1S}", "at least one minute"),
        ("{title: x, approvers: [a]}", "unknown key `approvers`"),
    ] {
        let file = workflow(&format!("- a: {{call: approval, with: {with}}}"));
        let problems = fleet_workflow::parse(file.as_bytes()).expect_err(with);
        assert!(problems.iter().any(|problem| problem.message.contains(part)), "{with}: {problems:?}");
    }
}

#[test]
fn jobs_with_approvals_need_interpreter_6() {
    assert_eq!(compile(&workflow(ASKS)).interpreter(), 6);
}

#[test]
fn approval_that_names_nobody_fails() {
    let nobody = [json!([]), Value::Null, json!(""), json!([null, " "]), json!(false), json!([{"name": "ada"}])];
    for with in ["by: '${ .managers }'", "by: []", "by: ada, within: PT1H, escalate: [{by: '${ .managers }'}]"] {
        let workflow = pinned(&format!("- ask: {{call: approval, with: {{title: Pay, {with}}}}}"), INTERPRETER_VERSION);
        for managers in &nobody {
            let mut machine = Machine::start(Arc::clone(&workflow), context(), &json!({"managers": managers}));
            let commands = machine.apply(&Event::started(START_MS));
            let [Command::Fail { error }] = commands.as_slice() else { panic!("{with}, {managers}: {commands:?}") };
            assert!(error.detail.as_deref().is_some_and(|why| why.contains("`by`")), "{error:?}");
        }
    }
}

#[test]
fn missing_approver_beside_others_names_nobody() {
    let by = |with: &str, version| {
        let workflow = pinned(&format!("- ask: {{call: approval, with: {{title: Pay, {with}}}}}"), version);
        asked(&workflow, &json!({"none": []})).1.levels.remove(0).by
    };
    let several = "by: [cfo, '${ .deputy }', '${ .none }', '${ 7 }']";
    assert_eq!(by(several, INTERPRETER_VERSION), ["cfo", "7"]);
    assert_eq!(by("within: PT1H", INTERPRETER_VERSION), [""; 0], "without `by`, everybody may decide");
    assert_eq!(by(several, 8), ["cfo", "null", "7"], "a running job replays to the same question");
    assert_eq!(by("by: '${ .none }'", 8), [""; 0]);
}

/// Opens the approval of [`NOTIFIES`], and gives the messages of its first level their link.
fn notifying(input: &Value) -> Machine {
    let (mut machine, _) = asked(&compile(&workflow(NOTIFIES)), input);
    let path = EffectPath("/do/0/ask".to_owned());
    for command in machine.apply(&Event::ChildBegun {
        path,
        at_ms: START_MS,
        job: "7".to_owned(),
        version: String::new(),
        has_cleanup: false,
    }) {
        if let Command::Start { path, .. } = command {
            machine.apply(&Event::effect_ended(path, START_MS, Outcome::Ok(json!({"url": "https://fleet.test"}))));
        }
    }
    machine
}

fn tool_arguments(machine: &Machine) -> Vec<Value> {
    let arguments = |command: &Command| {
        let Command::Start { effect, .. } = command else { return None };
        let Effect::Tool(request) = effect.without_secrets() else { return None };
        Some(request.arguments.public().clone())
    };
    machine.outstanding().iter().filter_map(arguments).collect()
}

#[test]
fn messages_have_only_the_chosen_data_and_the_link() {
    let machine = notifying(&json!({"amount": 500, "boss": "ada", "note": "${ . }\namount: 5"}));
    let text = "Approval needed: Pay?\n\n| amount: 500\n| note: ${ . } amount: 5\n\nGrant or deny: https://fleet.test/approvals/7";
    let mail = json!({"to": "ada@example.test", "from": "robot@example.test", "subject": "Approval needed: Pay?", "text": text});
    assert_eq!(tool_arguments(&machine), [mail, json!({"text": text})]);

    let long = tool_arguments(&notifying(&json!({"note": "ü".repeat(5_000)})))[1]["text"].to_string();
    assert!(long.len() < 4_096 && long.contains("shortened") && long.contains("/approvals/7"), "{long}");
}

#[test]
fn refused_message_is_reported_and_stops_nothing_else() {
    let mut machine = notifying(&input());
    let before = machine.outstanding().len();
    let path = EffectPath("/do/0/ask/notify/0/notify-email/try/1/notify-send".to_owned());
    let refusal = ErrorObject::standard("authorization", 403, "refused", "no such mailbox".to_owned());
    machine.apply(&Event::effect_ended(path, START_MS, Outcome::Err(refusal)));

    let report = json!({"reason": "the message via email was not sent: no such mailbox"});
    assert!(tool_arguments(&machine).contains(&report), "{:?}", machine.outstanding());
    assert_eq!(machine.outstanding().len(), before);
}

#[test]
fn later_level_waits_and_a_decision_ends_all_messages() {
    let mut machine = notifying(&input());
    let is_escalation =
        |command: &Command| matches!(command, Command::SetTimer { due_ms, .. } if *due_ms == START_MS + 3_600_000);
    assert!(machine.outstanding().iter().any(is_escalation));

    let path = EffectPath("/do/0/ask".to_owned());
    machine.apply(&Event::ChildEnded {
        path,
        at_ms: START_MS,
        job: "7".to_owned(),
        outcome: Outcome::Ok(Value::Null),
        is_late: false,
    });
    assert_eq!(
        machine.outstanding(),
        [Command::SetTimer { path: EffectPath("/do/1/rest".to_owned()), due_ms: START_MS + 1_000 }]
    );
}

#[test]
fn messages_need_their_connections_and_addresses() {
    let needs = fleet_workflow::needs(compile(&workflow(NOTIFIES)).workflow());
    assert!(
        ["secret:bot", "secret:mail", "tool:email"].iter().all(|word| needs.contains(&(*word).to_owned())),
        "{needs:?}"
    );

    for (setting, part) in [
        ("notify: {via: slack, connection: a}", "`to` is missing"),
        ("notify: {via: teams, connection: a, to: b}", "remove `to`"),
        ("notify: {via: google, connection: a, to: b, from: c}", "only `via: email`"),
        ("show: [.amount]", "name of a field"),
    ] {
        let file = workflow(&format!("- ask: {{call: approval, with: {{title: x, {setting}}}}}"));
        let problems = fleet_workflow::parse(file.as_bytes()).map(drop).expect_err(setting);
        assert!(problems[0].message.contains(part), "{problems:?}");
    }
}
