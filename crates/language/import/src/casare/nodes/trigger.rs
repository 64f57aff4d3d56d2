//! Trigger nodes. Fleet starts jobs itself, so a trigger node only provides the job's input at its ports.
//!
//! The input is an object with the ports, or the list of events that a trigger of Fleet gives to its jobs.

use fleet_schedule::from_apscheduler;
use serde_json::Value;

use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};

pub(super) const TYPES: &[NodeType] = &[
    ("ScheduleTriggerNode", schedule),
    ("WebhookTriggerNode FormTriggerNode", webhook),
    ("FileWatchTriggerNode", file_watch),
    ("WorkflowCallTriggerNode ManualTriggerNode", |node| entry(node, "fleetctl submit FILE --input JSON", "{}")),
    ("AppEventTriggerNode", |node| {
        entry(node, "fleetctl schedule create NAME FILE --on EVENT_TYPE", "{event_data: .}")
    }),
    ("ErrorTriggerNode", |node| {
        let command = "fleetctl schedule create NAME FILE --on io.serverlessworkflow.workflow.faulted.v1";
        entry(node, command, "{error_message: ((.error | objects | .detail // .title) // .error)}")
    }),
];

/// A jq program for the data of the first event, or else the job's input.
pub(super) const DATA: &str = r#"$workflow.input | (if type == "array" then .[0].data end) | objects // {}"#;

/// `ports` is a jq program that derives further ports from the data.
fn entry(node: &Node<'_>, command: &str, ports: &str) -> Outcome {
    node.warn(format!("a trigger node does not start jobs; use `{command}`"));
    Ok(Step::object(format!("{DATA} | {ports} + .")).open())
}

/// A parameter as text for a message.
pub(super) fn shown(node: &Node<'_>, names: &str, default: &str) -> String {
    match node.raw(names) {
        Some(Value::String(text)) if !text.is_empty() => text.clone(),
        Some(Value::Number(number)) => number.to_string(),
        _ => default.to_owned(),
    }
}

fn schedule(node: &Node<'_>) -> Outcome {
    let (minute, hour) = (shown(node, "time_minute", "0"), shown(node, "time_hour", "9"));
    let cron = |line: String| {
        let flags =
            from_apscheduler(&line).map_or_else(|| format!("--cron '{line}'"), |translation| translation.flags());
        format!("{flags} --timezone {}", shown(node, "timezone", "UTC"))
    };
    let when = match node
        .choice("frequency", if node.given("cron_expression").is_some() { "cron" } else { "daily" })?
        .as_str()
    {
        "once" => return entry(node, "fleetctl submit FILE", SCHEDULE_PORTS),
        "interval" => format!("--every {}s", shown(node, "interval_seconds", "60")),
        "hourly" => cron(format!("{minute} * * * *")),
        "daily" => cron(format!("{minute} {hour} * * *")),
        "weekly" => cron(format!("{minute} {hour} * * {}", shown(node, "day_of_week", "mon"))),
        "monthly" => cron(format!("{minute} {hour} {} * *", shown(node, "day_of_month", "1"))),
        "cron" => {
            let line = shown(node, "cron_expression", "0 9 * * *");
            if from_apscheduler(&line).is_some() {
                node.warn(format!(
                    "CasareRPA and Fleet read different days in `{line}`; the suggested schedule keeps those of CasareRPA, \
                     where weekday 0 is Monday and both day fields must match"
                ));
            }
            cron(line)
        }
        other => return Err(format!("`{other}` is not a `frequency`")),
    };
    entry(node, &format!("fleetctl schedule create NAME FILE {when}"), SCHEDULE_PORTS)
}

const SCHEDULE_PORTS: &str = "{trigger_time: $workflow.startedAt.iso8601, scheduled_time: $workflow.startedAt.iso8601}";

fn webhook(node: &Node<'_>) -> Outcome {
    let ports = "{payload: (.body // .), form_data: (.body // .), query_params: (.query // {})}";
    entry(node, "fleetctl trigger create NAME --webhook --workflow FILE", ports)
}

fn file_watch(node: &Node<'_>) -> Outcome {
    let patterns = shown(node, "patterns", "*");
    let patterns: String = patterns.split(',').map(|pattern| format!(" --pattern '{}'", pattern.trim())).collect();
    let folder = shown(node, "watch_path", "DIRECTORY");
    let ports =
        r#"{file_path: .path, file_name: .name, event_type: "created", directory: (.path // "" | sub("/[^/]*$"; ""))}"#;
    entry(node, &format!("fleetctl trigger create NAME --files '{folder}'{patterns} --workflow FILE"), ports)
}
