//! The file nodes of CasareRPA, with the real file tools.

use std::fs;

use serde_json::{Value, json};

use crate::casare::check;

/// Cases in their order, with `~` for a folder. Each must give the same result when it runs twice.
fn cases() -> Value {
    json!([
        ["CreateDirectoryNode", {"directory_path": "~/in/sub"}, {"dir_path": "~/in/sub", "success": true}],
        ["CreateDirectoryNode", {}, "`directory_path` is missing"],
        ["WriteFileNode", {"file_path": "~/in/a.txt", "content": "héllo"}, {"bytes_written": 6, "attachment_file": ["~/in/a.txt"]}],
        ["WriteFileNode", {"file_path": "~/in/a.txt/b", "content": "x"}, "a.txt"],
        ["ReadFileNode", {"file_path": "~/in/a.txt", "encoding": "utf-8"}, {"content": "héllo", "size": 6}],
        ["ReadFileNode", {"file_path": "~/in/a.txt", "binary_mode": true}, {"content": "aMOpbGxv"}],
        ["ReadFileNode", {"file_path": "~/none"}, "none"],
        ["AppendFileNode", {"file_path": "~/log", "content": "ab"}, {"bytes_written": 2}],
        ["AppendFileNode", {"file_path": "~/in", "content": "ab"}, "in"],
        ["FileSystemSuperNode", {"action": "Read File", "file_path": "~/log"}, {"content": "abab"}],
        ["FileSystemSuperNode", {"action": "Shred"}, "the action `shred` is not supported"],
        ["CopyFileNode", {"source_path": "~/log", "dest_path": "~/copy"}, {"dest_path": "~/copy", "bytes_copied": 4}],
        ["CopyFileNode", {"source": "~/in/a.txt", "destination": "~/copy"}, "overwrite"],
        ["MoveFileNode", {"source_path": "~/copy", "dest_path": "~/moved"}, {"dest_path": "~/moved"}],
        ["MoveFileNode", {"source_path": "~/none", "dest_path": "~/other"}, "none"],
        ["DeleteFileNode", {"file_path": "~/moved"}, {"deleted_path": "~/moved"}],
        ["DeleteFileNode", {"file_path": "~/in"}, "recursive"],
        ["FileExistsNode", {"path": "~/moved"}, {"exists": false}],
        ["FileExistsNode", {"path": "~/in"}, {"exists": true, "is_file": false, "is_directory": true}],
        ["FileExistsNode", {}, "`file_path` is missing"],
        ["GetFileSizeNode", {"file_path": "~/log"}, {"size": 4}],
        ["GetFileSizeNode", {"file_path": "~/none"}, "does not exist"],
        ["GetFileInfoNode", {"file_path": "~/in/a.txt"}, {"name": "a.txt", "extension": ".txt", "parent": "~/in"}],
        ["GetFileInfoNode", {}, "`file_path` is missing"],
        ["ListFilesNode", {"directory_path": "~/in", "pattern": "*.txt"}, {"files": ["~/in/a.txt"], "count": 1}],
        ["ListFilesNode", {"directory_path": "~/none"}, "none"],
        ["ListDirectoryNode", {"dir_path": "~/in"}, {"items": ["~/in/a.txt", "~/in/sub"], "directories": ["~/in/sub"]}],
        ["ListDirectoryNode", {"dir_path": "~/log"}, "log"],
        ["WriteCSVNode", {"file_path": "~/a.csv", "data": [{"a": 1, "b": "x;y"}, {"a": 2}], "delimiter": ";"}, {"row_count": 2}],
        ["WriteCSVNode", {"file_path": "~/b.csv", "data": "x"}, "is not a list"],
        ["ReadCSVNode", {"file_path": "~/a.csv", "max_rows": 1}, {"data": [{"a": "1", "b": "x;y"}], "headers": ["a", "b"]}],
        ["ReadCSVNode", {"file_path": "~/a.csv", "has_header": false, "skip_rows": 1, "max_rows": 0}, {"row_count": 2}],
        ["ReadCSVNode", {"file_path": "~/none"}, "none"],
        ["WriteJSONFileNode", {"file_path": "~/a.json", "data": {"a": [1]}}, {"file_path": "~/a.json"}],
        ["WriteJSONFileNode", {"file_path": "~/a.json"}, "`data` is missing"],
        ["ReadJSONFileNode", {"file_path": "~/a.json"}, {"data": {"a": [1]}}],
        ["ReadJSONFileNode", {"file_path": "~/log"}, "JSON"],
        ["ZipFilesNode", {"zip_path": "~/b.zip", "files": ["~/log", "~/a.csv"]}, {"file_count": 2}],
        ["ZipFilesNode", {"zip_path": "~/a.zip", "source_path": "~/in/*.txt"}, {"zip_path": "~/a.zip", "file_count": 1}],
        ["ZipFilesNode", {"zip_path": "~/c.zip", "source_path": "~/none"}, "none"],
        ["UnzipFilesNode", {"zip_path": "~/a.zip", "extract_to": "~/out"}, {"files": ["~/out/a.txt"], "file_count": 1}],
        ["UnzipFilesNode", {"zip_path": "~/log", "extract_to": "~/out"}, "log"],
    ])
}

#[test]
fn file_nodes_have_inputs_outputs_and_errors() {
    let folder = tempfile::tempdir().expect("a folder");
    let cases = cases().to_string().replace('~', folder.path().to_str().expect("a path"));
    check(&serde_json::from_str(&cases).expect("cases"));
    assert_eq!(fs::read_to_string(folder.path().join("out/a.txt")).expect("a file"), "héllo");
}

#[test]
fn csv_file_keeps_its_total_as_a_row() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("sales.csv");
    fs::write(&path, "item,amount\na,10\nb,20\nTotal,30\n").expect("a file");
    let rows = [["item", "amount"], ["a", "10"], ["b", "20"], ["Total", "30"]];
    let records: Vec<_> = rows[1..].iter().map(|[item, amount]| json!({"item": item, "amount": amount})).collect();
    check(&json!([
        ["ReadCSV", {"file_path": path}, {"data": records, "row_count": 3}],
        ["ReadCSV", {"file_path": path, "max_rows": 2}, {"data": records[..2], "row_count": 2}],
        ["ReadCSV", {"file_path": path, "has_header": false}, {"data": rows}],
    ]));
}
