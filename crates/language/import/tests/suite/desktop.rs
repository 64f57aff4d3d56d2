//! The calls of CasareRPA's desktop nodes, with scripted tools. `real/desktop.rs` runs them on a screen.

use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Value, json};

use crate::casare::{check, check_warnings, single};
use crate::{driver, tools};

/// The keys that a node sends. A text is in quotes, and a repeated key has its count.
fn strokes(node_type: &str, config: &Value) -> String {
    check_warnings(node_type, config, &[]);
    let (_, calls) = tools::serve(&single(node_type, config, &[]), &Outcome::Ok(json!({})));
    let show = |call: &Value| match (call[1]["key"].as_str(), call[1]["count"].as_u64()) {
        (Some(key), Some(1)) => key.to_owned(),
        (Some(key), _) => format!("{key}*{}", call[1]["count"]),
        (None, _) => call[1]["text"].to_string(),
    };
    calls.iter().map(show).collect::<Vec<_>>().join(" ")
}

#[test]
fn keys_in_braces_are_pressed_and_values_are_typed() {
    for (config, expected) in [
        (json!({"keys": "Hi {{x}}{ENTER}"}), r#""Hi a'b" Enter"#),
        (json!({"keys": "{Ctrl}{Shift}sab{Tab 3}{f5}{Win}"}), r#"Control+Shift+s "ab" Tab*3 F5 Meta"#),
        (json!({"keys": "{{}1{}} (2)"}), r#""{1} (2)""#),
        (json!({"keys": "@{'{Enter}'}"}), r#""{Enter}""#),
        (json!({"keys": "{\n}"}), r#""{\n}""#),
        (json!({"keys": "a", "clear_first": true, "press_enter_after": true}), r#"Control+a Delete "a" Enter"#),
    ] {
        assert_eq!(strokes("SendKeysNode", &config), expected);
    }
    for (config, expected) in [
        (json!({}), "Enter"),
        (json!({"modifier": "Alt", "key": "F4"}), "Alt+F4"),
        (json!({"keys": "C, Ctrl", "modifier": "none"}), "Control+c"),
    ] {
        assert_eq!(strokes("SendHotKeyNode", &config), expected);
    }
}

#[test]
fn settings_that_fleet_cannot_honor_are_refused() {
    check(&json!([
        ["SendKeysNode", {"keys": "{Volume_Up}"}, "is not the name of a key"],
        ["SendKeysNode", {"keys": "{Ctrl}(ac)"}, "a group of keys"],
        ["SendKeysNode", {"keys": "{Ctrl}{{x}}"}, "must not be a reference"],
        ["SendKeysNode", {"keys": "a{b"}, "is not closed"],
        ["SendKeysNode", {"keys": "a", "with_ctrl": true}, "`with_ctrl` is not supported"],
        ["MouseClickNode", {"x": 5}, "`y` is missing"],
        ["MouseClickNode", {"x": 5, "y": "{{unset}}"}, "`y` has no value"],
        ["WaitForWindowNode", {"title_regex": "a.*"}, "`title_regex` is not supported"],
        ["MaximizeWindowNode", {"window": "Editor"}, "is not a window"],
        ["CaptureScreenshotNode", {"format": "BMP"}, "`format` must be PNG"],
        ["WordOpenNode", {"file_path": "a.docx", "create_if_missing": true}, "`create_if_missing` is not supported"],
        ["FTPGetSizeNode", {"remote_path": "a"}, "the file has no FTPConnectNode"],
        ["XPathQueryNode", {"xpath": "a"}, "`xml_string` is missing"],
        ["XPathQueryNode", {"xpath": "a/@id", "xml_string": "<a/>"}, "is not a path from the root to elements"],
    ]));
}

#[test]
fn click_has_its_count_and_modifiers() {
    let config = json!({"x": "3", "y": "{{n}}", "click_type": "double", "with_shift": true, "button": "right"});
    let (_, calls) = tools::serve(&single("MouseClickNode", &config, &[]), &Outcome::Ok(json!({})));
    assert_eq!(
        calls,
        [json!(["desktop.click", {"x": 3, "y": 1, "button": "right", "count": 2, "modifiers": ["Shift"]}])]
    );
}

#[test]
fn window_that_stays_open_is_closed_by_force() {
    let mut forces = Vec::new();
    let run = driver::run_with(
        &single("CloseApplicationNode", &json!({"window": {"id": 7}}), &[]),
        &json!({}),
        &[],
        |effect| {
            let Effect::Tool(request) = effect else { return None };
            forces.push(json!([request.arguments.public()["windowId"], request.arguments.public()["force"]]));
            let stays = Outcome::Err(ErrorObject::standard("timeout", 408, "Tool failed", "still open"));
            Some(if forces.len() == 1 { stays } else { Outcome::Ok(json!({})) })
        },
    );
    assert_eq!((run.output(), json!(forces)), (json!({}), json!([[7, false], [7, true]])));
}

#[test]
fn retry_interval_of_a_window_node_is_in_seconds() {
    let config = json!({"window": {"id": 7}, "retry_count": 1, "retry_interval": 5});
    let failure = Outcome::Err(ErrorObject::standard("runtime", 500, "Tool failed", "no"));
    let (run, calls) = tools::serve(&single("MoveWindowNode", &config, &[]), &failure);
    assert_eq!((calls.len(), run.elapsed_ms / 1000), (2, 5));
}
