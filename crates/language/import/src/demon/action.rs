//! Converts the actions of a state. The result of an action is merged into the data of the ritual.

use fleet_workflow::dsl::call::graph::{GRAPH, OPERATIONS};
use fleet_workflow::expr::expression_body;
use fleet_workflow::source::Content;
use serde_json::{Map, Value, json};

use super::flow::COMPENSATE;
use super::place::Place;
use super::ritual::Ritual;
use super::task::{self, Task};

/// The function that schedules a timer.
pub(super) const SCHEDULE_TIMER: &str = "scheduleTimer";

/// Merges a result into the data. A result that is not an object becomes the member `result`.
const MERGE: &str = r#"$input + (if type == "object" or . == null then . else {result: .} end)"#;

/// Adds the timer in `$input` to the pending ones. The earliest is first.
const ADD_TIMER: &str = ".pendingTimers |= (. + [{timerId: $input.timerId, \
    dueMs: ((now + ($input.delaySeconds | tonumber)) * 1000 | round)}] | sort_by(.dueMs))";

/// The settings of `call: approval`, each with the arguments that provide it, by precedence.
const APPROVAL: [(&str, &[&str]); 7] = [
    ("title", &["title", "reason", "gateId", "gate_id"]),
    ("description", &["description"]),
    ("by", &["by", "approvers"]),
    ("within", &["within", "ttlSeconds", "timeoutSeconds", "timeout_seconds"]),
    ("escalate", &["escalate"]),
    ("remind", &["remind"]),
    ("form", &["form"]),
];

/// The actions of a state or of an event handler, each with a name.
pub(super) fn all(owner: &Place<'_>, ritual: &mut Ritual<'_>) -> Vec<(String, Task)> {
    let actions = (1..).zip(owner.all(&["action", "actions"]));
    let tasks: Vec<_> =
        actions.map(|(number, action)| (format!("action {number}"), convert(&action, ritual))).collect();
    if tasks.len() < 2 || owner.text_of("actionMode") != Some("parallel") {
        return tasks;
    }
    // Every branch returns all data. Only its changes count, or it would undo those of an earlier branch.
    let changes = "$input + ([.[] | objects | with_entries(select(.value != $input[.key]))] | add)";
    vec![("actions".to_owned(), Task::new(json!({ "fork": { "branches": task::list(tasks) } })).output(changes))]
}

fn convert(action: &Place<'_>, ritual: &mut Ritual<'_>) -> Task {
    ritual.only(action, &["name", "functionRef", "condition"]);
    let task = ritual.required(action, "functionRef").and_then(|function| call(&function, ritual));
    let task = task.unwrap_or_else(Task::pass);
    match action.get("condition").and_then(|condition| ritual.condition(&condition)) {
        Some(condition) => Task::new(json!({ "if": condition, "do": task::list(vec![("run".to_owned(), task)]) })),
        None => task,
    }
}

fn call(function: &Place<'_>, ritual: &mut Ritual<'_>) -> Option<Task> {
    let name = match function.as_text() {
        Some(_) => function.clone(),
        None => {
            ritual.only(function, &["refName", "arguments"]);
            ritual.required(function, "refName")?
        }
    };
    match ritual.text(&name)? {
        "echo" => echo(function, ritual),
        SCHEDULE_TIMER => timer(function, ritual),
        "approval" | "requestApproval" => approval(function, ritual),
        GRAPH if is_capsule_call(function) => graph(function, ritual),
        COMPENSATE => Some(compensate(ritual)),
        _ => Some(deployed(function, &name, ritual)),
    }
}

fn echo(function: &Place<'_>, ritual: &mut Ritual<'_>) -> Option<Task> {
    let arguments = ritual.required(function, "arguments")?;
    let message = ritual.required(&arguments, "message")?;
    let from = json!({ "message": ritual.template(&message) });
    let task = json!({ "input": { "from": from }, "call": "log", "with": { "message": "${ .message }" } });
    Some(Task::new(task).output("$task.input + {echoed_message: .message}"))
}

/// Adds a pending timer. If no state receives timers, the action itself waits.
fn timer(function: &Place<'_>, ritual: &mut Ritual<'_>) -> Option<Task> {
    let arguments = ritual.required(function, "arguments")?;
    ritual.only(&arguments, &["delaySeconds", "timerId"]);
    let delay = ritual.required(&arguments, "delaySeconds")?;
    let is_valid = match &delay.node.content {
        Content::Number(seconds) => seconds.as_f64().is_some_and(|seconds| seconds >= 0.0),
        Content::Text(text) => expression_body(text).is_some() || text.parse::<u32>().is_ok(),
        _ => false,
    };
    if !is_valid {
        ritual.error(&delay, "`delaySeconds` must be a number of at least 0, or an expression");
    }
    let id = arguments.get("timerId").map_or_else(|| json!("${ $task.name }"), |id| ritual.template(&id));
    let input = json!({ "from": { "timerId": id, "delaySeconds": ritual.template(&delay) } });
    Some(match ritual.awaits_timers {
        true => Task::new(json!({ "input": input, "set": "${ $task.input }" })).export(ADD_TIMER),
        false => Task::new(json!({ "input": input, "wait": r#"${ "PT\(.delaySeconds)S" }"# })).output("$task.input"),
    })
}

fn approval(function: &Place<'_>, ritual: &mut Ritual<'_>) -> Option<Task> {
    let arguments = ritual.required(function, "arguments")?;
    let keys: Vec<&str> = APPROVAL.iter().flat_map(|(_, keys)| keys.iter().copied()).chain(["requester"]).collect();
    ritual.only(&arguments, &keys);
    let mut with = Map::new();
    for (setting, keys) in APPROVAL {
        let Some((key, place)) = keys.iter().find_map(|key| Some((*key, arguments.get(key)?))) else { continue };
        let value = match (setting, place.as_text().and_then(expression_body)) {
            // As in Demon, zero seconds mean no limit.
            ("within", _) if place.node.to_value() == 0 => continue,
            ("within", Some(seconds)) if key != setting => {
                ritual.template(&place);
                json!(format!(r#"${{ "PT\({seconds})S" }}"#))
            }
            ("within", _) => ritual.duration(&place),
            _ => ritual.template(&place),
        };
        with.insert(setting.to_owned(), value);
    }
    if !with.contains_key("title") {
        ritual.error(&arguments, "an approval needs `reason` or `gateId`: it is the question to the approvers");
    }
    Some(Task::new(json!({ "call": "approval", "with": with })).output(MERGE))
}

/// Whether a call of `graph` means the capsule of Demon, and not a deployed workflow with that name.
fn is_capsule_call(function: &Place<'_>) -> bool {
    function
        .get("arguments")
        .is_some_and(|arguments| arguments.get("operation").or_else(|| arguments.get("scope")).is_some())
}

/// As in Demon, the data of the ritual receives the result in an envelope.
fn graph(function: &Place<'_>, ritual: &mut Ritual<'_>) -> Option<Task> {
    let arguments = ritual.required(function, "arguments")?;
    let operation = ritual.required(&arguments, "operation")?;
    ritual.required(&arguments, "scope")?;
    if !operation.as_text().is_some_and(|text| OPERATIONS.contains(&text) || expression_body(text).is_some()) {
        ritual.error(&operation, format!("`operation` must be one of {}", OPERATIONS.join(", ")));
    }
    let task = Task::new(json!({ "call": GRAPH, "with": ritual.template(&arguments) }));
    Some(task.output("$input + {result: {success: true, data: .}}"))
}

/// Runs the pending compensations.
pub(super) fn compensate(ritual: &Ritual<'_>) -> Task {
    if ritual.has_compensation() { Task::new(json!({ "call": COMPENSATE })) } else { Task::pass() }
}

/// Any other function is a workflow in the catalog.
fn deployed(function: &Place<'_>, name: &Place<'_>, ritual: &mut Ritual<'_>) -> Task {
    let workflow = super::workflow_name(name, ritual);
    let message = format!("this function runs the workflow `{workflow}`; deploy it with `fleetctl workflow deploy`");
    ritual.warn(name, message);
    let mut task = json!({ "call": format!("{workflow}:latest@default") });
    if let Some(arguments) = function.get("arguments") {
        task["with"] = ritual.template(&arguments);
        if !matches!(task["with"], Value::Object(_)) {
            ritual.error(&arguments, format!("expected an object, found {}", arguments.node.kind()));
        }
    }
    Task::new(task).output(MERGE)
}
