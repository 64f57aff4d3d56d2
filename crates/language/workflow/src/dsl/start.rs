//! `document.metadata.fleet.start`: the trigger or queue that a deployment of the workflow creates. A submitted job ignores it.
//!
//! The source of a poll is one task. It runs as a [workflow of its own](source_workflow), and is checked as that workflow.

use fleet_core::names::{NAME_BYTES_MAX, is_name};
use serde_json::{Value, json};

use super::Workflow;
use super::document::{Document, constant_milliseconds, non_empty_text};
use super::feature::Feature;
use super::fields::Fields;
use super::reader::{Place, Reader};
use super::value::{boolean, literal_object, word};
use crate::expr;
use crate::problem::Severity;
use crate::source::Node;

/// The pointer of the start in a file.
pub const START: &str = "/document/metadata/fleet/start";
/// The pointer of the task that a poll runs.
pub const SOURCE: &str = "/document/metadata/fleet/start/poll/source";
/// The pointer of the expression that selects the list in the result of that task.
pub const LIST: &str = "/document/metadata/fleet/start/poll/list";
/// The pointer of the expression for the key of a polled item.
pub const KEY: &str = "/document/metadata/fleet/start/poll/key";
/// The keys of which a start has exactly one.
pub const KINDS: [&str; 6] = ["webhook", "form", "mail", "folder", "poll", "queue"];
/// How the callers of a webhook identify themselves, the default first.
#[rustfmt::skip]
pub const AUTHS: [&str; 14] = [
    "header", "basic", "hmac", "jwt", "apiKey", "anybody",
    "github", "gitlab", "bitbucket", "stripe", "slack", "shopify", "twilio", "standard",
];

const SOURCE_SUFFIX: &str = "-source";

/// How jobs of a deployed workflow start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Start {
    /// One of [`KINDS`].
    pub kind: &'static str,
    name: Option<String>,
    /// Named as the operations of triggers name them. `null` stands for the default.
    settings: Value,
}

impl Start {
    /// The name of the trigger or queue.
    pub fn name(&self, document: &Document) -> String {
        self.name.clone().unwrap_or_else(|| default_name(&document.namespace, &document.name))
    }
}

/// The name of a trigger or queue whose start gives none.
pub fn default_name(namespace: &str, workflow: &str) -> String {
    format!("{namespace}.{workflow}").to_ascii_lowercase()
}

/// All that a deployment needs to know about the start of `workflow`, as JSON. Empty if it has none.
pub fn declaration(workflow: &Workflow) -> String {
    let document = &workflow.document;
    let declare = |start: &Start| {
        json!({
            "kind": start.kind, "name": start.name(document), "site": document.fleet.site, "tags": document.fleet.tags,
            "settings": start.settings, "source": source_workflow(&workflow.source),
        })
    };
    document.fleet.start.as_ref().map(|start| declare(start).to_string()).unwrap_or_default()
}

/// The workflow that returns the list which `file` polls. The rest of `file` may have errors.
pub fn source_workflow(file: &Value) -> Option<Value> {
    let task = file.pointer(SOURCE)?;
    let mut document = file["document"].clone();
    let name: String = document["name"].as_str()?.chars().take(NAME_BYTES_MAX - SOURCE_SUFFIX.len()).collect();
    document["name"] = json!(name + SOURCE_SUFFIX);
    document["metadata"]["fleet"].as_object_mut()?.retain(|key, _| key != "start" && key != "schedule");

    let mut workflow = json!({ "document": document, "do": [{ "source": task }] });
    for (key, value) in ["use", "evaluate"].into_iter().filter_map(|key| Some((key, file.get(key)?))) {
        workflow[key] = value.clone();
    }
    if let Some(list) = file.pointer(LIST) {
        workflow["output"] = json!({ "as": list });
    }
    Some(workflow)
}

pub(super) fn read(place: &Place<'_>, reader: &mut Reader) -> Option<Start> {
    let what = "`metadata.fleet.start`";
    let mut fields = Fields::open(place, what, reader)?;
    reader.requires_interpreter(Feature::Start);
    let name = fields.optional("name", reader, non_empty_text);
    let chosen = fields.exactly_one(&KINDS, what, reader);
    fields.finish(what, reader);

    let (kind, place) = chosen?;
    let what = format!("`start.{kind}`");
    let mut fields = Fields::open(&place, &what, reader)?;
    let settings = read_settings(kind, &mut fields, reader);
    fields.finish(&what, reader);
    Some(Start { kind, name, settings })
}

fn read_settings(kind: &str, fields: &mut Fields<'_>, reader: &mut Reader) -> Value {
    match kind {
        "webhook" => {
            let auths = AUTHS.map(|auth| (auth, auth));
            let auth = fields.optional("auth", reader, |place, reader| word(place, reader, &auths));
            let wait = fields.optional("wait", reader, boolean);
            json!({ "auth": auth.unwrap_or(AUTHS[0]), "wait": wait.unwrap_or_default() })
        }
        "form" => json!({ "form": true }),
        "mail" => json!({
            "mail": fields.required("account", reader, non_empty_text),
            "folder": fields.optional("folder", reader, non_empty_text),
            "checkEveryMs": fields.optional("every", reader, read_interval),
        }),
        "folder" => json!({
            "directory": fields.required("path", reader, non_empty_text),
            "patterns": fields.optional("pattern", reader, non_empty_text).as_slice(),
            "recursive": fields.optional("recursive", reader, boolean).unwrap_or_default(),
            "shared": fields.optional("shared", reader, boolean).unwrap_or_default(),
        }),
        "poll" => {
            fields.required("source", reader, literal_object);
            fields.optional("list", reader, non_empty_text);
            json!({
                "itemKey": fields.required("key", reader, read_key),
                "checkEveryMs": fields.optional("every", reader, read_interval),
                "includeExisting": fields.optional("includeExisting", reader, boolean).unwrap_or_default(),
            })
        }
        _ => json!({}),
    }
}

fn read_interval(place: &Place<'_>, reader: &mut Reader) -> Option<u64> {
    let interval_ms = constant_milliseconds(place, reader)?;
    if !(1_000..=86_400_000).contains(&interval_ms) {
        reader.problem(place, "must be from 1 second to 1 day");
    }
    Some(interval_ms)
}

fn read_key(place: &Place<'_>, reader: &mut Reader) -> Option<String> {
    let key = non_empty_text(place, reader)?;
    if let Err(problem) = expr::check(&key, &[]) {
        reader.problem(place, format!("must be an expression such as `.id`: {problem}"));
    }
    Some(key)
}

/// Checks the parts of a start that depend on the rest of the file.
pub(crate) fn check(root: &Node, workflow: Option<&Workflow>, is_for_author: bool, reader: &mut Reader) {
    let Some(node) = root.at(START) else { return };
    if is_for_author {
        check_source(root, node, reader);
    }

    let name = workflow.and_then(|workflow| Some(workflow.document.fleet.start.as_ref()?.name(&workflow.document)));
    if let Some(name) = name.filter(|name| !is_name(name)) {
        let message = format!(
            "`{name}` cannot be the name of a trigger or queue; set `name` to at most {NAME_BYTES_MAX} of a-z, 0-9, `-`, \
             `_` and `.`, with a letter or digit first"
        );
        reader.problem_at(format!("{START}/name"), node.position, message);
    }
    if node.get("form").is_some() && root.at("/input/schema/document/properties").is_none() {
        let message = "a form needs at least one field in `input.schema.document.properties`";
        reader.problem_at(format!("{START}/form"), node.position, message);
    }
    if let Some(kind) = ["mail", "folder"].into_iter().find(|kind| node.get(kind).is_some())
        && root.at("/input/schema/document").is_some_and(|schema| refuses_events(&schema.to_value()))
    {
        let message = "this start gives each job a list with one event, which `input.schema` refuses; remove the \
                       schema, or describe an `array` of objects";
        reader.problem_at(format!("{START}/{kind}"), node.position, message);
    }
}

/// Whether the types or the least length in `schema` exclude every list with one object.
fn refuses_events(schema: &Value) -> bool {
    let excludes = |schema: &Value, wanted: &str| match &schema["type"] {
        Value::String(only) => only != wanted,
        Value::Array(types) => types.iter().all(|one| one != wanted),
        _ => false,
    };
    let first = schema.pointer("/prefixItems/0").unwrap_or(&schema["items"]);
    let any_refuses = |key: &str| schema[key].as_array().is_some_and(|parts| parts.iter().any(refuses_events));
    let all_refuse = |key: &str| schema[key].as_array().is_some_and(|parts| parts.iter().all(refuses_events));

    excludes(schema, "array")
        || excludes(first, "object")
        || schema["minItems"].as_u64() > Some(1)
        || any_refuses("allOf")
        || all_refuse("anyOf")
        || all_refuse("oneOf")
}

/// Reports the problems of the source workflow at their places in the file. Its other parts are checked with the file.
fn check_source(root: &Node, start: &Node, reader: &mut Reader) {
    let Some(source) = source_workflow(&root.to_value()) else { return };
    let problems = match crate::parse(source.to_string().as_bytes()) {
        Ok(parsed) => [parsed.warnings, parsed.notes].concat(),
        Err(problems) => problems,
    };

    for problem in problems {
        let pointer = match problem.pointer.strip_prefix("/do/0/source") {
            Some(rest) => format!("{SOURCE}{rest}"),
            None if problem.pointer == "/output/as" => LIST.to_owned(),
            None => continue,
        };
        let position = root.at(&pointer).unwrap_or(start).position;
        match problem.severity {
            Severity::Error => reader.problem_at(pointer, position, problem.message),
            severity => reader.note(pointer, position, severity, problem.message),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schema_of_a_mail_or_folder_start_must_accept_a_list_with_one_event() {
        for start in ["mail: {account: a}", "folder: {path: /in}"] {
            for (schema, fits) in [
                ("{type: object}", false),
                ("{type: array, items: {type: string}}", false),
                ("{minItems: 2}", false),
                ("{anyOf: [{type: object}, {type: string}]}", false),
                ("{anyOf: [{type: object}, {type: array}]}", true),
                ("{type: [object, array], items: {type: object}}", true),
            ] {
                let file = format!(
                    "document: {{dsl: 1.0.3, namespace: a, name: b, version: 1.0.0, metadata: {{fleet: {{start: {{{start}}}}}}}}}\n\
                     input: {{schema: {{document: {schema}}}}}\ndo: [{{s: {{set: {{x: 1}}}}}}]"
                );
                assert_eq!(crate::parse(file.as_bytes()).is_ok(), fits, "{file}");
            }
        }
    }

    #[test]
    fn mistakes_in_a_start_are_reported_at_their_place() {
        for (start, pointer, part) in [
            ("{webhook: {}, queue: {}}", "", "exactly one"),
            ("{webhook: {auth: none}}", "/webhook/auth", "anybody"),
            ("{webhook: {}, name: A/b}", "/name", "cannot be the name"),
            ("{form: {}}", "/form", "at least one field"),
            ("{mail: {account: a, every: 1ms}}", "/mail/every", "1 second"),
            ("{poll: {source: {set: {a: 1}}, key: id}}", "/poll/key", "such as `.id`"),
            ("{poll: {source: {set: {a: '${ $no }'}}, key: .id}}", "/poll/source/set/a", "$no"),
        ] {
            let file = format!(
                "document: {{dsl: 1.0.3, namespace: a, name: b, version: 1.0.0, metadata: {{fleet: {{start: {start}}}}}}}\n\
                 do: [{{s: {{set: {{x: 1}}}}}}]"
            );
            let problem = crate::parse(file.as_bytes()).expect_err(start).remove(0);
            assert_eq!(problem.pointer, format!("{START}{pointer}"));
            assert!(problem.message.contains(part), "{}", problem.message);
        }
    }
}
