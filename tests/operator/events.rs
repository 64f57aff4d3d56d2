//! Events published by type, from a file and over HTTP; they reach listening jobs or are refused with a reason.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::tool::{Operator, keys, send, text, until_api};
use crate::harness::wait::until;
use crate::harness::{raw, workflows};
use crate::operator::jobs::until_state;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn published_events_complete_a_listening_job() {
    let cluster = Cluster::start("op-events", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let all = json!({ "all": [{ "with": { "type": "paid" } }, { "with": { "type": "sent" } }] });
    let workflow = workflows::document("orders", &json!([{ "both": { "listen": { "to": all, "read": "envelope" } } }]));
    let job = operator.submit(&workflow).await;
    let waiting = until_state(&operator, &job, &["waiting"]).await;
    assert_eq!(waiting["reason"], json!("listens for an event `paid` or `sent`"));
    assert_eq!(waiting["tasks"][0]["state"], json!("waiting"));

    let paid = operator.json(&["event", "publish", "paid", "--data", "{\"order\": 7}", "--source", "/shop"]).await;
    assert_eq!(keys(&paid), "id source type place");
    let again = ["event", "publish", "paid", "--source", "/shop", "--id", &text(&paid["id"])];
    assert_eq!(operator.json(&again).await["place"], paid["place"], "a repeat adds no event");
    let file = br#"{"type": "sent", "id": "1", "source": "/shop", "data": [1]}"#;
    let sent = operator.run_with(&["event", "publish", "-", "-o", "json"], file).await.json(0);
    assert_eq!((&sent["id"], &sent["type"]), (&json!("1"), &json!("sent")));

    let done = until_state(&operator, &job, &["completed"]).await;
    let received = |index: usize| (done["output"][index]["source"].clone(), done["output"][index]["data"].clone());
    assert_eq!((received(0), received(1)), ((json!("/shop"), json!({ "order": 7 })), (json!("/shop"), json!([1]))));

    for (arguments, part) in [
        (vec!["event", "publish", "a", "--source", "not a uri"], "`source` is not a URI"),
        (vec!["event", "publish", "a", "--data", "{"], "not JSON"),
        (vec!["event", "publish", ""], "`type` is empty"),
    ] {
        let output = operator.run(&arguments).await;
        assert_eq!(output.code, Some(2), "{output:?}");
        assert!(output.stderr.contains(part), "{part} is missing in {output:?}");
    }
}

/// Time limit for an expected state.
const BOUND: Duration = Duration::from_secs(60);

/// Status and JSON body of a response over HTTP.
fn json_response(response: Result<(u16, String), String>) -> (u16, Value) {
    let (status, body) = response.expect("it responds");
    (status, serde_json::from_str(&body).unwrap_or_else(|error| panic!("{error} in {body}")))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn http_events_are_accepted_in_each_format() {
    let cluster = Cluster::start("op-http-events", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let to = json!({ "any": [{ "with": { "type": "read" } }], "until": "length == 4" });
    let job = operator.submit(&workflows::document("reads", &json!([{ "l": { "listen": { "to": to } } }]))).await;
    until_state(&operator, &job, &["waiting"]).await;

    let post = async |headers: &[(&str, &str)], body: &[u8]| {
        let address = SocketAddr::from(([127, 0, 0, 1], cluster.nodes[0].http_port));
        let sent = raw::http_request("POST", "/events", headers, body);
        json_response(raw::tcp_at(address, &sent).await.and_then(|bytes| raw::http_response(&bytes)))
    };
    let event = |id: &str| json!({ "specversion": "1.0", "id": id, "source": "/m", "type": "read", "data": id });
    let structured = [("Content-Type", "application/cloudevents+json")];
    let first = post(&structured, event("1").to_string().as_bytes()).await;
    assert_eq!(first, (200, json!({ "events": 1, "place": 1 })));
    assert_eq!(post(&structured, event("1").to_string().as_bytes()).await, first, "a repeat adds no event");
    let attributes = [("ce-specversion", "1.0"), ("ce-id", "2"), ("ce-source", "/m"), ("ce-type", "read")];
    let binary = [attributes.as_slice(), &[("Content-Type", "text/plain")]].concat();
    assert_eq!(post(&binary, b"2").await.1["place"], json!(2));
    let batch = [("Content-Type", "application/cloudevents-batch+json")];
    let half_good = json!([event("3"), { "id": "4" }]).to_string();
    let (status, refusal) = post(&batch, half_good.as_bytes()).await;
    assert_eq!((status, keys(&refusal)), (400, "error nextStep".to_owned()), "{refusal}");
    let both = json!([event("4"), event("5")]).to_string();
    assert_eq!(post(&batch, both.as_bytes()).await, (200, json!({ "events": 2, "place": 4 })));

    let done = until_state(&operator, &job, &["completed"]).await;
    assert_eq!(done["output"], json!(["1", "2", "4", "5"]), "the refused batch was not stored");
    let page = [structured.as_slice(), &[("Origin", "http://evil.example")]].concat();
    assert_eq!(post(&page, event("6").to_string().as_bytes()).await.0, 403, "web pages may not publish events");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn job_events_are_listed_and_reach_listeners() {
    let cluster = Cluster::start("op-lifecycle", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let run = async || operator.run_with(&["submit", "-", "--wait"], &workflows::set_only()).await.code;
    assert_eq!(run().await, Some(0));
    let none = operator.json(&["event", "list", "--jobs"]).await;
    assert_eq!(
        (keys(&none), &none["events"]),
        ("events next".to_owned(), &json!([])),
        "there are no job events without a listener"
    );

    let with = json!({ "type": "io.serverlessworkflow.workflow.completed.v1" });
    let hears = json!([{ "l": { "listen": { "to": { "one": { "with": with } } } } }]);
    let listener = operator.submit(&workflows::document("hears", &hears)).await;
    until_state(&operator, &listener, &["waiting"]).await;
    let job = operator.submit(&workflows::set_only()).await;
    let received = until_state(&operator, &listener, &["completed"]).await;
    assert_eq!(received["output"][0]["name"], json!(format!("set-only-{job}.test")));

    let list = operator.json(&["event", "list", "--jobs", "--after", &none["next"].to_string()]).await;
    assert_eq!(keys(&list["events"][0]), "place at site event origin");
    let types = |about: &str| -> Vec<String> {
        let events = list["events"].as_array().expect("events are a list").iter().map(|kept| &kept["event"]);
        events.filter(|event| event["subject"] == about).map(|event| text(&event["type"])).collect()
    };
    let of = |word: &str| format!("io.serverlessworkflow.workflow.{word}.v1");
    assert_eq!(types(&job), [of("started"), of("completed")]);
    assert_eq!(types(&listener), [of("started"), of("completed")]);
    let table = operator.run(&["event", "list", "--type", &of("started"), "--limit", "1"]).await;
    assert!(table.code == Some(0) && table.stdout.contains("FROM SITE"), "{table:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn task_events_of_all_robots_are_listed() {
    let cluster = Cluster::start("op-task-events", 3, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let with = json!({ "type": "io.serverlessworkflow.task.faulted.v1" });
    let hears = json!([{ "l": { "listen": { "to": { "one": { "with": with } }, "read": "envelope" } } }]);
    let listener = operator.submit(&workflows::document("hears", &hears)).await;
    until_state(&operator, &listener, &["waiting"]).await;

    // A robot checks now and then whether there are listeners. The first task gives it time for that.
    let error = json!({ "type": "https://a.example/broken", "status": 500, "title": "broken" });
    let fails = json!([{ "w": { "wait": { "seconds": 1 } } }, { "r": { "raise": { "error": error } } }]);
    let mut jobs = Vec::new();
    for _ in 0..6 {
        jobs.push(operator.submit(&workflows::document("fails", &fails)).await);
    }
    let received = until_state(&operator, &listener, &["completed"]).await;
    let event = &received["output"][0];
    assert!(jobs.iter().any(|job| event["subject"] == json!(job)), "{event}");
    assert_eq!((&event["data"]["task"], &event["data"]["error"]["title"]), (&json!("/do/1/r"), &json!("broken")));

    let listed = operator.run(&["event", "list", "--tasks"]).await;
    assert!(listed.stderr.contains("task events can be missing"), "{listed:?}");
    let port = cluster.nodes[0].http_port;
    until_api(port).await;
    for (query, has_warning) in
        [("", true), ("?type=io.serverlessworkflow.task.retried.v1", true), ("?type=paid", false)]
    {
        let (status, page) = send(port, "GET", &format!("/api/v1/events{query}"), &[], "").await;
        assert_eq!((status, page.get("warnings").is_some()), (200, has_warning), "{query}: {page}");
    }

    let ends = [("/do/0/w", "completed"), ("/do/1/r", "created"), ("/do/1/r", "started"), ("/do/1/r", "faulted")];
    let ends = ends.map(|(task, word)| format!("{task} io.serverlessworkflow.task.{word}.v1"));
    for job in &jobs {
        until("the last events of each task", BOUND, async || {
            let list = operator.json(&["event", "list", "--tasks", "--limit", "1000"]).await;
            let events = list["events"].as_array().expect("events are a list").iter().map(|kept| &kept["event"]);
            let of_job = events.filter(|event| event["subject"] == json!(job));
            let types: Vec<String> =
                of_job.map(|event| format!("{} {}", text(&event["data"]["task"]), text(&event["type"]))).collect();
            types.ends_with(&ends).then_some(()).ok_or_else(|| types.join("\n"))
        })
        .await;
    }
}
