//! Polling triggers. The trigger `rows` polls a list in the state, and each of its jobs counts its item there.

use serde_json::{Value, json};

use super::state::ready_operator;
use crate::harness::cluster::Cluster;
use crate::harness::jobs::JOB_BOUND;
use crate::harness::tool::{Operator, words};
use crate::harness::wait::until;
use crate::harness::workflows::document;

const CREATE: &str = "trigger create rows --poll test/source --item-key .id --workflow test/count --check-every 1s";

async fn deploy(operator: &Operator) {
    let rows = r#".value // error("the sheet is gone")"#;
    let source = json!({ "call": "state.get", "with": { "key": "rows" }, "output": { "as": rows } });
    let count = json!({ "call": "state.add", "with": { "key": r#"${ "item-" + (.id | tostring) }"# } });
    for (name, task) in [("source", source), ("count", count)] {
        operator
            .run_with(&words("workflow deploy - -o json"), &document(name, &json!([{ "step": task }])))
            .await
            .json(0);
    }
}

async fn set_rows(operator: &Operator, rows: Value) {
    operator.must(&["state", "set", "test", "rows", &rows.to_string()]).await;
}

async fn until_trigger(operator: &Operator, what: &str, is_reached: impl Fn(&Value) -> bool) -> Value {
    until(what, JOB_BOUND, || async {
        let trigger = operator.try_run(&words("trigger get rows -o json")).await?;
        Some(serde_json::from_str(&trigger).expect("it is JSON")).filter(&is_reached).ok_or(trigger)
    })
    .await
}

/// Waits until the error of the trigger `rows` contains `part`.
pub(crate) async fn until_error(operator: &Operator, part: &str) {
    until_trigger(operator, part, |trigger| trigger["error"].to_string().contains(part)).await;
}

/// Waits until exactly the items with these `ids` have had one job each.
async fn until_counted_once(operator: &Operator, ids: std::ops::Range<u64>) {
    let expected: Vec<Value> = ids.map(|id| json!([format!("item-{id}"), 1])).collect();
    until("one job for each item", JOB_BOUND, || async {
        let page = operator.json(&words("state list test --prefix item- --limit 1000")).await;
        let counts =
            page["entries"].as_array().expect("a list").iter().map(|entry| json!([entry["key"], entry["value"]]));
        if counts.collect::<Vec<_>>() == expected { Ok(()) } else { Err(page.to_string()) }
    })
    .await;
    assert_eq!(operator.json(&words("trigger get rows")).await["fired"], expected.len());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_items_start_jobs_and_problems_are_shown() {
    let cluster = Cluster::start("polling", 1, 4).await;
    let operator = ready_operator(&cluster).await;
    deploy(&operator).await;
    for (line, reason) in [
        (CREATE.replace(" --item-key .id", ""), "needs `--item-key`"),
        (CREATE.replace(".id", ".["), "not an expression"),
        (CREATE.replace(" --workflow test/count", ""), "needs `--workflow`"),
        (format!("{CREATE} --tag a"), "is a setting of"),
    ] {
        let output = operator.run(&words(&line)).await;
        assert!(output.code != Some(0) && output.stderr.contains(reason), "{line}: {output:?}");
    }
    operator.must(&words(CREATE)).await;
    operator.must(&words(CREATE)).await;
    until_error(&operator, "the sheet is gone").await;

    set_rows(&operator, json!([{ "id": 1 }])).await;
    until_error(&operator, "1 of its items count as existing").await;
    operator.must(&words("trigger enable rows")).await;
    until_trigger(&operator, "the first list", |trigger| trigger["error"].is_null()).await;
    set_rows(&operator, json!([{ "name": "blank" }, { "id": 2 }])).await;
    until_error(&operator, "item 1 has no key").await;

    operator.must(&words("schedule pause rows")).await;
    set_rows(&operator, json!([{ "id": 1 }, { "id": 2, "changed": true }, { "id": 3 }])).await;
    until_trigger(&operator, "the waiting item", |trigger| trigger["waiting"] == 1).await;
    operator.must(&words("trigger set rows --remember 7d")).await;
    operator.must(&words("schedule resume rows")).await;
    until_counted_once(&operator, 2..4).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_pages_of_existing_items_start_no_jobs() {
    let cluster = Cluster::start("polling-pages", 1, 4).await;
    let operator = ready_operator(&cluster).await;
    deploy(&operator).await;
    let page = "[.value[] | select(.id > ($input.cursor // 0))][:2] | {items: ., cursor: (map(.id) | max)}";
    let read = json!({ "call": "state.get", "with": { "key": "rows" }, "output": { "as": page } });
    let count = json!({ "call": "state.add", "with": { "key": "polls" }, "output": { "as": "$input" } });
    let source = document("pages", &json!([{ "count": count }, { "read": read }]));
    operator.run_with(&words("workflow deploy - -o json"), &source).await.json(0);
    let rows_until = |last: u64| (1..=last).map(|id| json!({ "id": id })).collect();
    set_rows(&operator, rows_until(5)).await;

    operator.must(&words(&CREATE.replace("test/source", "test/pages"))).await;
    until("a poll after the three pages", JOB_BOUND, || async {
        let polls = operator.try_run(&words("state get test polls -o json")).await?;
        let count = serde_json::from_str::<Value>(&polls).expect("it is JSON")["value"].as_u64();
        if count > Some(3) { Ok(()) } else { Err(polls) }
    })
    .await;
    set_rows(&operator, rows_until(8)).await;

    until_counted_once(&operator, 6..9).await;
    assert_eq!(operator.json(&words("trigger get rows")).await["error"], Value::Null);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: kills nodes"]
async fn each_item_has_one_job_although_the_leader_dies() {
    let mut cluster = Cluster::start("polling-kill", 3, 4).await;
    let operator = ready_operator(&cluster).await;
    deploy(&operator).await;
    set_rows(&operator, (100..250).map(|id| json!({ "id": id })).collect()).await;
    let leader = cluster.leader(&cluster.up()).await;

    operator.must(&words(&format!("{CREATE} --include-existing"))).await;
    let trigger = until_trigger(&operator, "the first jobs", |trigger| trigger["fired"] != 0).await;
    cluster.nodes[leader].kill();
    assert_ne!(trigger["fired"], 150, "the poll had ended before the kill");

    // Only the interrupted poll still has the other items.
    set_rows(&operator, json!([{ "id": 100 }, { "id": 250 }])).await;
    until_counted_once(&operator, 100..251).await;
}
