//! Adds rows below the last record of a list or a table. It never overwrites a value.

use fleet_tables::area::{Area, Position};
use serde_json::Value;

use super::changes::{Changes, Entry, Rows};
use super::columns::Columns;
use super::content::Content;
use super::formula::{copied, reads_row, with_references};
use super::growth::Growth;
use super::placement::{Placement, Survey};
use super::reference::{address, only, overlap};
use super::render::Effects;
use super::rows::make_room;
use super::strings::Strings;
use super::table::Table;
use super::typing::Listing;
use super::workbook::Workbook;
use super::worksheet::{Row, Worksheet, area_of};
use crate::ooxml::xml::Patch;

struct Appender<'s, 'a> {
    sheet: &'s Worksheet<'a>,
    strings: &'s Strings,
    changes: &'s mut Changes,
    /// The cells of the total row that moves away.
    vacated: Option<Area>,
}

/// Returns the cells of the new rows, if there are any.
pub(super) fn append(
    book: &mut Workbook,
    index: usize,
    rows: Rows,
    changes: &mut Changes,
    effects: &mut Effects,
) -> Result<Option<Listing>, String> {
    let part = book.sheets[index].part.clone();
    let strings = Strings::load(book)?;
    let Placement { rows, above, model, table: before, formats, missing } = {
        let source = book.package.read(&part)?;
        let sheet = Worksheet::parse(&source)?;
        let Some(left) = sheet.left else {
            let has_header = rows.has_header();
            changes.put(Position::FIRST, rows)?;
            let listing = |area| Listing { area, has_header, first_witness: 0, last_witness: 0, is_replacement: true };
            return Ok(changes.range.clone().map(listing));
        };
        let tables = Table::all_on(book, index)?;
        Survey { sheet: &sheet, index, strings: &strings, tables, left, is_1904: book.is_1904 }.place(rows)?
    };
    let new_rows = above.row + 1..=above.moved(rows.len(), 0)?.row;
    above.moved(rows.len() + usize::from(before.has_total), 0)?;
    if missing > 0 {
        make_room(book, index, before.body().end() + 1, missing)?;
    }

    let growth = Growth { table: &before, count: new_rows.end().saturating_sub(*before.body().end()) };
    let table = grow(book, &growth, &strings, effects)?;
    let source = book.package.read(&part)?;
    let sheet = Worksheet::parse(&source)?;
    let mut appender = Appender { sheet: &sheet, strings: &strings, changes, vacated: None };
    if growth.count > 0 && !table.is_list() {
        appender.make_room(&growth)?;
    }

    let model = model.map(|model| sheet.row(model)).transpose()?.flatten();
    let formulas = column_formulas(&sheet, &table, model.as_ref());
    for (number, values) in new_rows.zip(rows) {
        let row = sheet.row(number)?;
        if let Some(model) = &model {
            let columns = &table.area.columns;
            let is_written = |column| (above.column..).zip(&values).any(|(at, it)| at == column && !it.is_null());
            appender.imitate(model, number, row.as_ref(), |column| columns.contains(&column) || is_written(column));
        }
        appender.fill(&formulas, number, row.as_ref());
        appender.write(Position { row: number, ..above }, values, row.as_ref())?;
        for (&column, &source) in &formats {
            appender.changes.offer_format(Position { row: number, column }, source);
        }
    }

    let first_witness = before.body().start() - 1;
    let listing =
        |area| Listing { area, has_header: false, first_witness, last_witness: above.row, is_replacement: false };
    Ok(changes.range.clone().map(listing))
}

/// Adds the next `count` rows to a table or list without a total row, with the formats and formulas of its last row.
pub(super) fn extend(
    book: &mut Workbook,
    table: &Table,
    count: u32,
    changes: &mut Changes,
    effects: &mut Effects,
) -> Result<(), String> {
    if count == 0 {
        return Ok(());
    }

    let strings = Strings::load(book)?;
    let growth = Growth { table, count };
    let grown = grow(book, &growth, &strings, effects)?;
    let source = book.package.read(&book.sheets[table.sheet].part)?;
    let sheet = Worksheet::parse(&source)?;
    let model = table.body().next_back().map(|last| sheet.row(last)).transpose()?.flatten();
    let formulas = column_formulas(&sheet, &grown, model.as_ref());

    let mut appender = Appender { sheet: &sheet, strings: &strings, changes, vacated: None };
    for number in growth.gained().rows {
        let row = sheet.row(number)?;
        if let Some(model) = &model {
            appender.imitate(model, number, row.as_ref(), |column| table.area.columns.contains(&column));
        }
        appender.fill(&formulas, number, row.as_ref());
    }
    Ok(())
}

/// Lets references and filters follow, and returns the table with its new formulas.
fn grow(book: &mut Workbook, growth: &Growth, strings: &Strings, effects: &mut Effects) -> Result<Table, String> {
    let old = growth.table;
    if growth.count == 0 {
        return Ok(old.clone());
    }

    growth.follow(book, strings)?;
    effects.changed.push(growth.gained());
    if old.is_list() {
        extend_filter(book, old.sheet, &growth.gained())?;
        return Ok(old.clone());
    }
    let mut table = Table::load(book, old.part.clone(), old.sheet)?;
    table.grow(book, growth.count)?;
    Ok(table)
}

/// A formula that new rows repeat.
struct ColumnFormula {
    origin: Position,
    text: String,
    is_array: bool,
}

impl Appender<'_, '_> {
    /// Checks the cells that a table gains, and moves its total row to the last of them.
    fn make_room(&mut self, growth: &Growth) -> Result<(), String> {
        let Area { rows, columns } = growth.gained();
        for row in self.sheet.rows(rows.clone()) {
            let row = row?;
            if let Some((&column, _)) = row.cells.range(columns.clone()).find(|it| !self.strings.is_blank(it.1)) {
                return Err(growth.refusal(&format!("the content of {}", Position { row: row.number, column })));
            }
        }
        let (from, to) = (rows.start() - 1, *rows.end());
        let Some(total) = self.sheet.row(from)?.filter(|_| growth.table.has_total) else { return Ok(()) };
        let defaults = Columns::of(&self.sheet.root);
        for column in columns.clone() {
            let (old, new) = (Position { row: from, column }, Position { row: to, column });
            let (cell, default) = (total.cells.get(&column), defaults.style(column).unwrap_or(0));
            self.changes.format(new, cell.map_or(default, |cell| cell.number("s").unwrap_or(0)));
            let entry = match (self.sheet.formula_at(old), cell) {
                (Some(formula), _) if formula.array().is_some_and(|area| *area != only(old)) => {
                    return Err(growth.refusal(&format!("the array formula in {old}")));
                }
                (Some(it), _) => Entry::Formula { text: self.sheet.text(it).into(), is_array: it.array().is_some() },
                (None, Some(cell)) => Entry::Moved(Box::new((cell.tag(), cell.inner_xml().to_owned()))),
                (None, None) => continue,
            };
            self.changes.enter(new, entry);
            self.changes.enter(old, Entry::Content(Content::Blank));
            self.changes.format(old, default);
        }
        if let Some(height) = height(&total) {
            self.changes.heights.extend([(from, None), (to, Some(height))]);
        }
        self.vacated = Some(Area { rows: from..=from, columns });
        Ok(())
    }

    fn is_free(&self, position: Position, row: Option<&Row>) -> bool {
        self.vacated.as_ref().is_some_and(|area| area.contains(position))
            || row.and_then(|row| row.cells.get(&position.column)).is_none_or(|cell| self.strings.is_blank(cell))
    }

    /// Gives the free cells of a row the formats of `model`.
    fn imitate(&mut self, model: &Row, number: u32, row: Option<&Row>, is_wanted: impl Fn(u32) -> bool) {
        for (&column, cell) in &model.cells {
            let position = Position { row: number, column };
            let style = cell.number("s").unwrap_or(0);
            if is_wanted(column) && self.is_free(position, row) {
                self.changes.format(position, style);
            }
        }
        if let Some(height) = height(model) {
            self.changes.heights.insert(number, Some(height));
        }
    }

    fn fill(&mut self, formulas: &[ColumnFormula], number: u32, row: Option<&Row>) {
        for ColumnFormula { origin, text, is_array } in formulas {
            let position = Position { row: number, ..*origin };
            let is_unwritten = matches!(self.changes.entry(position), None | Some(Entry::Content(Content::Blank)));
            if is_unwritten && self.is_free(position, row) {
                self.changes
                    .enter(position, Entry::Formula { text: copied(text, *origin, position), is_array: *is_array });
            }
        }
    }

    fn write(&mut self, start: Position, values: Vec<Value>, row: Option<&Row>) -> Result<(), String> {
        for (right, value) in values.into_iter().enumerate() {
            let position = start.moved(0, right)?;
            match value.is_null() {
                true => self.changes.include(position),
                false if self.is_free(position, row) => self.changes.set(position, value)?,
                false => return Err(format!("the new row would overwrite {position}; empty that cell first")),
            }
        }
        Ok(())
    }
}

fn height(row: &Row) -> Option<String> {
    row.element.attribute("ht").filter(|_| row.element.flag("customHeight")).map(String::from)
}

/// The formulas of the columns of a table. Only Excel declares them, so a formula that the last rows repeat counts too.
fn column_formulas(sheet: &Worksheet, table: &Table, model: Option<&Row>) -> Vec<ColumnFormula> {
    let body = table.body();
    let repeated = |column| {
        let origin = Position { row: model?.number, column };
        let formula = sheet.formula_at(origin).filter(|it| it.array().is_none_or(|area| *area == only(origin)))?;
        let (text, above) = (sheet.text(formula).into_owned(), origin.row - 1);
        // A formula such as `=1+2` is a typed value. A balance starts with another formula in the first row.
        let is_repeated = body.contains(&above) && sheet.has_copy(formula, above)
            || above <= *body.start() && reads_row(&text, origin.row);
        is_repeated.then(|| ColumnFormula { origin, text, is_array: formula.array().is_some() })
    };
    let formula = |(column, declared): (u32, Option<(String, bool)>)| {
        let origin = Position { row: *body.start(), column };
        declared.map(|(text, is_array)| ColumnFormula { origin, text, is_array }).or_else(|| repeated(column))
    };
    table.area.columns.clone().zip(table.columns.iter().map(|it| it.formula.clone())).filter_map(formula).collect()
}

/// Adds the `gained` rows of a list to the filter of its sheet, and to the hidden name that repeats its range.
fn extend_filter(book: &mut Workbook, index: usize, gained: &Area) -> Result<(), String> {
    let part = &book.sheets[index].part;
    let source = book.package.read(part)?;
    let sheet = Worksheet::parse(&source)?;
    let Some((filter, old)) = sheet.root.child("autoFilter").and_then(|it| Some((it, area_of(it)?))) else {
        return Ok(());
    };
    let area = Area { rows: *old.rows.start()..=*gained.rows.end(), ..old.clone() };
    if !(gained.rows.start() - 1..*gained.rows.end()).contains(old.rows.end()) || !overlap(&area, gained) {
        return Ok(());
    }

    let mut patch = Patch::default();
    patch.set_tag(filter, &filter.tag().with("ref", address(&area)));
    book.package.apply(part, &source, patch);
    book.package.edit(&book.main.part, |root, patch| {
        for name in root.items("definedNames").iter().filter(|name| name.number("localSheetId") == Some(index)) {
            if name.attribute("name").is_some_and(|name| name == "_xlnm._FilterDatabase") {
                patch.set_text(name, &with_references(&name.text(), |_, old| Some(old.with_rows(area.rows.clone()))));
            }
        }
        Ok(())
    })
}
