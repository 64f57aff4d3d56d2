//! Finds the cells that formulas add up. `SUM` and `AVERAGE` leave out a text without an error, even if it is `10.50`.

use std::collections::{BTreeSet, HashSet};

use fleet_tables::area::{Area, Position};

use super::area_index::AreaIndex;
use super::changes::{Changes, Entry};
use super::content::Content;
use super::inputs::Resolver;
use super::operands::operands;
use super::reference::only;
use super::spelling::Numeral;
use super::stale::all_tables;
use super::strings::Strings;
use super::workbook::Workbook;
use super::worksheet::{self, Worksheet};

pub(super) struct Sums {
    resolver: Resolver,
    /// The ranges that are added up, with their sheets.
    ranges: Vec<(usize, Area)>,
}

impl Sums {
    /// The sums in all cells of a workbook.
    pub(super) fn of_book(book: &Workbook) -> Result<Self, String> {
        let mut sums = Self::none(book)?;
        for (index, part) in book.grids() {
            let source = book.package.read(&part)?;
            let sheet = Worksheet::parse(&source)?;
            for formula in &sheet.formulas {
                sums.observe(&sheet.text(formula), index, formula.position);
            }
        }
        Ok(sums)
    }

    pub(super) fn none(book: &Workbook) -> Result<Self, String> {
        Ok(Self { resolver: Resolver::new(book.sheet_names(), all_tables(book)?, book.names()?), ranges: Vec::new() })
    }

    /// Adds the formulas that a `sheet` gets.
    pub(super) fn with_changes(mut self, sheet: usize, changes: &Changes) -> Self {
        for (position, change) in &changes.cells {
            if let Some(Entry::Content(Content::Formula(text)) | Entry::Formula { text, .. }) = &change.entry {
                self.observe(text, sheet, *position);
            }
        }
        self
    }

    fn observe(&mut self, formula: &str, sheet: usize, position: Position) {
        for operand in operands(formula).into_iter().filter(|operand| operand.is_added) {
            self.ranges.extend(self.resolver.operand(operand.token, sheet, Some(position)).unwrap_or_default());
        }
    }

    pub(super) fn ranges_on(&self, sheet: usize) -> impl Iterator<Item = &Area> {
        self.ranges.iter().filter(move |(index, _)| *index == sheet).map(|(_, area)| area)
    }

    /// Fails if a sum would leave out a text that reads as an amount.
    pub(super) fn require_numbers(&self, book: &Workbook) -> Result<(), String> {
        if self.ranges.is_empty() {
            return Ok(());
        }

        let strings = Strings::load(book)?;
        for (sheet, part) in book.grids().into_iter().filter(|(sheet, _)| self.ranges_on(*sheet).next().is_some()) {
            let amounts = amounts_in_texts(&book.package.read(&part)?, &strings)?;
            // A sum of a whole column includes its name, which may be a year.
            let values = amounts.iter().filter(|amount| !amount.is_topmost).map(|amount| amount.position);
            let mut missed = covered(values, self.ranges_on(sheet));
            let bounded = self.ranges_on(sheet).filter(|area| area.rows != Area::ALL.rows);
            missed.extend(covered(amounts.iter().map(|amount| amount.position), bounded));

            if let Some(Amount { position, text, .. }) = amounts.iter().find(|it| missed.contains(&it.position)) {
                return Err(format!(
                    "a sum or an average would leave out {}!{position}, because `{text}` is a text; \
                     write a number there, for example by reading the column with the type `number` in `columns`",
                    book.sheets[sheet].name
                ));
            }
        }
        Ok(())
    }
}

/// The `cells` that are in one of the `ranges`.
pub(super) fn covered<'a>(
    cells: impl Iterator<Item = Position>,
    ranges: impl Iterator<Item = &'a Area>,
) -> BTreeSet<Position> {
    let mut ranges = ranges.peekable();
    if ranges.peek().is_none() {
        return BTreeSet::new();
    }

    let cells: Vec<_> = cells.collect();
    let mut index = AreaIndex::new(cells.iter().copied().map(only).zip(0..).collect());
    ranges.flat_map(|area| index.take(area)).map(|number| cells[number]).collect()
}

/// A cell whose text reads as an amount.
struct Amount {
    position: Position,
    text: String,
    /// Whether no cell above it has content.
    is_topmost: bool,
}

fn amounts_in_texts(sheet: &str, strings: &Strings) -> Result<Vec<Amount>, String> {
    let mut amounts = Vec::new();
    let mut filled_columns = HashSet::new();
    worksheet::stream(sheet, |row| {
        for (&column, cell) in row.cells.iter().filter(|(_, cell)| !strings.is_blank(cell)) {
            let is_topmost = filled_columns.insert(column);
            let is_text = cell.attribute("t").is_some_and(|kind| matches!(&*kind, "s" | "str" | "inlineStr"));
            if !is_text || cell.child("f").is_some() {
                continue;
            }

            let text = strings.value(cell);
            if Numeral::of(&text).is_some_and(|numeral| numeral != Numeral::Code) {
                amounts.push(Amount { position: Position { row: row.number, column }, text, is_topmost });
            }
        }
        Ok(())
    })?;
    Ok(amounts)
}
