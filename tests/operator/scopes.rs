//! Keys and users with a scope see and change only their own objects, also through a node that does not lead.

use serde_json::{Value, json};

use super::live::Live;
use super::manage_pages::Visitor;
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::until_state;
use crate::harness::tool::{Operator, send, text, until_api, words};
use crate::harness::wait::until;

/// Writes the workflow `namespace/name` with one task, and returns its path.
fn file(cluster: &Cluster, namespace: &str, name: &str, task: &Value) -> String {
    let document = json!({ "dsl": "1.0.3", "namespace": namespace, "name": name, "version": "1.0.0" });
    let path = cluster.root().join(format!("{namespace}-{name}.json"));
    std::fs::write(&path, json!({ "document": document, "do": [{ "step": task }] }).to_string())
        .expect("it is written");
    path.display().to_string()
}

async fn refused(caller: &Operator, line: &str) {
    let output = caller.run(&words(line)).await;
    assert!(output.code == Some(5) && output.stderr.contains("outside your scope"), "{line}: {output:?}");
}

/// The objects of a team, which have its name.
struct Team {
    name: &'static str,
    file: String,
    job: String,
}

impl Team {
    async fn create(cluster: &Cluster, admin: &Operator, name: &'static str) -> Self {
        let file = file(cluster, name, "pay", &json!({ "call": "approval", "with": { "title": "Pay?" } }));
        let mut team = Self { name, file, job: String::new() };
        for line in [
            "workflow deploy FILE",
            "queue create TEAM --workflow TEAM/pay",
            "schedule create TEAM FILE --every 1d --queue TEAM",
        ] {
            admin.must(&words(&team.fill(line))).await;
        }
        team.job = text(&admin.json(&["submit", &team.file, "--queue", name]).await["jobId"]);
        until_state(&cluster.client(), &team.job, "awaiting_approval").await;
        team
    }

    fn fill(&self, line: &str) -> String {
        line.replace("TEAM", self.name).replace("JOB", &self.job).replace("FILE", &self.file)
    }
}

/// Commands that a team may run for its own objects, in this order, and not for those of another team.
const COMMANDS: [&str; 20] = [
    "job get JOB",
    "job journal JOB",
    "job logs JOB",
    "job files JOB",
    "approval get JOB",
    "approval grant JOB",
    "job watch JOB",
    "job retry JOB --again",
    "submit FILE --queue TEAM",
    "queue add TEAM --data {}",
    "queue get TEAM",
    "queue set TEAM --retries 1",
    "queue pause TEAM",
    "schedule get TEAM",
    "schedule preview TEAM",
    "schedule set TEAM --every 2d",
    "schedule pause TEAM",
    "workflow get TEAM/pay",
    "workflow deploy FILE",
    "workflow delete TEAM/pay:1.0.0",
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn team_uses_only_its_own_objects() {
    let cluster = Cluster::start_secured("op-scopes", 2, 4).await;
    cluster.leader(&[0, 1]).await;
    let port = cluster.nodes[1].http_port;
    let admin = Operator::at(cluster.nodes[1].endpoint()).with_credential(cluster.credential_file());
    let key = admin.create_key("shop", &words("--role operator --namespaces shop --queues shop")).await;
    until_api(port).await;
    let mut live = Live::with_key(port, "/api/v1/live", &key).await;
    live.until("event: reset").await;
    let (bank, shop) = (Team::create(&cluster, &admin, "bank").await, Team::create(&cluster, &admin, "shop").await);
    live.until("event: approval").await;
    assert!(live.received.contains(&shop.job) && !live.received.contains("bank"), "{}", live.received);

    let caller = admin.with_key(&key);
    for object in ["job", "approval", "queue", "schedule", "workflow"] {
        let listed = caller.json(&[object, "list"]).await.to_string();
        assert!(listed.contains("shop") && !listed.contains("bank"), "{listed}");
    }
    let by_key = [("X-API-Key", key.as_str())];
    assert_eq!(send(port, "GET", &bank.fill("/api/v1/jobs/JOB"), &by_key, "").await.0, 403);
    for (team, status) in [(&bank, 403), (&shop, 404)] {
        assert_eq!(send(port, "GET", &team.fill("/api/v1/jobs/JOB/files/1.1"), &by_key, "").await.0, status);
    }
    let params = json!({ "name": "job_get", "arguments": { "job": bank.job } });
    let call = json!({ "jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params }).to_string();
    assert!(send(port, "POST", "/mcp", &by_key, &call).await.1.to_string().contains("outside your scope"));
    for line in COMMANDS {
        refused(&caller, &bank.fill(line)).await;
        caller.must(&words(&shop.fill(line))).await;
    }
    let child = json!({ "run": { "workflow": { "namespace": "bank", "name": "pay", "version": "1.0.0" } } });
    admin.must(&["workflow", "deploy", &file(&cluster, "shop", "parent", &child)]).await;
    admin.must(&words(&shop.fill("schedule create shop/pay FILE --every 1d --queue bank"))).await;
    for line in [
        format!("submit {} --queue shop", file(&cluster, "shop", "outer", &json!({ "call": "parent:1.0.0@default" }))),
        shop.fill("workflow deploy FILE"),
        format!("submit {} --queue shop", file(&cluster, "shop", "parent", &child)),
        format!(
            "submit {} --queue shop",
            file(&cluster, "shop", "function", &json!({ "call": "http://127.0.0.1:1/function.yaml" }))
        ),
        bank.fill("submit FILE --queue shop"),
        bank.fill("job cancel JOB"),
        bank.fill("queue set shop --workflow TEAM/pay"),
        shop.fill("submit FILE"),
        shop.fill("schedule set TEAM --queue bank"),
        shop.fill("node drain node-1"),
    ] {
        refused(&caller, &line).await;
    }
    let cancelled = caller.json(&words("job cancel --since 1h --yes")).await;
    assert_eq!(cancelled["changed"], 3, "{cancelled}");
    assert_eq!(admin.json(&["job", "get", &bank.job]).await["state"], "awaiting_approval");

    until("refusals and objects in the audit log", START_BOUND, || async {
        let log = admin.json(&["audit", "list"]).await.to_string();
        let is_complete = ["node.drain", "shop/pay:1.0.0", "3 changed: cancel"].iter().all(|part| log.contains(part));
        if is_complete { Ok(()) } else { Err(log) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn session_has_the_current_scope_of_its_user() {
    let cluster = Cluster::start_secured("op-user-scopes", 1, 4).await;
    let port = cluster.nodes[0].http_port;
    let admin = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    let password = admin.json(&words("user create ann --role developer --namespaces shop")).await["password"].take();
    until_api(port).await;
    let body = json!({ "username": "ann", "password": password }).to_string();
    let ann = admin.with_key(&text(&send(port, "POST", "/api/v1/auth/login", &[], &body).await.1["token"]));

    let visitor = Visitor::signed_in(port, "ann", &text(&password)).await;
    let overview = visitor.page("/").await;
    assert!(overview.contains("kind=job") && !overview.contains("kind=alert"), "{overview}");
    let designer = visitor.page("/designer").await;
    assert!(designer.contains("namespace: 'shop'"), "{designer}");

    let submit = "submit docs/examples/hello.yaml";
    refused(&ann, submit).await;
    assert!(admin.try_run(&words("user set ann --role admin")).await.is_err_and(|error| error.contains("scope")));
    admin.must(&words("user set ann --sites default")).await;
    ann.must(&words(submit)).await;
    for line in [&format!("{submit} --site plant"), "job list --site plant", "workflow deploy docs/examples/hello.yaml"]
    {
        refused(&ann, line).await;
    }
    admin.must(&words("user set ann --sites plant")).await;
    refused(&ann, "job list").await;
    admin.must(&words("user set ann --namespaces examples")).await;
    let add = words("queue add default --workflow docs/examples/hello.yaml --data {} --idempotency-key k");
    for caller in [&ann, &ann, &admin] {
        caller.must(&add).await;
    }
    assert_eq!(
        admin.json(&["job", "list"]).await["jobs"].as_array().map(Vec::len),
        Some(3),
        "each scope has its own ids"
    );
    ann.must(&words("workflow deploy docs/examples/hello.yaml")).await;
    admin.must(&words("user set ann --no-scope")).await;
    ann.must(&words("workflow deploy docs/examples/hello.yaml")).await;
}
