//! Nodes for variables, the log, waiting, and raising errors.

use serde_json::{Value, json};

use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::task;

pub(super) const TYPES: &[NodeType] = &[
    ("SetVariableNode", set_variable),
    ("GetVariableNode", get_variable),
    ("IncrementVariableNode", increment),
    ("LogNode LogMessageNode", log),
    ("LogErrorNode", log_error),
    ("WaitNode BrowserWaitNode DelayNode", wait),
    ("ThrowErrorNode", |node| raise(node, "CustomError", "Custom error")),
    ("RetryFailNode", |node| raise(node, "RetryError", "Operation failed")),
    ("AssertNode AssertSystemNode", assert),
];

fn variable_name(node: &Node<'_>) -> Result<String, String> {
    let name = node.name("variable_name name").filter(|name| !name.contains("{{"));
    name.filter(|_| node.connected("variable_name").is_none())
        .ok_or_else(|| "`variable_name` must be a name".to_owned())
}

fn set_variable(node: &Node<'_>) -> Outcome {
    let names = "value default_value";
    let value = match node.choice("variable_type", "string")?.as_str() {
        "boolean" => node.flag(names, false),
        "int32" | "integer" => node.integer(names, 0),
        "float" => node.number(names, 0),
        "array" | "list" | "datatable" => node.list(names),
        "dict" => node.dict(names),
        "object" => node.json(names).unwrap_or(Value::Null.into()).pipe(". as $value | try fromjson catch $value"),
        // `String` is the editor's default, also for other values.
        _ => node.any(names, Value::Null),
    };
    Ok(Step::default().port("value", value).store(Some(variable_name(node)?), "value"))
}

fn get_variable(node: &Node<'_>) -> Outcome {
    let value = match node.connected("variable_name") {
        Some(name) => Expr::jq(format!("$context.vars[{}]", name.text())),
        None => node.variable(&variable_name(node)?),
    };
    let value = node.given("default_value").map_or(value.clone(), |default| value.pipe(format!("or_else({default})")));
    Ok(Step::default().port("value", value))
}

fn increment(node: &Node<'_>) -> Outcome {
    let name = variable_name(node)?;
    let sum = format!("{} + {}", node.variable(&name).number(), node.number("increment amount", 1));
    Ok(Step::value("value", sum).store(Some(name), "value"))
}

fn write_log(node: &Node<'_>, message: Expr, default_level: &str) -> Outcome {
    let level = match node.choice("level log_level", default_level)?.as_str() {
        "trace" | "debug" => "debug",
        "info" | "success" => "info",
        "warn" | "warning" => "warning",
        "error" => "error",
        "critical" => "critical",
        other => return Err(format!("`level` must be debug, info, warning, error or critical, not `{other}`")),
    };
    Ok(Step::task(json!({"call": "log", "with": {"message": node.masked(message).field(), "level": level}})))
}

fn log(node: &Node<'_>) -> Outcome {
    let mut message = node.text("message", "");
    if let Some(data) = node.given("data") {
        message = Expr::jq(format!(r#"{message} + " | Data: " + {}"#, data.text()));
    }
    write_log(node, message, "critical")
}

fn log_error(node: &Node<'_>) -> Outcome {
    let (kind, message) = (node.text("error_type", "Error"), node.text("error_message message", "Unknown error"));
    let context = node.dict("context");
    let details = context.pipe(r#"if . == {} then "" else " | Context: " + tojson end"#);
    let step = write_log(node, Expr::jq(format!(r#""[" + {kind} + "] " + {message} + {details}"#)), "error")?;
    let entry = format!(
        "{{timestamp: (now | local_time | iso_text), error_type: {kind}, error_message: {message}, context: {context}}}"
    );
    Ok(step.port("log_entry", Expr::Term(entry)))
}

fn wait(node: &Node<'_>) -> Outcome {
    let milliseconds = node.given("duration_ms milliseconds").map(|value| value.number().pipe(". / 1000"));
    let seconds = milliseconds.unwrap_or_else(|| node.number("duration seconds", 1));
    if seconds.constant().and_then(Value::as_f64).is_some_and(|seconds| seconds < 0.0) {
        return Err("`duration` must not be negative".to_owned());
    }
    Ok(Step::task(json!({"wait": task::duration(&seconds)})))
}

fn raise(node: &Node<'_>, error_type: &str, message: &str) -> Outcome {
    let message = node.masked(node.given("error_message message").map_or(message.into(), Expr::text));
    Ok(Step::task(task::raise(&node.given("error_type").map_or(error_type.into(), Expr::text), &message)))
}

fn assert(node: &Node<'_>) -> Outcome {
    let message = node.masked(node.text("message error_message", "Assertion failed"));
    let mut fail = task::raise(&"AssertionError".into(), &message);
    fail["if"] = node.condition("condition expression")?.pipe("not").field();
    Ok(Step::task(json!({"do": [{"fail": fail}]})).port("passed", true.into()))
}
