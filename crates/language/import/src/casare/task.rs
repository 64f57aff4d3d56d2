//! Writes the task of a step, and the parts that many tasks have.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::expr::Expr;
use super::prelude;
use super::step::Step;
use crate::jq;

/// The type of the errors that nodes raise. Their title is the error type of CasareRPA.
const ERROR_TYPE: &str = "https://serverlessworkflow.io/spec/1.0.0/errors/runtime";

/// A `set` with more ports is one expression, because a workflow may have only five expressions for each of 1,000 nodes.
const SEPARATE_PORTS_MAX: usize = 2;

/// The path of a node's ports in `$context`.
pub(super) fn ports_of(id: &str) -> String {
    format!(".nodes{}", jq::member(id))
}

/// The `export` that applies jq updates to `$context`.
pub(super) fn export(updates: &[String]) -> Value {
    json!({"as": prelude::expression(&format!("$context | {}", updates.join(" | ")))})
}

/// A task that only updates `$context`.
pub(super) fn update(update: String) -> Value {
    json!({"set": "${ . }", "export": export(&[update])})
}

pub(super) fn raise(error_type: &Expr, message: &Expr) -> Value {
    json!({"raise": {"error": {"type": ERROR_TYPE, "status": 500, "title": error_type.field(), "detail": message.field()}}})
}

/// A duration of the workflow language.
pub(super) fn duration(seconds: &Expr) -> Value {
    match seconds.constant().and_then(Value::as_f64).map(|seconds| (seconds * 1000.0).round() as u64) {
        Some(milliseconds) if milliseconds.is_multiple_of(1000) => json!({"seconds": milliseconds / 1000}),
        Some(milliseconds) => json!({"milliseconds": milliseconds}),
        None => seconds.pipe(r#""PT\([. * 1000 | round, 0] | max / 1000)S""#).field(),
    }
}

/// A retry policy with a constant delay.
pub(super) fn retry(count: u64, delay_seconds: f64) -> Value {
    json!({"delay": duration(&delay_seconds.into()), "limit": {"attempt": {"count": count}}})
}

/// A jq object with these members.
pub(super) fn object<'a>(members: impl IntoIterator<Item = (&'a str, &'a Expr)>) -> String {
    let members = members.into_iter().map(|(key, value)| format!("{}: {value}", jq::key(key)));
    format!("{{{}}}", members.collect::<Vec<_>>().join(", "))
}

/// The task of the node `id`. It stores its variables, and its ports in `read`, in `$context`.
pub(super) fn write(step: &Step, id: &str, read: &BTreeSet<String>) -> Value {
    let mut task = step.task.clone().unwrap_or_else(|| json!({"set": set(step)}));
    if let (Some(_), Some(program)) = (&step.task, &step.object) {
        task["output"] = json!({"as": prelude::expression(program)});
    }
    let mut updates = Vec::new();
    if !read.is_empty() {
        let values: Vec<Expr> = read.iter().map(|port| port_value(step, port)).collect();
        updates.push(format!("{} = {}", ports_of(id), object(read.iter().map(String::as_str).zip(&values))));
    }
    let store = |(name, port): &(String, &str)| format!(".vars{} = {}", jq::member(name), port_value(step, port));
    updates.extend(step.variables.iter().map(store));
    if !updates.is_empty() {
        task["export"] = export(&updates);
    }
    task
}

fn set(step: &Step) -> Value {
    let ports = || object(step.ports.iter().map(|(name, value)| (name.as_str(), value)));
    match (&step.object, step.ports.len()) {
        (Some(program), 0) => prelude::expression(program).into(),
        (Some(program), _) => prelude::expression(&format!("({program}) + {}", ports())).into(),
        (None, 1..=SEPARATE_PORTS_MAX) => {
            step.ports.iter().map(|(name, value)| (name.clone(), value.field())).collect::<Map<_, _>>().into()
        }
        (None, _) => prelude::expression(&ports()).into(),
    }
}

/// The value of a port in `export`. Every node has `success`.
fn port_value(step: &Step, name: &str) -> Expr {
    let name = step.aliases.iter().find(|(alias, _)| *alias == name).map_or(name, |(_, port)| port);
    if let Some((_, program)) = step.derived.iter().find(|(port, _)| *port == name) {
        return Expr::jq(format!("$output | {program}"));
    }

    let output = Expr::Term(format!("$output{}", jq::member(name)));
    match (step.ports.iter().find(|(port, _)| port == name), &step.task) {
        (Some((_, value @ Expr::Constant(_))), Some(_)) => value.clone(),
        (Some((_, value)), Some(_)) => Expr::jq(format!("$output | {}", value.program())),
        (Some(_), None) => output,
        (None, _) if step.object.is_none() => (name == "success").then_some(true).into(),
        (None, _) if name == "success" => Expr::jq(format!("{output} != false")),
        (None, _) => output,
    }
}
