//! `tables` and `words` with files from other programs. The judges are the rows that went in, and `pdftotext -bbox`.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::{INVALID, print_page, public_folder, python, run};
use crate::client::installed;
use crate::office::libreoffice::LibreOffice;
use crate::office::{client, each};

/// A table for several pages, with empty and wrapped cells.
fn rows() -> Vec<[String; 4]> {
    let items = ["Office chair", "Café table with a top of oak and four legs of brushed steel", "Delivery"];
    let row = |index: usize| {
        let (note, amount) = (["", "in stock"][index % 2], format!("{}.50", 7 + 131 * index));
        let count = if index % 5 == 3 { String::new() } else { (1 + index).to_string() };
        [items[index % 3].to_owned(), note.to_owned(), count, amount]
    };
    [["Description", "Note", "Quantity", "Amount"].map(String::from)].into_iter().chain((0..60).map(row)).collect()
}

fn assert_table(folder: &Path, path: &str) {
    let result = client("pdf", folder).call("tables", json!({"path": path, "header": false}));
    let table = &result["tables"][0];
    assert_eq!(json!([result["count"], table["rows"]]), json!([1, rows()]), "{path}");
    assert!(table["pages"].as_array().expect("a list").len() > 1, "{path}");
}

#[test]
#[ignore = "needs reportlab and fpdf2"]
fn tables_keep_empty_and_wrapped_cells_over_pages() {
    let folder = TempDir::new().unwrap();
    fs::write(folder.path().join("rows.json"), json!(rows()).to_string()).unwrap();
    python(folder.path(), include_str!("tables.py"));
    for path in ["grid.pdf", "columns.pdf", "lines.pdf", "top.pdf", "middle.pdf", "fpdf.pdf"] {
        assert_table(folder.path(), path);
    }
    let mut pdf = client("pdf", folder.path());
    let result = pdf.call("tables", json!({"path": "top.pdf", "columns": ["amount"]}));
    let first = json!({"Description": "Office chair", "Note": "", "Quantity": "1", "amount": "7.50"});
    assert_eq!(result["tables"][0]["rows"][0], first);
    pdf.fails("tables", json!({"path": "top.pdf", "columns": ["Price"]}), INVALID, "`Description | Note |");

    let table = pdf.call("tables", json!({"path": "listing.pdf", "header": false}))["tables"][0].take();
    assert_eq!(
        table["rows"],
        json!([["Item", "Amount"], ["Chair with arms", "10.00"], ["Desk", "20.00"], ["Lamp", "5.00"]])
    );
    let result = pdf.call("tables", json!({"path": public_folder().join("multicolumn.pdf"), "header": false}));
    assert_eq!(
        result["tables"][0]["rows"][2],
        json!(["Belgium", "11.5", "30,689", "Brussels", "Dutch, French, German"])
    );
    pdf.fails(
        "tables",
        json!({"path": public_folder().join("multicolumn.pdf"), "pages": 1}),
        INVALID,
        "no table was found",
    );
}

#[test]
#[ignore = "slow: needs LibreOffice and Chromium"]
fn tables_from_libreoffice_and_chromium_are_read() {
    let (office, rows) = (LibreOffice::new(), rows());
    let row = |[item, note, count, amount]: &[String; 4]| {
        format!(
            "<tr><td width=220>{item}</td><td>{note}</td><td align=right>{count}</td><td align=right>{amount}</td></tr>"
        )
    };
    let (head, body) = (row(&rows[0]), rows[1..].iter().map(row).collect::<String>());
    let mut names = Vec::new();
    for border in [0, 1] {
        let html = format!(
            "<!doctype html><meta charset=utf-8><style>tr {{break-inside: avoid}}</style><h1>Invoice</h1>
             <table width=560 border={border} cellpadding=4><thead>{head}</thead>{body}</table>"
        );
        let name = format!("{border}.html");
        fs::write(office.path().join(&name), html).unwrap();
        print_page(&office.path().join(&name));
        names.push(name);
    }
    office.convert(&[&names[0], &names[1]], "pdf:writer_pdf_Export", "writer");
    for path in ["0.pdf", "1.pdf", "writer/0.pdf", "writer/1.pdf"] {
        assert_table(office.path(), path);
    }
}

#[test]
#[ignore = "needs reportlab"]
fn an_address_is_not_part_of_the_table_below_it() {
    let folder = TempDir::new().unwrap();
    python(folder.path(), include_str!("letter.py"));
    let result = client("pdf", folder.path()).call("tables", json!({"path": "letter.pdf"}));
    let items = &result["tables"][0];
    assert_eq!(items["columns"], json!(["Pos", "Description", "Qty", "Unit price", "Amount"]));
    assert_eq!(each(&items["rows"], "Qty"), json!(["2", "1", "12", "1"]));
    assert_eq!(each(&items["setAside"], "kind"), json!(["total", "total", "total"]));
}

#[test]
#[ignore = "needs reportlab"]
fn table_continues_at_a_row_that_fits() {
    let folder = TempDir::new().unwrap();
    python(folder.path(), include_str!("doubts.py"));
    let mut pdf = client("pdf", folder.path());
    let cases: [(&str, &[&str]); 8] = [
        ("boxed", &["Chair", "Desk"]),
        ("groups", &["Chair", "Desk", "Lamp", "Sofa"]),
        ("gap", &["Chair", "Desk", "Lamp"]),
        ("heading", &["Chair", "Desk", "Lamp", "Sofa"]),
        ("section", &["Chair", "Desk", "Lamp", "Sofa"]),
        ("details", &["Chair Oak", "Desk Pine"]),
        ("other", &["Chair", "Desk"]),
        ("total", &["Chair", "Desk"]),
    ];
    for (name, items) in cases {
        let result = pdf.call("tables", json!({"path": format!("{name}.pdf"), "columns": ["Item"]}));
        assert_eq!(json!([result["count"], each(&result["tables"][0]["rows"], "Item")]), json!([1, items]), "{name}");
    }
}

#[test]
#[ignore = "needs reportlab"]
fn doubtful_tables_fail_and_name_an_argument() {
    let folder = TempDir::new().unwrap();
    python(folder.path(), include_str!("doubts.py"));
    let mut pdf = client("pdf", folder.path());
    for (name, reason) in [
        (
            "last",
            "may continue with `Lamp 30.00` on page 2, which does not fit its columns; limit it with `area` or `pages`",
        ),
        ("mark", "`10.00 7` in one cell; read its columns separately with `area`"),
        ("ruled-mark", "`10.00 7` in one cell"),
        ("overflow", "across the line between two columns"),
        ("untitled", "has no row with titles; set `header: false`"),
        ("list", "no table was found; name its `columns`"),
        ("wrong-total", "`doubtfulRows`"),
        ("subtotal", "`doubtfulRows`"),
    ] {
        pdf.fails("tables", json!({"path": format!("{name}.pdf")}), INVALID, reason);
    }

    let mut rows = |arguments: Value| pdf.call("tables", arguments)["tables"][0]["rows"].as_array().map(Vec::len);
    assert_eq!(rows(json!({"path": "last.pdf", "pages": 1})), Some(2));
    assert_eq!(rows(json!({"path": "untitled.pdf", "header": false})), Some(4));
    assert_eq!(rows(json!({"path": "wrong-total.pdf", "doubtfulRows": "skip"})), Some(2));
}

#[test]
#[ignore = "needs reportlab"]
fn merged_cells_are_repeated_and_title_rows_joined() {
    let folder = TempDir::new().unwrap();
    python(folder.path(), include_str!("merged.py"));
    let mut pdf = client("pdf", folder.path());
    let mut table = |name: &str| pdf.call("tables", json!({"path": format!("{name}.pdf")}))["tables"][0].take();
    for name in ["grid", "grouped", "plain"] {
        let table = table(name);
        assert_eq!(
            table["columns"],
            json!(["Region", "2024 Units", "2024 Amount", "2025 Units", "2025 Amount"]),
            "{name}"
        );
        assert_eq!(each(&table["rows"], "2025 Amount"), json!(["20.00", "45.00", "61.00"]), "{name}");
    }
    assert_eq!(each(&table("tall")["rows"], "Customer"), json!(["North", "North", "South"]));
}

#[test]
#[ignore = "needs reportlab"]
fn gaps_divide_what_drawn_lines_do_not() {
    let folder = TempDir::new().unwrap();
    python(folder.path(), include_str!("gaps.py"));
    let mut pdf = client("pdf", folder.path());
    for (name, count) in
        [("missing-line", 4), ("only-titles", 4), ("groups", 4), ("narrow", 4), ("one-item", 1), ("caption", 4)]
    {
        let result = pdf.call("tables", json!({"path": format!("{name}.pdf"), "columns": ["Name"]}));
        let table = &result["tables"][0];
        let rate = if name == "groups" { "fair" } else { "4.55 EUR" };
        let first = json!({"Name": "Ada Hill", "Team": "Sales", "Rate": rate, "State": "open"});
        let found = json!([table["rows"][0], table["rows"].as_array().map(Vec::len)]);
        assert_eq!(found, json!([first, count]), "{name}");
        assert_eq!(table["notes"][0].as_str().is_some_and(|note| note.starts_with("Table 1:")), name == "caption");
    }

    let mut table = |name: &str| pdf.call("tables", json!({"path": format!("{name}.pdf")}))["tables"][0].take();
    assert_eq!(
        table("long-title")["columns"],
        json!(["Name", "Name of the team", "Hourly rate", "Latest known state"])
    );
    assert_eq!(table("years")["columns"][1], "Staff 2024 (000)");
    assert_eq!(each(&table("open-labels")["rows"], "Name"), json!(["Ada Hill", "Ben Roe", "Cy Fox", "Di Kay"]));

    assert_eq!(each(&table("footnote")["rows"], "Name"), json!(["A", "B", "C"]));
    assert_eq!(table("units")["columns"], json!(["Name", "Team in kg", "Rate per hour", "State in all"]));
    pdf.fails("tables", json!({"path": "no-titles.pdf"}), INVALID, "`header: false`");
}

#[test]
#[ignore = "needs the public files"]
fn an_area_that_cannot_hold_words_is_refused() {
    let folder = TempDir::new().unwrap();
    let mut pdf = client("pdf", folder.path());
    for (top, width, reason) in [(0.0, -50.0, "above 1"), (0.1, 0.5, "above 1"), (1500.0, 200.0, "outside page 1")] {
        let area = json!({"left": 0, "top": top, "width": width, "height": 100});
        pdf.fails("text", json!({"path": public_folder().join("pdfkit.pdf"), "area": area}), INVALID, reason);
    }
}

/// The judge's words, each with its left, top, right and bottom.
fn judged_words(path: &Path) -> Vec<(String, [f64; 4])> {
    let html = run(Command::new(installed("pdftotext")).args(["-bbox", "-cropbox", "-l", "1"]).arg(path).arg("-"));
    let word = |line: &str| {
        let parts: Vec<_> = line.split(['"', '>', '<']).collect();
        (parts[10].to_owned(), [2, 4, 6, 8].map(|index| parts[index].parse().expect("a number")))
    };
    html.lines().filter(|line| line.contains("<word ")).map(word).collect()
}

#[test]
#[ignore = "needs pdftotext, qpdf and the public files"]
fn words_are_where_pdftotext_finds_them() {
    let folder = TempDir::new().unwrap();
    let mut pdf = client("pdf", folder.path());
    let files = ["002-trivial-libre-office-writer.pdf", "pdfkit.pdf", "minimal-document.pdf", "pdflatex-outline.pdf"];
    for (name, rotation) in files.into_iter().zip([0, 90, 180, 270]) {
        let path = folder.path().join(name);
        run(Command::new(installed("qpdf"))
            .arg(format!("--rotate=+{rotation}"))
            .arg(public_folder().join(name))
            .arg(&path));
        let (result, judged) = (pdf.call("words", json!({"path": name, "pages": 1})), judged_words(&path));
        let words = result["words"].as_array().unwrap();
        assert_eq!(words.len(), judged.len(), "{name}");
        for (text, edges) in &judged {
            let is_there = |word: &Value| {
                let [left, top, width, height] =
                    ["left", "top", "width", "height"].map(|key| word[key].as_f64().unwrap());
                let limit = 0.3 * (edges[2] - edges[0]).min(edges[3] - edges[1]).max(10.0);
                [left, top, left + width, top + height].iter().zip(edges).all(|(a, b)| (a - b).abs() < limit)
            };
            assert!(words.iter().any(|word| word["text"] == *text && is_there(word)), "{name}: {text} {edges:?}");
        }
        // The area has only the middle of the word.
        let (text, [left, top, right, bottom]) = &judged[1];
        let area =
            json!({"left": left.midpoint(*right) - 3.0, "top": top.midpoint(*bottom) - 3.0, "width": 6, "height": 6});
        assert_eq!(pdf.call("text", json!({"path": name, "pages": 1, "area": area}))["text"], *text);
    }
}
