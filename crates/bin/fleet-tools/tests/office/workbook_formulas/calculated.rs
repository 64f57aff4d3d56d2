//! The tests that need the cargo feature `formulas`.

use serde_json::json;

use crate::office::client;
use crate::office::libreoffice::LibreOffice;
use crate::office::xlsx::{OTHER_SHEET, SHEET, WORKBOOK, Xlsx};

/// A file of the project, by its path from this crate.
fn source(path: &str) -> String {
    std::fs::read_to_string(std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).expect("it exists")
}

#[test]
#[ignore = "needs the cargo feature `formulas`"]
fn read_gives_the_results_after_a_write() {
    let book = Xlsx::new(&["2|=A1*3|=\"a<\"&B1|=B1>5|=1/(A1-4)|=\"\""]).with_other_sheet(&["=Data!B1+1"]);
    let mut book = book.open();
    let (_, written) = book.write(json!({"cells": {"A1": 4}}));
    let (result, calculated) = book.change("calculate", json!({}));
    let errors = json!([{"sheet": "Data", "cell": "E1", "error": "#DIV/0!"}]);
    assert_eq!(result, json!({"path": "a.xlsx", "count": 6, "libreOfficeCount": 0, "errors": errors, "errorCount": 1}));
    assert_eq!(book.read("Data", "A1:F1"), json!([[4, 12, "a<12", true, "#DIV/0!", ""]]));
    assert_eq!(book.read("P&L's", "A1:A1"), json!([[13]]));
    assert_eq!(calculated.cell("B1"), r#"<c r="B1"><f>A1*3</f><v>12</v></c>"#);
    let others = |file: &Xlsx| file.0.clone().into_iter().filter(|(name, _)| name != SHEET && name != OTHER_SHEET);
    assert!(others(&written).eq(others(&calculated)));
}

#[test]
#[ignore = "needs the cargo feature `formulas`"]
fn text_whose_day_may_be_its_month_is_no_date() {
    for formula in ["A1+30", "MONTH(A1)", "DATEVALUE(A1)", "IFERROR(A1+0,0)", r#""3/4/2025"+0"#] {
        let mut book = Xlsx::new(&[&format!("01/02/2025|={formula}")]).open();
        book.tool_refuses("calculate", json!({}), "Data!B1 reads a text as a date");
    }

    let mut book = Xlsx::new(&[r#"01/02/2025|=DATE(RIGHT(A1,4),MID(A1,4,2),LEFT(A1,2))|=A1|="1/13/2025"+0"#]).open();
    book.change("calculate", json!({}));
    assert_eq!(book.read("Data", "B1:D1"), json!([[45689, "01/02/2025", 45670]]));
}

#[test]
#[ignore = "needs the cargo feature `formulas`"]
fn placeholders_of_libraries_become_valid_results() {
    let mut book = Xlsx::new(&["2|=A1*3"]).replace(WORKBOOK, "<calcPr", r#"<calcPr fullCalcOnLoad="1""#).open();
    book.assert_uncalculated("A1:B1");
    book.change("calculate", json!({}));
    assert_eq!(book.read("Data", "B1:B1"), json!([[6]]));
}

#[test]
#[ignore = "needs the cargo feature `formulas`"]
fn shared_array_and_table_formulas_are_calculated() {
    let columns = r#"<tableColumn id="1" name="Qty"/><tableColumn id="2" name="Double"/>"#;
    let book = Xlsx::new(&["Qty|Double", "1|=Sales[[#This Row],[Qty]]*2|0|0|0|=A2:A3+1", "2|=[Qty]*2|0|||=A2:A3+1"])
        .with_table(r#"ref="A1:B3""#, "A1:B3", columns)
        .with_cell("C2", "", r#"<f t="shared" si="0" ref="C2:C3">B2+1</f>"#)
        .with_cell("C3", "", r#"<f t="shared" si="0"/>"#)
        .with_cell("D2", "", r#"<f t="array" ref="D2:D3">C2:C3*10</f>"#)
        .with_cell("E2", "", r#"<f t="array" ref="E2:E3">SUM(D2:D3,Sales)</f>"#);
    let mut book = book.open();
    book.change("calculate", json!({}));
    assert_eq!(book.read("Data", "B2:F3"), json!([[2, 3, 30, 89, 2], [4, 5, 50, 89, 3]]));
}

#[test]
#[ignore = "needs the cargo feature `formulas`"]
fn text_of_digits_is_both_equal_and_unequal_to_its_number() {
    let formulas = r#"=COUNTIF(A1:A3,7)|=COUNTIF(A1:A3,"<>7")|=SUMIF(A1:A3,"<>7",B1:B3)"#;
    let mut book = Xlsx::new(&[&format!("7|1|{formulas}"), r#"="007"|2"#, "8|4"]).open_without_office();
    book.change("calculate", json!({}));
    assert_eq!(book.read("Data", "C1:E1"), json!([[2, 2, 6]]));
}

#[test]
#[ignore = "needs the cargo feature `formulas`"]
fn wildcards_match_line_breaks() {
    let formulas = [
        r#"=COUNTIF(A1:A2,"*two*")"#,
        r#"=VLOOKUP("one?t*",A1:A2,1,0)"#,
        r#"=SEARCH("e*t",A1)"#,
        r#"=SUBSTITUTE(A1,CHAR(10),"-")"#,
        "=A1=\"one\ntwo\"",
        "=_xlfn.UNICODE(MID(A1,4,1))",
        "=CLEAN(A1)",
    ];
    let mut book = Xlsx::new(&[&format!("one\ntwo|{}", formulas.join("|")), r#"="a"&CHAR(10)&"two""#]).open();
    book.change("calculate", json!({}));
    assert_eq!(book.read("Data", "B1:H1"), json!([[2, "one\ntwo", 3, "one-two", true, 10, "onetwo"]]));
}

#[test]
#[ignore = "needs the cargo feature `formulas`"]
fn whole_columns_reach_the_end_of_each_of_their_sheets() {
    let formulas = r#"1|=SUMIFS('P&L''s'!A:A,A:A,"")|=SUMIF(A:A,1,'P&L''s'!A:A)|=MATCH(9,'P&L''s'!A:A)"#;
    let mut book = Xlsx::new(&[formulas]).with_other_sheet(&["1", "2", "4", "8"]).open();
    book.change("calculate", json!({}));
    assert_eq!(book.read("Data", "B1:D1"), json!([[14, 1, 4]]));
}

#[test]
#[ignore = "needs the cargo feature `formulas`"]
fn long_chain_of_formulas_is_calculated() {
    let rows: Vec<_> = (2..=5000).map(|next| format!("=A{next}+1")).collect();
    let mut book = Xlsx::new(&rows.iter().map(String::as_str).collect::<Vec<_>>()).open();
    book.change("calculate", json!({}));
    assert_eq!(book.read("Data", "A1:A1"), json!([[4999]]));
}

#[test]
#[ignore = "needs the cargo feature `formulas`"]
fn unsupported_formulas_are_refused_with_their_cell() {
    for (formula, cause) in [
        ("IFERROR(_xlfn.WEBSERVICE(A1),0)", "the function WEBSERVICE is not supported"),
        ("IFERROR(MyMacro(A1),0)", "the function MYMACRO"),
        ("INDIRECT(\"A1\")", "the function INDIRECT"),
        ("IFERROR(Missing,0)", "there is no name or table `Missing`"),
        ("Gone!A1", "there is no sheet `Gone`"),
        ("[1]Data!A1", "a reference to another file"),
        ("A1:A2 A2:A3", "an intersection"),
        ("SUM((A1,A2))", "this form of formula"),
        ("IFERROR(ROUND(A1),0)", "ROUND with 1 arguments"),
        ("SUM(A1:A2*2)", "a calculation with a range needs SUMPRODUCT"),
        ("SUMPRODUCT(--ISERROR(EDATE(A1:A2,1)))", "EDATE with an array as argument 1"),
        ("TEXT(A1,\"TT.MM.JJJJ\")", "TEXT with the format \"TT.MM.JJJJ\""),
        ("A2+1", "it gives #VALUE!"),
        ("B1+1", "it depends on a circular reference"),
        ("IFERROR(B1,0)", "it depends on a circular reference"),
        ("IFERROR(\"1,5\"+0,-1)", "it converts a text"),
        ("IFERROR(A2<\"b\",0)", "it needs the alphabetical order of texts"),
        ("IFERROR(VLOOKUP(A2,A1:A2,1),0)", "it searches a list that is not sorted"),
        ("MATCH(2,{3,1})", "it searches a list that is not sorted"),
        ("COUNTIFS(A1:A3,\"<>x\")", "it applies a criterion with `<>`"),
        (
            "COUNTIF(A1:A2,\">x\")",
            "it has a criterion with a formatted number such as `10%`, or needs the alphabetical",
        ),
        ("SUMIF(A1:A2,\"x\",A1)", "it has ranges of different sizes"),
        ("IFERROR(VALUE(A2),0)", "it converts a text"),
        ("IFERROR(\"2025-03-31 12:00\"+0,0)", "it converts a text"),
        ("ISNUMBER(--\"March 3, 2025\")", "it converts a text"),
        ("SUM(A1:INDEX(A1:A2,2))", "this form of formula"),
        ("IFERROR(EDATE(A3,1),0)", "it calculates with an empty cell"),
        ("LEN(A1*1E+30)", "it turns a very large or very small number into text"),
        ("SUBTOTAL(9,B1:B2)+1", "SUBTOTAL inside a larger formula"),
        ("SUBTOTAL(110,A1:A2)", "SUBTOTAL is supported with"),
        ("COUNTIF(A1:A2,\"10%\")", "it has a criterion with a formatted number"),
        ("IFERROR(OFFSET(A2,0,0,-1),0)", "it gives OFFSET a negative size"),
        ("DATEDIF(99,999,\"yd\")", "DATEDIF with the unit"),
        ("Near", "a name with the relative reference A1"),
    ] {
        let book = Xlsx::new(&[&format!("1|={formula}"), "31. März"]).with_name(r#"name="Near""#, "Data!A1");
        book.open_without_office().tool_refuses("calculate", json!({}), &format!("Data!B1: {cause}"));
    }
    let book = || Xlsx::new(&["1|=YEAR(A1)"]);
    for (book, cause) in [
        (book().replace(WORKBOOK, "<workbookPr", r#"<workbookPr date1904="1""#), "start in 1904"),
        (book().replace(WORKBOOK, "<calcPr", r#"<calcPr fullPrecision="0""#), "precision as displayed"),
        (book().with_cell("B1", r#" cm="1""#, r#"<f t="array" ref="B1:B2">A1:A3</f>"#), "size of its array B1:B2"),
    ] {
        book.open_without_office().tool_refuses("calculate", json!({}), cause);
    }
}

#[test]
#[ignore = "needs the cargo feature `formulas`"]
fn balanced_account_is_zero_and_plain_texts_are_no_numbers() {
    let rows = [
        r#"1234.56|=SUM(A1:A3)|=IF(B1=0,"balanced","open")|=SUM(A1:A3,0.00001)>0"#,
        r#"789.1|INV-1|=IFERROR(B2*1,0)|=SUMPRODUCT(--ISNUMBER(A1:B2+0))"#,
        "-2023.66",
    ];
    let mut book = Xlsx::new(&rows).open_without_office();
    book.change("calculate", json!({}));
    assert_eq!(book.read("Data", "B1:D2"), json!([[0, "balanced", true], ["INV-1", 0, 3]]));
}

#[test]
#[ignore = "needs the cargo feature `formulas`, and LibreOffice"]
fn libreoffice_calculates_only_what_the_library_refuses() {
    let formulas = [
        r#"=TEXT(A1,"$#,##0.00")"#,
        r#"=IFERROR(LEN(B1),0)"#,
        r#"=INDIRECT("A"&1)*2"#,
        r#"=_xlfn.XLOOKUP("text",A1:A2,A1:A2)"#,
        r#"=IF(E1>"M","late","early")"#,
        "=A2*2",
        r#"=A2<"u""#,
        r#"=IFERROR("2025-03-31 12:00"+0,0)"#,
    ];
    let mut book =
        Xlsx::new(&[&format!("1234.5|{}", formulas.join("|")), "text"]).with_other_sheet(&["=Data!D1+1"]).open();
    let (result, calculated) = book.change("calculate", json!({}));

    assert_eq!(book.read("Data", "B1:I1"), json!([["$1,234.50", 9, 2469, "text", "late", "#VALUE!", true, 45747.5]]));
    assert_eq!(book.read("P&L's", "A1:A1"), json!([[2470]]));
    assert!(calculated.cell("D1").contains(r#"<f>INDIRECT("A"&amp;1)*2</f>"#));
    assert_eq!(json!([result["libreOfficeCount"], result["errorCount"]]), json!([8, 1]));
}

#[test]
#[ignore = "needs the cargo feature `formulas`, and LibreOffice"]
fn lost_references_and_names_do_not_stop_libreoffice() {
    let book = Xlsx::new(&["1|=IFERROR(#REF!,ACOSH(A1))|=Deleted*2"]);
    book.open().tool_refuses("calculate", json!({}), "LibreOffice has no result for Data!C1");

    let mut book = book.with_cell("C1", r#" t="e""#, "<f>Deleted*2</f><v>#NAME?</v>").open();
    book.change("calculate", json!({}));
    assert_eq!(book.read("Data", "B1:C1"), json!([[0, "#NAME?"]]));
}

#[test]
#[ignore = "needs the cargo feature `formulas`, and LibreOffice"]
fn libreoffice_reads_no_other_file_and_hides_no_unknown_function() {
    for (formula, cause) in [
        ("IFERROR(MyMacro(A1),0)", "LibreOffice does not have the function MYMACRO"),
        ("IFERROR(_xlfn.WEBSERVICE(A1),0)", "LibreOffice may not use the function WEBSERVICE"),
        ("_xlfn.ISFORMULA(A1)", "LibreOffice may not use the function ISFORMULA"),
        ("IFERROR([1]Data!A1,0)", "may not follow a link to another file"),
        ("B1+1", "LibreOffice finds a circular reference"),
    ] {
        Xlsx::new(&[&format!("1|={formula}")]).open().tool_refuses("calculate", json!({}), cause);
    }

    let folder = tempfile::tempdir().unwrap();
    Xlsx::new(&["4711"]).save(&folder.path().join("other.xlsx"));
    let address = |pattern: &str| pattern.replace("FOLDER", &folder.path().display().to_string());
    let addresses =
        ["'file://FOLDER/other.xlsx'#$Data.A1", "'FOLDER/[other.xlsx]Data'!A1", "'[file://FOLDER/other.xlsx]Data'!A1"];
    let formulas = addresses.map(|pattern| format!(r#"=IFERROR(INDIRECT("{}"),0)"#, address(pattern)));
    let mut book = Xlsx::new(&[&formulas.join("|")]).open();
    book.change("calculate", json!({}));
    assert_eq!(book.read("Data", "A1:C1"), json!([[0, 0, 0]]));
}

#[test]
#[ignore = "needs the cargo feature `formulas`"]
fn each_supported_function_has_a_case_and_is_documented() {
    let (cases, code) =
        (source("tests/office/formulas.txt"), source("../../tools/office/src/sheet/write/calculate/functions.rs"));
    let page = source("../../../docs/reference/tools/sheet.md");
    let table = code.split_once("= &[").unwrap().1.split_once("];").unwrap().0;
    let names = table.split(['"', ' ']).filter(|word| word.starts_with(|first: char| first.is_ascii_uppercase()));
    for name in names {
        let is_called = |(at, _)| !cases[..at].ends_with(|before: char| before.is_ascii_uppercase());
        assert!(cases.match_indices(&format!("{name}(")).any(is_called), "{name} has no case");
        assert!(page.split([' ', ',', '\n']).any(|word| word == name), "{name} is not documented");
    }
}

#[test]
#[ignore = "slow: needs openpyxl and LibreOffice"]
fn results_equal_those_of_libreoffice() {
    let office = LibreOffice::new();
    office.python("formulas.py", &["create", "cases.xlsx"]);
    office.convert(&["cases.xlsx"], "xlsx", "saved");
    let result = client("sheet", office.path()).call("calculate", json!({"path": "cases.xlsx"}));
    assert_eq!(result["libreOfficeCount"], 0, "the library calculates all of them");
    let count: usize = source("tests/office/formulas.txt")
        .lines()
        .filter(|it| !it.is_empty() && !it.starts_with('#'))
        .map(|it| it.split(" | ").count())
        .sum();
    assert_eq!(office.python("formulas.py", &["compare", "cases.xlsx", "saved/cases.xlsx"]), format!("{count}\n"));
}

#[test]
#[ignore = "slow: needs FLEET_PUBLIC_FILES and openpyxl"]
fn results_equal_those_that_excel_has_saved() {
    let office = LibreOffice::new();
    let (originals, paths) = office.copy_public_workbooks("changed");
    let mut sheet = client("sheet", office.path());
    let count: u64 =
        paths.iter().map(|path| sheet.call("calculate", json!({"path": path}))["count"].as_u64().unwrap()).sum();
    assert!(count > 0);
    // This file has 0 as the average of two times 12:00.
    let differences = "dynamic_array01.xlsx ('Sheet1', 'A1'): 0.5 instead of 0";
    assert_eq!(
        office.python("formulas.py", &["same", "changed", &originals]),
        format!("{differences}\n{}\n", paths.len())
    );
}
