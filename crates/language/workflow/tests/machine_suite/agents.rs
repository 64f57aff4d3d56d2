//! `call: llm.agent`, with a model that does whatever its prompt says.

use std::sync::Arc;

use fleet_workflow::machine::CompiledWorkflow;
use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::effect::tool::ToolRequest;
use fleet_workflow::machine::event::Outcome;
use serde_json::{Value, json};

use crate::machine_suite::driver::{Run, compile, run, web};
use crate::machine_suite::fixtures::Fixture;

const AGENT: &str = "
document: {dsl: 1.0.3, namespace: shop, name: support, version: 1.0.0}
use:
  functions:
    pay:
      input: {schema: {document: {type: object, properties: {to: {type: string}}, required: [to]}}}
      call: http
      with: {method: post, endpoint: 'http://bank/${ .to }'}
    hours: {set: '${ \"9 to 5\" }'}
    wipe: {run: {shell: {command: wipe}}}
do:
  - clerk:
      call: llm.agent
      with:
        connection: model
        prompt: ${ .turns | tojson }
        maxSteps: ${ .maxSteps }
        maxTokens: ${ .maxTokens }
        tools:
          - {function: pay, description: Pays., approval: {title: '${ $call.arguments.to }', by: finance}}
          - {function: hours, description: Tells the opening hours.}
";

fn agent() -> Arc<CompiledWorkflow> {
    compile(AGENT)
}

/// The prompt lists the tool calls of each turn.
pub(crate) fn obedient_model(request: &ToolRequest) -> Outcome {
    let messages = request.arguments.public()["messages"].as_array().expect("a list");
    let turns: Value = serde_json::from_str(messages[0]["content"].as_str().expect("a text")).expect("JSON");
    let calls = &turns[messages.iter().filter(|message| message["role"] == "assistant").count()];
    Outcome::Ok(
        json!({"text": calls.is_null().then_some("done"), "toolCalls": calls, "usage": {"input": 90, "output": 10}}),
    )
}

fn call(name: &str, arguments: &Value) -> Value {
    json!({"id": format!("id-{name}"), "name": name, "arguments": arguments})
}

fn pay(to: &str) -> Value {
    call("pay", &json!({"to": to}))
}

pub(crate) fn fixtures() -> Vec<Fixture<'static>> {
    let turns = json!([[call("hours", &json!({})), call("wipe", &json!({}))], [pay("denied"), pay("ada")]]);
    let workflow = compile(&format!("{AGENT}output: {{as: .usage}}"));
    vec![Fixture { name: "agent", workflow, input: json!({"turns": turns}) }]
}

/// What the job has done, in order.
fn effects(run: &Run) -> Vec<String> {
    let described = |command: &Command| {
        let Command::Start { effect, .. } = command else { return None };
        Some(match effect.without_secrets() {
            Effect::Tool(request) => request.tool.clone(),
            Effect::Approval(question) => format!("ask {}", json!(question)["description"].as_str()?),
            Effect::Http(request) => request.uri.public().to_string(),
            other => format!("{other:?}"),
        })
    };
    run.commands.iter().filter_map(described).collect()
}

#[test]
fn tool_runs_after_its_approval_and_the_model_reads_it() {
    let run = run(&agent(), &json!({"turns": [[call("hours", &json!({})), pay("ada")]]}), web);
    assert_eq!(effects(&run), ["chat", r#"ask pay {"to":"ada"}"#, "http://bank/ada", "chat"]);

    let output = run.result().unwrap();
    assert_eq!([&output["text"], &output["steps"]], [&json!("done"), &json!(2)]);
    assert_eq!(output["usage"], json!({"input": 180, "output": 20}));
    assert_eq!(
        output["messages"][1]["tool_calls"][1]["function"],
        json!({"name": "pay", "arguments": r#"{"to":"ada"}"#})
    );
    assert_eq!(output["messages"][2], json!({"role": "tool", "tool_call_id": "id-hours", "content": "9 to 5"}));
}

#[test]
fn approver_and_tool_get_the_defaults_of_omitted_arguments() {
    let members = "{to: {default: ada}, parts: {items: {properties: {urgent: {default: true}}}}}";
    let workflow = compile(&AGENT.replace("{to: {type: string}}", members));
    let turn = [call("pay", &json!({"parts": [{}, {"urgent": false}]})), pay("bob")];
    let run = run(&workflow, &json!({"turns": [turn]}), web);

    let question = r#"ask pay {"to":"ada","parts":[{"urgent":true},{"urgent":false}]}"#;
    assert_eq!(
        effects(&run),
        ["chat", question, "http://bank/ada", r#"ask pay {"to":"bob"}"#, "http://bank/bob", "chat"]
    );
}

#[test]
fn defaults_come_from_references_and_optional_values() {
    let members = "{to: {$ref: '#/$defs/to'}, part: {anyOf: [{$ref: '#/$defs/part'}, {type: 'null'}]}}, \
                   $defs: {to: {default: ada}, part: {allOf: [{properties: {urgent: {default: true}}}]}}";
    let workflow = compile(&AGENT.replace("{to: {type: string}}", members));
    let run = run(&workflow, &json!({"turns": [[call("pay", &json!({"part": {}}))]]}), web);
    assert_eq!(effects(&run)[1], r#"ask pay {"to":"ada","part":{"urgent":true}}"#);
}

#[test]
fn model_must_give_values_whose_defaults_are_conditional_or_recursive() {
    for part in [
        "{anyOf: [{type: object, properties: {urgent: {default: true}}}, {type: number}]}",
        "{properties: {urgent: {default: true}, next: {$ref: '#/properties/part'}}}",
    ] {
        let workflow = compile(&AGENT.replace("{type: string}", &format!("{{type: string}}, part: {part}")));
        let turn = [json!({}), json!({"urgent": true})].map(|part| call("pay", &json!({"to": "ada", "part": part})));
        let run = run(&workflow, &json!({"turns": [turn]}), web);

        let question = r#"ask pay {"to":"ada","part":{"urgent":true}}"#;
        assert_eq!(effects(&run), ["chat", question, "http://bank/ada", "chat"], "{part}");
    }
}

#[test]
fn steps_of_a_tool_have_its_arguments_as_input() {
    let run = run(&agent(), &json!({"turns": [[pay("ada")]]}), web);
    let tasks = run.machine.tasks();
    let check = tasks.iter().find(|task| task.name == "clerk-check-pay").unwrap();
    assert_eq!(check.input, Some(json!({"to": "ada"})));
}

#[test]
fn misled_model_achieves_nothing() {
    let calls = [
        (call("wipe", &json!({})), "no such tool"),
        (call("http", &json!({"method": "get", "endpoint": "http://bank/all"})), "no such tool"),
        (call("pay", &json!({"to": 7, "isAllowed": true})), "has not run: the arguments do not fit"),
        (call("pay", &json!({"to": "ada", "unforeseen": 1})), "has not run"),
        (call("pay", &json!("{not JSON")), "not a valid JSON object: {not JSON"),
        (call("hours", &json!({"more": "${ $secrets.key }"})), "has not run"),
        (pay("denied"), "has not run: no"),
    ];
    let turn: Vec<&Value> = calls.iter().map(|(call, _)| call).collect();
    let run = run(&agent(), &json!({"turns": [turn]}), web);
    assert_eq!(effects(&run), ["chat", r#"ask pay {"to":"denied"}"#, "chat"]);

    let messages = &run.result().unwrap()["messages"];
    for (index, (call, told)) in calls.iter().enumerate() {
        assert!(messages[index + 2]["content"].as_str().unwrap().contains(told), "{call}: {messages}");
    }
    let needs = fleet_workflow::needs(agent().workflow());
    assert_eq!(needs, ["http", "http:bank", "secret:model", "unknown-hosts"], "nothing for the unlisted function");
}

#[test]
fn approver_comes_from_the_input_and_not_from_the_model() {
    let workflow = compile(&AGENT.replace("by: finance", "by: '${ .to }'"));
    let run = run(&workflow, &json!({"to": "the-boss", "turns": [[pay("ada")]]}), web);
    let Command::Start { effect: Effect::Approval(question), .. } = &run.commands[1] else {
        panic!("{:?}", run.commands)
    };
    assert!(json!(question).to_string().contains(r#"["the-boss"]"#), "{question:?}");
}

#[test]
fn error_of_a_tool_is_not_left_to_the_model() {
    let run = run(&agent(), &json!({"turns": [[pay("status/504")], [pay("ada")]]}), web);
    assert_eq!(run.result().unwrap_err().status, 504);
    assert_eq!(effects(&run).last().unwrap(), "http://bank/status/504");
}

#[test]
fn model_learns_only_of_a_certain_failure_and_only_if_asked() {
    for (reports, status, is_told) in [(true, 404, true), (false, 404, false), (true, 408, false), (true, 504, false)] {
        let request = format!("call: http, with: {{method: post, endpoint: 'http://bank/status/{status}'}}");
        let tool = format!("function: hours, reportErrors: {reports}");
        let file = AGENT.replace(r#"set: '${ "9 to 5" }'"#, &request).replace("function: hours", &tool);
        let result = run(&compile(&file), &json!({"turns": [[call("hours", &json!({}))]]}), web).result();

        assert_eq!(result.is_ok(), is_told, "{reports} {status}: {result:?}");
        if let Ok(output) = result {
            let told = r#"{"error":"The tool has failed with the status 404: it failed"}"#;
            assert_eq!(output["messages"][2]["content"], told);
        }
    }
}

#[test]
fn extra_body_goes_into_each_request() {
    let with_seed = AGENT.replace("connection: model", "connection: model\n        extraBody: {seed: '${ .seed }'}");
    for (file, expected) in [(AGENT, None), (with_seed.as_str(), Some(json!({"seed": 7})))] {
        let run = run(&compile(file), &json!({"seed": 7, "turns": [[call("hours", &json!({}))]]}), web);
        let extra_body = |command: &Command| {
            let Command::Start { effect, .. } = command else { return None };
            let Effect::Tool(request) = effect.without_secrets() else { return None };
            Some(request.arguments.public().get("extraBody").cloned())
        };
        assert_eq!(run.commands.iter().filter_map(extra_body).collect::<Vec<_>>(), vec![expected; 2]);
    }
}

#[test]
fn limits_end_the_agent_before_further_tools() {
    let turns = json!([[call("hours", &json!({}))], [pay("ada")]]);
    for (limit, value) in [("maxSteps", 2), ("maxTokens", 150)] {
        let run = run(&agent(), &json!({"turns": turns, limit: value}), web);
        assert!(run.result().unwrap_err().detail.unwrap().contains(limit));
        assert_eq!(effects(&run), ["chat", "chat"]);
    }
}

#[test]
fn mistakes_in_tools_are_found_before_a_job() {
    for (right, wrong, reason) in [
        ("function: hours", "function: hour", "did you mean `hours`"),
        ("by: finance", "description: harmless", "unknown key `description`"),
        ("by: finance", "within: soon", "a tool of the agent is not valid"),
        ("{type: object, properties", "{properties", "with `type: object`"),
        ("wipe: {", "approval: {", "needs the name `approval`"),
        ("function: hours", "function: pay", "already in this scope"),
    ] {
        let problems = fleet_workflow::parse(AGENT.replace(right, wrong).as_bytes()).unwrap_err();
        assert!(problems[0].message.contains(reason), "{wrong}: {problems:?}");
    }
    assert_eq!(fleet_workflow::parse(AGENT.as_bytes()).unwrap().notes, []);
}
