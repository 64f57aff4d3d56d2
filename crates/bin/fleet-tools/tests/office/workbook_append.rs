//! `sheet.write` appends to lists and tables.

use serde_json::{Value, json};

use super::xlsx::{OTHER_SHEET, SHEET, TABLE, WORKBOOK, Xlsx};

const COLUMNS: &str = r#"<tableColumn name="Item"/><tableColumn name="Qty"/><tableColumn name="Share"/>"#;

fn two_rows() -> Value {
    json!({"append": true, "rows": [{"Item": "c", "Qty": 5}, {"Qty": 6, "Item": "d"}]})
}

/// A table in A1:C4 whose last row has totals, and `below` it more rows.
fn with_total(below: &[&str]) -> Xlsx {
    let rows = [&["Item|Qty|Share", "a|1|=B2/B$4", "b|2|=B3/B$4", "Total|=SUM(B2:B3)"], below].concat();
    Xlsx::new(&rows).with_table(r#"ref="A1:C4" totalsRowCount="1""#, "A1:C3", COLUMNS)
}

#[test]
fn appended_rows_extend_a_table_and_its_filter() {
    let declared = r#"name="Share"><calculatedColumnFormula>SUM(B$2:B2)</calculatedColumnFormula></tableColumn>"#;
    let before = Xlsx::new(&["Item|Qty|Share||=ROWS(Sales)", "a|1|=SUM(B$2:B2)", "b|2|=SUM(B$2:B3)||=SUM(B2:B3)"])
        .with_table(r#"ref="A1:C3""#, "A1:C3", &COLUMNS.replace(r#"name="Share"/>"#, declared));
    let mut file = before.open();
    file.write(two_rows()).1.assert_has(TABLE, &[r#" ref="A1:C5" "#, r#"<autoFilter ref="A1:C5"/>"#]);
    file.write(json!({"append": true, "rows": [["e", 7, 0]]})).1.assert_has(TABLE, &[r#" ref="A1:C6" "#]);
    let expected = json!([
        ["b", 2, 7],
        ["c", 5, {"formula": "=SUM(B$2:B4)"}],
        ["d", 6, {"formula": "=SUM(B$2:B5)"}],
        ["e", 7, 0]
    ]);
    assert_eq!(file.read("Data", "A3:C9"), expected);
    assert_eq!(file.read("Data", "E:E"), json!([[{"formula": "=ROWS(Sales)"}], [{"formula": "=SUM(B2:B6)"}]]));
}

#[test]
fn total_row_moves_down_with_all_references_to_it() {
    let rules = r#"<conditionalFormatting sqref="B2:B3 A4:C4"><cfRule><formula>$B$4&gt;1</formula></cfRule></conditionalFormatting>
        <dataValidations><dataValidation sqref="A3"/></dataValidations>
        <extLst><sparkline><f>Data!B2:B3</f><sqref>C4</sqref></sparkline></extLst>"#;
    let before = with_total(&["", "", "Note|=B4*2"])
        .with_cell("B3", r#" s="2""#, "<v>2</v>")
        .with_cell("A4", r#" s="1" t="inlineStr""#, "<is><t>Total</t></is>")
        .replace(SHEET, r#"<row r="4""#, r#"<row r="4" ht="30" customHeight="1""#)
        .with_settings(rules)
        .with_other_sheet(&["=Data!$B$4|=B4|=SUM(Data!B1:B4)"])
        .with_name(r#"name="_xlnm.Print_Area" localSheetId="0""#, "Data!$A$1:$F$4")
        .with_part(SHEET, "chart", "xl/charts/chart1.xml", "chartSpace", "<f>Data!$B$2:$B$3</f>");
    let mut file = before.open();
    let (range, after) = file.write(two_rows());
    assert_eq!(range, "A4:C5");
    let expected = json!([
        ["b", 2, {"formula": "=B3/B$6"}],
        ["c", 5, {"formula": "=B4/B$6"}],
        ["d", 6, {"formula": "=B5/B$6"}],
        ["Total", {"formula": "=SUM(B2:B5)"}, null],
        ["Note", {"formula": "=B6*2"}, null]
    ]);
    assert_eq!(file.read("Data", "A3:C9"), expected);
    after.assert_has(TABLE, &[r#" ref="A1:C6" "#, r#"<autoFilter ref="A1:C5"/>"#]);
    after.assert_has(SHEET, &[r#"<row r="4"><c r="A4" t="inlineStr">"#, r#"<c r="B5" s="2">"#]);
    after.assert_has(SHEET, &[r#"<row r="6" ht="30" customHeight="1"><c r="A6" s="1""#]);
    after.assert_has(SHEET, &[r#""B2:B5 A6:C6""#, "$B$6&gt;1", r#""A3:A5""#, "<f>Data!B2:B5</f><sqref>C6<"]);
    after.assert_has(OTHER_SHEET, &["<f>Data!$B$6</f></c>", "<f>B4</f><v>7</v>", "<f>SUM(Data!B1:B6)</f></c>"]);
    after.assert_has(WORKBOOK, &["Data!$A$1:$F$6"]);
    after.assert_has("xl/charts/chart1.xml", &["Data!$B$2:$B$5"]);
}

#[test]
fn table_does_not_grow_where_something_would_break() {
    let rule =
        r#"<conditionalFormatting sqref="B4"><cfRule><formula>B4&gt;B3</formula></cfRule></conditionalFormatting>"#;
    let comment = r#"<commentList><comment ref="B4"/></commentList>"#;
    let cases = [
        (with_total(&["", "Note"]), "the content of A6"),
        (with_total(&[]).with_settings(r#"<mergeCells><mergeCell ref="C5:D5"/></mergeCells>"#), "the merged cells"),
        (with_total(&[]).with_settings(r#"<hyperlinks><hyperlink ref="A4"/></hyperlinks>"#), "the link"),
        (with_total(&[]).with_part(SHEET, "comments", "xl/comments1.xml", "comments", comment), "the comment"),
        (with_total(&[]).with_settings(rule), "the rule with relative references in B4"),
        (with_total(&[]).with_other_sheet(&["=SUM(Data!A4:F4)"]), "a reference to A4:F4"),
        (with_total(&[]).with_other_sheet(&["=SUM(Data!B5:B9)"]), "a reference to B5:B9"),
        (with_total(&[]).with_other_sheet(&["=SUM('Data:P&L''s'!B4)"]), "a reference to B4"),
    ];
    for (file, obstacle) in cases {
        file.open().refuses(two_rows(), &format!("the table `Sales` cannot grow because of {obstacle}"));
    }
}

#[test]
fn empty_rows_of_a_table_are_filled_first() {
    let before = Xlsx::new(&["Item|Qty|Share", "||=1", "", "Total|=SUM(Sales[Qty])"]);
    let before = before.with_table(r#"ref="A1:C4" totalsRowCount="1""#, "A1:C3", COLUMNS);
    let (range, after) = before.open().write(two_rows());
    assert_eq!((range, after.part(TABLE), after.cell("C2")), (json!("A2:C3"), before.part(TABLE), before.cell("C2")));
}

#[test]
fn rows_go_beside_formulas_that_wait_for_them() {
    let before = Xlsx::new(&["Item|Qty|Sum", "a|1|=B2*2", "||=B3*2", "||=B4*2", "||=B5*2"]);
    let mut file = before.open();
    assert_eq!(file.write(two_rows()).0, "A3:C4");
    let expected = json!([["c", 5, {"formula": "=B3*2"}], ["d", 6, {"formula": "=B4*2"}], [null, null, 7]]);
    assert_eq!(file.read("Data", "A3:C9"), expected);
    // Neither a formula in a written column nor a sum waits for values.
    assert_eq!(file.write(json!({"append": true, "rows": [{"Sum": 1}]})).0, "A6:C6");
    assert_eq!(Xlsx::new(&["Item|Qty|Sum", "a|1|2", "||=SUM(C2:C2)"]).open().write(two_rows()).0, "A4:C5");
}

#[test]
fn prepared_rows_above_a_sum_are_used() {
    let mut file = Xlsx::new(&["Item|Qty|Sum", "||=B2*2", "||=B3*2", "||=B4*2", "Total||=SUM(C2:C4)", "Note"]).open();
    assert_eq!(file.write(two_rows()).0, "A2:C3");
    file.refuses(two_rows(), "only 1 of the 2 rows fit above the sum");
}

#[test]
fn list_passes_on_formats_and_filter_but_no_formulas() {
    let before = Xlsx::new(&["|Title", "", "|Day|Item|Qty|Sum", "|1|a|1|=D4"])
        .with_cell("B4", r#" s="1""#, "<v>45000</v>")
        .replace(SHEET, r#"<row r="4""#, r#"<row r="4" ht="30" customHeight="1""#)
        .with_settings(r#"<autoFilter ref="B3:E4"/>"#)
        .with_name(r#"name="_xlnm._FilterDatabase" localSheetId="0""#, "Data!$B$3:$E$4");
    let mut file = before.open();
    let (range, after) = file.write(json!({"append": true, "rows": [{"Qty": 2, "Day": "2025-03-31"}]}));
    assert_eq!((range, file.read("Data", "B5:E5")), (json!("B5:E5"), json!([["2025-03-31", null, 2]])));
    after.assert_has(SHEET, &[r#"<row r="5" ht="30" customHeight="1"><c r="B5" s="1"><v>45747<"#, r#"ref="B3:E5""#]);
    after.assert_has(WORKBOOK, &["Data!$B$3:$E$5"]);
}
