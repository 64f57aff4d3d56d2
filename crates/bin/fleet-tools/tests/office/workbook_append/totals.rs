//! Totals include the rows that a workflow adds, in each way of adding them, and a list is never replaced in part.

use std::fs;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::office::libreoffice::LibreOffice;
use crate::office::workbook_judges::AS_TEXT;
use crate::office::xlsx::{OTHER_SHEET, SHEET, STYLES, TABLE, WORKBOOK, Xlsx};
use crate::office::{client, with};

const COLUMNS: &str = r#"<tableColumn name="Item"/><tableColumn name="Qty"/>"#;

/// A list with two records, and more rows `below` them.
fn list(below: &[&str]) -> Xlsx {
    Xlsx::new(&[&["Item|Qty", "a|10", "b|20"], below].concat())
}

fn appended(quantity: impl Into<Value>) -> Value {
    json!({"append": true, "rows": [{"Item": "c", "Qty": quantity.into()}]})
}

fn records(count: usize) -> Value {
    vec![json!({"Item": "x", "Qty": 10}); count].into()
}

#[test]
#[ignore = "slow: needs openpyxl and LibreOffice"]
fn other_programs_find_the_new_rows_in_totals() {
    let office = LibreOffice::new();
    office.python("totals.py", &["create"]);
    let mut sheet = client("sheet", office.path());
    for (path, arguments) in [
        ("list", appended(30)),
        ("summary", appended(30)),
        ("table", appended("30")),
        ("replaced", json!({"rows": records(6)})),
        ("invoice", appended("30")),
        ("averaged", appended(30)),
        ("noted", appended(30)),
        ("swapped", json!({"rows": [{"Qty": 25, "Item": "x"}, {"Qty": 35, "Item": "y"}]})),
        ("lines", json!({"append": true, "rows": [{"Qty": 5, "Price": 6}]})),
    ] {
        sheet.call("write", with(&json!({"path": format!("{path}.xlsx")}), arguments));
    }
    for (path, row) in [("inserted.xlsx", 4), ("first.xlsx", 2), ("balance.xlsx", 3)] {
        sheet.call("insertRows", json!({"path": path, "row": row}));
        sheet.call("write", json!({"path": path, "cells": {format!("B{row}"): 30}}));
    }

    let names = [
        "list", "summary", "table", "replaced", "invoice", "lines", "inserted", "averaged", "noted", "swapped",
        "first", "balance",
    ];
    let files = names.map(|name| format!("{name}.xlsx"));
    office.convert(&files.each_ref().map(String::as_str), AS_TEXT, "shown");
    for name in names {
        assert_eq!(fs::read_to_string(office.path().join(format!("shown/{name}-Sum.csv"))).unwrap(), "60\n", "{name}");
    }
    assert_eq!(office.python("totals.py", &["show", "list.xlsx"]), "('c', 30) ('Total', '=SUM(B2:B4)')\n");
}

#[test]
fn sums_and_notes_move_below_the_new_rows() {
    let before = list(&["", "Net|=SUM(B2:B3)", "Tax|=B5*0.2", "Total|=SUM(B5:B6)", "IBAN|DE00"]);
    let (range, after) = before.open().write(appended(30));
    assert_eq!(range, "A4:B4");
    after.assert_has(SHEET, &[r#""B6"><f>SUM(B2:B4)<"#, r#""B7"><f>B6*0.2<"#, r#""B8"><f>SUM(B6:B7)<"#, r#""B9" t="#]);

    let labeled = Xlsx::new(&["Item|Qty|Net", "a|1|5", "b|2|6", "Total|EUR|=SUM(C2:C3)"]);
    labeled.open().write(appended(30)).1.assert_has(SHEET, &[r#""C5"><f>SUM(C2:C4)<"#]);
    list(&["Total|=B2+B3"]).open().refuses(appended(30), "the list cannot grow because of a reference to B3");
}

#[test]
fn rows_go_above_all_rows_that_close_a_list() {
    let (_, after) = list(&["Total|=SUM(B2:B3)", "Largest|=MAX(B2:B3)"]).open().write(appended(30));
    after.assert_has(SHEET, &[r#""B5"><f>SUM(B2:B4)<"#, r#""B6"><f>MAX(B2:B4)<"#]);
    let sections = list(&["Sum|=SUM(B2:B3)", "c|1", "d|2", "Sum|=SUM(B5:B6)", "All|=SUM(B2:B3,B5:B6)"]);
    sections.open().write(appended(30)).1.assert_has(SHEET, &[">SUM(B5:B7)<", ">SUM(B2:B3,B5:B7)<"]);

    let taxed = Xlsx::new(&["Item|Qty|Net", "a|1|5", "b|2|6", "Total||=SUM(C2:C3)", "Tax|0.2|=C4*B5"]);
    taxed.open().write(appended(30)).1.assert_has(SHEET, &[">SUM(C2:C4)<", r#""C6"><f>C5*B6<"#]);

    let mut noted = list(&["", "Amounts in EUR"]).open();
    assert_eq!([noted.write(appended(30)).0, noted.write(appended(30)).0], ["A4:B4", "A5:B5"]);
    assert_eq!(noted.read("Data", "A7:A7"), json!([["Amounts in EUR"]]));
    assert_eq!(list(&["Call the customer back on Monday"]).open().write(appended(30)).0, "A5:B5");
}

#[test]
fn rows_without_a_certain_place_are_refused() {
    list(&["Total|=SUM(B2:B3)", "VAT rate|0.2"]).open().refuses(appended(30), "row 5 may be a record or belong to");
    for below in [&["Total|30"][..], &["Total|31"], &["Total|30", "", "Amounts in EUR"], &["Total|30", "Tax|6"]] {
        list(below).open().refuses(appended(30), "row 4 looks like a total");
    }
}

#[test]
fn rows_above_the_first_record_join_the_list() {
    let before = Xlsx::new(&["Qty|Net|So far", "1|=A2*2|=SUM(A$2:A2)", "2|=A3*2|=SUM(A$2:A3)", "Total|=SUM(B2:B3)"]);
    let (_, after) = before.open().change("insertRows", json!({"row": 2}));
    after.assert_has(SHEET, &[r#""B2"><f>A2*2<"#, r#""C4"><f>SUM(A$2:A4)<"#, r#""B5"><f>SUM(B2:B4)<"#]);
    after.assert_has(SHEET, &[r#""C2"><f>SUM(A$2:A2)<"#]);
}

#[test]
fn inserted_rows_continue_a_running_balance() {
    let before = Xlsx::new(&["Item|Qty|Balance", "a|1|=B2", "b|2|=C2+B3", "c|3|=C3+B4"]);
    let (_, after) = before.open().change("insertRows", json!({"row": 4, "count": 2}));
    after.assert_has(SHEET, &[r#""C4"><f>C3+B4<"#, r#""C5"><f>C4+B5<"#, r#""C6"><f>C5+B6<"#]);
    before.open().tool_refuses("insertRows", json!({"row": 2}), "starts in C2 would leave out the new rows");
}

#[test]
fn objects_follow_the_header_of_the_sheet() {
    let rows = json!([{"qty": 5, "ITEM": "x"}, {"qty": 6, "ITEM": "y"}]);
    for more in [json!({}), json!({"clear": true}), json!({"header": false, "at": "A2"})] {
        let mut file = list(&[]).open();
        file.write(with(&json!({"rows": rows}), more));
        assert_eq!(file.read("Data", "A2:B3"), json!([["x", 5], ["y", 6]]));
    }

    let mut file = list(&[]).open();
    file.write(json!({"rows": rows, "append": true}));
    file.write(json!({"rows": [{"Qty": 7}, {"qty": 8}], "columns": ["Qty"], "append": true}));
    assert_eq!(file.read("Data", "A5:B7"), json!([["y", 6], [null, 7], [null, 8]]));
    file.refuses(json!({"rows": [{"Qty": 1}, {"qty": 2}], "clear": true}), "the keys `Qty` and `qty`");
    file.refuses(json!({"rows": [{"Qty": 1, "Other": 2}]}), "the column `Qty` would move");

    let mut calculated = Xlsx::new(&["Item|Twice|Qty", "a|=C2*2|1", "b|=C3*2|2"]).open();
    calculated.write(json!({"rows": rows}));
    assert_eq!(calculated.read("Data", "A3:C3"), json!([["y", {"formula": "=C3*2"}, 6]]));
    Xlsx::new(&["Item|Note|Qty", "a|old|1"]).open().refuses(json!({"rows": rows}), "B2 would remain");
}

#[test]
fn empty_rows_within_a_sum_are_filled_first() {
    let mut file = list(&["", "Total|=SUM(B2:B4)"]).with_other_sheet(&["=SUM(Data!B2:B4)"]).open();
    file.write(appended(30)).1.assert_has(SHEET, &[r#""B5"><f>SUM(B2:B4)<"#]);
    file.write(appended(30)).1.assert_has(SHEET, &[r#""B6"><f>SUM(B2:B5)<"#]);

    let three = json!({"append": true, "rows": records(3)});
    let (_, after) = Xlsx::new(&["Item|Qty", "", "Total|=SUM(B2:B2)"]).open().write(three.clone());
    after.assert_has(SHEET, &[r#""B5"><f>SUM(B2:B4)<"#]);
    let (_, after) = list(&[]).with_other_sheet(&["=SUM(Data!B2:B4)|=SUM(Data!B2:B9)"]).open().write(three);
    after.assert_has(OTHER_SHEET, &["SUM(Data!B2:B6)", "SUM(Data!B2:B9)"]);
}

#[test]
fn summary_beside_a_list_is_no_part_of_it() {
    let before = Xlsx::new(&["Item|Qty", "a|10||Sum|=SUM(B2:B3)", "b|20", "|||Rate|5", "|||Tax|=E2*E4"]);
    let (range, after) = before.open().write(appended(30));
    assert_eq!(range, "A4:B4");
    after.assert_has(SHEET, &[">SUM(B2:B4)<", r#""E5"><f>E2*E4<"#]);
}

#[test]
fn arrays_extend_a_list_below_a_title() {
    let before = Xlsx::new(&["Report|2025", "", "Item|Qty|Balance", "a|10|=B4", "b|20|=C4+B5", "Total|=SUM(B4:B5)"]);
    let (_, after) = before.open().write(json!({"append": true, "rows": [["c", 30]]}));
    after.assert_has(SHEET, &[r#""C6"><f>C5+B6<"#, r#""B7"><f>SUM(B4:B6)<"#]);
}

#[test]
fn pivot_source_grows_with_its_list() {
    let source = r#"<cacheSource><worksheetSource ref="A1:B3" sheet="Data"/></cacheSource>"#;
    let before = list(&[]).with_part(WORKBOOK, "pivotCacheDefinition", "cache.xml", "pivotCacheDefinition", source);
    before.open().write(appended(30)).1.assert_has("cache.xml", &["A1:B4"]);
}

#[test]
fn inserted_rows_get_the_formulas_of_a_list() {
    let before = Xlsx::new(&["Qty|Net", "1|=A2*2", "2|=A3*2", "Total|=SUM(B2:B3)"]);
    for row in [3, 4] {
        let (_, after) = before.open().change("insertRows", json!({"row": row}));
        after.assert_has(SHEET, &[r#""B3"><f>A3*2<"#, r#""B4"><f>A4*2<"#, r#""B5"><f>SUM(B2:B4)<"#]);
    }
}

#[test]
fn rows_beyond_the_end_extend_a_list_or_a_table() {
    let summed = list(&[]).with_other_sheet(&["=SUM(Data!B2:B3)"]);
    for arguments in [
        json!({"rows": records(3)}),
        json!({"rows": records(3), "clear": true}),
        json!({"rows": records(3), "clear": true, "append": true}),
        json!({"rows": [["c", 30]], "at": "A4"}),
    ] {
        summed.open().write(arguments.clone()).1.assert_has(OTHER_SHEET, &["SUM(Data!B2:B4)"]);
        let (_, after) = summed.clone().with_table(r#"ref="A1:B3""#, "A1:B3", COLUMNS).open().write(arguments);
        after.assert_has(TABLE, &[r#" ref="A1:B4" "#]);
    }

    let mut table = list(&[]).with_table(r#"ref="A1:B3""#, "A1:B3", COLUMNS).open();
    table.write(json!({"cells": {"B4": 30}})).1.assert_has(TABLE, &[r#" ref="A1:B4" "#]);
    let total = json!({"cells": {"A5": "Total", "B5": {"formula": "SUM(Sales[Qty])"}}, "formulas": ["B5"]});
    table.write(total).1.assert_has(TABLE, &[r#" ref="A1:B4" "#]);
}

#[test]
fn old_records_and_sums_are_not_replaced_in_part() {
    let mut file = list(&["Total|=SUM(B2:B3)"]).open();
    file.refuses(json!({"rows": records(1)}), "A3 would remain next to the new rows; set `clear`");
    file.refuses(json!({"rows": []}), "A1 would remain");
    file.refuses(json!({"rows": [{"Item": "x"}, {"Item": "y"}]}), "B2 would remain");
    file.refuses(json!({"rows": records(3)}), "would replace the totals in row 4");
    assert_eq!(file.write(json!({"rows": records(2)})).0, "A1:B3");
    assert_eq!(file.write(json!({"rows": [["y", 5]], "at": "A2"})).0, "A2:B2");

    let table = list(&["Total|=SUM(Sales[Qty])"]).with_table(r#"ref="A1:B4" totalsRowCount="1""#, "A1:B3", COLUMNS);
    table.open().refuses(json!({"rows": records(3), "clear": true}), "would replace the totals in row 4");
}

#[test]
fn text_in_a_column_of_numbers_is_a_number() {
    for (text, expected) in [("30", json!(30)), ("-12.5", json!(-12.5)), ("007", json!("007")), ("n/a", json!("n/a"))] {
        let mut file = list(&[]).open();
        file.write(json!({"append": true, "rows": [{"Item": "30", "Qty": text}]}));
        assert_eq!(file.read("Data", "A4:B4"), json!([["30", expected]]));
    }
    for text in ["1.234,50", "1.234", "12,5", "30 €"] {
        list(&[]).open().refuses(appended(text), "B4 is in a column of numbers");
    }

    let as_text = list(&[]).with_cell("B3", r#" s="2""#, "<v>20</v>").replace(STYLES, r#"Id="2""#, r#"Id="49""#);
    assert!(as_text.open().write(appended("30")).1.cell("B4").contains("inlineStr"));
    let renamed = json!({"clear": true, "rows": [{"Item": "a", "Version": "1.234"}]});
    assert!(list(&[]).open().write(renamed).1.cell("B2").contains("inlineStr"));
}

#[test]
fn first_text_in_a_summed_column_is_a_number() {
    let mut file = Xlsx::new(&["Item|Qty"]).with_other_sheet(&["=SUM(Data!B:B)|=COUNTA(Data!A:A)"]).open();
    file.write(json!({"append": true, "rows": [["7", "30"], ["x", "n/a"]]}));
    assert_eq!(file.read("Data", "A2:B2"), json!([["7", 30]]));
}

#[test]
fn repeated_write_gives_the_same_file() {
    let folder = TempDir::new().unwrap();
    let mut sheet = client("sheet", folder.path());
    let rows = json!([
        {"Day": {"date": "2025-03-31"}, "Qty": 1},
        {"Day": "2025-04-01", "Qty": "2"},
        {"Day": "Total", "Qty": {"formula": "SUM(B2:B3)"}},
    ]);
    let [first, repeated, other] = ["a.xlsx", "a.xlsx", "b.xlsx"].map(|path| {
        sheet.call("write", json!({"path": path, "rows": rows, "cells": {"A5": "Note"}, "formulas": ["Qty"]}));
        fs::read(folder.path().join(path)).unwrap()
    });
    assert!(first == repeated && first == other);
}
