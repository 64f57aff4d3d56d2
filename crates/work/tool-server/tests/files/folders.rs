//! `info`, `list`, `copy`, `move`, `delete` and `makeFolder`.

use std::os::unix::fs::symlink;

use fleet_tool_server::FailureKind;
use serde_json::{Value, json};

use super::Folder;

#[test]
fn list_filters_sorts_and_does_not_follow_links() {
    let folder = Folder::new();
    ["b.PDF", "a.pdf", "c.txt", "sub/d.pdf"].iter().for_each(|name| folder.put(name, "abc"));
    symlink("..", folder.path("sub/loop")).expect("a link");
    let names = |arguments| -> Value {
        let listed = folder.call("list", arguments);
        listed["entries"].as_array().expect("entries").iter().map(|entry| entry["name"].clone()).collect()
    };
    assert_eq!(names(json!({"path": "~", "pattern": "*.pdf"})), json!(["a.pdf", "b.PDF"]));
    assert_eq!(
        names(json!({"path": "~", "pattern": "*.pdf", "recursive": true, "offset": 1})),
        json!(["b.PDF", "d.pdf"])
    );
    assert_eq!(names(json!({"path": "~", "pattern": "sub/*", "only": "files"})), json!(["d.pdf"]));
    assert_eq!(names(json!({"path": "~", "only": "folders", "limit": 1})), json!(["sub"]));
    let info = folder.call("info", json!({"path": "~/a.pdf"}));
    assert_eq!(json!([info["exists"], info["type"], info["size"]]), json!([true, "file", 3]));
    assert!(info["modified"].as_str().expect("text").parse::<jiff::Timestamp>().is_ok());
    assert_eq!(folder.call("info", json!({"path": "~/a.pdf/b"}))["exists"], false);
}

#[test]
fn repeated_tasks_succeed() {
    let folder = Folder::new();
    folder.put("in/a.txt", "a");
    for is_first in [true, false] {
        assert_eq!(folder.call("makeFolder", json!({"path": "~/x/y"}))["created"], is_first);
    }
    for _ in 0..2 {
        assert_eq!(folder.call("copy", json!({"from": "~/in", "to": "~/copy"})), json!({"path": "~/copy", "size": 1}));
    }
    for (from, to, path) in
        [("~/in/a.txt", "~/x", "~/x/a.txt"), ("~/x/a.txt", "~/z/", "~/z/a.txt"), ("~/z", "~/w/", "~/w/z")]
    {
        for is_first in [true, false] {
            assert_eq!(folder.call("move", json!({"from": from, "to": to})), json!({"path": path, "moved": is_first}));
        }
    }
    assert_eq!(folder.text("w/z/a.txt"), "a");
    for is_first in [true, false] {
        assert_eq!(folder.call("delete", json!({"path": "~/w", "recursive": true}))["deleted"], is_first);
    }
    for from in ["~/none.txt", "~/none"] {
        assert_eq!(folder.fails("move", json!({"from": from, "to": "~/x"}), "none"), FailureKind::NotFound);
    }
}

#[test]
fn nothing_is_destroyed_without_an_option() {
    let folder = Folder::new();
    folder.put("in/a", "one");
    folder.put("in/b", "one more");
    for tool in ["copy", "move"] {
        folder.fails(tool, json!({"from": "~/in/a", "to": "~/in/b"}), "`overwrite: true`");
        folder.call(tool, json!({"from": "~/in/a", "to": "~/in/a", "overwrite": true}));
    }
    folder.fails("copy", json!({"from": "~/in", "to": "~/in/deeper/copy"}), "inside this folder");
    folder.fails("delete", json!({"path": "~/in"}), "`recursive: true`");
    for path in ["~/in/..", "~/in/.", "~/in/"] {
        folder.fails("delete", json!({"path": path, "recursive": true}), "must end with the name");
    }
    symlink("in", folder.path("link")).expect("a link");
    folder.call("delete", json!({"path": "~/link", "recursive": true}));
    assert_eq!([folder.text("in/a"), folder.text("in/b")], ["one", "one more"]);
    folder.call("move", json!({"from": "~/in/a", "to": "~/in/b", "overwrite": true}));
    assert_eq!(folder.text("in/b"), "one");
}

#[test]
fn folder_is_not_merged_into_itself() {
    let folder = Folder::new();
    folder.put("p/x/a", "a");
    folder.put("p/x/x/f", "f");
    folder.fails("move", json!({"from": "~/p/x", "to": "~/p"}), "inside this folder");
    assert_eq!((folder.text("p/x/x/f").as_str(), folder.path("p/a").exists()), ("f", false));
    folder.call("move", json!({"from": "~/p/x/x", "to": "~/p/x"}));
    assert_eq!(folder.text("p/x/f"), "f");
}

#[test]
fn move_that_must_copy_keeps_the_modification_time() {
    let folder = Folder::new();
    folder.put("from/old.txt", "a");
    folder.put("to/other.txt", "b");
    let time = std::time::UNIX_EPOCH + std::time::Duration::from_secs(1_000_000_000);
    std::fs::File::open(folder.path("from/old.txt")).and_then(|file| file.set_modified(time)).expect("it is set");

    folder.call("move", json!({"from": "~/from", "to": "~/to"}));

    assert_eq!(folder.call("info", json!({"path": "~/to/old.txt"}))["modified"], "2001-09-09T01:46:40Z");
}

#[test]
fn null_argument_is_refused_before_the_tool_acts() {
    let folder = Folder::new();
    folder.put(
        "a.csv", "id
1
",
    );

    let kind = folder.fails("list", json!({"path": "~", "pattern": null}), "`pattern` is null");
    assert_eq!(kind, FailureKind::Invalid);
    folder.fails("writeCsv", json!({"path": "~/a.csv", "rows": [{"id": 2}], "append": null}), "`append` is null");
    assert_eq!(
        folder.text("a.csv"),
        "id
1
"
    );

    folder.call("writeCsv", json!({"path": "~/a.csv", "rows": [{"id": 2, "note": null}]}));
    assert_eq!(
        folder.text("a.csv"),
        "id,note
2,
"
    );
}
