//! Warns about calls of standard tools with unknown names or wrong arguments.
//!
//! They are no errors: a robot may have a newer `fleet-tools`, or a server of its own with a standard name.

use std::collections::BTreeMap;

use jsonschema::Validator;
use serde_json::Value;

use crate::connector;
use crate::dsl::call::Call;
use crate::dsl::call::connection::{CONNECTION, LOGIN_ARGUMENTS};
use crate::dsl::call::tool::ToolCall;
use crate::dsl::json_schema::with_expressions;
use crate::dsl::reader::Reader;
use crate::dsl::task::TaskKind;
use crate::dsl::tools::{STANDARD_SERVERS, StandardTool, standard};
use crate::dsl::{EvaluateMode, Workflow};
use crate::problem::{MissingArgument, Severity};
use crate::source::{Content, Member, Node, Position, pointer_join};

/// The compiled schemas of the arguments that were checked, by server, tool, name, and whether they allow expressions.
type Validators<'a> = BTreeMap<(&'a str, &'a str, &'a str, bool), Option<Validator>>;

/// See [`Tree::spellings`](crate::source::Tree::spellings).
type Spellings = BTreeMap<Position, String>;

/// The arguments in which the standard tools turn a number into text.
const TEXT_ARGUMENTS: [&str; 4] = ["content", "text", "value", "values"];

/// Checks the calls of the servers that the workflow does not define itself.
pub(super) fn check(root: &Node, spellings: &Spellings, workflow: &Workflow, reader: &mut Reader) {
    let is_standard = |call: &ToolCall| {
        STANDARD_SERVERS.contains(&call.server.as_str())
            && workflow.document.fleet.tool_server(&call.server).transport.is_none()
    };
    let mut validators = Validators::new();
    for task in workflow.all_tasks() {
        let TaskKind::Call(Call::Tool(call)) = &task.kind else { continue };
        let (known, owner, noun) = match call.is_connector() {
            true if connector::is_built_in(&call.server) => (connector::built_in_tools(), "connector", "operation"),
            false if is_standard(call) => (standard(), "standard server", "tool"),
            _ => continue,
        };
        let Some(node) = root.at(&task.pointer) else { continue };
        let position = node.get("call").unwrap_or(node).position;
        let tools = || known.iter().filter(|tool| tool.server == call.server);
        let Some(tool) = tools().find(|tool| tool.name == call.tool) else {
            let hint = hint(&call.tool, &tools().map(|tool| tool.name.as_str()).collect::<Vec<_>>(), reader);
            let message = format!("the {owner} `{}` has no {noun} `{}`; {hint}", call.server, call.tool);
            reader.note(pointer_join(&task.pointer, "call"), position, Severity::Warning, message);
            continue;
        };
        let required = tool.arguments["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let is_of_connection = |name: &str| {
            call.connection.is_some() && (name == CONNECTION || !call.is_connector() && LOGIN_ARGUMENTS.contains(&name))
        };
        let required = required.filter(|name| !is_of_connection(name));
        for name in required.filter(|name| call.arguments.get(*name).is_none_or(Value::is_null)) {
            let missing = MissingArgument { call: tool.call(), name: name.to_owned() };
            reader.note_missing_argument(pointer_join(&task.pointer, "call"), position, missing);
        }
        let Some(Content::Object(arguments)) = node.get("with").map(|with| &with.content) else { continue };
        for argument in arguments.iter().filter(|argument| !is_of_connection(&argument.key)) {
            let pointer = pointer_join(&pointer_join(&task.pointer, "with"), &argument.key);
            if let Some(message) = mistake(tool, argument, workflow.evaluate.mode, &mut validators, reader) {
                reader.note(pointer, argument.position, Severity::Warning, message);
            } else if TEXT_ARGUMENTS.contains(&argument.key.as_str()) {
                check_spellings(&argument.value, pointer, spellings, reader);
            }
        }
    }
}

/// Warns about the numbers in `node` that a tool would write otherwise than the author has.
fn check_spellings(node: &Node, pointer: String, spellings: &Spellings, reader: &mut Reader) {
    match &node.content {
        Content::Number(number) => {
            let Some(written) = spellings.get(&node.position) else { return };
            let message =
                format!("`{written}` is a number, so the tool gets {number}; put it in quotes to keep it as it is");
            reader.note(pointer, node.position, Severity::Warning, message);
        }
        Content::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                check_spellings(item, pointer_join(&pointer, &index.to_string()), spellings, reader);
            }
        }
        Content::Object(members) => {
            for member in members {
                check_spellings(&member.value, pointer_join(&pointer, &member.key), spellings, reader);
            }
        }
        Content::Null | Content::Boolean(_) | Content::Text(_) => {}
    }
}

/// The mistake in an `argument` of `tool`. The value of an expression is unknown.
fn mistake<'a>(
    tool: &'a StandardTool,
    argument: &'a Member,
    mode: EvaluateMode,
    validators: &mut Validators<'a>,
    reader: &Reader,
) -> Option<String> {
    let (known, name) = (tool.arguments["properties"].as_object(), argument.key.as_str());
    let Some(schema) = known.and_then(|known| known.get(name)) else {
        let names: Vec<&str> = known.into_iter().flat_map(|known| known.keys()).map(String::as_str).collect();
        return Some(format!("`{}` has no argument `{name}`; {}", tool.call(), hint(name, &names, reader)));
    };
    let value = argument.value.to_value();
    let is_expression = value.as_str().is_some_and(|text| text.contains("${"));
    if value.is_null() && !connector::is_built_in(&tool.server) && !schema.to_string().contains(r#""null""#) {
        return Some(format!("`{}` refuses null as `{name}`; give it a value, or remove it", tool.call()));
    }
    if value.is_null() || mode == EvaluateMode::Loose || is_expression {
        return None;
    }
    let has_expressions = value.to_string().contains("${");
    let build = || {
        let schema = if has_expressions { with_expressions(schema) } else { schema.clone() };
        jsonschema::options().offline().build(&schema).ok()
    };
    let validator =
        validators.entry((&tool.server, &tool.name, name, has_expressions)).or_insert_with(build).as_ref()?;
    let error = validator.validate(&value).err()?;
    let why = match schema["enum"].as_array() {
        Some(words) => {
            let words: Vec<&str> = words.iter().filter_map(Value::as_str).collect();
            hint(value.as_str().unwrap_or_default(), &words, reader)
        }
        None if has_expressions => "it has another form; see `fleet-tools describe`".to_owned(),
        None => error.masked().to_string(),
    };
    Some(format!("`{}` refuses this value of `{name}`: {why}", tool.call()))
}

/// The advice for a `word` that is not among the `known` ones.
fn hint(word: &str, known: &[&str], reader: &Reader) -> String {
    match reader.suggestion(word, known.iter().copied()) {
        Some(close) => format!("did you mean `{close}`?"),
        None if known.is_empty() => "it has none".to_owned(),
        None => format!("use one of {}", known.join(", ")),
    }
}
