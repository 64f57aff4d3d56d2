//! Child jobs: a team starts no workflow of another team, also not through a workflow or a job of somebody else.

use fleet_core::{ErrorKind, SiteName};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use prost::Message;
use serde_json::json;

use super::calls::{call, connect};
use super::fixture::{Teams, listed, refused, run, submitted};
use crate::harness::tool::words;

const OUTSIDE: &str = "namespace `beta` is outside your scope";

/// A fleet in which an administrator has deployed `alpha/gateway`, which runs `beta/pay`.
async fn with_gateway(name: &str) -> (Teams, String) {
    let teams = Teams::start(name, 1).await;
    let gateway = teams.file("alpha/gateway", &run("beta/pay"));
    teams.admin.must(&["workflow", "deploy", &teams.echo("beta/pay"), &gateway]).await;
    (teams, gateway)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn team_reuses_no_parent_of_a_wider_scope() {
    let (teams, gateway) = with_gateway("teams-parents").await;
    let job = submitted(&teams.admin, &format!("submit {gateway}")).await;
    teams.until(&job, "completed").await;
    teams.admin.must(&words(&format!("schedule create daily {gateway} --every 1d"))).await;
    teams.admin.must(&words("queue create bills --workflow alpha/gateway")).await;
    teams.alpha.must(&words("schedule pause daily")).await;
    for line in [
        "submit alpha/gateway",
        &format!("submit {}", teams.file("alpha/outer", &run("alpha/gateway"))),
        "queue add bills --data {}",
        &format!("job retry {job}"),
        r#"schedule set daily --input {"amount":9999}"#,
        "schedule trigger daily",
        "schedule resume daily",
        "schedule backfill daily --from 2026-01-01 --to 2026-01-02",
    ] {
        refused(&teams.alpha, line, OUTSIDE).await;
    }
    let all = v1::ChangeJobsRequest { action: v1::JobsAction::Retry.into(), ..Default::default() };
    let filter = Some(v1::JobFilter { workflow: "alpha/gateway".to_owned(), ..Default::default() });
    for request in
        [v1::ChangeJobsRequest { jobs: vec![job.clone()], ..all.clone() }, v1::ChangeJobsRequest { filter, ..all }]
    {
        let (channel, message) = (connect(&teams).await, request.encode_to_vec());
        let error =
            call(&channel, Method::FleetChangeJobs, &teams.alpha_key, &message).await.expect_err("it is refused");
        assert!(error.message.contains(OUTSIDE), "{error}");
    }
    let corrected = teams.alpha.run(&["job", "retry", &job, "--input", "{}", "--from-beginning"]).await;
    assert!(corrected.stderr.contains(OUTSIDE), "{corrected:#?}");
    assert_eq!(listed(&teams.beta, "--workflow beta/pay").await.len(), 1);
    teams.until(&submitted(&teams.admin, &format!("job retry {job} --again")).await, "completed").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn team_continues_with_no_version_of_a_wider_scope() {
    let (teams, _) = with_gateway("teams-corrected").await;
    let stop = json!({ "raise": { "error": { "type": "https://alpha.example/no", "status": 500 } } });
    let job = teams.submit(&teams.alpha, "alpha/gateway:0.1.0", &stop).await;
    teams.until(&job, "failed").await;
    for which in [job.as_str(), "--workflow alpha/gateway --yes"] {
        for version in ["1.0.0", "latest"] {
            refused(&teams.alpha, &format!("job retry {which} --workflow-version {version}"), OUTSIDE).await;
        }
    }
    assert_eq!(listed(&teams.beta, "--workflow beta/pay").await.len(), 0);
    teams.alpha.must(&["workflow", "deploy", &teams.echo("alpha/gateway:2.0.0")]).await;
    teams
        .until(&submitted(&teams.alpha, &format!("job retry {job} --workflow-version latest")).await, "completed")
        .await;

    idempotency_key_starts_no_version_of_a_wider_scope(&teams).await;
}

/// With the earlier job's definition, which names another site, the key would stand for a new job.
async fn idempotency_key_starts_no_version_of_a_wider_scope(teams: &Teams) {
    let metadata = json!({ "fleet": { "site": "plant" } });
    let document =
        json!({ "dsl": "1.0.3", "namespace": "alpha", "name": "gateway", "version": "1.5.0", "metadata": metadata });
    let file = teams.cluster.root().join("gateway-at-plant.json");
    std::fs::write(&file, json!({ "document": document, "do": [{ "step": run("beta/pay") }] }).to_string())
        .expect("it is written");
    let line = format!("submit {} --site {} --idempotency-key k", file.display(), SiteName::default());
    let earlier = submitted(&teams.admin, &line).await;

    let request = v1::SubmitRequest {
        deployed: "alpha/gateway".to_owned(),
        idempotency_key: "k".to_owned(),
        ..Default::default()
    };
    let channel = connect(teams).await;
    let message = request.encode_to_vec();
    let error = call(&channel, Method::FleetSubmit, &teams.alpha_key, &message).await.expect_err("the key is used");
    assert!(error.kind == ErrorKind::Conflict && error.message.contains(&earlier), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deletion_uncovers_no_parent_of_a_wider_scope() {
    let (teams, _) = with_gateway("teams-versions").await;
    teams.alpha.must(&["workflow", "deploy", &teams.echo("alpha/gateway:2.0.0")]).await;
    let listen = json!({ "listen": { "to": { "one": { "with": { "type": "go" } } } } });
    let later = json!({ "do": [{ "wait": listen }, { "run": run("alpha/gateway") }] });
    let job = teams.submit(&teams.alpha, "alpha/later", &later).await;
    refused(&teams.alpha, "workflow delete alpha/gateway:2.0.0", OUTSIDE).await;
    teams.admin.must(&words("grant add event go --to alpha")).await;
    teams.admin.must(&words("event publish go")).await;
    teams.until(&job, "completed").await;
    assert_eq!(listed(&teams.beta, "--workflow beta/pay").await.len(), 0);
    for version in ["1.0.0", "2.0.0"] {
        teams.alpha.must(&["workflow", "delete", &format!("alpha/gateway:{version}")]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn team_follows_no_release_of_a_wider_scope() {
    let (teams, _) = with_gateway("teams-follow").await;
    teams.alpha.must(&words(&format!("schedule create daily {} --every 1d", teams.echo("alpha/gateway")))).await;
    refused(&teams.alpha, "schedule set daily --follow-latest", OUTSIDE).await;

    team_deploys_parents_with_their_new_children(&teams).await;
}

/// A wait for each workflow that does not exist yet would exceed the deadline of the request.
async fn team_deploys_parents_with_their_new_children(teams: &Teams) {
    let parent = |number: u32| teams.file(&format!("alpha/link{number}"), &run(&format!("alpha/link{}", number + 1)));
    let parents = (0..8).map(parent).collect::<Vec<_>>().join(" ");
    for target in ["beta/pay", "beta/missing", "alpha/gateway"] {
        let child = teams.file("alpha/link8", &run(target));
        refused(&teams.alpha, &format!("workflow deploy {parents} {child}"), OUTSIDE).await;
    }

    teams.alpha.must(&words(&format!("workflow deploy {parents} {}", teams.echo("alpha/link8")))).await;
    teams.until(&submitted(&teams.alpha, "submit alpha/link7").await, "completed").await;
}
