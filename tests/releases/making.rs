//! Writes the data of a release with its own binaries: three nodes at two sites that are killed while jobs are in every state.
//! Runs only when `make.sh` asks for it.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};

use fleet_core::{Clock, SystemClock};
use serde_json::{Value, json};

use super::data::pack;
use super::jobs::{self, Job, PAUSE, STEPS};
use super::tool::{Tool, search_path, until};
use crate::harness::cluster::Cluster;
use crate::harness::node::Machine;

/// Names the folder to write.
const FOLDER: &str = "FLEET_MAKE_RELEASE";
/// Seconds that a slow step takes: longer than the nodes live.
const SLOW_SECONDS: &str = "600";
/// Arguments of each node: two at the first site, one at another.
pub(super) const NODES: [&[&str]; 3] = [&[], &["--tag", "second"], &["--site", "plant"]];
/// The nodes by which each site is asked.
pub(super) const SITES: [(&str, usize); 2] = [("default", 0), ("plant", 2)];
pub(super) const SECOND: usize = 1;
const PLANT: usize = 2;

/// The fleet that writes the data.
struct Fleet {
    cluster: Cluster,
    tools: Vec<Tool>,
    /// The ids of the jobs by their names.
    ids: BTreeMap<&'static str, String>,
}

#[test]
#[ignore = "needs FLEET_MAKE_RELEASE"]
fn data_of_a_release_is_written_on_request() {
    let folder = PathBuf::from(std::env::var_os(FOLDER).expect("make.sh names the folder"));
    let mut fleet = Fleet::start();
    fleet.fill_catalog();
    fleet.finish_jobs();
    fleet.exchange_events();
    fleet.park_jobs();
    let sites: BTreeMap<_, _> = SITES.iter().map(|(name, node)| (*name, answers(&fleet.tools[*node]))).collect();
    let states = fleet.kill_with_jobs_in_every_state();
    let steps = std::fs::read_to_string(fleet.steps_file()).expect("steps ran");
    let written_at = SystemClock.now().0 / 1_000;
    let facts = json!({
        "writtenAt": written_at,
        "ids": fleet.ids,
        "states": states,
        "steps": steps.lines().collect::<Vec<_>>(),
        "sites": sites,
    });
    std::fs::create_dir_all(&folder).expect("the repository is writable");
    for node in &fleet.cluster.nodes {
        pack(&node.data_dir, &folder.join(format!("{}.z", node.name)));
    }
    write_json(&folder.join("facts.json"), &facts);
    super::office::making::write(&folder);
}

/// The command that starts a node in `root`. It makes the paths in the arguments relative, so that the logs name no folder
/// of this machine.
pub(super) fn launcher(root: &Path) -> Vec<String> {
    let root = root.display().to_string();
    let (steps, pause) = (format!("{STEPS}={root}/steps"), format!("{PAUSE}={SLOW_SECONDS}"));
    ["env", &steps, &pause, &format!("PATH={}", search_path()), "bash", "-c", r#"cd "$0" && exec "${@#"$0"/}""#, &root]
        .map(str::to_owned)
        .to_vec()
}

pub(super) fn write_json(file: &Path, value: &Value) {
    std::fs::write(file, format!("{value:#}\n")).expect("the repository is writable");
}

/// What a site tells of its data, as far as that must stay.
pub(super) fn answers(tool: &Tool) -> Value {
    let listed = tool.must(&["job", "list"]);
    let jobs = listed["jobs"].as_array().expect("a list");
    let ids: Vec<&str> = jobs.iter().map(|job| job["jobId"].as_str().expect("an id")).collect();
    let has_ended = |job: &Value| !job["endedAt"].is_null();
    let ended: Vec<Value> = ids.iter().map(|id| tool.must(&["job", "get", id])).filter(has_ended).collect();
    let journals: BTreeMap<_, _> =
        ids.iter().map(|id| (*id, tool.must(&["job", "journal", id])["records"].take())).collect();
    let names = |list: &str, verb: &[&str], keys: &[&str]| -> Vec<Value> {
        let mut answer = tool.must(verb);
        let items = answer[list].as_array_mut().expect("a list");
        items.iter_mut().map(|item| keys.iter().map(|key| ((*key).to_owned(), item[*key].take())).collect()).collect()
    };
    let mut answers = json!({
        "jobs": ended,
        "journals": journals,
        "events": tool.must(&["event", "list"])["events"],
        "subscriptions": tool.must(&["event", "subscriptions"]),
        "workflows": names("workflows", &["workflow", "list"], &["workflow", "digest", "bytes", "deployedAt"]),
        "sites": names("sites", &["site", "list"], &["name", "groupId"]),
        "nodes": names("nodes", &["node", "list"], &["name", "nodeId"]),
    });
    shorten(&mut answers);
    answers
}

/// Replaces long texts by their length.
pub(super) fn shorten(value: &mut Value) {
    match value {
        Value::String(text) if text.len() > 1_000 => *text = format!("{} bytes", text.len()),
        Value::Array(items) => items.iter_mut().for_each(shorten),
        Value::Object(members) => members.values_mut().for_each(shorten),
        _ => {}
    }
}

impl Fleet {
    fn start() -> Self {
        let mut cluster = Cluster::new("make-release", 8);
        // The data names these addresses; `machine.c` finds the nodes by them.
        cluster.ports = Some((7_000, 8_000));
        let launcher = launcher(cluster.root());
        let mut fleet = Self { cluster, tools: Vec::new(), ids: BTreeMap::new() };
        for (index, arguments) in NODES.into_iter().enumerate() {
            fleet.cluster.prepare_node(None);
            let address = IpAddr::V4(Ipv4Addr::new(127, 83, 0, u8::try_from(index + 1).expect("few nodes")));
            let node = &mut fleet.cluster.nodes[index];
            node.machine = Machine { launcher: launcher.clone(), fleet_address: address, client_address: address };
            node.extra_arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
            fleet.tools.push(Tool { endpoint: node.endpoint(), environment: Vec::new() });
            fleet.start_node(index);
        }
        wait_for_link(&fleet.tools);
        fleet
    }

    fn start_node(&mut self, index: usize) {
        let seeds: &[usize] = if index == 0 { &[] } else { &[0] };
        self.cluster.start_node_with_seeds(index, seeds);
        until("the node to answer", || self.tools[index].run(&["status"]));
    }

    fn steps_file(&self) -> PathBuf {
        self.cluster.root().join("steps")
    }

    fn write(&self, name: &str, value: &Value) -> String {
        let file = self.cluster.root().join(format!("{name}.json"));
        write_json(&file, value);
        file.display().to_string()
    }

    fn submit(&mut self, job: &Job) -> String {
        let file = self.write(job.name, &job.workflow);
        let large = format!("@{}", self.cluster.root().join("large-input.json").display());
        let flags: Vec<&str> =
            job.flags.iter().map(|flag| if *flag == "@large.json" { &large } else { *flag }).collect();
        let arguments = [&["submit", &file, "--idempotency-key", job.name], flags.as_slice()].concat();
        let id = self.tools[0].must(&arguments)["jobId"].as_str().expect("an id").to_owned();
        self.ids.insert(job.name, id.clone());
        id
    }

    fn fill_catalog(&self) {
        for workflow in [jobs::child(), jobs::named("kept"), jobs::named("deleted")] {
            let file = self.write("deployed", &workflow);
            self.tools[0].must(&["workflow", "deploy", &file]);
        }
        self.tools[0].must(&["workflow", "delete", "test/deleted:1.0.0"]);
        until("the catalog to reach the other site", || {
            let known = self.tools[PLANT].run(&["workflow", "list"])?;
            if known["workflows"].as_array().map(Vec::len) == Some(2) { Ok(()) } else { Err(known.to_string()) }
        });
    }

    fn finish_jobs(&mut self) {
        self.write("large-input", &jobs::large_input());
        for job in jobs::ended() {
            let id = self.submit(&job);
            match job.name {
                "cancelled" => {
                    self.tools[0].reach(&id, "waiting");
                    self.tools[0].must(&["job", "cancel", &id]);
                }
                "lost" => {
                    self.tools[0].reach(&id, "running");
                    self.cluster.nodes[SECOND].kill();
                    self.start_node(SECOND);
                }
                _ => {}
            }
            self.tools[0].reach(&id, job.end);
        }
    }

    fn exchange_events(&self) {
        self.tools[0].must(&["event", "subscribe", "plant", "--type", "reading"]);
        self.tools[0].must(&["event", "publish", "paid", "--data", r#"{"order": 7}"#]);
        until("an event of the other site", || {
            self.tools[PLANT].run(&["event", "publish", "reading", "--data", "21.5"])?;
            std::thread::sleep(std::time::Duration::from_secs(1));
            let kept = self.tools[0].run(&["event", "list", "--type", "reading"])?;
            if kept["events"].as_array().is_some_and(|events| !events.is_empty()) {
                Ok(())
            } else {
                Err(kept.to_string())
            }
        });
    }

    fn park_jobs(&mut self) {
        for job in jobs::parked() {
            let id = self.submit(&job);
            if job.left == "suspended" {
                self.tools[0].reach(&id, "waiting");
                self.tools[0].must(&["job", "pause", &id]);
            }
            self.tools[0].reach(&id, job.left);
        }
    }

    /// Kills all nodes while robots have jobs; returns the state of each job at that moment.
    fn kill_with_jobs_in_every_state(&mut self) -> BTreeMap<&'static str, String> {
        let held = jobs::held();
        for job in held.iter().filter(|job| ["running", "stopping"].contains(&job.left)) {
            let id = self.submit(job);
            self.tools[0].reach(&id, "running");
        }
        until("the slow steps to begin", || {
            let steps = std::fs::read_to_string(self.steps_file()).map_err(|error| error.to_string())?;
            let begun = ["running/slow", "fragile/slow", "stopping/slow"].iter().all(|step| steps.contains(step));
            if begun { Ok(()) } else { Err(steps) }
        });
        self.cluster.nodes[PLANT].kill();
        // A frozen robot neither takes its job nor stops one.
        self.cluster.nodes[SECOND].freeze();
        for job in held.iter().filter(|job| !["running", "stopping"].contains(&job.left)) {
            self.submit(job);
        }
        self.tools[0].must(&["job", "cancel", &self.ids["stopping"]]);
        let listed = self.tools[0].must(&["job", "list"]);
        self.cluster.nodes.iter_mut().for_each(crate::harness::node::TestNode::end);
        let state_of = |id: &str| {
            let jobs = listed["jobs"].as_array().expect("a list");
            jobs.iter().find(|job| job["jobId"] == id).map(|job| job["state"].as_str().unwrap_or_default().to_owned())
        };
        let states: BTreeMap<_, _> =
            self.ids.iter().map(|(name, id)| (*name, state_of(id).expect("it is listed"))).collect();
        for job in jobs::ended().iter().chain(&jobs::parked()).chain(&held) {
            assert_eq!(states[job.name], job.left, "job {} was to be left otherwise: run this again", job.name);
        }
        states
    }
}

/// Waits until each site has a link to the other one.
pub(super) fn wait_for_link(tools: &[Tool]) {
    for (_, node) in SITES {
        until("a link between the sites", || {
            let known = tools[node].run(&["site", "list"])?;
            let sites = known["sites"].as_array().expect("a list");
            let is_linked = sites.iter().any(|site| site["own"] == false && site["state"] == "alive");
            if is_linked { Ok(()) } else { Err(known.to_string()) }
        });
    }
}
