//! Events: nobody forges those of the fleet, and those about a team stay with the team.

use fleet_core::{ErrorKind, JobId};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use prost::Message;
use serde_json::{Value, json};

use super::calls::{call, connect};
use super::fixture::{PRIVATE, Teams, emit, listed, refused, submitted};
use crate::cluster::transfers::two_sites;
use crate::harness::jobs::JOB_BOUND;
use crate::harness::tool::{Operator, send, text, until_api, words};
use crate::harness::wait::until;

const OF_THE_FLEET: [&str; 5] = [
    "io.fleet.trigger.pay",
    "io.fleet.approval.granted.v1",
    "io.serverlessworkflow.workflow.completed.v1",
    "io.serverlessworkflow.task.completed.v1",
    "fleet.alert.firing",
];

/// The types of which team beta causes events in [`work_of`].
const CAUSED: [&str; 4] = [
    "io.fleet.trigger.TEAM",
    "io.fleet.approval.requested.v1",
    "io.serverlessworkflow.workflow.faulted.v1",
    "io.serverlessworkflow.task.faulted.v1",
];

async fn events(caller: &Operator, type_name: &str) -> Vec<Value> {
    caller.json(&["event", "list", "--type", type_name]).await["events"].as_array().expect("a list").clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn workflow_of_a_trigger_takes_only_its_events() {
    let teams = Teams::start("teams-triggers", 1).await;
    let pay = teams.echo("beta/pay");
    teams.create_webhook("pay", &format!("--workflow {pay} --event-type order.paid")).await;
    teams.create_webhook("other", "--event-type order.paid").await;
    for round in 0..2 {
        teams.output(&teams.submit(&teams.alpha, "alpha/forge", &emit("order.paid")).await).await;
        teams.admin.must(&words("event publish order.paid --source /triggers/pay")).await;
        teams.call_webhook("other", "forged").await;
        let job = text(&teams.call_webhook("pay", "signed").await["jobId"]);
        assert_eq!(teams.output(&job).await[0]["data"]["body"], "signed");
        assert_eq!(listed(&teams.beta, "--workflow beta/pay").await.len(), round + 1);
    }
    let origins: Vec<Value> =
        events(&teams.admin, "order.paid").await.iter().map(|one| one["origin"].clone()).collect();
    assert_eq!((&origins[0]["kind"], &origins[0]["namespace"]), (&json!("job"), &json!("alpha")));
    assert!(origins[1]["kind"] == "client" && text(&origins[1]["name"]).starts_with("admin "), "{origins:?}");
    assert_eq!(origins[2], json!({ "kind": "trigger", "name": "other", "namespace": null }));
    assert_eq!(origins[3], json!({ "kind": "trigger", "name": "pay", "namespace": "beta" }));

    team_cannot_open_its_trigger(&teams).await;
    disconnected_trigger_says_so(&teams, &pay).await;
    trigger_outlives_its_schedule(&teams, &pay).await;
    closed_form_says_so(&teams).await;
}

async fn team_cannot_open_its_trigger(teams: &Teams) {
    refused(&teams.beta, "schedule delete pay --yes", "fleetctl schedule pause pay").await;
    teams.beta.must(&words("schedule pause pay")).await;
    teams.beta.must(&words("schedule resume pay")).await;

    assert!(teams.call_webhook("pay", "signed").await["jobId"].is_string());
    assert_eq!(events(&teams.admin, "order.paid").await.last().expect("an event")["origin"]["namespace"], "beta");
}

/// The error of the trigger `name`; empty if it has none.
async fn trigger_error(teams: &Teams, name: &str) -> String {
    teams.admin.json(&["trigger", "get", name]).await["error"].as_str().unwrap_or_default().to_owned()
}

async fn disconnected_trigger_says_so(teams: &Teams, workflow: &str) {
    for (change, is_disconnected) in
        [("--every 1d", true), ("--on order.sent", true), (r#"--on {"any":[{"with":{"type":"order.paid"}}]}"#, false)]
    {
        let changed = teams.beta.json(&words(&format!("schedule set pay {change}"))).await;
        assert!(changed["notes"].to_string().contains("the events of trigger `pay`"), "{changed}");
        let all = teams.admin.json(&words("trigger list")).await.to_string();
        assert_eq!(all.contains("no longer takes its events"), is_disconnected, "{change}: {all}");

        teams.admin.must(&["trigger", "set", "pay", "--workflow", workflow]).await;
        assert_eq!(trigger_error(teams, "pay").await, "", "{change}");
    }

    assert_eq!(teams.beta.json(&words("schedule set pay --priority 3")).await["notes"], json!([]));
    assert_eq!(trigger_error(teams, "other").await, "", "it never had a workflow");
}

async fn closed_form_says_so(teams: &Teams) {
    teams.admin.must(&words("trigger create ask --form --workflow docs/examples/trigger-form.yaml")).await;
    assert_eq!(trigger_error(teams, "ask").await, "");

    for line in ["schedule pause ask", "schedule delete ask --yes"] {
        teams.admin.must(&words(line)).await;
        assert!(trigger_error(teams, "ask").await.contains("the form answers 404"), "{line}");
    }
}

async fn trigger_outlives_its_schedule(teams: &Teams, workflow: &str) {
    let deleted = teams.admin.run(&words("schedule delete pay --yes")).await;
    assert!(deleted.code == Some(0) && deleted.stderr.contains("refuses all further events"), "{deleted:?}");

    assert!(trigger_error(teams, "pay").await.contains("its schedule was deleted, so it accepts no events"));

    teams.admin.must(&["trigger", "set", "pay", "--workflow", workflow]).await;
    assert!(teams.call_webhook("pay", "signed").await["jobId"].is_string());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_fleet_publishes_its_types() {
    let teams = Teams::start("teams-types", 2).await;
    let key = teams.admin.create_key("scanner", &words("--role robot")).await;
    for type_name in OF_THE_FLEET {
        let job = teams.submit(&teams.alpha, "alpha/forge", &emit(type_name)).await;
        assert!(teams.error(&job).await.contains("event not allowed"), "{type_name}");
        refused(&teams.admin.with_key(&key), &format!("event publish {type_name}"), "belong to").await;
        let body = json!({ "event": { "type": type_name } }).to_string();
        for node in &teams.cluster.nodes {
            until_api(node.http_port).await;
            let (status, response) =
                send(node.http_port, "POST", "/api/v1/events", &[("X-API-Key", &key)], &body).await;
            assert!(status == 400 && response.to_string().contains("belong to"), "{type_name}: {response}");
        }
    }
    teams.admin.with_key(&key).must(&words("event publish order.paid")).await;
    assert_eq!(events(&teams.admin, "order.paid").await[0]["origin"]["name"], "API key scanner");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn caller_of_webhooks_reads_no_other_job() {
    let teams = Teams::start("teams-fire", 1).await;
    teams.admin.must(&words("role create sender --allow trigger.fire")).await;
    let key = teams.admin.create_key("shop", &words("--role sender")).await;
    let job = teams.submit(&teams.beta, "beta/pay", &json!({ "set": { "iban": PRIVATE } })).await;
    teams.until(&job, "completed").await;
    let job_id = job.parse::<JobId>().expect("an id").as_bytes().to_vec();
    let request = v1::FireTriggerRequest { job_id, wait_ms: 1, ..Default::default() }.encode_to_vec();
    let response = call(&connect(&teams).await, Method::FleetFireTrigger, &key, &request).await;
    assert_eq!(response.expect_err("it is refused").kind, ErrorKind::PermissionDenied);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn origins_reach_other_sites() {
    let cluster = two_sites("teams-event-sites").await;
    let [office, plant] = [0, 1].map(|node| Operator::at(cluster.nodes[node].endpoint()));
    plant.until_accepted(&words("trigger create pay --webhook --auth none --workflow docs/examples/hello.yaml")).await;
    office.until_accepted(&words("event subscribe plant --type io.fleet.trigger.pay")).await;
    until("the other site to be reached", JOB_BOUND, || async {
        let known = office.json(&words("event subscriptions")).await;
        if known["subscriptions"][0]["read"].is_u64() { Ok(()) } else { Err(known.to_string()) }
    })
    .await;
    let port = cluster.nodes[1].http_port;
    until_api(port).await;
    let headers = [("ce-specversion", "1.0"), ("ce-id", "1"), ("ce-source", "/a"), ("ce-type", OF_THE_FLEET[3])];
    assert_eq!(send(port, "POST", "/events", &headers, "").await.0, 400);
    assert_eq!(send(port, "POST", "/hooks/pay", &[], "{}").await.0, 202);
    let copied = until("the copy of the event", JOB_BOUND, || async {
        events(&office, "io.fleet.trigger.pay").await.pop().ok_or_else(String::new)
    })
    .await;
    assert_eq!(copied["origin"], json!({ "kind": "trigger", "name": "pay", "namespace": "examples" }));
}

/// Makes `team` cause one event of each type in [`CAUSED`], all with `data`.
async fn work_of(teams: &Teams, team: &str, caller: &Operator, data: &str) {
    teams.call_webhook(team, data).await;
    let asks = json!({ "call": "approval", "with": { "title": data } });
    teams.until(&teams.submit(caller, &format!("{team}/ask"), &asks).await, "awaiting_approval").await;
    let fails = json!({ "raise": { "error": { "type": "https://example.com/no", "status": 500, "title": data } } });
    // Robots notice within a second that somebody waits for events about tasks.
    until("an event about a failed task", JOB_BOUND, || async {
        teams.error(&teams.submit(caller, &format!("{team}/fail"), &fails).await).await;
        let stored = json!(events(&teams.admin, CAUSED[3]).await).to_string();
        if stored.contains(data) { Ok(()) } else { Err(stored) }
    })
    .await;
}

/// The types in `received` whose events contain `data`, with `TEAM` for the name of a trigger.
fn types_with(received: &[Value], data: &str) -> Vec<&'static str> {
    let has = |start: &str| {
        received.iter().any(|one| text(&one["type"]).starts_with(start) && one.to_string().contains(data))
    };
    CAUSED.into_iter().filter(|type_name| has(type_name.trim_end_matches("TEAM"))).collect()
}

/// The events in the inputs of the jobs of `schedule`, once it has read the event `stop`.
async fn scheduled(teams: &Teams, schedule: &str) -> Vec<Value> {
    until("the last job of the schedule", JOB_BOUND, || async {
        let mut received = Vec::new();
        for job in listed(&teams.admin, &format!("--schedule {schedule}")).await {
            received.push(teams.output(&text(&job["jobId"])).await[0].take());
        }
        if received.iter().any(|event| event["type"] == "stop") { Ok(received) } else { Err(format!("{received:?}")) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_about_a_team_are_hidden_from_others() {
    let teams = Teams::start("teams-hidden", 1).await;
    let mut types: Vec<String> = CAUSED.map(|type_name| type_name.replace("TEAM", "alpha")).into();
    types.extend(["io.fleet.trigger.beta", "order.paid", "stop"].map(str::to_owned));
    let filters: Vec<Value> = types.iter().map(|name| json!({ "with": { "type": name } })).collect();
    let listen = |any: &[Value]| {
        let to = json!({ "any": any, "until": "${ any(.[]; .type == \"stop\") }" });
        json!({ "listen": { "to": to, "read": "envelope" } })
    };
    for team in ["alpha", "beta"] {
        teams.create_webhook(team, &format!("--workflow {}", teams.echo(&format!("{team}/hook")))).await;
    }
    teams.admin.must(&words("grant add event * --from * --to *")).await;
    let on = format!("--on {}", json!({ "any": filters }));
    teams.alpha.must(&words(&format!("schedule create spy {} {on}", teams.echo("alpha/spy")))).await;
    teams.admin.must(&words(&format!("schedule create report {} {on}", teams.echo("ops/report")))).await;
    let by_type = teams.submit(&teams.alpha, "alpha/by-type", &listen(&filters)).await;
    let of_any_type = teams.submit(&teams.alpha, "alpha/any", &listen(&[])).await;
    let of_operator = submitted(&teams.admin, &format!("submit {}", teams.file("ops/all", &listen(&filters)))).await;

    work_of(&teams, "beta", &teams.beta, PRIVATE).await;
    work_of(&teams, "alpha", &teams.alpha, "data-of-alpha").await;
    teams.output(&teams.submit(&teams.beta, "beta/news", &emit("order.paid")).await).await;
    teams.admin.must(&words("event publish stop")).await;

    let list = |output: Value| output.as_array().expect("a list").clone();
    let of_alpha =
        [list(teams.output(&by_type).await), list(teams.output(&of_any_type).await), scheduled(&teams, "spy").await];
    for received in of_alpha {
        assert!(!json!(received).to_string().contains(PRIVATE), "{received:?}");
        assert_eq!(types_with(&received, "data-of-alpha"), CAUSED, "{received:?}");
        assert!(received.iter().any(|event| event["type"] == "order.paid"), "the grant shares only what is sent");
    }
    for received in [list(teams.output(&of_operator).await), scheduled(&teams, "report").await] {
        assert_eq!(types_with(&received, PRIVATE), CAUSED, "a caller without a scope receives all: {received:?}");
    }
}
