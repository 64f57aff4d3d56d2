//! Queues and slots: one team neither blocks the queues of another, nor sees their details.

use serde_json::{Value, json};

use super::fixture::{Teams, refused, submitted};
use crate::harness::cluster::Cluster;
use crate::harness::recorder::Recorder;
use crate::harness::tool::{send, words};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn queue_accepts_only_its_namespaces() {
    let teams = Teams::start("teams-queues", 1).await;
    let (of_alpha, of_beta) = (teams.echo("alpha/order"), teams.echo("beta/order"));
    teams.admin.must(&words("queue create bills --concurrency 1")).await;
    teams.admin.must(&words("grant add queue bills --to alpha")).await;
    let earlier = submitted(&teams.alpha, &format!("submit {of_alpha} --queue bills")).await;
    teams.until(&earlier, "completed").await;
    teams.alpha.must(&words(&format!("schedule create daily {of_alpha} --every 1d --queue bills"))).await;
    refused(&teams.admin, "queue set bills --namespaces beta", "would refuse the jobs of schedule `daily`").await;
    refused(&teams.beta, &format!("schedule create daily {of_beta} --every 1d"), "Choose another name").await;
    teams.alpha.must(&words("schedule delete daily --yes")).await;
    teams.admin.must(&words("queue set bills --namespaces beta")).await;
    teams.admin.must(&words("queue set bills --retries 1")).await;
    assert_eq!(teams.beta.json(&words("queue get bills")).await["rules"]["namespaces"], json!(["beta"]));

    for line in [
        format!("submit {of_alpha} --queue bills"),
        format!("queue add bills --workflow {of_alpha} --data {{}}"),
        format!("schedule create daily {of_alpha} --every 1d --queue bills"),
        format!("job retry {earlier} --again"),
    ] {
        refused(&teams.alpha, &line, "accepts no jobs of namespace `alpha`").await;
    }
    refused(&teams.alpha, "queue set bills --namespaces alpha", "outside your scope").await;
    refused(&teams.admin, "queue set bills --workflow alpha/order", "no jobs of its own workflow").await;
    refused(&teams.admin, "queue set default --namespaces beta", "child jobs").await;
    teams.until(&submitted(&teams.beta, &format!("submit {of_beta} --queue bills")).await, "completed").await;

    let key = teams.admin.create_key("ops", &words("--role operator")).await;
    let (status, queue) =
        send(teams.http_port(), "PATCH", "/api/v1/queues/bills", &[("X-API-Key", &key)], r#"{"namespaces": []}"#).await;
    assert_eq!((status, &queue["rules"]["namespaces"]), (200, &Value::Null), "{queue}");
    teams.alpha.must(&words(&format!("submit {of_alpha} --queue bills"))).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn queues_hide_the_details_of_other_teams() {
    let teams = Teams::start("teams-queue-list", 1).await;
    teams.admin.must(&words("queue create bills --workflow beta/pay --key .iban")).await;
    teams.admin.must(&words("queue create orders --workflow alpha/order --key .customer")).await;
    assert!(!teams.alpha.must(&words("queue list")).await.contains("bills"));
    teams.admin.must(&words("grant add queue bills --to *")).await;
    let shown = teams.alpha.json(&words("queue list")).await.to_string();
    assert!(["bills", "alpha/order", ".customer"].iter().all(|part| shown.contains(part)), "{shown}");
    for shown in [shown, teams.alpha.must(&words("queue get bills")).await] {
        assert!(!shown.contains("beta") && !shown.contains("iban"), "{shown}");
    }
    teams.admin.must(&words("queue set bills --namespaces beta")).await;
    assert!(!teams.alpha.must(&words("queue list")).await.contains("bills"));
    refused(&teams.alpha, "queue get bills", "outside your scope").await;
    assert_eq!(teams.beta.json(&words("queue get bills")).await["rules"]["key"], ".iban");

    shared_queue_hides_its_oldest_job(&teams).await;
}

async fn shared_queue_hides_its_oldest_job(teams: &Teams) {
    let key = teams.admin.create_key("pauser", &words("--role operator --namespaces alpha --queues shared")).await;
    let team = teams.admin.with_key(&key);
    let created = team.run_with(&words("queue create shared"), b"").await;
    assert_eq!(created.code, Some(0), "{created:?}");
    teams.admin.must(&words("grant add queue shared --to beta")).await;

    teams.admin.must(&words("queue pause shared")).await;
    submitted(&teams.beta, &format!("submit {} --queue shared", teams.echo("beta/order"))).await;
    refused(&team, "queue delete shared --yes", "ask an administrator to cancel the jobs outside").await;
    for line in ["queue get shared", "queue pause shared", "queue set shared --retries 1"] {
        assert!(teams.admin.json(&words(line)).await["oldestAt"].is_string(), "{line}");
        assert!(team.json(&words(line)).await["oldestAt"].is_null(), "{line}");
    }

    submitted(&team, &format!("submit {} --queue shared", teams.echo("alpha/order"))).await;
    teams.admin.must(&words("queue pause default")).await;
    submitted(&teams.alpha, &format!("submit {}", teams.echo("alpha/order"))).await;
    for (caller, line, queued) in [
        (&teams.admin, "status", 3),
        (&teams.admin, "queue get shared", 2),
        (&teams.alpha, "status", 2),
        (&teams.alpha, "queue get default", 1),
        (&teams.beta, "queue get default", 0),
        (&team, "status", 1),
        (&team, "queue get shared", 1),
        (&team, "queue pause shared", 1),
    ] {
        let shown = caller.json(&words(line)).await;
        assert_eq!((&shown["jobs"]["queued"], &shown["sharedCounts"]), (&json!(queued), &Value::Null), "{line}");
    }

    let headers = [("X-API-Key", teams.alpha_key.as_str()), ("Accept", "text/html")];
    let (_, overview) = send(teams.http_port(), "GET", "/", &headers, "").await;
    assert!(overview.to_string().contains(">2 queued<"), "{overview}");

    teams.admin.must(&words("queue set shared --namespaces beta")).await;
    assert!(teams.beta.json(&words("queue get shared")).await["oldestAt"].is_string());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn policy_limits_the_slots_of_a_namespace() {
    let (teams, recorder) = (Teams::start("teams-slots", 1).await, Recorder::start().await);
    let busy = json!({ "call": "http", "with": { "method": "post", "endpoint": format!("{}/busy?ms=600000", recorder.url()) } });
    let line = format!("submit {} --priority 20", teams.file("alpha/busy", &busy));
    // A job that runs already counts too.
    let mut jobs = vec![submitted(&teams.alpha, &line).await];
    recorder.until_requested("busy").await;
    teams.admin.must(&words("policy set alpha --slots 2")).await;
    for _ in 0..5 {
        jobs.push(submitted(&teams.alpha, &line).await);
    }
    recorder.until_repeated("busy", 1).await;
    teams.until(&submitted(&teams.beta, &format!("submit {}", teams.echo("beta/order"))).await, "completed").await;
    teams.until_reason(&jobs[2], "all the slots that a policy allows (2)").await;
    teams.alpha.must(&["job", "cancel", &jobs[0]]).await;
    recorder.until_repeated("busy", 2).await;
    teams.until_reason(&jobs[3], "allows (2); see `fleetctl policy list`, or ask an administrator").await;
    assert_eq!(recorder.of_step("busy").len(), 3);

    // A job that has started under the policy frees its slot too.
    teams.alpha.must(&["job", "cancel", &jobs[1]]).await;
    recorder.until_repeated("busy", 3).await;
    teams.until_reason(&jobs[4], "all the slots").await;

    teams.admin.must(&words("policy delete alpha")).await;
    recorder.until_repeated("busy", 4).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn policy_limits_the_priority_of_a_namespace() {
    let (teams, recorder) =
        (Teams::of(Cluster::start_secured("teams-priority", 1, 1).await).await, Recorder::start().await);
    let post = |step: &str| json!({ "call": "http", "with": { "method": "post", "endpoint": format!("{}/{step}", recorder.url()) } });
    let policy = teams.admin.json(&words("policy set alpha --max-priority 5")).await;
    assert_eq!((&policy["maxPriority"], &policy["slots"]), (&json!(5), &Value::Null));
    teams.admin.must(&words("queue pause default")).await;
    let first =
        submitted(&teams.alpha, &format!("submit {} --priority 20", teams.file("alpha/a", &post("alpha")))).await;
    teams.submit(&teams.beta, "beta/b", &post("beta")).await;
    teams.admin.must(&words("queue resume default")).await;
    teams.until(&first, "completed").await;
    assert_eq!(recorder.requests().into_iter().map(|request| request.step).collect::<Vec<_>>(), ["beta", "alpha"]);
}
