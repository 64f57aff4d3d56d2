//! `sheet.write` changes the given cells and nothing else, in every form of XML that programs write.

use serde_json::json;

use super::xlsx::{LINKS, MAIN, SHEET, STYLES, TABLE, WORKBOOK, Xlsx, element};

const COLUMNS: &str = r#"<tableColumn id="1" name="Item" totalsRowLabel="Total"/><tableColumn id="2" name="Qty" totalsRowFunction="sum"/>"#;

fn with_rows(xml: &str) -> Xlsx {
    Xlsx::new(&[]).replace(SHEET, "<sheetData>", &format!("<sheetData>{xml}"))
}

#[test]
fn only_the_written_cell_changes() {
    let before = Xlsx::new(&["1|2", "3|4|x"])
        .with_cell("A2", " t='d' ", "<v>2025-03-31T00:00:00</v>")
        .with_cell("C2", r#" t="inlineStr""#, "<is><r><t>one</t></r><r><t><![CDATA[<two>]]></t></r></is>")
        .replace(SHEET, r#"ref="A1""#, r#"ref="A1:C2""#)
        .replace(SHEET, "<worksheet", "\u{feff}<?xml version='1.0'?>\r\n<!-- <row> --><worksheet")
        .with_settings("<extLst><ext><unknown a='&gt;'/></ext></extLst>")
        .with_part(WORKBOOK, "vbaProject", "xl/vbaProject.bin", "macros", "");
    let (range, after) = before.open().write(json!({"cells": {"B2": 5}}));
    assert_eq!((range, after), (json!("B2:B2"), before.with_cell("B2", "", "<v>5</v>")));
}

#[test]
fn rows_and_cells_without_addresses_keep_their_places() {
    let rows = r#"<row spans="1:2"><c><v>1</v></c><c><v>2</v></c></row><row/><row r="5"><c r="C5"><v>3</v></c><c><v>4</v></c></row>"#;
    let mut file = with_rows(rows).open();
    let (_, after) = file.write(json!({"cells": {"A1": null, "D1": 6, "B2": 7, "A4": 8, "A5": 9, "E6": 0}}));
    let expected = json!([
        [null, 2, null, 6, null],
        [null, 7, null, null, null],
        [8, null, null, null, null],
        [9, null, 3, 4, null],
        [null, null, null, null, 0]
    ]);
    assert_eq!(file.read("Data", "A1:E6"), expected);
    after.assert_has(SHEET, &[r#"<dimension ref="A1:E6"/>"#, r#"<row r="1">"#]);
    with_rows(r#"<row r="2"/><row r="1"/>"#).open().refuses(json!({"cells": {"A1": 1}}), "row 1 follows row 2");
}

#[test]
fn new_elements_take_the_prefix_and_the_strict_namespace() {
    const STRICT: &str = "http://purl.oclc.org/ooxml/spreadsheetml/main";
    let mut before = Xlsx::new(&["1"]);
    for xml in before.0.values_mut() {
        if xml.contains(MAIN) {
            *xml = xml.replace('<', "<x:").replace("<x:/", "</x:").replace("xmlns=", "xmlns:x=");
        }
        *xml = xml.replace(MAIN, STRICT).replace(LINKS, "http://purl.oclc.org/ooxml/officeDocument/relationships");
    }
    let mut file = before.open();
    file.write(json!({"rows": [["a", {"date": "2025-01-02"}, {"formula": "A1"}]], "at": "A2", "formulas": ["3"]}));
    let (_, after) = file.write(json!({"sheet": "<New> & \"old\"", "cells": {"A1": true}}));
    for part in [SHEET, STYLES, WORKBOOK] {
        assert!(after.part(part).split('<').skip(1).all(|tag| tag.starts_with("x:") || tag.starts_with("/x:")));
    }
    after.assert_has("xl/worksheets/sheet3.xml", &[STRICT]);
    assert!(after.0.values().all(|xml| !xml.contains(LINKS)));
    assert_eq!(file.read("Data", "A2:C2"), json!([["a", "2025-01-02", {"formula": "=A1"}]]));
    assert_eq!(file.read("<New> & \"old\"", "A1"), json!([[true]]));
}

#[test]
fn line_ends_and_extreme_numbers_come_back() {
    let (mut file, row) = (Xlsx::new(&[]).open(), json!(["a\r\nb\r", "\t]]>", "_x000D_", 1e300, -1.5e-200, 0.1]));
    file.write(json!({"rows": [row]}));
    assert_eq!(file.read("Data", "A1:F1"), json!([row]));
}

#[test]
fn dates_follow_the_epoch_and_add_one_style() {
    let columns = r#"<cols><col min="1" max="3" width="5" style="2"/></cols><sheetData>"#;
    let before = Xlsx::new(&[]).replace(SHEET, "<sheetData>", columns);
    let mut file = before.replace(WORKBOOK, "<workbookPr", r#"<workbookPr date1904="1""#).open();
    file.write(json!({"cells": {"A1": 1, "B1": {"date": "1904-01-03"}}}));
    let (_, after) = file.write(json!({"cells": {"B2": {"date": "2025-03-31"}, "D2": 1}}));
    assert_eq!(after.cell("A1"), r#"<c r="A1" s="2"><v>1</v></c>"#);
    assert_eq!(after.cell("B1"), r#"<c r="B1" s="3"><v>2</v></c>"#);
    assert_eq!(file.read("Data", "B2"), json!([["2025-03-31"]]));
    after.assert_has(STYLES, &[r#"<numFmts count="1">"#, r#"<cellXfs count="4">"#]);
    let widths = [
        r#"<cols><col min="1" max="1" width="5" style="2"/>"#,
        r#"<col min="2" max="2" width="11" style="2" customWidth="1"/>"#,
        r#"<col min="3" max="3" width="5" style="2"/></cols>"#,
    ];
    assert_eq!(element(after.part(SHEET), "<cols", "</cols>"), widths.concat());
    file.refuses(json!({"cells": {"A1": {"date": "1903-12-31"}}}), "start in 1904");
}

#[test]
fn columns_keep_the_default_width_unless_dates_need_more() {
    let (_, after) = Xlsx::new(&[]).open().write(json!({"rows": [[1, {"date": "2025-01-02"}]]}));
    after.assert_has(SHEET, &[r#"<cols><col width="11" customWidth="1" min="2" max="2"/></cols><sheetData>"#]);
}

#[test]
fn shared_formula_survives_the_loss_of_its_first_cell() {
    let before = Xlsx::new(&["1|1", "2|1|1"])
        .with_cell("B1", "", r#"<f t="shared" ref="B1:C2" si="0">A1+$A$1+LOG10(A:A)&amp;"A1"</f><v>7</v>"#)
        .with_cell("B2", "", r#"<f t="shared" si="0"/><v>8</v>"#)
        .with_cell("C2", "", r#"<f t="shared" si="0"/><v>9</v>"#)
        .with_part(WORKBOOK, "calcChain", "xl/calcChain.xml", "calcChain", r#"<c r="B1" i="1"/>"#);
    let mut file = before.open();
    assert!(file.write(json!({"cells": {"A2": 1}})).1.0.contains_key("xl/calcChain.xml"));
    let (_, after) = before.open().write(json!({"cells": {"B1": 1}}));
    assert_eq!(after.cell("B2"), r#"<c r="B2"><f>A2+$A$1+LOG10(A:A)&amp;"A1"</f><v>8</v></c>"#);
    assert_eq!(after.cell("C2"), r#"<c r="C2"><f>B2+$A$1+LOG10(B:B)&amp;"A1"</f></c>"#);
    assert!(after.0.iter().all(|(name, xml)| !name.contains("calcChain") && !xml.contains("calcChain")));
}

#[test]
fn entries_that_excel_would_reject_or_hide_are_refused() {
    let before =
        Xlsx::new(&["1|1", "1"]).with_cell("A1", r#" cm="1""#, r#"<f t="array" ref="A1:A2">B1:B2</f><v>1</v>"#);
    let mut file = before.with_settings(r#"<mergeCells><mergeCell ref="C2:D3"/></mergeCells>"#).open();
    file.refuses(json!({"cells": {"A2": 5}}), "A2 is part of the array formula in A1:A2");
    file.refuses(json!({"cells": {"B2": 1, "E2": 1, "C3": 5}}), "C3 is hidden in the merged cells C2:D3; write to C2");
    for (formula, cause) in [("SUM(1;2)", "`,`"), ("SUM(1", "partner"), ("\"a", "partner"), ("[@a]", "#This Row")] {
        file.refuses(json!({"cells": {"F1": {"formula": formula}}, "formulas": ["F1"]}), cause);
    }
    let formula = json!({"formula": "SUM({1;2},'P&L''s'!A1)&\";(\"\"\""});
    let (_, after) =
        file.write(json!({"cells": {"A1": 4, "A2": 5, "C2": 6, "D2": null, "F1": formula}, "formulas": ["F1"]}));
    assert_eq!(after.cell("A1"), r#"<c r="A1"><v>4</v></c>"#);
}

#[test]
fn table_follows_its_header_and_its_total_row() {
    let before = Xlsx::new(&["Item|Qty", "a|1", "Total|=SUBTOTAL(109,[Qty])"]);
    let mut file = before.with_table(r#"ref="A1:B3" totalsRowCount="1""#, "A1:B2", COLUMNS).open();
    file.refuses(json!({"cells": {"B1": "Count"}}), "a formula uses the column `Qty`");
    file.refuses(json!({"cells": {"A1": "qty"}}), "two columns");
    file.refuses(json!({"cells": {"A1": null}}), "A1 names a column of the table `Sales`");
    let (_, after) =
        file.write(json!({"cells": {"A1": 2025, "A3": "Sum", "B3": {"formula": "B2"}}, "formulas": ["B3"]}));
    after.assert_has(TABLE, &[r#"name="2025" totalsRowLabel="Sum"/>"#, r#""custom"><totalsRowFormula>B2<"#]);
    assert_eq!(file.read("Data", "A1"), json!([["2025"]]));
    let (_, after) = file.write(json!({"clear": true, "cells": {"B1": "Net\nsum"}}));
    after.assert_has(TABLE, &[r#"name="2025"/>"#, r#"name="Net_x000a_sum"/>"#]);
    assert_eq!(file.read("Data", "A1:B3"), json!([["2025", "Net\nsum"]]));
}

#[test]
fn removed_text_does_not_stay_in_the_file() {
    let texts = "<si><t>secret</t></si><si><t>twice</t></si>";
    let before = Xlsx::new(&["1|1|1"]).with_part(WORKBOOK, "sharedStrings", "xl/sharedStrings.xml", "sst", texts);
    let before = [("A1", 0), ("B1", 1), ("C1", 1)]
        .iter()
        .fold(before, |file, (cell, text)| file.with_cell(cell, r#" t="s""#, &format!("<v>{text}</v>")));
    let mut file = before.open();
    let (_, after) = file.write(json!({"rows": [[1, 2]]}));
    assert!(after.0.values().all(|xml| !xml.contains("secret")));
    assert_eq!(file.read("Data", "A1:C1"), json!([[1, 2, "twice"]]));
}

#[test]
fn incomplete_formulas_are_refused() {
    let mut file = Xlsx::new(&[]).open();
    let cases = [
        ("=B2+", "missing beside `+`"),
        ("=SUM(B2*,1)", "missing beside `*`"),
        ("=B2*/2", "missing beside `/`"),
        ("{=SUM(B2:B4*2)}", "array formulas"),
        ("=1,5*B2", "decimals"),
        ("=SUM(B2#)", "ANCHORARRAY"),
        ("=Sales[ @Qty]", "#This Row"),
    ];
    for (formula, cause) in cases {
        file.refuses(json!({"cells": {"A1": {"formula": formula}}, "formulas": ["A1"]}), cause);
    }
    for formula in ["=-B2*-1E+2%/2", "=IF(B2<>1,,B2>=-1)<=(1)", "=#REF!*2&#DIV/0!", "=SUM({-1,2}*2,(B1,B2))"] {
        file.write(json!({"cells": {"A1": {"formula": formula}}, "formulas": ["A1"]}));
        assert_eq!(file.read("Data", "A1"), json!([[{"formula": formula}]]));
    }
}

#[test]
fn formula_that_is_not_listed_is_refused() {
    let mut file = Xlsx::new(&[]).open();
    let sum = json!({"formula": "=1+1"});
    for (mut arguments, place) in [
        (json!({"cells": {"B2": sum}}), "B2"),
        (json!({"rows": [{"id": "=1", "total": sum}]}), "total"),
        (json!({"rows": [[1, sum]], "columns": ["id", "total"]}), "total"),
        (json!({"rows": [[1, sum]]}), "2"),
    ] {
        let cause = format!("`{place}` is a formula");
        file.refuses(arguments.clone(), &cause);

        arguments["formulas"] = json!(["id"]);
        file.refuses(arguments.clone(), &cause);

        arguments["formulas"] = json!([place]);
        Xlsx::new(&[]).open().write(arguments).1.assert_has(SHEET, &["<f>1+1</f>"]);
    }

    file.refuses(json!({"rows": [[1, sum]], "formulas": ["B"]}), "letters and addresses name no column");

    file.refuses(json!({"cells": {"B2": sum, "C2": sum}}), r#"`formulas: ["B2","C2"]`"#);
}

#[test]
fn clear_removes_links_with_their_addresses() {
    const RELATIONSHIPS: &str = "xl/worksheets/_rels/sheet1.xml.rels";
    let target = format!(r#"<Relationship Id="mail" Type="{LINKS}/hyperlink" Target="mailto:a@example.com"/></"#);
    let (in_header, in_body) = (r#"<hyperlink ref="A1" location="B9"/>"#, r#"<hyperlink ref="A2" r:id="mail"/>"#);
    let table = Xlsx::new(&["Item|Qty", "a|1"]).with_table(r#"ref="A1:B2""#, "A1:B2", COLUMNS);
    for kept in ["", in_header] {
        let before = table.clone().with_settings(&format!("<hyperlinks>{kept}{in_body}</hyperlinks>"));
        let (_, after) = before.replace(RELATIONSHIPS, "</", &target).open().write(json!({"clear": true}));
        let list = if kept.is_empty() { String::new() } else { format!("<hyperlinks>{kept}</hyperlinks>") };
        after.assert_has(SHEET, &[&format!("</sheetData>{list}</worksheet>")]);
        assert_eq!(after.part(RELATIONSHIPS), table.part(RELATIONSHIPS));
    }
}

#[test]
fn dates_and_times_keep_their_type_in_their_formats() {
    let cases = [
        ("d.m.", "2025-03-31", Some("45747")),
        ("D/M/Y", "2025-03-31", Some("45747")),
        (r#"[Red]0\d&quot;day&quot;"#, "2025-03-31", None),
        ("hh:mm", "06:00:00", Some("0.25")),
        ("[h]:mm", "36:00", Some("1.5")),
        ("hh:mm", "06:61", None),
        ("yyyy-mm-dd hh:mm", "06:00:00", None),
        ("0.00", "06:00:00", None),
    ];
    for (code, text, number) in cases {
        let formats = format!(r#"<numFmts><numFmt numFmtId="164" formatCode="{code}"/></numFmts><cellXfs"#);
        let before = Xlsx::new(&["1"]).with_cell("A1", r#" s="2""#, "").replace(STYLES, r#"Id="2""#, r#"Id="164""#);
        let (_, after) = before.replace(STYLES, "<cellXfs", &formats).open().write(json!({"cells": {"A1": text}}));
        let expected = number.map_or(format!("{text}</t>"), |number| format!("<v>{number}</v>"));
        assert!(after.cell("A1").contains(&expected), "{code}: {}", after.cell("A1"));
    }
}
