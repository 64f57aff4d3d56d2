//! `queue add` converts and checks all items before it adds one.

mod downloads;

use std::fs;

use fleet_core::JobId;
use fleet_protocol::pb::v1;
use fleet_protocol::{ClientOptions, FleetConnection};
use serde_json::{Value, json};

use super::manage_pages::{Visitor, start};
use crate::harness::cluster::Cluster;
use crate::harness::jobs::output_of;
use crate::harness::tool::{Operator, admin, text, until_api, words};

const BAD_ROWS: &[u8] = b"invoice;amount\nA;2854,64\nB;soon\nA;1\n;5\n";

/// Creates the queue `bills`, whose workflow needs a number as `amount` and returns its input.
async fn create_bills(operator: &Operator) {
    let workflow = json!({
        "document": { "dsl": "1.0.3", "namespace": "shop", "name": "bill", "version": "1.0.0" },
        "input": { "schema": { "document": { "required": ["amount"], "properties": { "amount": { "type": "number" } } } } },
        "do": [{ "keep": { "set": "${ . }" } }],
    });
    operator.until_accepted(&words("queue create bills")).await;
    operator.run_with(&words("workflow deploy - -o json"), workflow.to_string().as_bytes()).await.json(0);
    operator.must(&words("queue set bills --workflow shop/bill")).await;
}

async fn job_count(operator: &Operator) -> u64 {
    let queue = operator.json(&words("queue get bills")).await;
    queue["jobs"].as_object().expect("counts").values().filter_map(Value::as_u64).sum()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_rows_are_named_and_can_be_corrected() {
    let (cluster, operator, visitor) = start("op-batch-rows").await;
    create_bills(&operator).await;
    let add = async |more: &str, data: &[u8]| {
        let line = format!("queue add bills --data - --reference-field invoice {more}");
        operator.run_with(&words(line.trim()), data).await
    };
    let preview = add("--dry-run -o json", BAD_ROWS).await.json(2);
    assert_eq!(
        preview["items"],
        json!([{ "line": 2, "reference": "A", "input": { "invoice": "A", "amount": 2854.64 } }])
    );
    let places: Value =
        preview["problems"].as_array().unwrap().iter().map(|one| json!([one["line"], one["field"]])).collect();
    assert_eq!(places, json!([[3, "amount"], [4, "invoice"], [5, "invoice"]]));
    let refused = add("--all-or-nothing", BAD_ROWS).await;
    assert!(refused.code == Some(2) && refused.stderr.contains("line 3: field `amount`: `soon`"), "{refused:?}");
    let counts = add("--all-or-nothing -o json", BAD_ROWS).await.json(2);
    assert_eq!(json!([counts["added"], counts["refused"], counts["jobs"][0]["line"]]), json!([0, 3, 3]));
    assert_eq!(add("--dry-run", b"invoice,amount\nA,1\n").await.code, Some(0));
    let (status, page) = visitor.add_jobs("bills", &[("text", str::from_utf8(BAD_ROWS).unwrap())]).await;
    assert!(status == 200 && page.contains("1 of 4 items cannot be added"), "{page}");
    assert_eq!(job_count(&operator).await, 0);

    assert_eq!(add("-o json", BAD_ROWS).await.json(2)["added"], 1);
    let corrected = add("--decimal , -o json", b"invoice;amount\nA;2854,64\nB;1.234\n").await.json(0);
    assert_eq!(json!([corrected["added"], corrected["existing"]]), json!([1, 1]));
    for (job, amount) in corrected["jobs"].as_array().unwrap().iter().zip([2854.64, 1234.0]) {
        assert_eq!(output_of(&cluster.client(), &text(&job["jobId"])).await["amount"].as_f64(), Some(amount));
    }
    let known = add("", b"invoice,amount\nA,1\n").await;
    assert!(known.stdout.contains("1 already in the queue") && known.stderr.contains("has other data"), "{known:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_fault_stops_a_file_but_not_a_stream() {
    let (cluster, operator, _) = start("op-batch-late").await;
    create_bills(&operator).await;
    let path = cluster.root().join("items").display().to_string();
    let (lines, rows) = ("{\"amount\": 1}\n".repeat(600), "a,1\n".repeat(600));
    let (bad_item, unreadable) = (format!("{lines}{{\"amount\": }}\n"), format!("invoice,amount\n{rows}\"open,1\n"));
    for (data, flags) in [(bad_item, ["--all-or-nothing"].as_slice()), (unreadable, &[])] {
        fs::write(&path, data).unwrap();
        let refused = operator.run(&[&["queue", "add", "bills", "--data", &path], flags].concat()).await;
        assert!(refused.code == Some(2) && refused.stderr.contains(" 60"), "{refused:?}");
    }
    assert_eq!(job_count(&operator).await, 0);
    let stream = b"{\"amount\": 1}\n{\"amount\": \"1\"}\n{\n{\"amount\": 2}\n";
    let added = operator.run_with(&words("queue add bills --data - -o json"), stream).await.json(2);
    assert_eq!(json!([added["added"], added["refused"]]), json!([2, 2]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn feeder_adds_items_that_are_converted_and_checked() {
    let cluster = Cluster::start_secured("op-batch-feeder", 2, 4).await;
    let admin = admin(&cluster, 0);
    create_bills(&admin).await;
    admin.must(&words("role create feeder --allow queue.add --deployed-only")).await;
    let assert_converted = async |job: &Value| {
        assert_eq!(output_of(&cluster.client(), &text(&job["jobId"])).await["amount"], 2854.64);
    };

    // The second node is not the leader.
    let follower = Operator::at(cluster.nodes[1].endpoint()).with_credential(cluster.credential_file());
    for (name, rights) in [("any", "--role feeder"), ("one", "--role feeder --queues bills"), ("robot", "--role robot")]
    {
        let feeder = follower.with_key(&admin.create_key(name, &words(rights)).await);
        let rows = format!("id;amount\n{name};2854,64\nB;soon\n");
        let run = feeder.run_with(&words("queue add bills --data - -o json"), rows.as_bytes()).await;
        let added = run.json(2);
        assert_eq!(json!([added["added"], added["refused"]]), json!([1, 1]), "{name}: {run:?}");
        assert!(!run.stderr.contains("warning"), "{name}: {run:?}");
        assert_converted(added["jobs"].as_array().unwrap().iter().find(|job| job["line"] == 2).unwrap()).await;
    }

    let port = cluster.nodes[1].http_port;
    until_api(port).await;
    let user = admin.json(&words("user create ann --role feeder --queues bills")).await;
    let visitor = Visitor::signed_in(port, "ann", &text(&user["password"])).await;
    let (_, page) = visitor.add_jobs("bills", &[("text", str::from_utf8(BAD_ROWS).unwrap())]).await;
    assert!(page.contains("1 of 4 items cannot be added"), "{page}");
    let (status, page) = visitor.add_jobs("bills", &[("text", "id;amount\nC;2854,64\n")]).await;
    assert_eq!((status, job_count(&admin).await), (200, 4), "{page}");
    assert_converted(&admin.json(&words("job list --queue bills")).await["jobs"][0]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn feeder_neither_reads_nor_chooses_a_workflow() {
    let cluster = Cluster::start_secured("op-batch-choice", 1, 4).await;
    let admin = admin(&cluster, 0);
    create_bills(&admin).await;
    admin.must(&words("workflow deploy docs/examples/hello.yaml")).await;
    admin.must(&words("role create feeder --allow queue.add --deployed-only")).await;
    let key = admin.create_key("scanner", &words("--role feeder --queues bills")).await;

    let refusal = admin.with_key(&key).try_run(&words("workflow get shop/bill")).await.unwrap_err();
    assert!(refusal.contains("does not include workflow.get"), "{refusal}");

    let endpoints = vec![cluster.nodes[0].endpoint()];
    let options = ClientOptions { endpoints, api_key: Some(key.parse().unwrap()), ..ClientOptions::default() };
    let items = vec![v1::JobItem { job_id: JobId::generate().as_bytes().to_vec(), ..Default::default() }];
    let request =
        v1::AddJobsRequest { queue: "bills".into(), deployed: "examples/hello".into(), items, ..Default::default() };
    let refusal = FleetConnection::new(options).unwrap().add_jobs(request).await.unwrap_err();
    assert!(refusal.message.contains("does not include workflow.get"), "{refusal}");
}
