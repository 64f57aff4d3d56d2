//! A secret goes only to a host that the workflow names.

use fleet_workflow::machine::INTERPRETER_VERSION;
use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect;
use serde_json::json;

use crate::machine_suite::driver::{pinned, run, web};

const SEND: &str = "{call: http, with: {method: post, endpoint: '${ .url }', headers: {X-Key: '${ $secrets.key }'}}}";

/// A workflow with these `settings` and one `task`.
fn definition(settings: &str, task: &str) -> String {
    format!(
        "document: {{dsl: '1.0.3', namespace: a, name: b, version: '1.0.0', metadata: {{fleet: {{{settings}}}}}}}\n\
         use: {{secrets: [key]}}\ndo: [{{send: {task}}}]"
    )
}

/// Whether a job with `url` in its input sends the secret. If not, it must have failed for that reason.
fn sends(definition: &str, url: &str, interpreter: u32) -> bool {
    let run = run(&pinned(definition, interpreter), &json!({ "url": url, "host": url.split('/').nth(2) }), web);
    let has_secret = |command: &Command| matches!(command, Command::Start { effect: Effect::Secret(_), .. });
    let is_sent = run.commands.iter().any(has_secret);
    let title = run.machine.error().and_then(|error| error.title.as_deref());
    assert!(is_sent || title == Some("host not named"), "{definition}\n{:?}", run.machine.error());
    is_sent
}

#[test]
fn input_cannot_choose_the_receiver_of_any_call() {
    const AUTHENTICATED: &str = "{uri: '${ .url }', authentication: {bearer: {use: key}}}";
    let issuer = "{oauth2: {authority: 'https://{host}', client: {id: a, secret: '${ $secrets.key }'}}}";
    let bearer = "authentication: {bearer: {use: key}}";
    for task in [
        SEND.to_owned(),
        format!("{{call: http, with: {{method: get, endpoint: {AUTHENTICATED}}}}}"),
        format!(
            "{{call: http, with: {{method: get, endpoint: {{uri: 'https://bank.example/', authentication: {issuer}}}}}}}"
        ),
        format!(
            "{{call: openapi, with: {{document: {{endpoint: '${{ .url }}'}}, operationId: change, parameters: {{id: 1}}, {bearer}}}}}"
        ),
        format!(
            "{{call: asyncapi, with: {{document: {{endpoint: '${{ .url }}'}}, channel: readings, server: {{name: broker}}, \
             message: {{payload: {{n: 1}}}}, {bearer}}}}}"
        ),
        format!("{{call: mcp, with: {{method: tools/list, transport: {{http: {{endpoint: {AUTHENTICATED}}}}}}}}}"),
        format!("{{call: a2a, with: {{method: message/send, server: {AUTHENTICATED}}}}}"),
        format!(
            "{{call: grpc, with: {{proto: {{endpoint: {AUTHENTICATED}}}, service: {{name: S, host: bank.example}}, method: m}}}}"
        ),
        "{run: {script: {language: js, source: {endpoint: '${ .url }'}, environment: {KEY: '${ $secrets.key }'}}}}"
            .to_owned(),
        "{call: email.read, with: {server: '${ .url }', user: a, password: '${ $secrets.key }'}}".to_owned(),
        "{call: sftp.list, with: {server: '${ .url }', user: a, password: '${ $secrets.key }'}}".to_owned(),
        "{call: sql.query, with: {url: '${ .url }', password: '${ $secrets.key }', sql: SELECT 1}}".to_owned(),
    ] {
        let definition = definition("hosts: [bank.example]", &task);
        let path = if task.contains("asyncapi") { "channels" } else { "api" };
        assert!(sends(&definition, &format!("https://bank.example/{path}"), INTERPRETER_VERSION), "{task}");
        assert!(!sends(&definition, &format!("https://other.example/{path}"), INTERPRETER_VERSION), "{task}");
    }
}

#[test]
fn only_the_named_host_itself_counts() {
    let base = "{set: {base: 'https://Bank.example/v1', mail: {server: 'mail.example:993'}, url: '${ .url }'}}";
    let raise = "{if: 'false', raise: {error: {type: 'https://errors.example/late', status: 400}}}";
    let tasks = format!("{{do: [{{base: {base}}}, {{never: {raise}}}, {{call: {SEND}}}]}}");
    let definition = definition("hosts: ['*.shop.example', '[::1]']", &tasks);
    for (url, expected) in [
        ("https://bank.example/v1/orders?page=2", true),
        ("https://user@BANK.example:8443", true),
        ("https://mail.example/", true),
        ("http://eu.shop.example/", true),
        ("http://[::1]:80/", true),
        ("http://bank.example/", false),
        ("https://errors.example/", false),
        ("https://shop.example/", false),
        ("https://bank.example.other.example/", false),
        ("https://bank.example@other.example/", false),
        ("https://bank.example:1@other.example/", false),
        ("https://other.example\\@bank.example/", false),
        ("https://other.example\\.shop.example/", false),
        ("https://other.example#@bank.example/", false),
        ("https://other.example/https://bank.example/", false),
        ("https:///other.example/", false),
    ] {
        assert_eq!(sends(&definition, url, INTERPRETER_VERSION), expected, "{url}");
    }
}

#[test]
fn written_host_counts_before_a_format() {
    let formatted = SEND.replace(".url", r#""https://bank.example" + ([63] | implode | raw) + (.url | @uri)"#);
    assert!(sends(&definition("", &formatted), "https://other.example/", INTERPRETER_VERSION));
}

#[test]
fn secret_or_connection_may_name_the_host() {
    for task in [
        "{call: email.read, with: {server: '${ $secrets.key.server }', user: a, password: '${ $secrets.key.password }'}}",
        "{call: sql.query, with: {url: '${ $secrets.key }', sql: SELECT 1}}",
        "{call: sql.query, with: {url: 'postgres://a:${ $secrets[\"key\"] }@db.example/shop', sql: SELECT 1}}",
        "{call: http, with: {connection: crm, method: post, endpoint: '${ .url }', body: '${ $secrets.key }'}}",
        "{call: http, with: {method: post, endpoint: 'http://127.0.0.1:${ 80 }/', body: '${ $secrets.key }'}}",
    ] {
        assert!(sends(&definition("", task), "https://other.example/", INTERPRETER_VERSION), "{task}");
    }
    assert!(sends(&definition("hosts: ['*']", SEND), "https://other.example/", INTERPRETER_VERSION));
}

#[test]
fn new_file_is_refused_and_only_started_jobs_keep_sending() {
    let open = definition("", SEND);
    let problems = fleet_workflow::parse(open.as_bytes()).expect_err("it names no host");
    assert_eq!((problems.len(), problems[0].pointer.as_str()), (1, "/do/0/send/with/endpoint"));
    assert!(fleet_workflow::parse(definition("hosts: [bank.example]", SEND).as_bytes()).is_ok());
    assert!(fleet_workflow::parse(definition("hosts: ['https://bank.example']", SEND).as_bytes()).is_err());

    assert!(!sends(&open, "https://other.example/", INTERPRETER_VERSION));
    assert!(sends(&open, "https://other.example/", 10));
}
