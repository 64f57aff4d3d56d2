//! `fleetctl` finds workflows and jobs by the names that people know, and warns about mistakes on the way to the fleet.

use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::tool::{Operator, text, words};
use crate::operator::jobs::until_state;

/// The workflow `namespace/book-invoice` with one task.
fn booking(namespace: &str, task: &Value) -> Vec<u8> {
    let document = json!({ "dsl": "1.0.3", "namespace": namespace, "name": "book-invoice", "version": "1.0.0" });
    json!({ "document": document, "do": [{ "book": task }] }).to_string().into_bytes()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn workflow_is_found_without_its_namespace() {
    let cluster = Cluster::start("op-short-names", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&words("queue create invoices")).await;
    let task = json!({ "set": { "note": "${ [\"Booked\"] | .[] }" } });
    for line in ["workflow deploy -", "submit -"] {
        let output = operator.run_with(&words(line), &booking("finance", &task)).await;
        assert!(
            output.code == Some(0) && output.stderr.contains("warning: the expression can have several results"),
            "{output:?}"
        );
    }
    for name in ["book-invoice", "book-invoice:1.0.0"] {
        assert_eq!(operator.json(&["submit", name, "--wait"]).await, json!({ "note": "Booked" }));
    }
    let misspelt = operator.run(&words("submit book-invoce")).await;
    assert!(
        misspelt.code == Some(3) && misspelt.stderr.contains("Did you mean `finance/book-invoice`?"),
        "{misspelt:?}"
    );

    assert_eq!(operator.run_with(&words("workflow deploy -"), &booking("sales", &task)).await.code, Some(0));
    let twice = operator.run(&words("submit book-invoice")).await;
    assert!(
        twice.code == Some(2) && twice.stderr.contains("`finance/book-invoice` or `sales/book-invoice`"),
        "{twice:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn job_is_found_by_its_reference_and_as_a_failure() {
    let cluster = Cluster::start("op-references", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&words("queue create invoices --retries 1")).await;
    operator.must(&words("queue create credits --retries 0")).await;
    let broken =
        booking("finance", &json!({ "raise": { "error": { "type": "https://example.com/no", "status": 400 } } }));
    let submit = async |queue: &str, reference: &str, state: &str| {
        let line = ["submit", "-", "--queue", queue, "--reference", reference, "-o", "json"];
        let job = text(&operator.run_with(&line, &broken).await.json(0)["jobId"]);
        until_state(&operator, &job, &[state]).await;
        job
    };
    let found = async |name: &str| text(&operator.json(&["job", "get", name]).await["jobId"]);
    let dead = submit("invoices", "INV-2185", "dead_lettered").await;
    let failed = submit("credits", "2185", "failed").await;
    assert_eq!(
        (found("INV-2185").await, found("2185").await, found(&dead[..30]).await),
        (dead.clone(), failed.clone(), dead.clone())
    );
    for verb in ["logs", "files", "journal", "definition"] {
        operator.must(&["job", verb, "INV-2185"]).await;
    }
    assert_eq!(operator.run(&words("job get INV-1")).await.code, Some(3));

    for (flags, expected) in
        [("--failed", vec![&failed, &dead]), ("--state failed", vec![&failed]), ("--search inv-21", vec![&dead])]
    {
        let listed = operator.json(&words(&format!("job list {flags}"))).await;
        let ids: Vec<String> = listed["jobs"].as_array().unwrap().iter().map(|job| text(&job["jobId"])).collect();
        assert_eq!(Vec::from_iter(&ids), expected, "{flags}");
    }

    let retry = text(&operator.json(&words("job retry INV-2185")).await["jobId"]);
    assert_eq!(found("INV-2185").await, retry, "a retry takes over the reference");
    let other = submit("credits", "INV-2185", "failed").await;
    let refused = operator.run(&words("job cancel INV-2185")).await;
    assert!(
        refused.code == Some(2) && refused.stderr.contains(&other) && refused.stderr.contains(&retry),
        "{refused:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reference_that_looks_like_an_id_means_no_other_job() {
    let cluster = Cluster::start("op-id-references", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&words("queue create invoices")).await;
    operator.must(&words("queue pause invoices")).await;
    let file = booking("finance", &json!({ "set": { "booked": true } }));
    let submit = async |reference: &str| {
        let line = ["submit", "-", "--queue", "invoices", "--reference", reference, "-o", "json"];
        text(&operator.run_with(&line, &file).await.json(0)["jobId"])
    };
    let found = async |name: &str| text(&operator.json(&["job", "get", name]).await["jobId"]);
    for reference in ["7c9e6679-7425-40de-944b-e07fc1f90ae7", "9e107d9d372bb6826bd81d3542a419d6"] {
        let job = submit(reference).await;
        assert_eq!(found(reference).await, job, "no job has this id");
    }
    assert_eq!(operator.run(&words("job get 7c9e6679-7425-40de-944b-000000000000")).await.code, Some(3));

    let first = submit("first").await;
    submit(&first).await;
    assert_eq!(found(&first).await, first, "a whole id means its job");

    let (prefix, second) = (&first[..30], submit(&first[..30]).await);
    let refused = operator.run(&["job", "cancel", prefix]).await;
    assert!(
        refused.code == Some(2) && refused.stderr.contains(&first) && refused.stderr.contains(&second),
        "{refused:?}"
    );
    for job in [&first, &second] {
        assert_eq!(operator.json(&["job", "get", job]).await["state"], "queued");
    }
    operator.must(&["job", "cancel", &first]).await;

    // At most 17 ids are needed until two begin with the same digit.
    let mut ids = vec![first, second];
    let digit = loop {
        let id = submit(&format!("filler {}", ids.len())).await;
        if ids.iter().any(|other| other[..1] == id[..1]) {
            break id[..1].to_owned();
        }
        ids.push(id);
    };
    let job = submit(&digit).await;
    assert_eq!(found(&digit).await, job, "the prefix has several jobs");
}
