//! Only published ports are open, also after an upgrade.

use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::PathBuf;
use std::time::Duration;

use serde_json::{Value, json};

use super::lan::Lan;
use crate::harness::engine::{Engine, IMAGE};
use crate::harness::node::binary;
use crate::harness::services::{Load, SERVICE_BOUND, fetch, is_settled, web};
use crate::harness::tool::{Operator, words};
use crate::harness::wait::until;

/// The ports for nodes and for HTTP, the published one, and that of the gateway.
const EXPECTED: [u16; 4] = [7000, 8000, 8080, 17_000];

/// Two nodes of `program` with the same image. The second one runs all replicas.
async fn start(name: &str, program: PathBuf) -> (Lan, Operator) {
    let mut lan = Lan::new(name, 3);
    lan.engines = vec![Engine::with_network("bridge"), Engine::with_network("bridge")];
    let admin = lan.start(2, program, "robot: {allow: {shell: true, container: true}}").await;

    let server = |more: Value| {
        let mut service = json!({
            "image": IMAGE,
            "command": ["sh", "-c", "/bin/busybox mkdir /wait; echo hello >/wait/20; exec httpd -f -p 80"],
            "stop_signal": "SIGKILL",
            "deploy": { "update_config": { "monitor": "0s" }, "placement": { "constraints": ["node.hostname == node-2"] } },
        });
        service.as_object_mut().expect("it is one").extend(more.as_object().cloned().expect("it is one"));
        service
    };
    let services = json!({
        "web": server(json!({ "ports": ["8080:80"], "x-fleet": { "protocol": "http" } })),
        "admin": server(json!({ "ports": ["127.0.0.1:8081:80"] })),
        "db": server(json!({ "expose": [80] })),
    });
    admin.deploy_with(&json!({ "services": services }), &words("-o json")).await.json(0);
    (lan, admin)
}

/// The open ports of `address`, below those that the kernel gives to outgoing connections.
fn scan(address: IpAddr) -> Vec<u16> {
    let is_open =
        |port: &u16| TcpStream::connect_timeout(&SocketAddr::new(address, *port), Duration::from_secs(5)).is_ok();
    (1..32_768).filter(is_open).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman"]
async fn scan_finds_only_own_and_published_ports() {
    let (mut lan, admin) = start("private", binary("fleetd")).await;
    let on_second = json!({ "ports": null, "expose": [80], "deploy": { "placement": { "constraints": ["node.hostname == node-2"] } } });
    admin.deploy("process", &web("one", 0, 1, &on_second)).await;
    assert_eq!(scan(lan.address(1)), EXPECTED);

    // A neighbor routes the addresses for containers to the node. A container reaches them.
    let container = lan.engines[1].podman(&["ps", "--quiet", "--filter=label=fleet.service=default/web"]);
    let inside = |line: &str| lan.engines[1].podman(&["exec", container.trim(), "sh", "-c", line]);
    assert_eq!(inside("/bin/busybox wget -qO- http://default_db/wait/20"), "hello\n");
    let hosts = inside("cat /etc/hosts");
    let db = hosts.lines().find(|line| line.contains(" db ")).and_then(|line| line.split(' ').next()).unwrap();
    assert!(
        lan.command(2, "ip").args(["route", "add", db, "via", &lan.address(1).to_string()]).status().unwrap().success()
    );
    let attempt = lan
        .command(2, "curl")
        .args(["-sv", "--noproxy", "*", "-m", "20", &format!("http://{db}/wait/20")])
        .output()
        .unwrap();
    assert!(String::from_utf8_lossy(&attempt.stderr).contains("reset"), "{attempt:?}");

    let mut open = web("one", 0, 1, &on_second);
    open["environment"]["LISTEN"] = json!("0.0.0.0");
    let output = admin.deploy_with(&json!({ "services": { "process": open } }), &[]).await;
    assert!(output.stderr.contains("open to the network; let the process listen on `$FLEET_LISTEN`"), "{output:#?}");

    lan.cluster.nodes.iter_mut().for_each(|node| node.kill());
    assert_eq!(fetch(lan.addresses(8080)[0], "/wait/20").await.unwrap(), "hello\n");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman, and FLEET_EARLIER_FLEETD"]
async fn upgrade_loses_no_request_and_opens_no_port() {
    let earlier = std::env::var_os("FLEET_EARLIER_FLEETD").expect("it names the fleetd of the previous release");
    let (mut lan, admin) = start("private-upgrade", earlier.into()).await;

    // Each restart gives a host of the previous release new replicas, first beside a node of that release.
    let load = Load::start(&lan.addresses(8080));
    for index in [0, 1] {
        lan.cluster.nodes[index].kill();
        lan.cluster.nodes[index].program = binary("fleetd");
        lan.cluster.start_node(index);
        lan.cluster.wait_until_serving(index).await;

        admin.until_service("web", "settled", is_settled).await;
        admin.must(&words("service restart web")).await;
        assert_eq!(scan(lan.address(1)), EXPECTED);
    }
    assert_eq!(load.stop().await.1, [""; 0]);

    // The earlier host of the first node reaches the replicas of a new one.
    admin.until_accepted(&words("node restart node-2 --services")).await;
    until("the replica", SERVICE_BOUND, || fetch(lan.addresses(8080)[0], "/wait/20")).await;
    assert_eq!(scan(lan.address(1)), EXPECTED);
}
