//! The recorded results of jq, as jobs of a real node. With `FLEET_TEST_FLEETD`, this judges an optimized program.

use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{submit, until_job};

const BUILTINS: &str = include_str!("../../crates/language/workflow/tests/jq/builtins.tsv");
const CORRECTIONS: &str = include_str!("../../crates/language/workflow/tests/jq/corrections.tsv");

/// Each expression that jq evaluates without an error, with all its outputs as an array.
fn cases() -> impl Iterator<Item = (String, Value)> {
    let lines = BUILTINS.lines().chain(CORRECTIONS.lines()).filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| {
        let (input, program, outputs) = match line.split('\t').collect::<Vec<_>>()[..] {
            [_builtin, input, program, outputs] => (input, program, outputs),
            [program, outputs, _earlier_outputs] => ("null", program, outputs),
            _ => panic!("this is no case: {line}"),
        };
        (outputs != "error").then(|| (format!("${{ {input} | [{program}] }}"), outputs.parse().expect(line)))
    })
}

/// Functions such as `sin` may differ in the last digits.
fn rounded(value: &Value) -> Value {
    match value {
        Value::Number(number) => json!({"rounded": format!("{:.12e}", number.as_f64().expect("a number") + 0.0)}),
        Value::Array(items) => items.iter().map(rounded).collect(),
        Value::Object(members) => members.iter().map(|(key, value)| (key.clone(), rounded(value))).collect(),
        other => other.clone(),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_gives_the_results_of_jq() {
    let cluster = Cluster::start("jq-results", 1, 4).await;
    let client = cluster.client_of(&[0]);
    let mut jobs = Vec::new();
    for (expression, expected) in cases() {
        let workflow = json!({
            "document": {
                "dsl": "1.0.3", "namespace": "tests", "name": "jq", "version": "1.0.0",
                "metadata": {"fleet": {"strict": false}},
            },
            "do": [{"only": {"set": {"outputs": expression}}}],
        });
        jobs.push((submit(&client, workflow.to_string().into_bytes()).await, expression, expected));
    }
    assert!(jobs.len() > 300, "only {} cases were read", jobs.len());

    let mut wrong = Vec::new();
    for (id, expression, expected) in jobs {
        let job = until_job(&client, id, "ended", |job| job.ended_ms > 0).await;
        let output: Value = serde_json::from_slice(&job.output).unwrap_or_default();
        if rounded(&output["outputs"]) != rounded(&expected) {
            wrong.push(format!("{expression}\n  expected {expected}\n  found    {output} {}", job.reason));
        }
    }
    assert!(wrong.is_empty(), "{} cases differ:\n{}", wrong.len(), wrong.join("\n"));
}
