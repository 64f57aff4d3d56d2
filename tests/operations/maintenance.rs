//! Pauses, restarts, isolation and the whole maintenance of a node.

mod nodes;
mod pause;

use serde_json::Value;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::tool::{Operator, words};
use crate::harness::wait::until;

fn operator_of(cluster: &Cluster) -> Operator {
    Operator::at(cluster.nodes.iter().map(|node| node.endpoint()).collect::<Vec<_>>().join(","))
}

/// Waits until the JSON output of the command `line` meets a condition, and returns it.
async fn until_shown(operator: &Operator, line: &str, is_met: impl Fn(&Value) -> bool) -> Value {
    until(line, START_BOUND, || async {
        let shown = operator.try_run(&words(&format!("{line} -o json"))).await?;
        serde_json::from_str(&shown).ok().filter(&is_met).ok_or(shown)
    })
    .await
}

/// Runs a command that must end with `code`, and checks that its messages have all `parts`.
async fn refused(operator: &Operator, arguments: &[&str], code: i32, parts: &[&str]) {
    let output = operator.run(arguments).await;
    assert!(
        output.code == Some(code) && parts.iter().all(|part| output.stderr.contains(part)),
        "{parts:?}: {output:?}"
    );
}
