//! Values in the addresses of jobs from before encoding by place: none leads to another resource than the author wrote.

use fleet_workflow::machine::Machine;
use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::event::Event;
use serde_json::{Value, json};

use super::versions::FIRST_EXACT;
use crate::machine_suite::driver::{START_MS, context, run, web};
use crate::machine_suite::fixtures::Fixture;
use crate::machine_suite::versions::pinned;

/// The first interpreter version that checks the values in an address.
const FIRST_CHECKED: u32 = 9;

/// A workflow for the stored journals.
pub(crate) fn fixtures() -> Vec<Fixture<'static>> {
    let tasks = "- a: {call: http, with: {method: get, endpoint: 'http://h/${ .id }?q=${ \"\" }'}}\n\
        - t:\n    try: [{b: {call: http, with: {method: delete, endpoint: 'http://h/orders/{id}'}}}]\n    catch: {}\n\
        - u:\n    try: [{c: {call: approval, with: {title: Pay, by: '${ [] }'}}}]\n\
        \x20   catch: {do: [{s: {set: {status: '${ $error.status }'}}}]}";
    vec![Fixture { name: "results of version 9", workflow: pinned(tasks, FIRST_CHECKED), input: json!({"id": 7}) }]
}

/// The address that a job calls, or the detail of its error.
fn called(endpoint: &str, input: &Value, version: u32) -> Result<String, String> {
    let tasks = format!("- c: {{call: http, with: {{method: delete, endpoint: '{endpoint}'}}}}");
    let result = run(&pinned(&tasks, version), input, web).result();
    result.map(|output| output["uri"].as_str().expect("a text").to_owned()).map_err(|error| error.detail.expect("why"))
}

#[test]
fn value_that_selects_another_resource_is_refused() {
    let template = [json!(".."), json!("."), json!(""), Value::Null];
    let in_text = [" ", "%2e%2E", "7/..", "../7", "..\\7", ".\t.", ".. ", "..?a", "#1001", "A#1", "/"].map(Value::from);
    for (endpoint, values) in [
        ("http://h/customers/42/orders/{id}", template.to_vec()),
        ("http://h/customers/{id}/orders?all=1", template.to_vec()),
        ("http://h/customers/42/orders/${ .id }", [&template[..], &in_text[..]].concat()),
        ("http://h/orders/.{id}", vec![json!("."), json!("")]),
        ("http://h/orders/A-${ .id }", vec![Value::Null]),
        ("http://h/orders?id=${ .id }", vec![json!("#1001")]),
        ("http://{id}/other.example/orders", vec![json!(""), Value::Null]),
        ("http://h:{id}/orders", vec![json!(""), Value::Null]),
    ] {
        for input in values.into_iter().map(|id| json!({"id": id})) {
            let why = called(endpoint, &input, FIRST_EXACT).expect_err(&format!("{endpoint} {input}"));
            assert!(why.contains("another resource"), "{endpoint} {input}: {why}");
        }
    }
    let why = called("http://h/orders/{id}", &json!({}), FIRST_EXACT).expect_err("it has no id");
    assert!(why.starts_with("`{id}` of the address is empty or missing"), "{why}");
}

#[test]
fn other_values_give_the_address_of_earlier_versions() {
    for (endpoint, id, expected) in [
        ("http://h/orders/{id}", json!("../a b"), "http://h/orders/..%2Fa%20b"),
        ("http://h/orders/{id}", json!("%2e%2e"), "http://h/orders/%252e%252e"),
        ("http://h/orders/{id}/", json!("..."), "http://h/orders/.../"),
        ("http://h/orders/{id}", json!(0), "http://h/orders/0"),
        ("http://h/a/../b//{id}", json!(7), "http://h/a/../b//7"),
        ("http://h/orders{id}?after={id}#{id}", Value::Null, "http://h/orders?after=#"),
        ("http://h/orders?folder={id}", json!(".."), "http://h/orders?folder=.."),
        ("http://api{id}.example/", json!(""), "http://api.example/"),
        ("http://h/${ .id }", json!("a/b/?c=../d"), "http://h/a/b/?c=../d"),
        ("http://h/orders${ .id }", json!(""), "http://h/orders"),
        ("http://h/orders${ .id }", json!("/"), "http://h/orders/"),
        ("http://h/orders/{id}", json!("#1001"), "http://h/orders/%231001"),
        ("${ .id }", json!("http://h/a/../b"), "http://h/a/../b"),
    ] {
        for version in [FIRST_CHECKED - 1, FIRST_EXACT] {
            assert_eq!(called(endpoint, &json!({"id": id}), version).as_deref(), Ok(expected), "version {version}");
        }
    }
}

#[test]
fn values_that_an_expression_joins_are_checked() {
    for endpoint in [
        r#"${ "http://h/orders/" + .id }"#,
        r#"${ .base + "/orders/" + (.id // "") + "?all=1" }"#,
        r#"${ "\(.base)/orders/\(.id)" }"#,
    ] {
        let input = |id: Value| json!({"base": "http://h", "id": id});
        for id in [Value::Null, json!(""), json!(".."), json!("#1")] {
            let why = called(endpoint, &input(id.clone()), FIRST_EXACT).expect_err(endpoint);
            assert!(why.contains("another resource"), "{endpoint} {id}: {why}");
            assert!(called(endpoint, &input(id), FIRST_EXACT - 1).is_ok(), "a running job keeps {endpoint}");
        }
        let uri = called(endpoint, &input(json!("7")), FIRST_EXACT).expect(endpoint);
        assert!(uri.starts_with("http://h/orders/7"), "{uri}");
    }

    let optional_query = called(r#"${ "http://h/orders" + .query }"#, &json!({}), FIRST_EXACT);
    assert_eq!(optional_query.as_deref(), Ok("http://h/orders"));
    let chosen = called(r#"${ "http://h/orders/" + (if .open then "?open" else "" end) }"#, &json!({}), FIRST_EXACT);
    assert_eq!(chosen.as_deref(), Ok("http://h/orders/"));
}

#[test]
fn running_job_keeps_its_unchecked_addresses() {
    let called = |endpoint| called(endpoint, &json!({}), FIRST_CHECKED - 1);
    assert_eq!(called("http://h/orders/{id}").as_deref(), Ok("http://h/orders/"));
    assert_eq!(called("http://h/orders/${ .id }").as_deref(), Ok("http://h/orders/null"));
}

#[test]
fn every_kind_of_address_is_checked() {
    let token = |policy: &str| {
        format!("{{call: http, with: {{method: get, endpoint: {{uri: 'http://h', authentication: {policy}}}}}}}")
    };
    for task in [
        "{call: openapi, with: {document: {endpoint: URI}, operationId: change}}".to_owned(),
        "{call: asyncapi, with: {document: {endpoint: URI}, operation: send, message: {payload: {}}}}".to_owned(),
        "{call: grpc, with: {proto: {endpoint: URI}, service: {name: s.S, host: h}, method: m}}".to_owned(),
        "{call: mcp, with: {method: tools/list, transport: {http: {endpoint: URI}}}}".to_owned(),
        "{call: a2a, with: {method: tasks/list, server: URI}}".to_owned(),
        "{call: a2a, with: {method: tasks/list, agentCard: {endpoint: URI}}}".to_owned(),
        "{call: approval, with: {title: t, form: {resource: {endpoint: URI}}}}".to_owned(),
        "{run: {script: {language: python, source: {endpoint: URI}}}}".to_owned(),
        "{set: {a: 1}, input: {schema: {resource: {endpoint: URI}}}}".to_owned(),
        token("{oauth2: {authority: URI, client: {id: i, secret: s}}}"),
        token("{oidc: {authority: URI, client: {id: i, secret: s}}}"),
        token("{oauth2: {authority: 'http://h', endpoints: {token: '/{id}/token'}, client: {id: i, secret: s}}}"),
    ] {
        let workflow = pinned(&format!("- a: {}", task.replace("URI", "'http://h/a/{id}/b'")), FIRST_EXACT);
        let mut machine = Machine::start(workflow, context(), &json!({"id": ".."}));
        let commands = machine.apply(&Event::started(START_MS));
        let [Command::Fail { error }] = commands.as_slice() else { panic!("{task}: {commands:?}") };
        assert!(error.detail.as_deref().is_some_and(|why| why.contains("another resource")), "{task}: {error:?}");
    }
}
