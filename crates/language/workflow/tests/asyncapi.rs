//! Reads AsyncAPI documents and determines the addresses of messages.

use fleet_workflow::asyncapi::{Bindings, Channel, Protocol, Query, Target, describe};
use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::message::MessageStep;
use serde_json::{Value, json};

use crate::machine_suite::driver::{compile, run_tasks, web, workflow};

fn query(target: Target, sends: bool) -> Query {
    Query { target, sends, server: None, variables: [].into(), protocol: None }
}

fn channel(name: &str, sends: bool) -> Query {
    query(Target::Channel(name.to_owned()), sends)
}

fn operation(name: &str) -> Query {
    query(Target::Operation(name.to_owned()), true)
}

fn described(document: &Value, query: &Query) -> Result<Channel, String> {
    let channel = describe(document.to_string().as_bytes(), query)?;
    // Serialize and deserialize it, as the journal does.
    Ok(serde_json::from_value(serde_json::to_value(channel).expect("it is JSON")).expect("and back"))
}

/// The server and address of a message of `query`, or of the source of messages.
fn place(document: &Value, query: &Query, message: Option<&Value>) -> Result<(String, String), String> {
    let found = described(document, query)?;
    let headers = [("site".to_owned(), "b 1".to_owned())];
    let address = found.address(message.map(|message| (message, &headers[..])))?;
    Ok((found.server, address))
}

/// AsyncAPI 2.
fn second() -> Value {
    json!({
        "asyncapi": "2.6.0",
        "servers": {
            "plant": {"url": "mqtt://user:secret@{site}.plant.example:{port}", "protocol": "mqtt",
                "variables": {"site": {"default": "a", "enum": ["a", "b"]}, "port": {"$ref": "#/components/port"}}},
            "cloud": {"url": "cloud.example", "protocol": "secure-mqtt"},
            "log": {"url": "log.example:9092", "protocol": "kafka"},
            "web": {"url": "https://web.example/v1/", "protocol": "http"},
            "queue": {"url": "amqps://queue.example/plant", "protocol": "amqp"},
        },
        "components": {"port": {"default": "1883"}},
        "channels": {
            "line/{line}/readings": {"publish": {}, "subscribe": {}, "parameters": {"line": {"location": "$message.payload#/line/id"}}},
            "orders": {"servers": ["log", "cloud"], "publish": {"bindings": {"http": {"method": "put"}}}},
            "site/{site}": {"servers": ["web"], "publish": {}, "parameters": {"site": {"location": "$message.header#/site"}}},
            "work": {"servers": ["queue"], "publish": {}, "subscribe": {}, "bindings": {"amqp": {"is": "queue", "queue": {"name": "jobs"}}}},
            "told": {"servers": ["queue"], "publish": {}, "subscribe": {}, "bindings": {"amqp": {"is": "routingKey", "exchange": {"name": "news"}}}},
        },
    })
}

fn pair(server: &str, address: &str) -> Result<(String, String), String> {
    Ok((server.to_owned(), address.to_owned()))
}

#[test]
fn asyncapi_2_channels_resolve_to_addresses() {
    let document = second();
    let readings = |sends| channel("line/{line}/readings", sends);
    let message = json!({"line": {"id": 7}});
    let plant = "mqtt://a.plant.example:1883";
    assert_eq!(place(&document, &readings(true), Some(&message)), pair(plant, "line/7/readings"));
    assert_eq!(place(&document, &readings(false), None), pair(plant, "line/+/readings"), "of every line");
    let other = Query {
        server: Some("plant".to_owned()),
        variables: [("site", "b"), ("port", "1884")].map(|(name, value)| (name.into(), value.into())).into(),
        ..readings(false)
    };
    assert_eq!(place(&document, &other, None), pair("mqtt://b.plant.example:1884", "line/+/readings"));
    let by_protocol = Query { protocol: Some(Protocol::Mqtt), ..channel("orders", true) };
    assert_eq!(place(&document, &by_protocol, Some(&message)), pair("mqtts://cloud.example", "orders"));
    let log = Query { server: Some("log".to_owned()), protocol: Some(Protocol::Kafka), ..channel("orders", true) };
    assert_eq!(place(&document, &log, Some(&message)), pair("kafka://log.example:9092", "orders"));
    let web = place(&document, &channel("site/{site}", true), Some(&message));
    assert_eq!(web, pair("https://web.example/v1/", "https://web.example/v1/site/b%201"));
    let by_name = Query { server: Some("web".to_owned()), ..channel("orders", true) };
    assert_eq!(described(&document, &by_name).unwrap().method.as_deref(), Some("PUT"));
}

#[test]
fn amqp_has_queues_and_exchanges() {
    let document = second();
    let found = |name, sends| {
        let found = described(&document, &channel(name, sends)).unwrap();
        assert_eq!(found.server, "amqps://queue.example/plant");
        (found.address, found.exchange)
    };
    assert_eq!(found("work", true), ("jobs".to_owned(), None));
    assert_eq!(found("work", false), ("jobs".to_owned(), None));
    assert_eq!(found("told", true), ("told".to_owned(), Some("news".to_owned())));
    assert_eq!(found("told", false), ("told".to_owned(), Some("news".to_owned())));
}

#[test]
fn asyncapi_3_operations_resolve_to_channels() {
    let document = json!({
        "asyncapi": "3.0.0",
        "servers": {
            "other": {"host": "other.example", "protocol": "nats"},
            "chat": {"host": "chat.example:8443", "pathname": "/{version}", "protocol": "wss", "variables": {"version": {"default": "v2"}}},
            "bus": {"host": "bus.example", "protocol": "nats"},
        },
        "channels": {
            "room": {"address": "/rooms/{room}", "servers": [{"$ref": "#/servers/chat"}], "parameters": {"room": {"default": "lobby"}}},
            "news": {"address": "news.{topic}", "servers": [{"$ref": "#/servers/bus"}]},
            "unknown": {"address": null},
        },
        "operations": {
            "say": {"action": "send", "channel": {"$ref": "#/channels/room"}},
            "hear": {"action": "receive", "channel": {"$ref": "#/channels/news"}},
            "lost": {"action": "send", "channel": {"$ref": "#/channels/unknown"}},
        },
    });
    let room = "wss://chat.example:8443/v2/rooms/lobby";
    assert_eq!(place(&document, &operation("say"), Some(&json!({}))), pair("wss://chat.example:8443/v2", room));
    assert_eq!(place(&document, &operation("hear"), None), pair("nats://bus.example", "news.*"));
    let error = place(&document, &operation("hear"), Some(&json!({}))).unwrap_err();
    assert!(error.contains("`{topic}`"), "{error}");
    assert!(described(&document, &operation("lost")).unwrap_err().contains("no `address`"));
}

#[test]
fn message_values_cannot_select_another_channel() {
    let document = second();
    for line in ["a/b", "+", "#", "", "\u{e000}"] {
        let message = json!({"line": {"id": line}});
        let error = place(&document, &channel("line/{line}/readings", true), Some(&message)).unwrap_err();
        assert!(error.contains("{line}"), "{line}: {error}");
    }
    for (name, value) in [("site", "c"), ("port", "1883/x"), ("port", "1@evil"), ("sight", "a")] {
        let query = Query {
            server: Some("plant".to_owned()),
            variables: [(name.to_owned(), value.to_owned())].into(),
            ..channel("orders", true)
        };
        let error = described(&document, &query).unwrap_err();
        assert!(error.contains(&format!("`{name}`")), "{error}");
    }
}

#[test]
fn missing_parts_of_a_document_are_reported() {
    let document = second();
    let by_protocol = |protocol| Query { protocol: Some(protocol), ..channel("orders", true) };
    for (query, word) in [
        (channel("order", true), "did you mean `orders`"),
        (channel("orders", false), "no `subscribe`"),
        (channel("orders", true), "must say `protocol: kafka`"),
        (by_protocol(Protocol::Nats), "they speak kafka, secure-mqtt"),
        (Query { server: Some("clod".to_owned()), ..channel("orders", true) }, "did you mean `cloud`"),
        (operation("orders"), "names a `channel`"),
    ] {
        let error = described(&document, &query).unwrap_err();
        assert!(error.contains(word), "{query:?}: {error}");
    }
    for (document, word) in [
        (json!({"asyncapi": "1.2.0"}), "neither"),
        (json!({"openapi": "3.0.0"}), "neither"),
        (json!({"asyncapi": "2.0.0"}), "no channel `orders`"),
        (json!({"asyncapi": "3.0.0"}), "names an `operation`"),
        (json!({"asyncapi": "2.0.0", "channels": {"orders": {"publish": {}}}}), "no `servers`"),
    ] {
        let error = described(&document, &channel("orders", true)).unwrap_err();
        assert!(error.contains(word), "{document}: {error}");
    }
}

#[test]
fn bindings_of_mqtt_are_read() {
    let document = json!({
        "asyncapi": "3.0.0",
        "servers": {"plant": {"host": "b:1", "protocol": "mqtt", "protocolVersion": "3.1.1", "bindings": {"mqtt": {
            "clientId": "line", "cleanSession": true, "keepAlive": 20, "lastWill": {"topic": "gone"},
        }}}},
        "channels": {"commands": {"address": "commands", "messages": {"start": {"$ref": "#/components/messages/start"}}}},
        "operations": {"start": {
            "channel": {"$ref": "#/channels/commands"}, "traits": [{"$ref": "#/components/operationTraits/lasting"}],
        }},
        "components": {
            "operationTraits": {"lasting": {"bindings": {"mqtt": {"qos": 2, "retain": true, "messageExpiryInterval": 60}}}},
            "messages": {"start": {"bindings": {"$ref": "#/components/messageBindings/json"}}},
            "messageBindings": {"json": {"mqtt": {
                "payloadFormatIndicator": 1, "contentType": "application/json", "responseTopic": "results",
            }}},
        },
    });
    let expected = Bindings {
        queue: None,
        is_mqtt_3: true,
        client_id: Some("line".to_owned()),
        clean_session: true,
        keep_alive_s: Some(20),
        qos: Some(2),
        retain: true,
        expiry_s: Some(60),
        payload_format: Some(1),
        content_type: Some("application/json".to_owned()),
        response_topic: Some("results".to_owned()),
    };
    assert_eq!(described(&document, &operation("start")).unwrap().bindings, expected);
}

#[test]
fn invalid_bindings_are_ignored() {
    let channel_with = |server: Value, operation: Value| {
        let document = json!({
            "asyncapi": "2.6.0", "servers": {"plant": {"url": "b", "protocol": "mqtt", "bindings": server}},
            "channels": {"a": {"publish": {"bindings": operation}}},
        });
        described(&document, &channel("a", true)).unwrap()
    };
    for (server, operation) in [
        (json!({"mqtt": {"keepAlive": 100_000, "clientId": ""}}), json!({"mqtt": {"qos": 3, "retain": "yes"}})),
        (json!({"$ref": "./other.yaml"}), json!({"$ref": "#/nowhere"})),
        (json!(null), json!({"amqp": {}})),
    ] {
        let found = channel_with(server, operation);
        assert_eq!(found.bindings, Bindings::default());
        assert!(!serde_json::to_string(&found).unwrap().contains("bindings"), "journals stay as they were");
    }
}

#[test]
fn kafka_topic_and_nats_queue_come_from_bindings() {
    let document = json!({
        "asyncapi": "2.6.0",
        "servers": {"log": {"url": "log:9092", "protocol": "kafka"}, "bus": {"url": "bus", "protocol": "nats"}},
        "channels": {
            "orders": {"servers": ["log"], "publish": {}, "bindings": {"kafka": {"topic": "shop.orders"}}},
            "work": {"servers": ["bus"], "subscribe": {"bindings": {"nats": {"queue": "workers"}}}},
        },
    });
    let kafka = Query { protocol: Some(Protocol::Kafka), ..channel("orders", true) };
    assert_eq!(place(&document, &kafka, Some(&json!({}))), pair("kafka://log:9092", "shop.orders"));
    let work = described(&document, &channel("work", false)).unwrap();
    assert_eq!(work.bindings, Bindings { queue: Some("workers".to_owned()), ..Bindings::default() });
}

/// A task that receives two messages of `server`, with a task for each.
fn each_message(server: &str, metadata: &str) -> String {
    format!(
        "- a:\n    call: asyncapi\n    with: {{document: {{endpoint: 'http://h/channels'}}, channel: readings, \
         server: {{name: {server}}}, subscription: {{consume: {{amount: 2}}, foreach: {{do: [{{b: {{set: {{x: 1}}}}}}]}}}}}}\n    \
         metadata: {{fleet: {{{metadata}}}}}"
    )
}

#[test]
fn jetstream_messages_are_acknowledged_before_their_tasks() {
    let steps = |metadata| {
        let run = run_tasks(&each_message("bus", metadata), &json!({}), web);
        assert_eq!(run.result(), Ok(json!([{"x": 1}, {"x": 1}])));
        let started = run.commands.iter().filter_map(|command| match command {
            Command::Start { effect: Effect::Message(request), .. } => Some((request.protocol, request.step.clone())),
            _ => None,
        });
        let step = |(protocol, step)| match step {
            MessageStep::Acknowledge { ends: false, .. } => (protocol, "acknowledge"),
            MessageStep::Acknowledge { ends: true, .. } => (protocol, "end"),
            _ => (protocol, "receive"),
        };
        started.map(step).collect::<Vec<_>>()
    };
    let expected = ["receive", "acknowledge", "receive", "acknowledge", "end"];
    assert_eq!(steps("jetstream: true"), expected.map(|step| (Protocol::JetStream, step)));
    assert_eq!(steps("jetstream: false"), ["receive", "receive", "end"].map(|step| (Protocol::Nats, step)));
}

#[test]
fn jetstream_requires_a_nats_server_and_a_new_interpreter() {
    let tasks = each_message("broker", "jetstream: true");
    let error = run_tasks(&tasks, &json!({}), web).result().unwrap_err();
    assert!(error.detail.unwrap().contains("the protocol `nats`"));
    assert_eq!(compile(&workflow(&tasks)).interpreter(), 6);
    assert_eq!(compile(&workflow(&each_message("bus", "onLost: retry"))).interpreter(), 4);
    let misplaced = workflow("- a:\n    set: {x: 1}\n    metadata: {fleet: {jetstream: true}}");
    let problems = fleet_workflow::parse(misplaced.as_bytes()).unwrap_err();
    assert!(problems[0].to_string().contains("only with `call: asyncapi`"), "{problems:?}");
}
