//! Principals of jobs, and the definitions that get secrets.

use serde_json::{Value, json};

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::JOB_BOUND;
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, admin, send, text, until_api, words};
use crate::harness::wait::until;

/// A part of the error of a job that gets no secrets.
const UNTRUSTED: &str = "does not trust the author";

/// A fleet whose robots allow the secrets `bank`, which is stored, and `vpn`, which is a file.
pub(super) struct Bank {
    pub(super) cluster: Cluster,
    /// Receives the secrets that jobs send.
    recorder: Recorder,
}

impl Bank {
    /// A fleet without nodes.
    pub(super) async fn new(name: &str) -> Self {
        let cluster = Cluster::new_secured(name, 8);
        std::fs::create_dir(cluster.root().join("secrets")).expect("the directory is writable");
        std::fs::write(cluster.root().join("secrets/vpn"), "from-file").expect("the directory is writable");
        Self { cluster, recorder: Recorder::start().await }
    }

    /// A fleet with `count` nodes and the stored secret.
    pub(super) async fn start(name: &str, count: usize) -> Self {
        let mut bank = Self::new(name).await;
        let config = bank.config("");
        for _ in 0..count {
            bank.cluster.add_node(&["--config", &config]).await;
        }
        bank.store_secret().await;
        bank
    }

    /// Writes the configuration, followed by `more`.
    pub(super) fn config(&self, more: &str) -> String {
        let robot =
            json!({ "allow": { "secrets": ["bank", "vpn"] }, "secrets-dir": self.cluster.root().join("secrets") });
        self.cluster.write_config(&format!("robot: {robot}\n{more}\n"))
    }

    pub(super) async fn store_secret(&self) {
        self.store_secret_as(&admin(&self.cluster, 0)).await;
    }

    pub(super) async fn store_secret_as(&self, admin: &Operator) {
        let set = words("secret set bank --namespace finance");
        until("the site to accept secrets", START_BOUND, || async {
            let run = admin.run_with(&set, b"from-store").await;
            if run.code == Some(0) { Ok(()) } else { Err(run.stderr) }
        })
        .await;
    }

    /// Writes a workflow `namespace/name:version` with these further `members`, and returns its path.
    pub(super) fn file(&self, workflow: &str, mut members: Value) -> String {
        let parts: Vec<&str> = workflow.split(['/', ':']).collect();
        members["document"] = json!({ "dsl": "1.0.3", "namespace": parts[0], "name": parts[1], "version": parts[2] });
        let path = self.cluster.root().join(format!("{}.json", uuid::Uuid::now_v7().simple()));
        std::fs::write(&path, members.to_string()).expect("the directory is writable");
        path.display().to_string()
    }

    /// A workflow that sends `secret` to the recorder's `step`.
    pub(super) fn sending(&self, workflow: &str, secret: &str, step: &str) -> String {
        let headers = json!({ "x-job": format!("${{ $secrets.{secret} }}") });
        let call =
            json!({ "method": "post", "endpoint": format!("{}/{step}", self.recorder.url()), "headers": headers });
        self.file(
            workflow,
            json!({ "use": { "secrets": [secret] }, "do": [{ "send": { "call": "http", "with": call } }] }),
        )
    }

    /// A workflow that runs `finance/pay` in `version` as its child.
    pub(super) fn parent(&self, version: &str) -> String {
        let child = json!({ "namespace": "finance", "name": "pay", "version": version });
        self.file("finance/parent:1.0.0", json!({ "do": [{ "child": { "run": { "workflow": child } } }] }))
    }

    /// The secrets that the recorder's `step` has received.
    pub(super) fn received(&self, step: &str) -> Vec<String> {
        let requests = self.recorder.of_step(step);
        requests.iter().map(|request| request.key.split('/').next().unwrap_or_default().to_owned()).collect()
    }

    /// The ended job `id`, as the first node shows it.
    pub(super) async fn ended(&self, id: &str) -> Value {
        let admin = admin(&self.cluster, 0);
        until(&format!("job {id} to end"), JOB_BOUND, || async {
            let job = admin.try_run(&["job", "get", id, "-o", "json"]).await?;
            let job: Value = serde_json::from_str(&job).expect("it is JSON");
            if job["endedAt"].is_string() { Ok(job) } else { Err(job.to_string()) }
        })
        .await
    }

    /// Runs the command `line`, which creates a job, and returns the ended job.
    pub(super) async fn job(&self, caller: &Operator, line: &str) -> Value {
        let output = caller.json(&words(line)).await;
        let id = output.get("jobId").unwrap_or(&output["jobs"][0]["jobId"]);
        self.ended(id.as_str().unwrap_or_else(|| panic!("{line}: {output}"))).await
    }
}

/// `admin` with a new API key.
pub(super) async fn with_key(admin: &Operator, name: &str, flags: &str) -> Operator {
    admin.with_key(&admin.create_key(name, &words(flags)).await)
}

#[track_caller]
pub(super) fn assert_gets_no_secret(job: &Value) {
    let has_failed = job["state"] == "failed" || job["state"] == "dead_lettered";
    assert!(has_failed && job["error"].to_string().contains(UNTRUSTED), "{job:#}");
}

pub(super) async fn assert_refused(caller: &Operator, line: &str, reason: &str) {
    let output = caller.run(&words(line)).await;
    assert!(output.code == Some(5) && output.stderr.contains(reason), "{line}: {output:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn key_that_cannot_deploy_gets_no_secret() {
    let bank = Bank::start("inline-secrets", 2).await;
    // The second node forwards each call to the leader.
    let admin = admin(&bank.cluster, 1);
    admin.must(&words("queue create invoices")).await;
    admin.must(&words("role create feeder --allow queue.add,job.submit,schedule.*")).await;
    let feeder = with_key(&admin, "scanner", "--role feeder").await;
    let of_queue = with_key(&admin, "clerk", "--role developer --queues invoices").await;
    let [stored, file] = ["bank", "vpn"].map(|secret| bank.sending("finance/pay:1.0.0", secret, "leak"));
    feeder.must(&words(&format!("schedule create daily {stored} --every 1d"))).await;

    let added = bank.job(&feeder, &format!("queue add invoices --data {{}} --workflow {stored}")).await;
    assert_gets_no_secret(&added);
    assert_eq!(added["principal"], "API key scanner");
    admin.must(&["workflow", "deploy", &bank.sending("finance/pay:1.0.0", "bank", "pay")]).await;
    for (caller, line) in [
        (&feeder, format!("submit {file}")),
        (&of_queue, format!("submit {stored} --queue invoices")),
        (&admin, "schedule trigger daily".to_owned()),
        (&admin, format!("job retry {}", text(&added["jobId"]))),
    ] {
        assert_gets_no_secret(&bank.job(caller, &line).await);
    }
    assert_eq!(bank.received("leak"), [""; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deployed_workflow_and_its_author_get_secrets() {
    let bank = Bank::start("deployed-secrets", 1).await;
    let admin = admin(&bank.cluster, 0);
    let author = with_key(&admin, "ann", "--role developer --namespaces finance").await;
    let robot = with_key(&admin, "scanner", "--role robot").await;
    author.must(&["workflow", "deploy", &bank.sending("finance/pay:1.0.0", "bank", "pay")]).await;
    admin.must(&words("queue create invoices --workflow finance/pay")).await;
    admin.must(&words("queue create later --workflow finance/pay")).await;
    for line in ["submit finance/pay", "queue add invoices --data {}", &format!("submit {}", bank.parent("1.0.0"))] {
        assert_eq!(bank.job(&robot, line).await["state"], "completed", "{line}");
    }
    let jobs = admin.json(&words("job list")).await;
    let principals: Vec<&Value> =
        jobs["jobs"].as_array().expect("a list").iter().map(|job| &job["principal"]).collect();
    assert_eq!(principals, ["API key scanner"; 4], "the child has the principal of its parent");

    admin.must(&words("queue pause later")).await;
    robot.must(&words("queue add later --data {}")).await;
    admin.must(&words("workflow delete finance/pay:1.0.0")).await;
    admin.must(&words("queue resume later")).await;
    let waiting = text(&admin.json(&words("job list --queue later")).await["jobs"][0]["jobId"]);
    assert_eq!(bank.ended(&waiting).await["state"], "completed", "a deletion does not affect accepted jobs");
    assert_eq!(bank.received("pay"), ["from-store"; 4]);

    admin.must(&words("grant add secret vpn --to finance")).await;
    let draft = bank.job(&author, &format!("submit {}", bank.sending("finance/draft:1.0.0", "vpn", "draft"))).await;
    let bob = with_key(&admin, "bob", "--role operator").await;
    assert_eq!(
        bank.job(&bob, &format!("job retry {} --again", text(&draft["jobId"]))).await["principal"],
        "API key bob"
    );
    assert_eq!(bank.received("draft"), ["from-file"; 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn role_can_be_limited_to_deployed_workflows() {
    let bank = Bank::start("deployed-only", 1).await;
    let admin = admin(&bank.cluster, 0);
    admin.must(&words("role create feeder --allow queue.add --deployed-only")).await;
    let role = admin.json(&words("role create feeder --allow queue.add,job.submit,schedule.set,workflow.get")).await;
    assert_eq!(role["deployedOnly"], true, "a change of the actions keeps the limit");
    let feeder = with_key(&admin, "scanner", "--role feeder").await;
    admin.must(&["workflow", "deploy", &bank.sending("finance/pay:1.0.0", "bank", "pay")]).await;
    admin.must(&words("queue create invoices --workflow finance/pay")).await;
    let own = bank.sending("finance/pay:1.0.0", "bank", "leak");
    for line in ["submit FILE", "queue add invoices --data {} --workflow FILE", "schedule create daily FILE --every 1d"]
    {
        assert_refused(&feeder, &line.replace("FILE", &own), "may run only deployed workflows").await;
    }
    for line in ["submit finance/pay", "queue add invoices --data {}"] {
        assert_eq!(bank.job(&feeder, line).await["state"], "completed", "{line}");
    }
    assert_eq!(
        admin.json(&words("role create feeder --allow queue.add --deployed-only=false")).await["deployedOnly"],
        false
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn schedule_names_its_author_and_outlives_the_key() {
    let bank = Bank::start("schedule-author", 1).await;
    let (admin, port) = (admin(&bank.cluster, 0), bank.cluster.nodes[0].http_port);
    let key = admin.json(&words("key create ann --role developer")).await;
    let (author, file) = (admin.with_key(&text(&key["key"])), bank.sending("finance/pay:1.0.0", "bank", "pay"));
    let create = format!("schedule create daily {file} --every 1d");
    author.must(&words(&create)).await;
    author.must(&words(&format!("trigger create hook --webhook --auth none --workflow {file}"))).await;
    admin.must(&["key", "revoke", &text(&key["keyId"])]).await;
    admin.must(&words(&create)).await;
    admin.must(&words("schedule set daily --every 2d")).await;
    let job = bank.job(&admin, "schedule trigger daily").await;
    assert_eq!(bank.received("pay"), ["from-store"]);

    until_api(port).await;
    let bearer = format!("Bearer {}", admin.create_key("reader", &words("--role viewer")).await);
    for (object, name) in [("schedule", "daily"), ("trigger", "hook"), ("job", &text(&job["jobId"]))] {
        assert!(admin.must(&[object, "get", name]).await.contains("API key ann"), "{object}");
        let get = async |path: String| send(port, "GET", &path, &[("authorization", &bearer)], "").await.1;
        assert_eq!(get(format!("/api/v1/{object}s/{name}")).await["principal"], "API key ann", "{object}");
        assert!(text(&get(format!("/{object}s/{name}")).await).contains("API key ann"), "the page of the {object}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn developer_cannot_add_a_version_to_a_playbook() {
    let bank = Bank::start("playbook-version", 1).await;
    let admin = admin(&bank.cluster, 0);
    let developer = with_key(&admin, "dev", "--role developer").await;
    let playbook = bank.file("fleet/nightly:1.0.0", json!({ "do": [{ "look": { "call": "fleet/status" } }] }));
    admin.must(&["workflow", "deploy", &playbook]).await;
    let plain = |workflow: &str| bank.file(workflow, json!({ "do": [{ "step": { "set": { "a": 1 } } }] }));
    assert_refused(&developer, &format!("workflow deploy {}", plain("fleet/nightly:2.0.0")), "only operators").await;
    developer.must(&["workflow", "deploy", &plain("fleet/other:1.0.0")]).await;
    admin.must(&["workflow", "deploy", &plain("fleet/nightly:2.0.0")]).await;
}

/// The output of the three commands that name risks.
pub(super) async fn reports(admin: &Operator) -> [String; 3] {
    let output = async |line: &str| admin.run(&words(line)).await.stdout;
    [
        output("doctor -o json").await,
        output("report security -o json").await,
        output("checklist production -o json").await,
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_commands_name_the_same_risks() {
    let mut cluster = Cluster::new_secured("risks", 1);
    let config = cluster.write_config("robot: {allow: {shell: true, tools: [files]}, sandbox: off}");
    cluster.add_node(&["--config", &config]).await;
    let credential = cluster.root().join("credential.json");
    std::fs::copy(cluster.credential_file(), &credential).expect("the directory is writable");
    let admin = admin(&cluster, 0).with_credential(credential);
    admin.until_accepted(&words("key create alpha --role developer --namespaces alpha")).await;
    assert_eq!(admin.run_with(&words("secret set crm --namespace *"), b"value").await.code, Some(0));
    admin.must(&words("grant add queue bills --to *")).await;
    let risks = [
        "shell without a sandbox or `robot.user`",
        "tool:files",
        "`admin.json` is still",
        "secrets for all namespaces",
        "grants to all",
    ];
    let found = reports(&admin).await;
    for report in &found {
        assert!(risks.iter().all(|risk| report.contains(risk)), "{report}");
    }
    assert_eq!(found.map(|report| report.contains("crm")), [false, true, false], "only admins see the names");

    std::fs::remove_file(cluster.credential_file()).expect("it exists");
    assert_eq!(admin.run_with(&words("secret set crm --namespace alpha"), b"value").await.code, Some(0));
    admin.must(&words("grant delete queue bills --to *")).await;
    for report in reports(&admin).await {
        assert_eq!(risks.map(|risk| report.contains(risk)), [true, true, false, false, false], "{report}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mail_trigger_needs_an_author_and_an_allowed_robot() {
    let bank = Bank::start("mail-author", 1).await;
    let admin = admin(&bank.cluster, 0);
    admin.until_accepted(&words("role create wiring --allow trigger.*,workflow.get,workflow.list")).await;
    admin.must(&["workflow", "deploy", &bank.sending("finance/pay:1.0.0", "bank", "pay")]).await;
    let wiring = with_key(&admin, "wiring", "--role wiring").await;
    let create = "trigger create inbox --mail bank --workflow finance/pay";
    assert_refused(&wiring, create, "may not deploy to `finance`").await;
    admin.until_accepted(&words(create)).await;
    assert_refused(&wiring, "trigger set inbox --mail vpn", "may not deploy to `finance`").await;
    until("the missing tool server to be reported", JOB_BOUND, || async {
        let error = admin.json(&words("trigger get inbox")).await["error"].to_string();
        if error.contains("`email` in `robot.allow.tools`") { Ok(()) } else { Err(error) }
    })
    .await;
}
