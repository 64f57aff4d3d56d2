//! Credentials and certificates that end, on real nodes whose wall clocks a test sets.

use std::process::Command;
use std::time::Duration;

use fleet_core::{Clock, SystemClock};
use fleet_store::Store;
use serde_json::Value;

use super::alerts::until_alert;
use crate::harness::clock::{DAY, WallClock};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::node::binary;
use crate::harness::tool::{Operator, Output, admin, text, words};
use crate::harness::wait::until;
use crate::harness::workflows::set_only;

/// Time limit for a node to get a certificate. It tries again after a minute at most.
const RENEWAL_BOUND: Duration = Duration::from_secs(120);

/// A fleet that needs credentials. Its nodes and operators share one clock.
struct Fleet {
    cluster: Cluster,
    clock: WallClock,
    config: String,
}

impl Fleet {
    fn new(name: &str) -> Self {
        let cluster = Cluster::new_secured(name, 2);
        let clock = WallClock::new(&cluster, "all");
        let thresholds = std::fs::read_to_string(crate::harness::node::WITHOUT_THRESHOLDS).expect("the file exists");
        let config = cluster.write_config(&format!("{thresholds}\nalerts: {{interval-ms: 400}}\n"));
        Self { cluster, clock, config }
    }

    /// Adds `count` nodes to `site`, while the clock shows the real time.
    async fn add_nodes(&mut self, site: &str, count: u32) {
        let token = if self.cluster.nodes.is_empty() { None } else { Some(self.cluster.token_for(site, count).await) };
        for _ in 0..count {
            let arguments = ["--site", site, "--config", &self.config];
            self.cluster.add_node_at(self.clock.machine(), token.clone(), &arguments).await;
        }
    }

    /// Kills all nodes, and leaves them off until `day`.
    fn power_off_until(&mut self, day: i64) {
        for node in &mut self.cluster.nodes {
            node.kill();
        }
        self.clock.shift(day * DAY);
    }

    /// The holder of the `admin.json` in the data directory of `issuer`, at `node`.
    fn admin(&self, issuer: usize, node: usize) -> Operator {
        let file = self.cluster.nodes[issuer].data_dir.join("admin.json");
        admin(&self.cluster, node).with_credential(file).with_clock(&self.clock)
    }

    /// Runs the `fleetd` command in `line` for the data directory of `node`.
    fn fleetd(&self, node: usize, line: &str) -> Output {
        let mut command = Command::new(binary("fleetd"));
        command.args(words(line)).arg("--data-dir").arg(&self.cluster.nodes[node].data_dir);
        command.env_clear().envs(self.clock.environment()).output().expect("fleetd can be started").into()
    }

    /// Runs a command that must be refused with `advice`.
    fn assert_refused(&self, node: usize, line: &str, advice: &str) {
        let output = self.fleetd(node, line);
        assert!(output.code != Some(0) && output.stderr.contains(advice), "{output:#?}");
    }

    async fn until_logged(&self, node: usize, words: &str) {
        self.cluster.nodes[node].until_logged(words, RENEWAL_BOUND).await;
    }
}

/// Waits until the node of `operator` has a valid certificate and a leader, and then runs a job with `flags`.
async fn run_job(operator: &Operator, flags: &[&str]) {
    until("a node that works", RENEWAL_BOUND, || operator.try_run(&["token", "list"])).await;
    let output = operator.run_with(&[&["submit", "-", "--wait"], flags].concat(), &set_only()).await;
    assert_eq!(output.code, Some(0), "{output:#?}");
}

/// The checks about credentials that `command` shows as warnings.
async fn warnings(operator: &Operator, command: &str) -> Result<Vec<Value>, String> {
    let output = operator.run(&[command, "-o", "json"]).await;
    let printed: Value = serde_json::from_str(&output.stdout).map_err(|_| output.stderr)?;
    let checks = printed["checks"].as_array().expect("a list").iter();
    Ok(checks.filter(|check| check["name"] == "credentials" && check["result"] == "warn").cloned().collect())
}

/// Waits until `status` has `count` warnings about credentials, and returns them.
async fn until_warnings(operator: &Operator, count: usize) -> Vec<Value> {
    until(&format!("{count} warnings about credentials"), RENEWAL_BOUND, || async {
        let found = warnings(operator, "status").await?;
        if found.len() == count { Ok(found) } else { Err(format!("{found:?}")) }
    })
    .await
}

/// Waits until `fleetctl status` fails with `advice`.
async fn until_refused(operator: &Operator, advice: &str) {
    until(&format!("an error that names `{advice}`"), RENEWAL_BOUND, || async {
        let output = operator.run(&["status"]).await;
        if output.code == Some(5) && output.stderr.contains(advice) { Ok(()) } else { Err(format!("{output:?}")) }
    })
    .await;
}

/// Waits until the list of keys has the credential that `fleetd issue-credential` has `printed`.
async fn until_listed(operator: &Operator, printed: &Value) {
    until("the credential to be listed", START_BOUND, || async {
        let listed = operator.try_run(&words("key list -o json")).await?;
        if listed.contains(&text(&printed["keyId"])) { Ok(()) } else { Err(listed) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs libfaketime"]
async fn expiring_admin_credential_warns_and_is_replaced() {
    let mut fleet = Fleet::new("admin-expires");
    fleet.add_nodes("default", 1).await;
    let owner = fleet.admin(0, 0);
    fleet.power_off_until(334);
    fleet.cluster.start_node(0);
    run_job(&owner, &[]).await;
    owner.until_accepted(&words("site confirm-time --yes")).await;
    assert_eq!(warnings(&owner, "doctor").await, Ok(Vec::new()));
    assert_eq!(owner.json(&["status"]).await["health"], "healthy");

    fleet.clock.shift(336 * DAY);
    let shown = until_warnings(&owner, 1).await;
    assert!(text(&shown[0]["detail"]).starts_with("an admin credential expires at"), "{shown:?}");
    assert!(text(&shown[0]["nextStep"]).contains("fleetd issue-credential"), "{shown:?}");
    assert_eq!(warnings(&owner, "doctor").await, Ok(shown));
    assert_eq!(owner.json(&["status"]).await["health"], "degraded");
    until_alert(&owner, "CredentialExpiring", "firing").await;

    // The certificate of the running node expires with this jump, too.
    fleet.clock.shift(367 * DAY);
    until_refused(&owner, "fleetd issue-credential").await;
    fleet.fleetd(0, "issue-credential --json").json(0);
    run_job(&owner, &[]).await;
    until_warnings(&owner, 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lost_credential_is_issued_again_and_revocable() {
    let mut cluster = Cluster::start_secured("admin-lost", 3, 2).await;
    let first = admin(&cluster, 0);
    first.until_accepted(&words("key list")).await;
    let colleague = first.with_key(&first.create_key("colleague", &["--role", "admin"]).await);
    let leader = cluster.leader(&[0, 1, 2]).await;
    let follower = if leader == 2 { 1 } else { 2 };
    let data_dir = cluster.nodes[follower].data_dir.clone();
    let issue = || {
        let mut command = Command::new(binary("fleetd"));
        command.args(words("issue-credential --json --data-dir")).arg(&data_dir).env_clear();
        Output::from(command.output().expect("fleetd can be started"))
    };

    // A new voter receives the key a moment after its vote.
    let while_running = until("the follower to have the key", START_BOUND, || async {
        let output = issue();
        if output.code == Some(0) { Ok(output.json(0)) } else { Err(output.stderr) }
    })
    .await;
    until_listed(&colleague, &while_running).await;

    assert_eq!(cluster.nodes[follower].terminate(START_BOUND).await, Some(0));
    let while_stopped = issue().json(0);
    let moved = cluster.root().join("moved.json");
    std::fs::rename(text(&while_stopped["file"]), &moved).expect("the command wrote the file");
    cluster.start_node(follower);
    until_listed(&colleague, &while_stopped).await;

    // The first release did not record its `admin.json`.
    assert_eq!(cluster.nodes[follower].terminate(START_BOUND).await, Some(0));
    let never_recorded = issue().json(0);
    std::fs::remove_dir_all(data_dir.join("unrecorded-credentials")).expect("the command left a copy");
    cluster.start_node(follower);
    until_listed(&colleague, &never_recorded).await;

    let owner = first.with_credential(moved);
    assert_eq!(owner.json(&["whoami"]).await["role"], "admin");
    colleague.must(&["key", "revoke", &text(&while_stopped["keyId"])]).await;
    until_refused(&owner, "revoked").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs libfaketime"]
async fn impossible_clock_founds_no_fleet_and_no_site() {
    let mut fleet = Fleet::new("clock-1970");
    let wrong = WallClock::new(&fleet.cluster, "wrong");
    for site in ["default", "plant"] {
        let token = if site == "plant" { Some(fleet.cluster.token_for(site, 1).await) } else { None };
        let index = fleet.cluster.prepare_node(token);
        fleet.cluster.nodes[index].machine = wrong.machine();
        fleet.cluster.nodes[index].extra_arguments = vec!["--site".to_owned(), site.to_owned()];
        wrong.reset_to_1970();
        fleet.cluster.start_node(index);
        assert_eq!(fleet.cluster.nodes[index].exit_code(START_BOUND).await, Some(1));
        let log = fleet.cluster.nodes[index].log();
        assert!(log.contains("clock shows 1970-01-01") && log.contains("Set the clock"), "{log}");

        // The directory and the token are still usable.
        wrong.shift(0);
        fleet.cluster.start_node(index);
        fleet.cluster.wait_until_serving(index).await;
        run_job(&fleet.admin(0, index), &[]).await;
    }

    wrong.reset_to_1970();
    until_refused(&fleet.admin(0, 0).with_clock(&wrong), "Correct this machine's clock").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs libfaketime"]
async fn young_site_works_after_a_start_in_1970() {
    let mut fleet = Fleet::new("young-1970");
    fleet.add_nodes("default", 1).await;
    fleet.add_nodes("default", 2).await;
    fleet.cluster.wait_for_voters(3).await;
    let owner = admin(&fleet.cluster, 0);
    run_job(&owner, &[]).await;

    fleet.power_off_until(0);
    fleet.clock.reset_to_1970();
    for node in 0..3 {
        fleet.cluster.start_node(node);
    }
    run_job(&owner, &[]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs libfaketime"]
async fn fleet_founded_ahead_works_after_the_correction() {
    let mut fleet = Fleet::new("clock-ahead");
    fleet.clock.shift(2 * DAY);
    fleet.cluster.prepare_node(None);
    fleet.cluster.nodes[0].machine = fleet.clock.machine();
    fleet.cluster.start_node(0);
    run_job(&fleet.admin(0, 0), &[]).await;

    // After an hour, the node would have stored the wrong time as its last known one.
    fleet.power_off_until(0);
    let stored = SystemClock.now().saturating_add(Duration::from_secs(2 * DAY.unsigned_abs()));
    let store = Store::open(&fleet.cluster.nodes[0].data_dir.join("fleet.redb")).expect("the node is stopped");
    store.put_meta("validity", [&[1][..], &stored.0.to_be_bytes()].concat()).await.expect("the store is writable");
    store.close();

    fleet.cluster.start_node(0);
    fleet.until_logged(0, "using the last known time").await;
    let owner = fleet.admin(0, 0);
    run_job(&owner, &[]).await;
    let key = owner.create_key("brief", &words("--role admin --ttl 1h")).await;
    run_job(&owner.with_key(&key), &[]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs libfaketime"]
async fn one_command_revives_a_site_after_396_days() {
    let mut fleet = Fleet::new("revive");
    fleet.add_nodes("default", 1).await;
    fleet.add_nodes("default", 2).await;
    fleet.cluster.wait_for_voters(3).await;
    fleet.add_nodes("default", 1).await;
    let (robot, earlier) = (3, fleet.admin(0, 0).submit(&set_only()).await);
    fleet.power_off_until(396);

    for node in 0..4 {
        fleet.cluster.start_node(node);
    }
    for node in 0..4 {
        fleet.until_logged(node, "fleetd revive").await;
    }
    until_refused(&fleet.admin(0, 0), "fleetd revive").await;
    fleet.assert_refused(robot, "revive", "Run the command on a voter of site default: node-");

    assert_eq!(fleet.fleetd(0, "revive --json").json(0)["site"], "default");
    fleet.fleetd(0, "issue-credential --json").json(0);
    for node in 0..4 {
        run_job(&fleet.admin(0, node), &[]).await;
    }
    fleet.admin(0, robot).must(&["job", "get", &earlier]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: revives two sites; needs libfaketime"]
async fn later_site_returns_after_its_authority_expired() {
    let mut fleet = Fleet::new("revive-plant");
    fleet.add_nodes("default", 1).await;
    fleet.add_nodes("plant", 3).await;
    fleet.cluster.wait_for_voters_at(&[1, 2, 3], 3).await;
    fleet.power_off_until(6 * 365);

    fleet.assert_refused(1, "revive", "fleetd certify-site plant");
    fleet.assert_refused(0, "certify-site plant", "on the running leader of the first site");
    fleet.fleetd(0, "revive --json").json(0);
    fleet.fleetd(0, "issue-credential --json").json(0);
    fleet.cluster.start_node(0);
    let owner = fleet.admin(0, 0);
    run_job(&owner, &[]).await;
    until("a warning about the other site only", START_BOUND, || async {
        let found = warnings(&owner, "status").await?;
        let is_expected = found.len() == 1 && text(&found[0]["detail"]).contains("authority of site plant expired");
        if is_expected { Ok(()) } else { Err(format!("{found:?}")) }
    })
    .await;

    fleet.assert_refused(0, "certify-site mars", "mars");
    let file = fleet.cluster.root().join("plant.pem");
    std::fs::write(&file, fleet.fleetd(0, "certify-site plant").stdout).expect("the directory is writable");
    let other = fleet.cluster.nodes[0].data_dir.join("node.pem");
    fleet.assert_refused(1, &format!("revive --authority {}", other.display()), "has not issued it for site `plant`");
    fleet.fleetd(1, &format!("revive --json --authority {}", file.display())).json(0);
    for node in 1..4 {
        fleet.cluster.start_node(node);
    }

    for node in 1..4 {
        run_job(&fleet.admin(0, node), &[]).await;
        until_warnings(&fleet.admin(0, node), 0).await;
    }

    let key = text(&fleet.fleetd(1, "issue-credential --json").json(0)["key"]);
    fleet.admin(0, 2).with_key(&key).create_key("lasting", &["--role", "admin"]).await;
    until_refused(&owner.with_key(&key), "not valid at this site").await;

    run_job(&owner, &["--site", "plant"]).await;
    until_warnings(&owner, 0).await;
}
