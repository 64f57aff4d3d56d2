//! Common patterns in CasareRPA files: errors in loops, values in URLs, inputs of subflows, and names in other scripts.

use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::Outcome;
use serde_json::json;

use crate::casare::graph;
use crate::driver;

#[test]
fn failed_item_has_no_result_and_can_be_skipped() {
    let mut nodes = json!({
        "each": ["ForLoopStart", {"items": [1, 0, 2]}], "try": ["Try"], "catch": ["Catch", {"paired_try_id": "try"}],
        "divide": ["MathOperation", {"a": 4, "b": "{{item}}", "operation": "divide"}],
        "say": ["Log", {"message": "{{item}}={{divide.result}}", "level": "info"}], "handle": ["Merge"],
    });
    let edges = "each.body try say, try.try_body divide, catch.catch_body handle";
    let file = graph(nodes.clone(), edges).to_string();
    assert_eq!(driver::run(&file, &json!({})).log(), ["info: 1=4", "info: 0=", "info: 2=2"]);
    nodes["handle"] = json!(["Continue"]);
    assert_eq!(driver::run(&graph(nodes, edges).to_string(), &json!({})).log(), ["info: 1=4", "info: 2=2"]);
}

#[test]
fn values_in_a_query_or_form_stay_one_value() {
    let config = json!({
        "method": "POST", "url": "{{base}}/find?name={{name}}&{{more}}", "body": "a={{name}}&b=1",
        "content_type": "application/x-www-form-urlencoded",
    });
    let file = graph(json!({"post": ["HttpRequest", config]}), "").to_string();
    let (input, mut sent) = (json!({"base": "https://h/v1", "name": "A & B #2", "more": "x=1&y=2"}), None);
    driver::run_with(&file, &input, &[], |effect| {
        let Effect::Http(request) = effect else { return None };
        sent = Some((request.uri.public().to_string(), request.body.public().clone()));
        Some(Outcome::Ok(json!({"statusCode": 200, "headers": {}, "content": null})))
    });
    let uri = "https://h/v1/find?name=A%20%26%20B%20%232&x=1&y=2".to_owned();
    assert_eq!(sent, Some((uri, Some(json!("a=A%20%26%20B%20%232&b=1")))));
}

#[test]
fn subflow_receives_the_inputs_in_its_configuration() {
    let file =
        graph(json!({"call": ["Subflow", {"subflow_id": "double", "x": "{{n}}", "timeout": 5}]}), "").to_string();
    let mut input = None;
    driver::run_with(&file, &json!({"n": 4}), &[], |effect| {
        let Effect::Workflow(request) = effect else { return None };
        input = Some(request.input.clone());
        Some(Outcome::Ok(json!({})))
    });
    assert_eq!(input, Some(json!({"x": 4})));
}

#[test]
fn names_in_other_scripts_stay_different() {
    let name = |name: &str| {
        let mut file = graph(json!({"say": ["Log", {"message": "a"}]}), "");
        file["metadata"]["name"] = name.into();
        driver::compile(&file.to_string()).workflow().document.name.clone()
    };
    assert_ne!(name("Отчёт"), name("Счёт"));
    assert_eq!(name("Sales report"), "sales-report");
}
