//! Seeded mutations of valid documents: values are deleted, renamed, repeated, moved, exchanged, converted to another
//! type, or replaced by the value of the same key in another document.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};

/// A simple random number generator that gives the same sequence for a seed on every machine.
pub(crate) struct Numbers(pub(crate) u64);

impl Numbers {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.next() % (bound.max(1) as u64)).expect("below a usize")
    }

    fn pick<'a, T>(&mut self, from: &'a [T]) -> Option<&'a T> {
        from.get(self.below(from.len()))
    }
}

/// The values of many documents by their keys, from which mutants are built.
pub(crate) struct Parts {
    keys: Vec<String>,
    by_key: BTreeMap<String, Vec<Value>>,
}

impl Parts {
    pub(crate) fn of<'a>(documents: impl Iterator<Item = &'a Value>) -> Self {
        let mut by_key = BTreeMap::new();
        documents.for_each(|document| collect(document, &mut by_key));
        for values in by_key.values_mut() {
            // Remove duplicates. Otherwise the values that all documents share would dominate.
            values.sort_by_cached_key(Value::to_string);
            values.dedup();
        }
        Self { keys: by_key.keys().cloned().collect(), by_key }
    }

    /// A key and a value that it has in some document.
    fn member(&self, numbers: &mut Numbers) -> (String, Value) {
        let key = numbers.pick(&self.keys).cloned().unwrap_or_default();
        let value = self.value(&key, numbers).unwrap_or_default();
        (key, value)
    }

    /// A value that this key has in some document.
    fn value(&self, key: &str, numbers: &mut Numbers) -> Option<Value> {
        numbers.pick(self.by_key.get(key)?).cloned()
    }
}

fn collect(value: &Value, by_key: &mut BTreeMap<String, Vec<Value>>) {
    match value {
        Value::Object(map) => {
            for (key, child) in map {
                by_key.entry(key.clone()).or_default().push(child.clone());
                collect(child, by_key);
            }
        }
        Value::Array(items) => items.iter().for_each(|child| collect(child, by_key)),
        _ => {}
    }
}

/// Pointers of all values of a document.
fn pointers(value: &Value, at: &str, found: &mut Vec<String>) {
    found.push(at.to_owned());
    match value {
        Value::Object(map) => {
            for (key, child) in map {
                pointers(child, &format!("{at}/{}", key.replace('~', "~0").replace('/', "~1")), found);
            }
        }
        Value::Array(items) => {
            for (index, child) in items.iter().enumerate() {
                pointers(child, &format!("{at}/{index}"), found);
            }
        }
        _ => {}
    }
}

fn substitutes() -> Vec<Value> {
    vec![
        Value::Null,
        json!(true),
        json!(0),
        json!(-1),
        json!(1.5),
        json!(3.0),
        json!(70000),
        json!(""),
        json!("text"),
        json!("${ .a }"),
        json!("PT5S"),
        json!("P"),
        json!("https://fleet.example/a"),
        json!("/a/b"),
        json!("1.0.0"),
        json!("end"),
        json!([]),
        json!(["a"]),
        json!([{}]),
        json!({}),
        json!({"a": 1}),
        json!({"use": "shared"}),
        json!({"seconds": 1}),
        json!({"when": "true", "then": "end"}),
        json!([{"task": {"set": {"a": 1}}}]),
    ]
}

/// Converts a value to another type.
fn retyped(value: &Value, pick: u64) -> Value {
    match (value, pick % 3) {
        (Value::String(text), 0) => serde_json::from_str(text).unwrap_or(json!([text])),
        (Value::Number(_) | Value::Bool(_) | Value::Null, 0) => json!(value.to_string()),
        (Value::Array(items), 0) => items.first().cloned().unwrap_or_default(),
        (Value::Object(map), 0) => map.values().next().cloned().unwrap_or_default(),
        (Value::Object(map), 1) => json!(map.iter().map(|(key, value)| json!({key: value})).collect::<Vec<_>>()),
        (value, 1) => json!([value]),
        (value, _) => json!({ "value": value }),
    }
}

/// Changes one or two positions of a document.
pub(crate) fn mutate(document: &mut Value, parts: &Parts, numbers: &mut Numbers) {
    let mut all = Vec::new();
    pointers(document, "", &mut all);
    let target = all[numbers.below(all.len())].clone();
    let other = all[numbers.below(all.len())].clone();
    match numbers.below(12) {
        0 | 1 => exchange_with_another_document(document, &target, parts, numbers),
        2 => exchange_within(document, &target, &other),
        3 => {
            if let Some(moved) = take_out(document, &other, numbers.next()) {
                put_in(document, &target, moved);
            }
        }
        4 => {
            let pick = numbers.next();
            if let Some(place) = document.pointer_mut(&target) {
                *place = retyped(place, pick);
            }
        }
        _ => change_in_place(document, &target, &other, parts, numbers),
    }
}

/// Replaces a value by one that its key has in another document, or adds a member from another document.
fn exchange_with_another_document(document: &mut Value, target: &str, parts: &Parts, numbers: &mut Numbers) {
    let key = target.rsplit('/').next().unwrap_or_default().replace("~1", "/").replace("~0", "~");
    let Some(place) = document.pointer_mut(target) else { return };
    match (parts.value(&key, numbers), place) {
        (Some(value), place) => *place = value,
        (None, Value::Object(map)) => {
            let (key, value) = parts.member(numbers);
            map.insert(key, value);
        }
        (None, _) => {}
    }
}

/// Exchanges two values unless one contains the other.
fn exchange_within(document: &mut Value, target: &str, other: &str) {
    if target.starts_with(other) || other.starts_with(target) {
        return;
    }
    let (Some(left), Some(right)) = (document.pointer(target).cloned(), document.pointer(other).cloned()) else {
        return;
    };
    if let Some(place) = document.pointer_mut(target) {
        *place = right;
    }
    if let Some(place) = document.pointer_mut(other) {
        *place = left;
    }
}

/// Removes a member or an element and returns it.
fn take_out(document: &mut Value, at: &str, pick: u64) -> Option<(String, Value)> {
    match document.pointer_mut(at)? {
        Value::Object(map) if !map.is_empty() => {
            let key = nth_key(map, pick);
            map.remove(&key).map(|value| (key, value))
        }
        Value::Array(items) if !items.is_empty() => Some(("moved".to_owned(), items.remove(index(items.len(), pick)))),
        _ => None,
    }
}

fn put_in(document: &mut Value, at: &str, (key, value): (String, Value)) {
    match document.pointer_mut(at) {
        Some(Value::Object(map)) => drop(map.insert(key, value)),
        Some(Value::Array(items)) => items.push(value),
        _ => {}
    }
}

fn change_in_place(document: &mut Value, target: &str, other: &str, parts: &Parts, numbers: &mut Numbers) {
    let donor = document.pointer(other).cloned().unwrap_or(Value::Null);
    let word = parts.member(numbers).0;
    let substitutes = substitutes();
    let substitute = substitutes[numbers.below(substitutes.len())].clone();
    let (choice, pick) = (numbers.below(7), numbers.next());
    let Some(place) = document.pointer_mut(target) else { return };
    match (choice, place) {
        (0, Value::Object(map)) if !map.is_empty() => {
            let key = nth_key(map, pick);
            map.remove(&key);
        }
        (0, Value::Array(items)) if !items.is_empty() => {
            items.remove(index(items.len(), pick));
        }
        (1, Value::Object(map)) if !map.is_empty() => {
            let key = nth_key(map, pick);
            let value = map.remove(&key).unwrap_or(Value::Null);
            map.insert(if pick.is_multiple_of(3) { format!("{key}x") } else { word }, value);
        }
        (2, Value::Object(map)) => {
            map.insert(word, substitute);
        }
        (2, Value::Array(items)) => items.push(substitute),
        (3, Value::Object(map)) => {
            map.insert(word, donor);
        }
        (3, Value::Array(items)) => items.push(donor),
        (4, Value::Array(items)) if !items.is_empty() => {
            let copy = items[index(items.len(), pick)].clone();
            items.push(copy);
        }
        (5, place) => *place = donor,
        (_, place) => *place = substitute,
    }
}

fn index(length: usize, pick: u64) -> usize {
    usize::try_from(pick % (length as u64)).expect("below a usize")
}

fn nth_key(map: &Map<String, Value>, pick: u64) -> String {
    map.keys().nth(index(map.len(), pick)).cloned().unwrap_or_default()
}

/// The valid documents to start from: those of the tests and the documentation.
pub(crate) fn documents() -> Vec<(PathBuf, Value)> {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut paths = Vec::new();
    for folder in ["tests/documents", "../../../docs/examples"] {
        for entry in fs::read_dir(here.join(folder)).into_iter().flatten().flatten() {
            paths.push(entry.path());
        }
    }
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "yaml" || extension == "json"));
    paths.sort();
    let read = |path: PathBuf| {
        let tree = fleet_workflow::source::parse(&fs::read(&path).expect("readable")).expect("a tree");
        (path, tree.root.to_value())
    };
    paths.into_iter().map(read).collect()
}
