//! Folders and variables stay within the scope of their team.

use serde_json::json;

use super::fixture::{PRIVATE, Teams, refused};
use super::secrets::with_key;
use crate::harness::tool::words;
use crate::operations::folders::Checkout;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn folder_and_variables_belong_to_their_team() {
    let teams = Teams::start("teams-folders", 1).await;
    teams.beta.until_accepted(&words("variable list")).await;
    teams.beta.must(&["workflow", "deploy", &teams.echo("beta/echo")]).await;
    let beta = Checkout::new(&teams.cluster, &teams.beta, "folder");
    let schedules = "schedules: {bills: {workflow: beta/echo, cron: '0 2 1 1 *'}}";
    beta.write("fleet.yaml", &format!("name: team\nvariables: {{beta: {{iban: '{PRIVATE}'}}}}\n{schedules}"));
    let viewer = Checkout::new(&teams.cluster, &with_key(&teams.admin, "reader", "--role viewer").await, "folder");
    viewer.refused("", "folder.apply").await;
    assert_eq!(viewer.apply("--dry-run").await, beta.apply("").await);

    let developer = with_key(&teams.admin, "author", "--role developer").await;
    let queues = Checkout::new(&teams.cluster, &developer, "queues");
    queues.write("fleet.yaml", "name: queues\nqueues: {orders: }");
    queues.refused("", "queue.control").await;

    let alpha = Checkout::new(&teams.cluster, &teams.alpha, "folder");
    alpha.refused("", "outside your scope").await;
    alpha.write("fleet.yaml", "name: team");
    assert_eq!(alpha.apply("--prune-all").await, "");
    refused(&teams.alpha, "variable get beta iban", "outside your scope").await;
    let copy = teams.cluster.root().join("copy").display().to_string();
    assert!(!teams.alpha.json(&["export", &copy]).await.to_string().contains("beta"));

    let read = json!({ "call": "state.variables", "with": { "names": ["iban"] } });
    let job = teams.submit(&teams.alpha, "alpha/read", &read).await;
    assert!(teams.error(&job).await.contains("alpha/iban"));

    // The job parks while it waits, and is then replayed without the variable.
    let ask = json!({ "call": "approval", "with": { "title": "Continue?" }, "output": { "as": "$input" } });
    let job = teams.submit(&teams.beta, "beta/read", &json!({ "do": [{ "read": read }, { "ask": ask }] })).await;
    teams.until(&job, "awaiting_approval").await;
    assert_eq!(beta.apply("--prune-all").await, "delete schedule bills, delete variable beta/iban");
    teams.admin.must(&["approval", "grant", &job]).await;
    assert_eq!(teams.output(&job).await, json!({ "iban": PRIVATE }));
}
