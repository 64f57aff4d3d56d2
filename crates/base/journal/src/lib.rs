//! What jobs record and publish: the events in their journals, their errors, and CloudEvents.
//!
//! The interpreter writes these types, and the store and the HTTP server read them without depending on the interpreter.
//! So this crate has no expressions, schemas or YAML. All types are stored as JSON, and every later release must read them.

pub mod cleanup;
pub mod cloud_event;
pub mod code_path;
pub mod error;
pub mod event;
pub mod folder;
pub mod kept;
pub mod lifecycle;
pub mod notice;
pub mod trace;

use serde_json::Value;

/// The nesting of arrays and objects in `value`; 0 for a scalar.
pub fn depth(value: &Value) -> u32 {
    match value {
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        Value::Object(members) => 1 + members.values().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

/// `object` without its members that are `null`.
pub fn without_nulls(mut object: Value) -> Value {
    if let Value::Object(members) = &mut object {
        members.retain(|_, value| !value.is_null());
    }
    object
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn each_array_and_object_is_a_level() {
        let values = [json!("a"), json!([]), json!({}), json!([1]), json!([1, {}]), json!({"a": 1, "b": [[2]]})];
        assert_eq!(values.each_ref().map(super::depth), [0, 1, 1, 1, 2, 3]);
    }
}
