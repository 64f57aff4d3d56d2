//! Matches the keys of rows with the names of columns, regardless of letter case, spacing and order.

use fleet_tables::area::{Area, Position};
use fleet_tables::position_of;
use fleet_tool_server::files::table::{Record, keys, unique_names};
use serde_json::{Value, json};

use super::changes::Rows;
use super::strings::Strings;
use super::worksheet::{Row, Worksheet};

/// How many rows from the top may be a title above the header.
pub(super) const HEADER_ROWS_MAX: usize = 20;

impl Rows {
    pub(super) fn new(mut records: Vec<Record>, columns: Option<Vec<String>>, header: bool) -> Result<Self, String> {
        let keys = keys(&records);
        if keys.len() > *Area::ALL.columns.end() as usize && columns.is_none() {
            return Err(format!("the rows have {} different keys; choose some in `columns`", keys.len()));
        }

        let Some(columns) = columns else {
            let twins = |(index, key)| Some((&keys[position_of(&keys[..index], key)?], key));
            if let Some((one, other)) = keys.iter().map(String::as_str).enumerate().find_map(twins) {
                return Err(format!(
                    "the rows have the keys `{one}` and `{other}`; list one of them in `columns` to join them, \
                     or both to keep them apart"
                ));
            }
            let is_order_free = records.iter().all(|record| matches!(record, Record::Object(_)));
            return Ok(Self { records, columns: keys, header, is_order_free });
        };

        for key in keys.iter().filter(|key| !columns.contains(key)) {
            let Some(index) = position_of(&columns, key) else { continue };
            for record in &mut records {
                if let Record::Object(members) = record
                    && let Some(value) = members.remove(key)
                {
                    members.entry(&columns[index]).or_insert(value);
                }
            }
        }
        Ok(Self { records, columns, header, is_order_free: false })
    }

    /// Orders the columns as the header does that the `sheet` has at or above `start`.
    ///
    /// Returns the columns of the sheet between them, which the rows must not change.
    pub(super) fn follow_header(
        &mut self,
        sheet: &Worksheet,
        strings: &Strings,
        start: Position,
        is_cleared: bool,
    ) -> Result<Vec<u32>, String> {
        let numbers = if self.header { start.row..start.row + 1 } else { 1..start.row };
        for row in sheet.rows(numbers).take(HEADER_ROWS_MAX) {
            let mut names = names(&row?, strings, start.column);
            let places: Vec<_> = self.columns.iter().map(|name| position_of(&names, name)).collect();
            let width = places.iter().flatten().max().map_or(0, |last| last + 1);
            if self.is_order_free && !places.contains(&None) && (!is_cleared || width == places.len()) {
                names.truncate(width);
                for (name, place) in self.columns.drain(..).zip(places.iter().flatten()) {
                    names[*place] = name;
                }
                self.columns = names;
                let gaps = (0..width).zip(start.column..).filter(|(index, _)| !places.contains(&Some(*index)));
                return Ok(gaps.map(|(_, column)| column).collect());
            }

            let moved = places.iter().enumerate().find(|(index, place)| place.is_some_and(|place| place != *index));
            if let Some((index, _)) = moved.filter(|_| self.header && !is_cleared) {
                return Err(format!(
                    "the column `{}` would move away from its formats and formulas; \
                     give the columns of the sheet, which are {}, or set `clear`",
                    self.columns[index],
                    names.join(", ")
                ));
            }
        }
        Ok(Vec::new())
    }
}

/// The names in a `row`, from the column `left`.
fn names(row: &Row, strings: &Strings, left: u32) -> Vec<String> {
    let right = row.cells.iter().rfind(|(_, cell)| !strings.is_blank(cell)).map_or(0, |(column, _)| *column);
    let value = |column| json!(row.cells.get(&column).map(|cell| strings.value(cell)));
    unique_names(&(left..=right).map(value).collect::<Vec<Value>>())
}
