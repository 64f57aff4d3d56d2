//! The JSON Schema of workflow files, for editors. It is made from the validator and from the schemas of the functions,
//! so it has no list of fields of its own.
//!
//! It describes keys, types and allowed words. It accepts every valid file, unless the file gives a function or server
//! of its own the name of one of Fleet's. References, expressions and the formats of texts are left to the validator.

mod arguments;
mod explorer;
mod help;

use serde_json::{Map, Value, json};

use self::explorer::{Explorer, Spot, reference};
use super::call::BUILT_IN;
use super::call::agent::AGENT;
use super::call::connection::{CONNECTED_SERVERS, CONNECTION, LOGIN_ARGUMENTS};
use super::call::graph::GRAPH;
use super::call::playbook::FUNCTIONS_SERVER;
use super::task::KIND_KEYS;
use super::tools::{self, STANDARD_SERVERS};
use crate::connector;
use crate::lists::{self, ListFunction};

/// The definition of a task.
const TASK: &str = "task";
/// The definition of a text with `${ }`.
const EXPRESSION: &str = "expression";

/// A value of `call` whose arguments the validator does not know.
#[derive(Clone, Debug)]
pub struct Function {
    /// The value of `call`.
    pub call: String,
    /// What it does.
    pub description: String,
    /// The JSON Schema of its evaluated arguments, without references.
    pub arguments: Value,
}

/// The schema, in draft 7, which editors support best. `functions` are those of a node: `graph` and `fleet/NAME`.
pub fn workflow(functions: Vec<Function>) -> Value {
    let mut explorer = Explorer::default();
    let root = Spot::root();
    let body = explorer.object(&root, "workflow");
    let spot = root.member("do", &json!({})).item().member("a", &json!({}));
    let for_lists = lists::FUNCTIONS.iter().map(ListFunction::described);
    let task = task(&mut explorer, &spot, &standard_tools().chain(for_lists).chain(functions).collect::<Vec<_>>());
    let mut definitions = explorer.into_definitions();
    definitions.insert(TASK.to_owned(), task);
    definitions.insert(EXPRESSION.to_owned(), text_with_expression());
    let mut schema = json!({ "$schema": "http://json-schema.org/draft-07/schema#", "title": "Fleet workflow" });
    for (key, value) in body.as_object().into_iter().flatten() {
        schema[key] = value.clone();
    }
    schema["definitions"] = definitions.into();
    schema
}

fn standard_tools() -> impl Iterator<Item = Function> {
    tools::standard().iter().chain(connector::built_in_tools()).map(|tool| {
        let mut arguments = tool.arguments.clone();
        if CONNECTED_SERVERS.contains(&tool.server.as_str()) {
            arguments["properties"][CONNECTION] = connector::connection_schema();
            if let Some(Value::Array(required)) = arguments.get_mut("required") {
                required.retain(|name| !LOGIN_ARGUMENTS.iter().any(|login| name == login));
            }
        }
        Function { call: tool.call(), description: tool.description.clone(), arguments }
    })
}

/// The schema of the task at `spot`. The key of its type decides which further keys it has.
fn task(explorer: &mut Explorer, spot: &Spot, functions: &[Function]) -> Value {
    let common = spot.probe(json!({})).keys;
    let (mut properties, mut dependencies) = (Map::new(), Map::new());
    for key in common.iter().filter(|key| !KIND_KEYS.contains(key)) {
        properties.insert((*key).to_owned(), explorer.field(spot, TASK, key, &json!({})));
    }
    for kind in KIND_KEYS.into_iter().filter(|kind| *kind != "call") {
        let alone = json!({ kind: null });
        let probe = spot.probe(alone.clone());
        properties.insert(kind.to_owned(), explorer.field(spot, TASK, kind, &alone));
        for key in probe.keys.iter().filter(|key| !common.contains(key)) {
            properties.insert((*key).to_owned(), explorer.field(spot, TASK, key, &alone));
            dependencies.insert((*key).to_owned(), json!([kind]));
        }
        if probe.required.len() > 1 {
            dependencies.insert(kind.to_owned(), json!(probe.required));
        }
    }
    properties.insert("call".to_owned(), help::added(call(functions), TASK, "call"));
    properties.insert("with".to_owned(), help::added(json!({ "type": "object" }), TASK, "with"));
    dependencies.insert("with".to_owned(), json!(["call"]));
    let mut calls = Vec::new();
    for name in BUILT_IN.into_iter().filter(|name| *name != GRAPH).chain([AGENT]) {
        calls.push(arguments_of(name, explorer.field(spot, name, "with", &json!({ "call": name })), true));
    }
    for Function { call, description, arguments } in functions {
        let is_required = arguments["required"].as_array().is_some_and(|names| !names.is_empty());
        calls.push(arguments_of(call, arguments::as_written(arguments, description), is_required));
    }
    // `do` is also a field of `for`.
    let kinds = KIND_KEYS.map(|kind| match kind {
        "do" => json!({ "required": [kind], "not": { "required": ["for"] } }),
        _ => json!({ "required": [kind] }),
    });
    json!({
        "type": "object",
        "properties": properties,
        "additionalProperties": false,
        "dependencies": dependencies,
        "oneOf": kinds,
        "allOf": calls,
    })
}

/// The schema of `call`: a known name, or any other one that does not look like a standard tool or a built-in function.
fn call(functions: &[Function]) -> Value {
    let mut names: Vec<&str> = BUILT_IN.to_vec();
    names.push(AGENT);
    names.extend(functions.iter().map(|function| function.call.as_str()).filter(|name| !BUILT_IN.contains(name)));
    let reserved = format!(r"^(({})\.|{FUNCTIONS_SERVER})[^@:]*$", STANDARD_SERVERS.join("|"));
    json!({ "type": "string", "anyOf": [{ "enum": names }, { "not": { "pattern": reserved } }] })
}

/// The rule that a call of `name` has these arguments.
fn arguments_of(name: &str, with: Value, is_required: bool) -> Value {
    let mut then = json!({ "properties": { "with": with } });
    if is_required {
        then["required"] = json!(["with"]);
    }
    json!({ "if": { "properties": { "call": { "const": name } }, "required": ["call"] }, "then": then })
}

/// The schema of a text with `${ }`.
fn expression() -> Value {
    reference(EXPRESSION)
}

fn text_with_expression() -> Value {
    json!({ "type": "string", "pattern": r"\$\{" })
}

/// The schema of one evaluated argument as that of its value in a file, where each part may be an expression.
pub(crate) fn with_expressions(argument: &Value) -> Value {
    let mut schema = json!({ "allOf": [arguments::or_expression(argument)] });
    schema["definitions"][EXPRESSION] = text_with_expression();
    schema
}
