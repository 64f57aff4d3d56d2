//! Backups: the loss of all machines, imports, damaged archives, rights, schedules and S3.

mod interrupted;
mod lost;
mod plan;
mod retention;
mod s3;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use crate::cluster::transfers::{submit_to, two_sites};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{JOB_BOUND, output_of, read, submit, until_state};
use crate::harness::node::{TestNode, binary};
use crate::harness::raw::metric;
use crate::harness::tool::{Operator, Output, admin, send, text, until_api};
use crate::harness::wait::until;
use crate::harness::workflows::{document, set_only};

/// The path of `name` in the directory of the test.
fn path(cluster: &Cluster, name: &str) -> String {
    cluster.root().join(name).display().to_string()
}

/// Writes a file with a passphrase.
fn passphrase(cluster: &Cluster, name: &str) -> String {
    let file = path(cluster, name);
    fs::write(&file, format!("the passphrase {name}\r\n")).expect("the directory is writable");
    file
}

/// `fleetd restore` into the data directory of `node`.
pub(super) fn restore_command(node: &TestNode, arguments: &[&str]) -> Command {
    let mut command = Command::new(binary("fleetd"));
    command.arg("restore").args(arguments).args(["--name", &node.name, "--listen", &node.endpoint()]);
    command.arg("--data-dir").arg(&node.data_dir).env_clear();
    command
}

pub(super) async fn run(mut command: Command) -> Output {
    tokio::task::spawn_blocking(move || command.output().expect("it starts")).await.expect("it does not panic").into()
}

/// Restores a backup as a further node with new ports, and starts it. Returns its index and the output of the restore.
pub(crate) async fn restore(cluster: &mut Cluster, arguments: &[&str], start: &[&str]) -> (usize, String) {
    let index = cluster.prepare_node(None);
    let restored = run(restore_command(&cluster.nodes[index], &[arguments, start].concat())).await;
    assert_eq!(restored.code, Some(0), "{restored:?}");
    cluster.nodes[index].extra_arguments = start.iter().map(ToString::to_string).collect();
    cluster.nodes[index].start("start", &[]);
    (index, restored.stdout)
}

/// A job whose result is a blob, and whose journal needs several log entries.
fn large() -> Vec<u8> {
    let fill = |number: u32| {
        json!({ format!("fill{number}"): { "emit": { "event": { "with": {
        "source": "https://example.com/test", "type": "fill", "data": { "text": "${ \"y\" * 25000 }" },
    } } } } })
    };
    let last = json!({ "large": { "set": { "text": "${ \"x\" * 100000 }" } } });
    document("large", &(0..6).map(fill).chain([last]).collect())
}

fn archives(folder: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(folder).into_iter().flatten().flatten().map(|file| file.path());
    let mut files: Vec<_> = files.filter(|file| file.extension().is_some_and(|end| end == "fleetbackup")).collect();
    files.sort();
    files
}

/// The content of an unencrypted archive: its frames without their lengths and tags, inflated.
pub(super) fn plain_content(archive: &str) -> Vec<u8> {
    let bytes = fs::read(archive).expect("it exists");
    let deflated: Vec<u8> =
        bytes[86..].chunks(4 + 65_536 + 16).flat_map(|frame| &frame[4..frame.len() - 16]).copied().collect();
    miniz_oxide::inflate::decompress_to_vec(&deflated).expect("it is deflated")
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unencrypted_backup_has_history_but_no_keys() {
    let mut cluster = Cluster::new_secured("backup-plain", 4);
    let config = cluster.write_config("robot: {proxy: 'http://user:proxy-canary@127.0.0.1:9'}\n");
    cluster.add_node(&["--config", &config]).await;
    let (operator, client, folder) = (admin(&cluster, 0), cluster.client(), path(&cluster, "backups"));
    let hook = ["trigger", "create", "hook", "--webhook", "--auth", "hmac", "--secret", "webhook-canary-0123456789"];
    operator.until_accepted(&hook).await;
    operator.until_accepted(&["site", "patience", "2"]).await;
    operator.must(&["variable", "set", "shop", "limit", "--json", "7"]).await;
    operator.create_key("reader", &["--role", "viewer", "--namespaces", "access-canary"]).await;
    let job = submit(&client, large()).await;
    let output = output_of(&client, &job).await;
    let waiting = submit(&client, document("waits", &json!([{ "pause": { "wait": { "hours": 1 } } }]))).await;

    assert!(operator.run(&["backup", "create", "--to", &folder]).await.stderr.contains("there is no passphrase"));
    let created = operator.json(&["backup", "create", "--to", &folder, "--no-encrypt"]).await;
    let content = plain_content(&text(&created["backups"][0]["place"]));
    let identity: Value =
        serde_json::from_slice(&fs::read(cluster.nodes[0].data_dir.join("identity.json")).expect("read"))
            .expect("JSON");
    let gossip_key: Vec<u8> = serde_json::from_value(identity["gossipKeys"][0]["key"].clone()).expect("bytes");
    assert!(contains(&content, &[b'x'; 1_000]) && contains(&content, b"127.0.0.1:9"));
    for secret in [b"webhook-canary".as_slice(), b"proxy-canary", b"[\"access-canary\"]", b"root/", &gossip_key] {
        assert!(!contains(&content, secret), "{}", String::from_utf8_lossy(secret));
    }

    let other = Cluster::start("backup-import", 1, 4).await;
    let (importer, there) = (Operator::at(other.nodes[0].endpoint()), other.client());
    let own = submit(&there, set_only()).await;
    assert!(importer.run(&["backup", "restore", &folder]).await.stderr.contains("confirm with `--yes`"));
    let expected = passphrase(&cluster, "expected");
    let refusal = importer.run(&["backup", "restore", &folder, "--yes", "--passphrase-file", &expected]).await;
    assert!(refusal.stderr.contains("is not encrypted"), "{refusal:?}");
    for imported in [1, 0] {
        assert_eq!(importer.json(&["backup", "restore", &folder, "--yes"]).await["importedJobs"], imported);
    }
    assert!(importer.run(&["backup", "restore", &folder, "--yes"]).await.stderr.contains("Reports can miss them"));
    assert_eq!(output_of(&there, &job).await, output);
    // The other fleet does not know the names of the nodes.
    let events = async |operator: &Operator| -> Vec<Value> {
        let journal = operator.json(&["job", "journal", &job]).await;
        journal["records"].as_array().expect("a list").iter().map(|record| record["event"].clone()).collect()
    };
    assert!(events(&importer).await == events(&operator).await, "the journals differ");
    assert!(read(&there, &waiting).await.is_err() && read(&there, &own).await.is_ok());

    cluster.nodes[0].kill();
    let with_passphrase = [&folder, "--check", "--passphrase-file", &expected];
    let refusal = run(restore_command(&cluster.nodes[0], &with_passphrase)).await;
    assert!(refusal.stderr.contains("is not encrypted"), "{refusal:?}");
    let (node, said) = restore(&mut cluster, &[&folder], &[]).await;
    assert!(said.contains("new fleet"), "{said}");
    let new =
        Operator::at(cluster.nodes[node].endpoint()).with_credential(cluster.nodes[node].data_dir.join("admin.json"));
    new.until_accepted(&["job", "get", &waiting]).await;
    assert_eq!(new.json(&["site", "time"]).await["patience"], 2);
    assert_eq!(new.must(&["variable", "get", "shop", "limit"]).await, "7\n");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_archives_and_lesser_roles_are_refused() {
    let mut cluster = Cluster::start_secured("backup-refused", 1, 4).await;
    let (operator, folder) = (admin(&cluster, 0), path(&cluster, "backups"));
    let (right, wrong) = (passphrase(&cluster, "right"), passphrase(&cluster, "wrong"));
    let lesser = operator.with_key(&operator.create_key("lesser", &["--role", "operator"]).await);
    let created = operator.json(&["backup", "create", "--to", &folder, "--passphrase-file", &right]).await;
    let archive = text(&created["backups"][0]["place"]);
    for verb in [["create", "--to", &folder], ["verify", "--", &folder], ["restore", "--yes", &folder]] {
        assert_eq!(lesser.run(&[&["backup"], verb.as_slice()].concat()).await.code, Some(5), "{verb:?}");
    }
    let role = operator.run(&["role", "create", "backups", "--allow", "backup.*"]).await;
    assert!(role.stderr.contains("backup.export"), "{role:?}");

    submit(&cluster.client(), set_only()).await;
    let report = operator.json(&["backup", "drill", &folder, "--passphrase-file", &right]).await;
    assert!(report["jobs"] == 0 && report["jobsSince"] == 1 && report["recoveryMs"].is_u64(), "{report}");
    assert!(operator.json(&["backup", "list"]).await["backups"][0]["verifiedAt"].is_string());

    let (intact, empty) = (fs::read(&archive).expect("it exists"), cluster.prepare_node(None));
    let mut flipped = intact.clone();
    flipped[intact.len() / 2] ^= 1;
    let cut = intact[..intact.len() - 1].to_vec();
    for (bytes, file, cause) in
        [(intact, &wrong, "passphrase is wrong"), (flipped, &right, "wrong checksum"), (cut, &right, "truncated")]
    {
        fs::write(&archive, bytes).expect("it is writable");
        let arguments = [archive.as_str(), "--passphrase-file", file];
        let verified = operator.run(&[&["backup", "verify"], arguments.as_slice()].concat()).await;
        for output in [verified, run(restore_command(&cluster.nodes[empty], &arguments)).await] {
            assert!(output.code != Some(0) && output.stderr.contains(cause), "{cause}: {output:?}");
        }
        assert!(!cluster.nodes[empty].data_dir.join("fleet.redb").exists());
    }
    assert_eq!(operator.json(&["backup", "list"]).await["backups"][0]["state"], "failed");
    cluster.nodes[0].kill();
    let occupied = run(restore_command(&cluster.nodes[0], &[&folder])).await;
    assert!(occupied.stderr.contains("has the data of a node"), "{occupied:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn schedule_keeps_the_newest_backups_also_after_failures() {
    let mut cluster = Cluster::new("backup-schedule", 4);
    let (folder, file) = (cluster.root().join("backups"), passphrase(&cluster, "passphrase"));
    let settings = json!({ "backup": { "to": folder, "schedule": "* * * * * *", "keep": 1, "passphrase-file": file } });
    let config = cluster.write_config(&settings.to_string());
    cluster.add_node(&["--config", &config]).await;
    let (operator, port) = (Operator::at(cluster.nodes[0].endpoint()), cluster.nodes[0].http_port);
    let other_than = async |known: &[PathBuf]| {
        until("one new archive", JOB_BOUND, || async {
            let found = archives(&folder);
            if found.len() == 1 && found != known { Ok(found) } else { Err(format!("{found:?}")) }
        })
        .await
    };
    other_than(&other_than(&[]).await).await;

    fs::remove_file(&file).expect("it exists");
    let until_failed = async |expected: f64| {
        until("the gauge", JOB_BOUND, || async {
            let value = metric(port, "fleet_backup_failed").await?;
            if value == expected { Ok(()) } else { Err(value.to_string()) }
        })
        .await;
    };
    until_failed(1.0).await;
    let list = operator.json(&["backup", "list"]).await;
    let backups = list["backups"].as_array().expect("a list");
    let good: Vec<_> = backups.iter().filter(|backup| backup["state"] == "completed").collect();
    assert_eq!(archives(&folder), good.iter().map(|backup| PathBuf::from(text(&backup["place"]))).collect::<Vec<_>>());
    assert!(good.len() == 1 && good[0]["verifiedAt"].is_string(), "{list}");
    assert!(metric(port, "fleet_backup_age_seconds").await.expect("it is set") > 0.0);
    until_api(port).await;
    assert!(text(&send(port, "GET", "/backups", &[], "").await.1).contains("The last backup failed"));

    passphrase(&cluster, "passphrase");
    until_failed(0.0).await;
    for (to, status) in [(path(&cluster, "outside"), 400), ("../outside".to_owned(), 400), ("inside".to_owned(), 200)] {
        let response = send(port, "POST", "/api/v1/backups", &[], &json!({ "to": to }).to_string()).await;
        assert_eq!(response.0, status, "{to}: {response:?}");
    }
    assert!(!cluster.root().join("outside").exists() && archives(&folder.join("inside")).len() == 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restored_site_returns_to_its_fleet() {
    let mut cluster = two_sites("backup-sites").await;
    let (operator, client) = (Operator::at(cluster.nodes[0].endpoint()), cluster.client_of(&[0]));
    let (folder, file) = (path(&cluster, "backups"), passphrase(&cluster, "passphrase"));
    let before = submit_to(&client, set_only(), "plant", &[]).await;
    until_state(&client, &before, "completed").await;
    let created = operator.json(&["backup", "create", "--to", &folder, "--passphrase-file", &file]).await;
    assert_eq!([&created["backups"][0]["site"], &created["backups"][1]["site"]], ["default", "plant"]);
    assert_eq!(operator.json(&["backup", "list", &folder, "--site", "plant"]).await["archives"][0]["site"], "plant");

    cluster.nodes[1].kill();
    let (node, _) = restore(&mut cluster, &[&folder, "--passphrase-file", &file, "--site", "plant"], &["--dev"]).await;
    cluster.wait_until_serving(node).await;
    until_state(&cluster.client_of(&[node]), &before, "completed").await;
    until("the release", START_BOUND, || operator.try_run(&["backup", "release", "--site", "plant"])).await;
    until_state(&client, submit_to(&client, set_only(), "plant", &[]).await, "completed").await;
}
