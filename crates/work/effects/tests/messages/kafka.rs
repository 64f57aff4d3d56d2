//! Kafka, with the test cluster of its client library.

use fleet_core::JobId;
use fleet_workflow::asyncapi::Protocol;
use fleet_workflow::machine::message::MessageStep;
use rdkafka::mocking::MockCluster;
use rdkafka::producer::DefaultProducerContext;
use serde_json::json;

use super::{Channel, both_ways, robot};
use crate::closed_port::ClosedPort;

type Cluster = MockCluster<'static, DefaultProducerContext>;

/// A cluster with the topic `readings`, and a channel to it.
fn cluster(partitions: i32) -> (Cluster, Channel) {
    let cluster = Cluster::new(1).expect("a cluster");
    cluster.create_topic("readings", partitions, 1).expect("a topic");
    let channel = Channel::new(Protocol::Kafka, format!("kafka://{}", cluster.bootstrap_servers()), "readings");
    (cluster, channel)
}

#[tokio::test]
async fn kafka_redelivers_only_unacknowledged_messages() {
    let (_cluster, channel) = cluster(1);
    let first = robot(&["127.0.0.1"]);
    channel.send(&first, json!("before the subscription")).await;
    channel.subscribe(&first).await;
    for number in 1..=3 {
        channel.send(&first, json!({"n": number})).await;
    }
    // The cluster decides how many messages arrive together.
    assert_eq!(channel.receive(&first, 2, None).await[0], json!({"n": 1}));
    // The first robot is lost before it acknowledges, and another one continues from the offset in the cluster.
    let second = robot(&["127.0.0.1"]);
    let mut again = Vec::new();
    while again.len() < 3 {
        again.extend(channel.receive(&second, 3, None).await);
    }
    assert_eq!(again, [json!({"n": 1}), json!({"n": 2}), json!({"n": 3})]);
    assert!(channel.acknowledge(&second, false).await);
    second.end_job(JobId::from_bytes([9; 16])).await;
    channel.send(&second, json!("too large".repeat(85_000))).await;
    channel.send(&second, json!({"n": 4})).await;
    let third = robot(&["127.0.0.1"]);
    let mut later = Vec::new();
    while later.len() < 2 {
        later.extend(channel.receive(&third, 9, None).await);
    }
    assert_eq!(later, [json!(null), json!({"n": 4})], "a message that is too large arrives without its payload");
    assert!(channel.acknowledge(&third, true).await);
    // The subscription has ended, so the next message is not received.
    channel.send(&third, json!({"n": 5})).await;
    channel.subscribe(&third).await;
    channel.send(&third, json!({"n": 6})).await;
    assert_eq!(channel.receive(&third, 9, None).await, [json!({"n": 6})]);
}

#[tokio::test]
async fn kafka_messages_with_one_key_stay_in_order() {
    let (_cluster, channel) = cluster(4);
    let robot = robot(&["*"]);
    channel.subscribe(&robot).await;
    for number in 1..=5 {
        let headers = vec![("partitionkey".to_owned(), "line 7".to_owned()), ("unit".to_owned(), "°C".to_owned())];
        let step = MessageStep::Send { payload: Some(json!(number)).into(), headers: headers.into() };
        assert_eq!(channel.step(&robot, step).await, Ok(json!(null)));
    }
    let mut received = Vec::new();
    while received.len() < 5 {
        let step = MessageStep::Receive { subscription: "/do/0/call".to_owned(), count_max: 5, until_ms: None };
        received.extend(channel.step(&robot, step).await.expect("messages").as_array().expect("an array").clone());
    }
    let id = format!("{}/do/0/call/messages/1", JobId::from_bytes([9; 16]));
    let headers = json!({"unit": "°C", "Idempotency-Key": id, "partitionkey": "line 7"});
    let expected: Vec<_> = (1..=5).map(|number| json!({"payload": number, "headers": headers})).collect();
    assert_eq!(received, expected);
}

#[tokio::test]
async fn kafka_cluster_with_a_forbidden_broker_is_rejected() {
    let (_cluster, channel) = cluster(1);
    let elsewhere = Channel { server: channel.server.replace("127.0.0.1", "localhost"), ..channel };
    for step in both_ways() {
        let error = elsewhere.step(&robot(&["localhost"]), step).await.expect_err("refused");
        let detail = error.detail.expect("a detail");
        assert!(detail.contains("a broker at 127.0.0.1") && detail.contains("robot.allow.http"), "{detail}");
    }
}

#[tokio::test]
async fn error_of_an_unreachable_kafka_cluster_has_its_reason() {
    let closed = ClosedPort::new();
    let channel = Channel::new(Protocol::Kafka, format!("kafka://{}", closed.address()), "readings");
    for step in both_ways() {
        let error = channel.step(&robot(&["*"]), step).await.expect_err("the port is closed");
        let detail = error.detail.expect("a detail");
        assert!(detail.contains("refused"), "{detail}");
    }
}
