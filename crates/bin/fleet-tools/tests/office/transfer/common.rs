//! The behavior that every server must show.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::time::{Duration, UNIX_EPOCH};

use fleet_tool_server::files::reserved::{ReservedFolders, VARIABLE};
use serde_json::json;

use super::{DENIED, INVALID, NOT_FOUND, Partner, content, names};
use crate::client::{Client, program};
use crate::office::{each, with};

pub(super) fn check_all(partner: &mut Partner) {
    check_transfers(partner);
    check_lists(partner);
    check_changes(partner);
    check_reserved_folders(partner);
}

pub(super) fn check_transfers(partner: &mut Partner) {
    let bytes = content(2_300_001);
    fs::write(partner.local("a.bin"), &bytes).expect("it is ours");
    let upload = json!({"from": "a.bin", "to": "in/new/"});
    partner.fails("upload", upload.clone(), NOT_FOUND, "`makeFolders: true`");
    let sent = partner.call("upload", with(&upload, json!({"makeFolders": true})));
    assert_eq!(sent, json!({"path": "in/new/a.bin", "size": bytes.len(), "uploaded": true}));
    assert_eq!(partner.call("upload", upload)["uploaded"], false);
    assert!(fs::read(partner.remote("in/new/a.bin")).expect("it exists") == bytes);
    let download = json!({"from": "in/new/a.bin", "to": "got/"});
    partner.fails("download", with(&download, json!({"maxMegabytes": 2})), INVALID, "`maxMegabytes`");
    assert_eq!(partner.call("download", download.clone())["downloaded"], true);
    assert!(fs::read(partner.local("got/a.bin")).expect("it exists") == bytes);

    partner.call("upload", json!({"content": "one", "to": "in/new/a.bin", "overwrite": true}));
    partner.fails("upload", json!({"content": "two", "to": "in/new/a.bin"}), INVALID, "other content");
    for old in [bytes.as_slice(), b"two"] {
        fs::write(partner.local("got/a.bin"), old).expect("it is ours");
        partner.fails("download", download.clone(), INVALID, "other content");
    }
    partner.call("download", with(&download, json!({"overwrite": true})));
    assert_eq!(partner.call("download", download)["downloaded"], false);
    assert_eq!(fs::read(partner.local("got/a.bin")).expect("it exists"), b"one");
    partner.fails("download", json!({"from": "in/none", "to": "got/"}), NOT_FOUND, "does not exist");
    let empty = json!({"content": "", "to": "in/new/empty"});
    for argument in ["temporaryFolder", "receiptFolder"] {
        partner.fails("upload", with(&empty, json!({argument: "in/work"})), NOT_FOUND, argument);
    }
    partner.fails("upload", with(&empty, json!({"receiptFolder": "in", "overwrite": true})), INVALID, "only once");
    partner.call("upload", with(&empty, json!({"temporaryFolder": "in/work", "makeFolders": true})));
    partner.call("download", json!({"from": "in/new/empty", "to": "got"}));
    assert_eq!(names(&partner.remote("in/new")), ["a.bin", "empty"]);
    assert_eq!(names(&partner.local("got")), ["a.bin", "empty"]);
}

fn check_lists(partner: &mut Partner) {
    let odd = [" Größe 1.CSV", "-l", ".hidden", "[a]*; DELE x", "a -> b"];
    partner.make_folder("odd [1]/sub");
    partner.set_mode("odd [1]", 0o777);
    for name in odd {
        partner.call("upload", json!({"content": name, "to": format!("odd [1]/{name}")}));
    }
    let file = File::create(partner.remote("odd [1]/sub/old.csv")).expect("it is ours");
    file.set_modified(UNIX_EPOCH + Duration::from_secs(1_000_000_000)).expect("it is ours");
    let listed = partner.call("list", json!({"path": "odd [1]", "only": "files"}));
    assert_eq!(each(&listed["entries"], "name"), json!(odd));
    assert_eq!(each(&listed["entries"], "size"), json!(odd.map(str::len)));
    let path = "odd [1]/sub/old.csv";
    let old = json!({"path": path, "name": "old.csv", "type": "file", "size": 0, "modified": "2001-09-09T01:46:40Z"});
    let found = partner.call("list", json!({"path": "odd [1]/", "pattern": "*.csv", "recursive": true, "offset": 1}));
    assert_eq!(found, json!({"entries": [old], "count": 1, "total": 2}));
    assert_eq!(partner.call("info", json!({"path": path})), with(&old, json!({"exists": true})));
    assert_eq!(partner.call("info", json!({"path": "none/none"}))["exists"], false);
    partner.fails("list", json!({"path": "none"}), NOT_FOUND, "does not exist");

    partner.set_mode("odd [1]/sub", 0o333);
    partner.fails("list", json!({"path": "odd [1]/sub"}), DENIED, "refused to list");
    partner.call("upload", json!({"content": "x", "to": "odd [1]/sub/dropped"}));
    partner.set_mode("odd [1]/sub", 0);
    partner.fails("info", json!({"path": path}), DENIED, "refused to examine");
    partner.set_mode("odd [1]/sub", 0o555);
    assert_ne!(partner.robot.outcome("delete", with(&partner.login, json!({"path": path}))).error, "");
    partner.set_mode("odd [1]/sub", 0o777);
}

fn check_changes(partner: &mut Partner) {
    assert_eq!(partner.call("makeFolder", json!({"path": "tree/done"}))["created"], true);
    assert_eq!(partner.call("makeFolder", json!({"path": "tree/done"}))["created"], false);
    for name in ["a", "b"] {
        fs::write(partner.remote("tree").join(name), name).expect("it is ours");
    }
    let relocate = json!({"from": "tree/a", "to": "tree/done"});
    assert_eq!(partner.call("move", relocate.clone()), json!({"path": "tree/done/a", "moved": true}));
    assert_eq!(partner.call("move", relocate)["moved"], false);
    partner.fails("move", json!({"from": "tree/none", "to": "tree/done/"}), NOT_FOUND, "does not exist");
    partner.fails("move", json!({"from": "tree/b", "to": "tree/done/a"}), INVALID, "`overwrite: true`");
    partner.call("move", json!({"from": "tree/b", "to": "tree/done/a", "overwrite": true}));
    assert_eq!(fs::read(partner.remote("tree/done/a")).expect("it exists"), b"b");

    symlink("../in", partner.remote("tree/link")).expect("it is ours");
    symlink("in", partner.remote("link")).expect("it is ours");
    partner.fails("delete", json!({"path": "tree/", "recursive": true}), INVALID, "without a slash");
    partner.fails("delete", json!({"path": "tree"}), INVALID, "not empty");
    for (path, deleted) in [("tree", true), ("tree", false), ("link", true)] {
        assert_eq!(partner.call("delete", json!({"path": path, "recursive": true}))["deleted"], deleted);
    }
    assert_eq!(names(&partner.remote("")), ["in", "odd [1]"]);
    assert_eq!(names(&partner.remote("in/new")), ["a.bin", "empty"]);
}

fn check_reserved_folders(partner: &Partner) {
    let folders = json!(ReservedFolders { data: Some(partner.local("got")), secrets: None }).to_string();
    let mut robot = Client::start_with(partner.tools, program().current_dir(partner.local("")).env(VARIABLE, folders));
    for (tool, from, to) in [("upload", "got/a.bin", "stolen"), ("download", "in/new/a.bin", "got/new")] {
        robot.fails(tool, with(&partner.login, json!({"from": from, "to": to})), DENIED, "data directory");
    }
}
