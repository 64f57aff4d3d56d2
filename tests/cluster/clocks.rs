//! Nodes whose wall clocks jump or start wrong. A recorder outside the fleet counts the payments.

use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use serde_json::{Value, json};

use crate::harness::clock::{DAY, WallClock};
use crate::harness::cluster::{Cluster, START_BOUND, voter_count};
use crate::harness::jobs::JOB_BOUND;
use crate::harness::node::WITHOUT_THRESHOLDS;
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, text, words};
use crate::harness::wait::until;
use crate::harness::workflows::{calls, document, recorded, wait_then_call};

const YEAR: i64 = 365 * DAY;
const FORTNIGHT_MS: u64 = 14 * 86_400_000;

/// A site with work that a wrong clock could repeat, delete, end or silence.
struct Shop {
    cluster: Cluster,
    clocks: Vec<WallClock>,
    bank: Recorder,
    /// A payment that is due in 14 days.
    later: String,
    /// A job with an approval that expires in three days.
    asking: String,
}

impl Shop {
    async fn open(name: &str, nodes: usize, probation_seconds: u32) -> Self {
        let mut cluster = Cluster::new(name, 4);
        let thresholds = std::fs::read_to_string(WITHOUT_THRESHOLDS).expect("the file exists");
        let config =
            cluster.write_config(&format!("{thresholds}\nclock: {{probation-seconds: {probation_seconds}}}\n"));
        let clocks: Vec<_> = (0..nodes).map(|index| WallClock::new(&cluster, &index.to_string())).collect();
        // The real `busctl` of this machine must not confirm or contradict the clocks of the test.
        write_busctl(&cluster, "exit 1");
        for clock in &clocks {
            let mut machine = clock.machine();
            machine.launcher.push(format!("PATH={}:/usr/bin:/bin", cluster.root().display()));
            cluster.add_node_at(machine, None, &["--config", &config]).await;
        }
        cluster.wait_for_voters(voter_count(nodes)).await;

        let bank = Recorder::start().await;
        let mut shop = Self { cluster, clocks, bank, later: String::new(), asking: String::new() };
        shop.begin_work().await;
        shop
    }

    async fn begin_work(&mut self) {
        let operator = self.operator(0);
        operator.until_accepted(&words("site patience 1")).await;
        let tick = self.file("tick", &calls(&self.bank.url(), "tick", 1, 0));
        operator.must(&["schedule", "create", "tick", &tick, "--every", "2s"]).await;

        let refused = json!({ "call": "http", "with": recorded(&format!("{}/fail/refused", self.bank.url())) });
        let refused = self.file("refused", &document("refused", &json!([{ "pay": refused }])));
        operator.must(&["workflow", "deploy", &refused]).await;
        operator.must(&words("queue create unpaid --workflow test/refused --retries 1 --retry-delay 1ms")).await;
        operator.must(&words("queue add unpaid --data {}")).await;

        let ask = json!({ "call": "approval", "with": { "title": "Pay?", "within": "P3D" } });
        self.asking = operator.submit(&document("ask", &json!([{ "ask": ask }]))).await;
        self.later = operator.submit(&wait_then_call(&self.bank.url(), "later", FORTNIGHT_MS)).await;
        self.pay(0).await;
        until("the dead letter and both waits", JOB_BOUND, || self.check_nothing_is_lost(0)).await;
    }

    fn file(&self, name: &str, workflow: &[u8]) -> String {
        let file = self.cluster.root().join(format!("{name}.json"));
        std::fs::write(&file, workflow).expect("the directory is writable");
        file.display().to_string()
    }

    fn operator(&self, node: usize) -> Operator {
        Operator::at(self.cluster.nodes[node].endpoint())
    }

    /// Requests the one payment of this shop, and waits for its job.
    async fn pay(&self, node: usize) {
        let file = self.file("pay", &calls(&self.bank.url(), "pay", 1, 0));
        self.operator(node).until_accepted(&["submit", &file, "--idempotency-key", "invoice-7", "--wait"]).await;
    }

    async fn restart_with_clock(&mut self, set: impl FnOnce(&WallClock)) {
        self.cluster.nodes[0].kill();
        set(&self.clocks[0]);
        self.cluster.start_node(0);
        self.cluster.wait_until_serving(0).await;
    }

    async fn check_nothing_is_lost(&self, node: usize) -> Result<(), String> {
        let operator = self.operator(node);
        for (job, state) in [(&self.later, "waiting"), (&self.asking, "awaiting_approval")] {
            let shown = operator.try_run(&["job", "get", job, "-o", "json"]).await?;
            let job: Value = serde_json::from_str(&shown).expect("it is JSON");
            if job["state"] != state {
                return Err(shown);
            }
        }
        let dead_letters = operator.try_run(&words("deadletter list -o json")).await?;
        if dead_letters.contains("unpaid") { Ok(()) } else { Err(dead_letters) }
    }

    /// Checks that the schedule runs, that the key still holds, and that everything else still waits.
    async fn assert_unharmed(&self, node: usize) {
        self.until_next_ticks().await;
        self.pay(node).await;
        assert_eq!(self.bank.of_step("pay0").len(), 1, "the payment is sent once");
        assert_eq!(self.bank.of_step("later").len(), 0, "the later payment is not due");
        assert_eq!(self.check_nothing_is_lost(node).await, Ok(()));
    }

    async fn until_next_ticks(&self) {
        let wanted = self.bank.of_step("tick0").len() + 2;
        until("two more ticks", JOB_BOUND, || async {
            let count = self.bank.of_step("tick0").len();
            if count >= wanted { Ok(()) } else { Err(format!("{count} of {wanted}")) }
        })
        .await;
    }

    /// Waits until `status` and `doctor` on `node` warn about the time with `expected` in their text.
    async fn until_warning(&self, node: usize, expected: &str) {
        for command in ["status", "doctor"] {
            until(&format!("`{command}` to say `{expected}`"), START_BOUND, || async {
                let shown = self.operator(node).run(&[command, "-o", "json"]).await.stdout;
                let printed: Value = serde_json::from_str(&shown).map_err(|_| shown.clone())?;
                let mut checks = printed["checks"].as_array().into_iter().flatten();
                let warns = |check: &Value| check["name"] == "site time" && text(&check["detail"]).contains(expected);
                if checks.any(warns) { Ok(()) } else { Err(shown) }
            })
            .await;
        }
    }

    /// Waits until the site believes all clocks.
    async fn until_settled(&self, node: usize) {
        until("the site to believe its clocks", START_BOUND, || async {
            let time = self.operator(node).json(&words("site time")).await;
            let is_settled = time["wrongClocks"] == json!([]) && time["probationFrom"].is_null();
            if is_settled { Ok(()) } else { Err(time.to_string()) }
        })
        .await;
    }
}

/// Gives the nodes a `busctl` that runs `script`.
fn write_busctl(cluster: &Cluster, script: &str) {
    let file: PathBuf = cluster.root().join("busctl");
    let next = file.with_extension("next");
    std::fs::write(&next, format!("#!/bin/sh\n{script}\n")).expect("the directory is writable");
    std::fs::set_permissions(&next, std::fs::Permissions::from_mode(0o755)).expect("the file exists");
    std::fs::rename(next, file).expect("the directory is writable");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs libfaketime"]
async fn start_with_a_wrong_clock_does_no_harm() {
    let mut shop = Shop::open("clocks-start", 1, 300).await;

    shop.restart_with_clock(|clock| clock.shift(YEAR)).await;
    shop.until_warning(0, "365 days ahead of the site's log").await;
    shop.pay(0).await;
    shop.clocks[0].shift(0);
    shop.until_settled(0).await;
    shop.assert_unharmed(0).await;

    shop.restart_with_clock(WallClock::reset_to_1970).await;
    shop.until_warning(0, "does not believe the clock of node-1").await;
    let later = shop.operator(0).submit(&wait_then_call(&shop.bank.url(), "later", FORTNIGHT_MS)).await;
    shop.assert_unharmed(0).await;
    shop.clocks[0].shift(0);
    shop.until_settled(0).await;
    shop.later = later;
    shop.assert_unharmed(0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs libfaketime"]
async fn leader_whose_clock_jumps_hands_over() {
    let shop = Shop::open("clocks-leader", 3, 300).await;
    let wrong = shop.cluster.leader(&[0, 1, 2]).await;
    let others: Vec<usize> = (0..3).filter(|node| *node != wrong).collect();

    shop.clocks[wrong].shift(15 * DAY);
    until("another leader", START_BOUND, || async {
        if shop.cluster.leader(&others).await == wrong { Err("it still leads".to_owned()) } else { Ok(()) }
    })
    .await;
    shop.until_warning(others[0], &format!("the clock of {} (1", shop.cluster.nodes[wrong].name)).await;
    shop.assert_unharmed(others[0]).await;

    shop.clocks[wrong].shift(0);
    shop.until_settled(others[0]).await;
    shop.assert_unharmed(wrong).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs libfaketime"]
async fn long_power_off_fires_timers_but_deletes_nothing() {
    let mut shop = Shop::open("clocks-off", 1, 2).await;

    shop.restart_with_clock(|clock| clock.shift(35 * DAY)).await;
    shop.bank.until_requested("later").await;
    shop.until_next_ticks().await;
    shop.pay(0).await;
    assert_eq!(shop.bank.of_step("pay0").len(), 1, "the key has not aged");
    assert!(shop.operator(0).must(&words("deadletter list")).await.contains("unpaid"));

    // The warning below is about jobs that wait.
    let document = json!({ "dsl": "1.0.3", "namespace": "test", "name": "nap", "version": "1.0.0" });
    shop.operator(0)
        .submit(json!({ "document": document, "do": [{ "nap": { "wait": "PT1H" } }] }).to_string().as_bytes())
        .await;

    // The clock was wrong after all.
    shop.clocks[0].shift(0);
    shop.until_warning(0, "set back by 3").await;
    let report = shop.operator(0).run(&words("report daily")).await.stdout;
    assert!(report.contains("the clock was set back"), "{report}");
    shop.until_next_ticks().await;
    assert_eq!(shop.bank.of_step("later").len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs libfaketime"]
async fn operator_or_time_server_confirms_a_jump() {
    let shop = Shop::open("clocks-confirm", 1, 0).await;
    let operator = shop.operator(0);

    shop.clocks[0].shift(4 * DAY);
    shop.until_warning(0, "does not believe the clock of node-1").await;
    shop.assert_unharmed(0).await;
    assert_eq!(operator.run(&words("site confirm-time")).await.code, Some(2), "it asks first");
    assert_eq!(operator.json(&words("site confirm-time --yes")).await["wrongClocks"], json!([]));
    until("the approval to expire", JOB_BOUND, || async {
        let job = operator.json(&["job", "get", &shop.asking]).await;
        if job["state"] == "failed" { Ok(()) } else { Err(job.to_string()) }
    })
    .await;
    assert_eq!(shop.bank.of_step("later").len(), 0);

    // This `date` reads the clock of the node.
    shop.clocks[0].shift(15 * DAY);
    write_busctl(&shop.cluster, "echo 'b true'; date '+t %s%6N'");
    shop.bank.until_requested("later").await;
}
