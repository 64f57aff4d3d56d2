//! Writes a part of a table as the result of a tool.
//!
//! The rows go straight into the text of the result. As objects, each would need its own copy of all names.

use std::io;

use fleet_tables::{Row, Table};
use serde::{Serialize, Serializer};
use serde_json::Value;

use super::table::set_aside;
use super::{CONTENT_BYTES_MAX, exceeds};
use crate::{Failure, Json};

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Page<'a> {
    columns: Option<&'a [String]>,
    rows: Vec<ShownRow<'a>>,
    row_numbers: Vec<usize>,
    count: usize,
    total: usize,
    set_aside: Value,
    #[serde(flatten)]
    further: &'a Value,
}

/// An object if the columns have names, otherwise an array.
struct ShownRow<'a> {
    names: Option<&'a [String]>,
    cells: &'a [Value],
    blank: &'a Value,
}

impl Serialize for ShownRow<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.names {
            Some(names) => {
                serializer.collect_map(names.iter().zip(self.cells.iter().chain(std::iter::repeat(self.blank))))
            }
            None => self.cells.serialize(serializer),
        }
    }
}

/// At most `limit` rows of `table` after the first `offset`, and the members of the object `further`. `blank` fills short rows.
///
/// # Errors
/// If the part exceeds the limit of a result.
pub fn page(
    table: &Table,
    offset: usize,
    limit: Option<usize>,
    blank: &Value,
    further: &Value,
) -> Result<Json, Failure> {
    let names = table.columns.as_deref();
    let total = table.rows.len();
    let mut page = Page {
        columns: names,
        rows: Vec::new(),
        row_numbers: Vec::new(),
        count: 0,
        total,
        set_aside: set_aside(&table.set_aside),
        further,
    };

    let mut size = Size::default();
    size.add(&page);
    for Row { number, cells } in table.rows.iter().skip(offset).take(limit.unwrap_or(usize::MAX)) {
        let row = ShownRow { names, cells, blank };
        size.add(&row);
        size.add(number);
        if size.bytes > CONTENT_BYTES_MAX {
            let advice = format!("read the {total} rows in parts with `offset` and a `limit` below {}", page.count);
            return Err(exceeds(CONTENT_BYTES_MAX, &advice));
        }

        page.rows.push(row);
        page.row_numbers.push(*number);
        page.count += 1;
    }
    Json::write(&page).map_err(|error| Failure::invalid(format!("cannot write the rows: {error}")))
}

/// Counts the bytes of JSON.
#[derive(Default)]
struct Size {
    bytes: usize,
}

impl Size {
    /// Adds `item`, and the comma after it.
    fn add(&mut self, item: &impl Serialize) {
        // Writing the whole result reports the error.
        let _ = serde_json::to_writer(&mut *self, item);
        self.bytes += 1;
    }
}

impl io::Write for Size {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.bytes += bytes.len();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
