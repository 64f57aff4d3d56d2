//! Random values: their ranges, and that they differ between iterations and nodes.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::check;
use crate::casare::{graph, single};
use crate::driver;

/// The values of a port in the iterations of a loop. The loop has no effect, so all have the same time.
fn draws(node_type: &str, config: Value, port: &str, count: usize) -> Vec<Value> {
    let nodes = json!({
        "loop": ["ForLoopStart", {"mode": "range", "end": count}],
        "draw": [node_type, config],
        "add": ["ListAppend", {"list": "{{all}}", "item": format!("{{{{draw.{port}}}}}")}],
        "keep": ["SetVariable", {"variable_name": "all", "value": "{{add.result}}"}],
        "next": ["ForLoopEnd", {"paired_start_id": "loop"}],
    });
    let output = driver::run(&graph(nodes, "loop.body draw add keep next").to_string(), &json!({"all": []})).output();
    output["all"].as_array().expect("a list").clone()
}

fn distinct(values: &[Value]) -> BTreeSet<String> {
    values.iter().map(Value::to_string).collect()
}

#[test]
fn dice_show_every_face_about_equally() {
    let throws = draws("RandomNumber", json!({"min_value": 6, "max_value": 1, "integer_only": true}), "result", 300);
    let counts: Vec<usize> = (1..=6).map(|face| throws.iter().filter(|throw| **throw == face).count()).collect();
    assert!(counts.iter().sum::<usize>() == 300 && counts.iter().all(|count| (25..=75).contains(count)), "{counts:?}");
}

#[test]
fn fractions_stay_in_their_range() {
    let numbers = draws("RandomNumber", json!({"min_value": -1, "max_value": 1}), "result", 20);
    assert_eq!(distinct(&numbers).len(), 20);
    assert!(numbers.iter().all(|number| number.as_f64().expect("a number").abs() <= 1.0), "{numbers:?}");
}

#[test]
fn uuids_have_version_4_and_never_repeat() {
    let mut uuids = draws("RandomUUID", json!({}), "result", 10);
    let lists = draws("UUIDGenerator", json!({"count": 5}), "uuids", 2);
    uuids.extend(lists.iter().flat_map(|list| list.as_array().expect("a list").clone()));
    assert_eq!(distinct(&uuids).len(), 20);
    for uuid in uuids {
        let groups: Vec<&str> = uuid.as_str().expect("a text").split('-').collect();
        assert_eq!(groups.iter().map(|group| group.len()).collect::<Vec<_>>(), [8, 4, 4, 4, 12]);
        assert!(groups[2].starts_with('4') && groups[3].starts_with(['8', '9', 'a', 'b']), "{uuid}");
    }
    let hex = draws("RandomUUID", json!({"format": "hex"}), "result", 1);
    assert!(u128::from_str_radix(hex[0].as_str().expect("a text"), 16).is_ok(), "{hex:?}");
}

#[test]
fn shuffles_and_samples_reach_every_order() {
    let items = json!({"items": [1, 2, 3], "count": 2});
    assert_eq!(distinct(&draws("ShuffleList", items.clone(), "result", 60)).len(), 6);
    let pairs = distinct(&draws("RandomChoice", items, "result", 60));
    assert_eq!(pairs.into_iter().collect::<Vec<_>>(), ["[1,2]", "[1,3]", "[2,1]", "[2,3]", "[3,1]", "[3,2]"]);
}

#[test]
fn strings_use_their_alphabet_and_warn() {
    let config = json!({"include_uppercase": false, "include_lowercase": false});
    for text in draws("RandomString", config.clone(), "result", 5) {
        assert!(text.as_str().is_some_and(|text| text.len() == 8 && text.parse::<u32>().is_ok()), "{text}");
    }
    assert!(driver::warnings(&single("RandomString", &config, &[]))[0].contains("password"));
}

#[test]
fn single_outcomes_and_errors() {
    check(
        r#"
        ["RandomNumber", {"min_value": 3, "max_value": 3}, {"result": 3}]
        ["RandomNumber", {"max_value": "many"}, "is not a number"]
        ["RandomChoice", {"items": ["a"]}, {"result": "a", "index": 0}]
        ["RandomChoice", {"items": ["a"], "count": 2}, {"result": ["a"], "index": -1}]
        ["RandomChoice", {"items": ["a"], "count": 2, "allow_duplicates": true}, {"result": ["a", "a"]}]
        ["RandomChoice", {"items": []}, "the list is empty"]
        ["RandomString", {"custom_chars": "é", "length": 3}, {"result": "ééé"}]
        ["RandomString", {"length": "long"}, "is not a number"]
        ["RandomUUID", {"format": "short"}, "cannot be `short`"]
        ["UUIDGenerator", {"count": "many"}, "is not a number"]
        ["ShuffleList", {"items": []}, {"result": []}]
        ["ShuffleList", {"items": 1}, "is not a list"]
        "#,
    );
}
