//! Finds what ends a list without a formula: notes, and totals that someone has typed. It asks the reader of tables.

use fleet_tables::{Aside, AsideKind, Doubt, Doubtful, Header, Search, find};
use serde_json::{Value, json};

use super::list::{FOOTER_ROWS_MAX, List};
use super::worksheet::{Row, is_number};

/// How many rows from the bottom show what the records are like.
const SAMPLE_ROWS_MAX: u32 = 1000;

impl List<'_, '_> {
    /// The first of the notes that lead to the `last` row. Fails if a typed total would miss new records.
    pub(super) fn start_of_notes(&self, header: u32, is_named: bool, last: u32) -> Result<Option<u32>, String> {
        let first = last.saturating_sub(SAMPLE_ROWS_MAX).max(header + 1);
        let mut rows = Vec::new();
        for row in self.sheet.rows(header..=header).chain(self.sheet.rows(first..(last + 1).max(first))) {
            let row = row?;
            if !self.is_sum(&row) {
                rows.push(self.values(&row));
            }
        }

        let header = if is_named { Header::First } else { Header::Unknown };
        let Ok(found) = find(rows, &Search { header, columns: &[], doubtful: Doubtful::Skip }) else { return Ok(None) };
        let last_record = found.rows.last().map_or(0, |row| row.number);
        let is_total = |Aside { row, kind }: &&Aside| match kind {
            AsideKind::Total => row.number + FOOTER_ROWS_MAX as usize > last as usize,
            AsideKind::Doubtful(Doubt::Total | Doubt::WrongTotal | Doubt::Charge) => row.number > last_record,
            _ => false,
        };
        let mut totals = found.set_aside.iter().filter(is_total);
        if let Some(total) = totals.clone().find(|total| total.row.number > last_record).or_else(|| totals.next_back())
        {
            return Err(format!(
                "row {} looks like a total that would not include the new rows; \
                 give it a formula such as `=SUM(B2:B9)`, or choose their place with `at`",
                total.row.number
            ));
        }

        let notes = found.set_aside.iter().rev().take_while(|it| it.kind == AsideKind::Note);
        let Some(start) = notes.last().and_then(|note| u32::try_from(note.row.number).ok()) else { return Ok(None) };
        // Without an empty row above it, a note may be a record that has only a text.
        Ok(self.last_taken(&(start - 1..=start - 1), None)?.is_none().then_some(start))
    }

    /// A formula counts as 0, because it may have no result.
    fn values(&self, row: &Row) -> fleet_tables::Row {
        let filled = row.cells.range(self.columns.clone()).filter(|(_, cell)| !self.strings.is_blank(cell));
        let mut cells = Vec::new();
        for (column, cell) in filled {
            let text = self.strings.value(cell);
            cells.resize((column - self.columns.start()) as usize, Value::Null);
            cells.push(match cell.child("f") {
                Some(_) => json!(0),
                None if is_number(cell) => json!(text.parse::<f64>().ok()),
                None => text.into(),
            });
        }
        fleet_tables::Row { number: row.number as usize, cells }
    }
}
