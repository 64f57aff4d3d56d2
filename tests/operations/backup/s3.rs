//! Backups in MinIO.

use std::fs;
use std::process::{Child, Command, Stdio};

use fleet_core::Digest;
use serde_json::json;

use super::{path, restore_command, run};
use crate::harness::cluster::{Cluster, START_BOUND, free_port};
use crate::harness::jobs::{submit, until_state};
use crate::harness::node::Machine;
use crate::harness::raw::http_get;
use crate::harness::tool::{Operator, text};
use crate::harness::wait::until;
use crate::harness::workflows::document;
use crate::operator::needs::folder_with;

const ACCESS_KEY: &str = "fleet-test";
const SECRET_KEY: &str = "secret-of-the-test";

/// A server with the bucket `bucket`.
struct Minio {
    process: Child,
    port: u16,
}

impl Minio {
    async fn start(cluster: &Cluster) -> Self {
        let program = folder_with("minio", "FLEET_SERVERS_DIR").join("minio");
        let (data, port) = (cluster.root().join("minio"), free_port());
        fs::create_dir_all(data.join("bucket")).expect("the directory is writable");
        let mut command = Command::new(program);
        command.args(["server", "--address", &format!("127.0.0.1:{port}")]).arg(&data);
        command
            .env_clear()
            .env("HOME", cluster.root())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        command.envs([("MINIO_ROOT_USER", ACCESS_KEY), ("MINIO_ROOT_PASSWORD", SECRET_KEY)]);
        command.envs(["MINIO_UPDATE", "MINIO_BROWSER", "MINIO_CALLHOME_ENABLE"].map(|name| (name, "off")));
        let minio = Self { process: command.spawn().expect("minio can be started"), port };
        until("MinIO", START_BOUND, || async {
            let (status, _) = http_get(port, "/minio/health/cluster").await?;
            if status == 200 { Ok(()) } else { Err(status.to_string()) }
        })
        .await;
        minio
    }

    fn variables(&self, secret: &str) -> [(&'static str, String); 3] {
        [
            ("AWS_ENDPOINT_URL", format!("http://127.0.0.1:{}", self.port)),
            ("AWS_ACCESS_KEY_ID", ACCESS_KEY.to_owned()),
            ("AWS_SECRET_ACCESS_KEY", secret.to_owned()),
        ]
    }
}

impl Drop for Minio {
    fn drop(&mut self) {
        let _ended = self.process.kill().and_then(|()| self.process.wait());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs MinIO"]
async fn stored_plan_has_its_own_access_key() {
    let cluster = Cluster::start_secured("backup-s3-plan", 1, 2).await;
    let operator = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    let minio = Minio::start(&cluster).await;
    let (server, file) = (format!("http://127.0.0.1:{}", minio.port), path(&cluster, "key"));
    let access = ["--access-key-id", ACCESS_KEY, "--secret-access-key-file", &file, "--endpoint-url", &server];
    let set =
        [["backup", "plan", "set", "--to", "s3://bucket/plan", "--encrypt", "false"].as_slice(), &access].concat();
    fs::write(&file, SECRET_KEY).unwrap();
    operator.until_accepted(&[set.as_slice(), &["--region", "us-east-1"]].concat()).await;
    let plan = operator.json(&["backup", "plan", "show"]).await;
    assert!(plan["endpointUrl"] == server && plan["region"] == "us-east-1", "{plan}");
    let viewer = operator.with_key(&operator.create_key("viewer", &["--role", "viewer"]).await);
    let plan = viewer.json(&["backup", "plan", "show"]).await;
    assert!(plan["to"].is_string() && plan["endpointUrl"].is_null() && plan["region"].is_null(), "{plan}");
    let audit = operator.must(&["audit", "list", "-o", "json"]).await;
    assert!(audit.contains(&format!("{} at {server}", text(&plan["to"]))), "{audit}");
    fs::write(&file, "wrong").unwrap();
    assert!(operator.try_run(&set).await.unwrap_err().contains("SignatureDoesNotMatch"));
    let moved = operator.try_run(&["backup", "plan", "set", "--endpoint-url", &server]).await;
    assert!(moved.unwrap_err().contains("needs the access key"));
    let created = text(&operator.json(&["backup", "create"]).await["backups"][0]["place"]);
    assert!(created.starts_with("s3://bucket/plan/"), "{created}");
    assert_eq!(operator.json(&["backup", "verify"]).await["place"], created);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs MinIO"]
async fn archives_are_stored_in_s3_and_restored_from_it() {
    let mut cluster = Cluster::new("backup-s3", 4);
    let minio = Minio::start(&cluster).await;
    let config = cluster.write_config("backup: {to: 's3://bucket/of the site', keep: 1, encrypt: false}\n");
    let variables = minio.variables(SECRET_KEY).map(|(name, value)| format!("{name}={value}"));
    let machine = Machine { launcher: ["env".to_owned()].into_iter().chain(variables).collect(), ..Machine::LOOPBACK };
    cluster.add_node_at(machine, None, &["--config", &config]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let backup = async |secret: &str, arguments: &[&str]| {
        let mut command = operator.command(&[&["backup", "-o", "json"], arguments].concat());
        command.envs(minio.variables(secret));
        run(command).await
    };

    operator.must(&["backup", "create"]).await;
    let newest = text(&operator.json(&["backup", "create"]).await["backups"][0]["place"]);
    let listed = backup(SECRET_KEY, &["list", "s3://bucket/of the site/"]).await.json(0)["archives"].take();
    assert_eq!(listed.as_array().map(Vec::len), Some(1), "the retention has deleted the first one");
    assert_eq!(newest, format!("s3://bucket/of the site/{}", text(&listed[0]["name"])));
    assert_eq!(backup(SECRET_KEY, &["verify", &newest]).await.json(0)["place"], newest);
    for (secret, place, cause) in
        [("wrong", "s3://bucket", "SignatureDoesNotMatch"), (SECRET_KEY, "s3://missing", "NoSuchBucket")]
    {
        let refused = backup(secret, &["create", "--to", place, "--no-encrypt"]).await;
        assert!(refused.stderr.contains(cause) && !refused.stderr.contains("X-Amz"), "{refused:?}");
    }

    // More than one part, also after compression.
    let noise: Vec<u8> = (0..170_000_u32).flat_map(|number| Digest::of(&number.to_be_bytes()).0).collect();
    fs::write(path(&cluster, "noise"), noise).expect("the directory is writable");
    let keep = json!([{ "keep": { "call": "files.keep", "with": { "path": path(&cluster, "noise") } } }]);
    until_state(&cluster.client(), submit(&cluster.client(), document("noise", &keep)).await, "completed").await;
    let created = backup(SECRET_KEY, &["create", "--to", "s3://bucket/large", "--no-encrypt"]).await.json(0);
    assert!(created["backups"][0]["bytes"].as_u64() > Some(5 * 1024 * 1024), "{created}");
    let node = cluster.prepare_node(None);
    let mut command = restore_command(&cluster.nodes[node], &["s3://bucket/large", "--dry-run"]);
    command.envs(minio.variables(SECRET_KEY));
    let restored = run(command).await;
    assert!(restored.code == Some(0) && restored.stdout.contains("Jobs: 1,"), "{restored:?}");
    assert!(!cluster.nodes[node].data_dir.exists());
}
