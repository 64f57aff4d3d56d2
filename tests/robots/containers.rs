//! `run: container` with a real engine.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use serde_json::{Value, json};

use super::secured::Secured;
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::engine::{Engine, IMAGE};
use crate::harness::jobs::{cancel, until_state};
use crate::harness::tool::{admin, words};
use crate::harness::wait::until;

/// The first process of a container ignores SIGTERM unless it has a handler. This one records the signal and continues.
const STUBBORN: &str = "trap 'echo >/v/asked' TERM; while :; do echo x >>/v/ticks; sleep 0.1; done";

impl Engine {
    /// Runs the engine as a service, as Docker does: its containers are no descendants of a client. Returns its address.
    async fn serve(&mut self) -> String {
        let socket = self.path("socket");
        let (address, mut command) = (format!("unix://{}", socket.display()), self.command());
        command.args(["system", "service", "--time=0", &address]).stdout(Stdio::null()).stderr(Stdio::null());
        self.service = Some(command.spawn().expect("podman runs"));
        until_exists(&socket).await;
        address
    }

    /// Starts a node that uses this engine, with further `variables`.
    async fn node(&self, name: &str, variables: &[&str]) -> Secured {
        let path = format!("PATH={}:/usr/bin:/bin", self.folder.path().display());
        let folders = json!({"volume": {"path": self.path("volume"), "write": true}});
        let config = json!({"robot": {"allow": {"container": true}, "folders": folders}});
        Secured::start(Cluster::new_secured(name, 2), config, &[&["env", &path], variables].concat()).await
    }

    fn task(&self, command: &str) -> Value {
        let volumes = json!({super::path_text(&self.path("volume")): "/v"});
        json!({"run": {"container": {"image": IMAGE, "pullPolicy": "never", "command": command, "volumes": volumes}}})
    }

    /// Waits until the container of [`STUBBORN`] is removed. A removal that sends SIGTERM then waits for 10 s.
    async fn assert_killed_at_once(&self) {
        until("the container to be removed", START_BOUND, || async {
            let listed = self.podman(&["ps", "--all"]);
            if listed.contains(IMAGE) { Err(listed) } else { Ok(()) }
        })
        .await;
        assert!(!self.path("volume/asked").exists(), "the container got time to continue after its end");
    }
}

async fn until_exists(path: &Path) {
    let exists = || path.exists().then_some(()).ok_or_else(|| super::path_text(path));
    until("a file to exist", START_BOUND, || async { exists() }).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman"]
async fn container_runs_on_the_engine_that_works() {
    let engine = Engine::new();
    let fleet = engine.node("container-run", &[]).await;
    let mut task = engine.task("cat >/v/input; echo \"$1 $X $FLEET_JOB_ID\"");
    let container = &mut task["run"]["container"];
    (container["arguments"], container["stdin"]) = (json!(["a b"]), json!("text"));
    (container["environment"], container["lifetime"]) = (json!({"X": "x"}), json!({"cleanup": "always"}));
    let job = fleet.submit(&task, &[]).await;
    assert_eq!(fleet.result(&job).await, Ok(json!(format!("a b x {job}\n"))));
    assert_eq!(fs::read_to_string(engine.path("volume/input")).expect("the volume is mounted"), "text");
    assert_eq!(engine.podman(&["ps", "--all", "--quiet"]), "");
    fleet.assert_fails(&engine.task("echo why >&2; exit 3"), "exit code 3: why").await;
    assert_eq!(engine.podman(&["ps", "--all", "--quiet"]).lines().count(), 1, "it stays unless the task removes it");

    let mut copy = engine.task("cp /v/input /job/copy");
    copy["run"]["container"]["volumes"] = json!({"volume": "/v:ro", ".": "/job"});
    let read = json!({"run": {"container": {"image": IMAGE, "pullPolicy": "never", "command": "cat /job/copy", "volumes": {".": "/job"}}}});
    assert_eq!(fleet.run(&json!({"do": [{"copy": copy}, {"read": read}]})).await, Ok(json!("text")));
    copy["run"]["container"]["volumes"] = json!({"shared": "/v"});
    fleet.assert_fails(&copy, "a name in `robot.folders`").await;

    task["run"]["container"]["image"] = json!("localhost/absent:1");
    fleet.assert_fails(&task, "container not run").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman"]
async fn container_of_a_service_is_killed_with_its_lease() {
    let mut engine = Engine::new();
    let address = format!("CONTAINER_HOST={}", engine.serve().await);
    // podman often has this name too.
    fs::remove_file(engine.path("docker"))
        .and_then(|()| std::os::unix::fs::symlink("podman", engine.path("docker")))
        .expect("it is ours");
    let mut fleet = engine.node("container-lease", &[&address]).await;
    // The only node of a site never loses its lease. This one may run no containers.
    fleet.cluster.add_node(&[]).await;
    // Any other container may finish without a lease.
    let mut task = engine.task(STUBBORN);
    task["metadata"] = json!({"fleet": {"onLost": "retry"}});
    fleet.submit(&task, &[]).await;
    until_exists(&engine.path("volume/ticks")).await;
    fleet.node().freeze();
    engine.assert_killed_at_once().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman"]
async fn container_of_a_team_gets_nothing_of_the_node_or_another_team() {
    let engine = Engine::new();
    let cluster = Cluster::new_secured("container-walls", 2);
    let root = cluster.root().to_owned();
    let folder = |name: &str, is_writable: bool, namespaces: &[&str]| {
        fs::create_dir(root.join(name)).unwrap();
        json!({"path": root.join(name), "write": is_writable, "namespaces": namespaces})
    };
    let folders = json!({
        "shop": folder("shop", true, &["shop"]), "hr": folder("hr", true, &["hr"]),
        "office": folder("office", true, &[]), "shared": folder("shared", false, &["*"]),
    });
    let path = format!("PATH={}:/usr/bin:/bin", engine.folder.path().display());
    let config = json!({"robot": {"allow": {"container": true}, "folders": folders}});
    let fleet = Secured::start(cluster, config, &["env", &path]).await;
    let shop = fleet.admin.with_key(&fleet.admin.create_key("shop", &words("--role operator --namespaces shop")).await);
    let mount = async |source: &str, target: &str| {
        let mut task = engine.task("ls /v");
        task["run"]["container"]["volumes"] = json!({source: target});
        let document = json!({"dsl": "1.0.3", "namespace": "shop", "name": "task", "version": "1.0.0"});
        fleet
            .result(&shop.submit(json!({"document": document, "do": [{"task": task}]}).to_string().as_bytes()).await)
            .await
    };

    for (source, target) in [(".", "/v"), ("shop", "/v"), ("shared", "/v:ro"), ("/usr/share", "/v:ro")] {
        assert_eq!(mount(source, target).await.map(drop), Ok(()), "{source}");
    }
    let data = &fleet.node().data_dir;
    std::os::unix::fs::symlink(data, root.join("shop/link")).unwrap();
    let paths = [data.join("admin.json"), data.join("jobs/hr-jobs"), root.join("secrets"), root.join("shop/link")];
    let closed = paths.iter().map(|path| super::path_text(path));
    for source in
        closed.chain(words("hr office .. / /etc /proc /run /var/run/docker.sock").into_iter().map(str::to_owned))
    {
        let result = mount(&source, "/v:ro").await;
        assert!(result.as_ref().is_err_and(|error| error.contains("`robot.folders`")), "{source}: {result:?}");
    }
    assert!(mount("shared", "/v").await.unwrap_err().contains("`write: true`"));

    fleet.admin.until_services().await;
    let service =
        json!({"name": "shop", "services": {"web": {"image": IMAGE, "cap_add": ["NET_ADMIN", "cap_sys_admin"]}}});
    let refused = shop.deploy_with(&service, &[]).await;
    assert!(refused.stderr.contains("`cap_add: cap_sys_admin` reaches beyond the container"), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman"]
async fn container_is_killed_with_its_cancelled_job() {
    let engine = Engine::new();
    let fleet = engine.node("container-cancel", &[]).await;
    let job = fleet.submit(&engine.task(STUBBORN), &[]).await;
    until_exists(&engine.path("volume/ticks")).await;
    cancel(&fleet.cluster.client(), &job).await;
    until_state(&fleet.cluster.client(), &job, "cancelled").await;
    engine.assert_killed_at_once().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman"]
async fn job_waits_until_a_robot_reaches_its_engine() {
    let engine = Engine::new();
    let podman = fs::read(engine.path("podman")).unwrap();
    fs::copy(engine.path("docker"), engine.path("podman")).unwrap();
    let fleet = engine.node("container-late", &[]).await;
    let job = fleet.submit(&engine.task("echo late"), &[]).await;
    until("the reason", START_BOUND, || async {
        let shown = admin(&fleet.cluster, 0).try_run(&["job", "get", &job]).await?;
        if shown.contains("no node that may run containers reaches Docker or podman") { Ok(()) } else { Err(shown) }
    })
    .await;

    fs::write(engine.path("podman"), podman).unwrap();
    assert_eq!(fleet.result(&job).await, Ok(json!("late\n")));
}
