//! Tests of the pure parts: the document of the configuration, the comparison of nodes, and the checks.

#[path = "suite/aliases.rs"]
mod aliases;
#[path = "suite/checks.rs"]
mod checks;
#[path = "suite/document.rs"]
mod document;

use fleet_diagnostics::config::Document;

/// The environment with these `variables`.
fn lookup(variables: &[(&str, &str)]) -> impl Fn(&str) -> Option<String> {
    |name| variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
}

/// The file `f.yaml` with this `text`.
fn parse(text: &str, variables: &[(&str, &str)]) -> Document {
    Document::parse("f.yaml", text, &lookup(variables))
}

/// The public value and the origin of `key`.
fn shown(document: &Document, key: &str) -> (String, String) {
    let entry = document.entries().into_iter().find(|entry| entry.key == key);
    entry.map(|entry| (entry.value, entry.origin)).unwrap_or_default()
}
