//! Programs in Tk, which declares neither its process nor whether a dialog blocks its window.

use serde_json::{Value, json};

use super::{Desk, FAILED, TIMEOUT};
use crate::client::Client;

fn open_form() -> (Client, Desk) {
    let desk = Desk::with_openbox();
    std::fs::write(desk.path("form.tcl"), include_str!("form.tcl")).expect("it is written");
    let mut client = desk.client();
    client.call("start", json!({"program": "wish", "arguments": ["form.tcl"]}));
    client.call("wait", json!({"window": "Order", "text": "Balance"}));
    (client, desk)
}

#[test]
#[ignore = "needs Xvfb, openbox, Tk and tesseract"]
fn window_behind_a_dialog_gets_no_input() {
    let (mut client, desk) = open_form();
    client.call("click", json!({"window": "Order", "text": "Ask"}));
    client.call("waitForWindow", json!({"window": "Question"}));
    let reason = "has the open dialog `Question`";
    client.fails("click", json!({"window": "Order", "x": 2, "y": 2, "timeoutSeconds": 0.5}), TIMEOUT, reason);
    client.fails("type", json!({"window": "Order", "text": "a\n", "timeoutSeconds": 0.5}), TIMEOUT, reason);
    client.call("press", json!({"window": "Question", "key": "Escape"}));
    desk.await_file("log", "no\n");
    client.call("click", json!({"window": "Order", "text": "Don't Save"}));
    desk.await_file("log", "no\ndiscarded\n");
}

#[test]
#[ignore = "needs Xvfb, openbox, Tk and tesseract"]
fn part_of_a_label_counts_only_on_request() {
    let (mut client, desk) = open_form();
    let part = json!({"window": "Order", "text": "Save", "timeoutSeconds": 5});
    for tool in ["click", "wait"] {
        client.fails(tool, part.clone(), TIMEOUT, "only a part of a longer label: `Don");
    }
    assert_eq!(client.call("find", part)["matches"], json!([]));
    client.call("wait", json!({"window": "Order", "text": "Save", "partial": true}));
    assert!(!desk.path("log").exists());
    client.call("click", json!({"window": "Order", "text": "Save", "index": 0}));
    desk.await_file("log", "discarded\n");
}

#[test]
#[ignore = "needs Xvfb, openbox, Tk and tesseract"]
fn marks_of_a_number_count() {
    let (mut client, _desk) = open_form();
    for (text, count) in [("(120.50)", 1), ("120.50", 0), (".75", 1), ("75", 0)] {
        let found = client.call("find", json!({"window": "Order", "text": text}));
        assert_eq!(found["matches"].as_array().map(Vec::len), Some(count), "{text}");
    }
}

#[test]
#[ignore = "needs Xvfb, openbox, Tk and tesseract"]
fn label_on_a_steep_gradient_is_read() {
    let (mut client, desk) = open_form();
    client.call("click", json!({"window": "Order", "text": "Submit"}));
    desk.await_file("log", "submitted\n");
}

/// The arguments of `start` for a script of Tk.
fn script(desk: &Desk, name: &str, text: &str) -> Value {
    std::fs::write(desk.path(name), text).expect("it is written");
    json!({"program": "wish", "arguments": [name]})
}

#[test]
#[ignore = "needs Xvfb, openbox and Tk"]
fn screen_lock_gets_no_input() {
    let mut desk = Desk::with_openbox();
    let lock = "wm overrideredirect . 1; wm geometry . 1920x1080+0+0; tkwait visibility .; grab -global .; \
        close [open locked w]";
    script(&desk, "lock", lock);
    desk.spawn("wish", &["lock"]);
    desk.await_file("locked", "");
    let mut client = desk.client();
    client.fails("type", json!({"text": "a", "anyWindow": true, "timeoutSeconds": 0.3}), TIMEOUT, "screen lock");
    client.fails("click", json!({"x": 50, "y": 50, "timeoutSeconds": 0.3}), TIMEOUT, "screen lock");
}

#[test]
#[ignore = "needs Xvfb, openbox and Tk"]
fn start_takes_no_window_of_another_program() {
    let desk = Desk::with_openbox();
    let mut client = desk.client();
    let other = "wm title . Old; proc check {} {if {[file exists started]} {toplevel .new; \
        wm title .new New; tkwait visibility .new; close [open shown w]} else {after 20 check}}; check";
    let started = client.call("start", script(&desk, "other", other));
    assert_eq!(started["window"]["processId"], started["processId"]);
    let failing = "touch started; until xdotool search --name New && [ -e shown ]; do sleep 0.02; done; exit 3";
    client.fails("start", json!({"program": "sh", "arguments": ["-c", failing]}), FAILED, "exit code 3");
    let rename = "xdotool search --name Old set_window --name Renamed; exec sleep 600";
    let renaming = json!({"program": "sh", "arguments": ["-c", rename], "window": "Renamed", "timeoutSeconds": 1});
    client.fails("start", renaming, TIMEOUT, "other new windows: none");
}

#[test]
#[ignore = "needs Xvfb, openbox, Tk and xdotool"]
fn dialog_of_another_document_gets_no_keys() {
    let desk = Desk::with_openbox();
    let mut client = desk.client();
    let documents = "wm title . First; bind . <Key-o> {toplevel .second; update; \
        toplevel .ask; wm withdraw .ask; wm title .ask Question; wm transient .ask .second; wm deiconify .ask}";
    client.call("start", script(&desk, "documents", documents));
    client.call("press", json!({"key": "o"}));
    let dialog = client.call("waitForWindow", json!({"window": "Question"}));
    desk.run(&format!("xdotool windowactivate --sync {}", dialog["id"]));
    client.fails("type", json!({"text": "a", "timeoutSeconds": 0.3}), TIMEOUT, "instead of `First`");
}

#[test]
#[ignore = "needs Xvfb, openbox, Tk and tesseract"]
fn slow_window_closes_and_its_text_is_gone() {
    let desk = Desk::with_openbox();
    let mut client = desk.client();
    let slow = script(&desk, "slow", "wm protocol . WM_DELETE_WINDOW {after 10500 exit}");
    let id = client.call("start", slow)["window"]["id"].take();
    client.call("closeWindow", json!({"windowId": id}));
    client.call("wait", json!({"windowId": id, "text": "Saving", "gone": true}));
}
