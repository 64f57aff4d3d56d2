//! `xev` reports the events of the mouse.

use serde_json::{Value, json};

use super::{Desk, INVALID, TIMEOUT, recorder};
use crate::client::eventually;

/// Waits until `xev` has reported as many button events as `expected`, and compares them.
fn assert_buttons(desk: &Desk, expected: &[&str]) {
    let describe = |event: &str| {
        let after = |label| event.split_once(label).map(|(_, rest)| rest);
        let kind = event.trim().strip_prefix("Button")?.split(' ').next()?;
        let (point, state) = (after(", (")?.split(')').next()?, after("state ")?.split(',').next()?);
        Some(format!("{kind} {} at {point} with {state}", after(", button ")?.split(',').next()?))
    };
    let events = eventually(|| {
        let report = std::fs::read_to_string(desk.path("xev")).expect("it exists");
        let events: Vec<_> = report.split("\n\n").filter_map(describe).collect();
        if events.len() < expected.len() { Err(report) } else { Ok(events) }
    });
    assert_eq!(events, expected);
}

#[test]
#[ignore = "needs Xvfb, openbox, xterm and xev"]
fn buttons_arrive_at_their_point_unless_it_is_covered() {
    let mut desk = Desk::with_openbox();
    desk.spawn("xev", &["-geometry", "400x300+200+100", "-event", "button"]);
    let (mut client, window) = (desk.client(), "Event Tester");
    client.call("click", json!({"window": window, "x": 100, "y": 120, "count": 2}));
    client.call("click", json!({"window": window, "button": "right", "modifiers": ["Control", "Shift"]}));
    client.call("scroll", json!({"down": -1, "right": 1}));
    client.call("drag", json!({"window": window, "x": 90, "y": 80, "toX": 300, "toY": 250}));
    client.fails("click", json!({"window": window, "x": 400, "y": 0}), INVALID, "is outside `Event Tester`");
    client.fails("click", json!({"x": 1920, "y": 0}), INVALID, "outside the screen");
    client.fails("click", json!({"x": 5}), INVALID, "both `x` and `y`");
    recorder(&mut client, "above", "+250+150");
    assert_eq!(client.call("moveMouse", json!({"x": 300, "y": 220}))["window"]["title"], "above");
    client.call("click", json!({"window": window, "x": 101, "y": 121}));
    // Like a notification, this window stays on top.
    desk.spawn("xterm", &["-xrm", "*overrideRedirect: true", "-geometry", "60x10+250+150"]);
    eventually(|| match client.call("moveMouse", json!({"x": 300, "y": 220}))["window"].take() {
        Value::Null => Ok(()),
        window => Err(window.to_string()),
    });
    let covered = json!({"window": window, "x": 102, "y": 122, "timeoutSeconds": 1});
    client.fails("click", covered, TIMEOUT, "covers `Event Tester`");
    assert!(desk.run("xdotool getmouselocation").starts_with("x:300 y:220 "));
    assert_eq!(client.call("mousePosition", json!({})), json!({"x": 300, "y": 220}));
    #[rustfmt::skip]
    assert_buttons(&desk, &[
        "Press 1 at 100,120 with 0x0", "Release 1 at 100,120 with 0x100",
        "Press 1 at 100,120 with 0x0", "Release 1 at 100,120 with 0x100",
        "Press 3 at 200,150 with 0x5", "Release 3 at 200,150 with 0x405",
        "Press 4 at 200,150 with 0x0", "Release 4 at 200,150 with 0x800",
        "Press 7 at 200,150 with 0x0", "Release 7 at 200,150 with 0x0",
        "Press 1 at 90,80 with 0x0", "Release 1 at 300,250 with 0x100",
        "Press 1 at 101,121 with 0x0", "Release 1 at 101,121 with 0x100",
    ]);
}
