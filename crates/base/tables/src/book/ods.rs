//! Surveys an ods file. One element may stand for a million equal rows, which the library would all allocate.

use quick_xml::events::{BytesStart, Event};

use super::package::{Package, attribute};
use crate::Error;
use crate::area::{Area, COLUMNS_MAX, ROWS_MAX};
use crate::budget::Budget;
use crate::grid::Layout;

pub(super) const CONTENT_PART: &str = "content.xml";
/// The attributes of a cell that is not empty.
const VALUES: [&str; 7] =
    ["value-type", "value", "string-value", "date-value", "time-value", "boolean-value", "formula"];
/// Most spaces that one element stands for.
const SPACES_MAX: u32 = 32_767;

/// The position in a sheet.
#[derive(Default)]
struct Survey {
    layout: Layout,
    /// The last row of the current element, and the number of rows that it stands for.
    row: u32,
    rows: u32,
    /// The last column of the current element.
    column: u32,
    /// How often the current cell is repeated.
    copies: usize,
    /// The size of the rectangle around the cells with content.
    width: u32,
    size: usize,
}

pub(super) fn is_encrypted(package: &mut Package<'_>) -> Result<bool, Error> {
    let mut is_encrypted = false;
    package.each("META-INF/manifest.xml", "encryption-data", |_| is_encrypted = true)?;
    Ok(is_encrypted)
}

/// The layout of each sheet, if all sheets fit the `budget`.
pub(super) fn survey(package: &mut Package<'_>, mut budget: Budget) -> Result<Vec<Layout>, Error> {
    let (mut layouts, mut sheet) = (Vec::new(), Survey::default());
    package.walk(CONTENT_PART, |event| match event {
        Event::Start(element) => sheet.start(element, &mut budget),
        Event::Text(text) => budget.spend(0, text.len().saturating_mul(sheet.copies)),
        Event::GeneralRef(_) => budget.spend(0, sheet.copies),
        Event::End(element) if element.name().as_ref() == "table:table" => {
            layouts.push(std::mem::take(&mut sheet).layout);
            // The library needs about this much for a sheet without cells.
            budget.spend(0, 1024)
        }
        _ => Ok(()),
    })?;
    Ok(layouts)
}

impl Survey {
    fn start(&mut self, element: &BytesStart<'_>, budget: &mut Budget) -> Result<(), Error> {
        match element.name().as_ref() {
            "table:table-row" => {
                self.rows = count(element, "number-rows-repeated", ROWS_MAX);
                let first = self.row.saturating_add(1);
                (self.row, self.column, self.copies) = (self.row.saturating_add(self.rows), 0, 0);
                if attribute(element, "visibility").is_some_and(|visibility| visibility != "visible") {
                    self.layout.hidden_rows.push(first..=self.row);
                }
                Ok(())
            }
            "table:table-cell" | "table:covered-table-cell" => self.start_cell(element, budget),
            "text:s" => budget.spend(0, (count(element, "c", SPACES_MAX) as usize).saturating_mul(self.copies)),
            _ => budget.spend(0, self.copies),
        }
    }

    fn start_cell(&mut self, element: &BytesStart<'_>, budget: &mut Budget) -> Result<(), Error> {
        let (left, columns) = (self.column.saturating_add(1), count(element, "number-columns-repeated", COLUMNS_MAX));
        (self.column, self.copies) = (self.column.saturating_add(columns), 0);
        let Some(bytes) = VALUES.iter().find_map(|name| attribute(element, name)).map(|_| stored_bytes(element)) else {
            return Ok(());
        };
        self.copies = (columns as usize).saturating_mul(self.rows as usize);
        self.width = self.width.max(self.column);
        let size = (self.width as usize).saturating_mul(self.row as usize);
        budget.spend(size - self.size, bytes.saturating_mul(self.copies))?;
        self.size = size;
        let width = count(element, "number-columns-spanned", COLUMNS_MAX);
        let height = count(element, "number-rows-spanned", ROWS_MAX);
        if (width, height) != (1, 1) {
            let area = |top: u32| Area { rows: top..=top + height - 1, columns: left..=left + width - 1 };
            self.layout.merged.extend((self.row + 1 - self.rows..=self.row).map(area));
        }
        Ok(())
    }
}

/// The length of the text in the attributes of a cell.
fn stored_bytes(element: &BytesStart<'_>) -> usize {
    let texts = ["string-value", "date-value", "time-value", "formula"].map(|name| attribute(element, name));
    texts.iter().flatten().map(|text| text.len()).sum()
}

fn count(element: &BytesStart<'_>, name: &str, max: u32) -> u32 {
    attribute(element, name)
        .and_then(|text| text.parse::<u64>().ok())
        .map_or(1, |count| count.clamp(1, max.into()) as u32)
}
