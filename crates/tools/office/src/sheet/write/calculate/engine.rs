//! Copies the cells of a workbook into the library, and collects the results that can be trusted.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use fleet_tables::CELLS_MAX;
use fleet_tables::area::{Area, Position};
use fleet_tables::book::damaged;
use ironcalc_base::Model;
use ironcalc_base::expressions::parser::{Parser, new_parser_english};
use ironcalc_base::expressions::token::{Error, get_error_by_english_name};
use ironcalc_base::expressions::types::CellReferenceRC;
use ironcalc_base::types::{Cell, FormulaValue, Row, SpillValue};

use super::corrections::{Corrections, swap_breaks};
use super::day_order;
use super::expand::Expander;
use super::functions::hides_errors;
use super::results::{Cells, Saved};
use super::translate::{Mode, Shape, Translator, is_subtotal};
use crate::ooxml::xml::Element;
use crate::sheet::write::content::{parse_date, serial};
use crate::sheet::write::formula::{Kind, tokens};
use crate::sheet::write::reference::{address, only, top_left};
use crate::sheet::write::strings::{Strings, decoded};
use crate::sheet::write::syntax;
use crate::sheet::write::workbook::Workbook;
use crate::sheet::write::worksheet::{self, Formula, FormulaKind, Worksheet};

/// How many causes a refusal lists.
const CAUSES_MAX: usize = 10;

pub(super) struct Outcome {
    pub(super) cells: Cells,
    /// The number of formulas.
    pub(super) count: usize,
    /// The cells without a result that can be trusted. The results of those that depend on them mean nothing.
    pub(super) refused: Vec<(usize, Area)>,
    /// Some of these cells, each with its cause and a semicolon.
    pub(super) causes: String,
    /// Whether a text may be a date whose day and month can be swapped.
    pub(super) has_ambiguous_date: bool,
}

/// The cells that a formula fills.
struct Output {
    sheet: usize,
    area: Area,
    /// The error that the file has as its result.
    saved_error: Option<String>,
    guards: BTreeSet<&'static str>,
}

struct Engine<'b> {
    book: &'b Workbook<'b>,
    model: Model<'static>,
    parser: Parser<'static>,
    expander: Expander,
    strings: Strings,
    filtered: Vec<bool>,
    last_rows: Vec<u32>,
    now: f64,
    outputs: Vec<Output>,
    /// The ranges in formulas with `SUBTOTAL`.
    subtotal_ranges: Vec<(usize, Area)>,
    /// The cells with `SUBTOTAL` inside a larger formula. The library does not leave them out of other subtotals.
    inner_subtotals: BTreeSet<(usize, u32, u32)>,
    cell_count: usize,
    /// The first cell with each cause of a refusal.
    refusals: BTreeMap<String, (usize, Position)>,
    refused: Vec<(usize, Area)>,
    formula_count: usize,
    spoils_dates: bool,
    has_ambiguous_date: bool,
}

/// With `spoils_dates`, ambiguous texts are no dates; see [`day_order`].
pub(super) fn evaluate(book: &Workbook, spoils_dates: bool) -> Result<Outcome, String> {
    let source = book.package.read(&book.main.part)?;
    let precision = Element::parse(&source)?.child("calcPr").and_then(|it| it.attribute("fullPrecision"));
    if matches!(precision.as_deref(), Some("0" | "false")) {
        return Err(
            "the setting `precision as displayed` is not supported; calculate it in a spreadsheet program".to_owned()
        );
    }
    let mut engine = Engine::new(book, spoils_dates)?;
    for (index, part) in book.grids() {
        engine.load(index, &Worksheet::parse(&book.package.read(&part)?)?)?;
    }
    engine.check_subtotals();
    // The formulas that read a refused cell would hide its cause behind their own.
    let causes_of_formulas = engine.causes();
    engine.model.evaluate();
    let (mut cells, outputs) = (Cells::new(), std::mem::take(&mut engine.outputs));
    for output in &outputs {
        for at in positions(&output.area) {
            match engine.result(output, at) {
                Ok(Some(value)) => _ = cells.entry(output.sheet).or_default().insert(at, value),
                Ok(None) => engine.refuse(output.sheet, at, "its result is not supported".to_owned()),
                Err(cause) => engine.refuse(output.sheet, at, cause),
            }
        }
    }
    let causes = if causes_of_formulas.is_empty() { engine.causes() } else { causes_of_formulas };
    Ok(Outcome {
        cells,
        count: engine.formula_count,
        refused: engine.refused,
        causes,
        has_ambiguous_date: engine.has_ambiguous_date,
    })
}

impl<'b> Engine<'b> {
    fn new(book: &'b Workbook<'b>, spoils_dates: bool) -> Result<Self, String> {
        let names: Vec<_> = (0..book.sheets.len()).map(|index| format!("_{index}")).collect();
        let mut model = Model::new_empty("", "en", "UTC", "en")?;
        model.rename_sheet_by_index(0, "_0")?;
        names.iter().skip(1).try_for_each(|name| model.add_sheet(name))?;
        let mut filtered = vec![false; names.len()];
        let mut last_rows = vec![1; names.len()];
        for (index, part) in book.grids() {
            let source = book.package.read(&part)?;
            let sheet = Worksheet::parse(&source)?;
            let areas = sheet.formulas.iter().filter_map(Formula::array).chain(&sheet.extent);
            last_rows[index] = areas.map(|area| *area.rows.end()).fold(1, u32::max);
            let tables = book.package.relationships(&part)?.into_iter().filter(|link| link.kind == "table");
            for part in tables.map(|link| link.part).chain([part]) {
                let source = book.package.read(&part)?;
                if source.contains("filterColumn") {
                    let root = worksheet::stream(&source, |_| Ok(()))?;
                    filtered[index] |= root
                        .items("autoFilter")
                        .iter()
                        .any(|it| it.name() == "filterColumn" && !it.children.is_empty());
                }
            }
        }
        Ok(Self {
            book,
            model,
            parser: new_parser_english(names, Vec::new(), HashMap::new()),
            expander: Expander::new(book)?,
            strings: Strings::load(book)?,
            filtered,
            last_rows,
            now: serial(jiff::ZonedDateTime::now().datetime(), false),
            outputs: Vec::new(),
            subtotal_ranges: Vec::new(),
            inner_subtotals: BTreeSet::new(),
            cell_count: 0,
            refusals: BTreeMap::new(),
            refused: Vec::new(),
            formula_count: 0,
            spoils_dates,
            has_ambiguous_date: false,
        })
    }

    fn load(&mut self, index: usize, sheet: &Worksheet) -> Result<(), String> {
        self.formula_count += sheet.formulas.len();
        let arrays: Vec<_> = sheet.formulas.iter().filter_map(Formula::array).collect();
        let size = |area: &&Area| area.rows.size_hint().0 * area.columns.size_hint().0;
        self.count(arrays.iter().map(size).sum())?;
        let filled: BTreeSet<_> = arrays.into_iter().flat_map(positions).collect();
        for row in sheet.rows(..) {
            let row = row?;
            if row.element.flag("hidden") {
                let hidden = Row {
                    r: row.number as i32,
                    height: 0.0,
                    custom_format: false,
                    custom_height: false,
                    s: 0,
                    hidden: true,
                };
                self.model.workbook.worksheets[index].rows.push(hidden);
            }
            for (&column, cell) in row.cells.iter().filter(|(_, cell)| !cell.children.is_empty()) {
                let at = Position { row: row.number, column };
                self.count(1)?;
                let loaded = match sheet.formula_at(at) {
                    Some(formula) => self.add_formula(index, formula, &sheet.text(formula), cell),
                    None if filled.contains(&at) => Ok(()),
                    None => self.add_value(index, at, cell),
                };
                loaded.unwrap_or_else(|cause| self.refuse(index, at, cause));
            }
        }
        Ok(())
    }

    fn count(&mut self, cells: usize) -> Result<(), String> {
        self.cell_count += cells;
        if self.cell_count > CELLS_MAX { Err(format!("it has more than {CELLS_MAX} cells; split it")) } else { Ok(()) }
    }

    /// The text of a cell or of a constant, as the library gets it.
    fn screened(&mut self, text: &str) -> String {
        let spoiled = day_order::spoiled(text);
        self.has_ambiguous_date |= spoiled.is_some();
        spoiled.filter(|_| self.spoils_dates).unwrap_or_else(|| text.to_owned())
    }

    fn add_value(&mut self, index: usize, at: Position, cell: &Element) -> Result<(), String> {
        let text = self.screened(&self.strings.value(cell));
        let (row, column) = (at.row as i32, at.column as i32);
        let (sheet, wrong) =
            (&mut self.model.workbook.worksheets[index], || format!("the value `{text}` is not supported"));
        match cell.attribute("t").as_deref() {
            Some("s" | "inlineStr") => self.model.update_cell_with_text(index as u32, row, column, &swap_breaks(&text)),
            Some("str") => self.model.update_cell_with_text(index as u32, row, column, &swap_breaks(&decoded(&text))),
            _ if text.is_empty() => Ok(()),
            Some("b") => sheet.set_cell_with_boolean(row, column, text == "1" || text == "true", 0),
            Some("e") => sheet.set_cell_with_error(row, column, get_error_by_english_name(&text).ok_or_else(wrong)?, 0),
            Some("d") => sheet.set_cell_with_number(
                row,
                column,
                serial(parse_date(&text).ok_or_else(wrong)?, self.book.is_1904),
                0,
            ),
            _ => sheet.set_cell_with_number(row, column, text.trim().parse().map_err(|_| damaged(wrong()))?, 0),
        }
    }

    fn add_formula(&mut self, index: usize, formula: &Formula, text: &str, cell: &Element) -> Result<(), String> {
        let (at, area) = (formula.position, formula.array().cloned().unwrap_or(only(formula.position)));
        let (sheet, row, column) = (index as u32, at.row as i32, at.column as i32);
        let mode = match formula.kind {
            FormulaKind::DataTable(_) => return Err("a data table is not supported".to_owned()),
            FormulaKind::Plain | FormulaKind::Shared(_) => Mode::Plain,
            FormulaKind::Array(_) | FormulaKind::DynamicArray(_) => Mode::Array,
        };
        let (text, origin) = (decoded(text), CellReferenceRC { sheet: format!("_{index}"), row, column });
        let expanded = self.expander.expand(text.trim_start_matches('='), index, at, 0)?;
        // Every second piece is within quotes.
        let pieces = expanded.split('"').enumerate();
        let pieces =
            pieces.map(|(number, piece)| if number % 2 == 1 { self.screened(piece) } else { piece.to_owned() });
        let expanded = pieces.collect::<Vec<_>>().join("\"");
        syntax::check(&text)?;
        let node = self.parser.parse(&expanded, &origin);
        let translator = Translator {
            cell: origin,
            corrections: Corrections::new(at),
            filtered: &self.filtered,
            last_rows: &self.last_rows,
            is_1904: self.book.is_1904,
            now: self.now,
            hides_errors: tokens(&expanded)
                .any(|token| matches!(token.kind, Kind::Function(name) if hides_errors(name))),
        };
        let (text, shape) = translator.formula(&node, mode)?;
        let guards = translator.corrections.guards.into_inner();
        self.note_subtotals(index, at, &expanded, is_subtotal(&node));
        if shape == Shape::Single && matches!(formula.kind, FormulaKind::Array(_)) && area != only(at) {
            let (width, height) = (area.columns.size_hint().0 as i32, area.rows.size_hint().0 as i32);
            self.model.set_user_array_formula(sheet, row, column, width, height, &format!("={text}"))?;
        } else {
            self.model.update_cell_with_formula(sheet, row, column, format!("={text}"))?;
        }
        let is_error = cell.attribute("t").is_some_and(|kind| kind == "e");
        self.outputs.push(Output {
            sheet: index,
            area,
            guards,
            saved_error: is_error.then(|| self.strings.value(cell)),
        });
        Ok(())
    }

    fn note_subtotals(&mut self, index: usize, at: Position, expanded: &str, is_at_top: bool) {
        if !tokens(expanded).any(|it| matches!(it.kind, Kind::Function(name) if name.eq_ignore_ascii_case("SUBTOTAL")))
        {
            return;
        }
        self.inner_subtotals.extend((!is_at_top).then_some((index, at.column, at.row)));
        for token in tokens(expanded) {
            let Kind::Reference(reference) = token.kind else { continue };
            let sheet = token.sheet.and_then(|name| name[1..].parse().ok()).unwrap_or(index);
            self.subtotal_ranges.extend(reference.is_range().then(|| (sheet, reference.area())));
        }
    }

    fn check_subtotals(&mut self) {
        for (sheet, area) in std::mem::take(&mut self.subtotal_ranges) {
            let (top, bottom) = area.rows.into_inner();
            let find =
                |column| self.inner_subtotals.range((sheet, column, top)..=(sheet, column, bottom)).next().copied();
            if let Some((_, column, row)) = area.columns.into_iter().find_map(find) {
                let cause = "SUBTOTAL inside a larger formula is not supported in the range of another SUBTOTAL";
                self.refuse(sheet, Position { row, column }, cause.to_owned());
            }
        }
    }

    fn result(&self, output: &Output, at: Position) -> Result<Option<Saved>, String> {
        let Output { sheet, area, .. } = output;
        let cell = self.model.workbook.worksheets[*sheet].cell(at.row as i32, at.column as i32);
        let (size, first) = ((area.columns.size_hint().0 as i32, area.rows.size_hint().0 as i32), top_left(area));
        let value = match cell.as_deref() {
            Some(Cell::ArrayFormula { r, v, .. })
                if *r == size || matches!(v, FormulaValue::Error { .. }) && *r == (1, 1) =>
            {
                v.clone()
            }
            Some(Cell::CellFormula { v, .. }) => v.clone(),
            Some(Cell::SpillCell { a, v, .. }) if *a == (first.row as i32, first.column as i32) => match v.clone() {
                SpillValue::Boolean(flag) => FormulaValue::Boolean(flag),
                SpillValue::Number(number) => FormulaValue::Number(number),
                SpillValue::Text(text) => FormulaValue::Text(text),
                SpillValue::Error(error) => return trusted(&error, output).map(Some),
            },
            _ => return Err(format!("the result does not have the size of its array {}", address(area))),
        };
        Ok(match value {
            FormulaValue::Boolean(flag) => Some(Saved::Bool(flag)),
            FormulaValue::Number(number) => number.is_finite().then_some(Saved::Number(number)),
            FormulaValue::Text(text) => Some(Saved::text(swap_breaks(&text))?),
            FormulaValue::Error { ei, .. } => Some(trusted(&ei, output)?),
            FormulaValue::Unevaluated => None,
        })
    }

    fn refuse(&mut self, sheet: usize, at: Position, cause: String) {
        self.refused.push((sheet, only(at)));
        if self.refusals.len() < CAUSES_MAX {
            self.refusals.entry(cause).or_insert((sheet, at));
        }
    }

    fn causes(&self) -> String {
        let mut causes: Vec<_> = self.refusals.iter().map(|(cause, place)| (*place, cause)).collect();
        causes.sort();
        let line = |((sheet, at), cause): &((usize, Position), &String)| {
            format!("{}!{at}: {cause}; ", self.book.sheets[*sheet].name)
        };
        causes.iter().map(line).collect()
    }
}

fn positions(area: &Area) -> impl Iterator<Item = Position> {
    area.rows.clone().flat_map(|row| area.columns.clone().map(move |column| Position { row, column }))
}

/// The library also gives `#VALUE!` and `#NUM!` for inputs that only Excel understands, such as a local date as text.
fn trusted(error: &Error, output: &Output) -> Result<Saved, String> {
    let name = error.to_string();
    match error {
        Error::DIV | Error::NA | Error::REF => Ok(Saved::Error(name)),
        Error::VALUE | Error::NUM | Error::NULL if output.saved_error.as_ref() == Some(&name) => Ok(Saved::Error(name)),
        Error::VALUE | Error::NUM => Err(format!("it gives {name}, so an input is wrong or not supported")),
        Error::CIRC if output.guards.is_empty() => {
            Err("it depends on a circular reference or on a refused cell".to_owned())
        }
        Error::CIRC => {
            let guards: String = output.guards.iter().map(|guard| format!("{guard}, or ")).collect();
            Err(format!("it {guards}depends on a circular reference"))
        }
        Error::SPILL => Err("the result is larger than its array".to_owned()),
        _ => Err("this form of formula or one of its inputs is not supported".to_owned()),
    }
}
