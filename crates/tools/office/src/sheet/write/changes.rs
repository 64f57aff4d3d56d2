//! The changes to the cells of one sheet, before they become XML.

use std::collections::{BTreeMap, HashSet};

use fleet_tables::area::{Area, Position};
use fleet_tool_server::files::table::{Record, arrange};
use serde_json::{Value, json};

use super::content::{Content, checked, tagged};
use super::reference::{address, bounds, only, top_left};
use super::styles::FormatSource;
use super::worksheet::{FormulaKind, Worksheet, area_of};
use crate::ooxml::xml::Tag;

#[derive(Default)]
pub(super) struct Changes {
    pub(super) cells: BTreeMap<Position, Change>,
    /// New heights of rows; `None` is the default height.
    pub(super) heights: BTreeMap<u32, Option<String>>,
    /// The bounds of the cells that the caller has given.
    pub(super) range: Option<Area>,
}

/// A cell keeps its style or its entry where this has none.
#[derive(Default)]
pub(super) struct Change {
    pub(super) style: Option<usize>,
    /// It applies if the style has no number format.
    pub(super) fallback: Option<FormatSource>,
    /// The code of a new number format, and the width in characters that the cell needs with it.
    pub(super) number_format: Option<(String, usize)>,
    pub(super) entry: Option<Entry>,
}

pub(super) enum Entry {
    /// A value of the caller.
    Content(Content),
    /// Text that stays text in any cell.
    Label(String),
    /// A formula from another place in the workbook.
    Formula { text: String, is_array: bool },
    /// The tag and the content of another cell.
    Moved(Box<(Tag, String)>),
    /// The formula that the cell has shared so far. Its result stays.
    Unshared(String),
}

/// Rows to write.
pub(super) struct Rows {
    pub(super) records: Vec<Record>,
    pub(super) columns: Vec<String>,
    pub(super) header: bool,
    /// Whether the order of the columns is only that of the keys of objects.
    pub(super) is_order_free: bool,
}

impl Rows {
    pub(super) fn has_header(&self) -> bool {
        self.header && !self.columns.is_empty()
    }
}

impl Changes {
    pub(super) fn set(&mut self, position: Position, value: Value) -> Result<(), String> {
        let entry = match tagged(&value, "text") {
            Some(text) => checked(text.to_owned()).map(Entry::Label),
            None => Content::new(value).map(Entry::Content),
        };
        self.enter(position, entry.map_err(|reason| format!("{position}: {reason}"))?);
        self.include(position);
        Ok(())
    }

    /// Writes the header and the rows from `start`.
    pub(super) fn put(&mut self, start: Position, Rows { records, columns, header, .. }: Rows) -> Result<(), String> {
        let head = (header && !columns.is_empty()).then(|| columns.iter().map(|name| json!(name)).collect());
        for (down, row) in head.into_iter().chain(arrange(records, &columns)?).enumerate() {
            for (right, value) in row.into_iter().enumerate() {
                self.set(start.moved(down, right)?, value)?;
            }
        }
        Ok(())
    }

    pub(super) fn enter(&mut self, position: Position, entry: Entry) {
        self.cells.entry(position).or_default().entry = Some(entry);
    }

    pub(super) fn format(&mut self, position: Position, style: usize) {
        self.cells.entry(position).or_default().style = Some(style);
    }

    /// Offers a number format to a cell that gets an entry.
    pub(super) fn offer_format(&mut self, position: Position, source: FormatSource) {
        if let Some(change) = self.cells.get_mut(&position).filter(|change| change.entry.is_some()) {
            change.fallback = Some(source);
        }
    }

    /// Adds a cell to the range of the result.
    pub(super) fn include(&mut self, position: Position) {
        self.range = bounds(self.range.take().into_iter().chain([only(position)]));
    }

    pub(super) fn entry(&self, position: Position) -> Option<&Entry> {
        self.cells.get(&position)?.entry.as_ref()
    }

    /// The new entries in an area.
    fn entries_in(&self, area: &Area) -> impl Iterator<Item = (Position, &Entry)> {
        let mut next = top_left(area);
        // Each step skips the cells beside the area.
        let inside = std::iter::from_fn(move || {
            loop {
                let (&at, change) = self.cells.range(next..).next().filter(|(at, _)| at.row <= *area.rows.end())?;
                if area.contains(at) {
                    next = Position { column: at.column + 1, ..at };
                    return Some((at, change));
                }
                let row = at.row + u32::from(at.column > *area.columns.end());
                next = Position { row, column: *area.columns.start() };
            }
        });
        inside.filter_map(|(at, change)| Some((at, change.entry.as_ref()?)))
    }

    /// Fails for entries that a spreadsheet program would not show or not keep.
    pub(super) fn check(&self, sheet: &Worksheet) -> Result<(), String> {
        for area in sheet.formulas.iter().filter_map(|formula| formula.array()) {
            let size = area.rows.size_hint().0 * area.columns.size_hint().0;
            if let Some((at, _)) = self.entries_in(area).next().filter(|_| self.entries_in(area).count() < size) {
                let area = address(area);
                return Err(format!("{at} is part of the array formula in {area}; write all of its cells or none"));
            }
        }
        let is_blank = |entry: &Entry| match entry {
            Entry::Content(Content::Text(text)) => text.is_empty(),
            other => matches!(other, Entry::Content(Content::Blank)),
        };
        for area in sheet.root.items("mergeCells").iter().filter_map(area_of) {
            let first = top_left(&area);
            if let Some((at, _)) = self.entries_in(&area).find(|(at, entry)| *at != first && !is_blank(entry)) {
                return Err(format!("{at} is hidden in the merged cells {}; write to {first}", address(&area)));
            }
        }
        Ok(())
    }

    /// Gives cells their own formula if the cell that has its text is overwritten.
    pub(super) fn unshare(&mut self, sheet: &Worksheet) {
        let shared = sheet.formulas.iter().filter_map(|formula| match formula.kind {
            FormulaKind::Shared(group) => Some((group, formula)),
            _ => None,
        });
        let is_lost = |group: &u32| sheet.leader(*group).is_some_and(|leader| self.entry(leader.position).is_some());
        let lost: HashSet<_> = shared.clone().map(|(group, _)| group).filter(is_lost).collect();
        for (_, formula) in shared.filter(|(group, _)| lost.contains(group)) {
            if self.entry(formula.position).is_none() {
                self.enter(formula.position, Entry::Unshared(sheet.text(formula).into_owned()));
            }
        }
    }
}
