//! Triggers on real nodes: the examples of the manual, all kinds of authentication, a killed leader, and files.

use std::io::Write;
use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, output_of};
use crate::harness::raw;
use crate::harness::seed::sized;
use crate::harness::tool::Operator;
use crate::harness::wait::until;

const BODY: &str = r#"{"order": 7}"#;
/// HMAC-SHA-256 of `BODY` with the key `s3cret`.
const SIGNATURE: &str = "sha256=3621394c8fa386d4fbbc2f4301466932d256cbc04c0fb266f81f367270a77b4e";
/// A JSON Web Token for the audience `fleet`, signed with the same key.
const TOKEN: &str =
    "Bearer eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJhdWQiOiJmbGVldCJ9.RnZwM0HKOObw2vMNeX9UKivTPRNMbuElzHSvuZBsVaM";

/// Starts a site that accepts triggers, and an operator at its first node.
async fn start(name: &str, nodes: usize) -> (Cluster, Operator) {
    let cluster = Cluster::start(name, nodes, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&["trigger", "create", "first", "--webhook", "--auth", "none"]).await;
    operator.must(&["trigger", "delete", "first"]).await;
    (cluster, operator)
}

/// A response: status, headers and JSON.
#[derive(Debug)]
struct Response {
    status: u16,
    head: String,
    body: Value,
}

impl Response {
    /// The id of the started job.
    fn job(&self) -> String {
        self.body["jobId"].as_str().unwrap_or_else(|| panic!("no job: {self:?}")).to_owned()
    }
}

/// Sends a request to a plain HTTP port. `target` is the method and the path.
async fn request(address: SocketAddr, target: &str, headers: &[(&str, &str)], body: &str) -> Result<Response, String> {
    let mut text = format!("{target} HTTP/1.1\r\nConnection: close\r\nContent-Length: {}\r\n", body.len());
    if !headers.iter().any(|(name, _)| *name == "Host") {
        text.push_str("Host: localhost\r\n");
    }
    for (name, value) in headers {
        text.push_str(&format!("{name}: {value}\r\n"));
    }
    let received = raw::tcp_at(address, format!("{text}\r\n{body}").as_bytes()).await?;
    let received = String::from_utf8_lossy(&received).into_owned();
    let (head, body) = received.split_once("\r\n\r\n").ok_or_else(|| format!("no response: {received}"))?;
    let status = raw::http_status(head).ok_or_else(|| head.to_owned())?;
    let body = serde_json::from_str(body).map_err(|error| format!("{error}: {body}"))?;
    Ok(Response { status, head: head.to_ascii_lowercase(), body })
}

/// Posts `BODY` to a webhook of the first node.
async fn post(cluster: &Cluster, name: &str, headers: &[(&str, &str)]) -> Response {
    let target = format!("POST /hooks/{name}");
    request(cluster.nodes[0].http_address(), &target, headers, BODY).await.expect("the node responds")
}

/// The jobs that the schedule of a trigger has started, oldest first, once there are `count`.
async fn jobs_of(operator: &Operator, name: &str, count: usize) -> Vec<String> {
    until(&format!("{count} jobs of trigger {name}"), JOB_BOUND, || async {
        let schedule = operator.json(&["schedule", "get", name]).await;
        let recent = schedule["recent"].as_array().into_iter().flatten();
        let mut jobs: Vec<String> = recent.filter_map(|one| one["jobId"].as_str().map(str::to_owned)).collect();
        jobs.reverse();
        if jobs.len() == count { Ok(jobs) } else { Err(format!("{schedule}")) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn examples_of_the_manual_start_jobs() {
    let (cluster, operator) = start("triggers", 1).await;
    let key = cluster.root().join("key.txt");
    std::fs::write(&key, "s3cret\n").expect("the directory is writable");
    let secret = format!("@{}", key.display());
    let file = "docs/examples/trigger-webhook.yaml";
    let create =
        ["trigger", "create", "orders", "--webhook", "--auth", "header", "--secret", &secret, "--workflow", file];
    let url = format!("http://127.0.0.1:{}/hooks/orders", cluster.nodes[0].http_port);
    assert_eq!(operator.must(&create).await.trim(), url);
    // The content type that `curl -d` sends.
    let headers = [("X-API-Key", "s3cret"), ("Content-Type", "application/x-www-form-urlencoded")];
    let accepted = post(&cluster, "orders", &headers).await;
    assert_eq!(accepted.status, 202, "{accepted:?}");
    assert_eq!(output_of(&cluster.client(), accepted.job()).await, json!({ "accepted": 7 }));

    let file = "docs/examples/trigger-answer.yaml";
    let create = ["trigger", "create", "price", "--webhook", "--auth", "none", "--method", "GET", "--wait"];
    operator.must(&[create.as_slice(), &["--workflow", file]].concat()).await;
    let answer = request(cluster.nodes[0].http_address(), "GET /hooks/price?pieces=3", &[], "").await;
    let answer = answer.expect("the node responds");
    assert_eq!((answer.status, answer.body), (200, json!({ "price": 15 })));

    let directory = cluster.root().join("in");
    let (path, file) = (directory.display().to_string(), "docs/examples/trigger-files.yaml");
    let create = ["trigger", "create", "inbox", "--files", &path, "--pattern", "*.csv", "--stable", "4s"];
    operator.must(&[create.as_slice(), &["--workflow", file]].concat()).await;
    until("the missing directory to be reported", JOB_BOUND, || async {
        let error = operator.json(&["trigger", "get", "inbox"]).await["error"].to_string();
        if error.contains("cannot read") { Ok(()) } else { Err(error) }
    })
    .await;
    std::fs::create_dir(&directory).expect("it is created");
    let mut slow = std::fs::File::create(directory.join("a.csv")).expect("it is created");
    for _ in 0..10 {
        slow.write_all(b"1234567890\n").expect("it is written");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    drop(slow);
    let job = jobs_of(&operator, "inbox", 1).await.remove(0);
    assert_eq!(output_of(&cluster.client(), &job).await, json!({ "name": "a.csv", "bytes": 110 }));
    let trigger = operator.json(&["trigger", "get", "inbox"]).await;
    assert_eq!((&trigger["fired"], &trigger["error"]), (&json!(1), &Value::Null));
    assert!(cluster.nodes.iter().any(|node| node.log().contains("a file trigger has a problem")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_job_reads_the_content_that_its_file_had() {
    let (cluster, operator) = start("trigger-copies", 3).await;
    let directory = cluster.root().join("in");
    let workflow = cluster.root().join("read.json");
    let read = json!({"command": r#"cat "$1""#, "arguments": ["${ $workflow.input[0].data.copyPath }"]});
    let change = json!({"run": {"shell": {"command": "echo changed >>log"}}});
    let tasks = json!([{"one": change}, {"two": change}, {"three": change}, {"read": {"run": {"shell": read}}}]);
    std::fs::write(&workflow, crate::harness::workflows::document("read", &tasks)).unwrap();
    std::fs::create_dir(&directory).unwrap();
    let [path, workflow] = [&directory, &workflow].map(|path| path.display().to_string());
    operator.must(&["trigger", "create", "inbox", "--files", &path, "--stable", "1s", "--workflow", &workflow]).await;
    operator.must(&["schedule", "pause", "inbox"]).await;

    for (count, day) in [(1, "Monday "), (2, "Tuesday ")] {
        std::fs::write(directory.join("orders.csv"), day).unwrap();
        until("the file to be reported", JOB_BOUND, || async {
            let trigger = operator.json(&["trigger", "get", "inbox"]).await;
            if trigger["fired"] == count { Ok(()) } else { Err(trigger.to_string()) }
        })
        .await;
    }
    operator.must(&["schedule", "resume", "inbox"]).await;

    let jobs = jobs_of(&operator, "inbox", 2).await;
    assert_eq!(output_of(&cluster.client(), &jobs[0]).await, "Monday ");
    assert_eq!(output_of(&cluster.client(), &jobs[1]).await, "Tuesday ");
    let retried = operator.json(&["job", "retry", &jobs[0], "--from-beginning", "--again", "--yes"]).await;
    assert_eq!(output_of(&cluster.client(), retried["jobId"].as_str().unwrap()).await, "Monday ");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn callers_must_identify_themselves() {
    let (cluster, operator) = start("trigger-callers", 1).await;
    let basic = "Basic YW5uOnMzY3JldA==";
    for (auth, secret, header, value) in [
        ("none", "", "X-Nothing", "1"),
        ("basic", "ann:s3cret", "Authorization", basic),
        ("header", "s3cret", "X-API-Key", "s3cret"),
        ("hmac", "s3cret", "X-Hub-Signature-256", SIGNATURE),
        ("jwt", "s3cret", "Authorization", TOKEN),
    ] {
        let create = ["trigger", "create", auth, "--webhook", "--auth", auth, "--secret", secret];
        operator.must(&create).await;
        let good = post(&cluster, auth, &[(header, value)]).await;
        assert_eq!((good.status, &good.body["jobId"]), (202, &Value::Null), "{auth}: {good:?}");
        let shown = operator.json(&["trigger", "get", auth]).await.to_string();
        assert!(!shown.contains("s3cret"), "{shown}");
        if auth != "none" {
            let wrong = format!("{value}x");
            let bad = post(&cluster, auth, &[(header, wrong.as_str())]).await;
            assert_eq!(bad.status, 401, "{auth}: {bad:?}");
            assert_eq!(post(&cluster, auth, &[]).await.status, 401, "{auth}");
        }
    }
    for (header, value) in [("Origin", "http://localhost"), ("Host", "fleet.example.com"), ("X-Forwarded-For", "::1")] {
        assert_eq!(post(&cluster, "none", &[(header, value)]).await.status, 403, "{header}");
    }
    let get = request(cluster.nodes[0].http_address(), "GET /hooks/none", &[], "").await.expect("the node responds");
    assert!(get.status == 405 && get.head.contains("\r\nallow: post"), "{get:?}");
    let unknown = post(&cluster, "unknown", &[]).await;
    operator.must(&["trigger", "disable", "none"]).await;
    let disabled = post(&cluster, "none", &[]).await;
    assert_eq!((unknown.status, disabled.status), (404, 404));
    assert_eq!(unknown.body, disabled.body, "a caller cannot find out the names of triggers");
    operator.must(&["trigger", "enable", "none"]).await;
    assert_eq!(post(&cluster, "none", &[]).await.status, 202);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn excess_requests_are_refused_and_accepted_ones_have_jobs() {
    let (cluster, operator) = start("trigger-excess", 1).await;
    let file = "docs/examples/trigger-webhook.yaml";
    let create = ["trigger", "create", "orders", "--webhook", "--auth", "none", "--cooldown", "1h"];
    operator.must(&[create.as_slice(), &["--workflow", file]].concat()).await;
    operator.must(&[create.as_slice(), &["--workflow", file]].concat()).await;
    let other = [create.as_slice(), &["--workflow", "docs/examples/trigger-files.yaml"]].concat();
    assert!(operator.try_run(&other).await.is_err(), "the trigger would keep its workflow without a message");
    let first = post(&cluster, "orders", &[("X-GitHub-Delivery", "1")]).await;
    let excess = post(&cluster, "orders", &[("X-GitHub-Delivery", "2")]).await;
    assert!(excess.status == 429 && excess.head.contains("\r\nretry-after: 3"), "{excess:?}");
    let repeated = post(&cluster, "orders", &[("X-GitHub-Delivery", "1")]).await;
    assert_eq!((repeated.status, repeated.job()), (202, first.job()));
    operator.must(&["trigger", "set", "orders", "--cooldown", "0s"]).await;
    let later = post(&cluster, "orders", &[("X-GitHub-Delivery", "2")]).await;
    assert_eq!(jobs_of(&operator, "orders", 2).await, [first.job(), later.job()]);
    operator.must(&["schedule", "pause", "orders"]).await;
    let waiting = post(&cluster, "orders", &[]).await;
    let shown = operator.json(&["trigger", "get", "orders"]).await;
    assert_eq!(
        json!([waiting.status, shown["waiting"], shown["waitingReason"]]),
        json!([202, 1, "the schedule is paused"])
    );
    operator.must(&["schedule", "resume", "orders"]).await;
    assert_eq!(jobs_of(&operator, "orders", 3).await[2], waiting.job());

    operator.must(&["schedule", "pause", "orders"]).await;
    post(&cluster, "orders", &[]).await;
    let refusal = operator.try_run(&["trigger", "delete", "orders"]).await.expect_err("a start waits");
    assert!(refusal.contains("`--discard 1`"), "{refusal}");
    operator.must(&["trigger", "delete", "orders", "--discard", "1"]).await;
    assert!(operator.try_run(&["schedule", "get", "orders"]).await.is_err(), "its schedule is deleted too");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn accepted_webhooks_survive_the_death_of_the_leader() {
    let (mut cluster, operator) = start("trigger-leader", 3).await;
    let file = "docs/examples/trigger-webhook.yaml";
    operator.must(&["trigger", "create", "orders", "--webhook", "--auth", "none", "--workflow", file]).await;
    let mut jobs = Vec::new();
    for round in 0..sized(2, 5, 20) {
        let leader = cluster.leader(&[0, 1, 2]).await;
        let other = cluster.nodes[(leader + 1) % 3].http_address();
        let id = format!("delivery-{round}");
        // A sender repeats its request until it is accepted.
        let deliver = || async {
            let response = request(other, "POST /hooks/orders", &[("Webhook-Id", id.as_str())], BODY).await?;
            if response.status == 202 { Ok(response.job()) } else { Err(format!("{response:?}")) }
        };
        let job = until("the delivery", JOB_BOUND, deliver).await;
        cluster.nodes[leader].kill();
        assert_eq!(until("the repeated delivery", JOB_BOUND, deliver).await, job, "a repeat starts no second job");
        jobs.push(job);
        cluster.start_node(leader);
        cluster.wait_until_serving(leader).await;
    }
    for job in &jobs {
        assert_eq!(output_of(&cluster.client(), job).await, json!({ "accepted": 7 }));
    }
    assert_eq!(jobs_of(&operator, "orders", jobs.len()).await, jobs);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shared_directory_reports_each_file_once() {
    let (mut cluster, operator) = start("trigger-shared", 2).await;
    let directory = cluster.root().join("in");
    std::fs::create_dir(&directory).expect("it is created");
    let (path, file) = (directory.display().to_string(), "docs/examples/trigger-files.yaml");
    let create = ["trigger", "create", "inbox", "--files", &path, "--shared", "--stable", "1s", "--workflow", file];
    operator.must(&create).await;
    let write = |name: &str| std::fs::write(directory.join(name), "1234").expect("it is written");
    write("a");
    write(".hidden");
    jobs_of(&operator, "inbox", 1).await;
    cluster.nodes[1].kill();
    cluster.start_node(1);
    cluster.wait_until_serving(1).await;
    write("b");
    let jobs = jobs_of(&operator, "inbox", 2).await;
    assert_eq!(output_of(&cluster.client(), &jobs[1]).await, json!({ "name": "b", "bytes": 4 }));
}
