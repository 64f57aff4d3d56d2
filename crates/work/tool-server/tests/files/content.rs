//! `read`, `write`, `append` and `keep`.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::Command;

use fleet_tool_server::files::disk;
use fleet_tool_server::{Failure, FailureKind};
use serde_json::json;

use super::{Folder, utf16};

#[test]
fn read_and_append_follow_the_encoding_of_the_file() {
    let folder = Folder::new();
    let files = [
        ("utf-8", false, "5 € café".into()),
        ("utf-8", false, "\u{feff}5 € café".into()),
        ("windows-1252", true, b"5 \x80 caf\xe9".to_vec()),
        ("utf-16le", false, utf16("\u{feff}5 € café", u16::to_le_bytes)),
        ("utf-16le", true, utf16("5 € café", u16::to_le_bytes)),
        ("utf-16be", true, utf16("5 € café", u16::to_be_bytes)),
    ];
    for (encoding, needs_label, bytes) in files {
        folder.put("a", bytes);
        let label = if needs_label { encoding } else { "utf-8" };
        if needs_label {
            folder.fails("append", json!({"path": "~/a", "content": " süß"}), "set `encoding`");
        }
        folder.call("append", json!({"path": "~/a", "content": " süß", "encoding": label}));
        let read = folder.call("read", json!({"path": "~/a", "encoding": label}));
        assert_eq!((&read["content"], &read["encoding"]), (&json!("5 € café süß"), &json!(encoding)));
    }
    folder.fails("write", json!({"path": "~/a", "content": "日", "encoding": "latin-1"}), "no character `日`");
}

#[test]
fn json_and_base64_return_what_was_written() {
    let folder = Folder::new();
    folder.call("write", json!({"path": "~/new/a.json", "content": {"b": [1, null]}}));
    assert_eq!(
        folder.call("read", json!({"path": "~/new/a.json", "format": "json"}))["content"],
        json!({"b": [1, null]})
    );
    folder.call("write", json!({"path": "~/b", "content": "AAAA\n/w==", "format": "base64"}));
    assert_eq!(fs::read(folder.path("b")).expect("bytes"), [0, 0, 0, 255]);
    assert_eq!(folder.call("read", json!({"path": "~/b", "format": "base64"}))["content"], "AAAA/w==");
    folder.fails("read", json!({"path": "~/b"}), "not a text file");
    folder.put("cut.json", "{\n\"a\": ");
    folder.fails("read", json!({"path": "~/cut.json", "format": "json"}), "line 2");
    assert_eq!(folder.fails("read", json!({"path": "~/none"}), "none"), FailureKind::NotFound);
    folder.put("large", "x".repeat(20_000_001));
    folder.fails("read", json!({"path": "~/large"}), "exceeds 20000000 bytes");
}

#[test]
fn write_keeps_permissions_links_and_old_content() {
    let folder = Folder::new();
    folder.put("secret", "old");
    fs::set_permissions(folder.path("secret"), Permissions::from_mode(0o640)).expect("a mode");
    symlink("secret", folder.path("link")).expect("a link");
    folder.call("write", json!({"path": "~/link", "content": "new"}));
    assert_eq!(fs::metadata(folder.path("secret")).expect("a file").permissions().mode() & 0o777, 0o640);
    let interrupted = disk::replace::<()>(&folder.path("secret"), |_| Err(Failure::invalid("the disk is full")));
    assert!(interrupted.is_err());
    assert_eq!(folder.text("secret"), "new");
    assert_eq!(folder.call("list", json!({"path": "~"}))["total"], 2);
}

#[test]
fn pipes_are_rejected_without_waiting() {
    let folder = Folder::new();
    assert!(Command::new("mkfifo").arg(folder.path("pipe")).status().expect("it runs").success());
    for tool in ["read", "readCsv", "keep"] {
        folder.fails(tool, json!({"path": "~/pipe"}), "device, pipe or socket");
    }
    for tool in ["write", "append"] {
        folder.fails(tool, json!({"path": "~/pipe", "content": "a"}), "device, pipe or socket");
    }
    folder.fails("copy", json!({"from": "~/pipe", "to": "~/copy"}), "device, pipe or socket");
}

#[test]
fn keep_returns_a_file_with_its_media_type() {
    let folder = Folder::new();
    folder.put("Report.PDF", "%PDF");
    let kept = |arguments| {
        let file = folder.reply("keep", arguments).expect("it is kept").files.remove(0);
        format!("{} {} {}", file.name, file.media_type, file.bytes.escape_ascii())
    };
    assert_eq!(kept(json!({"path": "~/Report.PDF"})), "Report.PDF application/pdf %PDF");
    assert_eq!(kept(json!({"content": "a,b", "name": "a.csv"})), "a.csv text/csv a,b");
    folder.fails("keep", json!({"content": "a"}), "`name`");
    folder.fails("keep", json!({"content": "a", "name": "../a"}), "not a file name");
}

#[test]
fn damaged_utf8_is_not_taken_for_windows_1252() {
    let folder = Folder::new();
    folder.put("a", b"caf\xc3\xa9 \xff");
    folder.fails("read", json!({"path": "~/a"}), "set `encoding`");
    folder.fails("append", json!({"path": "~/a", "content": "ä"}), "set `encoding`");
    assert_eq!(folder.call("read", json!({"path": "~/a", "encoding": "cp1252"}))["content"], "cafÃ© ÿ");
}

#[test]
fn utf8_sig_has_a_mark_and_ascii_has_seven_bits() {
    let folder = Folder::new();
    for tool in ["write", "append"] {
        folder.call(tool, json!({"path": "~/a", "content": "é", "encoding": "utf-8-sig"}));
        folder.fails(tool, json!({"path": "~/b", "content": "é", "encoding": "ascii"}), "no character `é`");
    }
    assert_eq!(folder.text("a"), "\u{feff}éé");
    folder.call("writeCsv", json!({"path": "~/a", "rows": [[1]], "encoding": "utf_8_sig", "excel": true}));
    assert_eq!(folder.text("a"), "\u{feff}1\r\n");
    folder.put("b", "é");
    folder.fails("read", json!({"path": "~/b", "encoding": "US-ASCII"}), "not valid ASCII");
}
