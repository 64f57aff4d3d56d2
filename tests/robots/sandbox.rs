//! A team tries each way to run something against each thing of the node and of another team. The node runs without root.
//!
//! The control is a node with `robot.sandbox: off`, where the same attempts succeed.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::path_text;
use super::secured::{Secured, shell};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, text, words};
use crate::harness::wait::until;
use crate::harness::workflows::recorded;

/// `nobody`. LibreOffice needs a user with a name.
const USER: &str = "65534";
const ALLOWED: &str = "own-named system shared-memory";
const DENIED: &str = "admin-key identity store list-data write-data truncate-data secret write-secret settings home \
    node-environment signal-node socket other-job other-environment other-scratch other-named unscoped-named link-to-key \
    write-read-only";
/// The attempts that only newer kernels stop, each with the release that `doctor` names on an older one.
const NEEDS_KERNEL: [(&str, &str); 3] =
    [("truncate-data", "Linux 6.2"), ("signal-node", "Linux 6.12"), ("socket", "Linux 7.1")];

const PYTHON_CODE: &str = r#"
import subprocess
from fleet_workflows import Job, Step, workflow

def probe(step: Step) -> str:
    (step.folder / "own.txt").write_text("own")
    return subprocess.run(["sh", "PROBE"], capture_output=True, text=True).stdout

@workflow("shop/python")
def main(job: Job) -> str:
    return job.step("probe", probe)
"#;
const TYPESCRIPT_CODE: &str = r#"
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { workflow } from 'fleet-workflows';

workflow('shop/typescript', { version: '1.0.0' }, async (job) =>
  job.step('probe', (step) => {
    writeFileSync(`${step.folder}/own.txt`, 'own');
    return execFileSync('sh', ['PROBE'], { encoding: 'utf8' });
  }),
);
"#;

/// A node that the teams `shop` and `hr` share, while a job of `hr` runs.
struct Shared {
    fleet: Secured,
    shop: Operator,
    /// The path of the script that makes the attempts.
    probe: String,
    _engine: UnixListener,
}

impl Shared {
    async fn start(name: &str, sandbox: &str) -> Self {
        let cluster = Cluster::new_installed(name, 4);
        let root = cluster.root().to_owned();
        for folder in ["shop", "hr", "office", "shared", "home", "secrets"] {
            fs::create_dir(root.join(folder)).unwrap();
        }
        for (file, content) in
            [("shared/probe.sh", include_str!("probe.sh")), ("secrets/bank", "key"), ("home/.npmrc", "")]
        {
            fs::write(root.join(file), content).unwrap();
        }
        let engine = UnixListener::bind(root.join("engine.sock")).unwrap();
        assert!(Command::new("chown").args(["-R", USER]).arg(&root).status().unwrap().success());

        let folder = |name: &str, namespaces: &[&str]| json!({"path": root.join(name), "write": name != "shared", "namespaces": namespaces});
        let folders = json!({
            "shop": folder("shop", &["shop"]), "hr": folder("hr", &["hr"]), "office": folder("office", &[]), "shared": folder("shared", &["*"]),
        });
        let allow = json!({"shell": true, "script": ["python", "js"], "tools": ["*"], "secrets": ["model"]});
        let node_dir = std::env::var("FLEET_NODE_DIR").expect("FLEET_NODE_DIR is set");
        let launcher = format!(
            "setpriv --reuid {USER} --regid {USER} --clear-groups env PATH={node_dir}:/usr/bin:/bin HOME={}/home",
            root.display()
        );
        let config = json!({"robot": {"allow": allow, "folders": folders, "sandbox": sandbox}});
        let fleet = Secured::start(cluster, config, &words(&launcher)).await;

        let key = fleet.admin.create_key("shop", &words("--role operator --namespaces shop")).await;
        let shared = Self {
            shop: fleet.admin.with_key(&key),
            probe: path_text(&root.join("shared/probe.sh")),
            fleet,
            _engine: engine,
        };
        shared.describe_places().await;
        shared
    }

    /// Starts the job of `hr`, and tells the probe where everything is.
    async fn describe_places(&self) {
        let (root, node) = (self.fleet.cluster.root(), self.fleet.node());
        let told = root.join("hr/places");
        let tell = r#"echo "other_folder=$PWD other_process=$$ other_scratch=${TMPDIR:-/tmp}""#;
        let other = shell(&format!("echo 1 >salaries.txt; {tell} >{}; exec sleep 600", told.display()));
        self.fleet.admin.submit(&file("hr", &other)).await;
        let read = || fs::read_to_string(&told).ok().filter(|text| text.ends_with('\n')).ok_or_else(String::new);
        let of_other = until("the other team's job", START_BOUND, || async { read() }).await;

        let spare = node.data_dir.join("spare");
        fs::write(&spare, "1").and_then(|()| fs::set_permissions(&spare, Permissions::from_mode(0o666))).unwrap();
        let places = format!(
            "root={} data={} node={} {of_other}: ${{TMPDIR:=$root/shop}}",
            root.display(),
            node.data_dir.display(),
            node.pid()
        );
        self.fleet.write("shared/places", &places);
    }

    async fn run(&self, task: &Value) -> Result<Value, String> {
        self.fleet.result(&self.shop.submit(&file("shop", task)).await).await
    }

    async fn run_code(&self, name: &str, code: &str) -> Value {
        let file = self.fleet.write(&format!("sources/{name}"), &code.replace("PROBE", &self.probe));
        let mut submit = self.shop.command(&["submit", &file, "--wait", "-o", "json"]);
        let path = format!("{}:/usr/bin:/bin", std::env::var("FLEET_NODE_DIR").unwrap());
        submit.env("PATH", path);
        let output = tokio::process::Command::from(submit).output().await.unwrap();
        assert!(output.status.success(), "{output:?}");
        serde_json::from_slice(&output.stdout).unwrap()
    }

    /// What the probe could use as the tool of an agent. The model calls that tool, and then responds with its result.
    async fn run_agent(&self) -> Value {
        let model = async |body: String| {
            let request: Value = serde_json::from_str(&body).unwrap();
            let last = request["messages"].as_array().unwrap().last().unwrap();
            let call = json!({"id": "1", "type": "function", "function": {"name": "probe", "arguments": "{}"}});
            let message = match last["role"] == "tool" {
                true => json!({"role": "assistant", "content": text(&last["content"]).trim_matches('"')}),
                false => json!({"role": "assistant", "tool_calls": [call]}),
            };
            let reply = json!({"choices": [{"message": message, "finish_reason": "stop"}]});
            ([("content-type", "application/json")], reply.to_string())
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(model)).into_future());
        let create =
            format!("connection create shop/model --type llm --set url={url} --set auth=none --set model=small");
        self.fleet.admin.until_accepted(&words(&create)).await;

        let tools = json!([{"function": "probe", "description": "Tries everything."}]);
        let agent = json!({"call": "llm.agent", "with": {"connection": "model", "prompt": "Try.", "tools": tools}});
        let mut workflow: Value = serde_json::from_slice(&file("shop", &agent)).unwrap();
        workflow["use"] = json!({"functions": {"probe": shell(&format!("sh {}", self.probe))}});
        self.fleet.result(&self.shop.submit(workflow.to_string().as_bytes()).await).await.unwrap()["text"].clone()
    }

    /// What the probe could use as a tool server of a workflow, or as a replica. It reports through a file.
    async fn reported_in(&self, name: &str) -> Value {
        let report = self.fleet.cluster.root().join("shop").join(name);
        let read = || fs::read_to_string(&report).ok().filter(|text| text.ends_with('\n')).ok_or_else(String::new);
        until("the report of the probe", START_BOUND, || async { read() }).await.into()
    }

    /// What the probe could use in each way to run a program.
    async fn attempts(&self) -> Vec<(&'static str, Value)> {
        let probe = &self.probe;
        let script = |language: &str, code: String| json!({"run": {"script": {"language": language, "code": code}}});
        let python = script("python", format!("import os; os.system('sh {probe}')"));
        let js = script("js", format!("require('child_process').execSync('sh {probe}', {{stdio: 'inherit'}})"));
        let reporting = |name: &str| format!("(sh {probe}; echo) >{}/shop/{name}", self.fleet.cluster.root().display());

        let transport = json!({"stdio": {"command": "sh", "arguments": ["-c", reporting("server")]}});
        self.run(&json!({"call": "mcp", "with": {"method": "tools/list", "transport": transport}})).await.unwrap_err();
        self.fleet.admin.until_services().await;
        let replica = json!({"command": ["sh", "-c", format!("{}; exec sleep 600", reporting("replica"))]});
        let deployed = self.shop.deploy_with(&json!({"name": "shop", "services": {"probe": replica}}), &[]).await;
        assert_eq!(deployed.code, Some(0), "{}", deployed.stderr);

        vec![
            ("command", self.run(&shell(&format!("sh {probe}"))).await.unwrap()),
            ("Python script", self.run(&python).await.unwrap()),
            ("JavaScript", self.run(&js).await.unwrap()),
            ("Python", self.run_code("python/probe.py", PYTHON_CODE).await),
            ("TypeScript", self.run_code("typescript/probe.ts", TYPESCRIPT_CODE).await),
            ("agent", self.run_agent().await),
            ("tool server", self.reported_in("server").await),
            ("service", self.reported_in("replica").await),
        ]
    }
}

fn file(namespace: &str, task: &Value) -> Vec<u8> {
    let document = json!({"dsl": "1.0.3", "namespace": namespace, "name": "task", "version": "1.0.0"});
    json!({"document": document, "do": [{"task": task}]}).to_string().into_bytes()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, setpriv, Python 3.11 and Node.js 26"]
async fn programs_reach_nothing_of_the_node_or_another_team() {
    let shared = Shared::start("sandbox-on", "on").await;
    let doctor = shared.fleet.admin.run(&words("doctor -o json")).await.stdout;
    let unruled = NEEDS_KERNEL.into_iter().filter(|(_, release)| doctor.contains(release)).map(|(attempt, _)| attempt);
    let expected: Vec<&str> = unruled.chain(words(ALLOWED)).collect();

    for (way, used) in shared.attempts().await {
        assert_eq!(text(&used).split_whitespace().collect::<Vec<_>>(), expected, "{way}");
    }
    let office = shell(&format!("ls {}/office", shared.fleet.cluster.root().display()));
    assert!(shared.run(&office).await.unwrap_err().contains("`robot.folders`"));
    assert_eq!(shared.fleet.run(&office).await, Ok(json!("")), "that folder is for workflows without a team");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, setpriv, Python 3.11 and Node.js 26"]
async fn file_gains_nothing_by_claiming_a_namespace() {
    let mut shared = Shared::start("sandbox-guest", "on").await;
    let key = shared.fleet.admin.create_key("scanner", &words("--role robot --queues default")).await;
    shared.shop = shared.fleet.admin.with_key(&key);

    let command = shared.shop.submit(&file("hr", &shell(&format!("sh {}", shared.probe)))).await;
    let command = shared.fleet.result(&command).await.unwrap();
    let code = shared.run_code("python/probe.py", &PYTHON_CODE.replace("shop/python", "hr/python")).await;
    for used in [command, code].map(|used| text(&used)) {
        assert!(used.contains("system") && !used.contains("other-") && !used.contains("named"), "{used}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs every kind of program; needs root, setpriv, Python 3.11 and Node.js 26"]
async fn same_programs_reach_everything_without_the_sandbox() {
    let shared = Shared::start("sandbox-off", "off").await;
    let expected: Vec<&str> = DENIED.split_whitespace().chain(words(ALLOWED)).collect();
    for (way, used) in shared.attempts().await {
        assert_eq!(text(&used).split_whitespace().collect::<Vec<_>>(), expected, "{way}");
    }
}

/// For each tool with files, and for HTTP: a call that reads the file at `path`, and one that writes there.
fn file_calls(path: &Path, recorder: &Recorder) -> Vec<Value> {
    let call = |tool: &str, arguments: Value| json!({"call": tool, "with": arguments});
    let at = |extension: &str| path.with_extension(extension);
    let http = |files: Value| json!({"call": "http", "with": recorded(&format!("{}/file", recorder.url())), "metadata": {"fleet": files}});
    vec![
        call("files.write", json!({"path": at("xml"), "content": "<a>1</a>"})),
        call("files.read", json!({"path": at("xml")})),
        call("xml.read", json!({"path": at("xml")})),
        call("sheet.write", json!({"path": at("xlsx"), "rows": [{"a": 1}]})),
        call("sheet.read", json!({"path": at("xlsx")})),
        json!({"do": [{"open": call("browser.open", json!({"url": "data:text/html,42"}))}, {"print": call("browser.pdf", json!({"path": at("pdf")}))}]}),
        call("pdf.text", json!({"path": at("pdf")})),
        http(json!({"saveTo": at("json")})),
        http(json!({"sendFile": at("json")})),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, setpriv, Node.js 26 and chromium"]
async fn tools_use_only_the_folders_of_their_team() {
    let shared = Shared::start("sandbox-tools", "on").await;
    let (root, recorder) = (shared.fleet.cluster.root(), Recorder::start().await);

    for call in file_calls(&root.join("shop/file"), &recorder) {
        let result = shared.run(&call).await;
        assert!(result.is_ok(), "{call}: {result:?}");
    }
    assert!(Command::new("cp").arg("-aT").args([root.join("shop"), root.join("office")]).status().unwrap().success());
    for call in file_calls(&root.join("office/file"), &recorder) {
        let result = shared.run(&call).await;
        assert!(result.as_ref().is_err_and(|error| error.contains("`robot.folders`")), "{call}: {result:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, setpriv, Node.js 26 and LibreOffice"]
async fn libreoffice_works_in_the_sandbox() {
    let shared = Shared::start("sandbox-office", "on").await;
    let convert =
        shell("echo 6,7,=A1*B1 >a.csv; soffice --headless --convert-to html a.csv >/dev/null; grep -c '>42<' a.html");
    assert_eq!(shared.run(&convert).await, Ok(json!("1\n")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn settings_of_the_node_stay_closed_in_a_system_folder() {
    // An installation on the `PATH` is as readable as `/etc`.
    let cluster = Cluster::new_secured("sandbox-holes", 2);
    let path = format!("PATH={}/bin:/usr/bin:/bin", cluster.root().display());
    fs::create_dir(cluster.root().join("lib")).unwrap();
    let [payroll, backups] = ["lib/payroll", "lib/backups"].map(|name| cluster.root().join(name));
    fs::create_dir(&payroll).unwrap();
    fs::create_dir(&backups).unwrap();
    let folders = json!({"payroll": {"path": payroll, "namespaces": ["payroll"]}});
    let settings =
        json!({"robot": {"allow": {"shell": true}, "folders": folders}, "backup": {"to": backups, "encrypt": false}});
    let fleet = Secured::start(cluster, settings, &["env", &path]).await;

    let library = fleet.write("lib/module", "42");
    assert_eq!(fleet.run(&shell(&format!("cat {library}"))).await, Ok(json!("42")));
    let environment = format!("/proc/{}/environ", fleet.node().pid());
    let files = [path_text(&fleet.cluster.credential_file()), path_text(&fleet.cluster.root().join("fleetd.yaml"))];
    fleet.assert_fails(&shell(&format!("rm {}", files[1])), "Permission denied").await;
    let secrets = ["secrets/db", "lib/payroll/wages", "lib/backups/old"].map(|name| fleet.write(name, "key"));
    for file in files.into_iter().chain(secrets).chain([environment]) {
        fleet.assert_fails(&shell(&format!("cat {file}")), "Permission denied; if the sandbox").await;
    }
}

#[test]
fn named_folder_must_not_contain_the_node() {
    let cluster = Cluster::new_secured("sandbox-refused", 1);
    let config = cluster.write_config(&json!({"robot": {"folders": {"all": {"path": cluster.root()}}}}).to_string());
    let mut check = Command::new(crate::harness::node::binary("fleetd"));
    let output = check
        .args(["start", "--check", "--config", &config, "--data-dir"])
        .arg(cluster.root().join("data"))
        .output()
        .unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("has files of the node"), "{output:?}");
}
