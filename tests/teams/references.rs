//! References, idempotency keys and job ids: one team never takes those of another, and no conflict looks like success.

use fleet_core::{ErrorKind, JobId, SiteName};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use prost::Message;
use serde_json::{Value, json};

use super::calls::{call, connect};
use super::fixture::{Teams, listed, refused, submitted};
use crate::harness::jobs::read;
use crate::harness::tool::{Operator, words};

/// Adds the item with the reference `INV-1` to the queue `invoices`. Returns the numbers of added and existing items.
async fn add(caller: &Operator, file: &str) -> (Value, Value) {
    let line = format!(r#"queue add invoices --workflow {file} --data {{"id":"INV-1"}} --reference-field id"#);
    let mut result = caller.json(&words(&line)).await;
    (result["added"].take(), result["existing"].take())
}

fn counts(added: u64, existing: u64) -> (Value, Value) {
    (added.into(), existing.into())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_namespace_has_its_own_references() {
    let teams = Teams::start("teams-references", 1).await;
    teams.admin.must(&words("queue create invoices --namespaces alpha,beta")).await;
    let mut jobs = Vec::new();
    for (team, caller) in [("alpha", &teams.alpha), ("beta", &teams.beta)] {
        let file = teams.echo(&format!("{team}/order"));
        let line = format!(r#"submit {file} --queue default --reference 1001 --input {{"team":"{team}"}}"#);
        let job = submitted(caller, &line).await;
        assert_eq!(teams.output(&job).await, json!({ "team": team }));
        assert_eq!(caller.json(&words(&line)).await, json!({ "jobId": job, "existing": true }));
        assert_eq!([add(caller, &file).await, add(caller, &file).await], [counts(1, 0), counts(0, 1)]);
        assert_eq!(listed(caller, "--reference INV-1").await.len(), 1);
        jobs.push(job);
    }
    assert_eq!(listed(&teams.admin, "--reference 1001").await.len(), 2);
    assert_eq!(listed(&teams.admin, "--reference INV-1 --queue invoices").await.len(), 2);

    let retry = submitted(&teams.beta, &format!("job retry {} --again", jobs[1])).await;
    let repeat =
        format!(r#"submit {} --queue default --reference 1001 --input {{"team":"beta"}}"#, teams.echo("beta/order"));
    assert_eq!(submitted(&teams.beta, &repeat).await, retry);
    let other = format!("submit {} --queue default --reference 1001", teams.echo("beta/refund"));
    refused(&teams.beta, &other, "runs another workflow, beta/order").await;
    let add = format!(
        r#"queue add default --data {{"id":"1001"}} --reference-field id --workflow {}"#,
        teams.echo("beta/refund")
    );
    refused(&teams.beta, &add, "runs another workflow, beta/order").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_and_ids_of_other_jobs_are_conflicts() {
    let teams = Teams::start("teams-keys", 1).await;
    let (of_alpha, of_beta) = (teams.echo("alpha/order"), teams.echo("beta/order"));
    let (key, client) = (teams.alpha_key.as_str(), teams.cluster.client());
    let channel = connect(&teams).await;
    let submit_as = async |job: JobId| {
        let workflow = std::fs::read(&of_alpha).expect("it exists");
        let request = v1::SubmitRequest { job_id: job.as_bytes().to_vec(), workflow, ..Default::default() };
        let message = request.encode_to_vec();
        call(&channel, Method::FleetSubmit, key, &message).await
    };
    // Alpha asks for the id that the next key of beta stands for.
    let derived = JobId::from_idempotency_key(&SiteName::default(), "beta", "k");
    submit_as(derived).await.expect("alpha gets another id");
    let first = submitted(&teams.beta, &format!("submit {of_beta} --idempotency-key k")).await;
    assert_eq!(first, derived.to_string());
    assert_ne!(submitted(&teams.alpha, &format!("submit {of_alpha} --idempotency-key k")).await, first);
    for change in [r#"--input {"a":1}"#, "--queue default --reference r", "--priority 1"] {
        let output = teams.beta.run(&words(&format!("submit {of_beta} --idempotency-key k {change}"))).await;
        assert!(output.code != Some(0) && output.stderr.contains(&first), "{change}: {output:?}");
    }

    let job = submitted(&teams.beta, &format!("submit {of_beta}")).await;
    assert_eq!(submit_as(job.parse().expect("an id")).await.expect_err("it is taken").kind, ErrorKind::Conflict);
    assert_eq!(read(&client, &job).await.expect("it exists").workflow, "beta/order:1.0.0");
}
