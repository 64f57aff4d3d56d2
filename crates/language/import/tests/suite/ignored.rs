//! The warnings about settings and ports that a CasareRPA file has and Fleet does not apply.

use serde_json::{Value, json};

use crate::casare::{check, graph};
use crate::driver;

#[track_caller]
fn expect(file: &Value, expected: &[&str]) {
    assert_eq!(driver::warnings(&file.to_string()), expected, "{file}");
}

/// One case per line: a type, its configuration, and the names in the warning.
const UNUSED: &str = r#"
["TextPad", {"text": "42", "width": 5, "pad_char": "0", "side": "left"}, "`pad_char`, `side`"]
["WriteFile", {"file_path": "a", "create_dirs": false}, "`create_dirs`"]
["ReadFile", {"file_path": "a", "path": "b"}, "`path`"]
["LaunchBrowser", {"browser_type": "firefox", "user_data_dir": "profile"}, "`browser_type`, `user_data_dir`"]
["TypeText", {"selector": "a", "press_enter_after": true, "press_tab_after": true}, "`press_tab_after`"]
["HttpRequest", {"url": "https://shop.example", "body": "a"}, "`body`"]
["SendEmail", {"smtp_server": "mail.example", "to": "a", "sender_name": "Ada"}, "`sender_name`"]
["SendEmail", {"smtp_server": "mail.example", "to": "a", "credential_name": "c", "password": "p"}, "`password`"]
["ExecuteBatch", {"database": "a", "retry_count": 2}, "`retry_count`"]
["ForLoopStart", {"mode": "range", "items": [1]}, "`items`"]
["ForLoopStart", {"items": [1], "paired_end_id": "gone"}, "`paired_end_id`"]
["Retry", {"max_attempts": 2, "max_retries": 5}, "`max_retries`"]
["DictRemove", {"key": "a", "value": 1}, "`value`"]
["ListFilter", {"value": 1}, "`value`"]
["ListSuper", {"action": "Append", "insert_index": 2}, "`insert_index`"]
["MathOperation", {"operation": "abs", "b": 2, "output_var": 7}, "`b`, `output_var`"]
["Transform", {"transform_type": "trim", "param": "x"}, "`param`"]
["Merge", {"_disabled": "yes", "_cache_enabled": true}, "`_disabled`, `_cache_enabled`"]
"#;

#[test]
fn settings_without_effect_are_named() {
    for line in UNUSED.trim().lines() {
        let (node_type, config, names): (String, Value, String) = serde_json::from_str(line).expect("a case");
        let expected = format!("IGNORED_SETTING: node `a`: Fleet ignores {names}");
        expect(&graph(json!({"a": [node_type, config]}), ""), &[&expected]);
    }
}

#[test]
fn settings_that_decide_a_result_refuse_the_file() {
    check(&json!([
        ["HttpRequest", {"url": "https://shop.example", "proxy": "http://proxy.example"}, "set `robot.proxy`"],
        ["HttpDownloadFile", {"url": "https://shop.example", "verify_ssl": false}, "`verify_ssl` must be true"],
        ["ExecuteBatch", {"database": "a", "stop_on_error": false}, "only the default of `stop_on_error`"],
        ["ClickElement", {"selector": "a", "trial": true}, "only the default of `trial`"],
        ["OCRExtractText", {"engine": "winocr"}, "`engine` must be auto or tesseract"],
        ["LaunchApplication", {"application_path": "a"}, "despite `keep_open`"],
    ]));
}

#[test]
fn defaults_and_editor_state_cause_no_warning() {
    let nodes = json!({
        "open": ["LaunchBrowser", {"browser_type": "chromium", "slow_mo": "0", "channel": "", "status": "idle"}],
        "click": ["ClickElement", {"selector": "a", "position_x": "0.0", "modifiers": [], "force": "False"}],
        "close": ["CloseBrowser", {"timeout": "30000", "node_id": "close", "_is_running": false, "_disabled": false}],
        "each": ["ForLoopStart", {"items": [1], "start": "0", "end": "10", "paired_end_id": "next"}],
        "sort": ["ListSuper", {"action": "Sort", "list": [1], "separator": ", ", "depth": "-1", "retry_count": "0"}],
        "off": ["Log", {"_disabled": true, "any": 1}], "next": ["ForLoopEnd", {"paired_start_id": "each"}],
        "note": ["Comment", {"comment": "Hello"}],
    });
    let edges = "open click close each.body sort off next, open.page>click.page, open.browser>close.browser";
    expect(&graph(nodes, edges), &[]);
}

#[test]
fn settings_that_another_node_applies_are_not_named() {
    let nodes = json!({
        "try": ["Try"], "catch": ["Catch", {"error_types": "KeyError"}], "db": ["DatabaseConnect", {"database": "a"}],
        "query": ["ExecuteQuery", {"query": "Q"}],
    });
    expect(&graph(nodes, "try.try_body db query, db.connection>query.connection"), &[]);
}

#[test]
fn connections_without_effect_are_named() {
    let nodes = json!({"a": ["CreateList"], "b": ["CreateList"], "c": ["ListLength"]});
    for (edges, message) in [
        ("a.list>c.array", "node `c` ignores the connection from `a.list` to `array`"),
        ("a.list>c.list, b.list>c.list", "node `c` ignores the connection from `b.list` to `list`"),
        ("a.items>c.list", "node `a` has no output `items`; other nodes read it as empty"),
        ("a.empty c", "node `a` has no control port `empty`; Fleet treats it as `exec_out`"),
    ] {
        expect(&graph(nodes.clone(), &format!("a b c, {edges}")), &[&format!("UNKNOWN_PORT: {message}")]);
    }
    let nodes = json!({"a": ["Validate"], "b": ["Merge"], "c": ["Merge"]});
    expect(&graph(nodes, "a.valid b, a c"), &["UNKNOWN_PORT: node `a` never continues at `exec_out`"]);
    let nodes = json!({"a": ["LaunchBrowser"], "b": ["NewTab"], "c": ["RefreshPage"]});
    let expected = "UNKNOWN_PORT: node `c` ignores the connection from `a.page` to `page`";
    expect(&graph(nodes, "a b c, a.page>c.page"), &[expected]);
}

#[test]
fn outputs_of_control_nodes_are_checked() {
    for (node, known) in [
        (json!(["ForLoopStart"]), "{{a.current_item}}{{a.index}}"),
        (json!(["WhileLoopStart", {"condition": false}]), "{{a.current_iteration}}"),
        (json!(["Retry"]), "{{a.attempt}}{{a.last_error}}"),
        (json!(["Merge"]), ""),
    ] {
        let file = graph(json!({"a": node, "b": ["Log", {"message": known.to_owned() + "{{a.odd}}"}]}), "a b");
        expect(&file, &["UNKNOWN_PORT: node `a` has no output `odd`; other nodes read it as empty"]);
    }
}

#[test]
fn members_outside_of_configurations_are_named() {
    let mut file = graph(json!({"a": ["Merge"]}), "");
    file["nodes"]["a"]["disabled"] = true.into();
    file["variables"] = json!({"n": {"default_value": 1, "readonly": true}});
    file["settings"] = json!({"timeout": 5, "max_retries": 2});
    (file["triggers"], file["frames"]) = (json!([{"cron": "* * * * *"}]), json!([{"title": "Group"}]));
    let expected = [
        "IGNORED_SETTING: the file: Fleet ignores `triggers`",
        "IGNORED_SETTING: node `a`, outside of its configuration: Fleet ignores `disabled`",
        "IGNORED_SETTING: variable `n`: Fleet ignores `readonly`",
        "IGNORED_SETTING: `settings`: Fleet ignores `max_retries`",
    ];
    expect(&file, &expected);
}
