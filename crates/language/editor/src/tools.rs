//! The calls whose arguments have a schema: standard tools, built-in connectors, state and lists. Each has a new task and a form.

use std::sync::LazyLock;

use fleet_workflow::connector::{self, built_in_tools};
use fleet_workflow::dsl::call::connection::{CONNECTED_SERVERS, CONNECTION};
use fleet_workflow::dsl::call::state::{FUNCTIONS, StateFunction};
use fleet_workflow::dsl::json_schema::Function;
use fleet_workflow::dsl::tools::standard;
use fleet_workflow::lists::{self, ListFunction};
use fleet_workflow::source::Node;
use serde_json::{Value, json};

use crate::form::Control;
use crate::form::rows::{self, Rows};
use crate::form::typed::Meaning;
use crate::{catalog, fragment};

static BUILT_IN: LazyLock<Vec<Function>> = LazyLock::new(|| {
    let for_lists = lists::FUNCTIONS.iter().map(ListFunction::described);
    FUNCTIONS.iter().map(StateFunction::described).chain(for_lists).collect()
});
static OPTIONAL_CONNECTION: LazyLock<Value> = LazyLock::new(
    || json!({ "type": "string", "description": "It stores the server and the login for all workflows of the namespace." }),
);
static TOOLS: LazyLock<Vec<Tool>> = LazyLock::new(|| {
    let tools = standard().iter().chain(built_in_tools()).map(|tool| Tool::new(tool.call(), &tool.arguments));
    tools.chain(BUILT_IN.iter().map(|function| Tool::new(function.call.clone(), &function.arguments))).collect()
});

/// One of these calls.
#[derive(Debug)]
pub(crate) struct Tool {
    /// The value of `call`: `SERVER.TOOL`.
    pub(crate) call: String,
    /// The fields of a new task, as YAML.
    pub(crate) body: String,
    pub(crate) arguments: Vec<Argument>,
}

/// An argument of a tool.
#[derive(Debug)]
pub(crate) struct Argument {
    pub(crate) name: &'static str,
    pub(crate) is_required: bool,
    pub(crate) control: Control,
    pub(crate) meaning: Meaning,
    pub(crate) hint: String,
    /// Gives the rows for its value.
    pub(crate) rows: fn(Option<&Node>) -> Rows,
}

pub(crate) fn all() -> &'static [Tool] {
    &TOOLS
}

impl Tool {
    fn new(call: String, schema: &'static Value) -> Self {
        let server = call.split('.').next().unwrap_or_default();
        let is_required = |name: &str| schema["required"].as_array().is_some_and(|names| names.contains(&name.into()));
        let properties = schema["properties"].as_object().into_iter().flatten();
        let connection = CONNECTED_SERVERS.contains(&server).then(|| (CONNECTION, &*OPTIONAL_CONNECTION));
        let mut arguments: Vec<Argument> = properties
            .map(|(name, schema)| (name.as_str(), schema))
            .filter(|(_, schema)| schema["deprecated"] != true)
            .chain(connection)
            .map(|(name, schema)| Argument {
                name,
                is_required: is_required(name),
                control: control(schema),
                meaning: meaning(schema),
                hint: hint(schema),
                rows: rows_of(name, schema),
            })
            .collect();
        arguments.sort_by_key(|argument| !argument.is_required);

        let mut first = catalog::first_arguments(&call);
        // Without a connection, the file would have an error, and the designer could show no data.
        if connector::is_built_in(server) {
            first.insert(CONNECTION.to_owned(), server.into());
        }

        let yaml = |value: &Value| value.as_str().map_or_else(|| value.to_string(), fragment::string);
        let with: String = first.iter().map(|(name, value)| format!("\n  {name}: {}", yaml(value))).collect();
        let body = if with.is_empty() { format!("call: {call}") } else { format!("call: {call}\nwith:{with}") };
        Self { call, body, arguments }
    }
}

fn rows_of(name: &str, schema: &Value) -> fn(Option<&Node>) -> Rows {
    match name {
        "rows" => rows::record,
        "parameters" if has_type(schema, "array") => rows::values,
        _ if has_type(schema, "string") => |_| Rows::None,
        _ if has_type(schema, "array") && schema["items"]["type"] == "string" => rows::texts,
        _ if has_type(schema, "object") && schema["properties"].is_null() => rows::pairs,
        _ => |_| Rows::None,
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn hint(schema: &Value) -> String {
    let description = text(&schema["description"]);
    match schema["default"].to_string().as_str() {
        "null" | "\"\"" | "[]" | "{}" => description.to_owned(),
        "true" => format!("{description} If not set: yes."),
        "false" => format!("{description} If not set: no."),
        default => format!("{description} Default: {default}."),
    }
}

fn control(schema: &'static Value) -> Control {
    match words(schema) {
        Some(words) => Control::Choice(words),
        None if has_type(schema, "boolean") => Control::Choice(vec!["true", "false"]),
        None if has_type(schema, "string") => Control::Text,
        None => Control::Yaml(schema["properties"].as_object().into_iter().flatten().map(|(key, _)| &**key).collect()),
    }
}

fn meaning(schema: &Value) -> Meaning {
    match allows(schema, "string") && !allows(schema, "object") {
        true => Meaning::Text { may_be_list: allows(schema, "array") },
        false if allows(schema, "number") && !allows(schema, "string") => Meaning::Number,
        false => Meaning::Yaml,
    }
}

/// Whether the schema or one of its alternatives names this type.
fn allows(schema: &Value, name: &str) -> bool {
    let alternatives = schema["oneOf"].as_array().or(schema["anyOf"].as_array());
    has_type(schema, name) || alternatives.is_some_and(|all| all.iter().any(|alternative| allows(alternative, name)))
}

fn has_type(schema: &Value, name: &str) -> bool {
    schema["type"] == name || schema["type"].as_array().is_some_and(|types| types.contains(&name.into()))
}

/// The allowed values, if the schema allows only certain texts or `null`.
fn words(schema: &'static Value) -> Option<Vec<&'static str>> {
    if let Some(alternatives) = schema["oneOf"].as_array().or(schema["anyOf"].as_array()) {
        let given = alternatives.iter().filter(|alternative| alternative["type"] != "null");
        return given.map(words).collect::<Option<Vec<_>>>().map(|words| words.concat());
    }
    match (schema["const"].as_str(), schema["enum"].as_array()) {
        (Some(word), _) => Some(vec![word]),
        (None, values) => Some(values?.iter().filter_map(Value::as_str).collect()),
    }
}
