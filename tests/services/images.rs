//! What the image of a container decides.

use serde_json::json;

use super::machine::Machine;
use crate::harness::engine::IMAGE;
use crate::harness::node::binary;
use crate::harness::services::SERVICE_BOUND;
use crate::harness::tool::{text, words};
use crate::harness::wait::until;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman"]
async fn version_whose_image_fails_its_own_check_is_rolled_back() {
    let machine = Machine::start("image-check", binary("fleetd")).await;
    machine.build("localhost/shop:1", "HEALTHCHECK --interval=1h CMD test -n \"$WORKS\"");
    let deploy = async |works: &str, check| {
        let shop = json!({
            "image": "localhost/shop:1",
            "command": ["sleep", "600"],
            "environment": { "WORKS": works },
            "healthcheck": check,
            "stop_signal": "SIGKILL",
            "deploy": { "update_config": { "monitor": "0s" } },
        });
        machine.admin.deploy_with(&json!({ "services": { "shop": shop } }), &words("-o json")).await
    };

    deploy("yes", json!(null)).await.json(0);
    let failed = deploy("", json!({ "interval": "1s", "retries": 2 })).await.json(1);
    assert_eq!(failed["services"][0]["status"], "rolled_back", "{failed}");
    deploy("", json!({ "disable": true })).await.json(0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman"]
async fn version_keeps_its_image_until_a_deployment_finds_another() {
    let machine = Machine::start("image-moved", binary("fleetd")).await;
    let site = json!({
        "image": "localhost/site:stable",
        "command": ["sh", "-c", "echo $$FLEET_VERSION has $$BUILD; sleep 600"],
        "stop_signal": "SIGKILL",
        "deploy": { "update_config": { "monitor": "0s" } },
    });
    let file = json!({ "services": { "site": site } });
    let change =
        async || text(&machine.admin.deploy_with(&file, &words("-o json")).await.json(0)["services"][0]["change"]);

    machine.build("localhost/site:stable", "ENV BUILD=old");
    assert_eq!([change().await, change().await], ["create", "unchanged"]);
    machine.build("localhost/site:stable", "ENV BUILD=new");
    machine.admin.must(&words("service restart site")).await;
    assert_eq!([change().await, change().await], ["update", "unchanged"]);

    let lines = machine.admin.must(&words("service logs site")).await;
    assert!(["1 has old", "2 has old", "3 has new"].iter().all(|line| lines.contains(line)), "{lines}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: needs root and podman"]
async fn check_that_times_out_is_ended() {
    let machine = Machine::start("hanging-check", binary("fleetd")).await;
    machine.build("localhost/full:1", "RUN [\"/bin/busybox\", \"--install\", \"-s\", \"/bin\"]");
    let test = "[ ! -e /slow ] || { echo >>/begun; exec sleep 777; }";
    let web = json!({
        "image": "localhost/full:1",
        "command": ["sleep", "600"],
        "healthcheck": { "test": test, "interval": "100ms", "timeout": "2s", "retries": 1000 },
        "stop_signal": "SIGKILL",
        "deploy": { "update_config": { "monitor": "0s" } },
    });
    machine.admin.deploy("web", &web).await;

    let container = machine.engine.podman(&["ps", "--quiet"]);
    let run = |line: &str| machine.engine.podman(&["exec", container.trim(), "sh", "-c", line]);
    run("touch /begun /slow");
    until("three checks", SERVICE_BOUND, || async {
        (run("cat /begun").len() >= 3).then_some(()).ok_or_else(String::new)
    })
    .await;
    let processes = run("ps -o args");
    assert!(processes.matches("sleep 777").count() <= 1, "{processes}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman"]
async fn unpublished_udp_listener_gets_a_warning() {
    let machine = Machine::start("udp-listener", binary("fleetd")).await;
    // This is the only UDP server in Debian's BusyBox. The container has no network.
    let server = json!({
        "image": IMAGE,
        "command": ["sh", "-c", "echo interface lo >/settings; exec /bin/busybox udhcpd -f /settings"],
        "cap_add": ["NET_RAW"],
        "stop_signal": "SIGKILL",
        "deploy": { "update_config": { "monitor": "0s" } },
    });
    machine.admin.deploy("server", &server).await;

    machine
        .admin
        .until_service("server", "warned about", |service| service["warnings"].to_string().contains("UDP port 67,"))
        .await;
}
