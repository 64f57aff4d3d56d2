//! Guards against the losses of the library that writes workbooks. Another library reads both versions of the file.

use std::collections::BTreeMap;
use std::io::{Cursor, Write};

use calamine::{Reader, SheetType, Xlsx};
use fleet_tables::value::to_json;
use serde_json::Value;
use zip::write::SimpleFileOptions;
use zip::{ZipArchive, ZipWriter};

use super::area::Position;
use super::book::{SETTINGS_PART, damaged, settings};

/// The settings of calculation that change results or references. The mode is not among them: removed results need an
/// automatic calculation.
const CALCULATION: [&str; 5] = ["fullPrecision", "iterate", "iterateCount", "iterateDelta", "refMode"];

#[derive(PartialEq)]
enum Content {
    Value(Value),
    Formula,
}

/// Fails if a cell differs between two files, unless it `is_written`, given the name of its sheet and its position.
pub(super) fn require_same_cells(
    old: &[u8],
    new: &[u8],
    is_written: impl Fn(&str, Position) -> bool,
) -> Result<(), String> {
    let (mut old, mut new) =
        (Xlsx::new(Cursor::new(old)).map_err(damaged)?, Xlsx::new(Cursor::new(new)).map_err(damaged)?);
    let sheets = old.sheets_metadata().iter().filter(|sheet| sheet.typ == SheetType::WorkSheet);
    let names: Vec<_> = sheets.map(|sheet| sheet.name.clone()).collect();
    for name in names {
        let (before, after) = (contents(&mut old, &name)?, contents(&mut new, &name)?);
        let mut positions = before.keys().chain(after.keys());
        if let Some(cell) = positions.find(|at| before.get(at) != after.get(at) && !is_written(&name, **at)) {
            return Err(format!(
                "this tool cannot keep {name}!{cell}; save the file with Excel or LibreOffice first, or write to another file"
            ));
        }
    }
    Ok(())
}

fn contents(book: &mut Xlsx<Cursor<&[u8]>>, name: &str) -> Result<BTreeMap<Position, Content>, String> {
    let (mut reader, mut contents) = (book.worksheet_cells_reader(name).map_err(damaged)?, BTreeMap::new());
    while let Some(cell) = reader.next_cell_with_formula().map_err(damaged)? {
        let position = Position { row: cell.pos.0.saturating_add(1), column: cell.pos.1.saturating_add(1) };
        let value = to_json(cell.value.into());
        if cell.formula.is_some() {
            contents.insert(position, Content::Formula);
        } else if !value.is_null() && value != "" {
            contents.insert(position, Content::Value(value));
        }
    }
    Ok(contents)
}

/// The file `new` with the settings of calculation of `old`.
pub(super) fn with_calculation(old: &[u8], new: Vec<u8>) -> Result<Vec<u8>, String> {
    let attributes = calculation(&settings(old));
    if attributes.is_empty() {
        return Ok(new);
    }
    let changed = settings(&new).replacen("<calcPr", &format!("<calcPr{attributes}"), 1);
    let mut from = ZipArchive::new(Cursor::new(new)).map_err(damaged)?;
    let mut to = ZipWriter::new(Cursor::new(Vec::new()));
    for index in 0..from.len() {
        let part = from.by_index_raw(index).map_err(damaged)?;
        if part.name() == SETTINGS_PART {
            to.start_file(SETTINGS_PART, SimpleFileOptions::default()).map_err(damaged)?;
            to.write_all(changed.as_bytes()).map_err(damaged)?;
        } else {
            to.raw_copy_file(part).map_err(damaged)?;
        }
    }
    Ok(to.finish().map_err(damaged)?.into_inner())
}

/// The attributes of `calcPr` to keep, each after a space.
fn calculation(settings: &str) -> String {
    let mut tags = settings.split(['<', '>']).filter_map(|tag| tag.split_once(char::is_whitespace));
    let (_, tag) = tags.find(|(name, _)| name.ends_with("calcPr")).unwrap_or_default();
    let parts: Vec<_> = tag.split(['"', '\'']).collect();
    let attributes = parts.chunks_exact(2).map(|pair| (pair[0].trim().trim_end_matches('=').trim_end(), pair[1]));
    let kept = attributes.filter(|(name, _)| CALCULATION.contains(name));
    kept.map(|(name, value)| format!(r#" {name}="{value}""#)).collect::<Vec<_>>().concat()
}
