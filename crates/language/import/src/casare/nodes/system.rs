//! Nodes for the services and processes of Windows. Each runs a fixed PowerShell script that prints its ports as JSON.

use fleet_workflow::platform::WindowsShell;
use serde_json::{Value, json};

use super::command::windows_task;
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    ("GetServiceStatusNode", |node| Ok(service(node, "status", 0.into())?.members("status display_name exists"))),
    ("StartServiceNode", |node| Ok(service(node, "start", 0.into())?.members("message"))),
    ("StopServiceNode", |node| Ok(service(node, "stop", 0.into())?.members("message"))),
    ("RestartServiceNode", |node| Ok(service(node, "restart", node.number("wait_time", 2))?.members("message"))),
    ("ListServicesNode", list_services),
    ("ProcessListNode", list_processes),
    ("ProcessKillNode", kill),
];

const SERVICES: &str = include_str!("services.ps1");
const PROCESSES: &str = include_str!("processes.ps1");
const TIMEOUT_SECONDS: f64 = 120.0;

fn run(script: &str, arguments: [Expr; 3], timeout: Value) -> Step {
    let arguments = arguments.map(|argument| argument.text().field());
    let mut task = windows_task(WindowsShell::PowerShell, json!({"command": script, "arguments": arguments}));
    task["timeout"] = timeout;
    Step::task(task).output("fromjson")
}

fn service(node: &Node<'_>, action: &str, pause_seconds: Expr) -> Outcome {
    let arguments = [action.into(), node.filled("service_name")?, pause_seconds];
    Ok(run(SERVICES, arguments, node.timeout("timeout", TIMEOUT_SECONDS)))
}

fn list_services(node: &Node<'_>) -> Outcome {
    let condition = match node.choice("state_filter", "all")?.as_str() {
        "all" => "true".to_owned(),
        state @ ("running" | "stopped") => format!(r#".status == "{state}""#),
        other => return Err(format!("`state_filter` must be all, running or stopped, not `{other}`")),
    };
    let step = run(SERVICES, ["list".into(), "".into(), 0.into()], node.timeout("timeout", TIMEOUT_SECONDS));
    let ports = format!("fromjson | .services | map(select({condition})) | {{services: ., count: length}}");
    Ok(step.output(ports).members("services count"))
}

fn list_processes(node: &Node<'_>) -> Outcome {
    let has_details = node.is_set("include_details", true)?;
    node.lacks("cpu_percent .username")?;

    let action = if has_details { "details" } else { "list" };
    let arguments = [action.into(), node.text("filter_name", ""), 0.into()];
    Ok(run(PROCESSES, arguments, node.timeout("timeout", TIMEOUT_SECONDS)).members("processes count"))
}

/// On Windows, CasareRPA ends a process at once, with or without `force`. Its `timeout` is the wait for each process.
fn kill(node: &Node<'_>) -> Outcome {
    node.accept("force");
    let arguments = ["kill".into(), node.filled("pid_or_name")?, node.number("timeout", 5)];
    let limit = json!({"after": {"seconds": TIMEOUT_SECONDS as u64}});
    Ok(run(PROCESSES, arguments, limit).members("killed_count"))
}
