//! Text arrives unchanged, and only in the intended window.

use std::io::Write;

use serde_json::json;

use super::{Desk, FAILED, INVALID, TIMEOUT, recorder};
use crate::client::eventually;

const LAYOUT_SCRIPT: &str = "layout.py";
/// It has more missing characters than a layout has unused keys.
const TEXT: &str = "Zoë's \"Yz\" <a@b.c> ^`~|\\ {1+2}=3 €ßÄ\tÉ 😀\nСъешь же ещё этих мягких французских булок 請求書\n";

#[test]
#[ignore = "needs Xvfb, openbox and mousepad"]
fn editor_saves_any_text_on_any_layout() {
    let desk = Desk::with_openbox();
    desk.run("setxkbmap de,ru");
    desk.run("xdotool key Caps_Lock");
    let layout = desk.run("xmodmap -pke");
    let mut client = desk.client();
    let editor = client.call("start", json!({"program": "mousepad"}))["window"].take();
    let signal = |name: &str| desk.run(&format!("kill -{name} {}", editor["processId"]));
    signal("STOP");
    client.fails("type", json!({"text": "Old", "timeoutSeconds": 0.3}), TIMEOUT, "not responding (3 of 3 keys");
    signal("CONT");
    client.call("press", json!({"key": "Control+a"}));
    client.call("type", json!({"text": TEXT}));
    client.fails("closeWindow", json!({"windowId": editor["id"], "timeoutSeconds": 0.5}), TIMEOUT, "it stays open");
    client.call("activateWindow", json!({"window": "Save Changes"}));
    let blocked = json!({"windowId": editor["id"], "text": "x", "timeoutSeconds": 0.5});
    client.fails("type", blocked, TIMEOUT, "has the open dialog `Save Changes`");
    client.call("press", json!({"key": "Escape"}));
    client.call("waitForWindow", json!({"window": "Save Changes", "gone": true}));
    client.call("click", json!({"windowId": editor["id"], "text": "File"}));
    client.call("click", json!({"windowId": editor["id"], "text": "Save As"}));
    client.call("press", json!({"window": "Save As", "key": "Ctrl+A"}));
    client.call("type", json!({"text": format!("{}\n", desk.path("Nöte.txt").display())}));
    client.call("waitForWindow", json!({"window": "nöte.txt"}));
    desk.await_file("Nöte.txt", TEXT);
    client.call("closeWindow", json!({"windowId": editor["id"]}));
    drop(client);
    assert!(desk.run("xset q").contains("Caps Lock:   on"));
    assert_eq!(desk.run("xmodmap -pke"), layout);
}

#[test]
#[ignore = "needs Xvfb and xterm"]
fn terminal_gets_text_without_a_window_manager() {
    let desk = Desk::bare();
    desk.run("setxkbmap us,ru");
    std::fs::write(desk.path(LAYOUT_SCRIPT), include_str!("layout.py")).expect("it is written");
    assert_eq!(desk.run(&format!("python3 {LAYOUT_SCRIPT} 1")), "1\n");
    let mut client = desk.client();
    let first = recorder(&mut client, "first", "+0+0");
    recorder(&mut client, "second", "+0+0");
    client.call("type", json!({"window": "first", "text": TEXT}));
    client.call("type", json!({"text": 12.5}));
    client.call("press", json!({"key": "Backspace", "count": 2}));
    client.call("type", json!({"text": "\r\n"}));
    desk.await_file("first", &format!("{TEXT}12\n"));
    assert_eq!(desk.run(&format!("python3 {LAYOUT_SCRIPT}")), "1\n");
    let moved = client.call("moveWindow", json!({"windowId": first["id"], "x": 300, "y": 200}));
    assert_eq!((&moved["x"], &moved["y"]), (&json!(300), &json!(200)));
    client.fails("setWindowState", json!({"window": "first", "state": "minimized"}), FAILED, "no window manager");
}

#[test]
#[ignore = "needs Xvfb, openbox, xterm and xdotool"]
fn keys_never_reach_another_window() {
    let mut desk = Desk::with_openbox();
    let mut client = desk.client();
    client.fails("type", json!({"text": "x"}), INVALID, "has not used a window yet");
    let other = recorder(&mut client, "other", "+600+50");
    recorder(&mut client, "mine", "+50+50");
    client.fails("type", json!({"text": "a\u{1b}"}), INVALID, "character 2 of `text`");
    client.fails("press", json!({"key": "Control+Entr"}), INVALID, "the key is unknown");
    let thief = format!("until [ -s mine ]; do sleep 0.02; done; xdotool windowactivate {}", other["id"]);
    desk.spawn("sh", &["-c", &thief]);
    let long = json!({"text": format!("\n{}", "SECRET".repeat(1000)), "delaySeconds": 0.02});
    let failure = client.fails("type", long, FAILED, "of 6001 keys were sent");
    assert!(failure.message.contains("instead of `mine`") && !failure.message.contains("SECRET"), "{failure:?}");
    client.fails("type", json!({"text": "x", "timeoutSeconds": 0.3}), TIMEOUT, "instead of `mine`");
    // The menu of Openbox takes the keyboard, although the focus stays.
    client.call("click", json!({"x": 1500, "y": 900, "button": "right"}));
    client.call("wait", json!({"text": "Exit", "area": {"x": 1400, "y": 700, "width": 500, "height": 380}}));
    client.fails("type", json!({"window": "other", "text": "x", "timeoutSeconds": 0.5}), TIMEOUT, "has the keyboard");
    assert_eq!(client.call("press", json!({"key": "Escape", "anyWindow": true})), json!({"window": null}));
    client.call("type", json!({"window": "other", "text": "only this\n"}));
    desk.await_file("other", "only this\n");
}

#[test]
#[ignore = "needs Xvfb, openbox, xterm and xdotool"]
fn second_job_waits_and_cleans_up_after_a_killed_one() {
    let mut desk = Desk::with_openbox();
    let layout = desk.run("xmodmap -pke");
    desk.spawn("xterm", &["-T", "shared", "-e", "sh", "-c", "cat > shared"]);
    let (mut first, mut second) = (desk.client(), desk.client());
    assert!(first.outcome("type", json!({"window": "shared", "text": "Ж1\n"})).has_state);
    desk.await_file("shared", "Ж1\n");
    let input = json!({"window": "shared", "text": "x", "timeoutSeconds": 0.2});
    assert!(!second.fails("type", input, TIMEOUT, "another job uses the display").has_state);
    assert_eq!(second.call("windows", json!({}))["windows"][0]["title"], "shared");
    let drag = json!({"x": 1500, "y": 900, "toX": 1900, "toY": 900, "modifiers": ["Control"], "durationSeconds": 10});
    let request =
        json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "drag", "arguments": drag}});
    writeln!(first.process.stdin.as_mut().expect("it is piped"), "{request}").expect("it reads");
    eventually(|| Some(desk.run("xdotool getmouselocation")).filter(|at| at.contains("y:900")).ok_or("no drag".into()));
    first.process.kill().expect("it is ours");
    second.call("type", json!({"window": "shared", "text": "Юb\n"}));
    desk.await_file("shared", "Ж1\nЮb\n");
    second.call("click", json!({"window": "shared"}));
    assert!(!second.outcome("release", json!({})).has_state);
    assert_eq!(desk.run("xmodmap -pke"), layout);
    desk.client().call("activateWindow", json!({"window": "shared"}));
}
