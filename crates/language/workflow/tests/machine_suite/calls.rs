//! `call: grpc`, `call: mcp` and `call: a2a`: the effects and the capabilities they need.

use std::sync::Arc;

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::effect::call::{Address, Agent, GrpcRequest, McpTransport};
use serde_json::json;

use crate::machine_suite::driver::{compile, result, run, run_tasks, web, with_components, workflow};
use crate::machine_suite::versions::pinned;

fn grpc(task: &str) -> GrpcRequest {
    let run = run_tasks(&format!("- a: {task}"), &json!({"n": 7}), web);
    match run.commands.into_iter().next() {
        Some(Command::Start { effect: Effect::Grpc(request), .. }) => *request,
        other => panic!("{task}: {other:?}"),
    }
}

#[test]
fn grpc_credentials_leave_the_machine_only_encrypted() {
    for (version, host, metadata, is_tls) in [
        (11, "h", "{}", true),
        (11, "h", "{fleet: {tls: false}}", false),
        (11, "127.0.0.1", "{}", false),
        (11, "localhost", "{}", false),
        (10, "h", "{}", false),
    ] {
        let service = format!("{{name: s, host: {host}, port: 9, authentication: {{bearer: {{token: t}}}}}}");
        let with = format!("{{proto: {{endpoint: 'file:///a'}}, service: {service}, method: m}}");
        let compiled = pinned(&format!("- a: {{call: grpc, with: {with}, metadata: {metadata}}}"), version);

        let first = run(&compiled, &json!({}), web).commands.into_iter().next();
        let Some(Command::Start { effect: Effect::Grpc(request), .. }) = first else { panic!("{first:?}") };
        assert_eq!(request.is_tls, is_tls, "{version} {host} {metadata}");
    }
}

#[test]
fn grpc_encryption_depends_on_port_or_task() {
    for (service, metadata, port, is_tls) in [
        ("{name: s, host: h}", "{}", 443, true),
        ("{name: s, host: h, port: 443}", "{}", 443, true),
        ("{name: s, host: h, port: 50051}", "{}", 50051, false),
        ("{name: s, host: h, port: 50051}", "{fleet: {tls: true}}", 50051, true),
        ("{name: s, host: h}", "{fleet: {tls: false}}", 443, false),
    ] {
        let with = format!("{{proto: {{endpoint: 'file:///a'}}, service: {service}, method: m}}");
        let request = grpc(&format!("{{call: grpc, with: {with}, metadata: {metadata}}}"));
        assert_eq!((request.port, request.is_tls), (port, is_tls), "{service} {metadata}");
        assert_eq!(request.arguments.public(), &json!({}), "without arguments the message is empty");
    }
}

#[test]
fn agent_card_takes_precedence_over_server() {
    let run = run_tasks(
        "- a: {call: a2a, with: {method: tasks/list, agentCard: {endpoint: 'http://h/card'}, server: 'http://h/{n}'}}",
        &json!({"n": 7}),
        web,
    );
    let Some(Command::Start { effect: Effect::A2a(request), .. }) = run.commands.first() else { panic!("an agent") };
    assert_eq!(request.agent, Agent::Card(Address { uri: "http://h/card".to_owned().into(), authentication: None }));
}

#[test]
fn mcp_request_has_client_and_timeout() {
    let tasks = "- a: {call: mcp, with: {method: tools/list, timeout: {minutes: 2}, \
                 transport: {stdio: {command: x}}, client: {name: '${ .n | tostring }', version: '2'}}}";
    let run = run_tasks(tasks, &json!({"n": 7}), web);
    let Some(Command::Start { effect: Effect::Mcp(request), deadline_ms, .. }) = run.commands.first() else {
        panic!("a tool server")
    };
    assert_eq!((request.timeout_ms, *deadline_ms), (Some(120_000), None), "each attempt has the full time");
    assert_eq!(request.client, Some(json!({"name": "7", "version": "2"})));
    assert_eq!((request.protocol_version.as_str(), request.parameters.public()), ("2025-06-18", &None));
    assert!(matches!(request.transport, McpTransport::Stdio { .. }));
}

#[test]
fn parameters_must_be_an_object() {
    for with in [
        "{method: tasks/get, server: 'http://h', parameters: '${ .n }'}",
        "{method: tasks/get, server: 'http://h', parameters: 'text'}",
    ] {
        let error = result(&format!("- a: {{call: a2a, with: {with}}}"), json!({"n": 7}), web).unwrap_err();
        assert!(error.type_uri.ends_with("/expression"), "{error:?}");
        assert!(error.detail.is_some_and(|detail| detail.contains("`parameters` must give an object")));
    }
}

#[test]
fn secrets_are_allowed_in_data_but_not_in_hosts() {
    let tasks = "- a: {call: a2a, with: {method: tasks/get, server: 'http://h/${ $secrets.k }', \
                 parameters: {a: '${ $secrets.k }'}}}";
    let workflow = with_components(tasks, "{secrets: [k]}");
    let run = crate::machine_suite::driver::run(&workflow, &json!({}), web);
    let Some(Command::Start { effect: Effect::Secret(sealed), .. }) = run.commands.first() else { panic!("a secret") };
    let secret = json!({"whole": 1});
    let Ok(Effect::A2a(filled)) = sealed.fill(|_| Some(&secret)) else { panic!("an agent") };
    assert_eq!(filled.parameters.expose(), &Some(json!({"a": {"whole": 1}})), "in parameters it keeps its type");
    let host = "- a: {call: mcp, with: {method: tools/list, transport: {http: {endpoint: 'http://${ $secrets.k }/'}}}}";
    let run = crate::machine_suite::driver::run(&with_components(host, "{secrets: [k]}"), &json!({}), web);
    assert!(run.result().unwrap_err().detail.is_some_and(|detail| detail.contains("part of a host")));
}

#[test]
fn calls_need_a_capability_and_an_interpreter_version() {
    let grpc = "{proto: {endpoint: 'https://p.example/x.proto'}, service: {name: s, host: s.example}, method: m}";
    let card = "{method: tasks/list, agentCard: {endpoint: 'https://c.example/card'}, server: 'https://s.example'}";
    for (task, needs) in [
        (format!("{{call: grpc, with: {grpc}}}"), &["http", "http:p.example", "http:s.example"][..]),
        (
            format!("{{call: grpc, with: {}}}", grpc.replace("https://p.example", "file://")),
            &["file", "http", "http:s.example"],
        ),
        (format!("{{call: a2a, with: {card}}}"), &["http", "http:c.example", "unknown-hosts"]),
        ("{call: a2a, with: {method: tasks/list, server: 'https://s.example'}}".into(), &["http", "http:s.example"]),
        (
            "{call: mcp, with: {method: tools/list, transport: {http: {endpoint: 'https://t.example/mcp'}}}}".into(),
            &["http", "http:t.example"],
        ),
        ("{call: mcp, with: {method: tools/list, transport: {stdio: {command: npx}}}}".into(), &["shell"]),
    ] {
        let compiled = compile(&workflow(&format!("- a: {task}")));
        let definition = Arc::clone(compiled.workflow());
        assert_eq!(fleet_workflow::needs(&definition), needs, "{task}");
        assert_eq!(compiled.interpreter(), 4, "{task}");
    }
}
