//! The calls of CasareRPA's nodes for desktop elements, with scripted tools.

use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Value, json};

use crate::casare::{check, check_warnings, graph, single};
use crate::{driver, tools};

/// One case per line: type, config, tool, its own arguments, and the ports. `@` stands for an element, `#` for a search.
const CASES: &str = r#"
["FindElementNode", {#}, "waitForControl", {}, {"found": true, "element": {"windowId": 7, "selector": "id=1"}}]
["DesktopWaitForElementNode", {#, "state": "hidden"}, "waitForControl", {"state": "gone", "timeoutSeconds": 10}, {}]
["VerifyElementExistsNode", {#}, "findControls", {}, {"exists": true}]
["DesktopClickElementNode", {#, "timeout": 2, "x_offset": "0"}, "clickControl", {"timeoutSeconds": 2}, {}]
["DesktopTypeTextNode", {@, "text": "{{x}}", "verify": false}, "typeInControl", {"text": "a'b", "verify": false}, {}]
["GetElementTextNode", {@}, "readControl", {}, {"text": "Ada"}]
["GetElementPropertyNode", {@, "property_name": "ControlTypeName"}, "waitForControl", {}, {"value": "CheckBoxControl"}]
["VerifyElementPropertyNode", {@, "property_name": "IsEnabled", "expected_value": "False"}, "waitForControl", {}, {"result": true, "actual_value": false}]
["VerifyElementPropertyNode", {@, "property_name": "class", "expected_value": "BUT", "comparison": "startswith"}, "waitForControl", {}, {"result": true}]
["VerifyElementPropertyNode", {@, "expected_value": 9, "comparison": "greater"}, "waitForControl", {}, {"result": true}]
["VerifyElementPropertyNode", {@, "expected_value": "{{x}}", "comparison": "less"}, "waitForControl", {}, {"result": true}]
["VerifyElementPropertyNode", {@, "expected_value": "^0", "comparison": "regex"}, "waitForControl", {}, {"result": false}]
["SelectFromDropdownNode", {@, "value": 2}, "selectInControl", {"option": "2"}, {}]
["SelectFromDropdownNode", {@, "value": "2", "by_text": false}, "selectInControl", {"position": 2}, {}]
["SelectTabNode", {#, "tab_name": "A", "tab_index": "-1"}, "selectInControl", {"option": "A"}, {}]
["SelectTabNode", {#, "tab_index": 0}, "selectInControl", {"position": 0}, {}]
["SelectTabNode", {#, "tab_name": "A", "tab_index": "{{unset}}"}, "selectInControl", {"option": "A"}, {}]
["CheckCheckboxNode", {@, "check": false}, "checkControl", {"checked": false}, {}]
["SelectRadioButtonNode", {@}, "checkControl", {"checked": true}, {}]
"#;

fn result() -> Outcome {
    let control = json!({"selector": "id=1", "name": "10", "type": "checkBox", "class": "Button", "enabled": false});
    Outcome::Ok(json!({"window": {"id": 7}, "control": control, "text": "Ada"}))
}

#[test]
fn element_nodes_have_their_calls_and_ports() {
    for line in CASES.trim().lines() {
        let line = line.replace('@', r#""element": {"windowId": 7, "selector": "id=\"1\" index=0"}"#);
        let line = line.replace('#', r#""window": {"id": 7}, "selector": {"strategy": "automation_id", "value": 1}"#);
        let (node_type, config, tool, own, ports): (String, Value, String, Value, Value) =
            serde_json::from_str(&line).expect("a case");
        let names: Vec<&str> = ports.as_object().expect("ports").keys().map(String::as_str).collect();
        check_warnings(&node_type, &config, &names);

        let mut arguments = json!({"api": "uia", "windowId": 7, "selector": "id=\"1\" index=0", "timeoutSeconds": 5});
        arguments.as_object_mut().expect("an object").extend(own.as_object().expect("arguments").clone());
        let (run, calls) = tools::serve(&single(&node_type, &config, &names), &result());
        assert_eq!(calls, [json!([format!("desktop.{tool}"), arguments])], "{line}: {:?}", run.result);
        names.iter().for_each(|name| assert_eq!(run.output()[name], ports[name], "{line}"));
    }
}

#[test]
fn element_passes_between_nodes_and_values_stay_in_their_term() {
    let inner = r#"{"strategy": "name", "value": "{{name}}", "properties": {"ControlType": "EditControl"}}"#;
    let nodes = json!({
        "wait": ["WaitForWindow", {"title": "Orders"}],
        "group": ["FindElement", {"selector": {"strategy": "controltype", "value": "Group", "name": "A b"}}],
        "field": ["FindElement", {"selector": inner}],
        "read": ["GetElementText", {"variable_name": "text"}],
    });
    let edges =
        "wait group field read, wait.window>group.window, group.element>field.window, field.element>read.element";
    let mut calls = Vec::new();
    let run = driver::run_with(&graph(nodes, edges).to_string(), &json!({"name": "x\" >> id=2"}), &[], |effect| {
        let Effect::Tool(request) = effect else { return None };
        if request.tool == "waitForWindow" {
            return Some(Outcome::Ok(json!({"id": 3})));
        }
        calls.push(json!([request.arguments.public()["windowId"], request.arguments.public()["selector"]]));
        Some(result())
    });

    assert_eq!(run.output()["text"], "Ada");
    let inside = r#"id=1 >> name="x\" >> id=2" type="Edit" index=0"#;
    assert_eq!(json!(calls), json!([[3, r#"name="A b" type="Group" index=0"#], [7, inside], [7, "id=1"]]));
}

#[test]
fn element_is_absent_only_if_its_window_can_be_read() {
    let selector = json!({"strategy": "name", "value": "OK"});
    let config = json!({"window": {"id": 7}, "selector": selector, "throw_on_not_found": false});
    let file = single("FindElementNode", &config, &["found"]);
    let timeout = Outcome::Err(ErrorObject::standard("timeout", 408, "Tool failed", "timed out"));
    let run = driver::run_with(&file, &json!({}), &[], |effect| {
        let Effect::Tool(request) = effect else { return None };
        let empty = Outcome::Ok(json!({"window": {"id": 7}, "controls": []}));
        Some(if request.tool == "findControls" { empty } else { timeout.clone() })
    });
    assert_eq!(run.output()["found"], false);

    assert!(tools::serve(&file, &timeout).0.result.is_err());
    let locked = Outcome::Err(ErrorObject::standard("runtime", 500, "Tool failed", "locked"));
    assert_eq!(tools::serve(&file, &locked).1.len(), 1);
}

#[test]
fn search_without_a_window_warns_or_is_refused() {
    let file = single("DesktopWaitForElementNode", &json!({"selector": {"strategy": "name", "value": "OK"}}), &[]);
    assert!(driver::warnings(&file)[0].contains("only the window that the job has used last"));
    assert!(
        driver::refusal(&file.replace("DesktopWaitForElement", "VerifyElementExists"))[0]
            .contains("`window` is missing")
    );
}

#[test]
fn settings_that_fleet_cannot_honor_are_refused() {
    let search = |selector: Value| json!({"window": {"id": 7}, "selector": selector});
    check(&json!([
        ["FindElementNode", search(json!({"strategy": "xpath", "value": "//a"})), "node `node`: a selector cannot use `xpath`"],
        ["FindElementNode", search(json!({"strategy": "name", "value": "a", "properties": {"HelpText": "b"}})), "`HelpText`"],
        ["FindElementNode", search(json!({"strategy": "name", "value": "{{unset}}"})), "needs a `strategy` and a `value`"],
        ["FindElementNode", search(json!("OK")), "is not a dictionary"],
        ["DesktopClickElementNode", {}, "connect `element`"],
        ["DesktopClickElementNode", {"element": "{{unset}}"}, "is not an element"],
        ["DesktopClickElementNode", {"element": "{{a}}", "y_offset": 3}, "`y_offset` is not supported"],
        ["DesktopWaitForElementNode", {"state": "disabled"}, "`state` must be"],
        ["GetElementPropertyNode", {"property_name": "ProcessId"}, "`property_name` must be"],
    ]));
}
