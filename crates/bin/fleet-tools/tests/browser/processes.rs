//! The processes and files of a browser end with its session.

use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::{Browser, processes_in};
use crate::client::eventually;

pub(super) fn wait_for_exit(folder: &Path) {
    eventually(|| {
        Some(processes_in(folder)).filter(Vec::is_empty).ok_or_else(|| format!("{:?}", processes_in(folder)))
    });
}

/// Kills those processes of this test's browser whose arguments contain `part`, and returns their ids.
fn kill(folder: &Path, part: &str) -> Vec<String> {
    let arguments = |id: &String| std::fs::read_to_string(format!("/proc/{id}/cmdline")).unwrap_or_default();
    let ids: Vec<_> = processes_in(folder).into_iter().filter(|id| arguments(id).contains(part)).collect();
    assert!(!ids.is_empty());
    Command::new("sh").args(["-c", r#"kill -KILL "$@" 2>/dev/null"#, "sh"]).args(&ids).status().expect("it runs");
    ids
}

#[test]
#[ignore = "needs chromium"]
fn close_and_end_of_input_leave_no_process_or_file() {
    let mut browser = Browser::start();
    let folder = browser.folder.path().to_owned();
    let count_files = || std::fs::read_dir(&folder).expect("it exists").count();
    assert!(browser.outcome("open", json!({})).has_state);
    assert!(processes_in(&folder).len() > 1 && count_files() == 1);
    assert!(!browser.outcome("close", json!({})).has_state);
    assert_eq!((processes_in(&folder), count_files()), (Vec::new(), 0));
    browser.show("<p>");
    drop(browser.client);
    assert_eq!((processes_in(&folder), count_files()), (Vec::new(), 0));
}

#[test]
#[ignore = "needs chromium"]
fn killed_server_leaves_no_process() {
    let mut browser = Browser::start();
    browser.show("<p>");
    // On a slow machine, the page hangs before the call returns, and the call fails.
    browser.outcome("evaluate", json!({"script": "setTimeout(() => { for (;;); }, 100)", "timeoutSeconds": 1}));
    assert!(!processes_in(browser.folder.path()).is_empty());
    browser.process.kill().expect("it is ours");
    wait_for_exit(browser.folder.path());
}

#[test]
#[ignore = "needs chromium"]
fn dead_page_or_browser_is_lost_and_can_restart() {
    let mut browser = Browser::start();
    browser.show("<p>first");
    let renderers = kill(browser.folder.path(), "--type=renderer");
    assert!(browser.fails("wait", json!({"text": "second"}), "lost 500", "the page has crashed").has_state);
    // Until the browser has collected its killed spare process, it may give it to the next tab.
    eventually(|| match renderers.iter().find(|id| Path::new("/proc").join(id).exists()) {
        Some(id) => Err(format!("process {id} exists")),
        None => Ok(()),
    });
    browser.show("<p>second");
    kill(browser.folder.path(), "--remote-debugging-pipe");
    assert!(!browser.fails("wait", json!({"text": "third"}), "lost 500", "the browser has exited").has_state);
    wait_for_exit(browser.folder.path());
    browser.show("<p>third");
    assert_eq!(browser.text("p"), "third");
}
