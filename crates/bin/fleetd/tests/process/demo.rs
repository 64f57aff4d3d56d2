//! `fleetd demo`, `dev` and `start --dev` lead to the web UI.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use rustix::process::Signal;

use super::running::Running;

#[test]
fn development_fleet_prints_the_address_of_its_web_ui() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let node = Running::start("start", &root.path().join("data"), &[]);
    for mut fleet in [node, Running::with_arguments(&["dev"], root.path())] {
        let url = fleet.wait_for_url("web UI");
        fleet.wait_for_page(&url, "Run your first job");
        fleet.signal(Signal::TERM);
        assert_eq!(fleet.exit_code(), Some(0));
    }

    let mut left =
        fs::read_dir(root.path()).expect("it exists").map(|entry| entry.expect("it is readable").file_name());
    assert!(!left.any(|name| name.to_string_lossy().starts_with("fleet-dev-")));
}

#[test]
fn demo_prints_the_page_of_its_job_and_ends() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let mut demo = Running::with_arguments(&["demo"], root.path());
    assert!(demo.wait_for_url("web UI").contains("/jobs/"));
    demo.wait_for("No finished task ran twice");
    assert_eq!(demo.exit_code(), Some(0));
}

#[test]
#[ignore = "slow: runs the demo"]
fn opened_demo_shows_its_job_at_a_node_that_survives() {
    let root = tempfile::tempdir().expect("a temporary directory");
    for name in ["xdg-open", "open"] {
        let opener = root.path().join(name);
        fs::write(&opener, "#!/bin/sh\nprintf %s \"$1\" >\"$TMPDIR/opened\"\n").expect("it can be written");
        fs::set_permissions(&opener, Permissions::from_mode(0o755)).expect("the file is ours");
    }
    let mut demo = Running::with_arguments(&["demo", "--open"], root.path());
    let line = demo.wait_for("Killed node");
    let victim = line.split("Killed node ").nth(1).and_then(|rest| rest.split(',').next()).expect("it has a name");
    demo.wait_for("Ctrl-C stops them");
    let url = fs::read_to_string(root.path().join("opened")).expect("the browser was started");
    demo.wait_for_page(&url, &format!("earlier on <bdi>{victim}"));
    demo.signal(Signal::INT);
    assert_eq!(demo.exit_code(), Some(0));
}
