//! The standard tools in the designer: a task for the palette and a form for each of them.

use std::sync::LazyLock;

use fleet_workflow::dsl::tools::{StandardTool, standard};
use serde_json::Value;

use crate::form::Control;
use crate::form::typed::Meaning;

static TOOLS: LazyLock<Vec<Tool>> = LazyLock::new(|| standard().iter().map(Tool::new).collect());

/// A standard tool.
#[derive(Debug)]
pub(crate) struct Tool {
    /// The value of `call`: `SERVER.TOOL`.
    pub(crate) call: String,
    pub(crate) name: &'static str,
    pub(crate) description: &'static str,
    /// The fields of a task with its required arguments, as YAML.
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
}

pub(crate) fn all() -> &'static [Tool] {
    &TOOLS
}

impl Tool {
    fn new(tool: &'static StandardTool) -> Self {
        let StandardTool { server, name, description, arguments: schema } = tool;
        let is_required = |name: &str| schema["required"].as_array().is_some_and(|names| names.contains(&name.into()));
        let properties = schema["properties"].as_object().into_iter().flatten();
        let mut arguments: Vec<Argument> = properties
            .map(|(name, schema)| Argument {
                name,
                is_required: is_required(name),
                control: control(schema),
                meaning: meaning(schema),
                hint: hint(schema),
            })
            .collect();
        arguments.sort_by_key(|argument| !argument.is_required);
        let required = arguments.iter().filter(|argument| argument.is_required);
        let mut with: String = required.map(|Argument { name, .. }| format!("\n  {name}: ${{ .{name} }}")).collect();
        // A new task should fail rather than guess its element. The default is off for the sake of older workflows.
        if server == "browser" && arguments.iter().any(|argument| argument.name == "strict") {
            with.push_str("\n  strict: true");
        }
        let call = tool.call();
        let body = if with.is_empty() { format!("call: {call}") } else { format!("call: {call}\nwith:{with}") };
        Self { call, name, description, body, arguments }
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn hint(schema: &Value) -> String {
    match &schema["default"] {
        Value::Null => text(&schema["description"]).to_owned(),
        default => format!("{} Default: {default}.", text(&schema["description"])),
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
