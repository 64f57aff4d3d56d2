//! MQTT with Mosquitto (version 5) and RabbitMQ (version 3.1.1).

use std::time::Duration;

use fleet_core::JobId;
use fleet_workflow::asyncapi::{Bindings, Protocol};
use fleet_workflow::machine::message::MessageStep;
use serde_json::{Value, json};

use super::broker::{Broker, Rabbit};
use super::{Channel, robot};

#[tokio::test]
#[ignore = "needs mosquitto"]
async fn mqtt_redelivers_only_unacknowledged_messages() {
    let broker = Broker::mqtt(None, "");
    let channel = Channel::new(Protocol::Mqtt, broker.uri("mqtt"), "plant/readings");
    let first = robot(&["127.0.0.1"]);
    channel.subscribe(&first).await;
    for number in 1..=3 {
        channel.send(&first, json!({"n": number})).await;
    }
    assert_eq!(channel.receive(&first, 2, None).await, [json!({"n": 1}), json!({"n": 2})]);
    // The first robot is lost before it acknowledges, and another one takes over the session.
    let second = robot(&["127.0.0.1"]);
    assert_eq!(channel.receive(&second, 3, None).await, [json!({"n": 1}), json!({"n": 2}), json!({"n": 3})]);
    assert!(channel.acknowledge(&second, false).await);
    assert!(!channel.acknowledge(&robot(&["127.0.0.1"]), false).await, "this robot has no open subscription");
    // The broker stores messages while no client is connected.
    second.end_job(JobId::from_bytes([9; 16])).await;
    channel.send(&second, json!({"n": 4})).await;
    assert_eq!(channel.receive(&robot(&["127.0.0.1"]), 9, None).await, [json!({"n": 4})]);
}

#[tokio::test]
#[ignore = "needs mosquitto"]
async fn ended_mqtt_subscription_receives_no_old_messages() {
    let broker = Broker::mqtt(None, "");
    let channel = Channel::new(Protocol::Mqtt, broker.uri("mqtt"), "plant/readings");
    let robot = robot(&["*"]);
    channel.subscribe(&robot).await;
    channel.send(&robot, json!("one")).await;
    assert_eq!(channel.receive(&robot, 1, None).await, [json!("one")]);
    assert!(channel.acknowledge(&robot, true).await);
    channel.send(&robot, json!("two")).await;
    channel.subscribe(&robot).await;
    channel.send(&robot, json!("three")).await;
    assert_eq!(channel.receive(&robot, 9, None).await, [json!("three")]);
}

/// A step that sends a message without headers.
fn plain(payload: Value) -> MessageStep {
    MessageStep::Send { payload: Some(payload).into(), headers: Vec::new().into() }
}

#[tokio::test]
#[ignore = "needs mosquitto"]
async fn mqtt_stream_outlives_its_keep_alive() {
    let broker = Broker::mqtt(None, "");
    // The broker closes a connection that is silent for 3 s. Nothing else is sent for messages with QoS 0, and the
    // messages that arrive while the client is not connected are lost.
    let bindings = Bindings { keep_alive_s: Some(2), qos: Some(0), clean_session: true, ..Bindings::default() };
    let channel = Channel { bindings, ..Channel::new(Protocol::Mqtt, broker.uri("mqtt"), "plant/readings") };
    let (robot, plant) = (robot(&["*"]), super::robot(&["*"]));
    channel.subscribe(&robot).await;
    let stream = async {
        let mut pace = tokio::time::interval(Duration::from_millis(50));
        for number in 0..160 {
            pace.tick().await;
            channel.send(&plant, json!(number)).await;
        }
    };
    let received = async {
        let mut received = Vec::new();
        while received.len() < 160 {
            received.extend(channel.receive(&robot, 100, None).await);
        }
        received
    };
    let ((), received) = tokio::join!(stream, received);
    assert_eq!(received, (0..160).map(|number| json!(number)).collect::<Vec<_>>());
}

#[tokio::test]
#[ignore = "needs mosquitto"]
async fn new_subscriber_receives_the_retained_message() {
    let broker = Broker::mqtt(None, "");
    for qos in 0..=2 {
        let address = ["state/0", "state/1", "state/2"][usize::from(qos)];
        let bindings = Bindings { retain: true, qos: Some(qos), ..Bindings::default() };
        let channel = Channel { bindings, ..Channel::new(Protocol::Mqtt, broker.uri("mqtt"), address) };
        let robot = robot(&["*"]);
        channel.send(&robot, json!({"qos": qos})).await;
        assert_eq!(channel.receive(&robot, 1, None).await, [json!({"qos": qos})]);
        assert!(channel.acknowledge(&robot, true).await);
    }
}

#[tokio::test]
#[ignore = "needs mosquitto"]
async fn client_id_begins_with_that_of_the_document() {
    let broker = Broker::mqtt(None, "clientid_prefixes plant-");
    let robot = robot(&["*"]);
    let channel = Channel::new(Protocol::Mqtt, broker.uri("mqtt"), "a");
    assert!(channel.step(&robot, plain(json!(1))).await.is_err(), "the broker accepts only some ids");
    let bindings = Bindings { client_id: Some("plant".to_owned()), ..Bindings::default() };
    let channel = Channel { bindings, ..channel };
    channel.subscribe(&robot).await;
    channel.send(&robot, json!(1)).await;
    assert_eq!(channel.receive(&robot, 1, None).await, [json!(1)]);
}

#[tokio::test]
#[ignore = "needs rabbitmq-server"]
async fn broker_without_mqtt_5_is_used_with_version_3() {
    let broker = Rabbit::start();
    for is_mqtt_3 in [false, true] {
        let bindings = Bindings { is_mqtt_3, ..Bindings::default() };
        let address = if is_mqtt_3 { "plant/old" } else { "plant/either" };
        let channel = Channel { bindings, ..Channel::new(Protocol::Mqtt, broker.mqtt_uri(), address) };
        let (first, second) = (robot(&["*"]), robot(&["*"]));
        channel.subscribe(&first).await;
        for number in 1..=3 {
            assert_eq!(channel.step(&first, plain(json!(number))).await, Ok(Value::Null));
        }
        assert_eq!(channel.receive(&first, 2, None).await, [json!(1), json!(2)]);
        first.end_job(JobId::from_bytes([9; 16])).await;
        let mut again = Vec::new();
        while again.len() < 3 {
            again.extend(channel.receive(&second, 3, None).await);
        }
        assert_eq!(again, [json!(1), json!(2), json!(3)], "the session has stored them");
        assert!(channel.acknowledge(&second, true).await);
        assert_eq!(channel.step(&second, plain(json!(4))).await, Ok(Value::Null));
        channel.subscribe(&second).await;
        assert_eq!(channel.step(&second, plain(json!(5))).await, Ok(Value::Null));
        assert_eq!(channel.receive(&second, 9, None).await, [json!(5)], "the session was deleted");
        assert!(channel.acknowledge(&second, true).await);
        let headers = vec![("a".to_owned(), "b".to_owned())].into();
        let sent = channel.step(&second, MessageStep::Send { payload: None.into(), headers }).await;
        assert!(sent.expect_err("no headers").detail.expect("a detail").contains("3.1.1"));
    }
}
