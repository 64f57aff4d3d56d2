//! Reads a sheet of an xlsx or xlsm file cell by cell. A range of the library would allocate the whole rectangle up to the
//! last cell.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use calamine::{DataRef, Style, Xlsx};
use quick_xml::events::{BytesStart, Event};

use super::mask::Mask;
use super::package::{Package, attribute};
use super::{File, areas, position};
use crate::Error;
use crate::area::{Position, ROWS_MAX};
use crate::budget::Budget;
use crate::grid::{Cell, Grid};
use crate::value::to_json;

pub(super) fn read(book: &mut Xlsx<File<'_>>, bytes: &[u8], name: &str, grid: &mut Grid<'_>) -> Result<(), Error> {
    let mut package = Package::open(bytes)?;
    if grid.options.fill_merged {
        grid.layout.merged = areas(book.merge_cells_by_sheet_name(name).map_err(Error::damaged)?);
    }
    if grid.options.skip_hidden_rows {
        grid.layout.hidden_rows = hidden_rows(&mut package, name)?;
    }
    let mut masked = if grid.options.leading_zeros { masked_numbers(book, name, grid)? } else { HashMap::new() };
    let has_placeholders = has_placeholders(&mut package)?;
    let mut reader = book.worksheet_cells_reader(name).map_err(Error::damaged)?;
    while let Some(cell) = reader.next_cell_with_formula().map_err(Error::damaged)? {
        let (position, is_empty) = (position(cell.pos), cell.value == DataRef::Empty);
        if !is_empty || cell.formula.is_some() {
            let value = masked.remove(&position).map_or_else(|| to_json(cell.value.into()), Into::into);
            grid.add(Cell { position, value, uncalculated: cell.formula.filter(|_| is_empty || has_placeholders) })?;
        }
    }
    Ok(())
}

/// The library gives each format of cells its own copy of a font and of a number format.
pub(super) fn check_styles(package: &mut Package<'_>, mut budget: Budget) -> Result<(), Error> {
    for part in package.ending_with("styles.xml") {
        let mut longest = 0_usize;
        package.walk(&part, |event| {
            let Event::Start(element) = event else { return Ok(()) };
            match element.local_name().as_ref() {
                "xf" => budget.spend(0, size_of::<Style>() + 2 * longest),
                "font" | "fill" | "border" => budget.spend(0, size_of::<Style>()),
                "name" | "numFmt" => {
                    longest = element.attributes_raw().len().max(longest);
                    Ok(())
                }
                _ => Ok(()),
            }
        })?;
    }
    Ok(())
}

/// Whether an xlsx file asks to be calculated when it is opened. Libraries that set this save 0 as every result.
fn has_placeholders(package: &mut Package<'_>) -> Result<bool, Error> {
    let mut is_requested = false;
    for part in package.ending_with("/workbook.xml") {
        package.each(&part, "calcPr", |settings| is_requested |= is_set(settings, "fullCalcOnLoad"))?;
    }
    Ok(is_requested)
}

fn is_set(element: &BytesStart<'_>, flag: &str) -> bool {
    attribute(element, flag).is_some_and(|value| value == "1" || value == "true")
}

/// The text of the numbers whose format has leading zeros.
fn masked_numbers(book: &mut Xlsx<File<'_>>, name: &str, grid: &Grid<'_>) -> Result<HashMap<Position, String>, Error> {
    let mut reader = book.worksheet_cells_reader(name).map_err(Error::damaged)?;
    let mask = |style: &Style| Mask::of_codes(&style.number_format.as_ref()?.format_code);
    let masks: Vec<_> = reader.styles().iter().map(mask).collect();
    if masks.iter().all(Option::is_none) {
        return Ok(HashMap::new());
    }

    let (mut texts, mut budget) = (HashMap::new(), Budget::new(grid.options));
    while let Some((cell, style)) = reader.next_cell_with_style_id().map_err(Error::damaged)? {
        let (Some(Some(mask)), DataRef::Float(number)) = (masks.get(style), cell.get_value()) else { continue };
        if let Some(text) = mask.apply(*number) {
            budget.spend(1, text.len())?;
            texts.insert(position(cell.get_position()), text);
        }
    }
    Ok(texts)
}

fn hidden_rows(package: &mut Package<'_>, name: &str) -> Result<Vec<RangeInclusive<u32>>, Error> {
    let is = |element: &BytesStart<'_>, key, wanted: &str| attribute(element, key).is_some_and(|value| value == wanted);
    let is_main = |link: &BytesStart<'_>| attribute(link, "Type").is_some_and(|kind| kind.ends_with("/officeDocument"));
    let (workbook, mut id) = (linked(package, "", is_main)?, String::new());
    package.each(&workbook, "sheet", |sheet| {
        if is(sheet, "name", name) {
            id = attribute(sheet, "id").unwrap_or_default().into_owned();
        }
    })?;
    let sheet = linked(package, &workbook, |link| is(link, "Id", &id))?;
    let (mut hidden, mut number) = (Vec::new(), 0_u32);
    package.each(&sheet, "row", |row| {
        number = attribute(row, "r").and_then(|text| text.parse().ok()).unwrap_or(number.saturating_add(1));
        if is_set(row, "hidden") && hidden.len() < ROWS_MAX as usize {
            hidden.push(number..=number);
        }
    })?;
    Ok(hidden)
}

/// The name of the part to which the wanted relationship of the part `from` leads.
fn linked(package: &mut Package<'_>, from: &str, is_wanted: impl Fn(&BytesStart<'_>) -> bool) -> Result<String, Error> {
    let (folder, file) = from.split_at(from.rfind('/').map_or(0, |slash| slash + 1));
    let mut target = None;
    package.each(&format!("{folder}_rels/{file}.rels"), "Relationship", |link| {
        if is_wanted(link) {
            target = attribute(link, "Target").map(String::from);
        }
    })?;
    let target = target.ok_or_else(|| Error::damaged("a relationship is missing"))?;
    Ok(target.strip_prefix('/').map_or_else(|| format!("{folder}{target}"), str::to_owned))
}
