//! `call: asyncapi`: the messages sent and received, and the steps of a subscription.

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::{Authentication, Effect, HttpRequest};
use fleet_workflow::machine::message::{MessageRequest, MessageStep};
use serde_json::{Value, json};

use crate::machine_suite::driver::{Run, compile, result, run, run_tasks, web, with_components, workflow};
use crate::machine_suite::fixtures::Fixture;

/// Workflows for the replay tests.
pub(crate) fn fixtures() -> Vec<Fixture<'static>> {
    let fixture = |name, tasks: &str| Fixture { name, workflow: compile(&workflow(tasks)), input: json!({"id": 7}) };
    vec![
        fixture(
            "messages",
            "- a:\n    call: asyncapi\n    with: {document: {endpoint: 'http://h/channels'}, channel: 'lines/{line}', message: {payload: {line: '${ .id }', at: '${ now }'}}}\n\
             - b:\n    call: asyncapi\n    with: {document: {endpoint: 'http://h/channels'}, channel: readings, subscription: {filter: '${ .payload.n % 10 != 1 }', consume: {amount: 4}}}\n\
             \x20   output: {as: '[.[].payload.n]'}",
        ),
        fixture(
            "tasks for each message",
            "- a:\n    call: asyncapi\n    with:\n      document: {endpoint: 'http://h/channels'}\n      channel: readings\n      subscription:\n\
             \x20       consume: {until: '${ ($context.seen | length) == 2 }', for: PT1M}\n        foreach:\n          item: message\n          do:\n\
             \x20           - c:\n                call: http\n                with: {method: post, endpoint: 'http://h/c', body: '${ $message.payload.n }'}\n\
             \x20         output: {as: .body}\n          export: {as: '{ seen: (($context.seen // []) + [.]) }'}",
        ),
    ]
}

/// A call with the remaining fields of its `with`.
fn call(rest: &str) -> String {
    format!("- a:\n    call: asyncapi\n    with: {{document: {{endpoint: 'http://h/channels'}}, {rest}}}")
}

fn effects(run: &Run) -> Vec<(&str, &Effect)> {
    let effects = run.commands.iter().filter_map(|command| match command {
        Command::Start { path, effect, .. } => Some((path.0.as_str(), effect)),
        _ => None,
    });
    effects.collect()
}

fn request(effect: &Effect) -> &MessageRequest {
    let Effect::Message(request) = effect else { panic!("{effect:?}") };
    request
}

/// The steps of a run: the maximum number of messages requested, or the end of the subscription.
fn steps(run: &Run) -> Vec<String> {
    let step = |(_, effect): &(&str, &Effect)| match effect {
        Effect::Message(request) => Some(match &request.step {
            MessageStep::Send { .. } => "send".to_owned(),
            MessageStep::Receive { count_max, .. } => format!("receive {count_max}"),
            MessageStep::Acknowledge { ends: true, .. } => "end".to_owned(),
            MessageStep::Acknowledge { ends: false, .. } => "acknowledge".to_owned(),
        }),
        Effect::Http(_) => Some("http".to_owned()),
        _ => None,
    };
    effects(run).iter().filter_map(step).collect()
}

#[test]
fn message_is_sent_and_task_returns_its_input() {
    let input = json!({"line": 7});
    let message = "message: {payload: {line: '${ .line }'}, headers: {trace: 5, none: '${ null }'}}, authentication: {basic: {username: u, password: p}}";
    let run = run_tasks(&call(&format!("channel: 'lines/{{line}}', {message}")), &input, web);
    assert_eq!(run.result(), Ok(input.clone()));
    let effects = effects(&run);
    assert_eq!(effects.iter().map(|(path, _)| *path).collect::<Vec<_>>(), ["/do/0/a/document", "/do/0/a"]);
    let request = request(effects[1].1);
    assert_eq!((request.server.as_str(), request.address.as_str()), ("mqtt://b:1", "lines/7"));
    assert!(matches!(request.authentication, Some(Authentication::Basic { .. })));
    let headers = vec![("trace".to_owned(), "5".to_owned())].into();
    assert_eq!(request.step, MessageStep::Send { payload: Some(json!({"line": 7})).into(), headers });
    let web_server = format!("channel: 'lines/{{line}}', protocol: http, {message}");
    let run = run_tasks(&call(&web_server), &input, web);
    assert_eq!(run.result(), Ok(input.clone()), "the reply is ignored");
    let Effect::Http(HttpRequest { method, uri, body, .. }) = self::effects(&run)[1].1 else { panic!() };
    let expected = ("POST", "https://w/x/lines/7", &Some(json!({"line": 7})));
    assert_eq!((method.as_str(), uri.public().as_str(), body.public()), expected);
    let socket = format!("channel: readings, server: {{name: socket}}, {message}");
    assert!(result(&call(&socket), input, web).unwrap_err().detail.unwrap().contains("`headers`"));
}

#[test]
fn messages_are_received_in_batches() {
    let subscription = |consume: &str| call(&format!("channel: readings, subscription: {{{consume}}}"));
    let numbers = |run: &Run| {
        let output = run.result().expect("messages");
        output.as_array().expect("an array").iter().map(|message| message["payload"]["n"].clone()).collect::<Vec<_>>()
    };
    for (consume, expected_steps, expected) in [
        ("consume: {amount: 4}", &["receive 4", "receive 1", "end"][..], json!([0, 1, 2, 10])),
        ("consume: {amount: 0}", &[], json!([])),
        (
            "filter: '${ .payload.n == 1 or .payload.n == 20 }', consume: {amount: 2}",
            &["receive 2", "receive 1", "receive 1", "end"],
            json!([1, 20]),
        ),
        (
            "filter: '${ .payload.n.x }', consume: {amount: 1, for: PT0.02S}",
            &["receive 1", "receive 1", "end"],
            json!([]),
        ),
        ("consume: {while: '${ length < 2 }'}", &["receive 1", "receive 1", "end"], json!([0, 10])),
        ("consume: {until: '${ length == 2 }'}", &["receive 1", "receive 1", "end"], json!([0, 10])),
        ("consume: {until: '${ true }'}", &[], json!([])),
    ] {
        let run = run_tasks(&subscription(consume), &json!({}), web);
        assert_eq!(steps(&run), expected_steps, "{consume}");
        assert_eq!(Value::Array(numbers(&run)), expected, "{consume}");
        let warning = run.machine.tasks().into_iter().find_map(|task| task.warning).unwrap_or_default();
        assert_eq!(warning.contains("`filter` failed"), consume.contains(".payload.n.x"), "{consume}");
    }
}

#[test]
fn message_is_acknowledged_before_its_tasks_run() {
    let each = |server: &str, then: &str| {
        call(&format!(
            "channel: readings, server: {{name: {server}}}, subscription: {{consume: {{amount: 2}}, foreach: {{at: i, do: [\
             {{b: {{call: http, with: {{method: get, endpoint: 'http://h/${{ $item.payload.n }}'}}, then: {then}}}}}, {{c: {{set: {{i: '${{ $i }}', uri: '${{ .uri }}'}}}}}}]}}}}"
        ))
    };
    let run = run_tasks(&each("broker", "continue"), &json!({}), web);
    assert_eq!(steps(&run), ["receive 1", "acknowledge", "http", "receive 1", "acknowledge", "http", "end"]);
    assert_eq!(run.result(), Ok(json!([{"i": 0, "uri": "http://h/0"}, {"i": 1, "uri": "http://h/20"}])));
    let run = run_tasks(&each("bus", "continue"), &json!({}), web);
    assert_eq!(steps(&run), ["receive 1", "http", "receive 1", "http", "end"], "NATS is not told");
    let run = run_tasks(&each("bus", "exit"), &json!({}), web);
    assert_eq!(steps(&run), ["receive 1", "http", "end"]);
}

#[test]
fn robot_inserts_secrets_into_messages() {
    let tasks =
        call("channel: readings, message: {payload: {key: '${ $secrets.key }'}}, authentication: {bearer: {use: key}}");
    let run = run(&with_components(&tasks, "{secrets: [key]}"), &json!({}), web);
    let Effect::Secret(sealed) = effects(&run)[1].1 else { panic!("{:?}", run.commands) };
    assert!(!serde_json::to_string(&sealed.effect).unwrap().contains("p4ss"));
    let key = json!({"token": "p4ss"});
    let open = sealed.fill(|_| Some(&key)).unwrap();
    let Some(Authentication::Bearer { token }) = &request(&open).authentication else { panic!() };
    assert_eq!(token.expose(), "p4ss");
    let MessageStep::Send { payload, .. } = &request(&open).step else { panic!() };
    assert_eq!(payload.expose(), &Some(json!({"key": {"token": "p4ss"}})));
    let in_address = call("channel: 'lines/{line}', message: {payload: {line: '${ $secrets.key }'}}");
    let run = self::run(&with_components(&in_address, "{secrets: [key]}"), &json!({}), web);
    assert!(run.result().unwrap_err().detail.unwrap().contains("{line}"), "an address is not confidential");
}

#[test]
fn unsupported_protocols_are_refused() {
    let warnings = |rest: &str| {
        let parsed = fleet_workflow::parse(workflow(&call(rest)).as_bytes()).unwrap();
        parsed.warnings.into_iter().map(|warning| (warning.pointer, warning.message)).collect::<Vec<_>>()
    };
    let refused = warnings("channel: readings, protocol: pulsar, message: {}");
    let expected = ("/do/0/a/with/protocol".to_owned(), "this version does not support `protocol: pulsar`".to_owned());
    assert_eq!(refused, [expected]);
    assert_eq!(
        warnings("channel: readings, protocol: pulsar, server: {name: broker}, message: {}"),
        [],
        "the protocol does not select a server"
    );
    let error = result(&call("channel: readings, server: {name: log}, message: {}"), json!({}), web).unwrap_err();
    assert_eq!((error.status, error.type_uri.ends_with("/configuration")), (400, true));
    assert!(error.detail.unwrap().contains("`kafka`"), "only the document names the protocol");

    let source = workflow(&call("channel: readings, server: {name: log}, protocol: kafka, message: {}"));
    let parsed = fleet_workflow::parse(source.as_bytes()).unwrap();
    assert_eq!(parsed.warnings, []);
    assert_eq!(fleet_workflow::needs(&parsed.workflow), ["http", "http:h", "kafka"]);
    assert_eq!(compile(&source).interpreter(), 5, "older ones do not know it");
}

#[test]
fn subscription_without_a_queue_warns() {
    let receive = "subscription: {consume: {amount: 1}}";
    for (server, action, warns) in [
        ("bus", receive, true),
        ("socket", receive, true),
        ("broker", receive, false),
        ("bus", "message: {payload: {n: 1}}", false),
    ] {
        let run =
            run_tasks(&call(&format!("channel: readings, server: {{name: {server}}}, {action}")), &json!({}), web);
        let warning = run.machine.tasks().into_iter().find_map(|task| task.warning).unwrap_or_default();
        assert_eq!(warning.contains("can miss messages"), warns, "{server}, {action}");
    }
}
