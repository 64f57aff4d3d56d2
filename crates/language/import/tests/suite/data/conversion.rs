//! Conversion and validation of single values.

use super::check;

#[test]
fn values_are_transformed() {
    check(
        r#"
        ["Transform", {"value": true}, {"result": "True", "success": true}]
        ["Transform", {"value": " 42 ", "transform_type": "to_integer"}, {"result": 42}]
        ["Transform", {"value": "1.5", "transform_type": "to_float"}, {"result": 1.5}]
        ["Transform", {"value": "Yes", "transform_type": "to_boolean"}, {"result": true}]
        ["Transform", {"value": "maybe", "transform_type": "to_boolean"}, {"result": false}]
        ["Transform", {"value": "ab", "transform_type": "to_list"}, {"result": ["a", "b"]}]
        ["Transform", {"value": {"a": 1}, "transform_type": "to_list"}, {"result": [["a", 1]]}]
        ["Transform", {"value": [1, "é"], "transform_type": "to_json"}, {"result": "[1, \"\\u00e9\"]"}]
        ["Transform", {"value": "[1]", "transform_type": "from_json"}, {"result": [1]}]
        ["Transform", {"value": "é", "transform_type": "uppercase"}, {"result": "É"}]
        ["Transform", {"value": "É", "transform_type": "lowercase"}, {"result": "é"}]
        ["Transform", {"value": " a ", "transform_type": "trim"}, {"result": "a"}]
        ["Transform", {"value": "a,b", "transform_type": "split"}, {"result": ["a", "b"]}]
        ["Transform", {"value": [1, 2], "transform_type": "join", "transform_param": "-"}, {"result": "1-2"}]
        ["Transform", {"value": "aba", "transform_type": "replace", "param": {"old": "a", "new": "c"}}, {"result": "cbc"}]
        ["Transform", {"value": "a12", "transform_type": "regex_extract", "param": "\\d+"}, {"result": "12"}]
        ["Transform", {"value": {"a": 1}, "transform_type": "get_key", "param": "a"}, {"result": 1}]
        ["Transform", {"value": "abc", "transform_type": "get_index", "param": -1}, {"result": "c"}]
        ["Transform", {"value": [{"a": 1}, 2], "transform_type": "map_values", "param": "a"}, {"result": [1, 2]}]
        ["Transform", {"value": [0, "", null], "transform_type": "filter_values"}, {"result": [0]}]
        ["Transform", {"value": "a", "transform_type": "to_integer"}, "is not a number"]
        ["Transform", {"value": "a", "transform_type": "replace"}, "needs `old` and `new`"]
        "#,
    );
}

#[test]
fn values_are_validated() {
    check(
        r#"
        ["Validate", {"value": 0}, {"is_valid": true, "error_message": ""}]
        ["Validate", {"value": []}, {"is_valid": false, "error_message": "Value is empty"}]
        ["Validate", {"value": 1, "validation_type": "is_string"}, {"is_valid": false}]
        ["Validate", {"value": 1.5, "validation_type": "is_number"}, {"is_valid": true}]
        ["Validate", {"value": "1", "validation_type": "is_integer"}, {"is_valid": false}]
        ["Validate", {"value": false, "validation_type": "is_boolean"}, {"is_valid": true}]
        ["Validate", {"value": {}, "validation_type": "is_list"}, {"is_valid": false}]
        ["Validate", {"value": {}, "validation_type": "is_dict"}, {"is_valid": true}]
        ["Validate", {"value": "Jo@x.io", "validation_type": "is_email"}, {"is_valid": true}]
        ["Validate", {"value": "ftp://x.io", "validation_type": "is_url"}, {"is_valid": false}]
        ["Validate", {"value": "ab", "validation_type": "matches_regex", "validation_param": "x|b"}, {"is_valid": false}]
        ["Validate", {"value": "ab", "validation_type": "min_length", "validation_param": "2"}, {"is_valid": true}]
        ["Validate", {"value": 1, "validation_type": "max_length", "validation_param": 2}, {"is_valid": false}]
        ["Validate", {"value": 1, "validation_type": "min_value", "validation_param": 2}, {"error_message": "Value is not at least 2"}]
        ["Validate", {"value": 2, "validation_type": "max_value", "validation_param": 2}, {"is_valid": true}]
        ["Validate", {"value": 2, "validation_type": "in_list", "validation_param": [1, 2]}, {"is_valid": true}]
        ["Validate", {"value": 2, "validation_type": "in_list"}, "`validation_param` is missing"]
        "#,
    );
}

#[test]
fn base64_carries_utf_8() {
    check(
        r#"
        ["Base64", {"input_text": "é?"}, {"output": "w6k/", "success": true}]
        ["Base64", {"input_text": "w6\nk/", "action": "decode"}, {"output": "é?"}]
        ["Base64", {"input_text": "?!", "action": "decode"}, "is not Base64"]
        "#,
    );
}
