//! The second part of a release's data, the office: one node that needs credentials. It has queues, dead letters, schedules,
//! triggers, approvals, keys, users, secrets and incidents, a [workshop], a [reception], and a backup of all that.
//!
//! `office.z` is its data directory, `office.fleetbackup` the backup, and `office.json` has ids, keys and earlier responses.

mod checking;
pub(super) mod making;
pub(super) mod opening;
pub(super) mod reception;
mod workflows;
pub(super) mod workshop;

use std::net::TcpListener;
use std::path::Path;

use serde_json::{Value, json};

use super::tool::{Tool, until};
use crate::harness::cluster::Cluster;
use crate::harness::raw::{http_response, local_request, tcp};
use crate::harness::tool::{json_of, words};

/// The release that had none of these functions.
const RELEASE_WITHOUT: &str = "bfce45a";
const DATA: &str = "office.z";
const BACKUP: &str = "office.fleetbackup";
const FACTS: &str = "office.json";
const PASSPHRASE: &str = "the passphrase of the office";
const WEBHOOK_SECRET: &str = "the-secret-of-the-webhook";
const ALLOW: &str = "{shell: true, secrets: ['*'], tools: [files]}";

/// Commands whose responses must stay, each with its list and the key that identifies an item. Others print one object.
const LISTS: [(&str, Option<(&str, &str)>); 18] = [
    ("queue get payments", None),
    ("queue get letters", None),
    ("deadletter list --all", Some(("jobs", "jobId"))),
    ("job list --queue letters", Some(("jobs", "jobId"))),
    ("schedule get leap-day", None),
    ("schedule get on-delivery", None),
    ("schedule get fleet/inventory", None),
    ("trigger list", Some(("triggers", "name"))),
    ("approval list", Some(("approvals", "approvalId"))),
    ("key list", Some(("keys", "keyId"))),
    ("user list", Some(("users", "name"))),
    ("role list", Some(("roles", "name"))),
    ("policy list", Some(("policies", "namespace"))),
    ("secret list", Some(("secrets", "name"))),
    ("incident show INC-1", None),
    ("incident show INC-2", None),
    ("alert list", Some(("silences", "silenceId"))),
    ("audit list --limit 1000", Some(("entries", "number"))),
];

/// The node of the office.
pub(super) struct Office {
    cluster: Cluster,
    /// `fleetctl` with `admin.json`.
    pub(super) admin: Tool,
    /// The content of `office.json`.
    pub(super) facts: Value,
    /// The server of its connections.
    crm: TcpListener,
}

impl Office {
    /// A node that has not been started.
    fn new(facts: Value) -> Self {
        let mut cluster = Cluster::new_secured("release-office", 8);
        cluster.prepare_node(None);
        // The step of the changelog for the file that new jobs write.
        let steps = json!({"path": cluster.root().join("steps"), "write": true, "namespaces": ["test"]});
        let settings = format!("robot: {{allow: {ALLOW}, folders: {{steps: {steps}}}}}\n");
        cluster.nodes[0].extra_arguments = vec!["--config".to_owned(), cluster.write_config(&settings)];
        let environment = vec![("FLEET_CREDENTIAL".to_owned(), cluster.credential_file().display().to_string())];
        let admin = Tool { endpoint: cluster.nodes[0].endpoint(), environment };
        let crm = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        Self { cluster, admin, facts, crm }
    }

    fn start(&mut self) {
        self.cluster.start_node(0);
        until("the office to respond", || {
            self.admin.run(&["queue", "list"]).map_err(|error| format!("{error}\n{}", self.cluster.nodes[0].log_tail()))
        });
    }

    /// A directory for files of a test.
    pub(super) fn folder(&self) -> &Path {
        self.cluster.root()
    }

    /// Writes `content` to a file called `name`; returns its path.
    pub(super) fn write(&self, name: &str, content: &str) -> String {
        let file = self.folder().join(name);
        std::fs::write(&file, content).expect("the directory is writable");
        file.display().to_string()
    }

    /// Runs the `fleetctl` command in `line` as the administrator.
    fn must(&self, line: &str) -> Value {
        self.admin.must(&words(line))
    }

    /// A text among the facts.
    pub(super) fn fact(&self, group: &str, name: &str) -> &str {
        self.facts[group][name].as_str().unwrap_or_else(|| panic!("the office has no {name} among its {group}"))
    }

    /// `fleetctl` with the API key or session `name`.
    fn with_key(&self, name: &str) -> Tool {
        let mut tool = self.admin.clone();
        tool.environment.retain(|(variable, _)| variable != "FLEET_CREDENTIAL");
        tool.environment.push(("FLEET_API_KEY".to_owned(), self.fact("keys", name).to_owned()));
        tool
    }

    /// The whole response to an HTTP request.
    pub(super) fn request(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Vec<u8> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let request = local_request(method, path, headers, body);
        runtime.block_on(tcp(self.cluster.nodes[0].http_port, &request)).expect("the node responds")
    }

    /// Status and body of the response to JSON.
    pub(super) fn post(&self, path: &str, headers: &[(&str, &str)], body: &Value) -> (u16, Value) {
        let headers = [headers, &[("Content-Type", "application/json")]].concat();
        json_of(http_response(&self.request("POST", path, &headers, &body.to_string())).expect("it is HTTP"))
    }

    fn call_webhook(&self, secret: &str, delivery: &str) -> (u16, Value) {
        self.post("/hooks/orders", &[("X-API-Key", secret), ("X-Delivery-Id", delivery)], &json!({ "id": delivery }))
    }

    fn sign_in(&self, user: &str) -> (u16, Value) {
        self.post("/api/v1/auth/login", &[], &json!({ "username": user, "password": self.fact("passwords", user) }))
    }

    /// The steps that ran on this node, sorted.
    fn steps(&self) -> Vec<String> {
        let steps = std::fs::read_to_string(self.folder().join("steps")).expect("steps ran");
        let mut steps: Vec<String> = steps.lines().map(str::to_owned).collect();
        steps.sort();
        steps
    }
}
