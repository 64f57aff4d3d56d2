//! Containers keep their data. Each start of one adds a line to a file in each volume, and prints how many the files have.

use std::fs;
use std::path::PathBuf;

use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::services_client::ServicesClient;
use serde_json::{Value, json};

use super::Site;
use super::machine::Machine;
use crate::harness::engine::Engine;
use crate::harness::node::binary;
use crate::harness::services::{SERVICE_BOUND, process};
use crate::harness::tool::words;
use crate::harness::wait::until;

/// An image with `VOLUME /image`.
const WITH_VOLUME: &str = "localhost/database:1";
const PROGRAM: &str = "trap 'exit 0' TERM; for v in named file image; do echo >>/$$v/starts; n=\"$$n $$(wc -l </$$v/starts)\"; done; \
    echo \"starts:$$n.\"; while :; do sleep 0.1; done";

async fn start(name: &str, program: PathBuf) -> Machine {
    let machine = Machine::start(name, program).await;
    machine.build(WITH_VOLUME, "VOLUME /image");
    machine
}

/// The file with the service `db`.
fn compose_file(release: u32, update: &Value) -> Value {
    let db = json!({
        "image": WITH_VOLUME,
        "command": ["sh", "-c", PROGRAM],
        "environment": { "RELEASE": release },
        "volumes": ["data:/named", "/file"],
        "deploy": { "update_config": update },
    });
    json!({ "services": { "db": db }, "volumes": { "data": {} } })
}

impl Machine {
    async fn deploy(&self, release: u32, update: &Value) {
        let output = self.admin.deploy_with(&compose_file(release, update), &[]).await;
        assert_eq!(output.code, Some(0), "{output:#?}");
    }

    /// Waits until a replica has found these numbers of starts in its named volume, and in its two anonymous ones.
    async fn until_starts(&self, named: u32, anonymous: u32) {
        let line = format!("starts: {named} {anonymous} {anonymous}.");
        until(&line, SERVICE_BOUND, || async {
            let lines = self.admin.try_run(&words("service logs db")).await?;
            if lines.contains(&line) { Ok(()) } else { Err(lines) }
        })
        .await;
    }

    async fn until_detail(&self, detail: &str) {
        self.admin.until_service("db", detail, |service| service["replicas"].to_string().contains(detail)).await;
    }

    fn crash_replica(&self) {
        self.engine.podman(&["kill", self.engine.podman(&["ps", "--quiet"]).trim()]);
    }

    fn shut_down(&mut self) {
        self.cluster.nodes[0].kill();
        let mut command = std::process::Command::new(binary("fleetd"));
        let stopped = command.arg("stop-services").arg("--data-dir").arg(&self.cluster.nodes[0].data_dir).output();
        assert!(stopped.as_ref().is_ok_and(|output| output.status.success()), "{stopped:?}");
    }

    fn volumes(&self) -> Vec<String> {
        self.engine.podman(&["volume", "ls", "--quiet"]).lines().map(str::to_owned).collect()
    }
}

fn quickly() -> Value {
    json!({ "monitor": "0s" })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: needs root and podman"]
async fn data_survives_a_crash_an_update_and_a_late_engine() {
    let mut machine = start("volumes", binary("fleetd")).await;
    machine.deploy(1, &quickly()).await;
    machine.until_starts(1, 1).await;
    machine.crash_replica();
    machine.until_starts(2, 2).await;
    // A further replica has anonymous volumes of its own, which no successor of the first one may get.
    machine.admin.must(&words("service scale db=2")).await;
    machine.until_starts(3, 1).await;
    machine.admin.must(&words("service scale db=1")).await;
    machine.deploy(2, &quickly()).await;
    machine.until_starts(4, 3).await;

    // After the restart of the machine, another engine works before the one with the volumes.
    machine.shut_down();
    let other = Engine::new();
    let podman = fs::read(machine.engine.path("podman")).unwrap();
    fs::copy(machine.engine.path("docker"), machine.engine.path("podman")).unwrap();
    fs::write(machine.engine.path("docker"), format!("#!/bin/sh\nexec {} \"$@\"\n", other.path("podman").display()))
        .unwrap();
    machine.cluster.start_node(0);
    machine.until_detail("waiting for podman, which has its volumes").await;
    fs::write(machine.engine.path("podman"), podman).unwrap();
    machine.until_starts(5, 4).await;
    assert_eq!(other.podman(&["volume", "ls", "--quiet"]), "");
    fs::remove_file(machine.engine.path("docker")).unwrap();

    machine.shut_down();
    let named = machine.volumes().into_iter().find(|name| name.starts_with("fleet-default-data")).unwrap();
    machine.engine.podman(&["volume", "rm", &named]);
    machine.cluster.start_node(0);
    machine.until_detail("the volume `data` had data, and is missing").await;
    assert!(!machine.volumes().contains(&named));
    machine.admin.must(&words("service remove db --yes --forget-volumes")).await;
    machine.deploy(3, &quickly()).await;
    machine.until_starts(1, 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: replaces containers; needs root and podman"]
async fn anonymous_volumes_end_with_a_replica_that_starts_first() {
    let machine = start("volumes-temporary", binary("fleetd")).await;
    let update = json!({ "monitor": "0s", "order": "start-first" });
    machine.deploy(1, &update).await;
    machine.until_starts(1, 1).await;
    machine.crash_replica();
    machine.until_starts(2, 2).await;
    machine.deploy(2, &update).await;
    machine.until_starts(3, 1).await;

    until("the volumes of the first replica to be deleted", SERVICE_BOUND, || async {
        let volumes = machine.volumes();
        if volumes.len() == 3 { Ok(()) } else { Err(volumes.join(" ")) }
    })
    .await;
}

/// A machine whose host of release 0.4.0 has started `db` once. Its node is stopped, and has the current program.
async fn upgraded_from_0_4(name: &str) -> Machine {
    let program = std::env::var_os("FLEET_BELOW_FLOOR_FLEETD").expect("it names the fleetd of release 0.4.0");
    let mut machine = Machine::start_node(name, program.into()).await;
    machine.build(WITH_VOLUME, "VOLUME /image");

    let client = machine.cluster.client();
    let content = format!("{:#}", compose_file(1, &quickly())).into_bytes();
    let file = Some(v1::ServiceFile { name: "compose.yaml".to_owned(), content });
    let request = v1::DeployServicesRequest { file, request_id: "first".to_owned(), ..Default::default() };
    until("the site to accept services", SERVICE_BOUND, || async {
        client.call(ServicesClient::deploy_services, request.clone()).await.map_err(|error| error.to_string())
    })
    .await;
    until("the deployment to end", SERVICE_BOUND, || async {
        let listed = client.call(ServicesClient::list_services, v1::ListServicesRequest::default()).await;
        let db = listed.map_err(|error| error.to_string())?.services.remove(0);
        if db.healthy == 1 && db.rollout.is_empty() { Ok(()) } else { Err(format!("{db:?}")) }
    })
    .await;

    machine.cluster.nodes[0].kill();
    machine.cluster.nodes[0].program = binary("fleetd");
    machine
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman, and FLEET_BELOW_FLOOR_FLEETD"]
async fn anonymous_volumes_of_0_4_survive_the_upgrade() {
    let mut machine = upgraded_from_0_4("volumes-upgrade").await;

    machine.cluster.start_node(0);
    machine.until_starts(2, 2).await;
    assert_eq!(machine.engine.podman(&["ps", "--all", "--quiet"]).lines().count(), 1, "the holder is gone");

    machine.crash_replica();
    machine.until_starts(3, 3).await;
    machine.deploy(2, &quickly()).await;
    machine.until_starts(4, 4).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman, and FLEET_BELOW_FLOOR_FLEETD"]
async fn host_of_0_4_runs_until_its_volumes_are_adopted() {
    let mut machine = upgraded_from_0_4("volumes-refused").await;
    let running = machine.engine.podman(&["ps", "--quiet"]);
    let podman = fs::read_to_string(machine.engine.path("podman")).unwrap();
    let refusal = "\n[ \"$1\" != create ] || { echo the disk is full >&2; exit 1; }\n";
    fs::write(machine.engine.path("podman"), podman.replacen('\n', refusal, 1)).unwrap();

    machine.cluster.start_node(0);
    for command in ["status", "doctor", "service get db"] {
        until(&format!("the reason in `{command}`"), SERVICE_BOUND, || async {
            let output = machine.admin.run(&words(&format!("{command} -o json"))).await;
            if output.stdout.contains("the disk is full") { Ok(()) } else { Err(format!("{output:#?}")) }
        })
        .await;
    }
    let refused = machine.admin.deploy_with(&compose_file(2, &quickly()), &[]).await;
    assert!(refused.stderr.contains("still runs its services with release 0.4"), "{refused:#?}");

    // The site gives the replica up, so its volumes must reach a successor.
    machine.admin.must(&words("service scale db=0 --detach")).await;
    machine.until_detail("stopping").await;
    assert_eq!(machine.engine.podman(&["ps", "--quiet"]), running);

    fs::write(machine.engine.path("podman"), podman).unwrap();
    machine.admin.must(&words("service scale db=1")).await;
    machine.until_starts(2, 2).await;
    assert!(!machine.admin.must(&words("status")).await.contains("release 0.4"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and podman"]
async fn volume_gets_its_driver_and_keeps_it() {
    let machine = start("volume-drivers", binary("fleetd")).await;
    let deploy = async |source: &str, volume: Value| {
        let db = json!({
            "image": WITH_VOLUME,
            "command": "sleep 600",
            "stop_signal": "SIGKILL",
            "volumes": [format!("{source}:/named")],
            "deploy": { "update_config": quickly() },
        });
        machine.admin.deploy_with(&json!({ "services": { "db": db }, "volumes": { source: volume } }), &[]).await
    };
    let share =
        json!({ "driver_opts": { "type": "nfs", "o": "addr=127.0.0.1,port=1,retry=0,soft", "device": ":/data" } });

    assert_eq!(deploy("data", json!({})).await.code, Some(0));
    let running = machine.engine.podman(&["ps", "--quiet"]);
    let changed = deploy("data", share.clone()).await;
    assert_eq!(machine.engine.podman(&["ps", "--quiet"]), running, "the replica that works never stops");
    assert!(changed.code == Some(1) && changed.stderr.contains("created with another `driver`"), "{changed:#?}");

    // Nothing serves that share, so the replica must not start on a folder of the node instead.
    assert_eq!(deploy("share", share).await.code, Some(1));
    let name = machine.volumes().into_iter().find(|name| name.starts_with("fleet-default-share")).unwrap();
    let options =
        machine.engine.podman(&["volume", "inspect", "--format", "{{.Options.type}} {{.Options.device}}", &name]);
    assert_eq!(options, "nfs :/data\n");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn global_process_does_not_begin_without_its_folder() {
    let site = Site::start("global-volume", 1).await;
    let agent = json!({ "command": "exec sleep 600", "volumes": ["data:data"], "deploy": { "mode": "global", "update_config": quickly() } });
    let file = json!({ "services": { "agent": agent }, "volumes": { "data": {} } });
    site.admin.deploy_with(&file, &words("-o json")).await.json(0);

    fs::remove_dir(site.cluster.nodes[0].data_dir.join("services/volumes/default/data")).unwrap();
    site.admin.must(&words("service restart agent --detach")).await;
    let waits =
        |service: &Value| service["replicas"].to_string().contains("the volume `data` had data, and is missing");
    site.admin.until_service("agent", "waiting", waits).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_writer_behind_a_link_gets_a_warning() {
    let site = Site::start("linked-writer", 1).await;
    let root = tempfile::tempdir_in(site.cluster.shared()).unwrap();
    fs::create_dir(root.path().join("real")).unwrap();
    std::os::unix::fs::symlink("real", root.path().join("link")).unwrap();
    let writer =
        |folder: &str| process("one", &json!({ "volumes": [format!("{}/{folder}:data", root.path().display())] }));

    for (folder, has_warning) in [("real", false), ("link", true)] {
        let file = json!({ "services": { "db": writer("real"), "copy": writer(folder) } });
        let output = site.admin.deploy_with(&file, &[]).await;

        assert_eq!(output.code, Some(0), "{output:#?}");
        assert_eq!(output.stderr.contains("default/db can also write"), has_warning, "{output:#?}");
    }
}
