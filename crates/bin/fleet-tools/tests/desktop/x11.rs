//! The X11 tools of `desktop`. Real programs receive the input, and the X11 utilities judge the windows.

mod form;
mod keyboard;
mod mouse;
mod screen;
mod windows;

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;

use super::Display;
use crate::client::{Client, eventually, installed, program};

const INVALID: &str = "validation 400";
const FAILED: &str = "runtime 500";
const TIMEOUT: &str = "timeout 408";

/// A display, a home folder, and the programs that the test has started there.
struct Desk {
    programs: Vec<Child>,
    display: Display,
    home: TempDir,
}

impl Desk {
    fn bare() -> Self {
        Self { programs: Vec::new(), display: Display::start(), home: tempfile::tempdir().expect("it is created") }
    }

    fn with_openbox() -> Self {
        let mut desk = Self::bare();
        desk.spawn("openbox", &["--startup", "touch ready"]);
        eventually(|| fs::metadata(desk.path("ready")).map_err(|error| error.to_string()));
        desk
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    fn prepare(&self, mut command: Command) -> Command {
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default()).current_dir(self.home.path());
        command.env("HOME", self.home.path()).env("DISPLAY", &self.display.1).env("LANG", "C.UTF-8");
        // Otherwise, GTK starts a session bus that outlives the test.
        command.env("DBUS_SESSION_BUS_ADDRESS", "disabled:").env("GSETTINGS_BACKEND", "memory");
        command
    }

    fn client(&self) -> Client {
        Client::start_with("desktop", &mut self.prepare(program()))
    }

    /// Starts a program, whose output goes to a file with its name.
    fn spawn(&mut self, name: &str, arguments: &[&str]) {
        let output = File::create(self.path(name)).expect("it is created");
        let mut command = self.prepare(Command::new(installed(name)));
        self.programs.push(command.args(arguments).stdout(output).stderr(Stdio::null()).spawn().expect("it starts"));
    }

    /// Runs a command line without quotes, and returns its output.
    fn run(&self, line: &str) -> String {
        let (name, arguments) = line.split_once(' ').expect("it has arguments");
        let output = self.prepare(Command::new(installed(name))).args(arguments.split(' ')).output().expect("it runs");
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Waits until the file has exactly this text.
    fn await_file(&self, name: &str, text: &str) {
        eventually(|| match fs::read_to_string(self.path(name)) {
            Ok(read) if read == text => Ok(()),
            Ok(read) if read.lines().count() >= text.lines().count() && read.ends_with('\n') => {
                panic!("{read:?} is not {text:?}")
            }
            other => Err(format!("{other:?}")),
        });
    }

    /// `x`, `y`, `width` and `height` of a window, according to `xwininfo`.
    fn geometry(&self, window: &Value) -> [i64; 4] {
        let report = self.run(&format!("xwininfo -id {}", window["id"]));
        let number = |label| report.lines().find_map(|line| line.trim().strip_prefix(label)?.trim().parse().ok());
        ["Absolute upper-left X:", "Absolute upper-left Y:", "Width:", "Height:"]
            .map(|label| number(label).expect("it is reported"))
    }
}

impl Drop for Desk {
    fn drop(&mut self) {
        for program in &mut self.programs {
            program.kill().and_then(|()| program.wait()).expect("it is our child");
        }
    }
}

/// Starts a terminal that runs `script`, and returns its window.
fn terminal(client: &mut Client, title: &str, options: &str, script: &str) -> Value {
    let arguments: Vec<_> = options.split(' ').chain(["-T", title, "-e", "sh", "-c", script]).collect();
    client.call("start", json!({"program": "xterm", "arguments": arguments}))["window"].take()
}

/// Starts a terminal that writes its input to the file `title`.
fn recorder(client: &mut Client, title: &str, position: &str) -> Value {
    terminal(client, title, &format!("-geometry 60x10{position}"), &format!("cat > '{title}'"))
}
