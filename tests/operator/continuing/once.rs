//! With default settings, no way in which an operator repeats work charges a customer twice.

use serde_json::{Value, json};

use super::{Service, call, deploy, document, retry_completes};
use crate::harness::cluster::Cluster;
use crate::harness::jobs::JOB_BOUND;
use crate::harness::tool::{Operator, Output, send, text, words};
use crate::harness::wait::until;
use crate::operator::jobs::until_state;
use crate::operator::manage_pages::start;

/// Deploys `shop/order`, which calls the paths in the members `pay` and `ship`, and creates its `queues`.
async fn open_shop(operator: &Operator, queues: &[&str]) -> Service {
    let (service, url) = Service::start().await;
    let to = |member: &str| call(member, &format!("${{ \"{url}/\" + $workflow.input.{member} }}"));
    deploy(operator, &document("order", "1.0.0", &json!([to("pay"), to("ship")]))).await;
    for queue in queues {
        operator.until_accepted(&words(&format!("queue create {queue} --workflow shop/order --retries 0"))).await;
    }
    service
}

/// Adds `rows`, and waits until the jobs of `queue` have ended.
async fn add(operator: &Operator, queue: &str, flags: &str, rows: &str) -> Output {
    let added = operator.run_with(&words(format!("queue add {queue} --data - {flags}").trim()), rows.as_bytes()).await;
    until("the end of all jobs", JOB_BOUND, || async {
        let listed = operator.json(&["job", "list", "--queue", queue]).await;
        let has_ended = listed["jobs"].as_array().into_iter().flatten().all(|job| job["endedAt"].is_string());
        if has_ended { Ok(()) } else { Err(listed.to_string()) }
    })
    .await;
    added
}

async fn failed_rows(cluster: &Cluster, operator: &Operator, queue: &str) -> String {
    let file = cluster.root().join(format!("{queue}.csv"));
    operator.must(&["queue", "download", queue, "--failed", "--file", file.to_str().expect("UTF-8")]).await;
    std::fs::read_to_string(file).expect("it was written")
}

fn assert_refused(run: &Output, parts: &[&str]) {
    assert!(run.code != Some(0) && parts.iter().all(|part| run.stderr.contains(part)), "{parts:?}: {run:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn plain_retry_continues_a_job_once() {
    let (cluster, operator, _) = start("op-once-retry").await;
    let service = open_shop(&operator, &[]).await;
    service.ledger().broken.insert("ship".to_owned());
    let mut failed = Vec::new();
    for customer in ["cli", "rest", "bulk"] {
        let input = json!({ "pay": customer, "ship": "ship" }).to_string();
        let job = text(&operator.json(&["submit", "shop/order", "--input", &input]).await["jobId"]);
        until_state(&operator, &job, &["failed"]).await;
        failed.push(job);
    }

    service.ledger().broken.clear();
    let retry = text(&operator.json(&["job", "retry", &failed[0]]).await["jobId"]);
    let route = format!("/api/v1/jobs/{}/retry", failed[1]);
    assert_eq!(send(cluster.nodes[0].http_port, "POST", &route, &[], "").await.0, 200);
    operator.must(&words("job retry --workflow shop/order --yes")).await;
    for job in &failed {
        retry_completes(&operator, job).await;
    }
    for flags in [&[][..], &["--from-beginning"], &["--from=pay"]] {
        assert_refused(&operator.run(&[&["job", "retry", &failed[0]], flags].concat()).await, &[&retry, "--again"]);
        assert_refused(
            &operator.run(&[&["job", "retry", &retry], flags].concat()).await,
            &["has completed", "--again"],
        );
    }
    assert_eq!(["cli", "rest", "bulk"].map(|customer| service.count(customer)), [1; 3]);

    let again = operator.run(&["job", "retry", "--again", &retry, "-o", "json"]).await;
    assert!(again.stderr.contains("These finished steps run again: pay, ship"), "{again:#?}");
    until_state(&operator, &text(&again.json(0)["jobId"]), &["completed"]).await;
    assert_eq!(service.count("cli"), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corrected_rows_keep_their_payments() {
    let (cluster, operator, _) = start("op-once-rows").await;
    let service = open_shop(&operator, &["plain", "named"]).await;
    let rows = "pay,ship\nann,home\nbo,refused-1\ncy,refused-2\n";
    add(&operator, "plain", "", rows).await;
    let corrected = "pay,ship\nbo,home\n";
    assert_refused(&add(&operator, "plain", "--replace-failed", corrected).await, &["has no reference"]);
    let flags = "--replace-failed --reference-field pay";
    assert_refused(&add(&operator, "plain", flags, corrected).await, &["have no references"]);

    let downloaded = failed_rows(&cluster, &operator, "plain").await;
    let corrected = downloaded.replace("bo,refused-1", "bo,home").replace("cy,refused-2", "cyd,home");
    assert_refused(&add(&operator, "plain", "", &corrected).await, &["line 3", "--keep pay", "--again pay"]);
    assert_eq!(add(&operator, "plain", "--keep pay", &corrected).await.code, Some(0));
    assert_eq!(operator.json(&words("queue rows plain")).await["batch"]["completed"], 3);
    assert_eq!(["ann", "bo", "cy", "cyd", "home"].map(|label| service.count(label)), [1, 1, 1, 0, 3]);

    let rows = "pay,ship\ndi,shop\ned,refused-3\n";
    add(&operator, "named", "--reference-field pay", rows).await;
    assert_eq!(add(&operator, "named", flags, &rows.replace("refused-3", "shop")).await.code, Some(0));
    assert_eq!(["di", "ed", "shop"].map(|label| service.count(label)), [1, 1, 2]);
    assert_eq!(operator.json(&words("queue rows named")).await["batch"]["refused"], 0);

    // After a correction of its reference, the original row still does not run again.
    let rows = "pay,ship\nflo,refused-4\n";
    add(&operator, "named", "--reference-field pay", rows).await;
    let corrected = failed_rows(&cluster, &operator, "named").await.replace("flo,refused-4", "flora,depot");
    assert_eq!(add(&operator, "named", "--keep pay", &corrected).await.code, Some(0));
    add(&operator, "named", "--reference-field pay", rows).await;
    assert_eq!(["flo", "flora", "depot"].map(|label| service.count(label)), [1, 0, 1]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn same_rows_are_added_only_with_again() {
    let (_cluster, operator, visitor) = start("op-once-file").await;
    let service = open_shop(&operator, &["orders"]).await;
    let rows = "pay,ship\nann,home\nbo,home\ncy,home\n";
    let batch = text(&add(&operator, "orders", "-o json", rows).await.json(0)["batchId"]);
    for saved in [rows, "ship;pay\r\nhome;cy\r\nhome;bo\r\nshop;ann\r\nhome;di\r\n", r#"[{"pay":"bo","ship":"home"}]"#]
    {
        assert_refused(&add(&operator, "orders", "", saved).await, &[&batch, "--again"]);
    }
    let (_, page) = visitor.add_jobs("orders", &[("text", rows)]).await;
    assert!(page.contains("Run the items again") && page.contains(&batch), "{page}");
    assert_eq!(["ann", "bo", "cy", "di"].map(|customer| service.count(customer)), [1, 1, 1, 0]);

    assert_eq!(add(&operator, "orders", "", "pay,ship\ndi,home\ned,home\n").await.code, Some(0));
    assert_eq!(add(&operator, "orders", "--again", rows).await.code, Some(0));
    assert_eq!(["ann", "di"].map(|customer| service.count(customer)), [2, 1]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rows_are_recognized_in_a_much_longer_file_and_beside_corrected_ones() {
    let (_cluster, operator, _) = start("op-once-long-file").await;
    open_shop(&operator, &["orders", "paused"]).await;
    add(&operator, "orders", "", "pay,ship\nann,home\nbo,refused-1\ncy,refused-2\n").await;
    let corrected = "pay,ship\nann,home\nbo,shop\ncy,shop\n";
    assert_refused(&add(&operator, "orders", "", corrected).await, &["--failed"]);

    add(&operator, "orders", "", "pay,ship\ndi,refused-3\ned,refused-4\n").await;
    assert_refused(&add(&operator, "orders", "", "pay,ship\ndi,shop\ned,shop\n").await, &["name and length"]);

    operator.must(&words("queue pause paused")).await;
    let add_numbers = async |numbers: std::ops::Range<u32>| {
        let rows: String = numbers.map(|number| format!("{number},home\n")).collect();
        operator.run_with(&words("queue add paused --data -"), format!("pay,ship\n{rows}").as_bytes()).await
    };
    assert_eq!(add_numbers(590..591).await.code, Some(0));
    assert_refused(&add_numbers(0..600).await, &["--again"]);
    assert_eq!(add_numbers(0..590).await.code, Some(0));
    assert_refused(&add_numbers(580..581).await, &["--again"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bulk_retry_leaves_out_a_denied_approval() {
    let (_cluster, operator, _) = start("op-once-denied").await;
    let ask = json!([{ "ask": { "call": "approval", "with": { "title": "Refund?" } } }]);
    let job = operator.submit(document("refund", "1.0.0", &ask).to_string().as_bytes()).await;
    until_state(&operator, &job, &["awaiting_approval"]).await;
    operator.must(&["approval", "deny", &job, "--note", "no"]).await;
    until_state(&operator, &job, &["failed"]).await;

    assert_refused(&operator.run(&words("job retry --workflow shop/refund --yes")).await, &[&job, "denied"]);
    assert_eq!(operator.json(&["job", "get", &job]).await["resolution"], Value::Null);
    let retry = text(&operator.json(&["job", "retry", &job]).await["jobId"]);
    until_state(&operator, &retry, &["awaiting_approval"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lost_command_is_answered_in_one_step() {
    let (mut cluster, operator, visitor) = start("op-once-lost").await;
    let command = "echo run >> \"$1\"; test \"$(wc -l < \"$1\")\" -gt 1 || sleep 600";
    let shell = json!({ "command": command, "arguments": ["${ .file }"] });
    let pay = json!([{ "pay": { "run": { "shell": shell }, "metadata": { "fleet": { "onLost": "fail" } } } }]);
    deploy(&operator, &document("pay", "1.0.0", &pay)).await;
    let child = json!({ "namespace": "shop", "name": "pay", "version": "1.0.0", "input": { "file": "${ .file }" } });
    deploy(&operator, &document("parent", "1.0.0", &json!([{ "order": { "run": { "workflow": child } } }]))).await;
    let files = ["own", "child"].map(|name| cluster.root().join(name));
    let runs = || files.each_ref().map(|file| std::fs::read_to_string(file).unwrap_or_default().lines().count());
    let mut jobs = Vec::new();
    for (workflow, file) in ["shop/pay", "shop/parent"].into_iter().zip(&files) {
        let input = json!({ "file": file }).to_string();
        jobs.push(text(&operator.json(&["submit", workflow, "--input", &input]).await["jobId"]));
    }
    until("both commands", JOB_BOUND, || async {
        if runs() == [1, 1] { Ok(()) } else { Err(format!("{:?}", runs())) }
    })
    .await;
    cluster.nodes[0].kill();
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;

    for (job, choice) in jobs.iter().zip(["pay:unknown", "order/pay:unknown"]) {
        until_state(&operator, job, &["failed"]).await;
        let [keep, again] = ["keep", "again"].map(|flag| format!("fleetctl job retry {job} --{flag} {choice}"));
        let shown = operator.must(&["job", "get", job]).await;
        assert!(shown.contains("it is unknown whether") && shown.contains(&keep) && shown.contains(&again), "{shown}");
        for verb in ["watch", "retry"] {
            assert_refused(&operator.run(&["job", verb, job]).await, &[&keep, &again]);
        }
        let page = visitor.page(&format!("/jobs/{job}")).await;
        assert!(page.contains(">It has happened</button>") && page.contains(">Run it again</button>"), "{page}");
    }

    let answer = [("from", "failed-task"), ("choice:pay:unknown", "keep"), ("run", "true")];
    let answer = answer.map(|(name, value)| (name.to_owned(), value.to_owned()));
    assert_eq!(visitor.post(&format!("/jobs/{}/retry", jobs[0]), answer).await.0, 303);
    operator.must(&["job", "retry", &jobs[1], "--again", "order/pay:unknown"]).await;
    for job in &jobs {
        retry_completes(&operator, job).await;
    }
    assert_eq!(runs(), [1, 2]);
}
