//! `job retry` and `deadletter retry` on a real node: a service outside the fleet sees no finished call twice.

#[path = "../../crates/language/workflow/tests/machine_suite/kept/generated.rs"]
mod generated;
mod once;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use fleet_fixtures::Json;
use serde_json::{Value, json};

use self::generated::{CAUGHT, CHANGES, Change, Generated, Random};
use crate::harness::cluster::Cluster;
use crate::harness::jobs::JOB_BOUND;
use crate::harness::tool::{Operator, send, text, until_api, words};
use crate::harness::wait::until;
use crate::operator::jobs::until_state;

/// What a service has received.
#[derive(Default)]
struct Ledger {
    /// The idempotency key of each successful request, by its path.
    keys: BTreeMap<String, Vec<String>>,
    /// The paths that fail for certain, so that their requests may be corrected.
    broken: BTreeSet<String>,
    /// The number of requests that succeed before one fails.
    fails_after: Option<usize>,
    /// A further member of each successful response.
    padding: String,
}

#[derive(Clone, Default)]
struct Service(Arc<Mutex<Ledger>>);

impl Service {
    /// Starts it on a free loopback port. Returns its address too.
    async fn start() -> (Self, String) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let (service, url) = (Self::default(), format!("http://{}", listener.local_addr().expect("it is bound")));
        let routes = Router::new().route("/{label}", post(receive)).with_state(service.clone());
        tokio::spawn(async move { axum::serve(listener, routes).await });
        (service, url)
    }

    fn ledger(&self) -> std::sync::MutexGuard<'_, Ledger> {
        self.0.lock().expect("no handler panics")
    }

    /// Waits until this number of paths has been called. Each call has the whole time limit.
    async fn until_called(&self, paths: usize) {
        for wanted in 1..=paths {
            until("the next call", JOB_BOUND, || async {
                let called = self.ledger().keys.len();
                if called >= wanted { Ok(()) } else { Err(format!("{called} calls")) }
            })
            .await;
        }
    }

    fn count(&self, label: &str) -> usize {
        self.ledger().keys.get(label).map_or(0, Vec::len)
    }
}

async fn receive(
    State(service): State<Service>,
    Path(label): Path<String>,
    headers: HeaderMap,
) -> Result<Json<Value>, StatusCode> {
    let mut ledger = service.ledger();
    if label.starts_with("refused") {
        return Err(StatusCode::from_u16(CAUGHT).expect("it is a status"));
    }
    // The service repeats its response to a key that it knows.
    let is_due = ledger.fails_after == Some(0) && !ledger.keys.contains_key(&label);
    let fails = is_due || ledger.broken.contains(&label);
    ledger.fails_after = ledger.fails_after.and_then(|requests| requests.checked_sub(1));
    if fails {
        return Err(StatusCode::UNPROCESSABLE_ENTITY);
    }
    let key = headers["idempotency-key"].to_str().expect("it is text").to_owned();
    ledger.keys.entry(label.clone()).or_default().push(key);
    Ok(Json(json!({ "done": label, "padding": ledger.padding })))
}

fn call(name: &str, endpoint: &str) -> Value {
    json!({ name: { "call": "http", "with": { "method": "post", "endpoint": endpoint } } })
}

fn document(name: &str, version: &str, tasks: &Value) -> Value {
    json!({ "document": { "dsl": "1.0.3", "namespace": "shop", "name": name, "version": version }, "do": tasks })
}

async fn deploy(operator: &Operator, workflow: &Value) {
    operator.run_with(&["workflow", "deploy", "-", "-o", "json"], workflow.to_string().as_bytes()).await.json(0);
}

/// Deploys `shop/NAME` with `tasks`, and adds one item with `input` to its new queue. Returns the job.
async fn queued(operator: &Operator, name: &str, tasks: &Value, input: &Value) -> String {
    deploy(operator, &document(name, "1.0.0", tasks)).await;
    operator.must(&words(&format!("queue create {name} --workflow shop/{name} --retries 1 --retry-delay 0s"))).await;
    operator.must(&["queue", "add", name, "--data", &input.to_string()]).await.trim().to_owned()
}

/// The same, and waits until the job is a dead letter.
async fn dead_letter(operator: &Operator, name: &str, tasks: &Value, input: &Value) -> String {
    let job = queued(operator, name, tasks, input).await;
    until_state(operator, &job, &["dead_lettered"]).await;
    job
}

/// Waits until the retry of `job` has completed.
async fn retry_completes(operator: &Operator, job: &str) -> Value {
    let retry = text(&operator.json(&["job", "get", job]).await["resolution"]["retriedAs"]);
    let ended = until_state(operator, &retry, &["completed", "failed", "dead_lettered"]).await;
    assert_eq!(ended["state"], "completed", "{ended:#}");
    ended
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dead_letters_never_pay_twice() {
    let cluster = Cluster::start("op-dead-pay", 1, 4).await;
    let (operator, (service, url)) = (Operator::at(cluster.nodes[0].endpoint()), Service::start().await);
    let at = |name: &str, label: &str| call(name, &format!("{url}/{label}"));
    let raise = json!({ "stop": { "raise": { "error": { "type": "https://example.com/stop", "status": 400 } } } });
    for (name, failing) in [
        ("fork", json!({ "f": { "fork": { "branches": [at("ship", "ship"), at("mail", "mail")] } } })),
        ("caught", json!({ "t": { "try": [at("ship", "ship")], "catch": { "do": [raise] } } })),
    ] {
        service.ledger().broken.insert("ship".to_owned());
        let job = dead_letter(&operator, name, &json!([at("pay", name), failing]), &json!({})).await;
        service.ledger().broken.clear();
        assert_eq!(operator.must(&["deadletter", "retry", &job]).await.trim(), "1 of 1 jobs changed");
        retry_completes(&operator, &job).await;
        assert_eq!(service.count(name), 1, "{name}");
        let twice = operator.run(&["job", "retry", &job, "--from", "failed-task"]).await;
        assert!(twice.code == Some(1) && twice.stderr.contains("already retried"), "{twice:#?}");
    }
    assert_eq!(
        service.ledger().keys["mail"].iter().collect::<BTreeSet<_>>().len(),
        1,
        "an unknown outcome keeps its key"
    );

    let job = dead_letter(&operator, "raised", &json!([at("pay", "raised"), raise]), &json!({})).await;
    let refused = operator.run(&["deadletter", "retry", &job]).await;
    assert!(refused.code == Some(1) && refused.stderr.contains("--from-beginning"), "{refused:#?}");
    let port = cluster.nodes[0].http_port;
    until_api(port).await;
    assert_eq!(send(port, "POST", &format!("/api/casare/api/v1/dlq/{job}/retry"), &[], "").await.0, 409);
    assert_eq!(
        operator.json(&["deadletter", "list"]).await["jobs"][0]["jobId"],
        job.as_str(),
        "it stays a dead letter"
    );
    deploy(&operator, &document("raised", "1.0.1", &json!([at("pay", "raised"), at("ship", "ship")]))).await;
    operator.must(&words("deadletter retry --queue raised --workflow-version latest --yes")).await;
    assert_eq!(retry_completes(&operator, &job).await["workflow"], "shop/raised:1.0.1");
    assert_eq!(service.count("raised"), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corrected_item_is_added_after_its_reference_is_freed() {
    let cluster = Cluster::start("op-freed", 1, 4).await;
    let (operator, (service, url)) = (Operator::at(cluster.nodes[0].endpoint()), Service::start().await);
    service.ledger().broken.insert("wrong".to_owned());
    let pay = call("pay", &format!("${{ \"{url}/\" + .account }}"));
    deploy(&operator, &document("freed", "1.0.0", &json!([pay]))).await;
    operator.must(&words("queue create freed --workflow shop/freed --retries 1 --retry-delay 0s")).await;
    let add = async |id: &str, account: &str| {
        let item = json!({ "id": id, "account": account }).to_string();
        operator.json(&["queue", "add", "freed", "--data", &item, "--reference-field", "id"]).await["jobs"][0].clone()
    };
    for (id, decision) in [("a", Some("discard")), ("b", None), ("c", Some("resolve"))] {
        let job = text(&add(id, "wrong").await["jobId"]);
        until_state(&operator, &job, &["dead_lettered"]).await;
        if let Some(decision) = decision {
            operator.must(&["deadletter", decision, &job]).await;
        }
        assert_eq!(add(id, "early").await["existing"], true, "{id}");
    }
    for expected in [2, 0] {
        let freed = operator.json(&words("deadletter discard --queue freed --free-reference --yes")).await;
        assert_eq!((&freed["matched"], &freed["changed"]), (&json!(expected), &json!(expected)), "{freed:#}");
    }
    for id in ["a", "b"] {
        until_state(&operator, &text(&add(id, &format!("right-{id}")).await["jobId"]), &["completed"]).await;
    }
    assert_eq!(add("c", "right-c").await["existing"], true, "its work was done by hand");
    operator.must(&words("queue set freed --retries 0")).await;
    until_state(&operator, &text(&add("d", "wrong").await["jobId"]), &["failed"]).await;
    assert_eq!(operator.json(&words("deadletter discard --queue freed --free-reference --yes")).await["changed"], 1);
    assert_eq!(add("d", "wrong").await["existing"], false);
    assert_eq!(service.ledger().keys.keys().collect::<Vec<_>>(), ["right-a", "right-b"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corrected_input_is_previewed_and_needs_its_choice() {
    let cluster = Cluster::start("op-corrected", 1, 4).await;
    let (operator, (service, url)) = (Operator::at(cluster.nodes[0].endpoint()), Service::start().await);
    let to = |member: &str| call(member, &format!("${{ \"{url}/\" + $workflow.input.{member} }}"));
    service.ledger().broken.insert("wrong".to_owned());
    let job =
        dead_letter(&operator, "order", &json!([to("pay"), to("ship")]), &json!({ "pay": "10", "ship": "wrong" }))
            .await;
    let (patch, both) = (r#"{"ship":"right"}"#, r#"{"pay":"20","ship":"right"}"#);

    let plan = &operator.json(&["deadletter", "retry", &job, "--input-patch", patch, "--dry-run"]).await["plans"][0];
    assert_eq!((&plan["kept"], &plan["runs"]), (&json!([{ "task": "pay", "count": 1 }]), &json!(["ship"])), "{plan:#}");
    let plan = &operator.json(&["job", "retry", &job, "--from-beginning", "--dry-run"]).await["plans"][0];
    assert_eq!((&plan["fromBeginning"], &plan["repeated"][0]["task"]), (&json!(true), &json!("pay")), "{plan:#}");
    let left = operator.run(&["deadletter", "retry", "--all", "--yes", "--input", both, "-o", "json"]).await;
    assert_eq!(left.json(1)["left"], json!([job]), "{left:#?}");
    assert!(left.stderr.contains("--keep pay") && left.stderr.contains("--again pay"), "{left:#?}");
    assert_eq!(operator.json(&["job", "list"]).await["jobs"].as_array().map(Vec::len), Some(1), "nothing has changed");

    let port = cluster.nodes[0].http_port;
    until_api(port).await;
    let body = format!(r#"{{"input":{both},"keep":["pay"]}}"#);
    let json = [("content-type", "application/json")];
    let without_choice = format!(r#"{{"action":"retry","jobs":["{job}"],"input":{both}}}"#);
    let error = text(&send(port, "POST", "/api/v1/jobs/changes", &json, &without_choice).await.1["errors"][0]);
    assert!(error.contains("`keep: pay`") && !error.contains("--"), "{error}");
    let (status, retried) = send(port, "POST", &format!("/api/v1/jobs/{job}/retry"), &json, &body).await;
    assert_eq!(status, 200, "{retried:#}");
    assert_eq!(retry_completes(&operator, &job).await["input"]["pay"], "20");
    assert_eq!(["10", "20", "right"].map(|label| service.count(label)), [1, 0, 1]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: thousands of calls"]
async fn long_loop_continues_with_its_failed_call() {
    const CALLS: usize = 2_200;
    let cluster = Cluster::start("op-long-loop", 1, 4).await;
    let (operator, (service, url)) = (Operator::at(cluster.nodes[0].endpoint()), Service::start().await);
    let each = json!({ "each": "n", "in": format!("${{ [range({CALLS})] }}") });
    let tasks = json!([{ "all": { "for": each, "do": [call("pay", &format!("${{ \"{url}/\\($n)\" }}"))] } }]);
    service.ledger().broken.insert((CALLS - 10).to_string());
    let job = queued(&operator, "loop", &tasks, &json!({})).await;
    service.until_called(CALLS - 10).await;
    until_state(&operator, &job, &["dead_lettered"]).await;
    service.ledger().broken.clear();
    operator.must(&words("deadletter retry --queue loop --yes")).await;
    retry_completes(&operator, &job).await;
    let ledger = service.ledger();
    assert_eq!((ledger.keys.len(), ledger.keys.values().map(Vec::len).max()), (CALLS, Some(1)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: fills a journal"]
async fn job_with_a_long_journal_continues_up_to_a_limit() {
    let cluster = Cluster::start("op-long-journal", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    for (calls, continues) in [(140, true), (270, false)] {
        let (service, url) = Service::start().await;
        service.ledger().padding = "x".repeat(512 * 1024);
        service.ledger().broken.insert((calls - 1).to_string());
        let each = json!({ "each": "n", "in": format!("${{ [range({calls})] }}") });
        let tasks = json!([{ "all": { "for": each, "do": [call("pay", &format!("${{ \"{url}/\\($n)\" }}"))] } }]);
        let job = operator.submit(document("large", "1.0.0", &tasks).to_string().as_bytes()).await;
        service.until_called(calls - 1).await;
        until_state(&operator, &job, &["failed"]).await;
        service.ledger().broken.clear();
        let retried = operator.try_run(&["job", "retry", &job, "--from", "failed-task"]).await;
        if continues {
            retried.unwrap();
            retry_completes(&operator, &job).await;
        } else {
            assert!(retried.as_ref().is_err_and(|error| error.contains("more than 134217728 bytes")), "{retried:?}");
            let plan = &operator.json(&["job", "retry", &job, "--from-beginning", "--dry-run"]).await["plans"][0];
            assert_eq!((&plan["fromBeginning"], &plan["refusal"]), (&json!(true), &Value::Null), "{plan:#}");
            let note = "cannot list them: its journal has more than 134217728 bytes";
            assert!(plan["nextStep"].to_string().contains(note), "an empty `repeated` needs a reason: {plan:#}");
        }
        let repeated = service.ledger().keys.values().filter(|keys| keys.len() > 1).count();
        assert_eq!((service.ledger().keys.len(), repeated), (calls - usize::from(!continues), 0));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_child_job_is_continued_with_its_parent() {
    let cluster = Cluster::start("op-child", 1, 4).await;
    let (operator, (service, url)) = (Operator::at(cluster.nodes[0].endpoint()), Service::start().await);
    let at = |name: &str| call(name, &format!("{url}/{name}"));
    deploy(&operator, &document("child", "1.0.0", &json!([at("pay"), at("wrong")]))).await;
    let child = json!({ "part": { "run": { "workflow": { "namespace": "shop", "name": "child", "version": "latest", "input": { "order": 1 } } } } });
    service.ledger().broken.insert("wrong".to_owned());
    let job = operator.submit(document("parent", "1.0.0", &json!([child, at("mail")])).to_string().as_bytes()).await;
    until_state(&operator, &job, &["failed"]).await;
    for (start, repeats) in [("--from-beginning", true), ("--from=part", true), ("--from=failed-task", false)] {
        let plan = &operator.json(&["job", "retry", &job, start, "--dry-run"]).await["plans"][0];
        assert_eq!(plan["repeated"] == json!([{ "task": "part > pay", "count": 1 }]), repeats, "{plan:#}");
    }

    deploy(&operator, &document("child", "1.0.1", &json!([at("pay"), at("ship")]))).await;
    deploy(&operator, &document("parent", "1.0.1", &json!([at("check"), child, at("mail")]))).await;
    operator.must(&["job", "retry", &job, "--workflow-version", "latest"]).await;
    retry_completes(&operator, &job).await;
    assert_eq!(["check", "pay", "ship", "mail"].map(|label| service.count(label)), [1; 4]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn payment_that_was_made_by_hand_is_not_sent_again() {
    let cluster = Cluster::start("op-by-hand", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let (service, url) = Service::start().await;
    service.ledger().broken.insert("pay".to_owned());
    deploy(&operator, &document("pay", "1.0.0", &json!([call("pay", &format!("{url}/pay"))]))).await;
    let payment =
        json!({ "payment": { "run": { "workflow": { "namespace": "shop", "name": "pay", "version": "1.0.0" } } } });
    let order = document("order", "1.0.0", &json!([payment, call("mail", &format!("{url}/mail"))]));
    let parent = operator.submit(order.to_string().as_bytes()).await;
    until_state(&operator, &parent, &["failed"]).await;
    let child = text(&operator.json(&words("job list --workflow shop/pay")).await["jobs"][0]["jobId"]);
    operator.must(&["deadletter", "resolve", &child, "--note", "paid by hand"]).await;
    service.ledger().broken.clear();

    // A fleet that has imported the jobs knows the decision too.
    let folder = cluster.root().join("backups").display().to_string();
    operator.must(&["backup", "create", "--to", &folder, "--no-encrypt"]).await;
    let other = Cluster::start("op-by-hand-import", 1, 4).await;
    let importer = Operator::at(other.nodes[0].endpoint());
    deploy(&importer, &document("pay", "1.0.0", &json!([call("pay", &format!("{url}/pay"))]))).await;
    importer.until_accepted(&["backup", "restore", &folder, "--yes"]).await;

    for operator in [&operator, &importer] {
        for (job, choice) in [(&parent, "--keep payment:resolved"), (&child, "--again job:resolved")] {
            let refused = operator.run(&["job", "retry", job, "--from", "failed-task"]).await;
            assert!(refused.stderr.contains("paid by hand") && refused.stderr.contains(choice), "{refused:#?}");
        }
    }
    let whole = operator.run(&["job", "retry", &parent, "--from-beginning"]).await;
    assert!(whole.stderr.contains(&format!("its child job {child} was resolved")), "{whole:#?}");
    let misspelled = operator.run(&["job", "retry", &parent, "--keep", "paymnet"]).await;
    assert!(misspelled.stderr.contains("The open choices are `payment:resolved`"), "{misspelled:#?}");

    operator.must(&["job", "retry", &parent, "--keep", "payment:resolved"]).await;
    retry_completes(&operator, &parent).await;
    assert_eq!((service.count("pay"), service.count("mail")), (0, 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn resolution_stops_the_attempts_of_a_parent_and_the_retry_of_a_child() {
    let cluster = Cluster::start("op-by-hand-family", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let (service, url) = Service::start().await;
    service.ledger().broken.insert("pay".to_owned());
    deploy(&operator, &document("pay", "1.0.0", &json!([call("pay", &format!("{url}/pay"))]))).await;
    let payment = json!({ "run": { "workflow": { "namespace": "shop", "name": "pay", "version": "1.0.0" } } });
    deploy(&operator, &document("order", "1.0.0", &json!([{ "payment": payment }]))).await;
    operator.until_accepted(&words("queue create orders --retry-delay 1h")).await;
    let child_of =
        async |parent: &str| text(&operator.json(&["job", "list", "--parent", parent]).await["jobs"][0]["jobId"]);

    let waiting = text(&operator.json(&words("submit shop/order --queue orders")).await["jobId"]);
    crate::harness::jobs::until_job(&cluster.client(), &waiting, "delayed", |job| job.reason.contains("attempt 2"))
        .await;
    operator.must(&["deadletter", "resolve", &child_of(&waiting).await]).await;
    let ended = operator.json(&["job", "get", &waiting]).await;
    assert!(ended["state"] == "dead_lettered" && text(&ended["reason"]).contains("was resolved"), "{ended:#}");

    let failed = text(&operator.json(&words("submit shop/order")).await["jobId"]);
    until_state(&operator, &failed, &["failed"]).await;
    operator.must(&["deadletter", "resolve", &failed]).await;
    let refused = operator.run(&["job", "retry", &child_of(&failed).await, "--from", "failed-task"]).await;
    assert!(refused.stderr.contains(&format!("its parent job {failed} was resolved")), "{refused:#?}");

    operator.must(&words("queue create items --workflow shop/order --retries 0")).await;
    let add = async |amount: u32| {
        let item = json!({ "id": 1, "amount": amount }).to_string();
        operator
            .run_with(&words("queue add items --data - --reference-field id --replace-failed -o json"), item.as_bytes())
            .await
    };
    let item = text(&add(1).await.json(0)["jobs"][0]["jobId"]);
    until_state(&operator, &item, &["failed"]).await;
    operator.must(&["deadletter", "resolve", &child_of(&item).await]).await;
    let replaced = add(2).await;
    assert!(replaced.code != Some(0) && replaced.stderr.contains("--keep payment:resolved"), "{replaced:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corrected_item_is_named_and_can_replace_its_failed_job() {
    let cluster = Cluster::start("op-corrected-item", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let (service, url) = Service::start().await;
    deploy(&operator, &document("pay", "1.0.0", &json!([call("pay", &format!("{url}/{{account}}"))]))).await;
    operator.until_accepted(&words("queue create pay --workflow shop/pay --retries 0")).await;
    let add = async |account: &str, flag: &str| {
        let lines = format!("{}\n{}\n", json!({"id": 1, "account": "a"}), json!({"id": 2, "account": account}));
        let command = format!("queue add pay --data - --reference-field id {flag}");
        operator.run_with(&words(command.trim()), lines.as_bytes()).await
    };

    let first = add("refused", "-o json").await.json(0);
    until_state(&operator, &text(&first["jobs"][1]["jobId"]), &["failed"]).await;
    let named = add("b", "").await.stderr;
    assert!(
        named.contains("line 2: not added") && !named.contains("line 1") && named.contains("--replace-failed"),
        "{named}"
    );

    let replaced = add("b", "--replace-failed -o json").await.json(0);
    assert_eq!((&replaced["added"], &replaced["existing"]), (&json!(1), &json!(1)));
    service.until_called(2).await;
    assert_eq!([service.count("a"), service.count("b")], [1, 1]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn child_jobs_in_a_loop_continue_once_in_the_latest_version() {
    let cluster = Cluster::start("op-children", 1, 4).await;
    let (operator, (service, url)) = (Operator::at(cluster.nodes[0].endpoint()), Service::start().await);
    let at = |name: &str| call(name, &format!("${{ \"{url}/{name}\" + $workflow.input.n }}"));
    let check = json!({ "check": { "if": "${ $workflow.input.n == \"x\" }", "set": "${ error(\"no item\") }" } });
    deploy(&operator, &document("child", "1.0.0", &json!([at("pay"), check, at("post")]))).await;
    let child = json!({ "namespace": "shop", "name": "child", "version": "latest", "input": { "n": "${ $n }" } });
    let each =
        json!({ "for": { "each": "n", "in": "${ .items }" }, "do": [{ "part": { "run": { "workflow": child } } }] });
    deploy(&operator, &document("parent", "1.0.0", &json!([{ "all": each }]))).await;
    let failed = async |items: &str| {
        let job = operator.json(&["submit", "shop/parent", "--input", &format!(r#"{{"items":{items}}}"#)]).await;
        text(&until_state(&operator, &text(&job["jobId"]), &["failed"]).await["jobId"])
    };
    let job = failed(r#"["a","x","b"]"#).await;
    operator.must(&["job", "retry", &job, "--input", r#"{"items":["a","b"]}"#, "--again", "part"]).await;
    retry_completes(&operator, &job).await;
    assert_eq!(["paya", "payx", "postb"].map(|label| service.count(label)), [1; 3], "the bad item is removed");

    service.ledger().broken.insert("post2".to_owned());
    let job = failed(r#"["1","2","3"]"#).await;
    deploy(&operator, &document("child", "1.0.1", &json!([at("pay"), at("ship")]))).await;
    let children = operator.json(&["job", "list", "--parent", &job, "--state", "failed"]).await;
    let both = ["deadletter", "retry", &job, &text(&children["jobs"][0]["jobId"]), "--workflow-version", "latest"];
    assert_eq!(operator.must(&both).await.trim(), "1 of 1 jobs changed");
    retry_completes(&operator, &job).await;
    let counts = ["pay1", "pay2", "pay3", "ship1", "ship2", "ship3", "post3"].map(|label| service.count(label));
    assert_eq!(counts, [1, 1, 1, 0, 1, 1, 0]);
    let other = operator.run(&["deadletter", "retry", &job, "--input", "{}"]).await;
    assert!(other.code == Some(1) && other.stderr.contains("without this correction"), "{other:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn attempts_of_a_queue_repeat_no_work_of_a_child_job() {
    let cluster = Cluster::start("op-child-attempts", 1, 4).await;
    let (operator, (service, url)) = (Operator::at(cluster.nodes[0].endpoint()), Service::start().await);
    let at = |name: &str| call(name, &format!("{url}/{name}"));
    for (name, tasks, attempts) in [("one", json!([at("ship")]), 2), ("two", json!([at("pay"), at("ship")]), 1)] {
        service.ledger().broken.insert("ship".to_owned());
        deploy(&operator, &document(&format!("child-{name}"), "1.0.0", &tasks)).await;
        let child = json!({ "namespace": "shop", "name": format!("child-{name}"), "version": "1.0.0" });
        let job =
            dead_letter(&operator, name, &json!([{ "part": { "run": { "workflow": child } } }]), &json!({})).await;
        let children = operator.json(&["job", "list", "--parent", &job]).await;
        assert_eq!(children["jobs"].as_array().map(Vec::len), Some(attempts), "{name}");
        service.ledger().broken.clear();
        operator.must(&["deadletter", "retry", &job]).await;
        retry_completes(&operator, &job).await;
    }
    assert_eq!(["pay", "ship"].map(|label| service.count(label)), [1, 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retries_of_one_job_form_one_line() {
    let cluster = Cluster::start("op-one-line", 1, 4).await;
    let (operator, (service, url)) = (Operator::at(cluster.nodes[0].endpoint()), Service::start().await);
    service.ledger().broken.insert("pay".to_owned());
    let first = dead_letter(&operator, "line", &json!([call("pay", &format!("{url}/pay"))]), &json!({})).await;
    let second = text(&operator.json(&["job", "retry", &first, "--from", "failed-task"]).await["jobId"]);
    until_state(&operator, &second, &["dead_lettered"]).await;
    service.ledger().broken.clear();
    let refused = operator.run(&["job", "retry", &first]).await;
    assert!(refused.code == Some(1) && refused.stderr.contains(&format!("job retry {second}")), "{refused:#?}");
    operator.must(&["job", "retry", &first, "--from", "pay", "--again"]).await;
    retry_completes(&operator, &second).await;
    let refused = operator.run(&["job", "retry", &second, "--from", "failed-task"]).await;
    assert!(refused.stderr.contains("already retried") && service.count("pay") == 1, "{refused:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiting_retry_is_overtaken_by_no_other() {
    let cluster = Cluster::start("op-overtaken", 1, 4).await;
    let (operator, (service, url)) = (Operator::at(cluster.nodes[0].endpoint()), Service::start().await);
    let at = |name: &str| call(name, &format!("{url}/{name}"));
    service.ledger().broken.insert("ship".to_owned());
    deploy(&operator, &document("child", "1.0.0", &json!([at("pay"), at("ship")]))).await;
    let child =
        json!({ "part": { "run": { "workflow": { "namespace": "shop", "name": "child", "version": "1.0.0" } } } });
    let first = dead_letter(&operator, "parent", &json!([child, at("mail")]), &json!({})).await;
    let child = text(&operator.json(&["job", "list", "--parent", &first]).await["jobs"][0]["jobId"]);
    service.ledger().broken.clear();
    operator.must(&words("queue pause parent")).await;
    let second = text(&operator.json(&["job", "retry", &first, "--from", "failed-task"]).await["jobId"]);
    let refused = operator.run(&["job", "retry", &first, "--from", "part"]).await;
    assert!(refused.code == Some(1) && refused.stderr.contains("already retried"), "{refused:#?}");

    operator.must(&["job", "retry", &child, "--from", "failed-task"]).await;
    retry_completes(&operator, &child).await;
    operator.must(&words("queue resume parent")).await;
    let failed = until_state(&operator, &second, &["dead_lettered"]).await;
    assert!(text(&failed["error"]["detail"]).contains("continue this job again"), "{failed:#}");
    operator.must(&["deadletter", "retry", &second]).await;
    retry_completes(&operator, &second).await;
    assert_eq!(["pay", "ship", "mail"].map(|label| service.count(label)), [1; 3]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn job_that_never_started_is_continued_once() {
    let cluster = Cluster::start("op-unstarted", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let job = text(&operator.json(&words("submit docs/examples/hello.yaml --tag nowhere")).await["jobId"]);
    operator.must(&["job", "cancel", &job]).await;
    let retry = ["job", "retry", &job, "--from", "failed-task"];
    let (one, other) = tokio::join!(operator.run(&retry), operator.run(&retry));
    assert_ne!(one.code == Some(0), other.code == Some(0), "{one:#?} {other:#?}");
    assert_eq!(operator.json(&["job", "list"]).await["jobs"].as_array().map(Vec::len), Some(2));
}

/// Grants all approvals until `job` has ended. Returns whether it has completed.
async fn completes(operator: &Operator, job: &str) -> bool {
    until("the end of the job", JOB_BOUND, || async {
        for approval in operator.json(&["approval", "list"]).await["approvals"].as_array().into_iter().flatten() {
            // A failing job withdraws its approvals at any time.
            drop(operator.run(&["approval", "grant", &text(&approval["approvalId"])]).await);
        }
        match operator.json(&["job", "get", job]).await["state"].as_str() {
            Some(state @ ("completed" | "failed")) => Ok(state == "completed"),
            state => Err(format!("{state:?}")),
        }
    })
    .await
}

/// Continues `job` with `flags`, and answers each choice as an operator does who looks into the service.
async fn continue_choosing(operator: &Operator, job: &str, flags: &[&str], change: Change) -> Option<String> {
    let mut arguments: Vec<String> =
        [&["job", "retry", job, "-o", "json"], flags].concat().into_iter().map(Into::into).collect();
    loop {
        let given: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let preview = operator.run(&[&given[..], &["--dry-run"]].concat()).await;
        if preview.code == Some(0) {
            return Some(text(&operator.run(&given).await.json(0)["jobId"]));
        }
        let first = preview.json(1)["plans"][0]["choices"][0].take();
        let choice = first["id"].as_str().map(str::to_owned);
        let choice = choice.unwrap_or_else(|| panic!("the job can continue: {preview:#?}"));
        assert!(!matches!(change, Change::None | Change::Wrapped) && !arguments.contains(&choice), "{preview:#?}");
        // The request may still arrive, so nobody can tell whether it had its effect.
        if choice.ends_with(":unknown") {
            return None;
        }
        arguments.extend([if first["keep"].is_null() { "--again" } else { "--keep" }.to_owned(), choice]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs many workflows"]
async fn random_workflows_continue_without_repeating_a_call() {
    let cluster = Cluster::start("op-random", 1, 8).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let (mut random, mut judged) = (Random(31), 0);
    for (number, change) in CHANGES.into_iter().cycle().take(10).enumerate() {
        let (service, url) = Service::start().await;
        let generated = Generated::new(&mut random, &url, &format!("case{number}"));
        let (changed, input) = generated.changed(&mut random, change);
        for workflow in generated.children.iter().chain([&generated.main, &changed]) {
            deploy(&operator, workflow).await;
        }
        let submit = async |workflow: &Value, input: &Value| {
            let arguments = ["submit", "-", "--input", &input.to_string(), "-o", "json"];
            text(&operator.run_with(&arguments, workflow.to_string().as_bytes()).await.json(0)["jobId"])
        };
        assert!(completes(&operator, &submit(&changed, &input).await).await, "case {number}");
        let expected = std::mem::take(&mut service.ledger().keys);
        service.ledger().fails_after =
            Some(random.below(expected.keys().filter(|label| !label.starts_with("inserted")).count()));
        let mut job = Some(submit(&generated.main, &generated.input).await);
        let flags = ["--workflow-version", "1.0.1", "--input", &input.to_string()];
        let mut continuations = 0;
        while let Some(id) = job.clone().filter(|_| continuations < 20) {
            if completes(&operator, &id).await {
                break;
            }
            (job, continuations) = (continue_choosing(&operator, &id, &flags, change).await, continuations + 1);
        }
        let (ledger, case) = (service.ledger(), (number, change, generated.is_entangled));
        assert!((1..20).contains(&continuations), "{case:?}: {continuations} continuations");
        for (label, keys) in &ledger.keys {
            assert_eq!(keys.iter().collect::<BTreeSet<_>>().len(), 1, "{case:?}: {label} has the keys {keys:?}");
        }
        assert!(job.is_none() || expected.keys().all(|label| ledger.keys.contains_key(label)), "{case:?}");
        judged += usize::from(job.is_some());
    }
    assert!(judged >= 4, "unchanged requests need no choice");
}
