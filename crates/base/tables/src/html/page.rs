//! Reads the tables of a web page as sheets. Many portals export one with the extension `.xls`.
//!
//! A failed download is a web page too, and may use a table for its layout. It must not pass for an export.

mod collect;
mod sheet;

use self::collect::Collector;
use self::sheet::Sheet;
use super::walk::Walk;
use crate::budget::Budget;
use crate::grid::Grid;
use crate::{Error, Setting};

const LOGIN: &str = "it is a web page that asks for a password; log in and download it again";

/// The tables of a page, in the order of their start.
#[derive(Default)]
pub(crate) struct Page {
    tables: Vec<Sheet>,
    /// Whether it has a link, a button or a field.
    has_controls: bool,
    has_password: bool,
}

impl Page {
    pub(crate) fn parse(text: &str, budget: Budget) -> Result<Self, Error> {
        let mut walk = Walk::new(text, Collector::new(budget));
        while walk.step()? {}
        match walk.visitor.finish() {
            Some(page) if page.tables.is_empty() => {
                Err(Error::invalid("it is a web page without a table; download it again"))
            }
            Some(page) => Ok(page),
            None => Err(Error::invalid("it is a web page that ends in the middle of a table; it may be incomplete")),
        }
    }

    pub(crate) fn names(&self) -> Vec<String> {
        (1..=self.tables.len()).map(|number| format!("Table{number}")).collect()
    }

    /// The position of the table with data. A table with one cell is a title or a frame.
    pub(crate) fn only_table(&self) -> Result<usize, Error> {
        if self.has_password {
            return Err(Error::invalid(LOGIN));
        }
        let with_data: Vec<_> = (0..self.tables.len()).filter(|index| self.tables[*index].cells.len() > 1).collect();
        match with_data[..] {
            [] => return Err(Error::invalid("it is a web page whose tables have no data; download it again")),
            [index] => return Ok(index),
            _ => {}
        }
        let names = self.names();
        let described = |index: &usize| {
            let rows = self.tables[*index].cells.last().map_or(0, |cell| cell.position.row);
            format!("{} ends in row {rows}", names[*index])
        };
        let tables: Vec<_> = with_data.iter().take(10).map(described).collect();
        let cause = format!("it is a web page with {} tables: {}", with_data.len(), tables.join(", "));
        Err(Error::invalid(cause).resolved_by(Setting::Sheet, "the name of one"))
    }

    pub(crate) fn read(mut self, index: usize, grid: &mut Grid<'_>) -> Result<(), Error> {
        let Sheet { cells, layout, has_headings, has_password } = self.tables.swap_remove(index);
        if self.has_password || has_password {
            return Err(Error::invalid(LOGIN));
        }
        // An export without results has only its header. A menu or a message has one row too.
        let is_one_row = cells.first().map(|cell| cell.position.row) == cells.last().map(|cell| cell.position.row);
        let is_no_header = !has_headings && (self.has_controls || cells.len() == 1);
        if cells.is_empty() || is_one_row && is_no_header && grid.options.has_header() {
            return Err(Error::invalid("it is a web page whose table has no data; download it again"));
        }
        grid.layout = layout;
        cells.into_iter().try_for_each(|cell| grid.add(cell))
    }
}
