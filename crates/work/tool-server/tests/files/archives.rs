//! `pack` and `unpack`.

use std::fs;
use std::io::{Cursor, Write};
use std::os::unix::fs::symlink;
use std::process::Command;

use serde_json::json;

use super::Folder;

fn zip(entries: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in entries {
        archive.start_file(name, zip::write::SimpleFileOptions::default()).expect("an entry");
        archive.write_all(content).expect("its content");
    }
    archive.finish().expect("an archive").into_inner()
}

#[test]
fn unpack_returns_what_was_packed() {
    let folder = Folder::new();
    folder.put("in/sub/größe.txt", "a".repeat(2000));
    folder.put("b.txt", "b");
    for name in ["a.zip", "a.tar", "a.tar.gz"] {
        let path = format!("~/in/{name}");
        for _ in 0..2 {
            assert_eq!(folder.call("pack", json!({"path": path, "from": ["~/in", "~/b.txt"]}))["count"], 2);
        }
        let unpacked = folder.call("unpack", json!({"path": path, "to": "~/out"}));
        assert_eq!(unpacked["files"], json!(["~/out/b.txt", "~/out/in/sub/größe.txt"]));
        assert_eq!(unpacked.get("warnings"), None);
        assert_eq!(folder.text("out/in/sub/größe.txt"), "a".repeat(2000));
        let bytes = fs::read(folder.path(&path[2..])).expect("an archive");
        folder.put("cut", &bytes[..bytes.len() * 2 / 3]);
        folder.fails("unpack", json!({"path": "~/cut", "to": "~/none"}), "incomplete");
        assert!(!folder.path("none").exists());
        folder.call("delete", json!({"path": path}));
    }
    folder.call("pack", json!({"path": "~/c.tgz", "from": ["~/in"], "base": "~/in", "pattern": "*.txt"}));
    let listed = Command::new("tar").args(["--quoting-style=literal", "-tzf"]).arg(folder.path("c.tgz")).output();
    assert_eq!(String::from_utf8_lossy(&listed.expect("tar runs").stdout), "sub/größe.txt\n");

    folder.fails("pack", json!({"path": "~/d.zip", "from": ["~/in"], "pattern": "*.none"}), "no file matches `*.none`");
    assert!(!folder.path("d.zip").exists());
}

#[test]
fn unpack_writes_nothing_outside_its_folder() {
    let folder = Folder::new();
    folder.put("other/a", "mine");
    fs::create_dir(folder.path("out")).expect("a folder");
    symlink("../other", folder.path("out/link")).expect("a link");
    for name in ["../other/a", "..\\other\\a", "link/a", &folder.path("other/a").to_string_lossy()] {
        folder.put("a.zip", zip(&[("first", b"1"), (name, b"theirs")]));
        folder.fails("unpack", json!({"path": "~/a.zip", "to": "~/out"}), "leads out of");
    }
    assert_eq!(folder.text("other/a"), "mine");
    assert!(!folder.path("out/first").exists());
    let tar = Command::new("tar").args(["-cf", "../links.tar", "link"]).current_dir(folder.path("out")).status();
    assert!(tar.expect("tar runs").success());
    assert_eq!(folder.call("unpack", json!({"path": "~/links.tar", "to": "~/new"}))["skipped"], json!(["link"]));
    assert!(!folder.path("new/link").is_symlink());
}

#[test]
fn unpack_limits_the_expanded_size() {
    let (folder, zeros) = (Folder::new(), vec![0; 600_000]);
    folder.put("a.zip", zip(&[("a", &zeros), ("b", &zeros)]));
    folder.fails("unpack", json!({"path": "~/a.zip", "to": "~/out", "maxMegabytes": 1}), "exceeds 1 MiB");
    assert!(!folder.path("out").exists());
}

#[test]
fn two_entries_for_one_file_are_refused() {
    let folder = Folder::new();
    let mut archive = zip(&[("r.csv", b"first"), ("s.csv", b"second")]);
    // The library writes no name twice.
    while let Some(start) = archive.windows(5).position(|name| name == b"s.csv") {
        archive[start] = b'r';
    }
    folder.put("a.zip", archive);
    folder.put("b.zip", zip(&[("r.csv", b"first"), ("./r.csv", b"last")]));

    for path in ["~/a.zip", "~/b.zip"] {
        folder.fails("unpack", json!({"path": path, "to": "~/out"}), "several files with the same name");
    }
    assert!(!folder.path("out").exists());
}

#[test]
fn linked_file_is_packed_with_its_content() {
    let folder = Folder::new();
    folder.put("in/a.txt", "a");
    folder.put("b.txt", "b");
    symlink("../b.txt", folder.path("in/linked.txt")).expect("a link");

    for path in ["~/a.zip", "~/a.tar"] {
        assert_eq!(folder.call("pack", json!({"path": path, "from": ["~/in"]}))["count"], 2);
        folder.call("unpack", json!({"path": path, "to": format!("{path}.out")}));
        assert_eq!(folder.text(&format!("{}.out/in/linked.txt", &path[2..])), "b");
    }
}

#[test]
fn file_in_the_place_of_a_folder_is_refused_before_any_write() {
    let folder = Folder::new();
    folder.put("a.zip", zip(&[("data", b"1"), ("data/x", b"2")]));
    folder.fails("unpack", json!({"path": "~/a.zip", "to": "~/out"}), "both a file and a folder");
    assert!(!folder.path("out").exists());
}
