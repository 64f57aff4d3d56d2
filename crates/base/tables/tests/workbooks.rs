//! Workbooks that are built byte by byte, because no program writes them on request: old, damaged and huge ones.

use std::io::{self, Cursor, Write};

use fleet_tables::Options;
use fleet_tables::text::{encode, named};
use serde_json::json;
use zip::write::SimpleFileOptions;

use super::{detected, refusal, rows, without_header};

const RELATIONSHIPS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
const BIFF5: u16 = 0x0500;
const BIFF8: u16 = 0x0600;

fn archive(parts: &[(&str, impl AsRef<[u8]>)]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in parts {
        let options = SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
        archive.start_file(*name, options).expect("a part");
        archive.write_all(content.as_ref()).expect("it is written");
    }
    archive.finish().expect("an archive").into_inner()
}

/// An xlsx file with one row, one shared string, and these formats of cells.
fn xlsx(cells: &str, string: &str, formats: &str) -> Vec<u8> {
    let link = |kind: &str, target: &str| {
        format!(
            r#"<Relationships><Relationship Id="a" Type="{RELATIONSHIPS}/{kind}" Target="{target}"/></Relationships>"#
        )
    };
    let sheets =
        format!(r#"<workbook xmlns:r="{RELATIONSHIPS}"><sheets><sheet name="S" r:id="a"/></sheets></workbook>"#);
    archive(&[
        ("_rels/.rels", &link("officeDocument", "xl/workbook.xml")),
        ("xl/_rels/workbook.xml.rels", &link("worksheet", "worksheets/a.xml")),
        ("xl/workbook.xml", &sheets),
        ("xl/sharedStrings.xml", &format!("<sst><si><t>{string}</t></si></sst>")),
        ("xl/styles.xml", &format!("<styleSheet><cellXfs>{formats}</cellXfs></styleSheet>")),
        ("xl/worksheets/a.xml", &format!("<worksheet><sheetData><row>{cells}</row></sheetData></worksheet>")),
    ])
}

fn ods(rows: &str) -> Vec<u8> {
    archive(&[
        ("mimetype", "application/vnd.oasis.opendocument.spreadsheet"),
        ("META-INF/manifest.xml", "<manifest:manifest/>"),
        ("content.xml", &format!(r#"<table:table table:name="S">{rows}</table:table>"#)),
    ])
}

fn record(kind: u16, data: &[u8]) -> Vec<u8> {
    [&kind.to_le_bytes(), &(data.len() as u16).to_le_bytes(), data].concat()
}

fn substream(version: u16, kind: u16, records: &[u8]) -> Vec<u8> {
    let start = [&version.to_le_bytes()[..], &kind.to_le_bytes(), &[0; 12]].concat();
    [&record(0x0809, &start), records, &record(0x000a, &[])].concat()
}

/// An xls file with one sheet.
fn xls(version: u16, globals: &[u8], cells: &[u8]) -> Vec<u8> {
    let name: &[u8] = if version == BIFF8 { b"\x01\0S" } else { b"\x01S" };
    let head = |start: u32| {
        let sheet = record(0x0085, &[&start.to_le_bytes()[..], &[0, 0], name].concat());
        substream(version, 0x0005, &[globals, &sheet].concat())
    };
    let mut file = cfb::CompoundFile::create(Cursor::new(Vec::new())).expect("a file");
    let mut stream = file.create_stream(if version == BIFF8 { "Workbook" } else { "Book" }).expect("a stream");
    stream.write_all(&[head(head(0).len() as u32), substream(version, 0x0010, cells)].concat()).expect("it is written");
    drop(stream);
    file.into_inner().into_inner()
}

/// The cell A1 with a text of so many characters.
fn label(characters: u8, text: &[u8]) -> Vec<u8> {
    record(0x0204, &[&[0, 0, 0, 0, 0, 0, characters, 0], text].concat())
}

#[test]
fn data_of_a_chart_does_not_overwrite_cells() {
    let chart = substream(BIFF8, 0x0020, &record(0x0203, &[&[0; 6][..], &1_f64.to_le_bytes()].concat()));
    assert_eq!(rows(xls(BIFF8, &[], &[label(4, b"\0Head"), chart].concat()), &without_header()), json!([["Head"]]));
}

#[test]
fn old_text_has_the_letters_that_excel_shows() {
    let code_page = record(0x0042, &1252_u16.to_le_bytes());
    assert_eq!(rows(xls(BIFF8, &code_page, &label(5, b"\0Titel")), &without_header()), json!([["Titel"]]));
    for globals in [&code_page[..], &[]] {
        assert_eq!(rows(xls(BIFF5, globals, &label(6, b"\x95 it\x92s")), &without_header()), json!([["• it’s"]]));
    }
}

#[test]
fn east_asian_formats_show_dates() {
    for id in [27, 30, 31, 36, 55, 57, 58] {
        let file = xlsx(r#"<c s="0"><v>45720</v></c>"#, "", &format!(r#"<xf numFmtId="{id}"/>"#));
        assert_eq!(rows(file, &without_header()), json!([["2025-03-04"]]), "{id}");
    }
}

#[test]
fn changed_or_missing_bytes_are_noticed() {
    let mut file = xlsx("<c><v>4711</v></c>", "", "");
    assert_eq!(rows(&file, &without_header()), json!([[4711]]));
    refusal(&file[..file.len() / 2], &detected(), "damaged");
    let digit = file.windows(4).position(|window| window == b"4711").unwrap();
    file[digit] = b'5';
    refusal(file, &detected(), "damaged");
}

#[test]
fn small_file_cannot_claim_much_memory() {
    let (options, long) = (Options { cells_max: Some(1000), ..without_header() }, "x".repeat(8000));
    let shared = |cells| xlsx(&r#"<c t="s"><v>0</v></c>"#.repeat(cells), &long, "");
    assert_eq!(rows(shared(1), &options), json!([[long]]));
    refusal(shared(100), &options, "expands to more than");
    refusal(xlsx("", &long.repeat(20), ""), &options, "expands to more than");
    refusal(xlsx("", "", &"<xf/>".repeat(5000)), &options, "expands to more than");

    let repeated = |rows: u32, columns: u32| {
        ods(&format!(
            r#"<table:table-row table:number-rows-repeated="{rows}"><table:table-cell office:value-type="string"
               table:number-columns-repeated="{columns}"><text:p>{long}</text:p></table:table-cell></table:table-row>"#
        ))
    };
    assert_eq!(rows(repeated(1, 2), &options), json!([[long, long]]));
    refusal(repeated(1_000_000, 90), &detected(), "cells; split it");
    refusal(repeated(1_000_000, 5), &detected(), "expands to more than");
}

#[test]
fn shared_string_of_xls_counts_for_each_cell() {
    // The second string has 16,000 characters, and continues in another record.
    let table = [&[0, 0, 0, 0, 2, 0, 0, 0][..], b"\x01\0\0a", &16_000_u16.to_le_bytes(), &[0], &[b'x'; 8000]].concat();
    let strings = [record(0x00fc, &table), record(0x003c, &[&[0][..], &[b'x'; 8000]].concat())].concat();
    let file = |cells| xls(BIFF8, &strings, &record(0x00fd, &[0, 0, 0, 0, 0, 0, 1, 0, 0, 0]).repeat(cells));
    let options = Options { cells_max: Some(1000), ..without_header() };
    assert_eq!(rows(file(6), &options), json!([["x".repeat(16_000)]]));
    refusal(file(7), &options, "expands to more than");
}

#[test]
fn codes_obey_languages_and_conditions() {
    let options = Options { leading_zeros: true, ..without_header() };
    let formats = [
        ("[$-407]00000", json!("00123")),
        ("[Red]000\\/000", json!("000/123")),
        ("[=123]00000;0000", json!("00123")),
        ("[>999]00000;00\\-00", json!("01-23")),
        ("0.00", json!(123)),
        ("000/000", json!(123)),
        ("[>1,5]00000;0000", json!(123)),
        ("[>1,5]0.0;0", json!(123)),
    ];
    for (code, expected) in formats {
        let styles = format!(
            r#"</cellXfs><numFmts><numFmt numFmtId="164" formatCode="{code}"/></numFmts><cellXfs><xf numFmtId="164"/>"#
        );
        let table = fleet_tables::read(&xlsx(r#"<c s="0"><v>123</v></c>"#, "", &styles), &options).unwrap();
        assert_eq!(table.rows[0].cells[0], expected, "{code}");
    }
}

#[test]
fn parts_are_read_in_their_declared_encoding() {
    let cell = r#"<table:table-cell office:value-type="string"><text:p>Köln</text:p></table:table-cell>"#;
    let files =
        [xlsx(r#"<c t="s"><v>0</v></c>"#, "Köln", ""), ods(&format!("<table:table-row>{cell}</table:table-row>"))];
    for (file, label) in files.iter().flat_map(|file| ["ISO-8859-1", "windows-1250", "UTF-16"].map(|one| (file, one))) {
        let mut original = zip::ZipArchive::new(Cursor::new(file)).unwrap();
        let names: Vec<String> = original.file_names().map(|name| name.unwrap().into()).collect();
        let mut recoded = |name: &str| {
            let text = io::read_to_string(original.by_name(name).unwrap()).unwrap();
            let declared = format!(r#"<?xml version="1.0" encoding="{label}"?>{text}"#);
            if name == "mimetype" {
                return text.into_bytes();
            }
            encode(&declared, named(label).unwrap(), None, true).unwrap()
        };
        let mut parts: Vec<_> = names.iter().map(|name| (name.as_str(), recoded(name))).collect();
        parts.push(("customXml/unused.xml", b"\xff\xfe<".to_vec()));
        assert_eq!(rows(archive(&parts), &without_header()), json!([["Köln"]]), "{label}");
    }
}
