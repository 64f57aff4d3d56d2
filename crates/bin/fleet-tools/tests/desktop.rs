//! The server `desktop` and a visible browser, on a virtual display.

#[cfg(feature = "x11")]
mod x11;

use std::io::{BufRead, BufReader};
use std::os::unix::fs::symlink;
use std::process::{Child, Command, Stdio};

use serde_json::json;

use crate::browser::program_in;
use crate::client::{Client, installed, program};

/// An X server. Dropping it ends the server and the programs that hold its clipboard.
struct Display(Child, String);

impl Display {
    fn start() -> Self {
        let mut command = Command::new(installed("Xvfb"));
        command.args(["-screen", "0", "1920x1080x24"]);
        command.args(["-displayfd", "1", "-nolisten", "tcp", "-noreset"]).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut process = command.spawn().expect("it starts");
        let mut number = String::new();
        BufReader::new(process.stdout.take().expect("it is piped")).read_line(&mut number).expect("it is ready");
        Self(process, format!(":{}", number.trim()))
    }

    fn client(&self, server: &str, command: &mut Command) -> Client {
        Client::start_with(server, command.env("DISPLAY", &self.1).env_remove("WAYLAND_DISPLAY"))
    }
}

impl Drop for Display {
    fn drop(&mut self) {
        // Unlike a kill, this lets the server remove its socket.
        Command::new("sh").args(["-c", &format!("kill {}", self.0.id())]).status().expect("it runs");
        self.0.wait().expect("it is our child");
    }
}

#[test]
#[ignore = "needs Xvfb and xclip"]
fn clipboard_keeps_any_text_for_other_programs() {
    installed("xclip");
    let display = Display::start();
    let [mut writer, mut reader] = [(); 2].map(|()| display.client("desktop", &mut program()));
    let empty = reader.call("readClipboard", json!({}));
    assert_eq!(empty, json!({"text": ""}));

    for text in ["-o Zoë 😀 $(id) '\"\r\nline\n".to_owned(), "x".repeat(500_000), String::new()] {
        writer.call("writeClipboard", json!({"text": text}));
        assert_eq!(writer.call("readClipboard", json!({}))["text"], text);
    }
    writer.fails("writeClipboard", json!({"text": "x".repeat(1_000_001)}), "validation 400", "exceeds 1000000 bytes");
}

#[cfg(feature = "x11")]
#[test]
#[ignore = "needs Xvfb and xclip"]
fn clipboard_belongs_to_the_job_with_the_display() {
    installed("xclip");
    let display = Display::start();
    let [mut first, mut second] = [(); 2].map(|()| display.client("desktop", &mut program()));
    let taken = "another job uses the display";

    first.call("writeClipboard", json!({"text": "first"}));
    second.fails("readClipboard", json!({"timeoutSeconds": 0.2}), "timeout 408", taken);
    second.fails("writeClipboard", json!({"text": "second", "timeoutSeconds": 0.2}), "timeout 408", taken);
    assert_eq!(first.call("readClipboard", json!({}))["text"], "first");

    assert!(!first.outcome("release", json!({})).has_state);
    let read = second.outcome("readClipboard", json!({}));
    assert_eq!(read.value["text"], "");
    assert!(!read.has_state);

    second.call("writeClipboard", json!({"text": "second"}));
    drop(second);
    assert_eq!(first.call("readClipboard", json!({}))["text"], "");
}

#[cfg(feature = "x11")]
#[test]
#[ignore = "needs Xvfb and xclip"]
fn job_clears_only_text_that_was_copied_during_its_turn() {
    installed("xclip");
    let display = Display::start();
    let mut job = display.client("desktop", &mut program());
    let copy = |text: &str| {
        let script = r#"printf %s "$0" | xclip -sel c; until [ "$(xclip -sel c -o)" = "$0" ]; do :; done"#;
        let mut command = Command::new("timeout");
        command.args(["60", "sh", "-c", script, text]).env("DISPLAY", &display.1);
        assert!(command.stdout(Stdio::null()).stderr(Stdio::null()).status().expect("it runs").success());
    };

    copy("of a person");
    for (copies, left) in [(false, "of a person"), (true, "")] {
        job.call("start", json!({"program": "sleep", "arguments": ["600"], "wait": false}));
        if copies {
            copy("of a menu");
        }
        job.call("release", json!({}));
        assert_eq!(job.call("readClipboard", json!({}))["text"], left);
    }

    let mut killed = display.client("desktop", &mut program());
    killed.call("writeClipboard", json!({"text": ""}));
    copy("of a menu");
    killed.process.kill().expect("it is ours");
    assert_eq!(job.call("readClipboard", json!({})), json!({"text": ""}));
}

#[test]
fn notification_passes_its_text_as_plain_arguments() {
    let folder = tempfile::tempdir().expect("it is created");
    let mut command = program_in(folder.path());
    let mut client = Client::start_with(
        "desktop",
        command.env("PATH", folder.path()).env("DISPLAY", "none").env_remove("WAYLAND_DISPLAY"),
    );
    let arguments = json!({"title": "--help", "message": r"<b> & $(id) C:\new"});
    client.fails("notify", arguments.clone(), "runtime 500", "install libnotify");
    let recorder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/desktop/record.sh");
    symlink(recorder, folder.path().join("notify-send")).expect("it is created");
    client.call("notify", arguments);
    let recorded = std::fs::read_to_string(folder.path().join("arguments")).expect("it exists");
    assert_eq!(recorded, "--app-name=Fleet\n--\n--help\n&lt;b&gt; &amp; $(id) C:\\\\new\n");
}

#[test]
#[ignore = "needs Xvfb and chromium"]
fn visible_browser_takes_input() {
    installed("chromium");
    let display = Display::start();
    let folder = tempfile::tempdir().expect("it is created");
    let mut browser = display.client("browser", &mut program_in(folder.path()));
    let url = "data:text/html,<button onclick='document.title = navigator.userAgent'>Go</button>";
    browser.call("open", json!({"url": url, "headless": false}));
    let agent = browser.call("click", json!({"text": "Go"}))["title"].to_string();
    assert!(agent.contains("Chrome") && !agent.contains("Headless"), "{agent}");
}

#[test]
fn controls_are_refused_outside_windows() {
    let mut client = Client::start_with("desktop", program().env("DISPLAY", "none").env_remove("WAYLAND_DISPLAY"));
    client.fails("clickControl", json!({"name": "OK"}), "runtime 500", "only on Windows");
}

#[test]
fn wayland_is_offered_only_clipboard_and_notifications() {
    let mut client = Client::start_with("desktop", program().env("WAYLAND_DISPLAY", "none").env("DISPLAY", "none"));
    let tools = client.request("tools/list", json!({}));
    let names: Vec<_> = tools["tools"].as_array().expect("it is a list").iter().map(|tool| &tool["name"]).collect();
    assert_eq!(names, ["readClipboard", "writeClipboard", "notify"]);
    client.fails("click", json!({"x": 1, "y": 1}), "runtime 500", "it needs X11");
}
