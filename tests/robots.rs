//! Jobs that use tool servers, and imported files, on real nodes with real browsers.

mod containers;
mod dovecot;
mod examples;
mod folders;
mod imports;
mod job_user;
mod loopback;
mod mail_trigger;
mod masking;
mod own_files;
mod recorder;
mod sandbox;
mod scanned_invoice;
mod secured;
mod servers;
mod sessions;
mod site;

use std::path::Path;

use serde_json::{Value, json};

use crate::harness::node::binary;

/// A workflow with these settings in `metadata.fleet`.
fn workflow(settings: &Value, tasks: &Value) -> Vec<u8> {
    let document = json!({"dsl": "1.0.3", "namespace": "test", "name": "robot", "version": "1.0.0", "metadata": {"fleet": settings}});
    json!({"document": document, "do": tasks}).to_string().into_bytes()
}

/// Fails unless `fleet-tools` has `server` on this machine.
fn require_server(server: &str) {
    let program = binary("fleetd").with_file_name("fleet-tools");
    let output = std::process::Command::new(program).args(["list", "-o", "json"]).output();
    let output = output.expect("`fleet-tools` is next to `fleetd`");
    let listed: Value = serde_json::from_slice(&output.stdout).expect("the list is JSON");
    let servers = listed["servers"].as_array().expect("it has servers");
    let found = servers.iter().find(|found| found["name"] == server).expect("the server exists");
    assert_eq!(found["available"], true, "{}", found["reason"]);
}

fn path_text(path: &Path) -> String {
    path.display().to_string()
}
