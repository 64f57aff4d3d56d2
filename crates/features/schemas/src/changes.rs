//! Finds the changes of a JSON Schema that break its users. Pure.
//!
//! A change breaks if data that was valid may be invalid now, or if a property is gone. A new optional property does not. The
//! comparison is careful: it reports every change of a keyword that it cannot prove harmless.

use std::collections::BTreeSet;

use fleet_core::text::cut;
use serde_json::{Map, Value};

/// Keywords that decide nothing about the data. Definitions count where they are used.
const ANNOTATIONS: [&str; 16] = [
    "$comment",
    "$defs",
    "$id",
    "$anchor",
    "id",
    "contentEncoding",
    "contentMediaType",
    "default",
    "definitions",
    "deprecated",
    "description",
    "example",
    "examples",
    "readOnly",
    "title",
    "writeOnly",
];
const LOWER_BOUNDS: [&str; 5] = ["minimum", "exclusiveMinimum", "minLength", "minItems", "minProperties"];
const UPPER_BOUNDS: [&str; 5] = ["maximum", "exclusiveMaximum", "maxLength", "maxItems", "maxProperties"];
/// Keywords whose removal leaves values to another keyword, or to a stricter default.
const DIVIDING: [&str; 3] = ["minContains", "patternProperties", "prefixItems"];
/// Most pairs of schemas that are compared, and most levels of them.
const STEPS_MAX: usize = 100_000;
const DEPTH_MAX: usize = 100;

/// The changes from `old` to `new` that break users, each with its place in the data.
pub fn breaking_changes(old: &Value, new: &Value) -> Vec<String> {
    let mut comparison = Comparison { roots: [old, new], open: Vec::new(), steps_left: STEPS_MAX };
    let mut changes = comparison.schemas("", old, new);
    if old.get("$schema") != new.get("$schema") {
        changes.push(at("", "`$schema` has changed, and with it the meaning of keywords"));
    }
    changes.dedup();
    changes
}

fn at(place: &str, what: &str) -> String {
    format!("{}: {}", if place.is_empty() { "/" } else { cut(place, 200) }, cut(what, 200))
}

struct Comparison<'a> {
    roots: [&'a Value; 2],
    /// The pairs that are being compared. A schema may refer to itself.
    open: Vec<(&'a Value, &'a Value)>,
    steps_left: usize,
}

/// The keywords of a schema that decide something.
fn rules(schema: &Value) -> impl Iterator<Item = (&String, &Value)> {
    let is_rule = |key: &str| !ANNOTATIONS.contains(&key) && key != "$schema" && !key.starts_with("x-");
    schema.as_object().into_iter().flatten().filter(move |(key, _)| is_rule(key))
}

/// What the reference `target` means in the document `root`.
fn referred<'a>(root: &'a Value, target: &Value) -> Option<&'a Value> {
    root.pointer(target.as_str()?.strip_prefix('#')?)
}

/// `schema`, or what it refers to if it says nothing else.
fn resolved<'a>(root: &'a Value, schema: &'a Value) -> &'a Value {
    let next = |schema: &&'a Value| referred(root, schema.get("$ref")?).filter(|_| rules(schema).count() == 1);
    std::iter::successors(Some(schema), next).take(DEPTH_MAX).last().unwrap_or(schema)
}

fn types(value: &Value) -> Vec<&str> {
    value.as_str().into_iter().chain(list(value).iter().filter_map(Value::as_str)).collect()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The only values that `schema` allows, if it lists them.
fn values(schema: &Value) -> Option<&[Value]> {
    schema.get("const").map(std::slice::from_ref).or_else(|| schema.get("enum").map(list))
}

impl<'a> Comparison<'a> {
    fn schemas(&mut self, place: &str, old: &'a Value, new: &'a Value) -> Vec<String> {
        let (old, new) = (resolved(self.roots[0], old), resolved(self.roots[1], new));
        if *old == false || self.open.iter().any(|(one, other)| std::ptr::eq(*one, old) && std::ptr::eq(*other, new)) {
            return Vec::new();
        }
        if *new == false {
            return vec![at(place, "it is no longer allowed")];
        }
        if self.steps_left == 0 || self.open.len() >= DEPTH_MAX {
            return vec![at("", "the schemas are too complex to compare")];
        }
        self.steps_left -= 1;
        self.open.push((old, new));
        let mut changes = self.properties(place, old, new);
        for (key, value) in rules(new) {
            changes.extend(self.keyword(place, key, old, value));
        }
        let is_closed = rules(new).any(|(key, _)| key.starts_with("unevaluated"));
        let gone = rules(old).filter(|(key, value)| {
            new.get(key).is_none() && (is_closed || DIVIDING.contains(&key.as_str()) || may_have_properties(key, value))
        });
        changes.extend(gone.map(|(key, _)| at(place, &format!("`{key}` was removed"))));
        self.open.pop();
        changes
    }

    fn properties(&mut self, place: &str, old: &'a Value, new: &'a Value) -> Vec<String> {
        let mut changes = Vec::new();
        for (name, before) in old["properties"].as_object().into_iter().flatten() {
            let place = format!("{place}/{name}");
            match new["properties"].get(name) {
                Some(after) => changes.extend(self.schemas(&place, before, after)),
                None => changes.push(at(&place, "the property was removed")),
            }
        }
        // A map gives its keys a meaning, so a new property may take one of them.
        let patterns = old["patternProperties"].as_object().into_iter().flat_map(Map::values);
        for others in
            old.get("additionalProperties").filter(|others| rules(others).next().is_some()).into_iter().chain(patterns)
        {
            let added = new["properties"]
                .as_object()
                .into_iter()
                .flatten()
                .filter(|(name, _)| old["properties"].get(name).is_none());
            for (name, after) in added {
                changes.extend(self.schemas(&format!("{place}/{name}"), others, after));
            }
        }
        changes
    }

    /// The changes by the keyword `key`, which has `value` in the new schema.
    fn keyword(&mut self, place: &str, key: &str, old: &'a Value, value: &'a Value) -> Vec<String> {
        let (before, one) = (old.get(key), |what: String| vec![at(place, &what)]);
        let bounds = before.and_then(Value::as_f64).zip(value.as_f64());
        match key {
            "properties" => Vec::new(),
            "required" => {
                let added = list(value).iter().filter(|name| !list(&old[key]).contains(name)).filter_map(Value::as_str);
                added.map(|name| at(&format!("{place}/{name}"), "the property is required now")).collect()
            }
            "type" if before.is_some() => {
                let is_kept =
                    |name: &&str| types(value).iter().any(|own| own == name || (*own, *name) == ("number", "integer"));
                let lost = types(&old[key]).into_iter().filter(|name| !is_kept(name));
                lost.map(|name| at(place, &format!("the type {name} is no longer allowed"))).collect()
            }
            "enum" | "const" if values(old).is_some() => {
                let allowed = if key == "enum" { list(value) } else { std::slice::from_ref(value) };
                let lost = values(old).into_iter().flatten().filter(|one| !allowed.contains(one));
                lost.map(|lost| at(place, &format!("the value {lost} is no longer allowed"))).collect()
            }
            "items" | "additionalProperties" | "propertyNames" if !value.is_array() && !old[key].is_array() => {
                let changes = self.schemas(&format!("{place}/*"), before.unwrap_or(&Value::Bool(true)), value);
                if *value == false && !changes.is_empty() { one(format!("`{key}` is false now")) } else { changes }
            }
            "anyOf" if before.is_some() => {
                let lost = (1..)
                    .zip(list(&old[key]))
                    .filter(|(_, was)| !list(value).iter().any(|is| self.schemas(place, was, is).is_empty()));
                lost.map(|(number, _)| at(place, &format!("the alternative {number} of `anyOf` is no longer allowed")))
                    .collect()
            }
            "allOf" if list(&old[key]).len() >= list(value).len() => {
                list(&old[key]).iter().zip(list(value)).flat_map(|(was, is)| self.schemas(place, was, is)).collect()
            }
            "$ref" => {
                match before.and_then(|target| referred(self.roots[0], target)).zip(referred(self.roots[1], value)) {
                    Some((was, is)) => self.schemas(place, was, is),
                    None if before == Some(value) && self.has_same_definitions() => Vec::new(),
                    None => one("`$ref` has changed".to_owned()),
                }
            }
            "uniqueItems" if *value == false => Vec::new(),
            _ if LOWER_BOUNDS.contains(&key) && bounds.is_some_and(|(was, is)| is < was) => Vec::new(),
            _ if UPPER_BOUNDS.contains(&key) && bounds.is_some_and(|(was, is)| is > was) => Vec::new(),
            _ => match before {
                Some(before) if self.is_same(before, value, &mut BTreeSet::new()) => Vec::new(),
                Some(before) if !value.is_object() && !value.is_array() => {
                    one(format!("`{key}` has changed from {before} to {value}"))
                }
                Some(_) => one(format!("`{key}` has changed, and may refuse data that was valid")),
                None => one(format!("`{key}` is new")),
            },
        }
    }

    fn has_same_definitions(&self) -> bool {
        ["$defs", "definitions"].iter().all(|key| self.roots[0].get(key) == self.roots[1].get(key))
    }

    /// Whether two parts of schemas are equal, with all that they refer to. `seen` has the references that were followed.
    fn is_same(&self, old: &'a Value, new: &'a Value, seen: &mut BTreeSet<&'a str>) -> bool {
        let mut open = vec![(old, new)];
        while let Some((old, new)) = open.pop() {
            if old != new {
                return false;
            }
            for target in references(old).into_iter().filter(|target| seen.insert(target.as_str().unwrap_or_default()))
            {
                match referred(self.roots[0], target).zip(referred(self.roots[1], target)) {
                    Some(pair) => open.push(pair),
                    None if self.has_same_definitions() => {}
                    None => return false,
                }
            }
        }
        true
    }
}

/// Whether properties may go with the keyword `key`. Those of `properties` itself are compared one by one.
fn may_have_properties(key: &str, value: &Value) -> bool {
    fn names_any(part: &Value) -> bool {
        let members = part.as_object().into_iter().flat_map(Map::values);
        part.get("properties").or(part.get("$ref")).is_some() || members.chain(list(part)).any(names_any)
    }
    key == "$ref" || key != "properties" && names_any(value)
}

/// The targets of all references in `part`.
fn references(part: &Value) -> Vec<&Value> {
    let members = part.as_object().into_iter().flat_map(Map::values);
    let own = part.get("$ref").filter(|target| target.is_string());
    own.into_iter().chain(members.chain(list(part)).flat_map(references)).collect()
}

#[cfg(test)]
mod tests;
