//! The part of the office that came with release `f3bf53e3`: a service, a graph, contracts, a job that continues a corrected
//! workflow, a waiting Python job, and a job that only the write-ahead file has.

use std::path::Path;

use fleet_core::JobId;
use fleet_protocol::{ClientOptions, Credential, FleetConnection};
use serde_json::{Value, json};

use super::Office;
use super::workflows::PIN;
use crate::harness::jobs::submit;
use crate::harness::services::is_settled;
use crate::harness::tool::{text, words};
use crate::releases::data::{pack, unpack};
use crate::releases::jobs::{listen, named, step, workflow};
use crate::releases::opening::assert_has;
use crate::releases::tool::until;

/// The release whose office has no workshop.
pub(super) const RELEASE_WITHOUT: &str = "69654e6f";
/// The step that [`Office::check_workshop`] runs.
pub(super) const STEP: &str = "invoice/3";

const GRAPH: &str = "test/shop/prod/team";
/// Commands whose responses must stay.
const READS: [&str; 9] = [
    "service history test/web",
    "graph list",
    "graph log -g test/shop/prod/team",
    "graph diff -g test/shop/prod/team",
    "graph get-tag --tag first -g test/shop/prod/team",
    "graph query neighbors ada --tag first -g test/shop/prod/team",
    "contracts list",
    "contracts get order 1.0.0",
    "contracts get order 2.0.0",
];
/// Further commands whose JSON keys must stay, in the format of `interfaces.rs`.
pub(crate) const COMMANDS: [&str; 8] = [
    "service list",
    "service history: test/web",
    "graph list",
    "graph log: -g test/shop/prod/team",
    "graph diff: -g test/shop/prod/team",
    "graph query neighbors: ada --tag first -g test/shop/prod/team",
    "contracts list",
    "job journal: corrected",
];

/// Its first step returns a random text, so the output shows whether that step ran again.
const PYTHON: &str = r#"import secrets

from fleet_workflows import Job, workflow


def draw() -> str:
    return secrets.token_hex(8)


@workflow("test/ticket", version="1.0.0")
def ticket(job: Job) -> dict[str, str]:
    number = job.step("draw", draw)
    job.emit("tell", "drawn", {"number": number})
    desk = job.listen("wait", "called")["desk"]
    return {"number": number, "desk": job.step("serve", str.upper, desk)}
"#;

/// The first block of the write-ahead file names its node. The records follow.
const WRITE_AHEAD_HEAD_BYTES: usize = 4_096;

/// Writing, with the programs of the release.
impl Office {
    pub(super) fn fill_workshop(&mut self) {
        self.deploy_service();
        self.commit_graph();
        for (version, required) in [("1.0.0", json!([])), ("2.0.0", json!(["id"]))] {
            let schema = json!({ "properties": { "id": { "type": "string" } }, "required": required });
            let file = self.write("order.json", &schema.to_string());
            self.must(&format!("contracts publish --name order --version {version} --json-schema {file}"));
        }
        self.continue_corrected_job();

        let python = self.must(&format!("submit {}", self.write("ticket.py", PYTHON)));
        self.note("python", &python, "waiting");
        self.facts["workshop"] = READS.iter().map(|line| (*line, self.must(line))).collect();
    }

    /// The second version responds with a stored secret.
    fn deploy_service(&self) {
        for (environment, secrets) in
            [(json!({ "ANSWER": "first" }), json!({})), (json!({}), json!({ "ANSWER": "pin" }))]
        {
            let service = json!({
                "command": ["test-replica"],
                "environment": environment,
                "expose": [80],
                "deploy": { "update_config": { "monitor": "0s" } },
                "x-fleet": { "protocol": "http", "check": { "http": "/health", "interval": "200ms" }, "secrets": secrets },
            });
            let file = self.write("compose.yaml", &json!({ "services": { "web": service } }).to_string());
            self.must(&format!("service deploy {file} --namespace test"));
        }
    }

    fn commit_graph(&self) {
        let seed = json!([
            { "op": "add-node", "nodeId": "ada", "labels": ["Person"], "properties": { "team": "shop", "share": 0.5 } },
            { "op": "add-node", "nodeId": "bob", "labels": ["Person"] },
            { "op": "add-edge", "edgeId": "e1", "from": "bob", "to": "ada", "label": "reports-to" },
        ]);
        self.must(&format!("graph create {} -g {GRAPH}", self.write("seed.json", &seed.to_string())));
        self.must(&format!("graph tag --tag first -g {GRAPH}"));

        let change = json!([{ "op": "remove-node", "nodeId": "bob" }]);
        self.must(&format!("graph commit {} -g {GRAPH}", self.write("change.json", &change.to_string())));
    }

    /// The correction changes the request of a finished step, and the operator keeps its result.
    fn continue_corrected_job(&mut self) {
        let error = json!({ "type": "https://example.com/broken", "status": 500, "title": "broken" });
        let broken = workflow("invoice", &[step("invoice/1"), json!({ "raise": { "error": error } })]);
        let mut corrected = workflow("invoice", &[step("invoice/changed"), listen("corrected"), step(STEP)]);
        corrected["document"]["version"] = "1.0.1".into();
        for version in [broken, corrected] {
            self.must(&format!("workflow deploy {}", self.write("invoice", &version.to_string())));
        }

        let failed = self.note("uncorrected", &self.must("submit test/invoice:1.0.0"), "failed");
        let continued = self.must(&format!("job retry {failed} --workflow-version 1.0.1 --keep task1"));
        self.note("corrected", &continued, "waiting");
    }

    /// Kills the node between the acceptance of a job and the next checkpoint, and packs its data into `file`.
    pub(super) fn kill_before_checkpoint(&mut self, file: &Path) {
        let runtime = tokio::runtime::Runtime::new().expect("a runtime");
        let job = until("a kill before the checkpoint", || {
            let job = runtime.block_on(async {
                let credential = Credential::read(&self.cluster.credential_file()).ok();
                let endpoints = vec![self.admin.endpoint.clone()];
                let client = FleetConnection::new(ClientOptions { endpoints, credential, ..ClientOptions::default() });
                let job = submit(&client.expect("the credential is sound"), named("last").to_string().into()).await;
                self.cluster.nodes[0].end();
                job
            });
            if is_only_written_ahead(&self.cluster.nodes[0].data_dir, &job) {
                return Ok(job);
            }
            self.start();
            Err(format!("the database has job {job}"))
        });
        pack(&self.cluster.nodes[0].data_dir, file);

        // The release itself confirms that its database lacks the job.
        let mut copy = Self::new(Value::Null);
        let data_dir = copy.cluster.nodes[0].data_dir.clone();
        unpack(file, &data_dir);
        let mut write_ahead = std::fs::read(data_dir.join("fleet.wal")).expect("the release has the file");
        write_ahead[WRITE_AHEAD_HEAD_BYTES..].fill(0);
        std::fs::write(data_dir.join("fleet.wal"), write_ahead).expect("the directory is writable");
        copy.start_despite_lost_entries();
        copy.admin.reach(self.fact("jobs", "corrected"), "waiting");
        let missing = copy.admin.run(&["job", "get", &job]).expect_err("only the write-ahead file had the job");
        assert!(missing.contains("does not exist"), "{missing}");

        self.facts["jobs"]["last"] = json!(job);
    }

    /// Starts a node whose write-ahead file is damaged, with the flag that its refusal names.
    fn start_despite_lost_entries(&mut self) {
        const FLAG: &str = "--accept-wal-loss";
        self.cluster.start_node(0);
        let node = &mut self.cluster.nodes[0];
        let loss = until("the node to refuse its data", || {
            let log = node.log();
            let named = log.split_once(&format!("`{FLAG} ")).and_then(|(_, rest)| rest.split_once('`'));
            named.map(|(loss, _)| loss.to_owned()).ok_or_else(|| log.clone())
        });
        node.end();

        node.extra_arguments.extend([FLAG.to_owned(), loss]);
        self.start();
    }
}

/// Whether the id of `job` is in the write-ahead file of the stopped node in `data_dir`, and nowhere in its database.
pub(super) fn is_only_written_ahead(data_dir: &Path, job: &str) -> bool {
    let id: JobId = job.parse().expect("it is an id");
    let has_id = |name: &str| {
        let content = std::fs::read(data_dir.join(name)).expect("a node has this file");
        content.windows(id.as_bytes().len()).any(|part| part == id.as_bytes())
    };
    has_id("fleet.wal") && !has_id("fleet.redb")
}

/// Checking, with the current programs.
impl Office {
    /// Whether the release has recorded a workshop.
    pub(super) fn has_workshop(&self) -> bool {
        self.facts["workshop"].is_object()
    }

    /// Everything except the Python job is as the release reported it, and works.
    pub(super) fn check_workshop(&self) {
        for line in READS {
            assert_has(&self.must(line), &self.facts["workshop"][line], line);
        }
        assert_eq!(self.output(&self.job("last")), json!({ "is": "last" }), "the write-ahead file had this job");

        self.must("event publish corrected");
        assert_eq!(self.output(&self.job("corrected")), STEP);

        self.check_graph_and_contracts();
        self.check_service(PIN);
        self.must("service rollback test/web");
        self.check_service("first");
    }

    fn check_graph_and_contracts(&self) {
        let change = json!([
            { "op": "add-node", "nodeId": "eve" },
            { "op": "add-edge", "edgeId": "e2", "from": "ada", "to": "eve", "label": "knows" },
        ]);
        self.must(&format!("graph commit {} -g {GRAPH}", self.write("change.json", &change.to_string())));
        let path = self.must(&format!("graph query path ada eve -g {GRAPH}"));
        assert!(path.to_string().contains(r#"["ada","eve"]"#), "{path}");

        let breaking = self.write("order.json", r#"{"properties": {"id": {"type": "integer"}}, "required": ["id"]}"#);
        let publish = format!("contracts publish --name order --version 2.1.0 --json-schema {breaking}");
        let refused = self.admin.run(&words(&publish)).expect_err("it is compared with the stored version");
        assert!(refused.contains("2.0.0"), "{refused}");
    }

    /// The service responds to a job with `answer`.
    fn check_service(&self, answer: &str) {
        let call = json!({ "call": "http", "with": { "method": "get", "endpoint": "http://web.test.service" } });
        let file = self.write("call", &workflow("call", &[call]).to_string());
        until("a healthy replica", || {
            let service = self.admin.run(&words("service get test/web"))?;
            if is_settled(&service) { Ok(()) } else { Err(service.to_string()) }
        });

        let response = text(&self.output(&self.must(&format!("submit {file}"))));
        assert!(response.starts_with(answer), "{response}");
    }

    /// The Python job continues on its code, with the result of its finished step.
    pub(super) fn check_python_job(&self) {
        let events = self.facts["site"]["events"].as_array().expect("a list");
        let drawn = events.iter().find(|event| event.to_string().contains("\"drawn\"")).expect("the job emitted it");

        self.must(r#"event publish called --data {"desk":"b"}"#);
        let output = self.output(&self.job("python"));
        assert_eq!(output["desk"], "B");
        assert!(drawn.to_string().contains(&output["number"].to_string()), "{output} and {drawn}");
    }
}
