//! Joins the arguments that the tools of a server share and those of one tool into one closed object.
//!
//! `serde(flatten)` cannot do that: it does not support `deny_unknown_fields`, and its errors do not name the argument.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

/// The shared arguments, and those of the tool.
pub(crate) struct Joined<S, T>(pub(crate) S, pub(crate) T);

impl<S: JsonSchema, T: JsonSchema> JsonSchema for Joined<S, T> {
    fn schema_name() -> Cow<'static, str> {
        "Joined".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let parts = [S::json_schema(generator), T::json_schema(generator)];
        let required: Vec<_> = parts.iter().filter_map(|part| part.get("required")?.as_array()).flatten().collect();
        let properties: Map<_, _> = parts.iter().flat_map(properties).collect();
        json_schema!({"type": "object", "properties": properties, "additionalProperties": false, "required": required})
    }
}

impl<'de, S: DeserializeOwned + JsonSchema, T: DeserializeOwned + JsonSchema> Deserialize<'de> for Joined<S, T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (given, generator) = (Map::deserialize(deserializer)?, &mut SchemaGenerator::default());
        let known = properties(&Self::json_schema(generator));
        if let Some(unknown) = given.keys().find(|name| !known.contains_key(*name)) {
            let names: Vec<_> = known.keys().map(|name| format!("`{name}`")).collect();
            return Err(Error::custom(format!("unknown field `{unknown}`, expected one of {}", names.join(", "))));
        }
        let shared_names = properties(&S::json_schema(generator));
        let (shared, own) = given.into_iter().partition(|(name, _)| shared_names.contains_key(name));
        Ok(Self(read(shared)?, read(own)?))
    }
}

fn properties(schema: &Schema) -> Map<String, Value> {
    schema.get("properties").and_then(Value::as_object).cloned().unwrap_or_default()
}

fn read<A: DeserializeOwned, E: Error>(members: Map<String, Value>) -> Result<A, E> {
    serde_path_to_error::deserialize(Value::Object(members)).map_err(E::custom)
}
