//! Nodes for the desktop, with xterm under Xvfb and Openbox.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use serde_json::json;

use super::{Process, check_on, eventually};

/// The name of a new display, with its window manager and its server.
fn desktop() -> (String, [Process; 2]) {
    let arguments = ["-displayfd", "1", "-noreset", "-screen", "0", "1024x768x24"];
    let mut server = Process(Command::new("Xvfb").args(arguments).stdout(Stdio::piped()).spawn().expect("Xvfb"));
    let number = BufReader::new(server.0.stdout.take().expect("a pipe")).lines().next().expect("a display");
    let display = format!(":{}", number.expect("a number"));
    let manager =
        Process(Command::new("openbox").env("DISPLAY", &display).stderr(Stdio::null()).spawn().expect("Openbox"));
    eventually("Openbox manages the display", || {
        let output = Command::new("xprop").args(["-display", &display, "-root", "_NET_CLIENT_LIST"]).output();
        String::from_utf8_lossy(&output.expect("xprop").stdout).contains("(WINDOW)")
    });
    (display, [manager, server])
}

#[test]
#[ignore = "needs fleet-tools, Xvfb, Openbox, xterm and tesseract"]
fn desktop_nodes_operate_a_terminal() {
    let ((display, _processes), folder) = (desktop(), tempfile::tempdir().expect("a folder"));
    let script = r#"echo INVOICE PAID; read -r line; echo "$line" >typed; printf '\033]0;Saved\007'; read -r line"#;
    fs::write(folder.path().join("run.sh"), script).expect("a file");
    let (window, image) = ("{{start.window}}", folder.path().join("screen.png"));
    let start = json!({
        "application_path": "xterm", "arguments": "-T 'My notes' -fa Monospace -fs 18 -e sh run.sh",
        "working_directory": folder.path(), "window_state": "maximized", "timeout": 60,
    });
    let on = |kind: &str| json!([kind, {"window": window}]);
    let region = json!({"x": 0, "y": 0, "width": 600, "height": 200});
    let nodes = json!({
        "start": ["LaunchApplication", start], "large": on("GetWindowProperties"),
        "hide": ["MinimizeWindow", {"window": window}], "hidden": on("GetWindowProperties"),
        "restore": ["RestoreWindow", {"window": window}],
        "move": ["MoveWindow", {"window": window, "x": 40, "y": 50, "bring_to_front": true}],
        "size": ["ResizeWindow", {"window": window, "width": 600, "height": 300}],
        "moved": ["WindowManagementSuper", {"window": window, "action": "Get Properties"}],
        "normal": ["SetWindowState", {"window": window, "state": "restored"}],
        "grow": ["MaximizeWindow", {"window": window}],
        "front": ["ActivateWindow", {"window_title": "My notes", "match_partial": false}],
        "drag": ["DragMouse", {"start_x": 700, "start_y": 600, "end_x": 710, "end_y": 600, "duration": 0}],
        "click": ["MouseClick", {"x": 700, "y": 500}], "point": ["MoveMouse", {"x": 701, "y": 502}],
        "where": ["GetMousePosition"],
        "wrong": ["SendKeys", {"keys": "wrong"}], "erase": ["SendHotKey", {"keys": "Ctrl,U"}],
        "type": ["SendKeys", {"keys": "{{start.window_title}}: 12x{Back}{Enter}"}],
        "saved": ["WaitForWindow", {"title": "Saved", "timeout": 60}],
        "list": ["GetWindowList", {"filter_title": "SAVED"}],
        "shot": ["CaptureScreenshot", {"file_path": image}],
        "file": ["OCRExtractText", {"image_path": "{{shot.file_path}}", "region": region}],
        "screen": ["OCRExtractText", {"region": region}],
        "in_file": ["TextContains", {"text": "{{file.text}}", "search": "INVOICE PAID"}],
        "on_screen": ["TextContains", {"text": "{{screen.text}}", "search": "INVOICE PAID"}],
        "close": ["CloseApplication", {"process_id": "{{start.process_id}}"}],
        "gone": ["WaitForWindow", {"title": "Saved", "state": "hidden"}], "rest": ["GetWindowList"],
    });
    let expected = json!({
        "large.state": "maximized", "hidden.state": "minimized", "moved.state": "normal", "moved.x": 40, "moved.y": 50,
        "where.x": 701, "where.y": 502, "list.window_list[0].title": "Saved", "in_file.contains": true,
        "on_screen.contains": true, "rest.window_count": 0,
    });
    check_on(&display, nodes, &expected);
    assert_eq!(fs::read_to_string(folder.path().join("typed")).expect("a file"), "My notes: 12\n");
}
