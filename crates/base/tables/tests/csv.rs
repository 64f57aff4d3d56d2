//! Separators, quotes, padding and line ends.

use fleet_tables::{Doubtful, Options, read};
use serde_json::json;

use super::{detected, refusal, rows, without_header};

#[test]
fn every_dialect_gives_the_same_rows() {
    let files = [
        "id,name\r1,\"Ada, B\"\r",
        "id|name\n1|Ada, B\n",
        "id^name\n1^Ada, B\n",
        "sep=;\rid;name\r1;Ada, B\r",
        "\"sep=,\"\r\nid,name\r\n1,\"Ada, B\"",
        "id, name\n1, \"Ada, B\"\n",
        "id | name\n 1 | Ada, B \n",
        "id,name,\n1,\"Ada, B\",\n",
        "id;name\n1;Ada, B;\n;\n;\n",
        "id;name\r\r\n1;Ada, B\r\r\n\x1a",
        "\u{feff}\u{feff}id\tname\n1\tAda, B\n",
        "# a, b\n# c, d\n# e, f\nid;name\n1;Ada, B\n",
        "#export\n# by A, B, C\n\nid,name\n1,\"Ada, B\"\n",
    ];
    for text in files {
        for as_sheet in [false, true] {
            let options = Options { as_sheet, ..detected() };
            assert_eq!(rows(text, &options), json!([["id", "name"], ["1", "Ada, B"]]), "{text:?}");
        }
    }
}

#[test]
fn type_line_of_powershell_is_no_header() {
    let export = "#TYPE Selected.System.IO.FileInfo\r\n\"Name\"\r\n\"Ada\"\r\n";
    assert_eq!(rows(export, &detected()), json!([["Name"], ["Ada"]]));
    assert_eq!(rows("#TYPE No.\nA\n", &detected()), json!([["#TYPE No."], ["A"]]));
}

#[test]
fn separators_in_names_and_values_do_not_mislead() {
    let files = [
        ("Nr;\"Name, Vorname\"\n1;\"M, A\"\n", json!([["Nr", "Name, Vorname"], ["1", "M, A"]])),
        ("Name, first;Amount, net\nAda;1,5\n", json!([["Name, first", "Amount, net"], ["Ada", "1,5"]])),
        ("id|amount; net\nA|a;b\n", json!([["id", "amount; net"], ["A", "a;b"]])),
        ("id,amount; net\nA,a;b\n", json!([["id", "amount; net"], ["A", "a;b"]])),
        ("x,\"a;b\"\ny,\"c;d\"\n", json!([["x", "a;b"], ["y", "c;d"]])),
        ("[Order ID],\"Net\nsum\"\n5\" pipe,2\n", json!([["[Order ID]", "Net\nsum"], ["5\" pipe", "2"]])),
        ("<TICKER>,<DATE>\nA,1\n", json!([["<TICKER>", "<DATE>"], ["A", "1"]])),
        ("\"invoice\"\r\n\"A,1\"\r\n", json!([["invoice"], ["A,1"]])),
        ("# Order,Tags,Qty\n1,a;b,2\n", json!([["# Order", "Tags", "Qty"], ["1", "a;b", "2"]])),
        ("ID;PWXL\n1;2\n", json!([["ID", "PWXL"], ["1", "2"]])),
        ("~/a\n~/b\n", json!([["~/a"], ["~/b"]])),
        ("DOE^JOHN,a\nROE^JANE,2\n", json!([["DOE^JOHN", "a"], ["ROE^JANE", "2"]])),
        ("to\na;b\nc\nd~e\n", json!([["to"], ["a;b"], ["c"], ["d~e"]])),
    ];
    for (text, expected) in files {
        assert_eq!(rows(text, &detected()), expected, "{text:?}");
    }
}

#[test]
fn spaces_stay_unless_every_separator_has_them() {
    assert_eq!(rows("a,b\n 1 , 2 \n", &detected())[1], json!([" 1 ", " 2 "]));
    assert_eq!(rows("a, b\n1, 2\n3,4\n", &detected())[1], json!(["1", " 2"]));
    assert_eq!(rows("a, b, c\n1,\"2\", 3\n", &detected())[1], json!(["1", "2", "3"]));
    assert_eq!(rows("a, b\n1, \" 2\"\n", &detected())[1], json!(["1", " 2"]));
}

#[test]
fn rows_have_the_number_of_their_first_line() {
    let table = read(b"sep=;\r\n\r\na;b\r\n\"1\r\n\n\";2\r\n\r3;4", &detected()).unwrap();
    let numbers: Vec<_> = table.rows.iter().map(|row| row.number).collect();
    assert_eq!((table.header_row, numbers, table.separator), (Some(3), vec![4, 8], Some(';')));
}

#[test]
fn missing_quote_does_not_swallow_rows() {
    refusal("a,b\n1,\"x\n2,\"y\"\n3,z\n", &detected(), "quote in row 2 is not closed");
}

#[test]
fn rows_of_another_length_are_left_to_the_caller() {
    let text = "a,b\n1,2,3\n4\n5,6,\n";
    refusal(text, &detected(), "row 2 has 3 values");
    refusal(text, &Options { as_sheet: true, ..detected() }, "row 2 has 3 values");
    refusal("id,name,sum\n1,a,10\n2,20\n3,c,30\n", &detected(), "row 3 has 2 values");

    let kept = rows(text, &Options { doubtful: Doubtful::Keep, ..detected() });
    assert_eq!(kept, json!([["a", "b", "column3"], ["1", "2", "3"], ["4"], ["5", "6", ""]]));
    assert_eq!(rows(text, &Options { doubtful: Doubtful::Skip, ..detected() }), json!([["a", "b"], ["5", "6"]]));
}

#[test]
fn decimal_commas_do_not_outvote_uneven_rows() {
    refusal("id;sum;text\n1;1,50;a;b\n2;2,50;a;b;c\n3;3,50;a\n", &detected(), "row 2 has 4 values");
}

#[test]
fn tabs_at_the_ends_of_values_separate_nothing() {
    let text = "Export\nday,text,sum\n2025-03-04\t,\"a\t\",1\n2025-03-05\t,\"b\t\",2\n";
    assert_eq!(rows(text, &detected())[2], json!(["2025-03-05\t", "b\t", "2"]));
}

#[test]
fn failed_download_is_no_table() {
    refusal("", &detected(), "it is empty");
    refusal(r#"{"error":"token expired","code":401}"#, &detected(), "it is JSON");
    assert_eq!(rows("", &without_header()), json!([]));
}

#[test]
fn formula_that_protects_a_code_is_removed() {
    let text = "a,b,c\n=\"01067\",\"=\"\"007\"\"\",\"'=\"\"1\"\"\"\n";
    assert_eq!(rows(text, &detected())[1], json!(["01067", "007", "=\"1\""]));
}

#[test]
fn lines_beyond_the_size_of_a_sheet_are_kept() {
    let text = format!("a,b{}1,2\n", "\n".repeat(1_048_576));
    assert_eq!(rows(text, &Options { as_sheet: true, ..detected() }), json!([["a", "b"], ["1", "2"]]));
}

#[test]
fn other_formats_and_too_many_cells_are_refused() {
    refusal(b"%PDF-1.7\n%\xe2\xe3\xcf\xd3\n", &detected(), "a PDF file");
    refusal("<?xml version=\"1.0\"?>\n<Workbook><Table></Table></Workbook>", &detected(), "an XML file");
    refusal("ID;PWXL;N;E\r\nP;PGeneral\r\n", &detected(), "a SYLK file");
    refusal("ID;PCALCOOO32\nC;X1;Y1;K1\nE\n", &detected(), "a SYLK file");
    refusal(b"\x89PNG\r\n\x1a\n\0\0", &detected(), "not a text file");
    refusal(",".repeat(10), &Options { cells_max: Some(10), ..without_header() }, "more than 10 cells");
}

#[test]
fn list_without_header_is_not_split_at_rare_separators() {
    assert_eq!(rows("DOE^JOHN\nROE^JANE\n", &without_header()), json!([["DOE^JOHN"], ["ROE^JANE"]]));
}

#[test]
fn skipped_rows_still_show_the_separator() {
    let options = Options { first_row: Some(3), ..without_header() };
    assert_eq!(rows("Name,Tags,Qty\nAnn,x,1\nBob,a;b,2\n", &options), json!([["Bob", "a;b", "2"]]));
    assert_eq!(rows("Name;Qty\nAnn;1\nTotal, net\n", &options), json!([["Total, net"]]));
}

#[test]
fn quote_after_a_space_is_text_unless_it_encloses_a_value() {
    let text = "id, size\n1, 5\"\n2, \"\n3, \"\n4, \"Big\" Joe\n5, \"a\nb\"\n";
    let expected = json!([["id", "size"], ["1", "5\""], ["2", "\""], ["3", "\""], ["4", "\"Big\" Joe"], ["5", "a\nb"]]);
    assert_eq!(rows(text, &detected()), expected);
}

#[test]
fn only_the_apostrophes_of_the_writer_are_removed() {
    let text = "'=A1,''=A1,'+1-555-0100,'-5,'+49 30 1,'007,'s-Hertogenbosch,'--\n";
    let expected = json!([["=A1", "'=A1", "+1-555-0100", "'-5", "'+49 30 1", "'007", "'s-Hertogenbosch", "'--"]]);
    assert_eq!(rows(text, &without_header()), expected);
}

#[test]
fn messages_are_refused_on_request() {
    let options = Options { refuse_messages: true, ..detected() };
    for text in
        ["", "Error 403, access denied\n", "Sorry, no.\nPlease, log in.\n", r#"[{"error":"denied","code":403}]"#]
    {
        refusal(text, &options, "neither a workbook nor text with columns");
    }
    for text in ["a\tb\n", "a;b\n1;2\n", "[a],[b],[c]\n"] {
        assert_eq!(rows(text, &options), rows(text, &detected()));
    }
}
