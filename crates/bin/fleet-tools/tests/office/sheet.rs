//! The server `sheet`, with files that LibreOffice writes and reads.

use std::fs;
use std::path::Path;

use serde_json::json;
use tempfile::TempDir;

use super::client;
use super::libreoffice::LibreOffice;
use super::xlsx::{SHEET, WORKBOOK, Xlsx, element};
use crate::client::Client;

const INVALID: &str = "validation 400";
/// All sheets, as they appear on the screen.
pub(super) const AS_SHOWN: &str = "csv:Text - txt - csv (StarCalc):59,34,76,1,,0,false,true,true,false,false,-1";

const STYLES: &str = r##"
<number:date-style style:name="dmy"><number:day number:style="long"/><number:text>.</number:text>
  <number:month number:style="long"/><number:text>.</number:text><number:year number:style="long"/></number:date-style>
<number:time-style style:name="hm"><number:hours/><number:text>:</number:text><number:minutes number:style="long"/>
  </number:time-style>
<number:number-style style:name="cents"><number:number number:decimal-places="2" number:min-integer-digits="1"/>
  </number:number-style>
<number:boolean-style style:name="yes"><number:boolean/></number:boolean-style>
<style:style style:name="date" style:family="table-cell" style:data-style-name="dmy"/>
<style:style style:name="time" style:family="table-cell" style:data-style-name="hm"/>
<style:style style:name="flag" style:family="table-cell" style:data-style-name="yes"/>
<style:style style:name="money" style:family="table-cell" style:data-style-name="cents">
  <style:table-cell-properties fo:background-color="#ffff00"/></style:style>
<style:style style:name="wide" style:family="table-column"><style:table-column-properties style:column-width="3in"/>
  </style:style>"##;

const TABLES: &str = r#"
<table:table table:name="Orders"><table:table-column table:style-name="wide"/>
<table:table-row>[Orders in March]</table:table-row>
<table:table-row>[Name][Day][Price][Paid][Time][Double]</table:table-row>
<table:table-row>[Zoë &amp; Co]
  <table:table-cell table:style-name="date" office:value-type="date" office:date-value="2025-03-31"/>
  <table:table-cell table:style-name="money" office:value-type="float" office:value="1.5"/>
  <table:table-cell table:style-name="flag" office:value-type="boolean" office:boolean-value="true"/>
  <table:table-cell table:style-name="time" office:value-type="time" office:time-value="PT08H00M00S"/>
  <table:table-cell table:formula="of:=[.C3]*2"/></table:table-row></table:table>
<table:table table:name="All sums"><table:table-row><table:table-cell table:formula="of:=SUM([$Orders.C3:.C9])"/>
  <table:table-cell table:formula="of:=[.A1]+1"/></table:table-row></table:table>"#;

const ARRAY: &str = r#"<table:table table:name="S"><table:table-row><table:table-cell table:formula="of:={1;2}*2"
  table:number-matrix-columns-spanned="2" table:number-matrix-rows-spanned="1"/></table:table-row></table:table>"#;

#[test]
#[ignore = "needs LibreOffice"]
fn libreoffice_and_the_tools_read_each_other() {
    let office = LibreOffice::new();
    let mut tables = TABLES.to_owned();
    for text in ["Orders in March", "Name", "Day", "Price", "Paid", "Time", "Double", "Zoë &amp; Co"] {
        let cell =
            format!(r#"<table:table-cell office:value-type="string"><text:p>{text}</text:p></table:table-cell>"#);
        tables = tables.replace(&format!("[{text}]"), &cell);
    }
    office.write_spreadsheet("a.fods", STYLES, &tables);
    office.write_spreadsheet("array.fods", "", ARRAY);
    let mut sheet = client("sheet", office.path());
    for format in ["xlsx", "ods", "xls"] {
        office.convert(&["a.fods", "array.fods"], format, ".");
        check_reading(&mut sheet, office.path(), &format!("a.{format}"));
    }
    sheet.call("write", json!({"path": "array.xlsx", "cells": {"A5": 1}}));
    sheet.fails("write", json!({"path": "array.xlsx", "cells": {"B1": 1}}), INVALID, "array formula in A1:B1");
    let before = Xlsx::load(&office.path().join("a.xlsx"));
    check_stale_results(&mut sheet);
    let rows = json!([{"text": "=1+1", "day": {"date": "2025-01-02"}, "sum": {"formula": "=1+1"}, "id": 1234567890123456789_u64}]);
    sheet.call("write", json!({"path": "new.xlsx", "sheet": "New", "rows": rows, "formulas": ["sum"]}));

    office.convert(&["a.xlsx", "new.xlsx"], AS_SHOWN, "shown");
    let shown = |name: &str| fs::read_to_string(office.path().join("shown").join(name)).expect("LibreOffice read it");
    let orders = shown("a-Orders.csv");
    assert!(orders.ends_with("Zoë & Co;31.03.2025;1.50;TRUE;8:00;3;ok\n007;01.04.2025;4.00;;;8;\n"), "{orders}");
    assert_eq!(shown("a-All sums.csv"), "5.5;6.5\n");
    assert_eq!(shown("new-New.csv"), "text;day;sum;id\n=1+1;2025-01-02;2;1234567890123456789\n");
    let (old, new) = (before.part(SHEET), Xlsx::load(&office.path().join("a.xlsx")));
    assert_eq!(element(new.part(SHEET), "<cols", "</cols>"), element(old, "<cols", "</cols>"));
    assert_eq!(new.cell("C4"), before.cell("C3").replace("C3", "C4").replace(r#" t="n""#, "").replace("1.5", "4"));
}

fn check_reading(sheet: &mut Client, folder: &Path, path: &str) {
    assert_eq!(sheet.call("sheets", json!({"path": path}))["sheets"], json!(["Orders", "All sums"]));
    let mut read = sheet.call("read", json!({"path": path}));
    // LibreOffice saves a boolean in xls as a formula with a number as its result.
    if path.ends_with(".xls") && read["rows"][0]["Paid"] == 1 {
        read["rows"][0]["Paid"] = true.into();
    }
    let row =
        json!({"Name": "Zoë & Co", "Day": "2025-03-31", "Price": 1.5, "Paid": true, "Time": "08:00:00", "Double": 3});
    assert_eq!(json!([read["rows"], read["rowNumbers"]]), json!([[row], [3]]), "{path}");
    assert_eq!(sheet.call("read", json!({"path": path, "sheet": "all sums", "range": "B1"}))["rows"], json!([[2.5]]));
    sheet.fails("read", json!({"path": path, "sheet": "Other"}), "runtime 404", "Orders, All sums");
    let bytes = fs::read(folder.join(path)).expect("a file");
    fs::write(folder.join("cut.xlsx"), &bytes[..bytes.len() / 2]).expect("it is written");
    sheet.fails("read", json!({"path": "cut.xlsx"}), INVALID, "damaged");
}

fn check_stale_results(sheet: &mut Client) {
    let sums =
        |uncalculated| json!({"path": "a.xlsx", "sheet": "All sums", "header": false, "uncalculated": uncalculated});
    sheet.call("write", json!({"path": "a.xlsx", "cells": {"G2": "State", "G3": "ok"}}));
    assert_eq!(sheet.call("read", sums("fail"))["rows"], json!([[1.5, 2.5]]));
    let rows = json!([{"Price": 4, "Name": "007", "Day": "2025-04-01"}]);
    assert_eq!(sheet.call("write", json!({"path": "a.xlsx", "rows": rows, "append": true}))["range"], "A4:G4");
    sheet.fails("read", sums("fail"), INVALID, "A1 has no current result");
    assert_eq!(sheet.call("read", sums("formula"))["rows"][0][1], json!({"formula": "=A1+1"}));
}

#[test]
fn written_values_come_back_unchanged() {
    let folder = TempDir::new().expect("a folder");
    let mut sheet = client("sheet", folder.path());
    let row = json!([" a <b> & \"c\"\n日本 ", "TRUE", "1e5", "#N/A", "_x0041_", -0.25, 12, false, null, "2025-01-02"]);
    sheet.call("write", json!({"path": "a/b.xlsx", "rows": [row], "at": "B2"}));
    assert_eq!(sheet.call("read", json!({"path": "a/b.xlsx", "range": "B2:K2"}))["rows"], json!([row]));
    sheet.call("write", json!({"path": "a/b.xlsx", "clear": true, "rows": [{"at": {"date": "2025-01-02T08:00:01"}}]}));
    sheet.call("write", json!({"path": "a/b.xlsx", "append": true, "rows": [{"at": "2025-01-03T09:30:00Z"}]}));
    let read = sheet.call("read", json!({"path": "a/b.xlsx"}));
    assert_eq!(read["rows"], json!([{"at": "2025-01-02T08:00:01"}, {"at": "2025-01-03T09:30:00"}]));
    fs::write(folder.path().join("a.csv"), "a;b\n1;2\n").expect("it is written");
    assert_eq!(sheet.call("read", json!({"path": "a.csv"}))["rows"], json!([{"a": "1", "b": "2"}]));
}

#[test]
fn rejected_write_leaves_the_file_unchanged() {
    let folder = TempDir::new().expect("a folder");
    let mut sheet = client("sheet", folder.path());
    sheet.call("write", json!({"path": "a.xlsx", "rows": [{"a": 1}]}));
    let before = fs::read(folder.path().join("a.xlsx")).expect("a file");
    let cases = [
        (json!({"rows": [{"b": 1}], "append": true}), "no column `b`"),
        (json!({"cells": {"A1": 2, "A0": 1}}), "`A0` is not a cell"),
        (json!({"cells": {"A1": "\u{7}"}}), "U+0007"),
        (json!({"rows": [[1], [2]], "at": "A1048576"}), "at most 1048576 rows"),
        (json!({"sheet": "a/b"}), "name of a sheet"),
    ];
    for (arguments, cause) in cases {
        sheet.fails("write", super::with(&json!({"path": "a.xlsx"}), arguments), INVALID, cause);
    }
    assert_eq!(fs::read(folder.path().join("a.xlsx")).expect("a file"), before);
}

#[test]
fn placeholder_results_of_libraries_are_not_returned() {
    let folder = TempDir::new().expect("a folder");
    let file = Xlsx::new(&["=1+1"]).replace(WORKBOOK, "<calcPr", r#"<calcPr fullCalcOnLoad="1""#);
    file.save(&folder.path().join("a.xlsx"));
    let mut sheet = client("sheet", folder.path());
    sheet.fails("read", json!({"path": "a.xlsx"}), INVALID, "A1 has no current result");
    sheet.call("write", json!({"path": "a.xlsx", "cells": {"B1": 1}}));
    sheet.fails("read", json!({"path": "a.xlsx"}), INVALID, "A1 has no current result");
}
