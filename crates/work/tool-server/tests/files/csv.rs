//! `readCsv` and `writeCsv`.

use std::fs;

use serde_json::json;

use super::{Folder, utf16};

#[test]
fn all_ways_to_save_a_table_give_the_same_rows() {
    let folder = Folder::new();
    let files: [Vec<u8>; 9] = [
        "name; sum\nJürgen; \"1,5\"\n".into(),
        "name,sum\nJürgen,\"1,5\"\n".into(),
        "\u{feff}name;sum\r\nJürgen;1,5\r\n".into(),
        "name;sum\rJürgen;1,5".into(),
        "sep=:\r\nname:sum\r\nJürgen:1,5\r\n".into(),
        "\n;;\n name ;sum;\n\nJürgen;1,5;\n;;\n".into(),
        "\"name\"|\"sum\"\n\"Jürgen\"|\"1,5\"".into(),
        utf16("\u{feff}name\tsum\r\nJürgen\t1,5\r\n", u16::to_le_bytes),
        utf16("\u{feff}name\tsum\nJürgen\t1,5\n", u16::to_be_bytes),
    ];
    for bytes in files {
        folder.put("a.csv", &bytes);
        let rows = &folder.call("readCsv", json!({"path": "~/a.csv"}))["rows"];
        assert_eq!(*rows, json!([{"name": "Jürgen", "sum": "1,5"}]), "{}", bytes.escape_ascii());
    }
}

#[test]
fn ambiguous_and_incomplete_tables_name_the_row() {
    let folder = Folder::new();
    let files = [
        ("a,b\r\n\r\n1,\"2\r\n3,4\r\n", "quote in row 3"),
        ("a,b,c\n1,2,3\n4,5", "middle of row 3"),
        ("a,b\n1,2\n3,4,5\n", "row 3 has 3 values"),
        ("1,Ada\n2,Bo\n", "set `header` to false"),
        ("a,b\n1,2\nTotal,9\n", "set `doubtfulRows`"),
        ("Sales;March\n\na;b\n1;2\n", "set `firstRow`"),
    ];
    for (text, cause) in files {
        folder.put("a.csv", text);
        folder.fails("readCsv", json!({"path": "~/a.csv"}), cause);
    }
    let read = folder.call("readCsv", json!({"path": "~/a.csv", "firstRow": 3}));
    assert_eq!(json!([read["rows"], read["rowNumbers"]]), json!([[{"a": "1", "b": "2"}], [4]]));
    folder.put("a.csv", "a,,a\n1,2,3\n");
    assert_eq!(folder.call("readCsv", json!({"path": "~/a.csv"}))["columns"], json!(["a", "column2", "a_2"]));
}

#[test]
fn large_tables_are_read_in_parts() {
    let folder = Folder::new();
    folder.put("a.csv", (0..2000).map(|number| format!("{number},{}\n", "x".repeat(10_000))).collect::<String>());
    folder.fails("readCsv", json!({"path": "~/a.csv", "header": false}), "`offset`");
    let read = folder.call("readCsv", json!({"path": "~/a.csv", "header": false, "offset": 1990, "limit": 3}));
    assert_eq!(json!([read["rows"][0][0], read["count"], read["total"]]), json!(["1990", 3, 2000]));
}

#[test]
fn written_formulas_are_defused_unless_wanted() {
    let folder = Folder::new();
    let rows = json!([{"a": "=1+1", "b": -5}, {"b": "+49 30 1", "a": "-A1", "c": "x,\"y\""}]);
    folder.call("writeCsv", json!({"path": "~/a.csv", "rows": rows}));
    assert_eq!(folder.text("a.csv"), "a,b,c\n'=1+1,-5,\n'-A1,+49 30 1,\"x,\"\"y\"\"\"\n");
    folder
        .call("writeCsv", json!({"path": "~/a.csv", "rows": rows, "columns": ["a"], "formulas": true, "excel": true}));
    assert_eq!(folder.text("a.csv"), "\u{feff}a\r\n=1+1\r\n-A1\r\n");
}

#[test]
fn appended_rows_follow_the_existing_file() {
    let folder = Folder::new();
    folder.put("a.csv", b"name;sum\r\nJ\xfcrgen;1");
    let rows = json!([{"sum": 2, "name": "Zoë"}]);
    folder.call("writeCsv", json!({"path": "~/a.csv", "append": true, "rows": rows, "encoding": "windows-1252"}));
    folder.fails("writeCsv", json!({"path": "~/a.csv", "append": true, "rows": [{"total": 2}]}), "no column `total`");
    assert_eq!(fs::read(folder.path("a.csv")).expect("bytes"), b"name;sum\r\nJ\xfcrgen;1\r\nZo\xeb;2\r\n");
}

#[test]
fn written_tables_can_be_continued_and_read() {
    let folder = Folder::new();
    let append = |rows| json!({"path": "~/a.csv", "append": true, "separator": ";", "rows": rows});
    for sum in ["1,5", "2,5"] {
        folder.call("writeCsv", append(json!([{"+/- EUR": sum}])));
    }
    folder.fails("writeCsv", append(json!([[1], [2, 3]])), "item 2 of `rows` has 2 values");
    let read = folder.call("readCsv", json!({"path": "~/a.csv", "header": false}));
    assert_eq!(read["rows"], json!([["+/- EUR"], ["1,5"], ["2,5"]]));
    let read = folder.call("readCsv", json!({"path": "~/a.csv", "keepApostrophes": true}));
    assert_eq!(read["columns"], json!(["'+/- EUR"]));
}

#[test]
fn uncertain_code_page_is_continued_only_with_ascii() {
    let folder = Folder::new();
    let rows = json!([{"id": "1", "city": "Şehir"}, {"id": "2", "city": "Iğdır"}]);
    folder.call("writeCsv", json!({"path": "~/a.csv", "rows": rows, "encoding": "windows-1254"}));
    for tool in ["read", "readCsv"] {
        folder.fails(tool, json!({"path": "~/a.csv"}), "line 2 is not UTF-8; set `encoding`");
    }
    folder.fails("append", json!({"path": "~/a.csv", "content": "3,Köln\n"}), "set `encoding`");
    folder.fails("writeCsv", json!({"path": "~/a.csv", "append": true, "rows": [[3, "Köln"]]}), "set `encoding`");
    folder.call("append", json!({"path": "~/a.csv", "content": "3,Van\n"}));
    folder.call("writeCsv", json!({"path": "~/a.csv", "append": true, "rows": [[4, "Kars"]]}));
    let read = folder.call("readCsv", json!({"path": "~/a.csv", "encoding": "cp1254", "firstRow": 3, "header": false}));
    assert_eq!(read["rows"], json!([["2", "Iğdır"], ["3", "Van"], ["4", "Kars"]]));
}

#[test]
fn appending_knows_comments_and_the_end_mark_of_dos() {
    let folder = Folder::new();
    let files = [
        ("a,b\r\n1,2\r\n\x1a", "a,b\r\n1,2\r\n3,4\r\n"),
        ("a,b\n1,2\x1a\x1a", "a,b\n1,2\n3,4\n"),
        ("# export\nb;a\n1;2\n", "# export\nb;a\n1;2\n4;3\n"),
    ];
    for (before, after) in files {
        folder.put("a.csv", before);
        folder.call("writeCsv", json!({"path": "~/a.csv", "append": true, "rows": [{"a": 3, "b": 4}]}));
        assert_eq!(folder.text("a.csv"), after);
    }
}

#[test]
fn appending_follows_the_table_and_stops_at_its_total() {
    let folder = Folder::new();
    let append = json!({"path": "~/a.csv", "append": true, "rows": [{"item": "c", "sum": 1.125}]});
    folder.put("a.csv", "Report\n\nSUM;Item\n10,50;a\n");
    folder.call("writeCsv", append.clone());
    assert_eq!(folder.text("a.csv"), "Report\n\nSUM;Item\n10,50;a\n1,125;c\n");

    folder.put("a.csv", "item;sum;net\na;0;10,50\n");
    folder.call("writeCsv", append.clone());
    assert_eq!(folder.text("a.csv"), "item;sum;net\na;0;10,50\nc;1,125;\n");

    folder.put("a.csv", "item,sum\na,1\nb,2\nTotal,3\n");
    folder.fails("writeCsv", append, "ends with a total in row 4");
}

#[test]
fn rows_that_are_no_records_are_returned_beside_them() {
    let folder = Folder::new();
    folder.put("a.csv", "Sales\n\nitem,sum\nA,1\nB,2\nTotal,3\nC\n");
    let read = folder.call("readCsv", json!({"path": "~/a.csv", "doubtfulRows": "skip"}));
    assert_eq!(read["rows"], json!([{"item": "A", "sum": "1"}, {"item": "B", "sum": "2"}]));
    let expected = json!([
        {"row": 1, "kind": "title", "cells": ["Sales"]},
        {"row": 6, "kind": "total", "cells": ["Total", "3"]},
        {"row": 7, "kind": "doubtful", "cells": ["C"]},
    ]);
    assert_eq!(read["setAside"], expected);
    assert_eq!(read.get("warnings"), None);
}

#[test]
fn columns_give_numbers_and_dates() {
    let folder = Folder::new();
    folder.put("a.csv", "Day;Sum;Zip\n04/03/2025;1.234;01067\n");
    let columns = json!([{"name": "day", "type": "date"}, {"name": "sum", "type": "number"}, "zip"]);
    let mut arguments = json!({"path": "~/a.csv", "columns": columns});
    folder.fails("readCsv", arguments.clone(), "set `dateOrder`");
    arguments["dateOrder"] = "dmy".into();
    folder.fails("readCsv", arguments.clone(), "set `decimal`");
    arguments["decimal"] = ",".into();
    assert_eq!(folder.call("readCsv", arguments)["rows"], json!([{"day": "2025-03-04", "sum": 1234, "zip": "01067"}]));

    let misspelled = json!({"path": "~/a.csv", "columns": [{"name": "sum", "type": "money"}]});
    folder.fails("readCsv", misspelled, "text, number or date");
}

#[test]
fn column_that_no_row_has_is_not_written() {
    let folder = Folder::new();
    let arguments = json!({"path": "~/a.csv", "columns": ["id", "ammount"], "rows": [{"id": 3, "amount": 5}]});
    folder.fails("writeCsv", arguments, "no row has the column `ammount`");
    assert!(!folder.path("a.csv").exists());

    folder.call("writeCsv", json!({"path": "~/a.csv", "columns": ["id", "sum"], "rows": []}));
    assert_eq!(folder.text("a.csv"), "id,sum\n");
}

#[test]
fn negative_amounts_are_written_unchanged() {
    let folder = Folder::new();
    let rows = json!([["-1.234,50 €", "-$5.00", "-5 EUR", "-5+A1 EUR"]]);
    folder.call("writeCsv", json!({"path": "~/a.csv", "rows": rows, "separator": ";"}));
    assert_eq!(folder.text("a.csv"), "-1.234,50 €;-$5.00;-5 EUR;'-5+A1 EUR\n");
}

#[test]
fn quoted_empty_value_of_a_single_column_is_a_record() {
    let folder = Folder::new();
    folder.put("a.csv", "\"\"\ncode\nA\n\"\"\n\nB\n");
    let read = folder.call("readCsv", json!({"path": "~/a.csv"}));
    assert_eq!(read["rows"], json!([{"code": "A"}, {"code": ""}, {"code": "B"}]));
}

#[test]
fn parallel_appends_lose_no_row() {
    let folder = &Folder::new();
    // As a killed job leaves it.
    folder.put(".fleet-lock", "");
    std::thread::scope(|threads| {
        for id in 0..20 {
            threads.spawn(move || {
                folder.call("writeCsv", json!({"path": "~/a.csv", "append": true, "rows": [{"id": id}]}))
            });
        }
    });
    assert_eq!(folder.call("readCsv", json!({"path": "~/a.csv"}))["count"], 20);
    assert!(!folder.path(".fleet-lock").exists());
}
