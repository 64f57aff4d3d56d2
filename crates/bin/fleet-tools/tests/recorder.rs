//! The command `record`, with real input on a virtual display. PyYAML reads the result, and the tools replay it.

mod fields;
mod pages;
mod user;

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::client::{Client, Outcome, program};
use user::User;

const FLEET_TOOLS: &str = env!("CARGO_BIN_EXE_fleet-tools");

fn start(pages: &[(&str, &str)]) -> User {
    let mut user = User::new(pages);
    user.record(Path::new(FLEET_TOOLS), pages[0].0);
    user
}

fn interrupt(_: &User, process: u32) {
    assert!(Command::new("sh").args(["-c", &format!("kill -INT {process}")]).status().expect("it runs").success());
}

/// The tool and the arguments of each task.
fn calls(user: &User) -> Vec<(String, Value)> {
    let script = "import json, yaml; print(json.dumps(yaml.safe_load(open('recording.yaml', 'rb'))))";
    let output = user.command(Path::new("/usr/bin/python3")).args(["-c", script]).output().expect("it runs");
    let workflow: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let tasks = workflow["do"].as_array().expect("it has tasks").iter();
    let tasks = tasks.flat_map(|task| task.as_object().expect("it has a name").values());
    let call = |task: &Value| {
        let tool = task["call"].as_str().expect("it is a call").replace("browser.", "");
        (tool, task.get("with").cloned().unwrap_or(json!({})))
    };
    tasks.map(call).collect()
}

/// Runs the recorded calls in a browser without a window. None may fail or have a doubt about its element.
fn replay(user: &User, secrets: &[(&str, &str)]) -> Vec<Outcome> {
    let mut browser = Client::start_with("browser", &mut user.command(Path::new(FLEET_TOOLS)));
    let run = |(tool, mut arguments): (String, Value)| {
        for (name, value) in secrets {
            let reference = format!("${{ $secrets[\"recording-{name}\"] }}");
            let own = arguments.as_object_mut().expect("it is an object").values_mut();
            own.filter(|own| **own == reference).for_each(|own| *own = json!(value));
        }
        let outcome = browser.outcome(&tool, arguments.clone());
        let is_sure = !outcome.value["warnings"].to_string().contains("match");
        assert!(
            outcome.error.is_empty() && is_sure,
            "{tool} {arguments}: {} {}\n{}",
            outcome.message,
            outcome.value,
            user.read("recording.yaml")
        );
        outcome
    };
    calls(user).into_iter().map(run).collect()
}

#[test]
fn recorder_refuses_before_it_opens_a_browser() {
    let folder = tempfile::tempdir().expect("it is created");
    std::fs::write(folder.path().join("old.yaml"), "kept").expect("it is written");
    let cases: [(&[&str], _, _); 4] = [
        (&["localhost", "-o", "old.yaml"], 2, "`old.yaml` already exists"),
        (&["localhost", "-o", "missing/new.yaml"], 1, "cannot write `missing/new.yaml`"),
        (&["file:///page.html"], 2, "local files are not allowed"),
        (&["localhost"], 1, "there is no display"),
    ];
    for (arguments, code, part) in cases {
        let mut command = program();
        command.current_dir(folder.path()).env_remove("DISPLAY").env_remove("WAYLAND_DISPLAY");
        let output = command.arg("record").args(arguments).output().expect("it runs");
        assert!(
            output.status.code() == Some(code) && String::from_utf8_lossy(&output.stderr).contains(part),
            "{output:?}"
        );
    }
    assert_eq!(std::fs::read_to_string(folder.path().join("old.yaml")).expect("it exists"), "kept");
    assert_eq!(folder.path().read_dir().expect("it exists").count(), 1);
}
