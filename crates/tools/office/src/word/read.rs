//! Collects the text and the tables of a document, as Word shows them with all tracked changes accepted.
//!
//! Plain text cannot show that a word is struck out, so such a word is left out.

use fleet_tables::CELLS_MAX;
use fleet_tables::book::damaged;
use serde_json::{Value, json};

use super::document::Document;
use super::numbering::Numbering;
use super::styles::{Styles, attribute, switch};
use super::symbols;
use crate::ooxml::xml::Element;

/// Word allows 63.
const COLUMNS_MAX: usize = 1000;
const WRONG_COLUMNS: &str = "a table has a wrong number of columns";
const EQUATION: &str = "[equation]";
/// Formats, removed text, phonetic guides, and the copy of a drawing for older programs.
const SKIPPED: [&str; 6] = ["pPr", "rPr", "del", "moveFrom", "rt", "Fallback"];

struct Reader<'a> {
    styles: Styles<'a>,
    numbering: Numbering<'a>,
    tables: Vec<Vec<Vec<String>>>,
    /// The start of a paragraph whose end is deleted.
    unfinished: String,
    cell_count: usize,
}

pub(super) fn content(document: &Document) -> Result<Value, String> {
    let source_of = |kind| document.parts(&[kind])?.first().map(|part| document.read(part)).transpose();
    let styles = source_of("styles")?;
    let styles = styles.as_ref().map(|source| Element::parse(source)).transpose()?;
    let numbering = source_of("numbering")?;
    let numbering = numbering.as_ref().map(|source| Element::parse(source)).transpose()?;
    let mut reader = Reader {
        styles: Styles::new(styles.as_ref()),
        numbering: Numbering::new(numbering.as_ref()),
        tables: Vec::new(),
        unfinished: String::new(),
        cell_count: 0,
    };

    let text = reader.text(&Element::parse(&document.read(&document.main)?)?)?;
    let tables = std::mem::take(&mut reader.tables);
    let mut texts = |kinds: &[&str]| {
        let mut texts = Vec::new();
        for part in document.parts(kinds)? {
            let source = document.read(&part)?;
            let root = Element::parse(&source)?;
            let items = if root.name().ends_with("notes") { &root.children[..] } else { std::slice::from_ref(&root) };
            for item in items {
                texts.push(reader.text(item)?.trim().to_owned());
            }
        }
        texts.retain(|text| !text.is_empty());
        Ok::<_, String>(texts)
    };
    let (headers, footers) = (texts(&["header"])?, texts(&["footer"])?);
    let notes = [texts(&["footnotes"])?, texts(&["endnotes"])?].concat();
    Ok(json!({"text": text, "tables": tables, "headers": headers, "footers": footers, "notes": notes}))
}

impl Reader<'_> {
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
                    lines.extend(self.paragraph(child));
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

    /// The line that ends with this paragraph. A paragraph whose end is deleted or hidden continues in the next one.
    fn paragraph(&mut self, paragraph: &Element) -> Option<String> {
        let line = std::mem::take(&mut self.unfinished) + &self.inline_text(paragraph, paragraph, "");
        let end = paragraph.child("pPr").and_then(|format| format.child("rPr"));
        if end.is_some_and(is_removed) || self.styles.is_on(paragraph, end, "vanish") {
            self.unfinished = line;
            return None;
        }

        let label = self.numbering.label(paragraph, &self.styles);
        match label.filter(|label| !label.is_empty() && !self.styles.withdraws(paragraph, end)) {
            Some(label) => Some(format!("{label} {line}")),
            None => Some(line),
        }
    }

    /// The text of `parent`, which is a part of `paragraph` and has this `font`.
    fn inline_text(&self, paragraph: &Element, parent: &Element, font: &str) -> String {
        let text = |child: &Element| match child.name() {
            "t" => symbols::shown(font, &child.text()),
            "tab" | "ptab" => "\t".to_owned(),
            "br" | "cr" => "\n".to_owned(),
            "noBreakHyphen" => "-".to_owned(),
            "sym" => symbol(child).map_or_else(|| symbols::UNKNOWN.to_owned(), String::from),
            "checkBox" if switch(child, "checked").or_else(|| switch(child, "default")) == Some(true) => "☒".to_owned(),
            "checkBox" => "☐".to_owned(),
            "oMath" => EQUATION.to_owned(),
            "txbxContent" => String::new(),
            "r" if self.styles.withdraws(paragraph, child.child("rPr")) => String::new(),
            "r" => {
                let font = child.child("rPr").and_then(|format| attribute(format.child("rFonts")?, "ascii"));
                self.inline_text(paragraph, child, &font.unwrap_or_default())
            }
            _ => self.inline_text(paragraph, child, font),
        };
        shown(parent).map(text).collect()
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

fn symbol(element: &Element) -> Option<char> {
    symbols::character(&attribute(element, "font")?, u32::from_str_radix(&attribute(element, "char")?, 16).ok()?)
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
