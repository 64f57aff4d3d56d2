//! The document: values by their path.
//!
//! Invariant: only [`Document::to_value`] returns secrets. Entries, changes and messages have none.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::Digest;
use fleet_protocol::pb::v1;
use serde_json::{Map, Value};

use super::keys::is_reloadable;
use super::{hints, redaction};

/// The names of the mappings that lead to a value.
pub(super) type Path = Vec<String>;

/// A value that is not a mapping with members. A list is one value.
#[derive(Clone)]
pub(super) struct Leaf {
    pub(super) value: Value,
    /// The value without secrets.
    pub(super) public: Value,
    pub(super) origin: String,
}

/// The merged configuration.
#[derive(Clone, Default)]
pub struct Document {
    pub(super) leaves: BTreeMap<Path, Leaf>,
    /// File and line of every key, including sections and the keys inside lists.
    pub(super) places: BTreeMap<String, String>,
    /// The files that were read. Later ones override earlier ones.
    pub files: Vec<String>,
    /// The name of the selected environment.
    pub environment: Option<String>,
    /// The key that names an environment in the files, and that name.
    pub(super) named_environment: Option<(&'static str, String)>,
    /// The place at which the file of a robot names its orchestrator. Such a node is meant to join a fleet.
    pub orchestrator: Option<String>,
    /// The errors that were found before the settings are read.
    pub problems: Vec<String>,
    /// The keys and variables that have no effect, each with the reason.
    pub warnings: Vec<String>,
}

impl Document {
    /// Sets `key` to a `value` that comes from `origin`.
    pub fn set(&mut self, key: &str, value: Value, origin: &str) {
        let path = path_of(key);
        let public = redaction::public(&path, &value);
        self.insert(path, Leaf { value, public, origin: origin.to_owned() });
    }

    /// Whether `key`, or a key below it, has a value.
    pub fn has(&self, key: &str) -> bool {
        let wanted = path_of(key);
        self.leaves.iter().any(|(path, leaf)| path.starts_with(&wanted) && !leaf.value.is_null())
    }

    /// Applies `layer`: mappings are merged, all other values are replaced.
    pub fn merge(&mut self, layer: Self) {
        layer.leaves.into_iter().for_each(|(path, leaf)| self.insert(path, leaf));
        self.places.extend(layer.places);
        self.files.extend(layer.files);
        self.named_environment = layer.named_environment.or(self.named_environment.take());
        self.orchestrator = layer.orchestrator.or(self.orchestrator.take());
        self.problems.extend(layer.problems);
        self.warnings.extend(layer.warnings);
    }

    pub(super) fn insert(&mut self, path: Path, leaf: Leaf) {
        // A section whose keys are all commented out changes nothing.
        let is_empty = leaf.value.is_null() || leaf.value.is_object();
        if is_empty && self.leaves.keys().any(|other| other.len() > path.len() && other.starts_with(&path)) {
            return;
        }
        self.leaves.retain(|other, _| !other.starts_with(&path) && !path.starts_with(other));
        self.leaves.insert(path, leaf);
    }

    /// Removes `key` with the keys below it. Returns their place, if there were any.
    pub(super) fn remove(&mut self, key: &str) -> Option<String> {
        let (removed, count) = (path_of(key), self.leaves.len());
        self.leaves.retain(|path, _| !path.starts_with(&removed));
        (self.leaves.len() < count).then(|| self.place(key).to_owned())
    }

    /// The document as nested mappings, with its secrets.
    pub fn to_value(&self) -> Value {
        self.nested(|leaf| &leaf.value)
    }

    /// The same without secrets.
    pub fn to_public_value(&self) -> Value {
        self.nested(|leaf| &leaf.public)
    }

    fn nested(&self, value: fn(&Leaf) -> &Value) -> Value {
        let mut root = Value::Object(Map::new());
        for (path, leaf) in &self.leaves {
            // No path is the beginning of another, so each step finds a mapping or creates one.
            *path.iter().fold(&mut root, |parent, name| &mut parent[name.as_str()]) = value(leaf).clone();
        }
        root
    }

    /// The document with the default for each key that it does not set.
    #[must_use]
    pub fn with_defaults(&self) -> Self {
        let mut complete = Self { leaves: Self::defaults().leaves, ..self.clone() };
        for (path, leaf) in self.leaves.iter().filter(|(_, leaf)| !leaf.value.is_null()) {
            complete.insert(path.clone(), leaf.clone());
        }
        complete
    }

    /// The document with the reloadable keys of `new`, and its own values for all other keys.
    #[must_use]
    pub fn reloaded(&self, new: &Self) -> Self {
        let is_applied = |path: &Path| is_reloadable(&path.join("."));
        let kept = self.leaves.iter().filter(|(path, _)| !is_applied(path));
        let mut reloaded = Self { leaves: BTreeMap::new(), ..new.clone() };
        for (path, leaf) in kept.chain(new.leaves.iter().filter(|(path, _)| is_applied(path))) {
            reloaded.insert(path.clone(), leaf.clone());
        }
        reloaded
    }

    /// All keys, sorted.
    pub fn entries(&self) -> Vec<v1::ConfigEntry> {
        let entry = |(path, leaf): (&Path, &Leaf)| v1::ConfigEntry {
            key: path.join("."),
            value: leaf.public.to_string(),
            origin: leaf.origin.clone(),
            reloadable: is_reloadable(&path.join(".")),
            digest: Digest::of(comparable(&leaf.value).to_string().as_bytes()).0.to_vec(),
        };
        self.leaves.iter().map(entry).collect()
    }

    /// The keys that have another value in `new`, sorted.
    pub fn changes_to(&self, new: &Self) -> Vec<v1::ConfigChange> {
        let paths: BTreeSet<&Path> = self.leaves.keys().chain(new.leaves.keys()).collect();
        let change = |path: &Path| {
            let leaves = [self.leaves.get(path), new.leaves.get(path)];
            let [old, new] = leaves.map(|leaf| leaf.map_or(Value::Null, |leaf| comparable(&leaf.value)));
            let [from, to] = leaves.map(|leaf| leaf.map_or(&Value::Null, |leaf| &leaf.public).to_string());
            let key = path.join(".");
            (old != new).then(|| v1::ConfigChange { reloadable: is_reloadable(&key), key, from, to })
        };
        paths.into_iter().filter_map(change).collect()
    }

    /// A `problem` of the form `KEY: TEXT` with file and line, with a hint for an unknown key, and without secrets.
    pub fn explain(&self, problem: &str) -> String {
        let (key, text) = problem.split_once(": ").unwrap_or(("", problem));
        let hint = (text == "unknown key").then(|| hints::nearest(key)).flatten();
        let hint = hint.map(|known| format!("; did you mean `{known}`?")).unwrap_or_default();
        let mut text = text.to_owned();
        for (path, leaf) in &self.leaves {
            let own = path.join(".");
            if !key.is_empty() && (own.starts_with(key) || key.starts_with(&own)) {
                redaction::remove_from(&mut text, &leaf.value, &leaf.public);
            }
        }
        let parts = [self.place(key), key, &text];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ") + &hint
    }

    /// The place of `key` or of the nearest section that contains it, else the first file.
    pub(super) fn place(&self, key: &str) -> &str {
        let mut sections = std::iter::successors(Some(key), |key| Some(key.rsplit_once(['.', '['])?.0));
        sections.find_map(|key| self.places.get(key)).or(self.files.first()).map_or("", String::as_str)
    }
}

pub(super) fn path_of(key: &str) -> Path {
    key.split('.').map(str::to_owned).collect()
}

/// A value in a form that is equal for equal settings: variables give numbers as texts, and mappings have no order.
fn comparable(value: &Value) -> Value {
    match value {
        Value::Bool(_) | Value::Number(_) => value.to_string().into(),
        Value::Array(items) => items.iter().map(comparable).collect(),
        Value::Object(members) if members.is_empty() => Value::Null,
        Value::Object(members) => {
            let sorted: BTreeMap<&String, &Value> = members.iter().collect();
            sorted.into_iter().map(|(name, value)| (name.clone(), comparable(value))).collect()
        }
        Value::Null | Value::String(_) => value.clone(),
    }
}
