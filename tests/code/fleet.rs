//! A fleet whose robots run code, with a copy of the workflow files, and a recorder for their steps.
//!
//! Each job of a scenario has a *label*. Its step `NAME` calls the recorder as `LABEL-NAME`, and returns the position of
//! that call. It does not return while the test *holds* it, which is while a file of that name exists.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::language::{Language, in_checkout};
use super::programs::{PATH, copy_sources, read, write};
use crate::harness::cluster::{Cluster, voter_count};
use crate::harness::jobs::{JOB_BOUND, until_job};
use crate::harness::node::Machine;
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, Output, text};
use crate::harness::wait::until;

const WORKFLOWS: &str = "tests/code/workflows";

/// The nodes of a scenario, and the computer of their user.
pub(super) struct CodeFleet {
    pub(super) language: Language,
    pub(super) cluster: Cluster,
    pub(super) operator: Operator,
    pub(super) recorder: Recorder,
    /// The `PATH` of the nodes and the user.
    path: String,
}

impl CodeFleet {
    /// Starts `count` nodes that allow code, and serve the tasks of the file `ledger` under this name.
    pub(super) async fn start(name: &str, language: Language, count: usize) -> Self {
        let allow = json!({"shell": true, "secrets": ["*"]});
        Self::start_with(name, language, count, &allow, PATH.clone()).await
    }

    /// Like [`Self::start`], with this `robot.allow` and `PATH`.
    pub(super) async fn start_with(name: &str, language: Language, count: usize, allow: &Value, path: String) -> Self {
        let mut cluster = Cluster::new_secured(&format!("code-{name}-{}", language.name()), 16);
        let root = cluster.root().to_owned();
        copy_sources(&in_checkout(WORKFLOWS), &root.join("source"));
        let ledger = install_tasks(language, &root.join("tasks"));
        fs::create_dir(root.join("holds")).expect("the directory is writable");
        let folders =
            json!({"holds": {"path": root.join("holds"), "write": true}, "tasks": {"path": root.join("tasks")}});
        let config = json!({"robot": {"allow": allow, "tools": {"ledger": ledger}, "folders": folders}});
        let config = cluster.write_config(&config.to_string());
        for node in 0..count {
            let home = root.join(format!("home-{node}"));
            fs::create_dir(&home).expect("the directory is writable");
            let launcher = vec!["env".to_owned(), format!("PATH={path}"), format!("HOME={}", home.display())];
            let token = if node == 0 { None } else { Some(cluster.token(1).await) };
            cluster.add_node_at(Machine { launcher, ..Machine::LOOPBACK }, token, &["--config", &config]).await;
        }
        cluster.wait_for_voters(voter_count(count)).await;
        let endpoints: Vec<String> = cluster.nodes.iter().map(|node| node.endpoint()).collect();
        let operator = Operator::at(endpoints.join(",")).with_credential(cluster.credential_file());
        Self { language, cluster, operator, recorder: Recorder::start().await, path }
    }

    /// The folder with the user's copy of the workflow files.
    pub(super) fn sources(&self) -> PathBuf {
        self.cluster.root().join("source")
    }

    /// Replaces `old` in the file `stem`.
    pub(super) fn edit(&self, stem: &str, old: &str, new: &str) {
        let file = self.sources().join(self.language.file(stem));
        let source = read(&file);
        assert!(source.contains(old), "{} has no `{old}`", file.display());
        write(&file, &source.replace(old, new));
    }

    /// Runs `fleetctl` in [`Self::sources`], with the interpreters that it needs to read code.
    pub(super) async fn run(&self, arguments: &[&str]) -> Output {
        let mut command = self.operator.command(arguments);
        command.current_dir(self.sources()).env("PATH", &self.path).env("HOME", self.sources());
        let output = tokio::process::Command::from(command).output().await;
        Output::from(output.expect("fleetctl can be started"))
    }

    /// Like [`Self::run`], for a command that must succeed. Returns its output as JSON.
    pub(super) async fn fleetctl(&self, arguments: &[&str]) -> Value {
        self.run(&[arguments, &["-o", "json"]].concat()).await.json(0)
    }

    /// Deploys all workflows of the file `stem`.
    pub(super) async fn deploy(&self, stem: &str) {
        self.fleetctl(&["workflow", "deploy", &self.language.file(stem)]).await;
    }

    /// The input that tells the steps of a job where to report.
    pub(super) fn input(&self, label: &str) -> Value {
        json!({"outside": {"url": self.recorder.url(), "holds": self.cluster.root().join("holds"), "label": label}})
    }

    /// Submits a deployed workflow or a file, and returns the job's id.
    pub(super) async fn submit(&self, workflow: &str, input: &Value, flags: &[&str]) -> String {
        text(&self.fleetctl(&[&["submit", workflow, "--input", &input.to_string()], flags].concat()).await["jobId"])
    }

    /// Submits the deployed workflow `test/NAME`, with its name as the label.
    pub(super) async fn submit_named(&self, name: &str) -> String {
        self.submit(&format!("test/{name}"), &self.input(name), &[]).await
    }

    /// The output of `job` after its end, or its error.
    async fn result(&self, job: &str) -> Result<Value, Value> {
        let states = ["completed", "failed", "dead_lettered"];
        let job = until_job(&self.cluster.client(), job, "ended", |job| states.contains(&job.state.as_str())).await;
        let parse = |bytes: &[u8]| serde_json::from_slice::<Value>(bytes).expect("it is JSON");
        if job.state == "completed" { Ok(parse(&job.output)) } else { Err(parse(&job.error)) }
    }

    /// The output of `job`, which must complete.
    pub(super) async fn output(&self, job: &str) -> Value {
        self.result(job).await.unwrap_or_else(|error| panic!("job {job} failed: {error:#}"))
    }

    /// The error of `job`, which must fail.
    pub(super) async fn error(&self, job: &str) -> Value {
        self.result(job).await.expect_err("the job fails")
    }

    /// Grants the approval of `job`, once there is one.
    pub(super) async fn grant(&self, job: &str, flags: &[&str]) {
        let arguments = [&["approval", "grant", job], flags].concat();
        until("the approval to be granted", JOB_BOUND, || self.operator.try_run(&arguments)).await;
    }

    pub(super) fn hold(&self, step: &str) {
        write(&self.cluster.root().join("holds").join(step), "");
    }

    pub(super) fn release(&self, step: &str) {
        fs::remove_file(self.cluster.root().join("holds").join(step)).expect("the step is held");
    }

    /// The idempotency key of each run of `step`.
    pub(super) fn keys(&self, step: &str) -> Vec<String> {
        self.recorder.of_step(step).into_iter().map(|request| request.key).collect()
    }

    /// How often each of these steps ran.
    pub(super) fn runs<const COUNT: usize>(&self, label: &str, steps: [&str; COUNT]) -> [usize; COUNT] {
        steps.map(|step| self.keys(&format!("{label}-{step}")).len())
    }

    /// The result of the last run of `step`.
    pub(super) fn last_result(&self, step: &str) -> usize {
        let requests = self.recorder.requests();
        requests.iter().rposition(|request| request.step == step).unwrap_or_else(|| panic!("{step} did not run"))
    }

    /// Starts killed nodes again.
    pub(super) async fn restart(&mut self, nodes: &[usize]) {
        nodes.iter().for_each(|node| self.cluster.start_node(*node));
        for node in nodes {
            self.cluster.wait_until_serving(*node).await;
        }
    }
}

/// Puts the file `ledger` and a copy of the package into `folder`, and returns the command that serves its tasks.
fn install_tasks(language: Language, folder: &Path) -> Value {
    copy_sources(&in_checkout(WORKFLOWS), folder);
    let (interpreter, package) = match language {
        Language::Python => ("python3", "fleet_workflows"),
        Language::TypeScript => {
            let manifest = json!({"name": "fleet-workflows", "type": "module", "exports": "./src/index.ts"});
            write(&folder.join("package.json"), &manifest.to_string());
            ("node", "src")
        }
    };
    copy_sources(&language.package().join(package), &folder.join(package));
    json!([interpreter, folder.join(language.file("ledger"))])
}
