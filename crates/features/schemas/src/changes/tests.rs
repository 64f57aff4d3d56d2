use serde_json::json;

use super::breaking_changes;

#[test]
fn narrowing_breaks_and_widening_does_not() {
    let object = |member| json!({ "type": "object", "properties": { "a": member } });
    let referring = |kind| json!({ "properties": { "a": { "$ref": "#/$defs/a" }, "next": { "$ref": "#" } }, "$defs": { "a": { "type": kind } } });
    for (wide, narrow) in [
        (json!({ "type": "number" }), json!({ "type": "integer" })),
        (json!({ "type": ["string", "null"] }), json!({ "type": "string" })),
        (json!({ "enum": [1, 2] }), json!({ "enum": [1] })),
        (json!({ "required": [] }), json!({ "required": ["a"] })),
        (json!({ "maxLength": 9 }), json!({ "maxLength": 8 })),
        (json!({}), json!({ "minimum": 0 })),
        (json!({}), json!({ "pattern": "^a" })),
        (json!({}), json!({ "additionalProperties": false })),
        (json!({ "items": { "minimum": 1 } }), json!({ "items": { "minimum": 2 } })),
        (object(json!({ "type": "number" })), object(json!({ "type": "integer" }))),
        (referring("number"), referring("integer")),
    ] {
        assert_ne!(breaking_changes(&wide, &narrow), [""; 0], "{wide} to {narrow}");
        assert_eq!(breaking_changes(&narrow, &wide), [""; 0], "{narrow} to {wide}");
        assert_eq!(breaking_changes(&wide, &wide), [""; 0]);
    }
}

#[test]
fn removed_property_breaks_and_a_new_one_does_not() {
    let (one, two) = (
        json!({ "properties": { "a": {} } }),
        json!({ "title": "x", "properties": { "a": {}, "b": { "type": "string" } } }),
    );
    assert_eq!(breaking_changes(&one, &two), [""; 0]);
    let changes = breaking_changes(&two, &one);
    assert!(changes.len() == 1 && changes[0].contains('b'), "{changes:?}");
}

#[test]
fn removed_keyword_can_break() {
    let object = json!({ "properties": { "a": {} } });
    let patterns = json!({ "^x": { "type": "string" } });
    for (old, new) in [
        (json!({ "items": object }), json!({})),
        (json!({ "allOf": [object] }), json!({})),
        (json!({ "contains": { "type": "string" }, "minContains": 0 }), json!({ "contains": { "type": "string" } })),
        (
            json!({ "patternProperties": patterns }),
            json!({ "patternProperties": patterns, "properties": { "x1": { "type": "integer" } } }),
        ),
    ] {
        assert_ne!(breaking_changes(&old, &new), [""; 0], "{old} to {new}");
    }
}
