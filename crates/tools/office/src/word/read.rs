//! Collects the text and the tables of a document, as they are with all tracked changes accepted.

use fleet_tables::CELLS_MAX;
use fleet_tables::book::damaged;
use fleet_tool_server::{WarningKind, with_warnings};
use serde_json::{Value, json};

use super::document::Document;
use crate::ooxml::xml::Element;

/// Word allows 63.
const COLUMNS_MAX: usize = 1000;
const WRONG_COLUMNS: &str = "a table has a wrong number of columns";
const OMITTED: &str = "equations or symbols from special fonts are left out; type them as ordinary text";
/// Formats, removed text, phonetic guides, equations, and the copy of a drawing for older programs.
const SKIPPED: [&str; 7] = ["pPr", "rPr", "del", "moveFrom", "rt", "oMath", "Fallback"];

#[derive(Default)]
struct Reader {
    tables: Vec<Vec<Vec<String>>>,
    /// The start of a paragraph whose end is deleted.
    unfinished: String,
    cell_count: usize,
}

pub(super) fn content(document: &Document) -> Result<Value, String> {
    let (source, mut reader) = (document.read(&document.main)?, Reader::default());
    let (text, mut is_incomplete) = {
        let body = Element::parse(&source)?;
        (reader.text(&body)?, has_omitted_text(&body))
    };
    let mut texts = |kinds: &[&str]| {
        let mut texts = Vec::new();
        for part in document.parts(kinds)? {
            let source = document.read(&part)?;
            let root = Element::parse(&source)?;
            is_incomplete |= has_omitted_text(&root);
            let items = if root.name().ends_with("notes") { &root.children[..] } else { std::slice::from_ref(&root) };
            for item in items {
                texts.push(Reader::default().text(item)?.trim().to_owned());
            }
        }
        texts.retain(|text| !text.is_empty());
        Ok::<_, String>(texts)
    };
    let (headers, footers) = (texts(&["header"])?, texts(&["footer"])?);
    let notes = [texts(&["footnotes"])?, texts(&["endnotes"])?].concat();
    let result = json!({"text": text, "tables": reader.tables, "headers": headers, "footers": footers, "notes": notes});
    Ok(with_warnings(result, is_incomplete.then(|| WarningKind::Incomplete.warning(OMITTED))))
}

fn has_omitted_text(parent: &Element) -> bool {
    parent.children.iter().any(|child| matches!(child.name(), "sym" | "oMath")) || shown(parent).any(has_omitted_text)
}

impl Reader {
    fn text(&mut self, parent: &Element) -> Result<String, String> {
        let mut lines = Vec::new();
        self.lines(parent, &mut lines)?;
        lines.extend(Some(std::mem::take(&mut self.unfinished)).filter(|rest| !rest.is_empty()));
        Ok(lines.join("\n"))
    }

    fn lines(&mut self, parent: &Element, lines: &mut Vec<String>) -> Result<(), String> {
        for child in shown(parent) {
            match child.name() {
                "p" => {
                    let line = std::mem::take(&mut self.unfinished) + &inline_text(child);
                    match child.child("pPr").and_then(|format| format.child("rPr")).is_some_and(is_removed) {
                        true => self.unfinished = line,
                        false => lines.push(line),
                    }
                    for text_box in nearest(child, "txbxContent") {
                        self.lines(text_box, lines)?;
                    }
                }
                "tbl" => {
                    // A table precedes the tables in its cells.
                    let position = self.tables.len();
                    let rows =
                        nearest(child, "tr").into_iter().filter(|row| !row.child("trPr").is_some_and(is_removed));
                    let rows = rows.map(|row| self.row(row)).collect::<Result<Vec<_>, _>>()?;
                    lines.extend(rows.iter().map(|cells| cells.join("\t").replace('\n', " ")));
                    self.tables.insert(position, rows);
                }
                _ => self.lines(child, lines)?,
            }
        }
        Ok(())
    }

    fn row(&mut self, row: &Element) -> Result<Vec<String>, String> {
        let mut cells = vec![String::new(); column_count(row, "trPr", "gridBefore")?];
        for cell in nearest(row, "tc") {
            let end = cells.len() + column_count(cell, "tcPr", "gridSpan")?.max(1);
            cells.push(self.text(cell)?);
            cells.resize(end, String::new());
            if cells.len() > COLUMNS_MAX {
                return Err(damaged(WRONG_COLUMNS));
            }
        }
        cells.resize(cells.len() + column_count(row, "trPr", "gridAfter")?, String::new());
        self.cell_count += cells.len();
        if self.cell_count > CELLS_MAX {
            return Err(format!("its tables have more than {CELLS_MAX} cells; split the document"));
        }
        Ok(cells)
    }
}

fn inline_text(parent: &Element) -> String {
    let text = |child: &Element| match child.name() {
        "t" => child.text().into_owned(),
        "tab" | "ptab" => "\t".to_owned(),
        "br" | "cr" => "\n".to_owned(),
        "noBreakHyphen" => "-".to_owned(),
        "txbxContent" => String::new(),
        _ => inline_text(child),
    };
    shown(parent).map(text).collect()
}

fn shown<'e, 'a>(parent: &'e Element<'a>) -> impl Iterator<Item = &'e Element<'a>> {
    parent.children.iter().filter(|child| !SKIPPED.contains(&child.name()))
}

/// The elements with this `name` below `parent`, without those inside them.
fn nearest<'e, 'a>(parent: &'e Element<'a>, name: &str) -> Vec<&'e Element<'a>> {
    shown(parent).flat_map(|child| if child.name() == name { vec![child] } else { nearest(child, name) }).collect()
}

fn is_removed(format: &Element) -> bool {
    format.child("del").or(format.child("moveFrom")).is_some()
}

/// The number in a `setting` of the `format` of a row or cell, or 0.
fn column_count(element: &Element, format: &str, setting: &str) -> Result<usize, String> {
    let Some(setting) = element.child(format).and_then(|format| format.child(setting)) else { return Ok(0) };
    let count = setting.number(&[setting.prefix(), "val"].concat());
    count.filter(|count| *count <= COLUMNS_MAX).ok_or_else(|| damaged(WRONG_COLUMNS))
}
