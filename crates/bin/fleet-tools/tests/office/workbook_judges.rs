//! openpyxl, LibreOffice and a byte comparison judge what `sheet.write` does to the workbooks of other programs.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::json;

use super::client;
use super::libreoffice::LibreOffice;

/// All sheets, with the results of their formulas.
pub(super) const AS_TEXT: &str = "csv:Text - txt - csv (StarCalc):59,34,76,1,,0,false,true,false,false,false,-1";

#[test]
#[ignore = "slow: needs FLEET_PUBLIC_FILES, openpyxl and LibreOffice"]
fn one_cell_changes_in_each_public_workbook() {
    let folder = PathBuf::from(std::env::var_os("FLEET_PUBLIC_FILES").expect("FLEET_PUBLIC_FILES is set"));
    check_one_cell(&LibreOffice::new(), &folder.join("workbooks"));
}

#[test]
#[ignore = "slow: needs XlsxWriter, openpyxl and LibreOffice"]
fn one_cell_changes_in_files_of_other_programs() {
    let office = LibreOffice::new();
    office.python("workbooks.py", &["create", "."]);
    office.convert(&["report.xlsx"], "xlsx", "saved");
    fs::rename(office.path().join("saved/report.xlsx"), office.path().join("libreoffice.xlsx")).expect("it is saved");
    check_one_cell(&office, office.path());
}

#[test]
#[ignore = "slow: needs XlsxWriter and LibreOffice"]
fn libreoffice_calculates_the_totals_of_a_grown_table() {
    let office = LibreOffice::new();
    office.python("workbooks.py", &["create", "."]);
    let mut sheet = client("sheet", office.path());
    // LibreOffice only calculates the results that a write has removed.
    fs::copy(office.path().join("report.xlsx"), office.path().join("copy.xlsx")).expect("a copy");
    sheet.call("write", json!({"path": "copy.xlsx", "sheet": "P&L", "cells": {"B2": 1}}));
    office.convert(&["copy.xlsx"], "xlsx", "saved");
    fs::rename(office.path().join("saved/copy.xlsx"), office.path().join("saved.xlsx")).expect("it is saved");
    for path in ["report.xlsx", "saved.xlsx"] {
        let rows = json!([{"Item": "c", "Qty": 5}]);
        sheet.call("write", json!({"path": path, "sheet": "P&L", "append": true, "rows": rows}));
    }
    office.convert(&["report.xlsx", "saved.xlsx"], AS_TEXT, "shown");
    for name in ["report", "saved"] {
        let shown = |sheet| fs::read_to_string(office.path().join(format!("shown/{name}-{sheet}.csv"))).unwrap();
        let table: Vec<_> = shown("P&L").lines().map(|line| line.trim_end_matches(';').to_owned()).collect();
        assert_eq!(table, ["Item;Qty;Double", "a;1;2", "b;2;4", "c;5;10", "Total;8;16"], "{name}");
        assert_eq!(shown("Sums"), "8;16;8\n80;160;80\n9;17;9\n", "{name}");
    }
}

/// Writes one cell into a copy of each workbook in `originals`.
fn check_one_cell(office: &LibreOffice, originals: &Path) {
    let paths = fs::read_dir(originals).expect("a folder").map(|entry| entry.expect("a file").file_name());
    let names: Vec<_> = paths.filter_map(|name| Some(name.to_str()?.strip_suffix(".xlsx")?.to_owned())).collect();
    assert!(!names.is_empty());
    fs::create_dir(office.path().join("changed")).expect("a folder");
    let mut sheet = client("sheet", office.path());
    let (mut files, mut texts) = (Vec::new(), Vec::new());
    for name in &names {
        let path = format!("changed/{name}.xlsx");
        let original = fs::read(originals.join(format!("{name}.xlsx"))).expect("a workbook");
        fs::write(office.path().join(&path), original).expect("a copy");
        let result = sheet.call("write", json!({"path": path, "cells": {"AZ200": "robot"}}));
        texts.push(format!("shown/{name}-{}.csv", result["sheet"].as_str().expect("a name")));
        files.push(path);
    }
    let judged = office.python("workbooks.py", &["judge", originals.to_str().expect("UTF-8"), "changed"]);
    assert_eq!(judged.trim(), names.len().to_string());
    office.convert(&files.iter().map(String::as_str).collect::<Vec<_>>(), AS_TEXT, "shown");
    for name in texts {
        let text = fs::read_to_string(office.path().join(&name)).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert!(text.ends_with(";robot\n"), "{name}");
    }
}
