//! The server `browser` with a real Chromium and pages on loopback. A start is slow, so a test covers a whole topic.

mod choices;
mod codes;
mod elements;
mod failures;
mod forms;
mod lookalikes;
mod mouse;
mod pages;
mod printing;
mod processes;
mod sign_in;
mod site;
mod snapshots;
mod tables;
mod typing;

use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::client::{Client, installed, program};
use site::Site;

/// A session with its site. `folder` is its working folder and its temporary folder.
pub(crate) struct Browser {
    client: Client,
    site: Site,
    folder: TempDir,
}

/// A command whose browsers have their files in `folder`.
pub(crate) fn program_in(folder: &Path) -> Command {
    let mut command = program();
    command.env("FLEET_BROWSER", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/browser/chromium.sh"));
    command.env("TMPDIR", folder).current_dir(folder);
    command
}

/// The ids of the processes whose arguments name `folder`. All processes of a browser name its profile.
pub(crate) fn processes_in(folder: &Path) -> Vec<String> {
    crate::client::processes_with(&folder.to_string_lossy())
}

impl Browser {
    fn start() -> Self {
        installed("chromium");
        let folder = tempfile::tempdir().expect("it is created");
        Self { client: Client::start_with("browser", &mut program_in(folder.path())), site: Site::start(), folder }
    }

    /// Opens a page with this content.
    #[track_caller]
    fn show(&mut self, html: &str) -> Value {
        let url = self.site.add(html);
        self.call("open", json!({"url": url}))
    }

    #[track_caller]
    fn text(&mut self, selector: &str) -> Value {
        self.call("read", json!({"selector": selector}))["value"].take()
    }

    #[track_caller]
    fn evaluate(&mut self, script: &str) -> Value {
        self.call("evaluate", json!({"script": script}))["value"].take()
    }
}

impl Deref for Browser {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

impl DerefMut for Browser {
    fn deref_mut(&mut self) -> &mut Client {
        &mut self.client
    }
}
