//! The files in `deploy`: packages on a copy of this machine, the start of containers, and the Helm chart.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::node::binary;
use crate::harness::wait::until;
use crate::operator::needs::{folder_with, require};

const VERSION: &str = env!("CARGO_PKG_VERSION");
const STOP_BOUND: Duration = Duration::from_secs(30);

fn source(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

fn output_of(command: &mut Command) -> String {
    let output = command.output().expect("the program can be started");
    let [printed, complained] =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    assert!(output.status.success(), "{command:?}: {}\n{printed}\n{complained}", output.status);
    printed
}

/// Builds a package of this build's programs, without compression, and runs `packages/machine.sh` with it.
fn check_package(format: &str, builder: &str) {
    require(builder);
    // Only root can install packages on a copy of this machine.
    output_of(Command::new("unshare").args(["--mount", "--net", "true"]));
    let folder = Cluster::new(format, 1);
    let [programs, machine] = ["programs", "machine"].map(|name| folder.root().join(name));
    for created in [&programs, &machine] {
        std::fs::create_dir(created).expect("the folder is writable");
    }
    for name in ["fleetd", "fleetctl", "fleet-tools"] {
        output_of(Command::new("strip").arg("-o").arg(programs.join(name)).arg(binary(name)));
    }
    std::fs::write(folder.root().join(".rpmmacros"), "%_binary_payload w.ufdio\n").expect("the folder is writable");
    let mut build = Command::new(source("deploy/package"));
    build.env("HOME", folder.root()).env("DPKG_DEB_COMPRESSOR_TYPE", "none");
    let package = output_of(build.arg("--programs").arg(&programs).arg("--out").arg(folder.root()).arg(format));

    let mut install = Command::new("timeout");
    install.args(["--signal=KILL", "300", "unshare", "--mount", "--net", "--pid", "--kill-child", "bash"]);
    install.arg(source("tests/operations/packages/machine.sh")).arg(machine).arg(package.trim());
    let printed = output_of(install.arg(source("docs/examples/hello.yaml")));
    assert_eq!(printed.matches("Hello").count(), 2, "one job before the upgrade, one after it: {printed}");
}

#[test]
#[ignore = "slow: builds a package; needs root and dpkg-deb"]
fn deb_installs_a_node_and_keeps_its_data() {
    check_package("deb", "dpkg-deb");
}

#[test]
#[ignore = "slow: builds a package; needs root and rpmbuild"]
fn rpm_installs_a_node_and_keeps_its_data() {
    check_package("rpm", "rpmbuild");
}

#[test]
#[ignore = "needs python3"]
fn work_for_the_profile_has_the_right_results() {
    require("python3");
    let mut train = Command::new("python3");
    train.arg("-B").arg(source("deploy/packages/train.py")).arg(binary("fleetd"));
    output_of(train.args(["--rounds", "1", "--nodes", "1"]));
}

/// Starts a node as its container would. The script drops `fleetd start` from the arguments of the harness.
fn start_container(cluster: &mut Cluster, index: usize) {
    let programs = binary("fleetd").with_file_name("");
    let seeds: Vec<String> = cluster.nodes.iter().map(|node| node.seed()).collect();
    let token = cluster.root().join("token");
    let node = &mut cluster.nodes[index];
    node.machine.launcher = vec![
        "env".to_owned(),
        format!("PATH={}:/usr/bin:/bin", programs.display()),
        format!("FLEET_NAME={}", node.name),
        format!("FLEET_DATA_DIR={}", node.data_dir.display()),
        format!("FLEET_SEEDS={}", seeds.join(",")),
        format!("FLEET_TOKEN_FILE={}", token.display()),
        "FLEET_FOUNDER=node-1".to_owned(),
        "sh".to_owned(),
        "-c".to_owned(),
        r#"shift 2; exec "$0" "$@""#.to_owned(),
        source("deploy/container/fleet-node").display().to_string(),
    ];
    node.start("start", &[]);
}

#[tokio::test]
async fn containers_found_one_fleet_in_any_order() {
    let mut cluster = Cluster::new_secured("containers", 1);
    let [first, second] = [cluster.prepare_node(None), cluster.prepare_node(None)];
    start_container(&mut cluster, second);
    let waiting = &cluster.nodes[second];
    waiting.until_logged("Waiting for a join token", START_BOUND).await;
    let is_ready = |address: String| {
        Command::new(binary("fleetd")).args(["ready", "--http", &address]).output().expect("it runs").status.code()
    };
    assert_eq!(is_ready(waiting.http_address().to_string()), Some(1));

    start_container(&mut cluster, first);
    cluster.wait_until_serving(first).await;
    // The founder resumes without a token, although it now has seeds.
    assert_eq!(cluster.nodes[first].terminate(STOP_BOUND).await, Some(0));
    start_container(&mut cluster, first);
    let [written, token] = ["new", "token"].map(|name| cluster.root().join(name));
    std::fs::write(&written, cluster.token(1).await + "\n").expect("the folder is writable");
    std::fs::rename(written, token).expect("the folder is writable");
    cluster.wait_until_serving(second).await;
    until("the second node to be ready", START_BOUND, || async {
        let code = is_ready(cluster.nodes[second].http_address().to_string());
        (code == Some(0)).then_some(()).ok_or_else(|| format!("{code:?}"))
    })
    .await;

    cluster.nodes[first].kill();
    cluster.wipe(first);
    start_container(&mut cluster, first);
    let wiped = &cluster.nodes[first];
    wiped.until_logged("join", START_BOUND).await;
    assert!(!wiped.data_dir.join("identity.json").exists(), "it founded a second fleet: {}", wiped.log());
}

#[test]
#[ignore = "needs helm"]
fn chart_is_valid_and_names_this_version() {
    let read = |path| std::fs::read_to_string(source(path)).expect("the file exists");
    assert!(read("deploy/container/compose.yaml").contains(&format!("fleet:{VERSION}")));
    let servers = folder_with("helm", "FLEET_SERVERS_DIR");
    let helm = |verb: &[&str]| {
        output_of(
            Command::new(servers.join("helm"))
                .args(verb)
                .arg(source("deploy/helm/fleet"))
                .args(["--namespace=shop", "--set=nodes=2,config.robot.slots=3,seccompProfile.type=RuntimeDefault"]),
        )
    };
    helm(&["lint", "--strict"]);
    let objects = helm(&["template", "robots"]);
    let seeds = "robots-0.robots-nodes.shop.svc:7000,robots-1.robots-nodes.shop.svc:7000\"";
    for expected in [&format!("image: \"fleet:{VERSION}\""), seeds, "value: \"robots-0\"", r#""robot:\n  slots: 3""#] {
        assert!(objects.contains(expected), "{expected} in {objects}");
    }
    for expected in ["runAsUser: 7000", "type: RuntimeDefault"] {
        assert!(objects.contains(expected), "{expected} in {objects}");
    }
    assert!(!objects.contains("serviceAccount"), "the pods can use the API of Kubernetes: {objects}");
}
