//! `sheet.write` removes the saved results that depend on a change, and keeps all others.

use serde_json::json;

use super::xlsx::{SHEET, WORKBOOK, Xlsx};

/// Formulas on another sheet that read Data!B3.
const DEPENDENT: &[&str] = &[
    "=Data!B3",
    "=SUM(data!$B:$B)",
    "=SUM('Data'!3:3)",
    "=SUM('Data:P&L''s'!B3)",
    "=A1+1",
    "='P&L''s'!A5",
    "=Data!E1",
    "=Price",
    "=Twice",
    "=Scaled(2)",
    "=Beside",
    "=Loop",
    "=Unknown",
    "=SUM(Sales[Qty '[kg']])",
    "=SUM(Sales[[#All],[Item]:[Net]])",
    "=ROWS(Sales)",
    "=Data!C3",
    "=INDIRECT(\"Data!B\"&3)",
    "=SUM(OFFSET(Data!A1,2,1))",
    "=SUM(Data!A2:INDEX(Data!C2:C3,2))",
    "=SUMIF(Data!A2:A3,\"b\",Data!B2)",
];
const INDEPENDENT: &[&str] = &[
    "=Data!B2",
    "=SUM(Data!B4:B9,Data!A:A)",
    "=B3",
    "=\"Data!B3\"&1.5E+3&TRUE&#N/A",
    "=[1]Data!B3+'[1]Data'!B3",
    "=Local",
    "=COUNTA(Sales[Item])",
    "=Data!C2",
    "=SUMIF(Data!A2:A3,Data!B2,Data!D2:D3)",
    "=_xlfn.LET(_xlpm.x,1,_xlpm.x)",
];

#[test]
fn dependent_results_are_removed_and_the_others_stay() {
    let net = "=Sales[[#This Row],[Qty '[kg']]]*2";
    let columns = r#"<tableColumn name="Item"/><tableColumn name="Qty [kg]"/><tableColumn name="Net"/>"#;
    let formulas = [DEPENDENT, INDEPENDENT].concat();
    let mut file = Xlsx::new(&["Item|Qty [kg]|Net||='P&L''s'!A6", &format!("a|1|{net}"), &format!("b|2|{net}")])
        .with_table(r#"ref="A1:C3""#, "A1:C3", columns)
        .with_other_sheet(&formulas)
        .with_name(r#"name="Price""#, "Data!$B$3")
        .with_name(r#"name="Twice""#, "price*2")
        .with_name(r#"name="Scaled""#, "_xlfn.LAMBDA(_xlpm.x,_xlpm.x*Price)")
        .with_name(r#"name="Beside""#, "Data!$B1")
        .with_name(r#"name="Loop""#, "Loop+Loop")
        .with_name(r#"name="Local""#, "Data!$B$3")
        .with_name(r#"name="Local" localSheetId="1""#, "Data!$B$2")
        .open();
    file.write(json!({"cells": {"B3": 5}}));
    let results = file.read("P&L's", "A:A");
    for (row, formula) in formulas.iter().enumerate() {
        let expected = if row < DEPENDENT.len() { json!({"formula": formula}) } else { json!(7) };
        assert_eq!(results[row][0], expected, "{formula}");
    }
}

#[test]
fn no_cell_of_a_stale_array_reads_as_old_or_empty() {
    let array = r#"<f t="array" ref="B1:B2">A1:A2*2</f>"#;
    let before = Xlsx::new(&["1|2|=B2|=B3", "2|4"]).with_cell("B1", "", &format!("{array}<v>2</v>"));
    let mut file = before.open();
    file.write(json!({"cells": {"A3": 5}}));
    assert_eq!(file.read("Data", "B1:B2"), json!([[2], [4]]));
    assert_eq!(file.write(json!({"cells": {"A1": 5}})).1.cell("B1"), format!(r#"<c r="B1">{array}</c>"#));
    ["B1", "B2", "C1"].iter().for_each(|cell| file.assert_uncalculated(cell));
    assert_eq!(file.read("Data", "D1"), json!([[7]]));

    // A dynamic array may grow.
    let mut file = before.replace(SHEET, r#"r="B1""#, r#"r="B1" cm="1""#).open();
    file.write(json!({"cells": {"A1": 5}})).1.assert_has(SHEET, &[r#"<c r="B1" cm="1">"#]);
    file.assert_uncalculated("D1");
}

#[test]
fn long_chain_of_results_is_removed_from_the_change_on() {
    let rows: Vec<_> = (1..=3000).map(|row| format!("1|=B{}+A{row}", row + 1)).collect();
    let mut file = Xlsx::new(&rows.iter().map(String::as_str).collect::<Vec<_>>()).open();
    let (_, after) = file.write(json!({"cells": {"A2000": 5}}));
    assert_eq!(after.part(SHEET).matches("<v>7</v>").count(), 1000);
    assert_eq!(file.read("Data", "B2000:B2001"), json!([[{"formula": "=B2001+A2000"}], [7]]));
}

#[test]
fn calculation_is_requested_only_for_missing_results() {
    let settings = r#"iterate="1" iterateDelta="1E-4" fullPrecision="0""#;
    let before =
        Xlsx::new(&["1|=A1"]).replace(WORKBOOK, "<calcPr", &format!(r#"<calcPr calcMode="manual" {settings}"#));
    let mut file = before.open();
    assert_eq!(file.write(json!({"cells": {"C3": 1}})).1.part(WORKBOOK), before.part(WORKBOOK));
    file.write(json!({"cells": {"A1": 2}})).1.assert_has(WORKBOOK, &[&format!(r#"<calcPr {settings} calcId="0"/>"#)]);
}

#[test]
fn placeholders_go_where_a_calculation_needs_them() {
    let before = Xlsx::new(&["1|=2|=B1|=A1+C1|=3|=4"]).replace(WORKBOOK, "<calcPr", r#"<calcPr fullCalcOnLoad="1""#);
    let (_, after) = before.open().write(json!({"cells": {"A1": 2, "G1": {"formula": "F1"}}, "formulas": ["G1"]}));
    let has_result = ["B1", "C1", "D1", "E1", "F1"].map(|cell| after.cell(cell).contains("<v>"));
    assert_eq!(has_result, [false, false, false, true, false]);
}
