//! The widths and default styles of the columns of a sheet. One entry describes a run of columns.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::worksheet::Row;
use crate::ooxml::xml::{Element, Patch, Tag};

/// The width of a column in characters, unless its sheet has another default.
const DEFAULT_WIDTH: f64 = 8.43;

pub(super) struct Columns<'e, 'a> {
    sheet: &'e Element<'a>,
    /// By their first column.
    runs: BTreeMap<u32, (RangeInclusive<u32>, &'e Element<'a>)>,
    widened: BTreeMap<u32, f64>,
}

impl<'e, 'a> Columns<'e, 'a> {
    pub(super) fn of(sheet: &'e Element<'a>) -> Self {
        let run = |entry: &'e Element<'a>| {
            let first: u32 = entry.number("min")?;
            Some((first, (first..=entry.number("max")?, entry)))
        };
        Self { sheet, runs: sheet.items("cols").iter().filter_map(run).collect(), widened: BTreeMap::new() }
    }

    pub(super) fn style(&self, column: u32) -> Option<usize> {
        self.entry(column)?.number("style")
    }

    /// The style of a cell. A missing one has that of its row, or else that of its column.
    pub(super) fn style_of_cell(&self, row: Option<&Row>, column: u32) -> usize {
        let of_row = row.map(|row| &row.element).filter(|row| row.flag("customFormat")).and_then(|row| row.number("s"));
        let cell = row.and_then(|row| row.cells.get(&column));
        cell.map_or_else(|| of_row.or(self.style(column)), |cell| cell.number("s")).unwrap_or(0)
    }

    /// Makes a column at least this wide.
    pub(super) fn widen(&mut self, column: u32, width: f64) {
        let own = self.widened.get(&column).copied().or_else(|| self.entry(column)?.number("width"));
        let default = || self.sheet.child("sheetFormatPr")?.number("defaultColWidth");
        if own.or_else(default).unwrap_or(DEFAULT_WIDTH) < width {
            self.widened.insert(column, width);
        }
    }

    fn entry(&self, column: u32) -> Option<&'e Element<'a>> {
        self.runs.range(..=column).next_back().filter(|(_, (run, _))| run.contains(&column)).map(|(_, run)| run.1)
    }

    /// Saves the new widths. `data` is the element with the rows.
    pub(super) fn save(self, data: &Element, patch: &mut Patch) {
        if self.widened.is_empty() {
            return;
        }
        let mut entries = BTreeMap::new();
        let mut add = |first: u32, last: u32, tag: Tag| {
            if first <= last {
                entries.insert(first, tag.with("min", first).with("max", last).around(""));
            }
        };
        for (run, entry) in self.runs.values() {
            let mut first = *run.start();
            for column in self.widened.keys().filter(|column| run.contains(column)) {
                add(first, column - 1, entry.tag());
                first = column + 1;
            }
            add(first, *run.end(), entry.tag());
        }
        for (&column, width) in &self.widened {
            let tag = self.entry(column).map_or_else(|| data.new_tag("col"), Element::tag);
            add(column, column, tag.with("width", width).with("customWidth", 1));
        }
        let xml: String = entries.into_values().collect();
        match self.sheet.child("cols") {
            Some(list) => patch.replace(list, list.tag().around(&xml)),
            None => patch.insert(data.span.start, data.new_tag("cols").around(&xml)),
        }
    }
}
