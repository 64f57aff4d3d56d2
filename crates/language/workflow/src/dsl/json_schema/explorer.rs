//! Finds the schema of a place in a file: it puts a value of each type there, and asks the validator about it.

use serde_json::{Map, Value, json};

use super::{TASK, help};
use crate::dsl::describe::Shape;
use crate::dsl::probe::Probe;
use crate::source::pointer_join;

/// A place in a workflow that has only the values on the way to it.
pub(super) struct Spot {
    workflow: Value,
    pointer: String,
}

impl Spot {
    pub(super) fn root() -> Self {
        Self { workflow: Value::Null, pointer: String::new() }
    }

    /// The member `key` of an object here, which also has the members of `others`.
    pub(super) fn member(&self, key: &str, others: &Value) -> Self {
        let mut object = others.clone();
        object[key] = Value::Null;
        Self { workflow: self.with(object), pointer: pointer_join(&self.pointer, key) }
    }

    /// The first item of an array here.
    pub(super) fn item(&self) -> Self {
        Self { workflow: self.with(json!([null])), pointer: pointer_join(&self.pointer, "0") }
    }

    /// What the validator says about `value` here.
    pub(super) fn probe(&self, value: Value) -> Probe {
        Probe::of(&self.with(value), &self.pointer)
    }

    fn with(&self, value: Value) -> Value {
        let mut workflow = self.workflow.clone();
        if let Some(slot) = workflow.pointer_mut(&self.pointer) {
            *slot = value;
        }
        workflow
    }

    /// The fields of the object here, each with the members that must be beside it.
    fn fields(&self, probe: &Probe) -> Vec<(&'static str, Map<String, Value>)> {
        let mut fields: Vec<_> = probe.keys.iter().map(|key| (*key, Map::new())).collect();
        for choice in probe.choices.iter().flatten() {
            let chosen = Map::from_iter([((*choice).to_owned(), Value::Null)]);
            let added = self.probe(chosen.clone().into()).keys.into_iter().filter(|key| !probe.keys.contains(key));
            fields.extend(added.map(|key| (key, chosen.clone())));
        }
        fields
    }
}

/// An object with named fields. Two objects may have the same name in messages, but other fields.
#[derive(PartialEq)]
struct Kind {
    name: String,
    keys: Vec<&'static str>,
    required: Vec<&'static str>,
}

/// Collects one definition for each kind of object.
#[derive(Default)]
pub(super) struct Explorer {
    /// The kinds, with the names of their definitions.
    kinds: Vec<(Kind, String)>,
    definitions: Map<String, Value>,
}

impl Explorer {
    pub(super) fn into_definitions(self) -> Map<String, Value> {
        self.definitions
    }

    /// The schema of the field `key` of the object `name` at `spot`, which also has the members of `others`.
    pub(super) fn field(&mut self, spot: &Spot, name: &str, key: &str, others: &Value) -> Value {
        let inner = spot.member(key, others);
        let mut schema = self.value(&inner);
        // This object may have any key, and the validator reads one of them.
        if key == "metadata" {
            schema["properties"] = json!({ "fleet": self.field(&inner, key, "fleet", &json!({})) });
        }
        help::added(schema, name, key)
    }

    /// The schema of the object `name` with named fields at `spot`.
    pub(super) fn object(&mut self, spot: &Spot, name: &str) -> Value {
        let probe = spot.probe(json!({}));
        let mut schema = json!({ "type": "object", "properties": {}, "additionalProperties": !probe.is_closed });
        for (key, others) in spot.fields(&probe) {
            if !others.is_empty() {
                schema["dependencies"][key] = others.keys().cloned().collect();
            }
            schema["properties"][key] = self.field(spot, name, key, &others.into());
        }
        match probe.instead {
            Some(key) => {
                schema["if"] = json!({ "required": [key] });
                schema["then"] = json!({ "maxProperties": 1 });
                schema["else"] = json!({ "required": probe.required });
            }
            None if probe.required.is_empty() => {}
            None => schema["required"] = json!(probe.required),
        }
        if !probe.choices.is_empty() {
            let has = |key: &&str| json!({ "required": [key] });
            let one_of = |keys: &Vec<&str>| json!({ "oneOf": keys.iter().map(has).collect::<Vec<_>>() });
            schema["allOf"] = probe.choices.iter().map(one_of).collect();
        }
        schema
    }

    /// The schema of the value at `spot`.
    fn value(&mut self, spot: &Spot) -> Value {
        let samples = [json!("${ .a }"), json!(1), json!(true), Value::Null, json!([null]), json!({ "a": null })];
        let probes = samples.map(|sample| (spot.probe(sample.clone()), sample));
        if probes.iter().all(|(probe, _)| !probe.is_refused && matches!(probe.shape, None | Some(Shape::Data))) {
            return json!({});
        }
        let mut alternatives = Vec::new();
        for (probe, sample) in &probes {
            if let Some(schema) = self.alternative(spot, probe, sample).filter(|new| !alternatives.contains(new)) {
                alternatives.push(schema);
            }
        }
        if alternatives.len() == 1 { alternatives.remove(0) } else { json!({ "anyOf": alternatives }) }
    }

    /// The form of the value at `spot` that the `probe` of a `sample` reveals.
    fn alternative(&mut self, spot: &Spot, probe: &Probe, sample: &Value) -> Option<Value> {
        Some(match (&probe.shape, sample) {
            (Some(Shape::Text | Shape::Expression), _) => json!({ "type": "string" }),
            (Some(Shape::Word(words)), _) => json!({ "enum": words }),
            (Some(Shape::Boolean), _) => json!({ "type": "boolean" }),
            (Some(Shape::Integer), _) => match probe.range.filter(|(_, most)| *most < i64::MAX) {
                Some((least, most)) => json!({ "type": "integer", "minimum": least, "maximum": most }),
                None => json!({ "type": "integer" }),
            },
            (Some(Shape::Object), _) => self.definition(spot),
            _ if probe.is_refused => return None,
            (_, Value::Null) => json!({ "type": "null" }),
            (_, Value::Bool(_)) => json!({ "type": "boolean" }),
            (_, Value::Number(_)) => json!({ "type": "number" }),
            (_, Value::String(_)) => json!({ "type": "string" }),
            (_, Value::Array(_)) => json!({ "type": "array", "items": self.value(&spot.item()) }),
            (_, Value::Object(_)) => self.map(spot),
        })
    }

    /// The schema of an object whose keys the author chooses.
    fn map(&mut self, spot: &Spot) -> Value {
        let mut schema = json!({ "type": "object", "additionalProperties": self.value(&spot.member("a", &json!({}))) });
        if spot.probe(json!({})).is_refused {
            schema["minProperties"] = 1.into();
        }
        if spot.probe(json!({ "a": null, "b": null })).is_refused {
            schema["maxProperties"] = 1.into();
        }
        schema
    }

    /// A reference to the definition of the object with named fields at `spot`.
    fn definition(&mut self, spot: &Spot) -> Value {
        let probe = spot.probe(json!({}));
        let mut name = definition_name(&probe.name);
        // Only tasks contain themselves. Their definition is made separately.
        if name == TASK {
            return reference(TASK);
        }
        let keys = spot.fields(&probe).into_iter().map(|(key, _)| key).collect();
        let kind = Kind { name: probe.name, keys, required: probe.required };
        if let Some((_, name)) = self.kinds.iter().find(|(known, _)| *known == kind) {
            return reference(name);
        }
        if let count @ 1.. = self.kinds.iter().filter(|(known, _)| definition_name(&known.name) == name).count() {
            name = format!("{name}-{}", count + 1);
        }
        self.kinds.push((kind, name.clone()));
        let schema = self.object(spot, &name);
        self.definitions.insert(name.clone(), schema);
        reference(&name)
    }
}

/// The name of an object in messages, without articles and signs: `a retry policy` gives `retry-policy`.
fn definition_name(name: &str) -> String {
    let words = name.split(|character: char| !character.is_ascii_alphanumeric());
    words.filter(|word| !["", "a", "an", "the"].contains(word)).collect::<Vec<_>>().join("-")
}

/// A reference to the definition `name`.
pub(super) fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/definitions/{name}") })
}
