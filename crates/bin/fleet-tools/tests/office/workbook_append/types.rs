//! Texts become numbers and dates where that is certain, and no sum leaves out an amount.

use std::fs;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::office::libreoffice::LibreOffice;
use crate::office::sheet::AS_SHOWN;
use crate::office::xlsx::Xlsx;
use crate::office::{client, with};

fn copied_rows() -> Value {
    json!([
        {"Amount": "10.50", "Code": "007", "Day": "2025-03-14", "Id": "123456789012345", "Zip": {"text": "10115"}},
        {"Amount": "20.25", "Code": "12", "Day": "2025-03-15", "Id": "7", "Zip": {"text": "80331"}},
    ])
}

fn sum() -> Value {
    json!({"cells": {"B9": {"formula": "=SUM(A2:A3)"}}, "formulas": ["B9"]})
}

#[test]
#[ignore = "needs LibreOffice"]
fn libreoffice_calculates_with_copied_texts() {
    let office = LibreOffice::new();
    let mut sheet = client("sheet", office.path());
    sheet.call("write", json!({"path": "a.xlsx", "rows": copied_rows()}));
    let cells = json!({"A4": {"formula": "=SUM(A2:A3)"}, "C4": {"formula": "=COUNT(B2:E3)"}});
    sheet.call("write", json!({"path": "a.xlsx", "cells": cells, "formulas": ["A4", "C4"]}));

    office.convert(&["a.xlsx"], AS_SHOWN, "shown");
    let shown = fs::read_to_string(office.path().join("shown/a-Sheet1.csv")).unwrap();
    let expected = ["10.50;007;2025-03-14;123456789012345;10115", "20.25;12;2025-03-15;7;80331", "30.75;;4;;"];
    assert_eq!(shown.lines().skip(1).collect::<Vec<_>>(), expected);
}

#[test]
fn new_column_is_decided_by_all_its_texts() {
    for before in [Xlsx::new(&[]), Xlsx::new(&["Amount|Code|Day|Id|Zip"])] {
        for append in [false, true] {
            let mut file = before.open();
            let (_, after) = file.write(json!({"rows": copied_rows(), "append": append}));
            assert_eq!(file.read("Data", "A3:E3"), json!([[20.25, "12", "2025-03-15", 7, "80331"]]));
            assert!(after.cell("C3").ends_with("<v>45731</v></c>"));
        }
    }

    for text in ["+49301", "12E3", "1.234", "1234567890123456", "1 234", "$5", "2025-03-14T08:00:00Z"] {
        let mut file = Xlsx::new(&[]).open();
        file.write(json!({"rows": [{"2025": text}]}));
        assert_eq!(file.read("Data", "A1:A2"), json!([["2025"], [text]]));
    }

    let mut file = Xlsx::new(&[]).open();
    file.write(json!({"rows": [{"Position": "1.1"}, {"Position": "1.10"}]}));
    assert_eq!(file.read("Data", "A2:A3"), json!([["1.1"], ["1.10"]]));
}

#[test]
fn replaced_dates_leave_no_format_for_numbers() {
    let mut file = Xlsx::new(&[]).open();
    file.write(json!({"rows": [{"Day": "2025-03-14"}, {"Day": "2025-03-15"}]}));
    file.write(json!({"rows": [{"Qty": 5}, {"Qty": "6"}], "clear": true}));
    assert_eq!(file.read("Data", "A2:A3"), json!([[5], [6]]));
}

#[test]
fn sum_over_amounts_in_texts_is_refused() {
    for text in ["1.234,50", "$5.00"] {
        let mut file = Xlsx::new(&["Amount", "1", text]).open();
        file.refuses(sum(), &format!("would leave out Data!A3, because `{text}` is a text"));
    }
    assert_eq!(Xlsx::new(&["Amount", "1", "n/a"]).open().write(sum()).0, "B9:B9");
}

#[cfg(feature = "formulas")]
#[test]
fn calculate_refuses_a_sum_that_misses_an_amount() {
    for formula in ["SUM(A2:A3)", "ROUND(AVERAGE(A:A),2)", "SUBTOTAL(9,A2:A3)"] {
        let mut file = Xlsx::new(&[&format!("Amount|={formula}"), "1", "$5.00"]).open();
        file.tool_refuses("calculate", json!({}), "would leave out Data!A3");
    }

    let year = Xlsx::new(&["year|=SUM(A:A)", "1"]).with_cell("A1", r#" t="inlineStr""#, "<is><t>2025</t></is>");
    assert_eq!(year.open().change("calculate", json!({})).0["errorCount"], 0);
}

#[test]
fn summed_column_refuses_unclear_amounts() {
    let mut file = Xlsx::new(&["Item|Qty", "a|10", "b|20", "Total|=SUM(B2:B3)"]).open();
    for text in ["30 EUR", "CHF 5", "-$5.00", "30-", "₹500", "05.50", "(5)", "5%", "+5", "12E3", "12345678901234567"]
    {
        file.refuses(json!({"append": true, "rows": [["c", text]]}), "B4 is in a column of numbers");
    }
    file.write(json!({"cells": {"B3": "1 234"}}));
    assert_eq!(file.read("Data", "B3:B3"), json!([[1234]]));
}

#[test]
fn cells_of_a_form_keep_their_texts() {
    for text in ["+4930123456", "12E3", "12345", "1.234"] {
        let mut file = Xlsx::new(&["Invoice no|1001", "Amount|30", "Phone"]).open();
        file.write(json!({"cells": {"B3": text}}));
        assert_eq!(file.read("Data", "B3:B3"), json!([[text]]));
    }
}

#[test]
fn column_of_dates_takes_only_certain_dates() {
    let before = Xlsx::new(&["Item|Day", "a|1"]).with_cell("B2", r#" s="1""#, "<v>45000</v>");
    let appended = |day: &str| json!({"append": true, "rows": [{"Item": "b", "Day": day}]});
    for day in ["14.03.2025", "3/14/2025", "14 Mar 2025"] {
        assert_eq!(before.open().write(appended(day)).1.cell("B3"), r#"<c r="B3" s="1"><v>45730</v></c>"#);
    }
    before.open().refuses(appended("3/4/2025"), "may begin with the day or with the month");
    before.open().refuses(appended("14.03.25"), "is no complete date");
    assert!(before.open().write(appended("open")).1.cell("B3").contains("inlineStr"));
}

#[test]
fn repeated_copy_gives_the_same_file() {
    let folder = TempDir::new().unwrap();
    let mut sheet = client("sheet", folder.path());
    let mixed = json!([{"A": 1, "B": "x"}, {"A": 2, "B": "2025-03-14"}, {"A": "3"}, {"A": "1.234"}]);
    let arrays = json!([["Amount", "Day"], ["10.50", "2025-03-14"], ["3", "2025-03-15T08:00:00"]]);
    for (number, rows) in [copied_rows(), mixed, arrays].into_iter().enumerate() {
        for more in [json!({}), json!({"clear": true}), json!({"at": "B3"})] {
            let path = folder.path().join("a.xlsx");
            let [first, repeated] = [(); 2].map(|()| {
                sheet.call("write", with(&json!({"path": path, "rows": rows}), more.clone()));
                fs::read(&path).unwrap()
            });
            assert!(first == repeated, "{number} {more}");
            fs::remove_file(path).unwrap();
        }
    }
}
