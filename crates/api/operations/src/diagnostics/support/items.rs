//! The items of the checklists. Pure.

use fleet_protocol::check::Verdict;
use fleet_protocol::pb::v1;
use serde_json::{Value, json};

use super::checklists::Facts;
use crate::output::document;

/// The names of the checklists.
pub const CHECKLISTS: [&str; 4] = ["pre-deploy", "deploy", "post-deploy", "production"];

/// The recommended minimum for a robot. A machine with 8 GB reports somewhat less.
const CORES_MIN: u32 = 4;
const MEMORY_BYTES_MIN: u64 = 7_500_000_000;
const DISK_BYTES_MIN: u64 = 10_000_000_000;

/// A verdict and its detail.
pub(super) type Finding = (Verdict, String);

/// An item of a checklist.
pub(super) struct Item {
    pub(super) name: &'static str,
    pub(super) test: Test,
    pub(super) next_step: &'static str,
}

/// How an item is checked.
#[derive(Clone, Copy)]
pub(super) enum Test {
    /// These checks of `doctor` are ok; the text for that case.
    Doctor(&'static [&'static str], &'static str),
    /// Every node sets one of these keys.
    Setting(&'static [&'static str]),
    /// The list or text `member` in the output of an operation is not empty.
    Lists {
        operation: &'static str,
        input: fn() -> Value,
        member: &'static str,
        what: &'static str,
    },
    Facts(fn(&Facts) -> Finding),
    Manual,
}

const fn item(name: &'static str, test: Test, next_step: &'static str) -> Item {
    Item { name, test, next_step }
}

const DOCTOR: &str = "Run `fleetctl doctor` for the next step.";
const SCRAPE: &str = "Let Prometheus scrape `/metrics` of every node.";

#[rustfmt::skip]
const PRE_DEPLOY: &[Item] = &[
    item("requirements", Test::Facts(requirements), "Use larger machines for browser tasks or many jobs."),
    item("network", Test::Doctor(&["tcp", "udp", "addresses", "answers"], "all nodes reach each other"), DOCTOR),
    item("certificates", Test::Doctor(&["certificate"], "all nodes have valid certificates"), DOCTOR),
    item("store", Test::Doctor(&["disk space", "disk sync"], "all nodes can write to their stores"), DOCTOR),
    item("secrets", Test::Manual, "Provide the secrets of your workflows, and allow them in `robot.allow.secrets`."),
    item("variables", Test::Doctor(&["configuration"], "the files are valid, and their variables are set"), DOCTOR),
];

#[rustfmt::skip]
const DEPLOY: &[Item] = &[
    item("programs", Test::Doctor(&["sh", "python3", "node", "docker or podman", "versions"], "the allowed programs are installed"), DOCTOR),
    item("settings", Test::Doctor(&["configuration", "equal settings"], "all nodes run with their files"), "Run `fleetctl config diff`."),
    item("site", Test::Doctor(&["quorum"], "the site is founded and has a leader"), DOCTOR),
    item("nodes", Test::Facts(running), "Start fleetd on these machines, or remove the nodes."),
    item("health", Test::Facts(health), "Open `/health` of these nodes."),
    item("monitoring", Test::Manual, SCRAPE),
];

const SMOKE_TEST: Test = Test::Lists {
    operation: "job list",
    input: || json!({ "workflow": "bootstrap/event", "state": ["completed"], "limit": 1, "partial": true }),
    member: "jobs",
    what: "a recent successful smoke test",
};

#[rustfmt::skip]
const POST_DEPLOY: &[Item] = &[
    item("smoke test", SMOKE_TEST, "Run `fleetctl bootstrap --verify`."),
    item("logging", Test::Doctor(&["log outputs"], "all log outputs accept lines"), DOCTOR),
    item("metrics", Test::Manual, SCRAPE),
    item("documentation", Test::Manual, "Keep the output of `fleetctl config show` with your records."),
    item("alerting", RECEIVERS, "Add a receiver, then run `fleetctl alert test`."),
];

const RECEIVERS: Test = Test::Lists {
    operation: "alert list",
    input: || json!({}),
    member: "receivers",
    what: "a receiver of notifications",
};
const BACKUPS: Test =
    Test::Lists { operation: "backup list", input: || json!({}), member: "schedule", what: "a schedule for backups" };
const KEYS: Test = Test::Lists { operation: "key list", input: || json!({}), member: "keys", what: "API keys" };

#[rustfmt::skip]
const PRODUCTION: &[Item] = &[
    item("replication", Test::Facts(replication), "Run at least three nodes, without `--dev`."),
    item("TLS", Test::Setting(&["node.http-tls", "node.http-plain-from"]), "Set one if browsers on other machines use the web UI."),
    item("API keys", KEYS, "Give each program its own key: `fleetctl key create`."),
    item("risky settings", Test::Facts(Facts::risks), "Run `fleetctl report security` for the next steps."),
    item("health monitoring", Test::Manual, "Let a system outside the fleet check `/health` of every node."),
    item("backups", BACKUPS, "Schedule backups, and test one with `fleetctl backup verify`."),
    item("log aggregation", Test::Setting(&["log.http.url", "log.otlp.endpoint"]), "Set one, unless an agent collects the log files."),
    item("metrics", Test::Manual, SCRAPE),
    item("rate limit", Test::Setting(&["node.http-rate"]), "Set it in fleetd.yaml."),
    item("resource limits", Test::Manual, "Limit memory and processors in the service or container, and set `robot.slots`."),
];

/// The items of the checklist `name`.
pub(super) fn of(name: &str) -> Option<&'static [Item]> {
    let mut lists = CHECKLISTS.into_iter().zip([PRE_DEPLOY, DEPLOY, POST_DEPLOY, PRODUCTION]);
    lists.find(|(known, _)| *known == name).map(|(_, items)| items)
}

fn requirements(facts: &Facts) -> Finding {
    let is_enough = |node: &v1::NodeDiagnostics| {
        let has_memory = node.memory_bytes == 0 || node.memory_bytes >= MEMORY_BYTES_MIN;
        node.cores >= CORES_MIN && has_memory && node.disk_free_bytes >= DISK_BYTES_MIN
    };
    let wanted = "4 cores, 8 GB of memory and 10 GB of free disk space";
    match facts.nodes_without(is_enough) {
        Some(nodes) => facts.problem_of_nodes(Verdict::Warn, &format!("less than {wanted}: {nodes}")),
        None => facts.ok_if_all_respond(format!("all nodes have {wanted}")),
    }
}

fn running(facts: &Facts) -> Finding {
    let errors = facts.nodes.iter().filter_map(|(_, found)| found.as_ref().err());
    let reasons: Vec<&str> = errors.map(|error| error.message.as_str()).collect();
    if reasons.is_empty() { (Verdict::Ok, "all nodes respond".to_owned()) } else { (Verdict::Fail, reasons.join("; ")) }
}

fn health(facts: &Facts) -> Finding {
    let in_state = |state: &str| facts.nodes_without(|node| document(&node.health)["status"] != state);
    match (in_state("unhealthy"), in_state("degraded")) {
        (Some(nodes), _) => facts.problem_of_nodes(Verdict::Fail, &format!("unhealthy: {nodes}")),
        (None, Some(nodes)) => facts.problem_of_nodes(Verdict::Warn, &format!("degraded: {nodes}")),
        (None, None) => facts.ok_if_all_respond("all nodes are healthy".to_owned()),
    }
}

fn replication(facts: &Facts) -> Finding {
    match facts.nodes.iter().filter(|(node, _)| node.voter).count() {
        _ if facts.is_dev => (Verdict::Fail, "this is a development fleet".to_owned()),
        ..3 => (Verdict::Warn, "the site stops if its only voter fails".to_owned()),
        voters => (Verdict::Ok, format!("{voters} voters have the data")),
    }
}
