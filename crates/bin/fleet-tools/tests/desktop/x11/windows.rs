//! Programs and their windows.

use std::path::Path;

use fleet_tool_server::files::reserved::{ReservedFolders, VARIABLE};
use serde_json::json;

use super::{Desk, FAILED, TIMEOUT, recorder, terminal};
use crate::client::{Client, eventually, program};

#[test]
#[ignore = "needs Xvfb, openbox, xterm and x11-utils"]
fn windows_change_as_the_utilities_report() {
    let desk = Desk::with_openbox();
    let mut client = desk.client();
    let report = recorder(&mut client, "Büro", "+10+10");
    let copy = recorder(&mut client, "Büro Ж", "+20+20");
    let id = &report["id"];
    assert_eq!(client.call("windows", json!({"windowClass": "xterm"}))["windows"][0], copy);
    client.fails("activateWindow", json!({"window": "bür"}), FAILED, "2 windows match: `Büro Ж` (class `XTerm`");
    client.fails("waitForWindow", json!({"window": "mail", "timeoutSeconds": 0.1}), TIMEOUT, "open windows: `Büro Ж`");
    let absent = client.call("waitForWindow", json!({"window": "mail", "gone": true}));
    assert_eq!(absent, json!({"wasShown": false}));
    client.call("activateWindow", json!({"window": "büro"}));
    assert_eq!(desk.run("xdotool getwindowfocus").trim(), id.to_string());

    let states = || desk.run(&format!("xprop -id {id} _NET_WM_STATE"));
    let large = client.call("setWindowState", json!({"windowId": id, "state": "maximized"}));
    assert!(states().contains("MAXIMIZED_VERT") && large["width"].as_i64() > Some(1900), "{large}");
    let moved = client.call("moveWindow", json!({"windowId": id, "x": 300, "y": 200, "width": 500, "height": 400}));
    assert_eq!(json!(desk.geometry(&report)), json!([300, 200, moved["width"], moved["height"]]));
    assert!((490..=500).contains(&desk.geometry(&report)[2]) && !states().contains("MAXIMIZED"));
    client.fails(
        "moveWindow",
        json!({"windowId": id, "width": 1, "timeoutSeconds": 0.5}),
        TIMEOUT,
        "does not allow it",
    );
    client.call("moveWindow", json!({"windowId": id, "width": 500}));
    client.call("setWindowState", json!({"windowId": id, "state": "minimized"}));
    assert!(states().contains("HIDDEN"));
    client.call("type", json!({"windowId": id, "text": "back\n"}));
    desk.await_file("Büro", "back\n");

    client.call("closeWindow", json!({"windowId": id}));
    client.fails("activateWindow", json!({"windowId": id}), "runtime 404", "is not open");
    client.call("closeWindow", json!({"window": "Büro", "force": true}));
    assert!(!desk.run("xwininfo -root -tree").contains("XTerm"));
}

#[test]
#[ignore = "needs Xvfb and xterm"]
fn programs_get_plain_arguments_and_end_with_the_session() {
    let desk = Desk::bare();
    let folders = json!(ReservedFolders { data: Some(desk.path("data")), secrets: None });
    let mut client = Client::start_with("desktop", desk.prepare(program()).env(VARIABLE, folders.to_string()));
    for (tool, arguments) in [
        ("start", json!({"program": "data/run"})),
        ("start", json!({"program": "xterm", "folder": "data"})),
        ("screenshot", json!({"path": "data/a.png"})),
        ("find", json!({"image": "data/a.png"})),
    ] {
        client.fails(tool, arguments, "authorization 403", "data directory");
    }
    client.fails("start", json!({"program": "xterm -ls"}), "runtime 404", "cannot start `xterm -ls`");
    client.fails("start", json!({"program": "ls", "arguments": ["$HOME; *"]}), FAILED, "'$HOME; *': No such file");
    let script = "trap '' TERM; sleep 600 & echo $! > child; wait";
    client.call("start", json!({"program": "sh", "arguments": ["-c", script], "wait": false}));
    let read = || std::fs::read_to_string(desk.path("child")).ok().filter(|id| id.ends_with('\n'));
    let child = eventually(|| read().ok_or("the child has not started".to_owned()));
    let [first, second] = ["a", "b"].map(|title| terminal(&mut client, title, "-ut", "cat")["processId"].take());
    let runs = |id: &str| Path::new("/proc").join(id.trim()).join("cwd").exists();
    client.call("stop", json!({"processId": first}));
    assert!(!runs(&first.to_string()) && runs(&second.to_string()) && runs(&child));
    client.fails("stop", json!({"processId": first}), "runtime 404", "runs no program");
    drop(client);
    eventually(|| if runs(&second.to_string()) || runs(&child) { Err("they run".to_owned()) } else { Ok(()) });
}
