//! The servers `ftp` and `sftp`. The same checks run against each real server, whose files the test reads directly.

mod common;
mod crash;
mod ftp;
#[cfg(feature = "sftp")]
mod sftp;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::daemon::{Daemon, find, free_port};
use super::{client, with};
use crate::client::Client;

const INVALID: &str = "validation 400";
const DENIED: &str = "authorization 403";
const NOT_FOUND: &str = "runtime 404";

/// A running server, whose login leads to the folder `files`, and a robot that works in the folder above.
struct Partner {
    robot: Client,
    daemon: Daemon,
    /// The name of the tool server.
    tools: &'static str,
    port: u16,
    /// The arguments of the connection.
    login: Value,
}

impl Partner {
    fn new(tools: &'static str, daemon: Daemon, port: u16, login: Value) -> Self {
        let login = with(&json!({"server": format!("{tools}://127.0.0.1:{port}")}), login);
        let partner = Self { robot: client(tools, daemon.path()), daemon, tools, port, login };
        partner.make_folder("");
        partner
    }

    /// A server in Python with the account `robot`. `options` are for `servers.py`.
    fn python(tools: &'static str, options: &str) -> Self {
        let (mut daemon, port) = (Daemon::new(), free_port());
        daemon.write("servers.py", include_str!("transfer/servers.py"));
        let command = daemon.command(&find("python3"), &format!("servers.py {tools} {port} {options}"));
        daemon.start(command, "KILL", port, "ready");
        Self::new(tools, daemon, port, json!({"user": "robot", "password": "sesame ö"}))
    }

    fn remote(&self, path: &str) -> PathBuf {
        self.daemon.path().join("files").join(path)
    }

    fn local(&self, path: &str) -> PathBuf {
        self.daemon.path().join(path)
    }

    fn make_folder(&self, path: &str) {
        fs::create_dir_all(self.remote(path)).expect("it is ours");
        self.set_mode(path, 0o777);
    }

    fn set_mode(&self, path: &str, mode: u32) {
        fs::set_permissions(self.remote(path), PermissionsExt::from_mode(mode)).expect("it is ours");
    }

    #[track_caller]
    fn call(&mut self, tool: &str, arguments: Value) -> Value {
        self.robot.call(tool, with(&self.login, arguments))
    }

    #[track_caller]
    fn fails(&mut self, tool: &str, arguments: Value, error: &str, cause: &str) -> String {
        self.robot.fails(tool, with(&self.login, arguments), error, cause).message
    }
}

/// The sorted names in a folder.
fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).expect("it exists");
    let mut names: Vec<_> =
        entries.map(|entry| entry.expect("it is readable").file_name().display().to_string()).collect();
    names.sort();
    names
}

/// Bytes with line ends of all kinds, in which no piece of a transfer equals another.
fn content(length: u32) -> Vec<u8> {
    (0..length).map(|index| (index % 251 + index / 4099) as u8).collect()
}

#[test]
#[cfg(not(feature = "sftp"))]
fn sftp_names_its_missing_feature() {
    Client::start("sftp").fails("list", json!({"server": "sftp://127.0.0.1"}), "runtime 500", "--features sftp");
}
