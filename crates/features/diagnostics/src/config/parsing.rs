//! Turns the text of one file into a document.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use fleet_workflow::source::{self, Content, Node};
use serde_json::Value;

use super::document::{Document, Leaf, Path};
use super::variables::{self, Lookup};
use super::{aliases, redaction};

/// Every key with its default.
const REFERENCE: &str = include_str!("../../../../../config/fleetd.yaml");

impl Document {
    /// Reads the YAML or JSON `text` of `file`, expands its variables and renames its aliases. Errors are in
    /// [`Self::problems`].
    pub fn parse(file: &str, text: &str, lookup: Lookup<'_>) -> Self {
        let mut document = Self::literal(file, text);
        // The variables in these keys need not be set.
        aliases::remove_unused(&mut document);
        for (path, mut leaf) in std::mem::take(&mut document.leaves) {
            let (key, mut problems) = (path.join("."), Vec::new());
            let expanded = variables::expand(&leaf.value, lookup, &mut problems);
            let place = document.place(&key).to_owned();
            document.problems.extend(problems.iter().map(|problem| format!("{place}: {key}: {problem}")));
            let Some((value, masked)) = expanded else { continue };
            if value != masked {
                leaf.origin.push_str(" with a variable");
            }
            document.leaves.insert(path.clone(), Leaf { value, public: redaction::public(&path, &masked), ..leaf });
        }
        aliases::rename(&mut document);
        document
    }

    /// The defaults of all keys.
    pub(super) fn defaults() -> Self {
        static PARSED: LazyLock<Document> = LazyLock::new(|| Document::literal("", REFERENCE));

        let mut defaults = PARSED.clone();
        defaults.leaves.values_mut().for_each(|leaf| "default".clone_into(&mut leaf.origin));
        defaults
    }

    fn literal(file: &str, text: &str) -> Self {
        let mut document = Self { files: vec![file.to_owned()], ..Self::default() };
        // This parser knows the lines. The other one decides about the values, because it also supports merge keys.
        if let Ok(tree) = source::parse(text.as_bytes()) {
            note_places(file, "", &tree.root, &mut document.places);
        }
        match serde_saphyr::from_str::<Value>(text) {
            Ok(Value::Null) => {}
            Ok(Value::Object(members)) => members.into_iter().for_each(|(name, value)| document.add(vec![name], value)),
            Ok(_) => document.problems.push(format!("{file}: expected a mapping of sections such as `node:`")),
            // The lines around the mistake may contain a password.
            Err(error) => document.problems.push(format!("read configuration {file}: {}", error.without_snippet())),
        }
        document
    }

    fn add(&mut self, path: Path, value: Value) {
        match value {
            Value::Object(members) if !members.is_empty() => {
                for (name, value) in members {
                    self.add([path.as_slice(), &[name]].concat(), value);
                }
            }
            value => {
                let (origin, public) = (self.place(&path.join(".")).to_owned(), redaction::public(&path, &value));
                self.leaves.insert(path, Leaf { value, public, origin });
            }
        }
    }
}

fn note_places(file: &str, key: &str, node: &Node, places: &mut BTreeMap<String, String>) {
    let mut note = |key: String, line: u32, node: &Node| {
        note_places(file, &key, node, places);
        places.insert(key, format!("{file}:{line}"));
    };
    match &node.content {
        Content::Object(members) => {
            let dot = if key.is_empty() { "" } else { "." };
            for member in members {
                note(format!("{key}{dot}{}", member.key), member.position.line, &member.value);
            }
        }
        Content::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                note(format!("{key}[{index}]"), item.position.line, item);
            }
        }
        Content::Null | Content::Boolean(_) | Content::Number(_) | Content::Text(_) => {}
    }
}
