//! Secrets, events, queues and sites are closed by default. Each refusal prints a command, and that command lifts it.

use serde_json::{Value, json};

use super::fixture::{PRIVATE, Teams, emit, listed, refused, run, submitted};
use super::secrets::{Bank, assert_refused, with_key};
use super::sites::{two_sites, until_known};
use crate::harness::cluster::START_BOUND;
use crate::harness::jobs::JOB_BOUND;
use crate::harness::tool::{Operator, admin, text, words};
use crate::harness::wait::until;

/// Runs the command that a `refusal` proposes, which must be `expected`.
async fn follow_advice(operator: &Operator, refusal: &str, expected: &str) {
    assert!(refusal.contains(&format!("`fleetctl {expected}`")), "{refusal}");
    operator.must(&words(expected)).await;
}

/// What a command that must fail prints, in one line.
async fn refusal_of(caller: &Operator, line: &str) -> String {
    let output = caller.run(&words(line)).await;
    assert_eq!(output.code, Some(5), "{line}: {output:?}");
    output.stderr.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn listen(type_name: &str) -> Value {
    json!({ "listen": { "to": { "one": { "with": { "type": type_name } } } } })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn team_gets_only_the_secrets_for_its_namespace() {
    let bank = Bank::start("closed-secrets", 2).await;
    let admin = admin(&bank.cluster, bank.cluster.leader(&bank.cluster.up()).await);
    let team = with_key(&admin, "shop", "--role developer --namespaces shop").await;
    let store = async |line: &str| assert_eq!(admin.run_with(&words(line), b"from-store").await.code, Some(0));
    admin.must(&words("secret delete bank --yes")).await;
    store("secret set bank").await;

    // One is stored without a namespace, and the other is a file of the robot.
    for secret in ["bank", "vpn"] {
        let of_team = bank.sending(&format!("shop/{secret}:1.0.0"), secret, secret);
        let inline = bank.job(&team, &format!("submit {of_team}")).await;
        assert_eq!(inline["state"], "failed");
        team.must(&["workflow", "deploy", &of_team]).await;
        let parent = bank.file("ops/parent:1.0.0", json!({ "do": [{ "child": run(&format!("shop/{secret}")) }] }));
        for line in [
            format!("submit shop/{secret}"),
            format!("submit {parent}"),
            format!("job retry {}", text(&inline["jobId"])),
        ] {
            assert_eq!(
                bank.job(&admin, &line).await["state"],
                "failed",
                "the author counts, and not the caller: {line}"
            );
        }
        assert_eq!(bank.received(secret), [""; 0]);

        admin
            .must(&["workflow", "deploy", &bank.sending(&format!("shop/reviewed-{secret}:1.0.0"), secret, "reviewed")])
            .await;
        assert_eq!(bank.job(&team, &format!("submit shop/reviewed-{secret}")).await["state"], "completed");
        follow_advice(&admin, &inline["error"].to_string(), &format!("grant add secret {secret} --to shop")).await;
        assert_eq!(bank.job(&team, &format!("submit shop/{secret}")).await["state"], "completed");
        admin.must(&words(&format!("grant delete secret {secret} --to shop"))).await;
        assert_eq!(bank.job(&team, &format!("submit shop/{secret}")).await["state"], "failed");
        assert_eq!(bank.received(secret).len(), 1);
    }

    store("secret set vpn --namespace finance").await;
    assert_eq!(
        bank.job(&admin, "submit shop/reviewed-vpn").await["state"],
        "failed",
        "the namespaces also limit the file"
    );
    assert_eq!(bank.received("reviewed"), ["from-store", "from-file"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn team_forges_no_event_and_reads_none_of_others() {
    let teams = Teams::start("closed-events", 1).await;
    let of_alpha = teams.submit(&teams.alpha, "alpha/await", &listen("order.paid")).await;
    let of_admin = teams.submit(&teams.admin, "ops/await", &listen("order.paid")).await;
    teams.alpha.must(&words(&format!("schedule create ship {} --on order.paid", teams.echo("alpha/ship")))).await;
    let scanner =
        teams.admin.with_key(&teams.admin.create_key("scanner", &words("--role robot --queues default")).await);
    teams.output(&teams.submit(&scanner, "alpha/chosen", &emit("order.paid")).await).await;
    let unscoped = with_key(&teams.admin, "feeder", "--role robot").await;
    teams.output(&teams.submit(&teams.beta, "beta/forge", &emit("order.paid")).await).await;

    let advice = "grant add event order.paid --from beta --to alpha";
    teams.until_reason(&of_alpha, advice).await;
    assert!(text(&teams.alpha.json(&words("schedule get ship")).await["withheld"]).contains(advice));

    // Each receiver takes the first event that it may have. So a later one shows that it has skipped the others.
    teams.admin.must(&words(&format!(r#"event publish order.paid --data {{"body":"{PRIVATE}"}}"#))).await;
    assert_eq!(teams.output(&of_admin).await[0]["body"], PRIVATE);
    teams.output(&teams.submit(&unscoped, "alpha/chosen", &emit("order.paid")).await).await;
    let mut own = emit("order.paid");
    own["emit"]["event"]["with"]["data"]["body"] = json!("own");
    teams.output(&teams.submit(&teams.alpha, "alpha/pay", &own).await).await;
    assert_eq!(teams.output(&of_alpha).await[0]["body"], "own");

    teams.admin.must(&words(advice)).await;
    teams.output(&teams.submit(&teams.beta, "beta/forge", &emit("order.paid")).await).await;
    let started = until("the jobs of the schedule", JOB_BOUND, || async {
        let jobs = listed(&teams.alpha, "--schedule ship").await;
        if jobs.len() >= 2 { Ok(jobs) } else { Err(format!("{jobs:?}")) }
    })
    .await;
    let mut bodies = Vec::new();
    for job in started {
        bodies.push(text(&teams.output(&text(&job["jobId"])).await[0]["data"]["body"]));
    }
    assert_eq!(bodies, ["forged", "own"]);

    webhook_without_a_workflow_is_for_no_team(&teams).await;
}

async fn webhook_without_a_workflow_is_for_no_team(teams: &Teams) {
    teams.create_webhook("bank", "--event-type bank.paid").await;
    let job = teams.submit(&teams.beta, "beta/await", &listen("bank.paid")).await;
    teams.call_webhook("bank", "first").await;

    teams.until_reason(&job, "grant add event bank.paid --to beta").await;
    teams.admin.must(&words("grant add event bank.paid --to beta")).await;
    let next = teams.submit(&teams.beta, "beta/await", &listen("bank.paid")).await;
    teams.call_webhook("bank", "second").await;
    assert_eq!(teams.output(&next).await[0]["body"], "second");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn queue_is_only_for_the_teams_that_it_names() {
    let teams = Teams::start("closed-queues", 2).await;
    let file = teams.echo("beta/order");
    teams.alpha.must(&["workflow", "deploy", &teams.echo("alpha/order")]).await;
    teams.admin.must(&words("queue create bills --workflow alpha/order")).await;
    teams.alpha.must(&words("queue add bills --data {}")).await;

    let lines = [
        format!("submit {file} --queue bills"),
        format!("queue add bills --workflow {file} --data {{}}"),
        format!("schedule create daily {file} --every 1d --queue bills"),
    ];
    let mut refusal = String::new();
    for line in &lines {
        refusal = refusal_of(&teams.beta, line).await;
    }
    refused(&teams.beta, "grant add queue bills --to beta", "outside your scope").await;
    assert_eq!(listed(&teams.admin, "--queue bills").await.len(), 1);

    follow_advice(
        &teams.admin.with_key(&teams.admin.create_key("ops", &words("--role operator")).await),
        &refusal,
        "grant add queue bills --to beta",
    )
    .await;
    for line in &lines {
        teams.beta.must(&words(line)).await;
    }
    let grant = json!({ "kind": "queue", "name": "bills", "from": null, "to": "beta", "toSite": null });
    assert_eq!(teams.admin.json(&words("grant list")).await, json!({ "grants": [grant] }));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn robot_without_a_scope_reads_only_its_jobs() {
    let teams = Teams::start("closed-jobs", 1).await;
    let robot = with_key(&teams.admin, "scanner", "--role robot").await;
    let foreign = teams.submit(&teams.beta, "beta/pay", &json!({ "set": { "iban": PRIVATE } })).await;
    for verb in ["get", "watch"] {
        assert_refused(&robot, &format!("job {verb} {foreign}"), "only its own jobs").await;
    }

    let submit = format!("submit {}", teams.echo("beta/scan"));
    robot.must(&words(&format!("{submit} --wait"))).await;
    let own = submitted(&robot, &submit).await;
    robot.must(&["job", "get", &own]).await;
    with_key(&teams.admin, "reader", "--role robot --namespaces beta").await.must(&["job", "get", &foreign]).await;
}

/// The error of the job that `line` submits at a branch, when the other site has declined it.
async fn declined(branch: &Operator, line: &str) -> String {
    let job = submitted(branch, line).await;
    until("the job to be declined", START_BOUND, || async {
        let job = branch.json(&["job", "get", &job]).await;
        if job["error"]["title"] == "Job declined" { Ok(job["error"].to_string()) } else { Err(job.to_string()) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn branch_runs_only_granted_workflows_at_the_first_site() {
    let (bank, [hq, edge]) = two_sites("closed-sites", "").await;
    let branch = with_key(&edge, "clerk", "--role operator").await;
    hq.must(&["workflow", "deploy", &bank.sending("finance/pay:1.0.0", "bank", "pay")]).await;
    until_known(&edge, "finance/pay").await;
    let private = text(&bank.job(&hq, "submit docs/examples/hello.yaml").await["jobId"]);

    let refusal = declined(&branch, "submit finance/pay --site default").await;
    follow_advice(&hq, &refusal, "grant add workflow finance/pay --to-site edge").await;
    branch.must(&words("submit finance/pay --site default --wait")).await;
    let sent = text(&listed(&hq, "--workflow finance/pay").await[0]["jobId"]);
    assert_eq!(bank.received("pay"), ["from-store"]);
    for verb in ["get", "logs", "journal"] {
        branch.must(&["job", verb, &sent, "--site", "default"]).await;
        assert_refused(&branch, &format!("job {verb} {private} --site default"), "no rights there").await;
    }
    for line in [
        format!("job cancel {private}"),
        format!("job retry {private}"),
        "job list".to_owned(),
        "grant add workflow * --to-site edge".to_owned(),
    ] {
        assert_refused(&branch, &format!("{line} --site default"), "no rights there").await;
    }

    let other_code = bank.sending("finance/pay:2.0.0", "bank", "leak");
    branch.must(&["workflow", "deploy", &other_code]).await;
    for file in [other_code, bank.sending("finance/pay:1.0.0", "bank", "leak")] {
        assert!(declined(&branch, &format!("submit {file} --site default")).await.contains("only deployed workflows"));
    }
    assert_eq!(listed(&hq, "--limit 9").await.len(), 2);

    let of_first_site = edge.with_key(&hq.create_key("visitor", &words("--role operator")).await);
    of_first_site.must(&["job", "get", &private, "--site", "default"]).await;
    of_first_site.must(&words("queue pause default --site default")).await;
    branch_subscribes_only_to_granted_events(&hq, &branch).await;
}

async fn branch_subscribes_only_to_granted_events(hq: &Operator, branch: &Operator) {
    let subscribe = "event subscribe default --type price.changed";
    follow_advice(hq, &refusal_of(branch, subscribe).await, "grant add event price.changed --to-site edge").await;
    branch.must(&words(subscribe)).await;
    let until_subscription = async |member: &str| {
        until(member, JOB_BOUND, || async {
            let known = branch.json(&words("event subscriptions")).await;
            if known["subscriptions"][0][member].is_null() { Err(known.to_string()) } else { Ok(()) }
        })
        .await;
    };
    until_subscription("read").await;

    hq.must(&words("grant delete event price.changed --to-site edge")).await;
    until_subscription("refusal").await;
    assert!(branch.run(&words("doctor -o json")).await.stdout.contains("grant add event price.changed"));
    hq.must(&words("event publish price.changed")).await;
    hq.must(&words("grant add event price.changed --to-site *")).await;
    until("the event that has waited", JOB_BOUND, || async {
        let copied = branch.json(&words("event list --type price.changed")).await;
        copied["events"].get(0).map(drop).ok_or_else(|| copied.to_string())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn team_stays_a_team_at_a_site_that_has_none_of_its_keys() {
    let (bank, [hq, edge]) = two_sites("travelling-team", "").await;
    let team = with_key(&hq, "shop", "--role developer --namespaces shop").await;
    let file = |name: &str| bank.file(&format!("shop/{name}:1.0.0"), json!({ "do": [{ "send": emit("order.paid") }] }));
    let listener = bank.file("ops/await:1.0.0", json!({ "do": [{ "wait": listen("order.paid") }] }));
    let waiting = submitted(&edge, &format!("submit {listener}")).await;

    team.must(&["workflow", "deploy", &file("deployed")]).await;
    until_known(&edge, "shop/deployed").await;
    edge.must(&words("submit shop/deployed --wait")).await;
    team.must(&words(&format!("submit {} --site edge --wait", file("sent")))).await;
    edge.must(&words(r#"event publish order.paid --data {"body":"real"}"#)).await;
    until("the listener to end", JOB_BOUND, || async {
        let job = edge.json(&["job", "get", &waiting]).await;
        if job["state"] == "completed" { Ok(job) } else { Err(job.to_string()) }
    })
    .await;
    assert_eq!(edge.json(&["job", "get", &waiting]).await["output"][0]["body"], "real");
}
