//! The arguments of `sheet.read`. The crate `fleet-tables` tests the formats.

use std::fs;

use serde_json::json;
use tempfile::TempDir;

use super::client;
use super::xlsx::Xlsx;

#[test]
fn exports_are_read_whatever_their_extension() {
    let folder = TempDir::new().expect("a folder");
    let mut sheet = client("sheet", folder.path());
    let page = "<table><tr><th>a<th>b<tr><td rowspan=2>x<td>1<tr><td>2<tr hidden><td>y<td>3</table>";
    fs::write(folder.path().join("a.xls"), page).expect("it is written");
    let read = sheet.call("read", json!({"path": "a.xls", "skipHiddenRows": true}));
    assert_eq!(json!([read["format"], read["rows"]]), json!(["html", [{"a": "x", "b": "1"}, {"a": "x", "b": "2"}]]));
    sheet.fails("read", json!({"path": "a.xls", "columns": ["sum"]}), "validation 400", "no column `sum`");
    fs::write(folder.path().join("a.xls"), b"a:b\n\x81:2\n").expect("it is written");
    let read = sheet.call("read", json!({"path": "a.xls", "separator": ":", "encoding": "cp850"}));
    assert_eq!(read["rows"], json!([{"a": "ü", "b": "2"}]));
}

#[test]
fn failed_download_is_not_an_empty_table() {
    let folder = TempDir::new().expect("a folder");
    let mut sheet = client("sheet", folder.path());
    for text in
        ["", "Error 403, access denied", "Session expired\nLog in again\n", r#"{"error":"denied","status":403}"#]
    {
        fs::write(folder.path().join("a.xlsx"), text).expect("it is written");
        for tool in ["read", "sheets"] {
            sheet.fails(tool, json!({"path": "a.xlsx"}), "validation 400", "neither a workbook nor text with columns");
        }
    }
}

#[test]
fn sheet_of_notes_does_not_pass_for_the_data() {
    let folder = TempDir::new().expect("a folder");
    let notes = Xlsx::new(&["Read me", "The data is on the next sheet"]);
    notes.clone().with_other_sheet(&["id|sum", "7|1"]).save(&folder.path().join("a.xlsx"));
    notes.with_other_sheet(&[]).save(&folder.path().join("b.xlsx"));
    let mut sheet = client("sheet", folder.path());

    sheet.fails("read", json!({"path": "a.xlsx"}), "validation 400", "has a table; set `sheet` to one of");
    let read = sheet.call("read", json!({"path": "a.xlsx", "columns": [{"name": "ID", "type": "text"}]}));
    assert_eq!(read["rows"], json!([{"ID": "7", "sum": 1}]));
    assert_eq!(sheet.call("read", json!({"path": "b.xlsx"}))["columns"], json!(["Read me"]));
}
