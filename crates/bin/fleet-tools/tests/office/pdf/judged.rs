//! `text` with files from other programs. `pdftotext -layout` is the judge.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::Path;
use std::process::Command;

use serde::Serialize;
use serde_json::json;
use tempfile::TempDir;

use super::{INVALID, print_page, public_folder, python, run};
use crate::client::installed;
use crate::office::client;
use crate::office::libreoffice::LibreOffice;

#[derive(Serialize)]
struct Invoice {
    name: String,
    address: [&'static str; 3],
    /// Labels and their values, beside the address.
    facts: Vec<[String; 2]>,
    /// The table of items, with its heading and totals.
    rows: Vec<Vec<String>>,
}

fn invoices(numbers: Range<usize>) -> Vec<Invoice> {
    let items = ["Office chair", "Café table, 80 × 80", "Waffle iron (refitted)", "Größe XL", "Delivery & setup"];
    let money = |cents: usize| format!("{}.{:02}", cents / 100, cents % 100);
    let invoice = |number: usize| {
        let mut rows = vec![["Description", "Quantity", "Price", "Amount"].map(String::from).to_vec()];
        let mut net = 0;
        for row in 0..3 + number % 7 {
            let (count, cents) = (1 + (number + row) % 12, 199 + 3571 * (number + 3 * row));
            rows.push(vec![
                items[(number + row) % items.len()].into(),
                count.to_string(),
                money(cents),
                money(count * cents),
            ]);
            net += count * cents;
        }
        let totals = [("Subtotal", net), ("VAT 20 %", net / 5), ("Total due", net + net / 5)];
        rows.extend(totals.map(|(label, cents)| vec![label.into(), format!("{} €", money(cents))]));
        let facts = [
            ("Invoice no:", format!("R-{}", 4711 + number)),
            ("Customer no:", (90210 + 7 * number).to_string()),
            ("Date:", format!("2025-03-{:02}", 1 + number)),
            ("VAT ID", format!("DE{}", 811_907_980 + number)),
        ];
        let facts = facts.map(|(label, value)| [label.into(), value]).to_vec();
        Invoice {
            name: format!("invoice-{number}"), address: ["Zoë Müller", "12 Mill Road", "Sheffield"], facts, rows
        }
    };
    numbers.map(invoice).collect()
}

/// Writes the invoice as a web page, and returns the name of the file. `variant` chooses the style.
fn write_html(folder: &Path, invoice: &Invoice, variant: usize) -> String {
    let styles = [
        "font: 10pt sans-serif",
        "font: 11pt serif",
        "font: 9pt monospace",
        "font: italic 10pt serif",
        "font: bold 9pt sans-serif; letter-spacing: 0.5pt",
        "font: 8pt sans-serif",
    ];
    let fact = |(row, [label, value]): (usize, &[String; 2])| {
        let address = invoice.address.get(row).unwrap_or(&"");
        format!("<tr><td>{address}</td><td><b>{label}</b></td><td align=right>{value}</td></tr>")
    };
    let row = |cells: &Vec<String>| {
        let amounts: String = cells[1..].iter().map(|cell| format!("<td align=right>{cell}</td>")).collect();
        format!("<tr><td colspan={}>{}</td>{amounts}</tr>", 5 - cells.len(), cells[0].replace('&', "&amp;"))
    };
    let html = format!(
        "<!doctype html><html><head><meta charset=utf-8><style>td, p {{{}}}</style></head><body><h1>Invoice</h1>
         <table width=100%>{}</table><p>Thank you for your order.</p>
         <table width=100% border={}>{}</table></body></html>",
        styles[variant % styles.len()],
        invoice.facts.iter().enumerate().map(fact).collect::<String>(),
        variant % 2,
        invoice.rows.iter().map(row).collect::<String>(),
    );
    let name = format!("{}.html", invoice.name);
    fs::write(folder.join(&name), html).expect("it is written");
    name
}

/// The judge's lines, with single spaces and without marks of direction.
fn judge(path: &Path) -> String {
    let text = run(Command::new(installed("pdftotext")).arg("-layout").arg(path).arg("-"));
    let text = text.replace(|character| ('\u{202a}'..='\u{202e}').contains(&character), "");
    text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ") + "\n").collect()
}

fn text(path: &Path) -> String {
    let result = client("pdf", Path::new(".")).call("text", json!({"path": path}));
    result["text"].as_str().expect("it is text").to_owned()
}

/// The words of `expected` that `text` lacks, or has less often.
fn missing_words<'a>(expected: &'a str, text: &str) -> Vec<&'a str> {
    let mut counts = BTreeMap::<_, i64>::new();
    text.split_whitespace().for_each(|word| *counts.entry(word).or_default() += 1);
    let is_missing = |word: &&str| {
        let count = counts.get_mut(*word).map(|count| std::mem::replace(count, *count - 1));
        count.is_none_or(|count| count <= 0)
    };
    expected.split_whitespace().filter(is_missing).collect()
}

fn assert_read(folder: &Path, invoices: &[Invoice]) {
    for invoice in invoices {
        let path = folder.join(format!("{}.pdf", invoice.name));
        let (text, expected) = (text(&path), judge(&path));
        assert_eq!(missing_words(&expected, &text), [""; 0], "{}:\n{text}", invoice.name);
        assert_eq!(missing_words(&text, &expected), [""; 0], "{} has additional words:\n{text}", invoice.name);
        let facts = invoice.facts.iter().map(|fact| fact.join(" "));
        let mut lines = text.lines();
        for pair in facts.chain(invoice.rows.iter().map(|row| row.join(" "))) {
            assert!(lines.any(|line| line.ends_with(&pair)), "{} lacks `{pair}` at its place:\n{text}", invoice.name);
        }
    }
}

#[test]
#[ignore = "needs reportlab and pdftotext"]
fn invoices_from_reportlab_keep_labels_with_values() {
    let (folder, invoices) = (TempDir::new().expect("a folder"), invoices(0..8));
    fs::write(folder.path().join("invoices.json"), json!(invoices).to_string()).expect("it is written");
    python(folder.path(), include_str!("invoices.py"));
    assert_read(folder.path(), &invoices);
}

#[test]
#[ignore = "slow: needs LibreOffice and pdftotext"]
fn invoices_from_libreoffice_keep_labels_with_values() {
    let (office, invoices) = (LibreOffice::new(), invoices(8..14));
    let pages: Vec<_> =
        (0..).zip(&invoices).map(|(variant, invoice)| write_html(office.path(), invoice, variant)).collect();
    office.convert(&pages.iter().map(String::as_str).collect::<Vec<_>>(), "pdf:writer_pdf_Export", ".");
    assert_read(office.path(), &invoices);
}

#[test]
#[ignore = "slow: needs Chromium and pdftotext"]
fn invoices_from_chromium_keep_labels_with_values() {
    let (folder, invoices) = (TempDir::new().expect("a folder"), invoices(14..20));
    for (variant, invoice) in invoices.iter().enumerate() {
        print_page(&folder.path().join(write_html(folder.path(), invoice, variant)));
    }
    assert_read(folder.path(), &invoices);
}

#[test]
#[ignore = "needs FLEET_PUBLIC_FILES and pdftotext"]
fn public_files_have_the_words_that_poppler_finds() {
    let paths = fs::read_dir(public_folder()).expect("a folder").map(|entry| entry.expect("an entry").path());
    let (mut count, mut missing) = (0, Vec::new());
    for path in paths.filter(|path| path.extension().is_some_and(|extension| extension == "pdf")) {
        let expected = judge(&path);
        if expected.trim().is_empty() {
            client("pdf", Path::new(".")).fails("tables", json!({"path": path}), INVALID, "`ocr.text`");
            continue;
        }
        let text = text(&path);
        count += expected.split_whitespace().count();
        missing.extend(missing_words(&expected, &text).into_iter().map(String::from));
        for line in expected.lines().filter(|line| line.contains(": ")) {
            assert!(text.contains(line), "{} lacks `{line}`:\n{text}", path.display());
        }
    }
    println!("{} of {count} words are missing: {missing:?}", missing.len());
    assert!(count > 1000 && missing.len() * 50 <= count);
}

#[test]
#[ignore = "needs FLEET_PUBLIC_FILES"]
fn public_files_are_in_reading_order() {
    let cases = [
        ("google-doc-document", "Example document\nBeautiful is better than ugly."),
        ("google-doc-document", "Capital Jakarta Berlin Vienna Paris Vatican City"),
        ("libreoffice-form", "First Name Alice Last Name"),
        ("multicolumn", "two columns filled\nwith Lorem Ipsum text."),
        ("habibi", "habibi"),
    ];
    for (name, part) in cases {
        let text = text(&public_folder().join(format!("{name}.pdf")));
        assert!(text.contains(part), "{name} lacks `{part}`:\n{text}");
    }
}
