//! Built-in functions: a playbook's job acts for its principal, and nobody gains a right through it.

use serde_json::{Value, json};

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{JOB_BOUND, output_of, until_job, until_state};
use crate::harness::tool::{Operator, admin, send, text, until_api, words};
use crate::harness::wait::until;

/// Writes the workflow `namespace/name` with `members` beside its document, and returns its path.
pub(super) fn file(cluster: &Cluster, workflow: &str, mut members: Value) -> String {
    let (namespace, name) = workflow.split_once('/').expect("it has a namespace");
    members["document"] = json!({ "dsl": "1.0.3", "namespace": namespace, "name": name, "version": "1.0.0" });
    let path = cluster.root().join(format!("{namespace}-{name}.json"));
    std::fs::write(&path, members.to_string()).expect("it is written");
    path.display().to_string()
}

/// The members of a workflow with one call.
pub(super) fn calling(function: &str, arguments: &Value) -> Value {
    json!({ "do": [{ "step": { "call": function, "with": arguments } }] })
}

/// `admin` with a new API key.
pub(super) async fn with_key(admin: &Operator, name: &str, flags: &str) -> Operator {
    admin.with_key(&admin.create_key(name, &words(flags)).await)
}

pub(super) async fn submit(caller: &Operator, line: &str) -> String {
    text(&caller.json(&words(line)).await["jobId"])
}

pub(super) async fn refused(caller: &Operator, line: &str, code: i32, reason: &str) {
    let output = caller.run(&words(line)).await;
    let messages = format!("{}{}", output.stdout, output.stderr);
    assert!(output.code == Some(code) && messages.contains(reason), "{line}: {output:?}");
}

/// Waits until `job` has failed for `reason`.
pub(super) async fn fails(cluster: &Cluster, job: &str, reason: &str) {
    let error = until_state(&cluster.client(), job, "failed").await.error;
    assert!(String::from_utf8_lossy(&error).contains(reason), "{reason}: {}", String::from_utf8_lossy(&error));
}

/// The entries of the audit log about `action`, oldest first.
pub(super) async fn audited(admin: &Operator, action: &str) -> Vec<Value> {
    let log = admin.json(&words("audit list --limit 1000")).await;
    let mut entries = log["entries"].as_array().cloned().unwrap_or_default();
    entries.retain(|entry| entry["action"] == action);
    entries.sort_by_key(|entry| entry["number"].as_u64());
    entries
}

/// Waits until `count` jobs have drained a node, and returns the job of the last one, which `principal` must have made.
async fn drained_by(admin: &Operator, count: usize, principal: &str) -> String {
    let drains = until(&format!("{count} drains"), JOB_BOUND, || async {
        // A call is repeated after a lost lease or an election, and the log lists each request.
        let mut drains = audited(admin, "node.drain").await;
        drains.retain(|entry| entry["outcome"] == "ok");
        drains.dedup_by_key(|entry| entry["caller"].clone());
        if drains.len() == count { Ok(drains) } else { Err(format!("{drains:?}")) }
    })
    .await;
    let last = &drains[count - 1];
    assert_eq!(last["object"], "node-2", "{last}");
    text(&last["caller"]).strip_prefix(&format!("{principal} in job ")).unwrap_or_else(|| panic!("{last}")).to_owned()
}

/// Stands for a request to a webhook among commands.
const WEBHOOK: &str = "/hooks/hook";

/// Ways to a job of a playbook. The last command of each creates the job; only operators may run the first one.
const WAYS: [&[&str]; 9] = [
    &["submit FILE"],
    &["workflow deploy FILE", "submit fleet/drain"],
    &["submit FILE --queue repairs"],
    &["queue add repairs --data {}"],
    &["job retry JOB --again"],
    &["schedule create once FILE --every 1s --max-runs 1"],
    &["schedule create daily FILE --every 1d", "schedule trigger daily"],
    &["workflow deploy LISTENER", "event publish alarm"],
    &["trigger create hook --webhook --auth none --workflow FILE", WEBHOOK],
];

/// Changes of an operator's playbooks that other clients may not make.
const CHANGES: [&str; 9] = [
    "submit fleet/drain",
    "workflow delete fleet/drain:1.0.0",
    "schedule trigger daily",
    "schedule set daily --every 1s",
    "schedule set daily --workflow OWN",
    "schedule pause daily",
    "trigger set hook --event-type other",
    "trigger set hook --cooldown 1s",
    "trigger disable hook",
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_jobs_of_operators_drain_a_node() {
    let cluster = Cluster::start_secured("functions-ways", 2, 4).await;
    // The node that does not lead must name the requester to the leader.
    let leader = cluster.leader(&[0, 1]).await;
    let (admin, leader_port) = (admin(&cluster, 1 - leader), cluster.nodes[leader].http_port);
    admin.until_accepted(&words("queue create repairs --workflow fleet/drain")).await;
    let (ops, other) =
        (with_key(&admin, "ops", "--role operator").await, with_key(&admin, "b", "--role operator").await);
    let developer = with_key(&admin, "dev", "--role developer").await;
    let scoped = with_key(&admin, "scoped", "--role operator --namespaces fleet").await;
    let mut members = calling("fleet/drain", &json!({ "node": "node-2" }));
    let playbook = file(&cluster, "fleet/drain", members.clone());
    members["schedule"] = json!({ "on": { "one": { "with": { "type": "alarm" } } } });
    let listener = file(&cluster, "fleet/listener", members);
    let own = file(&cluster, "shop/own", json!({ "do": [{ "step": { "set": { "a": 1 } } }] }));
    let fill = |line: &str, job: &str| {
        line.replace("FILE", &playbook).replace("LISTENER", &listener).replace("OWN", &own).replace("JOB", job)
    };

    let mut job = String::new();
    for (before, commands) in WAYS.iter().enumerate() {
        for caller in [&developer, &scoped] {
            refused(caller, &fill(commands[0], &job), 5, "scope").await;
        }
        for command in *commands {
            match *command {
                WEBHOOK => assert_eq!(send(leader_port, "POST", WEBHOOK, &[], "{}").await.0, 202),
                command => ops.until_accepted(&words(&fill(command, &job))).await,
            }
        }
        job = drained_by(&admin, before + 1, "API key ops").await;
        assert_eq!(output_of(&cluster.client(), &job).await["state"], "draining", "{commands:?}");
    }
    for line in CHANGES {
        refused(&developer, &fill(line, &job), 5, "only operators").await;
    }
    let ordinary = file(&cluster, "fleet/trucks", json!({ "do": [{ "step": { "set": { "a": 1 } } }] }));
    for line in [&format!("workflow deploy {ordinary}"), "submit fleet/trucks", "workflow delete fleet/trucks:1.0.0"] {
        developer.must(&words(line)).await;
    }

    // Another operator takes over what they retry or change.
    other.must(&["job", "retry", &job, "--again"]).await;
    drained_by(&admin, WAYS.len() + 1, "API key b").await;
    other.must(&words("schedule set daily --every 2d")).await;
    ops.must(&words("schedule trigger daily")).await;
    drained_by(&admin, WAYS.len() + 2, "API key b").await;

    // A child job has no principal, and gets none from an operator's retry.
    let run = json!({ "workflow": { "namespace": "fleet", "name": "drain", "version": "1.0.0" } });
    let parent = file(&cluster, "shop/parent", json!({ "do": [{ "step": { "run": run } }] }));
    for caller in [&developer, &ops] {
        fails(&cluster, &submit(caller, &format!("submit {parent}")).await, "has no principal").await;
    }
    let child = admin.json(&words("job list --state failed --workflow fleet/drain")).await["jobs"][0]["jobId"].clone();
    fails(&cluster, &submit(&ops, &format!("job retry {}", text(&child))).await, "has no principal").await;
    drained_by(&admin, WAYS.len() + 2, "API key b").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeated_call_of_a_function_submits_one_job() {
    let cluster = Cluster::start("functions-once", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let gate = file(&cluster, "shop/gate", calling("approval", &json!({ "title": "Continue?" })));
    operator.until_accepted(&["workflow", "deploy", &gate]).await;
    // Each attempt times out while the submitted job waits, so its outcome is unknown.
    let call = json!({
        "call": "fleet/submit",
        "with": { "workflow": "shop/gate", "wait": true },
        "timeout": { "after": "PT1S" },
    });
    let retry = json!({ "delay": "PT0.1S", "limit": { "attempt": { "count": 100 } } });
    let tasks = json!({ "do": [{ "again": { "try": [{ "start": call }], "catch": { "retry": retry } } }] });
    let playbook = submit(&operator, &format!("submit {}", file(&cluster, "fleet/starter", tasks))).await;

    let client = cluster.client();
    until_job(&client, &playbook, "in its fourth attempt", |job| job.tasks.iter().any(|task| task.runs >= 3)).await;
    let gates = async || operator.json(&words("job list --workflow shop/gate")).await["jobs"].clone();
    let first =
        until("the submitted job", JOB_BOUND, || async { gates().await.get(0).cloned().ok_or_else(String::new) }).await;
    operator.until_accepted(&["approval", "grant", &text(&first["jobId"])]).await;
    assert_eq!(gates().await.as_array().map(Vec::len), Some(1));
    until_state(&client, &playbook, "completed").await;
    assert_eq!(gates().await.as_array().map(Vec::len), Some(1));
}

/// Waits until a revocation has reached the node, which may take two seconds.
async fn until_refused(caller: &Operator) {
    until("the key to be refused", START_BOUND, || async {
        match caller.try_run(&["job", "list"]).await {
            Err(messages) if messages.contains("revoked") => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_call_has_the_current_rights_of_the_principal() {
    let cluster = Cluster::start_secured("functions-rights", 1, 4).await;
    let (admin, port) = (admin(&cluster, 0), cluster.nodes[0].http_port);
    let resume = json!({ "call": "fleet/node-resume", "with": { "node": "node-1" } });
    let gate = json!({ "call": "approval", "with": { "title": "Continue?" } });
    let playbook = file(&cluster, "fleet/twice", json!({ "do": [{ "a": resume }, { "b": gate }, { "c": resume }] }));
    admin.until_accepted(&["schedule", "create", "gate", &playbook, "--every", "1d"]).await;
    until_api(port).await;
    let key = admin.json(&words("key create ops --role operator")).await;
    let mut callers = vec![admin.with_key(&text(&key["key"]))];
    for name in ["ann", "bob", "cy", "eve", "di"] {
        let password = admin.json(&["user", "create", name, "--role", "operator"]).await["password"].clone();
        let login = json!({ "username": name, "password": password }).to_string();
        let (_, session) = send(port, "POST", "/api/v1/auth/login", &[], &login).await;
        callers.push(admin.with_key(&text(&session["token"])));
    }
    let changes = [
        (format!("key revoke {}", text(&key["keyId"])), Some("API key ops was revoked")),
        ("user set ann --role developer".to_owned(), Some("does not include node.drain")),
        ("user set bob --namespaces shop".to_owned(), Some("outside your scope")),
        ("user disable cy".to_owned(), Some("user cy is disabled")),
        ("user set eve --sites plant".to_owned(), Some("limited to other sites")),
        // The end of a session is no loss of rights.
        ("user reset di".to_owned(), None),
    ];
    for (caller, (change, reason)) in callers.iter().zip(changes) {
        let job = submit(caller, &format!("submit {playbook}")).await;
        until_state(&cluster.client(), &job, "awaiting_approval").await;
        admin.must(&words(&change)).await;
        if change.starts_with("key revoke") {
            until_refused(caller).await;
        }
        admin.must(&["approval", "grant", &job]).await;
        match reason {
            Some(reason) => fails(&cluster, &job, reason).await,
            None => assert_eq!(output_of(&cluster.client(), &job).await["name"], "node-1"),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_calls_fail_at_submit_and_errors_are_caught() {
    let cluster = Cluster::start("functions-errors", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    for (workflow, function, arguments, reason) in [
        ("shop/a", "fleet/node-list", json!({}), "only workflows of the namespace `fleet`"),
        ("fleet/a", "fleet/node-drian", json!({}), "fleet/node-drain"),
        ("fleet/a", "fleet/drain", json!({ "name": "x" }), "there is no parameter `name`"),
        ("fleet/a", "fleet/drain", json!({}), "`node` is missing"),
        ("fleet/a", "fleet/key-create", json!({}), "not available to jobs"),
        ("fleet/a", "fleet/token-list", json!({}), "not available to jobs"),
        ("fleet/a", "fleet/trigger-create", json!({}), "not available to jobs"),
        ("fleet/a", "fleet/approval-grant", json!({}), "not available to jobs"),
    ] {
        let path = file(&cluster, workflow, calling(function, &arguments));
        for verb in ["submit", "workflow deploy"] {
            refused(&operator, &format!("{verb} {path}"), 2, reason).await;
        }
    }

    let drain = calling("fleet/drain", &json!({ "node": "nobody", "deadlineMs": "${ .absent }" }));
    let catch = json!({ "errors": { "with": { "status": 404 } }, "do": [{ "show": { "set": "${ $error }" } }] });
    let path = file(&cluster, "fleet/catch", json!({ "do": [{ "step": { "try": drain["do"], "catch": catch } }] }));
    operator.until_accepted(&["schedule", "create", "gate", &path, "--every", "1d"]).await;
    let error = output_of(&cluster.client(), submit(&operator, &format!("submit {path}")).await).await;
    assert_eq!(error["title"], "not_found", "{error}");
    assert_eq!(error["detail"], "fleet/drain: node `nobody` does not exist");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_site_runs_a_playbook_only_for_a_verified_key() {
    let mut cluster = Cluster::start_secured("functions-sites", 1, 4).await;
    let plant = cluster.prepare_node(Some(cluster.token_for("plant", 1).await));
    cluster.nodes[plant].extra_arguments = vec!["--site".to_owned(), "plant".to_owned()];
    cluster.start_node(plant);
    cluster.wait_until_serving(plant).await;
    let (here, there) = (admin(&cluster, 0), admin(&cluster, plant));
    here.until_accepted(&words("queue create first")).await;
    here.until_accepted(&words("queue create first --site plant")).await;
    let (ops, developer) =
        (with_key(&here, "ops", "--role operator").await, with_key(&here, "d", "--role developer").await);
    let playbook = file(&cluster, "fleet/drain", calling("fleet/drain", &json!({ "node": "node-2" })));

    refused(&ops, &format!("submit {playbook} --site plant"), 2, "cannot be sent to site plant").await;
    let create = format!("schedule create daily {playbook} --every 1d --site plant");
    refused(&here, &create, 5, "whom this site can verify").await;
    refused(&developer, &create, 5, "only operators").await;
    until("the schedule", START_BOUND, || async { ops.try_run(&words(&create)).await }).await;
    refused(&developer, "schedule trigger daily --site plant", 5, "only operators").await;
    ops.must(&words("schedule trigger daily --site plant")).await;
    drained_by(&there, 1, "API key ops").await;
}
