//! Other programs write and read the same files: Python's `csv`, openpyxl, xlrd and LibreOffice.

use std::fs;
use std::path::Path;
use std::process::Command;

use fleet_tables::csv::Csv;
use fleet_tables::text::Encoding;
use fleet_tables::{Options, Uncalculated, read};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{detected, rows, without_header};

/// The result of a command of `judge.py`.
fn python(command: &str, folder: &Path) -> Value {
    let libraries = std::env::var_os("FLEET_OFFICE_DIR").expect("FLEET_OFFICE_DIR is set; run .ci/install");
    let mut python = Command::new("python3");
    python.args(["-c", include_str!("judge.py"), command]).env("PYTHONPATH", libraries).current_dir(folder);
    let output = python.output().expect("it starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).expect("JSON")
}

fn convert(folder: &Path, file: &str, format: &str) {
    let profile = format!("-env:UserInstallation=file://{}/profile", folder.display());
    let mut office = Command::new("soffice");
    office.args([&profile, "--headless", "--convert-to", format, file]).env("LC_ALL", "C.UTF-8").current_dir(folder);
    let output = office.output().expect("LibreOffice starts; run .ci/install");
    assert!(output.status.success(), "{output:?}");
}

/// Compares each sheet that Python has read in `folder`, and returns their number.
fn compare_cells(folder: &Path) -> usize {
    let sheets = python("cells", folder);
    for sheet in sheets.as_array().expect("a list") {
        let bytes = fs::read(folder.join(sheet["file"].as_str().expect("a name"))).expect("a file");
        let name = sheet["sheet"].as_str().map(str::to_owned);
        let options = Options { sheet: name, uncalculated: Uncalculated::Formula, ..without_header() };
        let mut cells = Vec::<Value>::new();
        for row in read(&bytes, &options).expect("it is valid").rows {
            let filled = (1..).zip(row.cells).filter(|(_, value)| !value.is_null() && *value != "");
            cells.extend(filled.map(|(column, value)| json!([row.number, column, value])));
        }
        let formulas: Vec<_> = cells.extract_if(.., |cell| cell[2].is_object()).collect();
        let is_saved = |cell: &&Value| formulas.iter().all(|other| (&other[0], &other[1]) != (&cell[0], &cell[1]));
        let expected: Vec<_> = sheet["cells"].as_array().expect("a list").iter().filter(is_saved).cloned().collect();
        assert_eq!(cells, expected, "{} {}", sheet["file"], sheet["sheet"]);
    }
    sheets.as_array().map_or(0, Vec::len)
}

#[test]
#[ignore = "needs Python and FLEET_OFFICE_DIR"]
fn files_of_python_give_the_rows_that_python_reads() {
    let folder = TempDir::new().unwrap();
    let files = python("csv", folder.path());
    assert_eq!(files.as_array().unwrap().len(), 240);
    for file in files.as_array().unwrap() {
        let bytes = fs::read(folder.path().join(file["name"].as_str().unwrap())).unwrap();
        let options = Options { encoding: file["label"].as_str().map(str::to_owned), ..detected() };
        assert_eq!(rows(bytes, &options), file["rows"], "{}", file["name"]);
    }
}

#[test]
#[ignore = "needs FLEET_PUBLIC_FILES, Python and FLEET_OFFICE_DIR"]
fn public_workbooks_have_the_cells_that_openpyxl_reads() {
    let folder = std::env::var_os("FLEET_PUBLIC_FILES").expect("FLEET_PUBLIC_FILES is set");
    assert!(compare_cells(&Path::new(&folder).join("workbooks")) >= 70);
}

#[test]
#[ignore = "slow: needs LibreOffice, Python and FLEET_OFFICE_DIR"]
fn options_show_a_sheet_as_a_person_sees_it() {
    let folder = TempDir::new().unwrap();
    let file = |name: &str| fs::read(folder.path().join(name)).unwrap();
    python("workbook", folder.path());
    for format in ["xls", "ods", "csv:Text - txt - csv (StarCalc):59,34,76,1,,0,false,true,true"] {
        convert(folder.path(), "a.xlsx", format);
    }
    assert_eq!(compare_cells(folder.path()), 2);
    let options = Options { fill_merged: true, skip_hidden_rows: true, ..detected() };
    for name in ["a.xlsx", "a.xls", "a.ods"] {
        let regions = |options: &Options| -> Value {
            read(&file(name), options).unwrap().rows.iter().map(|row| row.cells[0].clone()).collect()
        };
        assert_eq!(regions(&detected()), json!(["North", null, "South", "West"]), "{name}");
        assert_eq!(regions(&options), json!(["North", "North", "West"]), "{name}");
        let part = Options { range: Some("A3:B3".into()), ..options.clone() };
        assert_eq!(rows(file(name), &part), json!([["North", 1234]]), "{name}");
    }
    let codes = Options { leading_zeros: true, range: Some("B2:F2".into()), ..detected() };
    assert_eq!(rows(file("a.xlsx"), &codes), json!([["01234", "001-234", "INV-1234", "01 23 4", "12-34"]]));
    assert_eq!(rows(file("a.xlsx"), &codes), rows(file("a.csv"), &Options { as_sheet: true, ..codes.clone() }));
    assert_eq!(rows(file("a.xlsx"), &codes), rows(file("a.xls"), &codes));
}

#[test]
#[ignore = "needs LibreOffice"]
fn libreoffice_takes_protected_text_for_text() {
    let folder = TempDir::new().unwrap();
    let texts = ["=1+1", "+cmd", "-A1", "@SUM(A1)", "-1+2", "+1-555-0100"].map(Value::from);
    let csv = Csv::parse("", Encoding::UTF_8, &detected()).unwrap().format(&[texts.to_vec()], false);
    assert_eq!(rows(&csv, &without_header()), json!([texts]));
    fs::write(folder.path().join("a.csv"), csv).unwrap();
    convert(folder.path(), "a.csv", "xlsx");
    let shown = texts.map(|text| format!("'{}", text.as_str().unwrap()));
    assert_eq!(rows(fs::read(folder.path().join("a.xlsx")).unwrap(), &without_header()), json!([shown]));
}
