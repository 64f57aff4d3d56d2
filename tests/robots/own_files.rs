//! The files of a node are no data for its jobs.

use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};

use super::path_text;
use super::secured::Secured;
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::wait::until;

async fn start(name: &str, sandbox: &str) -> Secured {
    let allow = json!({"shell": true, "script": ["python"], "container": true, "tools": ["files"]});
    let cluster = Cluster::new_secured(name, 2);
    // The programs in this `PATH` do nothing, so no case reaches an engine of the machine.
    for program in ["docker", "python3"].map(|name| cluster.root().join(name)) {
        std::fs::write(&program, "#!/bin/sh\n").expect("the directory is writable");
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).expect("it is ours");
    }

    let path = format!("PATH={}", path_text(cluster.root()));
    let robot =
        json!({"allow": allow, "sandbox": sandbox, "folders": {"schemas": {"path": cluster.root().join("schemas")}}});
    Secured::start(cluster, json!({"robot": robot}), &["env", &path]).await
}

fn with_schema(address: &str) -> Value {
    json!({"input": {"schema": {"resource": {"endpoint": address}}}, "set": {"read": true}})
}

/// Asserts that each way to name a file refuses those of the node, with this `reason`.
async fn assert_refused(fleet: &Secured, reason: &str) {
    let (data, link) = (&fleet.node().data_dir, fleet.cluster.root().join("link"));
    std::os::unix::fs::symlink(data, &link).expect("the directory is writable");
    let port = fleet.node().http_port;
    for path in
        [path_text(&data.join("admin.json")), path_text(&link.join("admin.json")), fleet.write("secrets/db", "{}")]
    {
        let (address, file) = (format!("file://{path}"), json!({"endpoint": format!("file://{path}")}));
        let service = json!({"name": "s.S", "host": "127.0.0.1", "port": port});
        for task in [
            with_schema(&address),
            json!({"call": "approval", "with": {"title": "Form", "form": {"resource": file}}}),
            json!({"call": address}),
            json!({"call": "grpc", "with": {"proto": file, "service": service, "method": "m"}}),
            json!({"run": {"script": {"language": "python", "source": file}}}),
            json!({"call": "files.read", "with": {"path": path}}),
            json!({"run": {"container": {"image": "any", "volumes": {&path: "/v"}}}}),
        ] {
            fleet.assert_fails(&task, reason).await;
        }
    }
    let above = json!({"run": {"container": {"image": "any", "volumes": {path_text(fleet.cluster.root()): "/v"}}}});
    fleet.assert_fails(&above, reason).await;
    fleet.assert_fails(&json!({"call": "files.list", "with": {"path": data}}), reason).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn addresses_tools_and_volumes_refuse_files_of_the_node() {
    assert_refused(&start("own-files", "on").await, "`robot.folders`").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn they_also_refuse_them_without_the_sandbox() {
    let fleet = start("own-files-open", "off").await;
    assert_refused(&fleet, "jobs may not use the").await;

    let own = json!({"call": "files.write", "with": {"path": "own.txt", "content": "1"}});
    let read = json!({"call": "files.read", "with": {"path": "own.txt"}});
    fleet.run(&json!({"do": [{"write": own}, {"read": read}]})).await.expect("the job's folder is its own");
    let data = &fleet.node().data_dir;
    let write = json!({"call": "files.write", "with": {"path": data.join("work/schema.json"), "content": "{}"}});
    let written = fleet.run(&write).await.expect("the folder `work` belongs to jobs");
    let address = format!("file://{}", written["path"].as_str().expect("a path"));
    assert_eq!(fleet.run(&with_schema(&address)).await, Ok(json!({"read": true})));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn policy_sees_file_addresses() {
    let fleet = start("file-policy", "on").await;
    fleet.admin.until_accepted(&["policy", "set", "*", "--capability", "file", "--deny"]).await;
    let address = format!("file://{}", fleet.write("schemas/schema.json", "{}"));
    let mut jobs = Vec::new();
    for address in [address.clone(), address.replace("file:", "FILE:"), format!("${{ \"{address}\" }}")] {
        let job = fleet.submit(&with_schema(&address), &[]).await;
        until("the policy to hold the job", START_BOUND, || async {
            let shown = fleet.admin.try_run(&["job", "get", &job, "-o", "json"]).await?;
            if shown.contains("a policy forbids its start") { Ok(()) } else { Err(shown) }
        })
        .await;
        jobs.push(job);
    }
    assert_eq!(fleet.run(&json!({"set": {"a": 1}})).await, Ok(json!({"a": 1})));
    fleet.admin.must(&["policy", "set", "test", "--capability", "file", "--allow"]).await;
    for job in jobs {
        assert_eq!(fleet.result(&job).await, Ok(json!({"read": true})));
    }
}
