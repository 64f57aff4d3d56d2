//! Two sites live through ten years, in jumps of a quarter. Their only operator renews the admin credential when `status` asks
//! for it. The link between them is down for three quarters, while the second site's authority becomes due for renewal.

use std::ops::Range;
use std::process::Command;
use std::time::Duration;

use crate::chaos::plan::Fault;
use crate::chaos::testbed::{Layout, Testbed};
use crate::harness::clock::{DAY, WallClock};
use crate::harness::node::binary;
use crate::harness::tool::{Operator, Output, admin, text, words};
use crate::harness::wait::until;
use crate::harness::workflows::{calls, wait_then_call};

/// The sites with their number of nodes.
const SITES: [(&str, u32); 2] = [("default", 3), ("plant", 3)];
/// The first node of the second site.
const PLANT: usize = 3;
const QUARTER_DAYS: i64 = 91;
const QUARTERS: i64 = 41;
/// The quarters without a link.
const OUTAGE: Range<i64> = 11..14;
/// The quarter that begins with a power-off of the second site.
const POWER_OFF: i64 = 22;
/// The quarters by which the second site must have renewed its authority: before and after the power-off.
const AUTHORITY_RENEWED: [i64; 2] = [16, 30];
/// The quarter in which a payment from the first day is due.
const PAYMENT_DUE: i64 = 30;
/// Time limit for a site to work after a jump. A node tries to renew its certificate once a minute at least.
const RECOVERY_BOUND: Duration = Duration::from_secs(180);

struct Decade {
    testbed: Testbed,
    clock: WallClock,
}

impl Decade {
    fn owner(&self, node: usize) -> Operator {
        admin(&self.testbed.cluster, node).with_clock(&self.clock)
    }

    /// A file with a workflow that calls the recorder once, as the step `NAME0`.
    fn workflow(&self, name: &str) -> String {
        let file = self.testbed.cluster.root().join(format!("{name}.json"));
        std::fs::write(&file, calls(&self.testbed.recorder.url(), name, 1, 0)).expect("the directory is writable");
        file.display().to_string()
    }

    fn count(&self, step: &str) -> usize {
        self.testbed.recorder.of_step(step).len()
    }

    /// Runs `fleetctl` at `node` until it succeeds.
    async fn until_done(&self, node: usize, arguments: &[&str]) -> String {
        let owner = self.owner(node);
        until(&format!("`{}`", arguments.join(" ")), RECOVERY_BOUND, || owner.try_run(arguments)).await
    }

    /// Waits until the site of `node` has run a new job and a tick of its schedule in `quarter`.
    async fn check_site(&self, site: &str, node: usize, quarter: i64) {
        let file = self.workflow(&format!("job-{site}"));
        self.until_done(node, &["submit", &file, "--wait", "--idempotency-key", &format!("{site}-{quarter}")]).await;

        let ticks = quarter as usize;
        until(&format!("tick {ticks} of {site}"), RECOVERY_BOUND, || async {
            let count = self.count(&format!("tick-{site}0"));
            if count >= ticks { Ok(()) } else { Err(format!("{count} ticks")) }
        })
        .await;
    }

    /// Waits until `status` asks for a new credential, or no longer does.
    async fn until_renewal_is_due(&self, is_due: bool) {
        let owner = self.owner(0);
        until("the status of the credential", RECOVERY_BOUND, || async {
            let output = owner.run(&words("status -o json")).await;
            let is_expected = output.stdout.contains("fleetd issue-credential") == is_due && !output.stdout.is_empty();
            if is_expected { Ok(()) } else { Err(format!("{output:?}")) }
        })
        .await;
    }

    async fn renew_credential(&self) {
        self.until_renewal_is_due(true).await;
        let mut command = Command::new(binary("fleetd"));
        command.args(words("issue-credential --json --data-dir")).arg(&self.testbed.cluster.nodes[0].data_dir);
        Output::from(command.env_clear().envs(self.clock.environment()).output().expect("fleetd can be started"))
            .json(0);
        self.until_renewal_is_due(false).await;
    }

    /// Waits until the second site has renewed its authority since its nodes started. It looks once a minute.
    async fn until_authority_is_renewed(&self) {
        until("a new authority", RECOVERY_BOUND, || async {
            let mut logs = self.testbed.cluster.nodes[PLANT..].iter().map(|node| node.log());
            logs.any(|log| log.contains("site's authority renewed"))
                .then_some(())
                .ok_or("no node has logged it".to_owned())
        })
        .await;
    }

    async fn begin_quarter(&mut self, quarter: i64) {
        let plant: Vec<usize> = (PLANT..self.testbed.len()).collect();
        if quarter == OUTAGE.start {
            self.testbed.start_faults(&[Fault::CutSide(plant.clone())]).await;
            let file = self.workflow("across");
            self.until_done(0, &["submit", &file, "--site", "plant", "--idempotency-key", "across"]).await;
        }
        if quarter == POWER_OFF {
            plant.iter().for_each(|node| self.testbed.cluster.nodes[*node].kill());
        }

        self.clock.shift(quarter * QUARTER_DAYS * DAY);

        if quarter == POWER_OFF {
            plant.iter().for_each(|node| self.testbed.cluster.start_node(*node));
        }
        if quarter == OUTAGE.end {
            assert_eq!(self.count("across0"), 0, "the link is down");
            self.testbed.heal().await;
        }
    }

    /// Runs a job of the first site at the second one.
    async fn check_link(&self, quarter: i64) {
        let (file, key) = (self.workflow("far"), format!("far-{quarter}"));
        self.until_done(0, &["submit", &file, "--site", "plant", "--wait", "--idempotency-key", &key]).await;
    }
}

/// Lives through the ten years, and counts the calls.
pub(crate) async fn live() {
    let testbed = Testbed::with_layout("decade", &Layout { sites: &SITES, has_clock: true, ..Layout::default() }).await;
    let clock = testbed.clock.clone().expect("the layout has one");
    let mut decade = Decade { testbed, clock };
    let sites = [("default", 0), ("plant", PLANT)];

    // One tick falls into each quarter, and starts late.
    for (site, node) in sites {
        let file = decade.workflow(&format!("tick-{site}"));
        let create = ["schedule", "create", "tick", &file, "--every", "2183h", "--catch-up", "last"];
        decade.until_done(node, &[&create[..], &["--catch-up-within", "2183h"]].concat()).await;
    }
    let wait_ms = ((PAYMENT_DUE * QUARTER_DAYS - 1) * DAY * 1_000) as u64;
    let payment = decade.owner(PLANT).submit(&wait_then_call(&decade.testbed.recorder.url(), "pay", wait_ms)).await;
    until("the payment to wait", RECOVERY_BOUND, || async {
        let state = text(&decade.owner(PLANT).json(&["job", "get", &payment]).await["state"]);
        if state == "waiting" { Ok(()) } else { Err(state) }
    })
    .await;

    for quarter in 1..=QUARTERS {
        assert_eq!(decade.count("pay") > 0, quarter > PAYMENT_DUE, "before quarter {quarter}");
        decade.begin_quarter(quarter).await;
        for (site, node) in sites {
            decade.check_site(site, node, quarter).await;
        }
        if quarter % 4 == 0 {
            decade.renew_credential().await;
        }
        if AUTHORITY_RENEWED.contains(&quarter) {
            decade.until_authority_is_renewed().await;
        }
        if !OUTAGE.contains(&quarter) {
            decade.check_link(quarter).await;
        }
        if quarter == PAYMENT_DUE {
            decade.testbed.recorder.until_requested("pay").await;
        }
        eprintln!("quarter {quarter} has passed");
    }

    let counts = ["job-default0", "job-plant0", "tick-default0", "tick-plant0"].map(|step| decade.count(step));
    assert_eq!(counts, [QUARTERS as usize; 4]);
    assert_eq!((decade.count("pay"), decade.count("across0")), (1, 1));
    for node in 0..decade.testbed.len() {
        decade.until_done(node, &words("job list")).await;
    }
}
