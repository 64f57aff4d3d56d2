//! The data of each release opens with the current programs: everything is there, and every job ends as it must.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use fleet_core::{Clock, SystemClock};
use serde_json::{Value, json};

use super::data::{all_releases, check_each, releases, unpack};
use super::jobs::{self, PAUSE, SLOW, STEPS};
use super::making::{NODES, SECOND, SITES, answers, shorten, wait_for_link};
use super::tool::{Tool, search_path, until};
use crate::harness::cluster::Cluster;

/// How old the data is for its nodes, seconds: by then every timer in it is due.
const AGE_SECONDS: i64 = 600;
/// Texts for people: they may change.
const TEXTS: [&str; 4] = ["reason", "title", "detail", "nextStep"];

/// The data of a release, opened.
pub(super) struct Opened {
    cluster: Cluster,
    /// `fleetctl` at each node.
    pub(super) tools: Vec<Tool>,
    facts: Value,
}

impl Opened {
    /// Starts the nodes in the data of the release `name`, on free ports.
    pub(super) fn start(name: &str) -> Self {
        Self::start_with(name, true)
    }

    /// Unless it `has_second`, the second node of the first site stays down, and the first one gets its tag.
    fn start_with(name: &str, has_second: bool) -> Self {
        let folder = releases().join(name);
        let facts = std::fs::read_to_string(folder.join("facts.json")).expect("each release has facts");
        let facts: Value = serde_json::from_str(&facts).expect("JSON");
        let mut cluster = Cluster::new("release", 8);
        for _ in NODES {
            cluster.prepare_node(None);
        }
        let environment = later_machine(&cluster, &facts);
        let launcher = launcher(&cluster, &environment);
        let mut tools = Vec::new();
        for (index, arguments) in NODES.into_iter().enumerate() {
            let node = &mut cluster.nodes[index];
            unpack(&folder.join(format!("{}.z", node.name)), &node.data_dir);
            node.machine.launcher.clone_from(&launcher);
            node.extra_arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
            if index == 0 {
                node.extra_arguments.extend(["--tag".to_owned(), "late".to_owned()]);
            }
            if index == 0 && !has_second {
                node.extra_arguments.extend(NODES[SECOND].iter().map(|argument| (*argument).to_owned()));
            }
            tools.push(Tool { endpoint: node.endpoint(), environment: environment.clone() });
            if index == SECOND && !has_second {
                continue;
            }
            cluster.start_node_with_seeds(index, if index == 0 { &[] } else { &[0] });
            until("the node to answer", || {
                let answer = tools[index].run(&["status"]);
                answer.map_err(|error| format!("{error}\n{}", cluster.nodes[index].log_tail()))
            });
        }
        wait_for_link(&tools);
        Self { cluster, tools, facts }
    }

    /// A directory for files of a test.
    pub(super) fn folder(&self) -> &Path {
        self.cluster.root()
    }

    /// Writes `value` to a file called `name`; returns its path.
    pub(super) fn write(&self, name: &str, value: &Value) -> String {
        let file = self.folder().join(format!("{name}.json"));
        std::fs::write(&file, value.to_string()).expect("the directory is writable");
        file.display().to_string()
    }

    /// The HTTP port of the first node.
    pub(super) fn http_port(&self) -> u16 {
        self.cluster.nodes[0].http_port
    }

    /// The ids of all jobs.
    pub(super) fn ids(&self) -> Vec<String> {
        let ids = self.facts["ids"].as_object().expect("an object").values();
        ids.filter_map(Value::as_str).map(str::to_owned).collect()
    }

    /// Ends the node of the other site.
    pub(super) fn stop_plant(&mut self) {
        self.cluster.nodes[SITES[1].1].kill();
    }

    /// Lets every job end.
    pub(super) fn finish_jobs(&self) {
        self.wake_jobs();
        self.check_jobs();
    }

    fn id(&self, job: &str) -> &str {
        self.facts["ids"][job].as_str().expect("an id")
    }

    /// Everything that the sites told when the data was written is still told.
    fn check_answers(&self) {
        for (site, node) in SITES {
            let (told, now) = (&self.facts["sites"][site], answers(&self.tools[node]));
            assert_history(&now, told, site);
            for list in ["subscriptions", "workflows", "sites", "nodes"] {
                assert_has(&now[list], &told[list], &format!("{site}: {list}"));
            }
        }
    }

    /// Gives the parked jobs what they wait for.
    fn wake_jobs(&self) {
        let (here, plant) = (&self.tools[SITES[0].1], &self.tools[SITES[1].1]);
        here.must(&["job", "resume", self.id("paused")]);
        here.must(&["event", "publish", "go"]);
        here.must(&["event", "publish", "grow"]);
        plant.must(&["event", "publish", "arrive"]);
    }

    /// Every job ends as it must, and no finished step ran again.
    fn check_jobs(&self) {
        let mut expected = BTreeSet::new();
        for job in jobs::ended().into_iter().chain(jobs::parked()).chain(jobs::held()) {
            let mut ended = self.tools[0].reach(self.id(job.name), job.end);
            let mut output = job.output;
            shorten(&mut output);
            shorten(&mut ended);
            assert_eq!(ended["output"], output, "job {}", job.name);
            if job.left != job.end {
                expected.extend(output.as_str().filter(|step| step.contains('/')).map(str::to_owned));
            }
        }
        let steps = std::fs::read_to_string(self.cluster.root().join("steps")).expect("steps ran");
        let ran: BTreeSet<String> = steps.lines().map(str::to_owned).collect();
        assert_eq!(ran.len(), steps.lines().count(), "a step ran twice: {steps}");
        assert!(ran.is_superset(&expected), "{expected:?} in {ran:?}");
        let before = self.facts["steps"].as_array().expect("a list").iter().filter_map(Value::as_str);
        for step in before.filter(|step| !step.ends_with(SLOW)) {
            assert!(!ran.contains(step), "the finished step {step} ran again");
        }
    }

    /// The first site accepts and runs a workflow that needs the commands of release 0.5.0.
    fn check_state(&self) {
        let count = json!({ "call": "state.add", "with": { "key": "count", "amount": 3 } });
        let file = self.write("count", &jobs::workflow("count", &[count]));
        let submitted = self.tools[0].must(&["submit", &file]);

        let ended = self.tools[0].reach(submitted["jobId"].as_str().expect("an id"), "completed");
        assert_eq!(ended["output"]["value"], 3);
        assert_eq!(self.tools[0].must(&["state", "get", "test", "count"])["value"], 3);
    }

    /// A deleted version stays deleted: nobody may deploy other content under its name.
    fn check_deletion(&self) {
        let mut other = jobs::named("deleted");
        other["do"][0]["task1"]["set"]["is"] = "other".into();
        let refused = self.tools[0].run(&["workflow", "deploy", &self.write("deleted", &other)]);
        assert!(refused.is_err(), "{refused:?}");
    }
}

/// The journals, events and ended jobs that `site` once `told` are among those that it tells `now`.
pub(super) fn assert_history(now: &Value, told: &Value, site: &str) {
    for (id, records) in told["journals"].as_object().expect("an object") {
        assert_begins(&now["journals"][id], records, &format!("{site}: journal of {id}"));
    }
    assert_begins(&now["events"], &told["events"], &format!("{site}: events"));
    for job in told["jobs"].as_array().expect("a list") {
        let jobs = now["jobs"].as_array().expect("a list");
        let found = jobs.iter().find(|found| found["jobId"] == job["jobId"]);
        assert_has(found.unwrap_or(&Value::Null), job, &format!("{site}: job {}", job["jobId"]));
    }
}

/// The command that starts a node with `environment` and the secrets of the steps. The list of steps begins empty.
pub(super) fn launcher(cluster: &Cluster, environment: &[(String, String)]) -> Vec<String> {
    let steps = cluster.root().join("steps").display().to_string();
    std::fs::write(&steps, "").expect("the directory is writable");
    let secrets = [(STEPS.to_owned(), steps), (PAUSE.to_owned(), "0".to_owned())];
    let variables = environment.iter().chain(&secrets).map(|(name, value)| format!("{name}={value}"));
    ["env".to_owned(), format!("PATH={}", search_path())].into_iter().chain(variables).collect()
}

/// Variables that make processes run on the old machines, [`AGE_SECONDS`] after `facts` were written; see `machine.c`.
pub(super) fn later_machine(cluster: &Cluster, facts: &Value) -> Vec<(String, String)> {
    let at = facts["writtenAt"].as_i64().expect("seconds") + AGE_SECONDS;
    let library = cluster.root().join("machine.so");
    let source = releases().join("machine.c");
    let built = Command::new("cc").args(["-shared", "-fPIC", "-o"]).arg(&library).arg(source).status();
    assert!(built.expect("a C compiler is needed").success());
    let now = SystemClock.now().0 / 1_000;
    let shift = at - i64::try_from(now).expect("it fits");
    let ports =
        (1..).zip(&cluster.nodes).map(|(number, node)| (format!("FLEET_TEST_PORT_{number}"), node.port.to_string()));
    let mut variables: Vec<_> = ports.collect();
    variables.push(("LD_PRELOAD".to_owned(), library.display().to_string()));
    variables.push(("FLEET_TEST_CLOCK_SHIFT".to_owned(), shift.to_string()));
    variables
}

/// `now` has everything that `then` has; it may have more keys.
pub(super) fn assert_has(now: &Value, then: &Value, place: &str) {
    match (now, then) {
        (Value::Object(now), Value::Object(then)) => {
            for (key, then) in then.iter().filter(|(key, _)| !TEXTS.contains(&key.as_str())) {
                assert_has(now.get(key).unwrap_or(&Value::Null), then, &format!("{place}.{key}"));
            }
        }
        (Value::Array(now), Value::Array(then)) if now.len() == then.len() => {
            now.iter().zip(then).for_each(|(now, then)| assert_has(now, then, place));
        }
        _ => assert_eq!(now, then, "{place}"),
    }
}

/// The list `now` begins with the items of `then`.
fn assert_begins(now: &Value, then: &Value, place: &str) {
    let (now, then) = (now.as_array().expect("a list"), then.as_array().expect("a list"));
    assert!(now.len() >= then.len(), "{place}: {} items, there were {}", now.len(), then.len());
    now.iter().zip(then).for_each(|(now, then)| assert_has(now, then, place));
}

#[test]
fn data_of_every_release_opens_completely() {
    check_each(&all_releases(), |release| {
        let opened = Opened::start(release);
        opened.check_answers();
        opened.finish_jobs();
        opened.check_answers();
        opened.check_deletion();
    });
}

#[test]
#[ignore = "slow: starts the data of every release again"]
fn data_of_every_release_opens_with_one_node_down() {
    check_each(&all_releases(), |release| {
        let opened = Opened::start_with(release, false);
        opened.check_answers();
        opened.finish_jobs();
        opened.check_state();
    });
}
