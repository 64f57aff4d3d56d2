//! `call: state.get`, `state.set`, `state.add` and `state.delete`: the values that the jobs of a namespace share.
//!
//! Like `call: graph`, each is the call of a tool whose server is the node itself. A function with the same name, or a declared
//! tool server `state`, takes precedence.

use serde_json::{Map, Value, json};

use super::playbook::FUNCTIONS_SERVER;
use super::tool::ToolCall;
use crate::dsl::feature::Feature;
use crate::dsl::fields::Fields;
use crate::dsl::json_schema::Function;
use crate::dsl::reader::Reader;
use crate::dsl::value::object;

/// The first part of their names, and the capability to call them. Every robot fits, and a job with it stays at its site.
pub const STATE: &str = "state";
/// The arguments that have no default.
const REQUIRED: [&str; 3] = ["key", "value", "names"];
/// The function that reads the variables of the namespace.
pub const VARIABLES: &str = "state.variables";

/// One of the functions.
#[derive(Debug)]
pub struct StateFunction {
    /// The value of `call`.
    pub call: &'static str,
    description: &'static str,
    arguments: &'static [&'static str],
}

/// All of them.
pub static FUNCTIONS: [StateFunction; 5] = [
    StateFunction { call: "state.get", description: "Read a value that jobs share", arguments: &["key", "default"] },
    StateFunction {
        call: "state.set",
        description: "Store a value for later jobs",
        arguments: &["key", "value", "ifVersion", "expiresIn"],
    },
    StateFunction {
        call: "state.add",
        description: "Add to a number that jobs share",
        arguments: &["key", "amount", "expiresIn"],
    },
    StateFunction {
        call: "state.delete",
        description: "Delete a value that jobs share",
        arguments: &["key", "ifVersion"],
    },
    StateFunction { call: VARIABLES, description: "Read variables of this site", arguments: &["names"] },
];

impl StateFunction {
    /// The function for this value of `call`.
    pub fn named(call: &str) -> Option<&'static Self> {
        FUNCTIONS.iter().find(|function| function.call == call)
    }

    /// Its description for editors.
    pub fn described(&self) -> Function {
        let all = json!({
            "key": { "type": ["string", "integer"], "description": "The key, within the namespace of the workflow." },
            "names": { "type": "array", "items": { "type": "string" }, "description": "The variables to read. All must exist." },
            "default": { "description": "The `value` of the result if the key does not exist." },
            "value": { "description": "Any JSON value." },
            "amount": { "type": "number", "description": "The number to add. The default is 1." },
            "ifVersion": { "type": "integer", "description": "The version that the key must have; 0 if it must not exist." },
            "expiresIn": { "type": "string", "description": "The lifetime of the value, such as `7d`." },
        });
        let properties: Map<_, _> = self.arguments.iter().map(|name| ((*name).to_owned(), all[name].clone())).collect();
        let required: Vec<_> = self.required().collect();
        Function {
            call: self.call.to_owned(),
            description: self.description.to_owned(),
            arguments: json!({ "type": "object", "properties": properties, "required": required, "additionalProperties": false }),
        }
    }

    fn required(&self) -> impl Iterator<Item = &'static str> {
        REQUIRED.into_iter().filter(|name| self.arguments.contains(name))
    }

    /// What is wrong with the names of the `given` arguments.
    pub fn problem(&self, given: &Map<String, Value>) -> Option<String> {
        if let Some(unknown) = given.keys().find(|name| !self.arguments.contains(&name.as_str())) {
            return Some(format!("`{}` has no argument `{unknown}`; it has {}", self.call, self.arguments.join(", ")));
        }
        self.required().find(|name| !given.contains_key(*name)).map(|name| format!("`{}` needs `{name}`", self.call))
    }
}

/// Reads the call of `name`. `None` if it names none of these functions.
pub(super) fn read(name: &str, fields: &mut Fields<'_>, reader: &mut Reader) -> Option<ToolCall> {
    let function = StateFunction::named(name).filter(|_| !reader.tool_servers.contains(STATE))?;
    reader.requires_interpreter(Feature::State);

    let arguments = fields.required("with", reader, |place, reader| {
        let arguments = object(place, reader)?;
        if let Some(problem) = function.problem(&arguments) {
            reader.problem(place, problem);
        }
        Some(arguments)
    });
    Some(ToolCall::new(FUNCTIONS_SERVER, name, arguments.unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    fn needs(settings: &str, components: &str, with: &str) -> Result<Vec<String>, String> {
        let document =
            format!("{{dsl: 1.0.3, namespace: a, name: b, version: 1.0.0, metadata: {{fleet: {settings}}}}}");
        let file = format!("document: {document}\n{components}\ndo: [{{a: {{call: state.set, with: {with}}}}}]");
        let parsed = crate::parse(file.as_bytes()).map_err(|problems| problems[0].message.clone())?;
        Ok(crate::needs(&parsed.workflow))
    }

    #[test]
    fn own_server_and_own_function_take_precedence() {
        assert_eq!(needs("{}", "", "{key: a, value: 1}").unwrap(), ["state"]);
        assert_eq!(needs("{tools: [state]}", "", "{other: 1}").unwrap(), ["tool:state"]);
        assert!(needs("{}", "use: {functions: {state.set: {set: {a: 1}}}}", "{other: 1}").unwrap().is_empty());
    }

    #[test]
    fn wrong_names_of_arguments_are_refused() {
        assert!(needs("{}", "", "{key: a}").unwrap_err().contains("needs `value`"));
        assert!(needs("{}", "", "{key: a, value: 1, ttl: 5s}").unwrap_err().contains("no argument `ttl`"));
    }
}
