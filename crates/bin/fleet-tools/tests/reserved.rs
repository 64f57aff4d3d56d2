//! The standard tools refuse the folders of the node that has started them.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use fleet_tool_server::files::reserved::{ReservedFolders, VARIABLE};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::browser::program_in;
use crate::client::Client;

const DENIED: &str = "authorization 403";

/// A folder with `node/data`, `node/secrets`, links into them, and ordinary files.
struct Machine(TempDir);

impl Machine {
    fn new() -> Self {
        let machine = Self(tempfile::tempdir().expect("a folder"));
        for file in
            ["node/data/admin.json", "node/data/book.xlsx", "node/data-2/a.txt", "mounted/db", "in/data/new", "a.txt"]
        {
            let path = machine.path().join(file);
            fs::create_dir_all(path.parent().expect("it has a folder")).expect("it is writable");
            fs::write(path, "private").expect("it is writable");
        }
        fs::create_dir(machine.path().join("node/secrets")).expect("it is writable");
        for (link, target) in [
            ("to-data", "node/data"),
            ("to-key", "to-data/admin.json"),
            ("to-new", "node/data/new"),
            ("to-itself", "to-itself"),
            ("node/secrets/db", "../../mounted/db"),
        ] {
            symlink(target, machine.path().join(link)).expect("it is writable");
        }
        machine
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    /// A session in this folder. The data directory is named by a link.
    fn start(&self, server: &str) -> Client {
        let (data, secrets) = (self.path().join("to-data"), self.path().join("node/secrets"));
        let folders = json!(ReservedFolders { data: Some(data), secrets: Some(secrets) });
        Client::start_with(server, program_in(self.path()).env(VARIABLE, folders.to_string()))
    }

    #[track_caller]
    fn assert_unchanged(&self) {
        let count = |folder: &str| fs::read_dir(self.path().join(folder)).expect("it exists").count();
        assert_eq!((count("node/data"), count("node/secrets")), (2, 1));
        assert_eq!(fs::read_to_string(self.path().join("node/data/admin.json")).expect("it exists"), "private");
    }
}

#[test]
fn every_file_tool_refuses_the_folders_of_the_node() {
    let machine = Machine::new();
    let mut files = machine.start("files");
    files.call("pack", json!({"path": "in.zip", "from": ["in/data"]}));
    let key = "node/data/admin.json";
    let calls = [
        ("read", json!({"path": key})),
        ("readCsv", json!({"path": key})),
        ("keep", json!({"path": key})),
        ("info", json!({"path": key})),
        ("write", json!({"path": key, "content": "x"})),
        ("append", json!({"path": "to-new", "content": "x"})),
        ("writeCsv", json!({"path": "node/secrets/new", "rows": [{"a": 1}]})),
        ("list", json!({"path": "node/data"})),
        ("list", json!({"path": "node", "recursive": true})),
        ("copy", json!({"from": key, "to": "out"})),
        ("copy", json!({"from": "node", "to": "out"})),
        ("copy", json!({"from": "in", "to": "node"})),
        ("move", json!({"from": "node", "to": "out"})),
        ("move", json!({"from": "a.txt", "to": "node/data/"})),
        ("delete", json!({"path": key})),
        ("delete", json!({"path": "node", "recursive": true})),
        ("makeFolder", json!({"path": "node/data/new"})),
        ("makeFolder", json!({"path": "node/data/new/../../other"})),
        ("pack", json!({"path": "out.zip", "from": ["node"]})),
        ("pack", json!({"path": "node/data/out.zip", "from": ["a.txt"]})),
        ("unpack", json!({"path": "in.zip", "to": "node"})),
    ];
    for (tool, arguments) in &calls {
        files.fails(tool, arguments.clone(), DENIED, "jobs may not use the");
    }
    machine.assert_unchanged();
    for tool in files.request("tools/list", json!({}))["tools"].as_array().expect("a list") {
        let has_arguments = tool["inputSchema"]["properties"].as_object().is_some_and(|names| !names.is_empty());
        assert!(!has_arguments || calls.iter().any(|(name, _)| tool["name"] == *name), "{} has no row", tool["name"]);
    }
}

#[test]
fn every_spelling_of_a_reserved_path_is_refused() {
    let machine = Machine::new();
    let mut files = machine.start("files");
    let absolute = machine.path().join("node/data/admin.json").display().to_string();
    for path in [
        &absolute,
        "to-key",
        "to-data/../secrets/db",
        "node/data/work/../admin.json",
        "missing/../to-data//./admin.json",
        "/proc/self/cwd/to-key",
        "/proc/self/environ",
    ] {
        files.fails("read", json!({"path": path}), DENIED, "jobs may not use the");
    }
    files.fails("read", json!({"path": "to-itself"}), "runtime 500", "too many links");
    symlink(".", machine.path().join("node/data/work")).expect("it is writable");
    files.fails("read", json!({"path": "node/data/work/admin.json"}), DENIED, "data directory");
}

#[test]
fn other_folders_and_the_work_folder_stay_usable() {
    let machine = Machine::new();
    let mut files = machine.start("files");
    assert_eq!(files.call("read", json!({"path": "to-data/../data-2/a.txt"}))["content"], "private");
    assert_eq!(files.call("list", json!({"path": "node"}))["count"], 3);
    files.call("write", json!({"path": "to-data/work/out/a.txt", "content": "x"}));
    files.call("move", json!({"from": "node/data/work/out", "to": "node/out"}));
    assert_eq!(files.call("read", json!({"path": "node/out/a.txt"}))["content"], "x");
    assert_eq!(files.call("delete", json!({"path": "node/data/work", "recursive": true}))["deleted"], true);
    machine.assert_unchanged();
}

#[test]
fn office_tools_refuse_the_folders_of_the_node() {
    let machine = Machine::new();
    // The attachment is read before a connection is opened; the test owns the port.
    let port = std::net::TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let url = format!("smtp://{}", port.local_addr().expect("it is bound"));
    let token_url = url.replace("smtp", "http");
    let oauth = json!({"clientId": "a", "clientSecret": "b", "tokenUrl": token_url, "tokenFolder": "to-data/tokens"});
    for (server, tool, arguments) in [
        ("sheet", "read", json!({"path": "to-data/book.xlsx"})),
        ("sheet", "write", json!({"path": "to-data/new.xlsx", "cells": {"A1": 1}})),
        ("sheet", "deleteRows", json!({"path": "to-data/book.xlsx", "row": 1})),
        ("word", "read", json!({"path": "to-key"})),
        ("word", "fill", json!({"path": "to-key", "to": "out.docx", "values": {}})),
        ("pdf", "text", json!({"path": "to-key"})),
        ("pdf", "fill", json!({"path": "to-key", "values": {}, "to": "out.pdf"})),
        ("pdf", "merge", json!({"from": ["to-key", "to-key"], "to": "out.pdf"})),
        (
            "email",
            "send",
            json!({"server": url, "from": "a@example.com", "to": "b@example.com", "attachments": "to-key"}),
        ),
        ("email", "send", json!({"server": url, "user": "a@example.com", "to": "b@example.com", "oauth": oauth})),
        ("sql", "query", json!({"url": "sqlite:to-key", "sql": "SELECT 1"})),
        ("sql", "execute", json!({"url": "sqlite:to-new", "sql": "CREATE TABLE t (a)"})),
        ("sql", "execute", json!({"url": "sqlite:file:to%2Ddata/new?mode=rwc", "sql": "CREATE TABLE t (a)"})),
    ] {
        machine.start(server).fails(tool, arguments, DENIED, "data directory");
    }
    machine.assert_unchanged();
}

#[test]
fn sqlite_attaches_only_files_outside_of_the_node() {
    let machine = Machine::new();
    let mut sql = machine.start("sql");
    let statement = |sql: &str| -> Value { json!({"url": "sqlite:own.db", "sql": sql}) };
    for allowed in ["CREATE TABLE t (a)", "VACUUM", "VACUUM INTO 'copy.db'", "ATTACH 'copy.db' AS copy"] {
        sql.call("execute", statement(allowed));
    }
    for refused in [
        "ATTACH 'to-new' AS other",
        "ATTACH 'file:node/data/new' AS other",
        "ATTACH 'node/' || 'data/new' AS other",
        "VACUUM INTO 'node/' || 'secrets/new'",
    ] {
        sql.fails("execute", statement(refused), DENIED, "a file of the node");
    }
    machine.assert_unchanged();
}

#[test]
#[ignore = "needs Chromium"]
fn browser_refuses_the_folders_of_the_node() {
    let machine = Machine::new();
    let mut browser = machine.start("browser");
    let url = format!("file://{}/to-key", machine.path().display());
    browser.fails("open", json!({"url": url}), "validation 400", "local files are not allowed");
    let page = "data:text/html,<input type=file><a download=new href='data:text/plain,x'>Get</a>";
    let sign_in = json!({"signInFile": "to-new", "signInKey": "sixteen characters"});
    browser.fails("open", sign_in, DENIED, "data directory");
    browser.call("open", json!({"url": page}));
    browser.fails("pdf", json!({"path": "to-data/new.pdf"}), DENIED, "data directory");
    browser.fails("upload", json!({"css": "input", "path": "to-key"}), DENIED, "data directory");
    browser.fails("screenshot", json!({"path": "to-data/new.png"}), DENIED, "data directory");
    browser.fails("download", json!({"css": "a", "path": "to-data/"}), DENIED, "data directory");
    machine.assert_unchanged();
}
