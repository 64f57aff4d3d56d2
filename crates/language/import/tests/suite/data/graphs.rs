//! Data nodes together with variables, branches and warnings.

use serde_json::json;

use crate::casare::{graph, single};
use crate::driver;

#[test]
fn list_expressions_read_items_and_variables() {
    let cases = [
        (json!({"action": "Filter", "list": [1, "a", 3], "expression": "x > least"}), "rejected", json!([1, "a"])),
        (
            json!({"action": "Map", "list": [{"n": 2}, {"n": 3}], "expression": "item['n'] * i"}),
            "mapped",
            json!([0, 3]),
        ),
        (
            json!({"action": "Reduce", "list": [9, 2], "reduce_operation": "custom", "expression": "acc - x"}),
            "result",
            json!(7),
        ),
    ];
    for (config, port, expected) in cases {
        let file = single("ListSuper", &config, &[port]);
        assert_eq!(driver::run(&file, &json!({"least": 1})).output(), json!({"least": 1, port: expected}));
        assert!(driver::warnings(&file).is_empty(), "{config}");
    }
    let incomplete = single("ListSuper", &json!({"action": "Map", "expression": "x +"}), &[]);
    assert!(driver::refusal(&incomplete)[0].contains("cannot read the expression"));
}

#[test]
fn bare_words_name_variables_with_collections() {
    let file = single("ListLength", &json!({"list": "rows"}), &["length"]);
    assert_eq!(driver::run(&file, &json!({"rows": [1, 2]})).output()["length"], 2);
}

#[test]
fn results_are_stored_in_variables() {
    let sum = single("MathOperation", &json!({"a": 1, "b": 2, "output_var": "sum"}), &[]);
    assert_eq!(driver::run(&sum, &json!({})).output(), json!({"sum": 3}));
    assert_eq!(
        driver::run(&single("Transform", &json!({"value": 1}), &[]), &json!({})).output(),
        json!({"transformed": "1"})
    );
}

#[test]
fn validation_chooses_a_branch() {
    let nodes = json!({
        "check": ["Validate", {"value": "{{mail}}", "validation_type": "is_email"}],
        "yes": ["SetVariable", {"variable_name": "way", "value": "valid"}],
        "no": ["SetVariable", {"variable_name": "way", "value": "invalid"}],
    });
    let file = graph(nodes, "check.valid yes, check.invalid no").to_string();
    for (mail, way) in [(json!("jo@x.io"), "valid"), (json!("jo"), "invalid"), (json!(1), "invalid")] {
        assert_eq!(driver::run(&file, &json!({"mail": mail})).output()["way"], way);
    }
}

#[test]
fn constant_patterns_are_fitted_to_the_engine() {
    let large =
        single("RegexMatch", &json!({"text": "<Größe> 1", "pattern": r"\<[\w-]{3,30}\> \d\Z"}), &["match_count"]);
    assert_eq!(driver::run(&large, &json!({})).output()["match_count"], 1);
    assert!(driver::warnings(&large)[0].contains("the pattern is large"));
}

#[test]
fn nodes_without_own_errors_report_failed_references() {
    let nodes = [
        ("Concatenate", "string_1"),
        ("TextJoin", "separator"),
        ("TextReverse", "text"),
        ("TextContains", "search"),
        ("TextStartsWith", "prefix"),
        ("TextEndsWith", "suffix"),
        ("CreateDict", "key_1"),
    ];
    for (node_type, parameter) in nodes {
        let run = driver::run(&single(node_type, &json!({parameter: "@{1 / n}"}), &[]), &json!({"n": 0}));
        assert!(run.error().contains("division by zero"), "{node_type}: {run:?}");
    }
    assert!(
        driver::refusal(&single("GetTimestamp", &json!({"milliseconds": "{{a}}"}), &[]))[0]
            .contains("must be a constant")
    );
}
