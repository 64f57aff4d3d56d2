//! Services pass the same policies as jobs, and take neither the requests nor the numbers of another team.

use serde_json::{Value, json};

use super::fixture::{Teams, refused};
use crate::harness::cluster::{Cluster, free_port};
use crate::harness::services::{is_settled, web};
use crate::harness::tool::{Operator, words};

async fn start(name: &str) -> Teams {
    let mut cluster = Cluster::new_secured(name, 2);
    let config = cluster.write_config("robot: {allow: {shell: true, secrets: ['*']}}");
    cluster.add_node(&["--config", &config]).await;
    let teams = Teams::of(cluster).await;
    teams.admin.until_services().await;
    teams
}

/// Deploys the service `web` of `namespace` with the settings in `own`. The error has the messages.
async fn deploy(caller: &Operator, namespace: &str, port: u16, own: Value) -> Result<(), String> {
    let file = json!({ "name": namespace, "services": { "web": web(namespace, port, 1, &json!({ "x-fleet": own })) } });
    let output = caller.deploy_with(&file, &[]).await;
    if output.code == Some(0) { Ok(()) } else { Err(output.stderr) }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn policies_and_queues_apply_to_services() {
    let teams = start("teams-service-policies").await;
    let port = free_port();
    deploy(&teams.beta, "beta", port, json!({})).await.unwrap();
    teams.admin.must(&words("queue create aq --namespaces alpha")).await;
    let scaled = json!({ "autoscale": { "queue": { "name": "aq" } } });
    assert!(
        deploy(&teams.beta, "beta", port, scaled.clone())
            .await
            .unwrap_err()
            .contains("queue `aq` is outside your scope")
    );
    teams.admin.must(&words("queue create open")).await;
    let key = teams.admin.create_key("narrow", &words("--role operator --namespaces beta --queues bq")).await;
    let narrow = teams.admin.with_key(&key);
    let by_open = json!({ "autoscale": { "queue": { "name": "open" } } });
    assert!(deploy(&narrow, "beta", port, by_open).await.unwrap_err().contains("queue `open` is outside your scope"));

    teams.admin.must(&words("policy set * --capability secret --deny")).await;
    let with_secret = json!({ "secrets": { "KEY": "key" } });
    assert!(deploy(&teams.admin, "beta", port, with_secret).await.unwrap_err().contains("denies `secret`"));
    teams.admin.must(&words("policy set * --capability shell --deny")).await;
    teams.admin.must(&words("policy set alpha --capability shell --allow")).await;
    assert!(deploy(&teams.beta, "beta", port, json!({})).await.unwrap_err().contains("denies `shell`"));
    let policies = teams.cluster.root().join("policies.yaml");
    std::fs::write(&policies, "web: {min: 2, max: 2, cpu: 70}").unwrap();
    for line in ["service restart web", "service scale web=2", &format!("service autoscale {}", policies.display())] {
        refused(&teams.beta, line, "denies `shell`").await;
    }
    teams.beta.must(&words("service scale web=0")).await;
    deploy(&teams.alpha, "alpha", free_port(), scaled).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn service_gets_no_secret_after_the_deletion_of_its_grant() {
    let teams = start("teams-service-grant").await;
    assert_eq!(teams.admin.run_with(&words("secret set key"), b"first").await.code, Some(0));
    teams.admin.must(&words("grant add secret key --to beta")).await;
    deploy(&teams.beta, "beta", free_port(), json!({ "secrets": { "KEY": "key" } })).await.unwrap();
    // The version of a restart has the author of the one that it repeats.
    teams.admin.must(&words("service restart beta/web")).await;
    teams.beta.until_service("beta/web", "settled", is_settled).await;
    teams.admin.must(&words("grant delete secret key --to beta")).await;

    for line in ["service restart beta/web", "service scale beta/web=2"] {
        refused(&teams.beta, line, "may not use the secret `key`").await;
    }
    let says_why =
        |service: &Value| service.to_string().contains("no new replica can start: the namespace `beta` may not use");
    teams.beta.until_service("beta/web", "without its secret", says_why).await;

    teams.admin.must(&words("grant add secret key --to beta")).await;
    teams.beta.must(&words("service restart beta/web")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn team_cannot_take_the_requests_of_another() {
    let teams = start("teams-service-hosts").await;
    let port = free_port();
    let named = |host: &str| json!({ "hosts": [host] });
    for of_alpha in [json!({}), named("*.alpha.test")] {
        deploy(&teams.alpha, "alpha", port, of_alpha).await.unwrap();
        for host in ["pay.alpha.test", "*.pay.alpha.test"] {
            let messages = deploy(&teams.beta, "beta", port, named(host)).await.unwrap_err();
            assert!(messages.contains("outside your scope receives the requests"), "{messages}");
        }
    }

    // A name that an administrator has given stays through updates, but a rollback does not bring it back.
    deploy(&teams.admin, "beta", port, named("*.pay.alpha.test")).await.unwrap();
    deploy(&teams.beta, "beta", port, named("eu.pay.alpha.test")).await.unwrap();
    teams.beta.must(&words("service restart web")).await;
    deploy(&teams.beta, "beta", port, named("beta.test")).await.unwrap();
    refused(&teams.beta, "service rollback web", "outside your scope receives the requests").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn team_cannot_take_a_path_or_the_users_of_another() {
    let teams = start("teams-service-paths").await;
    let port = free_port();
    let at = |path: &str| json!({ "hosts": ["shop.test"], "paths": [path] });
    deploy(&teams.alpha, "alpha", port, at("/")).await.unwrap();
    deploy(&teams.admin, "beta", port, at("/blog")).await.unwrap();
    teams.beta.must(&words("service restart web")).await;
    assert!(deploy(&teams.beta, "beta", port, at("/pay")).await.unwrap_err().contains("outside your scope receives"));

    assert_eq!(teams.admin.run_with(&words("secret set users --namespace alpha"), b"x").await.code, Some(0));
    let messages = deploy(&teams.beta, "beta", free_port(), json!({ "basic-auth": "users" })).await.unwrap_err();
    assert!(messages.contains("may not use the secret `users`"), "{messages}");
}
