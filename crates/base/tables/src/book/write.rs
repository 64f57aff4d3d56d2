//! Writes a table as a new xlsx file with one sheet, in which every value keeps its type.
//!
//! Text gets the format "Text". So a spreadsheet program neither calculates it nor makes it a number, even after an edit.

use std::io::{self, Cursor, Write};

use serde_json::Value;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use crate::area::{COLUMNS_MAX, Position, ROWS_MAX};
use crate::value::INTEGER_MAX;
use crate::{Error, cell_text};

/// Longest text of a cell, in units of UTF-16.
const TEXT_LENGTH_MAX: usize = 32_767;
/// The rows that determine the width of a column.
const MEASURED_ROWS: usize = 100;
const SCHEMAS: &str = "http://schemas.openxmlformats.org";
/// The formats of cells: general, text, and bold text.
const STYLES: &str = concat!(
    r#"<fonts><font><sz val="11"/><name val="Calibri"/></font><font><b/><sz val="11"/><name val="Calibri"/></font></fonts>"#,
    r#"<fills><fill><patternFill patternType="none"/></fill><fill><patternFill patternType="gray125"/></fill></fills>"#,
    r#"<borders><border/></borders><cellStyleXfs><xf numFmtId="0" fontId="0"/></cellStyleXfs><cellXfs>"#,
    r#"<xf numFmtId="0" fontId="0" xfId="0"/><xf numFmtId="49" fontId="0" xfId="0" applyNumberFormat="1"/>"#,
    r#"<xf numFmtId="49" fontId="1" xfId="0" applyNumberFormat="1" applyFont="1"/></cellXfs>"#,
    r#"<cellStyles><cellStyle name="Normal" xfId="0" builtinId="0"/></cellStyles>"#,
);

/// The file with these `rows`, of which the first is the header.
///
/// # Errors
/// If a sheet cannot hold the table or one of its texts.
pub fn xlsx(rows: &[Vec<Value>]) -> Result<Vec<u8>, Error> {
    let width = rows.first().map_or(0, Vec::len);
    if rows.len() > ROWS_MAX as usize || width > COLUMNS_MAX as usize {
        return Err(Error::invalid(format!("a sheet has at most {ROWS_MAX} rows and {COLUMNS_MAX} columns")));
    }

    let mut sheet = String::from("<cols>");
    for column in 1..=width {
        let cells = rows.iter().take(MEASURED_ROWS).filter_map(|row| row.get(column - 1));
        let length = cells.map(|cell| cell_text(cell).chars().count()).max().unwrap_or_default().clamp(8, 60) + 2;
        sheet += &format!(r#"<col min="{column}" max="{column}" width="{length}" customWidth="1"/>"#);
    }
    sheet += "</cols><sheetData>";
    for (row, values) in (1..).zip(rows) {
        sheet += &format!(r#"<row r="{row}">"#);
        for (column, value) in (1..).zip(values) {
            sheet += &cell(Position { row, column }, value)?;
        }
        sheet += "</row>";
    }
    sheet += "</sheetData>";
    package(&sheet).map_err(|error| Error::invalid(error.to_string()))
}

fn cell(position: Position, value: &Value) -> Result<String, Error> {
    let style = if position.row == 1 { 2 } else { 1 };
    let text = cell_text(value);
    Ok(match value {
        _ if text.is_empty() => format!(r#"<c r="{position}" s="{style}"/>"#),
        Value::Bool(flag) => format!(r#"<c r="{position}" t="b"><v>{}</v></c>"#, u8::from(*flag)),
        Value::Number(number) if number.as_f64().is_some_and(|float| float.abs() <= INTEGER_MAX as f64) => {
            format!(r#"<c r="{position}"><v>{text}</v></c>"#)
        }
        _ if text.encode_utf16().count() > TEXT_LENGTH_MAX => {
            return Err(Error::invalid(format!("cell {position} would have more than {TEXT_LENGTH_MAX} characters")));
        }
        _ => format!(
            r#"<c r="{position}" s="{style}" t="inlineStr"><is><t xml:space="preserve">{}</t></is></c>"#,
            escaped(&text)
        ),
    })
}

fn escaped(text: &str) -> String {
    let mut xml = String::with_capacity(text.len());
    for character in encoded(text).chars() {
        match character {
            '&' | '<' | '>' | '\r' | '\n' | '\t' => xml += &format!("&#{};", u32::from(character)),
            '\0'..='\x1f' | '\u{fffe}' | '\u{ffff}' => xml += &format!("_x{:04X}_", u32::from(character)),
            _ => xml.push(character),
        }
    }
    xml
}

/// In a file, `_x0041_` stands for `A`. So text of this form needs an escaped underscore.
pub fn encoded(text: &str) -> String {
    let part = |(at, one): (usize, char)| match escape_at(&text[at..]) {
        Some(_) => "_x005F_",
        None => &text[at..at + one.len_utf8()],
    };
    text.char_indices().map(part).collect()
}

/// The code of the escape at the start of `text`.
pub fn escape_at(text: &str) -> Option<u32> {
    let digits = text.strip_prefix("_x")?.get(..5)?.strip_suffix('_')?;
    digits.chars().try_fold(0, |code, digit| Some(code * 16 + digit.to_digit(16)?))
}

/// The archive around the content of a `sheet`.
fn package(sheet: &str) -> io::Result<Vec<u8>> {
    let links = format!("{SCHEMAS}/officeDocument/2006/relationships");
    let link =
        |kind: &str, target: &str| format!(r#"<Relationship Id="{kind}" Type="{links}/{kind}" Target="{target}"/>"#);
    let media = "application/vnd.openxmlformats";
    let typed = |part: &str, kind: &str| {
        format!(
            r#"<Override PartName="/xl/{part}.xml" ContentType="{media}-officedocument.spreadsheetml.{kind}+xml"/>"#
        )
    };
    let types = [
        format!(r#"<Default Extension="rels" ContentType="{media}-package.relationships+xml"/>"#),
        typed("workbook", "sheet.main"),
        typed("worksheets/sheet1", "worksheet"),
        typed("styles", "styles"),
    ];
    let sheets = format!(r#"<sheets><sheet xmlns:r="{links}" name="Rows" sheetId="1" r:id="worksheet"/></sheets>"#);
    let of_workbook = link("worksheet", "worksheets/sheet1.xml") + &link("styles", "styles.xml");

    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, root, namespace, content) in [
        ("[Content_Types].xml", "Types", "package/2006/content-types", types.concat().as_str()),
        (
            "_rels/.rels",
            "Relationships",
            "package/2006/relationships",
            link("officeDocument", "xl/workbook.xml").as_str(),
        ),
        ("xl/_rels/workbook.xml.rels", "Relationships", "package/2006/relationships", of_workbook.as_str()),
        ("xl/workbook.xml", "workbook", "spreadsheetml/2006/main", sheets.as_str()),
        ("xl/styles.xml", "styleSheet", "spreadsheetml/2006/main", STYLES),
        ("xl/worksheets/sheet1.xml", "worksheet", "spreadsheetml/2006/main", sheet),
    ] {
        archive.start_file(name, SimpleFileOptions::default())?;
        write!(
            archive,
            r#"<?xml version="1.0" encoding="UTF-8"?><{root} xmlns="{SCHEMAS}/{namespace}">{content}</{root}>"#
        )?;
    }
    Ok(archive.finish()?.into_inner())
}
