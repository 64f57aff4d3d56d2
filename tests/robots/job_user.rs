//! `robot.user`: the node runs as one user with the capabilities of the documented drop-in, and its jobs as another.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::secured::{Secured, shell};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::cancel;
use crate::harness::node::binary;
use crate::harness::wait::until;

const NODE_USER: u32 = 61_001;
const JOB_USER: &str = "61002:61003";
const IDENTITY: &str = "id -u; id -G; grep -E '^Cap(Prm|Amb)' /proc/self/status | cut -f2";
const NO_CAPABILITIES: &str = "0000000000000000\n0000000000000000\n";

/// Starts a node as systemd does with the drop-in.
async fn start(name: &str, user: Option<&str>) -> Secured {
    let drop_in = include_str!("../../deploy/job-user.conf");
    let names = drop_in.lines().find_map(|line| line.strip_prefix("AmbientCapabilities=")).expect("it has them");
    let names = names.to_lowercase().replace("cap_", "+").replace(' ', ",");
    let launcher = format!(
        "setpriv --reuid {NODE_USER} --regid {NODE_USER} --groups 61004 --inh-caps {names} --ambient-caps {names}"
    );
    let cluster = Cluster::new_secured(name, 2);
    fs::set_permissions(cluster.root(), Permissions::from_mode(0o777)).expect("it is ours");
    let allow = json!({"shell": true, "script": ["python"], "tools": ["files"]});
    let launcher: Vec<&str> = launcher.split(' ').chain(["env", "PATH=/usr/bin:/bin"]).collect();
    let shared = cluster.root().join("shared");
    fs::create_dir(&shared)
        .and_then(|()| fs::set_permissions(&shared, Permissions::from_mode(0o777)))
        .expect("it is ours");
    let robot = json!({"user": user, "allow": allow, "folders": {"shared": {"path": shared, "write": true}}});
    Secured::start(cluster, json!({"robot": robot}), &launcher).await
}

async fn output(fleet: &Secured, task: &Value) -> String {
    fleet.run(task).await.expect("the job completes").as_str().expect("a text").to_owned()
}

async fn until_gone(process: &str) {
    let stat = Path::new("/proc").join(process.trim()).join("stat");
    let is_gone = || fs::read_to_string(&stat).ok().is_none_or(|stat| stat.contains(") Z "));
    until("the process to end", START_BOUND, || async { is_gone().then_some(()).ok_or_else(|| process.to_owned()) })
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, setpriv and Python"]
async fn jobs_cannot_use_the_rights_of_the_node() {
    let fleet = start("job-user", Some(JOB_USER)).await;
    assert_eq!(output(&fleet, &shell(IDENTITY)).await, format!("61002\n61003\n{NO_CAPABILITIES}"));
    let key = fleet.node().data_dir.join("admin.json");
    fleet.assert_fails(&shell(&format!("cat {}", key.display())), "Permission denied").await;
    let private = fleet.write("shared/private.json", "{}");
    chown(&private, Some(NODE_USER), None).expect("the test runs as root");
    fs::set_permissions(&private, Permissions::from_mode(0o600)).expect("it is ours");
    let schema = json!({"input": {"schema": {"resource": {"endpoint": format!("file://{private}")}}}, "set": {"a": 1}});
    fleet.assert_fails(&schema, "Permission denied").await;
    fleet.assert_fails(&json!({"call": "files.read", "with": {"path": private}}), "Permission denied").await;
    fs::set_permissions(&private, Permissions::from_mode(0o644)).expect("it is ours");
    assert_eq!(fleet.run(&schema).await, Ok(json!({"a": 1})));
    let read = fleet.run(&json!({"call": "files.read", "with": {"path": private}})).await;
    assert_eq!(read.expect("the tool runs")["content"], "{}");

    let tasks =
        json!([{"write": shell("id -u >owner")}, {"pause": {"wait": {"seconds": 1}}}, {"read": shell("cat owner")}]);
    assert_eq!(output(&fleet, &json!({"do": tasks})).await, "61002\n");

    let code = "import os\nopen(os.path.dirname(__file__) + '/left', 'w')\nprint(os.path.dirname(__file__), end='')";
    let folder = output(&fleet, &json!({"run": {"script": {"language": "python", "code": code}}})).await;
    assert!(folder.contains("fleet-tool-") && !Path::new(&folder).exists(), "{folder}");
    // With this variable, the loader prints the user of each program that receives it.
    let loaded =
        output(&fleet, &json!({"run": {"shell": {"command": ":", "environment": {"LD_SHOW_AUXV": "1"}}}})).await;
    let users: Vec<&str> = loaded.lines().filter_map(|line| line.strip_prefix("AT_UID:")).map(str::trim).collect();
    assert_eq!(users, ["61002"], "variables of a job reach no program with the rights of the node");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and setpriv"]
async fn processes_of_the_job_user_end_with_job_and_guard() {
    let fleet = start("job-user-end", Some(JOB_USER)).await;
    let begin = async |name: &str| {
        let file = fleet.cluster.root().join("shared").join(name);
        let job = fleet.submit(&shell(&format!("echo $$ $PPID >{}; exec sleep 600", file.display())), &[]).await;
        let read = || fs::read_to_string(&file).ok().filter(|text| text.ends_with('\n')).ok_or_else(String::new);
        let ids = until("the process to start", START_BOUND, || async { read() }).await;
        let (process, guard) = ids.trim().split_once(' ').expect("two ids");
        (job, process.to_owned(), guard.to_owned())
    };
    let (job, process, _) = begin("cancelled").await;
    cancel(&fleet.cluster.client(), job).await;
    until_gone(&process).await;
    let (_, process, guard) = begin("unguarded").await;
    // The node would end the process too.
    fleet.node().freeze();
    assert!(Command::new("kill").args(["-KILL", &guard]).status().expect("it runs").success());
    until_gone(&process).await;
    fleet.node().thaw();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and setpriv"]
async fn drop_in_without_the_setting_gives_jobs_no_capability() {
    let fleet = start("job-user-unset", None).await;
    assert_eq!(output(&fleet, &shell(IDENTITY)).await, format!("61001\n61001 61004\n{NO_CAPABILITIES}"));
}

/// The message of `fleetd start --check` for `user`, which must be refused.
fn refusal(mut fleetd: Command, user: &str) -> String {
    let cluster = Cluster::new_secured("job-user-refused", 1);
    let config = cluster.write_config(&json!({"robot": {"user": user}}).to_string());
    fleetd.args(["start", "--check", "--config", &config, "--data-dir"]).arg(cluster.root().join("data"));
    let output = fleetd.output().expect("it runs");
    assert!(!output.status.success(), "{user}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn node_refuses_a_user_that_protects_nothing() {
    for (user, reason) in [("root", "choose another one"), ("no-such-user", "no such user"), ("1:x", "two numbers")] {
        let message = refusal(Command::new(binary("fleetd")), user);
        assert!(message.contains(reason) && message.contains("job-user.md"), "{message}");
    }
}

#[test]
#[ignore = "needs root and setpriv"]
fn node_without_the_drop_in_refuses_the_setting() {
    let mut fleetd = Command::new("setpriv");
    fleetd.args(["--reuid", "61001", "--regid", "61001", "--clear-groups"]).arg(binary("fleetd"));
    let message = refusal(fleetd, JOB_USER);
    assert!(message.contains("CAP_SETUID"), "{message}");
}
