//! Makes the definition of a workflow from its source, and from what the process says about it.

use std::collections::BTreeSet;

use fleet_workflow::dsl::call::code::{ANY_CHILD, CodeCall, PROJECT_FILE};
use fleet_workflow::dsl::call::state::{self, STATE};
use fleet_workflow::dsl::tools::standard;
use fleet_workflow::without_nulls;
use serde::Deserialize;
use serde_json::{Map, Value, json};

/// A workflow function with its settings. The reader of the definition checks their values.
#[derive(Debug, Deserialize)]
pub struct Description {
    /// `namespace/name`.
    pub name: String,
    version: Value,
    title: Option<Value>,
    summary: Option<Value>,
    input: Option<Value>,
    secrets: Option<Vec<String>>,
    tools: Option<Vec<String>>,
    children: Option<Vec<String>>,
    timeout: Option<Value>,
    schedule: Option<Value>,
    settings: Option<Map<String, Value>>,
}

/// A workflow function whose name has only one part.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the name `{name}` is not NAMESPACE/NAME")]
pub struct MissingNamespace {
    /// That name.
    pub name: String,
}

/// The definition of the workflow `described` in the files of `call`. The `unimported` ones add nothing to its needs.
///
/// # Errors
/// If its name has no namespace.
pub fn definition(
    call: &CodeCall,
    unimported: &BTreeSet<String>,
    described: Description,
) -> Result<Value, MissingNamespace> {
    let Description { name, version, title, summary, input, secrets, tools, children, timeout, schedule, settings } =
        described;
    let (namespace, name) = name.split_once('/').ok_or_else(|| MissingNamespace { name: name.clone() })?;
    let mut program = call.clone();
    program.files.retain(|path, _| !unimported.contains(path));
    let tools: BTreeSet<String> = tools
        .into_iter()
        .flatten()
        .chain(named_servers(&program))
        .chain(named_state(&program, settings.as_ref()))
        .collect();
    let with = without_nulls(json!({
        "language": call.language.as_str(),
        "main": call.main,
        "tools": (!tools.is_empty()).then_some(tools),
        "children": children.or_else(|| has_children(&program).then(|| vec![ANY_CHILD.to_owned()])),
        "image": call.image,
        "project": call.files.contains_key(PROJECT_FILE).then_some(true),
        "files": call.files,
    }));
    let metadata = settings.filter(|settings| !settings.is_empty()).map(|settings| json!({ "fleet": settings }));
    let timeout = timeout.map(|after| if after.is_number() { json!({ "milliseconds": after }) } else { after });
    Ok(without_nulls(json!({
        "document": without_nulls(json!({
            "dsl": "1.0.3",
            "namespace": namespace,
            "name": name,
            "version": version,
            "title": title,
            "summary": summary,
            "metadata": metadata,
        })),
        "input": input.map(|document| json!({ "schema": { "document": document } })),
        "use": secrets.filter(|secrets| !secrets.is_empty()).map(|secrets| json!({ "secrets": secrets })),
        "timeout": timeout.map(|after| json!({ "after": after })),
        "schedule": schedule,
        "do": [{ name: { "call": "code", "with": with } }],
    })))
}

/// The standard servers of which a tool stands in quotes in the source, as in `"pdf.text"`.
fn named_servers(call: &CodeCall) -> impl Iterator<Item = String> {
    let is_named = |name: String| has_quoted(call, &name);
    standard().iter().filter(move |tool| is_named(tool.call())).map(|tool| tool.server.clone())
}

/// `state` if one of its functions stands in quotes in the source, and the `settings` declare no server with this name.
fn named_state(call: &CodeCall, settings: Option<&Map<String, Value>>) -> Option<String> {
    let is_declared = settings.and_then(|settings| settings.get("tools")).is_some_and(|servers| match servers {
        Value::Array(names) => names.iter().any(|name| name == STATE),
        servers => servers.get(STATE).is_some(),
    });
    (!is_declared && state::FUNCTIONS.iter().any(|function| has_quoted(call, function.call))).then(|| STATE.to_owned())
}

fn has_quoted(call: &CodeCall, name: &str) -> bool {
    has_any(call, &['"', '\'', '`'].map(|quote| format!("{quote}{name}{quote}")))
}

/// Whether the source contains one of `texts`.
fn has_any(call: &CodeCall, texts: &[impl AsRef<str>]) -> bool {
    sources(call).any(|source| texts.iter().any(|text| source.contains(text.as_ref())))
}

fn sources(call: &CodeCall) -> impl Iterator<Item = &str> {
    call.files.iter().filter(|(path, _)| crate::language_of(path).is_some()).map(|(_, source)| source.as_str())
}

fn has_children(call: &CodeCall) -> bool {
    has_any(call, &[".child(", ".child<"]) || sources(call).any(detaches_child)
}

/// Many libraries have a method `detach`, so a call counts only on `job`, or if it begins with the name of a step.
fn detaches_child(source: &str) -> bool {
    source.split(".detach(").zip(source.split(".detach(").skip(1)).any(|(before, after)| {
        let before = before.strip_suffix(".start").unwrap_or(before);
        let receiver = before.rsplit(|letter: char| !letter.is_alphanumeric() && letter != '_').next();
        let arguments = after.trim_start();
        let has_name = arguments.trim_start_matches('f').starts_with(['"', '\'', '`']);
        has_name || (receiver == Some("job") && !arguments.starts_with(')'))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_project_needs_a_new_robot() {
        for (file, interpreter) in [("b.py", 9), (PROJECT_FILE, 10)] {
            let files = ["a.py", file].map(|name| (name.to_owned(), "{}".to_owned())).into();
            let call = CodeCall { main: "a.py".to_owned(), files, ..CodeCall::default() };
            let described = json!({ "name": "shop/order", "version": "1.0.0" });
            let definition = definition(&call, &BTreeSet::new(), serde_json::from_value(described).unwrap()).unwrap();
            let parsed = fleet_workflow::parse(definition.to_string().as_bytes()).unwrap();
            assert_eq!(parsed.workflow.interpreter, interpreter);
        }
    }

    #[test]
    fn definition_needs_what_its_source_names() {
        let source = "job.call('read', 'pdf.text')  # not sheet.read, and \"${ no expression\" or {{name}}";
        let files = [("a.py".to_owned(), source.to_owned())].into();
        let call = CodeCall { main: "a.py".to_owned(), files, ..CodeCall::default() };
        let described = json!({
            "name": "shop/order", "version": "1.0.0", "secrets": ["erp"], "tools": ["sql"], "timeout": 5000,
            "settings": { "tools": ["billing"] },
        });
        let definition = definition(&call, &BTreeSet::new(), serde_json::from_value(described).unwrap()).unwrap();
        let parsed = fleet_workflow::parse(definition.to_string().as_bytes()).unwrap();
        assert_eq!(parsed.notes, []);
        let needs = ["program:python", "secret:erp", "shell", "tool:billing", "tool:pdf", "tool:sql"];
        assert_eq!(fleet_workflow::needs(&parsed.workflow), needs);
    }

    #[test]
    fn only_a_detach_with_a_name_declares_children() {
        let calls = ["job.start.detach('a', b)", "job.detach(\n  f'a-{n}', b)", "print_job.detach()", "a.detach(file)"];
        assert_eq!(calls.map(detaches_child), [true, true, false, false]);

        let calls = ["x = job.detach(name, b)", "job.start.detach(name=a)", "print_job.detach(a)", "job.detach()"];
        assert_eq!(calls.map(detaches_child), [true, true, false, false]);
    }
}
