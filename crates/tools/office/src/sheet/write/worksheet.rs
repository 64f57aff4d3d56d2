//! An index of the XML of one sheet. It keeps the place of each row and formula, and parses a row only on request.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::ops::{Range, RangeBounds};

use fleet_tables::area::{Area, Position};
use fleet_tables::book::damaged;

use super::formula;
use super::reference::{Reference, bounds, only, top_left};
use crate::ooxml::xml::Element;

pub(super) struct Worksheet<'a> {
    source: &'a str,
    /// Without the rows.
    pub(super) root: Element<'a>,
    rows: BTreeMap<u32, Range<usize>>,
    /// Sorted by position.
    pub(super) formulas: Vec<Formula<'a>>,
    /// The position in `formulas` of the cell that has the text of each group.
    groups: HashMap<u32, usize>,
    /// The bounds of all cells, also of those that only have a format.
    pub(super) extent: Option<Area>,
    /// The first column with a value or a formula.
    pub(super) left: Option<u32>,
}

pub(super) struct Row<'a> {
    pub(super) number: u32,
    /// Without the cells.
    pub(super) element: Element<'a>,
    /// By column.
    pub(super) cells: BTreeMap<u32, Element<'a>>,
}

pub(super) struct Formula<'a> {
    pub(super) position: Position,
    pub(super) kind: FormulaKind,
    pub(super) has_result: bool,
    /// Empty in all cells of a group but one.
    text: Cow<'a, str>,
    cell: Range<usize>,
}

#[derive(PartialEq)]
pub(super) enum FormulaKind {
    Plain,
    /// One of a group of cells that share a text.
    Shared(u32),
    /// It fills this area.
    Array(Area),
    /// It fills this area now, and another one with other inputs.
    DynamicArray(Area),
    /// It fills this area with results of other formulas.
    DataTable(Area),
}

impl<'a> Worksheet<'a> {
    pub(super) fn parse(source: &'a str) -> Result<Self, String> {
        let (mut rows, mut formulas, mut extent, mut left) = (Vec::new(), Vec::new(), None, None::<u32>);
        let root = stream(source, |row| {
            for (&column, cell) in &row.cells {
                let position = Position { row: row.number, column };
                extent = bounds(extent.take().into_iter().chain([only(position)]));
                if left.is_none_or(|left| column < left) && cell.children.iter().any(|it| !it.inner_xml().is_empty()) {
                    left = Some(column);
                }
                formulas.extend(Formula::of(cell, position));
            }
            rows.push((row.number, row.element.span));
            Ok(())
        })?;
        let group = |(index, formula): (usize, &Formula)| match formula.kind {
            FormulaKind::Shared(group) if !formula.text.is_empty() => Some((group, index)),
            _ => None,
        };
        let groups = formulas.iter().enumerate().rev().filter_map(group).collect();
        Ok(Self { source, root, rows: rows.into_iter().collect(), formulas, groups, extent, left })
    }

    /// The element that contains the rows.
    pub(super) fn data(&self) -> Result<&Element<'a>, String> {
        self.root.child("sheetData").ok_or_else(|| damaged("a sheet has no list of rows"))
    }

    pub(super) fn row(&self, number: u32) -> Result<Option<Row<'a>>, String> {
        self.rows(number..=number).next().transpose()
    }

    pub(super) fn rows(
        &self,
        numbers: impl RangeBounds<u32>,
    ) -> impl DoubleEndedIterator<Item = Result<Row<'a>, String>> {
        self.rows.range(numbers).map(|(number, span)| Row::new(Element::parse_at(self.source, span.clone())?, *number))
    }

    /// Where the XML of the first row below `number` starts.
    pub(super) fn next_row_start(&self, number: u32) -> Option<usize> {
        self.rows.range(number + 1..).next().map(|(_, span)| span.start)
    }

    pub(super) fn formula_at(&self, position: Position) -> Option<&Formula<'a>> {
        self.formulas.binary_search_by_key(&position, |formula| formula.position).ok().map(|at| &self.formulas[at])
    }

    /// The cell that has the text of a group.
    pub(super) fn leader(&self, group: u32) -> Option<&Formula<'a>> {
        self.groups.get(&group).map(|index| &self.formulas[*index])
    }

    /// The text of a formula as its cell shows it.
    pub(super) fn text<'f>(&self, formula: &'f Formula) -> Cow<'f, str> {
        if let (FormulaKind::Shared(group), "") = (&formula.kind, &*formula.text)
            && let Some(leader) = self.leader(*group)
        {
            return formula::copied(&leader.text, leader.position, formula.position).into();
        }
        Cow::Borrowed(&formula.text)
    }

    /// Whether this `row` has a copy of a formula in the same column.
    pub(super) fn has_copy(&self, formula: &Formula, row: u32) -> bool {
        let position = Position { row, ..formula.position };
        let copy = || formula::copied(&self.text(formula), formula.position, position);
        self.formula_at(position).is_some_and(|other| self.text(other) == copy())
    }

    /// Whether the cell above or below a formula has a copy of it.
    pub(super) fn is_filled_down(&self, formula: &Formula) -> bool {
        self.has_copy(formula, formula.position.row - 1) || self.has_copy(formula, formula.position.row + 1)
    }

    pub(super) fn cell_of(&self, formula: &Formula) -> Result<Element<'a>, String> {
        Element::parse_at(self.source, formula.cell.clone())
    }
}

/// Calls `visit` with each row of a sheet, and returns the rest of the sheet.
pub(super) fn stream<'a>(
    source: &'a str,
    mut visit: impl FnMut(Row<'a>) -> Result<(), String>,
) -> Result<Element<'a>, String> {
    let mut previous = 0;
    Element::stream(source, "sheetData", |element| {
        // Numbers of rows and addresses of cells are optional.
        let of_first_cell = || Some(position(element.child("c")?)?.row);
        let number = element.number("r").or_else(of_first_cell).unwrap_or(previous + 1);
        if number <= previous || !Area::ALL.rows.contains(&number) {
            return Err(damaged(format!("row {number} follows row {previous}")));
        }
        previous = number;
        visit(Row::new(element, number)?)
    })
}

/// Whether a cell holds a number or a date that is no result of a formula.
pub(super) fn is_number(cell: &Element) -> bool {
    let has_value = cell.child("v").is_some_and(|value| !value.inner_xml().is_empty());
    has_value && cell.child("f").is_none() && cell.attribute("t").is_none_or(|kind| kind == "n")
}

/// The area in the attribute `ref`.
pub(super) fn area_of(element: &Element) -> Option<Area> {
    Reference::parse(&element.attribute("ref")?).map(Reference::area)
}

fn position(cell: &Element) -> Option<Position> {
    Reference::parse(&cell.attribute("r")?).map(|reference| top_left(&reference.area()))
}

impl<'a> Row<'a> {
    fn new(mut element: Element<'a>, number: u32) -> Result<Self, String> {
        let (mut cells, mut previous) = (BTreeMap::new(), 0);
        for cell in element.children.extract_if(.., |child| child.name() == "c") {
            let at = position(&cell).unwrap_or(Position { row: number, column: previous + 1 });
            if at.column <= previous || at.row != number {
                return Err(damaged(format!("the cell {at} is out of order")));
            }
            previous = at.column;
            cells.insert(at.column, cell);
        }
        Ok(Self { number, element, cells })
    }
}

impl<'a> Formula<'a> {
    fn of(cell: &Element<'a>, position: Position) -> Option<Self> {
        let (formula, span) = (cell.child("f")?, cell.span.clone());
        let area = || area_of(formula).unwrap_or(only(position));
        let kind = match (formula.attribute("t").as_deref(), formula.number("si")) {
            (Some("shared"), Some(group)) => FormulaKind::Shared(group),
            (Some("array"), _) if cell.attribute("cm").is_some() => FormulaKind::DynamicArray(area()),
            (Some("array"), _) => FormulaKind::Array(area()),
            (Some("dataTable"), _) => FormulaKind::DataTable(area()),
            // An empty formula marks a cell that an array fills.
            _ if formula.inner_xml().is_empty() => return None,
            _ => FormulaKind::Plain,
        };
        Some(Self { position, kind, has_result: cell.child("v").is_some(), text: formula.text(), cell: span })
    }

    /// The area of a formula that fills one.
    pub(super) fn array(&self) -> Option<&Area> {
        match &self.kind {
            FormulaKind::Array(area) | FormulaKind::DynamicArray(area) | FormulaKind::DataTable(area) => Some(area),
            FormulaKind::Plain | FormulaKind::Shared(_) => None,
        }
    }
}
