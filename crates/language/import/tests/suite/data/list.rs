//! Lists.

use super::check;

#[test]
fn lists_are_created_and_read() {
    check(
        r#"
        ["CreateList", {"item_1": 0, "item_3": [false], "item_4": "d"}, {"list": [0, [false], "d"]}]
        ["CreateList", {}, {"list": []}]
        ["CreateList", {"items": "a, b"}, "is not a list"]
        ["ListGetItem", {"list": [1, 2, 3], "index": "-1"}, {"item": 3}]
        ["ListGetItem", {"list": "[false]"}, {"item": false}]
        ["ListGetItem", {"list": [1], "index": 1}, "index 1 is out of range for a list of 1 items"]
        ["ListGetItem", {"list": [1], "index": -2}, "out of range"]
        ["ListLength", {"list": [1, null]}, {"length": 2}]
        ["ListLength", {"list": {"a": 1}}, "is not a list"]
        ["ListContains", {"list": [1, [2], [2]], "item": [2]}, {"contains": true, "index": 1}]
        ["ListContains", {"list": ["abc"], "item": "b"}, {"contains": false, "index": -1}]
        ["ListContains", {"list": 1}, "is not a list"]
        ["ListJoin", {"list": ["a", 1.5, true]}, {"result": "a, 1.5, True"}]
        ["ListJoin", {"list": ["a", "b"], "separator": ""}, {"result": "ab"}]
        ["ListJoin", {"list": 1}, "is not a list"]
        "#,
    );
}

#[test]
fn lists_are_rearranged() {
    check(
        r#"
        ["ListAppend", {"list": [1], "item": [2]}, {"result": [1, [2]]}]
        ["ListAppend", {"item": "a"}, {"result": ["a"]}]
        ["ListAppend", {"list": 1}, "is not a list"]
        ["ListSlice", {"list": [1, 2, 3, 4], "start": 1, "end": -1}, {"result": [2, 3]}]
        ["ListSlice", {"list": [1, 2], "start": -5}, {"result": [1, 2]}]
        ["ListSlice", {"list": [1, 2, 3], "start": 2, "end": 1}, {"result": []}]
        ["ListSlice", {"list": [1], "start": "x"}, "is not a number"]
        ["ListSort", {"list": [10, 9, 1.5]}, {"result": [1.5, 9, 10]}]
        ["ListSort", {"list": [[1, "a"], [2, "b"], [1, "c"]], "key_path": "0", "reverse": true}, {"result": [[2, "b"], [1, "a"], [1, "c"]]}]
        ["ListSort", {"list": [{"a": {"b": 2}}, {"a": {"b": 1}}], "key_path": "a.b"}, {"result": [{"a": {"b": 1}}, {"a": {"b": 2}}]}]
        ["ListSort", {"list": 1}, "is not a list"]
        ["ListReverse", {"list": [1, 2]}, {"result": [2, 1]}]
        ["ListReverse", {"list": 1}, "is not a list"]
        ["ListUnique", {"list": [3, {"a": 1}, 1, 3, "3", {"a": 1}]}, {"result": [3, {"a": 1}, 1, "3"]}]
        ["ListUnique", {"list": 1}, "is not a list"]
        ["ListFlatten", {"list": [1, [2, [3]]]}, {"result": [1, 2, [3]]}]
        ["ListFlatten", {"list": [1, [2, [3]]], "depth": 2}, {"result": [1, 2, 3]}]
        ["ListFlatten", {"list": 1}, "is not a list"]
        "#,
    );
}

#[test]
fn lists_are_filtered() {
    check(
        r#"
        ["ListFilter", {"list": [0, null]}, {"result": [0], "removed": [null]}]
        ["ListFilter", {"list": [0, null], "condition": "is_none"}, {"result": [null]}]
        ["ListFilter", {"list": [0, "", [], "0"], "condition": "is_truthy"}, {"result": ["0"]}]
        ["ListFilter", {"list": [0, 1], "condition": "is_falsy"}, {"result": [0]}]
        ["ListFilter", {"list": [1, 2], "condition": "equals", "value": "2"}, {"result": [2]}]
        ["ListFilter", {"list": [1, 2], "condition": "not_equals", "value": 2}, {"result": [1]}]
        ["ListFilter", {"list": ["ab", "ba", 1], "condition": "contains", "value": "a"}, {"result": ["ab", "ba"]}]
        ["ListFilter", {"list": ["ab", "ba"], "condition": "starts_with", "value": "a"}, {"result": ["ab"]}]
        ["ListFilter", {"list": ["ab", "ba"], "condition": "ends_with", "value": "a"}, {"result": ["ba"]}]
        ["ListFilter", {"list": [{"n": 9}, {"n": 10}], "condition": "greater_than", "value": 9, "key_path": "n"}, {"result": [{"n": 10}]}]
        ["ListFilter", {"list": [{"n": 1}, {}], "condition": "less_than", "value": 2, "key_path": "n"}, {"removed": [{}]}]
        ["ListFilter", {"list": ["a"], "condition": "less_than", "value": 2}, "cannot compare"]
        "#,
    );
}

#[test]
fn lists_are_mapped_and_reduced() {
    check(
        r#"
        ["ListMap", {"list": [1, true, null]}, {"result": ["1", "True", ""]}]
        ["ListMap", {"list": [{"a": false}, 1], "transform": "get_property", "key_path": "a"}, {"result": [false, null]}]
        ["ListMap", {"list": ["2", -2.7, null], "transform": "to_int"}, {"result": [2, -2, 0]}]
        ["ListMap", {"list": ["2.5"], "transform": "to_float"}, {"result": [2.5]}]
        ["ListMap", {"list": ["é"], "transform": "to_upper"}, {"result": ["É"]}]
        ["ListMap", {"list": ["É"], "transform": "to_lower"}, {"result": ["é"]}]
        ["ListMap", {"list": [" a "], "transform": "trim"}, {"result": ["a"]}]
        ["ListMap", {"list": ["ab", [1], null], "transform": "length"}, {"result": [2, 1, 0]}]
        ["ListMap", {"list": [5], "transform": "length"}, "5 has no length"]
        ["ListReduce", {"list": [1, "2", null]}, {"result": 3}]
        ["ListReduce", {"list": [{"n": 2}, {"n": 4}, {}], "operation": "avg", "key_path": "n"}, {"result": 3}]
        ["ListReduce", {"list": [2, 4], "operation": "product"}, {"result": 8}]
        ["ListReduce", {"list": [2, null], "operation": "count"}, {"result": 1}]
        ["ListReduce", {"list": [2, 1, 3], "operation": "min"}, {"result": 1}]
        ["ListReduce", {"list": ["a", "b"], "operation": "max"}, {"result": "b"}]
        ["ListReduce", {"list": [null, 2, 1], "operation": "first"}, {"result": 2}]
        ["ListReduce", {"list": [2, 1], "operation": "last"}, {"result": 1}]
        ["ListReduce", {"list": [2, 1], "operation": "join", "initial": "-"}, {"result": "2-1"}]
        ["ListReduce", {"list": [], "operation": "avg"}, {"result": 0}]
        ["ListReduce", {"list": [], "operation": "min", "initial": 7}, {"result": 7}]
        ["ListReduce", {"list": ["a"]}, "is not a number"]
        "#,
    );
}

#[test]
fn super_node_has_its_own_ports_and_options() {
    check(
        r#"
        ["ListSuper", {"list": [null], "index": 0, "default_value": "x"}, {"item": null, "found": true}]
        ["ListSuper", {"list": [1], "index": 1, "default_value": "x"}, {"item": "x", "found": false}]
        ["ListSuper", {"list": [1], "index": -1, "negative_index": false}, {"found": false}]
        ["ListSuper", {"action": "Create List", "item1": 1, "item2": 2}, {"list": [1, 2], "length": 2}]
        ["ListSuper", {"action": "Length", "list": []}, {"is_empty": true}]
        ["ListSuper", {"action": "Contains", "list": [1, 1], "item": 1}, {"count": 2}]
        ["ListSuper", {"action": "Append", "list": [1], "item": [2, 3], "extend": true, "position": "start"}, {"list": [2, 3, 1]}]
        ["ListSuper", {"action": "Append", "list": [1, 3], "item": 2, "position": "index", "insert_index": 1}, {"list": [1, 2, 3]}]
        ["ListSuper", {"action": "Slice", "list": [0, 1, 2, 3, 4], "start": 1, "step": 2}, {"slice": [1, 3]}]
        ["ListSuper", {"action": "Slice", "list": [0, 1, 2, 3, 4], "start": 3, "end": 0, "step": -1}, {"slice": [3, 2, 1]}]
        ["ListSuper", {"action": "Slice", "list": [0, 1, 2, 3, 4], "step": -2}, {"slice": [4, 2, 0]}]
        ["ListSuper", {"action": "Sort", "list": [1, 2], "descending": true}, {"sorted": [2, 1], "length": 2}]
        ["ListSuper", {"action": "Unique", "list": [1, 1]}, {"unique": [1], "duplicates_removed": 1}]
        ["ListSuper", {"action": "Flatten", "list": [[[1]]]}, {"flattened": [1]}]
        ["ListSuper", {"action": "Reduce", "list": [1, 2], "initial": 10}, {"result": 13}]
        ["ListSuper", {"action": "Reduce", "list": [[1], 2], "reduce_operation": "concat"}, {"result": [1, 2]}]
        ["ListSuper", {"action": "Rotate"}, "`action` cannot be `rotate`"]
        "#,
    );
}
