//! `sheet.write` appends to lists and tables.

mod totals;
mod types;

use serde_json::{Value, json};

use super::xlsx::{OTHER_SHEET, SHEET, STYLES, TABLE, WORKBOOK, Xlsx};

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
    assert_eq!(Xlsx::new(&["Item|Qty|Sum", "a|1|2", "||=SUM(C2:C2)"]).open().write(two_rows()).0, "A3:C4");
}

#[test]
fn prepared_rows_above_a_sum_are_used() {
    let mut file = Xlsx::new(&["Item|Qty|Sum", "||=B2*2", "||=B3*2", "||=B4*2", "Total||=SUM(C2:C4)", "Note"]).open();
    assert_eq!(file.write(two_rows()).0, "A2:C3");
    file.refuses(two_rows(), "only 1 of the 2 rows fit above the sum");
}

#[test]
fn list_passes_on_formats_filter_and_formulas() {
    let before = Xlsx::new(&["|Title", "", "|Day|Item|Qty|Sum", "|1|a|1|=D4"])
        .with_cell("B4", r#" s="1""#, "<v>45000</v>")
        .replace(SHEET, r#"<row r="4""#, r#"<row r="4" ht="30" customHeight="1""#)
        .with_settings(r#"<autoFilter ref="B3:E4"/>"#)
        .with_name(r#"name="_xlnm._FilterDatabase" localSheetId="0""#, "Data!$B$3:$E$4");
    let mut file = before.open();
    let (range, after) = file.write(json!({"append": true, "rows": [{"Qty": 2, "Day": "2025-03-31"}]}));
    assert_eq!(
        (range, file.read("Data", "B5:E5")),
        (json!("B5:E5"), json!([["2025-03-31", null, 2, {"formula": "=D5"}]]))
    );
    after.assert_has(SHEET, &[r#"<row r="5" ht="30" customHeight="1"><c r="B5" s="1"><v>45747<"#, r#"ref="B3:E5""#]);
    after.assert_has(WORKBOOK, &["Data!$B$3:$E$5"]);
}

/// A table in A1:C3 without a total row. `rows` are below its header.
fn plain_table(rows: &[&str]) -> Xlsx {
    Xlsx::new(&[&["Item|Qty|Share"], rows].concat()).with_table(r#"ref="A1:C3""#, "A1:C3", COLUMNS)
}

#[test]
fn running_totals_keep_their_end_and_remainders_grow() {
    let before = plain_table(&["a|1|=SUM(B2:B$3)||=SUM($B$2:B2)", "b|2|=SUM(B3:B$3)||=SUM($B$2:B3)"]);
    let before = before.with_other_sheet(&["=SUM(Data!B$2:B2)", "=SUM(Data!B$2:B3)", "", "=SUM(Data!B$2:B3)*2"]);
    let (_, after) = before.open().write(two_rows());
    after.assert_has(SHEET, &[">SUM($B$2:B3)<", ">SUM(B2:B$5)<", ">SUM(B3:B$5)<", ">SUM(B4:B$5)<", ">SUM(B5:B$5)<"]);
    after.assert_has(OTHER_SHEET, &[">SUM(Data!B$2:B3)<", ">SUM(Data!B$2:B5)*2<"]);
}

#[test]
fn paired_ranges_grow_together_or_not_at_all() {
    let with_formula = |formula: &str| plain_table(&[&format!("a|1|||3|={formula}"), "b|2|||4"]).open();
    let paired = [
        "SUMPRODUCT(B2:B3,E2:E3)",
        r#"SUMIFS(E2:E3,A2:A3,"a")"#,
        "SUM(IF(ISNUMBER(B2:B3),E2:E3))",
        "SUMPRODUCT(Sales[Qty]*E2:E3)",
    ];
    for formula in paired {
        with_formula(formula).refuses(two_rows(), "a formula that pairs its rows with E2:E3");
    }
    let (_, after) = with_formula("SUM(B2:B3,E2:E3)+SUMPRODUCT(B2:B3,C2:C3)/COUNTIF(E2:E3,3)").write(two_rows());
    after.assert_has(SHEET, &["SUM(B2:B5,E2:E3)+SUMPRODUCT(B2:B5,C2:C5)/COUNTIF(E2:E3,3)"]);
}

#[test]
fn total_that_ends_in_the_last_row_gets_the_new_rows() {
    let with_sum = |formula| with_total(&[]).replace(SHEET, "SUM(B2:B3)", formula).open();
    with_sum("B2+SUM(B3:B3)").write(two_rows()).1.assert_has(SHEET, &[">B2+SUM(B3:B5)<"]);
    with_sum("B2+B3").refuses(two_rows(), "a reference to B3");
}

#[test]
fn table_of_one_row_grows_with_its_total_and_its_chart() {
    let series = "<tx><strRef><f>Data!$A$2</f></strRef></tx><f>Data!$B$2</f><f>Data!$B$2:$C$2</f>";
    let before = Xlsx::new(&["Item|Qty|Share||", "a|1|=1+2||=SUM(B$2:B2)", "Total|=SUM(B2)"])
        .with_table(r#"ref="A1:C3" totalsRowCount="1""#, "A1:C2", COLUMNS)
        .with_part(SHEET, "chart", "xl/charts/chart1.xml", "chartSpace", series);
    let mut file = before.open();
    let (_, after) = file.write(two_rows());
    assert_eq!(file.read("Data", "A3:B5"), json!([["c", 5], ["d", 6], ["Total", {"formula": "=SUM(B2:B4)"}]]));
    after.assert_has("xl/charts/chart1.xml", &[&series.replace("$B$2<", "$B$2:$B$4<")]);
    after.assert_has(SHEET, &[">SUM(B$2:B2)<"]);
    assert_eq!(after.part(SHEET).matches("1+2").count(), 1);
}

#[test]
fn former_total_row_takes_the_format_of_its_column() {
    let columns = r#"<cols><col min="3" max="3" style="1"/></cols><sheetData>"#;
    let before = Xlsx::new(&["Item|Qty|Share", "a|1", "Total||=COUNT(C2:C2)"]).replace(SHEET, "<sheetData>", columns);
    let mut file = before.with_table(r#"ref="A1:C3" totalsRowCount="1""#, "A1:C2", COLUMNS).open();
    let (_, after) = file.write(json!({"append": true, "rows": [{"Share": "2025-03-31"}]}));
    assert_eq!(after.cell("C3"), r#"<c r="C3" s="1"><v>45747</v></c>"#);
}

#[test]
fn records_directly_below_a_table_are_continued() {
    for before in [plain_table(&["a|1", "b|2", "x", "y|3"]), with_total(&["y|3|4"])] {
        let (range, after) = before.open().write(two_rows());
        assert_eq!((range, after.part(TABLE)), (json!("A6:C7"), before.part(TABLE)));
    }
    plain_table(&["a|1", "b|2", "Total|=SUM(B2:B3)"]).open().refuses(two_rows(), "the content of A4");
}

#[test]
fn arrays_start_in_the_first_column_of_their_table() {
    let with_first = |row| Xlsx::new(&["Title", "|Item|Qty|Share", row]).with_table(r#"ref="B2:D3""#, "B2:D3", COLUMNS);
    let mut file = with_first("|a|1").open();
    file.write(json!({"append": true, "rows": [["b", 2]]}));
    file.write(json!({"append": true, "rows": [[null, "c", 3, 4]]})).1.assert_has(TABLE, &[r#" ref="B2:D5" "#]);
    assert_eq!(file.read("Data", "B4:D5"), json!([["b", 2, null], ["c", 3, 4]]));
    file.refuses(json!({"append": true, "rows": [[null, 5]]}), "give them as objects");
    assert_eq!(with_first("list|a|1").open().write(json!({"append": true, "rows": [["b"]]})).0, "A4:A4");
}

#[test]
fn sum_without_a_label_is_no_prepared_row() {
    for sum in ["||=SUM(C2:C3)|=C4*2", "|||=SUM(C2:C3)|=D4*2"] {
        let mut file = Xlsx::new(&["Item|Qty|Net|Gross", "a|1|=B2*5|=C2*2", "b|1|=B3*5|=C3*2", sum]).open();
        assert_eq!(file.write(two_rows()).0, "A4:D5", "{sum}");
    }
    let rows = ["Item|Qty|Net|Gross", "a|1|=B2*5|=C2*2", "||=B3*5|=C3*2", "||=SUM(C2:C3)|=C4*2"];
    Xlsx::new(&rows).open().refuses(two_rows(), "only 1 of the 2 rows fit above the sum");
    let counted = ["No|Item|Qty|Net", "1|a|1", "=MAX(A$2:A2)+1|||=C3*5", "=MAX(A$2:A3)+1|||=C4*5"];
    assert_eq!(Xlsx::new(&counted).open().write(two_rows()).0, "A3:D4");
}

#[test]
fn only_the_last_section_takes_new_rows() {
    let january = ["Item|Qty|Net", "a|1|=B2*5", "||=B3*5", "January||=SUM(C2:C3)"];
    let cases: [(&[&str], &str); 4] = [
        (&["b|2|10"], "A6:C6"),
        (&["b||=B5*5"], "A6:C6"),
        (&["b|2|=B5*5", "February||=SUM(C5:C5)"], "A6:C6"),
        (&["b|2|=B5*5", "||=B6*5", "February||=SUM(C5:C6)"], "A6:C6"),
    ];
    for (february, range) in cases {
        let mut file = Xlsx::new(&[&january[..], february].concat()).open();
        assert_eq!(file.write(json!({"append": true, "rows": [{"Item": "c", "Qty": 5}]})).0, range, "{february:?}");
    }
}

#[test]
fn prepared_rows_are_found_without_their_results() {
    let prepared = r#"||=IF(Qty="","",Qty*5)"#;
    let before = Xlsx::new(&["Item|Qty|Net", prepared, prepared, prepared, prepared]);
    let mut file = before.with_name(r#"name="Qty""#, "Data!$B$2:$B$5").open();
    assert_eq!([file.write(two_rows()).0, file.write(two_rows()).0], ["A2:C3", "A4:C5"]);
}

#[test]
fn header_has_the_names_that_read_returns() {
    let before = Xlsx::new(&["1|1"]).with_cell("A1", r#" s="1""#, "<v>45747</v>");
    let mut file = before.with_cell("B1", r#" t="b""#, "<v>1</v>").open();
    file.write(json!({"append": true, "rows": [{"true": 2, "2025-03-31": 1}]}));
    file.write(json!({"append": true, "rows": [{"TRUE": 4, "45747": 3}]}));
    assert_eq!(file.read("Data", "A1:B3"), json!([["2025-03-31", true], [1, 2], [3, 4]]));
}

#[test]
fn wider_range_grows_over_empty_cells() {
    let formulas = [r#"=VLOOKUP("c",Data!A2:E3,2,0)|=SUM(Data!2:3)|=SUM(Data!A3:E3)"#];
    let before = plain_table(&["a|1|||3", "b|2|||4", "|||||", "", "||||Note"]).with_other_sheet(&formulas);
    let before = before.with_name(r#"name="_xlnm.Print_Titles" localSheetId="0""#, "Data!$1:$3");
    let mut file = before.open();
    let (_, after) = file.write(two_rows());
    after.assert_has(OTHER_SHEET, &["Data!A2:E5,", "SUM(Data!2:5)", "SUM(Data!A3:E3)"]);
    after.assert_has(WORKBOOK, &["Data!$1:$3"]);
    file.refuses(two_rows(), "a reference to A2:E5");
}

#[test]
fn ranges_are_paired_through_names() {
    let with_formula = |formula: &str| {
        let names = [
            (r#"name="Amounts""#, "Data!$B$2:$B$3"),
            (r#"name="Doubled""#, "amounts*2"),
            (r#"name="Total""#, "SUM(Amounts)"),
            (r#"name="Weights""#, "Data!$C$2:$C$3"),
            (r#"name="Weights" localSheetId="0""#, "Data!$E$2:$E$3"),
            (r#"name="Circle""#, "Circle+1"),
        ];
        let file = plain_table(&[&format!("a|1|||3|={formula}"), "b|2|||4"]);
        names.into_iter().fold(file, |file, (name, text)| file.with_name(name, text))
    };
    for formula in ["Amounts,Weights", "B2:B3,Weights", "Doubled,$E$2:$E$3", "Sales*Weights"] {
        with_formula(&format!("SUMPRODUCT({formula})")).open().refuses(two_rows(), "pairs its rows with $E$2:$E$3");
    }
    let apart = with_formula("SUM(Amounts,Weights)+SUMPRODUCT(Weights/Total)+Circle");
    let (_, after) = apart.with_other_sheet(&["=SUMPRODUCT(Amounts,Weights)"]).open().write(two_rows());
    after.assert_has(WORKBOOK, &["$B$2:$B$5", "$C$2:$C$5", "$E$2:$E$3"]);
}

#[test]
fn empty_table_gives_its_formats_to_the_first_rows() {
    let format = |code| format!(r#"<dxf><numFmt numFmtId="19" formatCode="{code}"/></dxf>"#);
    let formats = format!("</cellXfs><dxfs>{}</dxfs>", ["dd.mm.yyyy", "0%", "General"].map(format).concat());
    let columns = r#"<tableColumn name="Day" dataDxfId="0"/><tableColumn name="Share" dataDxfId="1"/>
        <tableColumn name="Note" dataDxfId="2"/>"#;
    let before = Xlsx::new(&["Day|Share|Note"]).with_table(r#"ref="A1:C2" insertRow="1""#, "A1:C2", columns);
    let rows = json!([["2025-03-31", 0.5, {"text": "2025-03-31"}], ["2025-04-01", {"date": "2025-04-02"}]]);
    let mut file = before.replace(STYLES, "</cellXfs>", &formats).open();
    let (_, after) = file.write(json!({"append": true, "rows": rows}));
    after.assert_has(SHEET, &[r#""A2" s="3"><v>45747<"#, r#""B2" s="4"><v>0.5<"#, r#""C2" t="inlineStr""#]);
    after.assert_has(SHEET, &[r#""A3" s="3"><v>45748<"#, r#"<col width="11" customWidth="1" min="1""#]);
    after.assert_has(STYLES, &[r#""164" formatCode="dd.mm.yyyy""#, r#""165" formatCode="0%""#]);
    assert_eq!(file.read("Data", "A3:B3"), json!([["2025-04-01", "2025-04-02"]]));
}

#[test]
fn gap_in_the_last_row_does_not_lose_the_format() {
    let before = Xlsx::new(&["Item|Paid|1", "a|1", "b"]).with_cell("B2", r#" s="1""#, "<v>45000</v>");
    let mut file = before.with_cell("C1", r#" s="1""#, "<v>45747</v>").open();
    let (_, after) = file.write(json!({"append": true, "rows": [["c", "2025-03-31", 5]]}));
    assert!(after.cell("B4").ends_with("<v>45747</v></c>"), "{}", after.cell("B4"));
    assert_eq!(file.read("Data", "A4:C4"), json!([["c", "2025-03-31", 5]]));
}
