//! Stored secrets: the commands, scopes, and the loss of nodes.

mod canary;
mod robots;
mod vault;

use std::io::Write;
use std::process::Command;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::{peer, v1};
use fleet_protocol::tls::{ALPN_CLIENT, ALPN_PEER, ClientTls, Trust};
use prost::Message;
use serde_json::{Value, json};

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::output_of;
use crate::harness::node::{Machine, TestNode};
use crate::harness::raw;
use crate::harness::tool::{Operator, Output, keys, send, text, until_api};
use crate::harness::wait::until;

/// Writes a configuration whose robots may use all secrets, followed by `more`. Their files are in `secrets`.
fn configure(cluster: &Cluster, more: &str) -> String {
    let directory = cluster.root().join("secrets");
    std::fs::create_dir_all(&directory).expect("the directory is writable");
    let robot = json!({ "allow": { "shell": true, "secrets": ["*"] }, "secrets-dir": directory });
    cluster.write_config(&format!("robot: {robot}\n{more}\n"))
}

fn workflow(namespace: &str, secrets: &[&str], tasks: &Value) -> Vec<u8> {
    let document = json!({ "dsl": "1.0.3", "namespace": namespace, "name": "secrets", "version": "1.0.0" });
    json!({ "document": document, "use": { "secrets": secrets }, "do": tasks }).to_string().into_bytes()
}

/// A task whose output is `secrets` in capitals, which the robot does not mask.
fn shout(secrets: &[&str]) -> Value {
    let arguments: Vec<String> = secrets.iter().map(|name| format!("${{ $secrets.{name} }}")).collect();
    json!({ "run": { "shell": { "command": "printf %s \"$*\" | tr a-z A-Z", "arguments": arguments } } })
}

/// The value that a job of `namespace` receives for the secret `name`, in capitals, or the job's error.
async fn used(operator: &Operator, namespace: &str, name: &str) -> Result<String, String> {
    let file = workflow(namespace, &[name], &json!([{ "shout": shout(&[name]) }]));
    let run = operator.run_with(&["submit", "-", "--wait", "-o", "json"], &file).await;
    if run.code == Some(0) { Ok(text(&run.json(0))) } else { Err(run.stdout + &run.stderr) }
}

/// Runs `fleetctl secret set` until the new site accepts it.
async fn set(operator: &Operator, arguments: &[&str], value: &str) -> Output {
    until("the site to accept secrets", START_BOUND, || async {
        let run = operator.run_with(&[&["secret", "set"], arguments].concat(), value.as_bytes()).await;
        if run.code == Some(0) { Ok(run) } else { Err(run.stderr) }
    })
    .await
}

#[track_caller]
fn assert_fails(result: Result<String, String>, reason: &str) {
    assert!(result.as_ref().is_err_and(|error| error.contains(reason)), "expected `{reason}`: {result:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn secret_is_stored_scoped_rotated_and_deleted() {
    let mut cluster = Cluster::new("secret-commands", 4);
    let config = configure(&cluster, "");
    cluster.add_node(&["--config", &config]).await;
    let (operator, port) = (Operator::at(cluster.nodes[0].endpoint()), cluster.nodes[0].http_port);
    assert_fails(used(&operator, "shop", "db").await, "fleetctl secret set db");
    set(&operator, &["db", "--namespace", "shop"], "\u{feff}first value\r\n").await;
    assert_eq!(used(&operator, "shop", "db").await.as_deref(), Ok("FIRST VALUE"));
    set(&operator, &["db"], "second").await;
    assert_fails(used(&operator, "other", "db").await, "`fleetctl grant add secret db --to other`");

    let rotate = operator.command(&["secret", "rotate", "db"]);
    let words: Vec<_> =
        [rotate.get_program()].into_iter().chain(rotate.get_args()).map(|word| word.display()).collect();
    let rotate = words.iter().fold("echo third |".to_owned(), |line, word| format!("{line} '{word}'"));
    let tasks = json!([
        { "before": shout(&["db"]) },
        { "rotate": { "if": "${ . == \"SECOND\" }", "run": { "shell": { "command": rotate } } } },
        { "after": shout(&["db"]) },
    ]);
    let job = operator.submit(&workflow("shop", &["db"], &tasks)).await;
    assert_eq!(output_of(&cluster.client(), job).await, "THIRD", "the next effect of the same job");

    for arguments in [["secret", "set", "db", "hunter2"], ["secret", "rotate", "--", "db=hunter2"]] {
        let run = operator.run(&arguments).await;
        assert!(run.code == Some(2) && !run.stderr.contains("hunter2"), "{run:?}");
    }
    assert_eq!(operator.run_with(&["secret", "rotate", "none"], b"value").await.code, Some(3));
    assert_eq!(operator.run_with(&["secret", "set", "large"], &vec![b'x'; 65_537]).await.code, Some(2));
    set(&operator, &["large"], &"x".repeat(65_536)).await;

    until_api(port).await;
    let json = [("content-type", "application/json")];
    let (status, stored) = send(port, "PUT", "/api/v1/secrets/crm", &json, r#"{"value": {"user": "ada"}}"#).await;
    assert_eq!((status, keys(&stored).as_str()), (200, "name site namespaces createdAt changedAt robots"), "{stored}");
    let listed = operator.json(&["secret", "list"]).await;
    assert_eq!(send(port, "GET", "/api/v1/secrets", &[], "").await.1, listed);
    assert_eq!((&listed["secrets"][0], &listed["secrets"][1]["namespaces"]), (&stored, &json!(["shop"])));
    assert!(text(&send(port, "GET", "/secrets", &[], "").await.1).contains("3 secrets"));

    cluster.nodes[0].kill();
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    assert_eq!(used(&operator, "other", "crm").await.as_deref(), Ok(r#"{"USER":"ADA"}"#));
    for (value, warns) in [("пароль", true), (r#"{"user": "Иван", "password": "GeheimÖl77"}"#, false)] {
        assert_eq!(set(&operator, &["db"], value).await.stderr.contains("rare code page"), warns, "{value}");
    }
    operator.must(&["secret", "delete", "db"]).await;
    assert_fails(used(&operator, "shop", "db").await, "has no secret `db`");
    std::fs::write(cluster.root().join("secrets/crm"), "from a file\n").expect("the directory is writable");
    assert_eq!(used(&operator, "shop", "crm").await.as_deref(), Ok("FROM A FILE"), "files come first");
}

/// Calls `method` at the node `to` with the certificate of the node `from`.
async fn call_as(from: &TestNode, to: &TestNode, method: Method, message: &impl Message) -> Result<(), Error> {
    let tls = ClientTls { certificate: Some(raw::certificate_of_node(&from.data_dir)), ..ClientTls::new(Trust::Shown) };
    let channel = raw::channel(&tls, ALPN_PEER, &to.endpoint()).await?;
    raw::post(&channel, method.path(), raw::GRPC, raw::frame(&message.encode_to_vec())).await
}

/// Checks that only `robot` receives the secret `db` for its `job`, and that a node cannot change it.
async fn assert_only_holder_reads(cluster: &Cluster, [leader, robot, other]: [usize; 3], job: &str) {
    let [leader, robot, other] = [leader, robot, other].map(|index| &cluster.nodes[index]);
    let (method, denied) = (Method::SecretValuesOpenSecret, Err(ErrorKind::PermissionDenied));
    let of = |job: JobId| peer::OpenSecretRequest { name: "db".to_owned(), job: job.as_bytes().to_vec() };
    let (held, kind) = (of(job.parse().expect("it is an id")), |error: Error| error.kind);
    call_as(robot, leader, method, &held).await.expect("it holds the job");
    assert_eq!(call_as(other, leader, method, &held).await.map_err(kind), denied);
    assert_eq!(call_as(robot, leader, method, &of(JobId::generate())).await.map_err(kind), denied);

    let tls = fleet_protocol::Credential::read(&cluster.credential_file()).and_then(|admin| admin.client_tls());
    let admin = raw::channel(&tls.expect("it is valid"), ALPN_CLIENT, &leader.endpoint()).await.expect("it connects");
    let read = raw::post(&admin, method.path(), raw::GRPC, raw::frame(&held.encode_to_vec())).await;
    assert_eq!(read.map_err(kind), denied, "not even an administrator reads a value");

    let change = v1::RotateSecretRequest { name: "db".to_owned(), value: "of a node".to_owned() };
    let changed = call_as(robot, leader, Method::SecretsRotateSecret, &change).await;
    assert_eq!(changed.map_err(kind), denied);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn secret_outlives_an_election_and_a_recovery() {
    let mut cluster = Cluster::new_secured("secret-nodes", 4);
    let config = configure(&cluster, "");
    for tag in ["node-1", "node-2", "node-3"] {
        cluster.add_node(&["--config", &config, "--tag", tag]).await;
    }
    cluster.wait_for_voters(3).await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    let (robot, other) = ((leader + 1) % 3, (leader + 2) % 3);
    let admin = Operator::at(cluster.nodes[robot].endpoint()).with_credential(cluster.credential_file());
    set(&admin, &["db"], "first").await;
    let developer = admin.with_key(&admin.create_key("developer", &["--role", "developer"]).await);
    assert_eq!(developer.run_with(&["secret", "rotate", "db"], b"refused").await.code, Some(5));
    let operator = admin.with_key(&admin.create_key("operator", &["--role", "operator"]).await);
    set(&operator, &["db"], "second").await;

    // The robot reads secrets in the order of their names. The first one is a pipe, so it waits there for this test.
    let pipe = cluster.root().join("secrets/barrier");
    assert!(Command::new("mkfifo").arg(&pipe).status().expect("it is installed").success());
    let file = workflow("shop", &["barrier", "db"], &json!([{ "shout": shout(&["barrier", "db"]) }]));
    let submit = ["submit", "-", "--tag", &cluster.nodes[robot].name, "-o", "json"];
    let job = text(&admin.run_with(&submit, &file).await.json(0)["jobId"]);
    let mut barrier = until("the robot to open the pipe", START_BOUND, || async {
        let flags = rustix::fs::OFlags::WRONLY | rustix::fs::OFlags::NONBLOCK | rustix::fs::OFlags::CLOEXEC;
        rustix::fs::open(&pipe, flags, rustix::fs::Mode::empty()).map(std::fs::File::from).map_err(|no| no.to_string())
    })
    .await;
    std::fs::remove_file(&pipe).and_then(|()| std::fs::write(&pipe, "open")).expect("a later attempt finds a file");
    let leader_now = cluster.leader(&[0, 1, 2]).await;
    assert_only_holder_reads(&cluster, [leader_now, robot, other], &job).await;
    cluster.nodes[leader].kill();
    barrier.write_all(b"open").expect("the robot reads");
    drop(barrier);
    assert_eq!(output_of(&cluster.client_of(&[robot]), job).await, "OPEN SECOND");

    cluster.nodes[other].kill();
    let last = cluster.patient_client_of(robot);
    for release_hold in [false, true] {
        let request = v1::RecoverSiteRequest { site: "default".to_owned(), accept_loss: !release_hold, release_hold };
        until("the recovery", START_BOUND * 2, || async {
            let response = last.recover_site(request.clone()).await;
            let site = last.get_status(v1::GetStatusRequest {}).await.ok().and_then(|status| status.site);
            let is_done = |site: &v1::Site| site.epoch == 2 && !site.leader.is_empty() && site.held != release_hold;
            site.filter(is_done).map(drop).ok_or_else(|| format!("{response:?}"))
        })
        .await;
    }
    assert_eq!(used(&admin, "shop", "db").await.as_deref(), Ok("SECOND"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn secret_reaches_only_its_sites() {
    let mut cluster = Cluster::new_secured("secret-sites", 4);
    let config = configure(&cluster, "");
    cluster.add_node(&["--config", &config]).await;
    let token = cluster.token_for("plant", 1).await;
    cluster.add_node_at(Machine::LOOPBACK, Some(token), &["--config", &config, "--site", "plant"]).await;
    let [first, plant] =
        [0, 1].map(|index| Operator::at(cluster.nodes[index].endpoint()).with_credential(cluster.credential_file()));
    set(&first, &["shared"], "old").await;
    let key = first.create_key("operator", &["--role", "operator"]).await;
    set(&first.with_key(&key), &["db", "--site", "plant"], "of the plant").await;
    assert_eq!(used(&plant, "shop", "db").await.as_deref(), Ok("OF THE PLANT"));
    assert_fails(used(&first, "shop", "db").await, "has no secret `db`");
    let unproven = first.run_with(&["secret", "rotate", "db", "--site", "plant"], b"refused").await;
    assert!(unproven.code == Some(5) && unproven.stderr.contains("use an API key"), "{unproven:?}");

    cluster.nodes[0].kill();
    assert_eq!(used(&plant, "shop", "db").await.as_deref(), Ok("OF THE PLANT"), "also while it is disconnected");
    let both = ["secret", "set", "shared", "--site", "default", "--site", "plant", "-o", "json"];
    let partly = plant.with_key(&key).run_with(&both, b"new value").await;
    assert_eq!(partly.json(4)["secrets"][0]["site"], "plant");
    assert!(partly.stderr.contains("Repeat the command with `--site default`"), "{partly:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn robots_whose_file_or_vault_hides_a_stored_secret_are_named() {
    let mut cluster = Cluster::new("secret-hidden", 4);
    let server = super::connections::Service::start().await;
    let vault = json!({ "address": server.url, "token": "unused-token", "secrets": { "key": "secret/shop/key" } });
    let config = configure(&cluster, &format!("vault: {vault}"));
    for _ in 0..2 {
        cluster.add_node(&["--config", &config]).await;
    }
    let operator = Operator::at(cluster.nodes[0].endpoint());
    assert!(!set(&operator, &["db"], "stored").await.stderr.contains("hides"));

    std::fs::write(cluster.root().join("secrets/db"), "old").expect("the directory is writable");
    until("both robots to be named", START_BOUND, || async {
        let listed = operator.json(&["secret", "list"]).await;
        let count = listed["secrets"][0]["hiddenOn"].as_array().map(Vec::len);
        if count == Some(2) { Ok(()) } else { Err(listed.to_string()) }
    })
    .await;
    let rotated = operator.run_with(&["secret", "rotate", "db"], b"new").await;
    assert!(rotated.stderr.contains("hides the stored value of `db`"), "{rotated:?}");

    let stored = set(&operator, &["key"], "stored").await;
    assert!(stored.stderr.contains("`vault.secrets` hides the stored value of `key`"), "{stored:?}");
    assert_eq!(server.take(), [""; 0], "the settings suffice");
}
