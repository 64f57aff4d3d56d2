//! Connectors: files that describe the operations of an online service as HTTP requests and expressions.
//!
//! An operation is one step of a job, like the call of a tool. The journal has only its result, so pages, signed addresses and
//! the content of files stay out of it, and a replay does not depend on the connector.

mod built_in;
mod expression;
#[cfg(test)]
mod repetition_tests;
mod request;
mod run;
mod step;

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, Value, json};

pub use self::built_in::{built_in, built_in_names, built_in_tools, connection_schema, is_built_in};
use self::expression::Expression;
pub use self::request::{Body, Request, Upload};
pub use self::run::{Action, Reply, Run};
use self::step::Step;
use crate::dsl::call::connection::CONNECTION;
use crate::dsl::tools::{STANDARD_SERVERS, is_server_name};
use crate::machine::schema::Schema;
use crate::source::{self, Content, Node};

/// Largest file, bytes.
pub const FILE_BYTES_MAX: usize = 64 * 1024;
/// The type of the connections that have no connector.
pub const HTTP: &str = "http";
/// The connector for language models.
pub const MODELS: &str = "llm";

/// A connector.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Connector {
    /// The part of `call` before the first dot, and the type of its connections.
    pub name: String,
    /// The name of the service, for people.
    #[serde(default)]
    pub title: String,
    /// The default settings of its connections.
    #[serde(default)]
    pub connection: BTreeMap<String, String>,
    /// Finds the error in a response.
    error: Option<Expression>,
    /// Its operations with their names, in the order of the file.
    #[serde(skip)]
    pub operations: Vec<(String, Operation)>,
}

/// An operation of a connector.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Operation {
    /// What it does and returns.
    pub description: String,
    /// The JSON Schema of its arguments.
    #[serde(default = "without_arguments")]
    pub input: Value,
    steps: Vec<Step>,
    /// Without it, the output is the result of the last step that has run.
    output: Option<Expression>,
}

/// The first problem of a connector's file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct ConnectorError {
    line: u32,
    message: String,
}

impl ConnectorError {
    fn at(node: &Node, message: impl ToString) -> Self {
        Self { line: node.position.line, message: message.to_string() }
    }
}

fn without_arguments() -> Value {
    json!({ "type": "object", "properties": {}, "additionalProperties": false })
}

impl Connector {
    /// Reads a file, and checks all its expressions and schemas.
    ///
    /// # Errors
    /// Its first problem.
    pub fn check(file: &[u8]) -> Result<Self, ConnectorError> {
        let root = parse(file)?;
        let connector = Self::of(&root)?;

        let name = connector.name.as_str();
        if !is_server_name(name) || STANDARD_SERVERS.contains(&name) || [HTTP, CONNECTION, "state"].contains(&name) {
            let rule = "use lowercase letters, digits and hyphens, and no name of Fleet's own tools";
            return Err(ConnectorError::at(&root, format!("`{name}` cannot be the name of a connector: {rule}")));
        }

        root.get("error").into_iter().try_for_each(expression::check)?;
        for (name, operation) in &connector.operations {
            let node = root.get("operations").and_then(|operations| operations.get(name)).unwrap_or(&root);
            Schema::compile(&operation.input).map_err(|why| ConnectorError::at(node, why))?;
            ["steps", "output"].into_iter().filter_map(|key| node.get(key)).try_for_each(expression::check)?;
        }
        Ok(connector)
    }

    /// Reads a file that was checked before. An expression is compiled when it is first used.
    ///
    /// # Errors
    /// The first problem of its structure.
    pub fn read(file: &[u8]) -> Result<Self, ConnectorError> {
        Self::of(&parse(file)?)
    }

    fn of(root: &Node) -> Result<Self, ConnectorError> {
        let Some(Content::Object(operations)) = root.get("operations").map(|node| &node.content) else {
            return Err(ConnectorError::at(root, "a connector needs the object `operations`"));
        };
        let mut head = root.to_value();
        if let Some(members) = head.as_object_mut() {
            members.shift_remove("operations");
        }

        let mut connector = Self::deserialize(head).map_err(|error| ConnectorError::at(root, error))?;
        for member in operations {
            let wrong = |why: String| ConnectorError::at(&member.value, format!("operation `{}`: {why}", member.key));
            let operation =
                Operation::deserialize(member.value.to_value()).map_err(|error| wrong(error.to_string()))?;
            operation.steps.iter().try_for_each(Step::check).map_err(wrong)?;
            connector.operations.push((member.key.clone(), operation));
        }
        Ok(connector)
    }

    /// The operation called `name`.
    pub fn operation(&self, name: &str) -> Option<&Operation> {
        self.operations.iter().find(|(own, _)| own == name).map(|(_, operation)| operation)
    }
}

fn parse(file: &[u8]) -> Result<Node, ConnectorError> {
    let syntax = |error: source::SyntaxError| ConnectorError { line: error.position.line, message: error.message };
    let tree = source::parse(file).map_err(syntax)?;
    tree.errors.into_iter().next().map_or(Ok(tree.root), |error| Err(syntax(error)))
}

impl Operation {
    /// Whether a second call does no harm.
    pub fn is_repeatable(&self) -> bool {
        self.steps.iter().filter_map(|step| step.request.as_ref()).all(|request| request.is_repeatable())
    }

    /// Whether it changes nothing at the service.
    pub fn only_reads(&self) -> bool {
        self.steps.iter().filter_map(|step| step.request.as_ref()).all(|request| request.only_reads())
    }

    /// Whether a call with these `arguments` uses the robot's files. The schema marks such arguments with `format: path`.
    pub fn uses_files(&self, arguments: &Map<String, Value>) -> bool {
        arguments.keys().any(|name| self.input["properties"][name]["format"] == "path")
    }
}
