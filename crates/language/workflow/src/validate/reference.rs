//! Checks that every name a task refers to is defined under `use`.

use std::collections::{BTreeMap, BTreeSet};

use crate::dsl::duration::Length;
use crate::dsl::reader::{Component, Reader};
use crate::machine::INTERPRETER_VERSION;
use crate::source::{Content, Node};

/// Maximum number of names in a message.
const NAMES_LISTED: usize = 8;

/// Reports every reference to an undefined component. The names are taken from the tree, so a component that has
/// problems of its own still counts as defined.
pub(super) fn check(root: &Node, reader: &mut Reader) {
    let mut known: BTreeMap<Component, BTreeSet<&str>> = BTreeMap::new();
    for reference in std::mem::take(&mut reader.references) {
        let names = known.entry(reference.component).or_insert_with(|| names(root, reference.component));
        if names.contains(reference.name.as_str()) {
            continue;
        }
        let key = reference.component.key();
        let hint = match reader.suggestion(&reference.name, names.iter().copied()) {
            Some(close) => format!("did you mean `{close}`?"),
            None if reference.component == Component::Function && reference.name.contains('.') => {
                "if it is a tool, add its server to `metadata.fleet.tools`".to_owned()
            }
            None if reference.component == Component::Timeout
                && Length::parse_in(&reference.name, INTERPRETER_VERSION).is_ok() =>
            {
                format!("for a duration, write `timeout: {{after: {}}}`", reference.name)
            }
            None if names.is_empty() => format!("`use.{key}` is missing or empty"),
            None => {
                format!("use one of {}", names.iter().take(NAMES_LISTED).copied().collect::<Vec<_>>().join(", "))
            }
        };
        let message = format!("no `{}` in `use.{key}`; {hint}", reference.name);
        reader.problem_at(reference.pointer, reference.position, message);
    }
}

fn names(root: &Node, component: Component) -> BTreeSet<&str> {
    let listed = root.get("use").and_then(|components| components.get(component.key()));
    match listed.map(|node| &node.content) {
        Some(Content::Object(members)) => members.iter().map(|member| member.key.as_str()).collect(),
        Some(Content::Array(items)) => items.iter().filter_map(as_text).collect(),
        _ => BTreeSet::new(),
    }
}

fn as_text(node: &Node) -> Option<&str> {
    match &node.content {
        Content::Text(text) => Some(text),
        _ => None,
    }
}
