//! Events: listeners get each event once and in order, whichever nodes are killed.

use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, output_of, read, submit, until_state};
use crate::harness::recorder::Recorder;
use crate::harness::seed::sized;
use crate::harness::wait::until;
use crate::harness::{raw, workflows};

async fn publish(client: &FleetConnection, type_name: &str, number: usize) -> u64 {
    let id = format!("{type_name}-{number}");
    let event =
        json!({ "specversion": "1.0", "id": id, "source": "/test", "type": type_name, "data": { "number": number } });
    let request = v1::PublishEventRequest { event: event.to_string().into_bytes() };
    client.publish_event(request).await.expect("it is accepted").place
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: kills nodes"]
async fn listener_gets_each_event_once_despite_killed_nodes() {
    let mut cluster = Cluster::start("events", 3, 4).await;
    let (recorder, client) = (Recorder::start().await, cluster.client());
    let listener = submit(&client, workflows::call_for_each_event(&recorder.url(), 20)).await;
    let waiting = until_state(&client, &listener, "waiting").await;
    assert_eq!(waiting.reason, "listens for an event `reading` or `stop`");
    let (kills, events) = (sized(3, 6, 30), 8);
    for kill in 0..kills {
        for number in kill * events..(kill + 1) * events {
            let place = publish(&client, "reading", number).await;
            assert_eq!(publish(&client, "reading", number).await, place, "a repeat adds no event");
        }
        recorder.until_requested(&format!("event-{}", kill * events)).await;
        let node = cluster.index_of(&read(&client, &listener).await.expect("it exists").node);
        cluster.nodes[node].kill();
        publish(&client, "noise", kill).await;
        cluster.start_node(node);
        cluster.wait_until_serving(node).await;
    }
    publish(&client, "stop", 0).await;
    let expected: Vec<String> = (0..kills * events).map(|number| format!("event-{number}")).collect();
    assert_eq!(output_of(&client, &listener).await, json!(expected));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn emitted_event_reaches_listeners_on_all_nodes() {
    let cluster = Cluster::start("emits", 3, 1).await;
    let client = cluster.client();
    let listens = workflows::document(
        "listens",
        &json!([{ "l": { "listen": { "to": { "any": [{ "with": { "type": "news" } }], "until": "length == 3" } } } }]),
    );
    let emits = |number: u32| {
        let event = json!({ "source": "https://test.example", "type": "news", "data": number });
        workflows::document("emits", &json!([{ "e": { "emit": { "event": { "with": event } } } }]))
    };
    let mut listeners = Vec::new();
    for _ in 0..4 {
        listeners.push(submit(&client, listens.clone()).await);
    }
    for number in 0..3 {
        let emitted = submit(&client, emits(number)).await;
        assert_eq!(output_of(&client, &emitted).await["id"], json!(format!("{emitted}/do/0/e")));
    }
    for listener in &listeners {
        assert_eq!(output_of(&client, listener).await, json!([0, 1, 2]));
    }
    let late = submit(&client, listens).await;
    until_state(&client, &late, "waiting").await;
}

/// Posts events `numbers` as one batch to the HTTP port at `address`. Repeats the request until it is accepted, like a
/// producer that gets no response. Returns the place of the last event.
async fn post_batch(address: std::net::SocketAddr, numbers: std::ops::Range<usize>) -> u64 {
    let event = |number| json!({ "specversion": "1.0", "id": format!("{number}"), "source": "/http", "type": "reading", "data": { "number": number } });
    let batch = Value::from_iter(numbers.map(event)).to_string();
    let request = raw::http_request(
        "POST",
        "/events",
        &[("Content-Type", "application/cloudevents-batch+json")],
        batch.as_bytes(),
    );
    until("the batch to be accepted", JOB_BOUND, || async {
        let (status, body) = raw::http_response(&raw::tcp_at(address, &request).await?)?;
        let response: Value = serde_json::from_str(&body).map_err(|error| error.to_string())?;
        if status == 200 { response["place"].as_u64().ok_or(body) } else { Err(body) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn http_events_survive_the_death_of_the_leader() {
    let mut cluster = Cluster::start("http-events", 3, 4).await;
    let client = cluster.client();
    let (rounds, batch) = (sized(3, 6, 30), 5);
    let to = json!({ "any": [{ "with": { "type": "reading" } }], "until": format!("length == {}", rounds * batch) });
    let listens = workflows::document("listens", &json!([{ "l": { "listen": { "to": to } } }]));
    let listener = submit(&client, listens).await;
    until_state(&client, &listener, "waiting").await;
    let mut last = 0;
    for round in 0..rounds {
        let leader = cluster.leader(&[0, 1, 2]).await;
        let other = (leader + 1) % cluster.nodes.len();
        let numbers = round * batch..(round + 1) * batch;
        let place = post_batch(cluster.nodes[other].http_address(), numbers.clone()).await;
        assert_eq!(place, last + batch as u64, "a batch is stored once and completely");
        last = place;
        // Acknowledged events are on the disks of a majority.
        cluster.nodes[leader].kill();
        assert_eq!(post_batch(cluster.nodes[other].http_address(), numbers).await, place, "a repeat adds no event");
        cluster.start_node(leader);
        cluster.wait_until_serving(leader).await;
    }
    let expected: Vec<Value> = (0..rounds * batch).map(|number| json!({ "number": number })).collect();
    assert_eq!(output_of(&client, &listener).await, json!(expected));
}

/// The ids of the `reading` events that the node at `index` lists.
async fn readings(cluster: &Cluster, index: usize) -> Vec<String> {
    let request =
        v1::ListEventsRequest { types: vec!["reading".to_owned()], limit: 1_000, ..v1::ListEventsRequest::default() };
    let kept = cluster.client_of(&[index]).list_events(request).await.expect("it responds").events;
    let id = |kept: v1::KeptEvent| serde_json::from_slice::<Value>(&kept.event).ok()?["id"].as_str().map(str::to_owned);
    kept.into_iter().filter_map(id).collect()
}

/// Subscribes the site of `client` to the readings of `site` and waits until that site was reached.
async fn subscribe(client: &FleetConnection, site: &str) {
    until("the subscription", JOB_BOUND, || async {
        let request = v1::SubscribeRequest { site: site.to_owned(), types: vec!["reading".to_owned()] };
        client.subscribe(request).await.map_err(|error| error.to_string())
    })
    .await;
    until("the other site to be reached", JOB_BOUND, || async {
        let known = client.list_subscriptions(v1::ListSubscriptionsRequest {}).await;
        let known = known.map_err(|error| error.to_string())?.subscriptions;
        if known.iter().all(|one| one.read.is_some()) { Ok(()) } else { Err(format!("{known:?}")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscribed_site_gets_each_event_once_despite_a_restart() {
    let mut cluster = Cluster::start("events-of-sites", 1, 4).await;
    let plant = cluster.add_node(&["--site", "plant"]).await;
    let (first, there) = (cluster.client_of(&[0]), cluster.client_of(&[plant]));
    publish(&first, "reading", 999).await;
    // Each site subscribes to the other one, so an event could circulate forever.
    subscribe(&there, "default").await;
    subscribe(&first, "plant").await;
    let to = json!({ "any": [{ "with": { "type": "reading" } }], "until": "length == 9" });
    let listens = workflows::document("listens", &json!([{ "l": { "listen": { "to": to } } }]));
    let listener = submit(&there, listens).await;
    until_state(&there, &listener, "waiting").await;
    for number in 0..3 {
        publish(&first, "reading", number).await;
        publish(&first, "noise", number).await;
    }
    until("the first events to arrive", JOB_BOUND, || async {
        let ids = readings(&cluster, plant).await;
        if ids.len() == 3 { Ok(()) } else { Err(format!("{ids:?}")) }
    })
    .await;
    cluster.nodes[plant].kill();
    for number in 3..6 {
        publish(&first, "reading", number).await;
    }
    cluster.start_node(plant);
    cluster.wait_until_serving(plant).await;
    for number in 6..9 {
        publish(&first, "reading", number).await;
    }
    let expected: Vec<Value> = (0..9).map(|number| json!({ "number": number })).collect();
    assert_eq!(output_of(&there, &listener).await, json!(expected));
    publish(&there, "reading", 100).await;
    until("an event in the other direction", JOB_BOUND, || async {
        let ids = readings(&cluster, 0).await;
        if ids.last().is_some_and(|id| id == "reading-100") { Ok(()) } else { Err(format!("{ids:?}")) }
    })
    .await;
    assert_eq!(readings(&cluster, 0).await.len(), 11, "no event returned to its origin");
    assert_eq!(readings(&cluster, plant).await.len(), 10);
}
