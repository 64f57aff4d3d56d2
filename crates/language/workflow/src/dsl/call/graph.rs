//! `call: graph`: a commit to a graph of the site, or a query. A function with the same name in `use.functions` takes precedence.
//!
//! Like the functions of playbooks, it is the call of a tool whose server is the node itself.

use super::playbook::FUNCTIONS_SERVER;
use super::tool::ToolCall;
use crate::dsl::feature::Feature;
use crate::dsl::fields::Fields;
use crate::dsl::reader::Reader;
use crate::dsl::value::object;
use crate::expr::expression_body;

/// The name of the function.
pub const GRAPH: &str = "graph";
/// The values of its argument `operation`.
pub const OPERATIONS: [&str; 11] = [
    "create",
    "commit",
    "get-newest",
    "tag",
    "get-tag",
    "delete-tag",
    "list-tags",
    "get-node",
    "neighbors",
    "path",
    "path-exists",
];

pub(super) fn read(fields: &mut Fields<'_>, reader: &mut Reader) -> Option<ToolCall> {
    reader.requires_interpreter(Feature::Graphs);
    let arguments = fields.required("with", reader, |place, reader| {
        let arguments = object(place, reader)?;
        let operation = arguments.get("operation").and_then(serde_json::Value::as_str).unwrap_or_default();
        if !OPERATIONS.contains(&operation) && expression_body(operation).is_none() {
            reader.problem(place, format!("`operation` must be one of {}", OPERATIONS.join(", ")));
        }
        if operation == "get-newest" || arguments.contains_key("branch") {
            reader.requires_interpreter(Feature::GraphBranches);
        }
        if !arguments.contains_key("scope") {
            reader.problem(place, "`scope` is missing: it has `tenantId`, `projectId`, `namespace` and `graphId`");
        }
        Some(arguments)
    })?;
    Some(ToolCall::new(FUNCTIONS_SERVER, GRAPH, arguments))
}
