//! AMQP with RabbitMQ.

use fleet_core::{Clock, JobId, SystemClock, Timestamp};
use fleet_workflow::asyncapi::Protocol;
use fleet_workflow::machine::message::MessageStep;
use serde_json::{Value, json};

use super::broker::Rabbit;
use super::{BOUND, Channel, robot};

/// The scenarios share one test, because RabbitMQ starts slowly and tests may have separate processes.
#[tokio::test]
#[ignore = "needs rabbitmq-server"]
async fn scenarios_pass_with_rabbitmq() {
    let broker = Rabbit::start();
    Box::pin(amqp_queue_redelivers_unacknowledged_messages(&broker)).await;
    Box::pin(amqp_exchange_delivers_messages_by_routing_key(&broker)).await;
    Box::pin(subscription_to_a_deleted_queue_fails(&broker)).await;
    Box::pin(cancelled_subscription_is_renewed(&broker)).await;
    Box::pin(reason_of_a_closed_connection_is_reported(&broker)).await;
}

async fn amqp_queue_redelivers_unacknowledged_messages(broker: &Rabbit) {
    let channel = Channel::new(Protocol::Amqp, broker.uri(), "redelivered");
    let (first, second) = (robot(&["*"]), robot(&["*"]));
    for number in 1..=3 {
        channel.send(&first, json!({"n": number})).await;
    }
    assert_eq!(channel.receive(&first, 2, None).await, [json!({"n": 1}), json!({"n": 2})]);
    first.end_job(JobId::from_bytes([9; 16])).await;
    let mut again = Vec::new();
    while again.len() < 3 {
        again.extend(channel.receive(&second, 3, None).await);
    }
    again.sort_by_key(|message| message["n"].as_u64());
    assert_eq!(again, [json!({"n": 1}), json!({"n": 2}), json!({"n": 3})]);
    assert!(channel.acknowledge(&second, true).await);
    let soon = Timestamp(SystemClock.now().0 + 500);
    assert_eq!(channel.receive(&second, 1, Some(soon)).await, Vec::<Value>::new());
    let nowhere = Channel { address: "fleet-test-not-there", ..channel };
    let sent = nowhere.step(&first, MessageStep::Send { payload: None.into(), headers: Vec::new().into() }).await;
    assert!(sent.expect_err("no queue").detail.expect("a detail").contains("no such queue"));
}

async fn amqp_exchange_delivers_messages_by_routing_key(broker: &Rabbit) {
    let exchange = Some("amq.topic".to_owned());
    let channel = Channel { exchange, ..Channel::new(Protocol::Amqp, broker.uri(), "plant.line") };
    let robot = robot(&["*"]);
    channel.subscribe(&robot).await;
    Channel { address: "other", ..channel.clone() }.send(&robot, json!(0)).await;
    let long = "x".repeat(200_000);
    channel.send(&robot, json!([long])).await;
    let step = MessageStep::Receive { subscription: "/do/0/call".to_owned(), count_max: 1, until_ms: None };
    let received = channel.step(&robot, step).await.expect("a message");
    let id = format!("{}/do/0/call/messages/1", JobId::from_bytes([9; 16]));
    assert_eq!(received, json!([{"payload": [long], "headers": {"line": "7", "Idempotency-Key": id}}]));
    assert!(channel.acknowledge(&robot, true).await);
}

async fn subscription_to_a_deleted_queue_fails(broker: &Rabbit) {
    let channel = Channel::new(Protocol::Amqp, broker.uri(), "deleted");
    let robot = robot(&["*"]);
    channel.subscribe(&robot).await;
    broker.control(&["delete_queue", "deleted"]).await;
    let step = MessageStep::Receive { subscription: "/do/0/call".to_owned(), count_max: 1, until_ms: None };
    let detail = channel.step(&robot, step).await.expect_err("there is no queue").detail.expect("a detail");
    assert!(detail.contains("404 NOT_FOUND - no queue 'deleted'"), "{detail}");
}

async fn cancelled_subscription_is_renewed(broker: &Rabbit) {
    let channel = Channel::new(Protocol::Amqp, broker.uri(), "moved");
    let robot = robot(&["*"]);
    channel.subscribe(&robot).await;
    broker.control(&["delete_queue", "moved"]).await;
    broker.control(&["import_definitions", "moved"]).await;
    let step = MessageStep::Send { payload: Some(json!("after the move")).into(), headers: Vec::new().into() };
    let sent = async {
        // The broker creates the queue some time after the command has ended.
        while channel.step(&robot, step.clone()).await.is_err() {}
    };
    tokio::time::timeout(BOUND, sent).await.expect("the queue exists again");
    assert_eq!(channel.receive(&robot, 1, None).await, [json!("after the move")]);
    assert!(channel.acknowledge(&robot, true).await);
}

async fn reason_of_a_closed_connection_is_reported(broker: &Rabbit) {
    let channel = Channel::new(Protocol::Amqp, format!("{}/nowhere", broker.uri()), "a");
    let robot = robot(&["*"]);
    let sent = channel.step(&robot, MessageStep::Send { payload: None.into(), headers: Vec::new().into() });
    let detail = sent.await.expect_err("there is no such host").detail.expect("a detail");
    assert!(detail.contains("closed the connection: 530 NOT_ALLOWED - vhost nowhere not found"), "{detail}");
}
