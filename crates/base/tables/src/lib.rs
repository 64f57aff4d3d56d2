//! The reader of tables: CSV, workbooks, and the web pages that portals export in their place. It does no I/O.
//!
//! The content determines the format, because exports often have a wrong extension. If a file can be understood in
//! two ways, the result is an [`Error`] that names the [`Setting`] which decides. A damaged or huge file is an error too.

pub mod area;
pub mod book;
pub mod csv;
mod error;
mod grid;
mod header;
mod options;
mod table;
pub mod text;
pub mod value;

pub use error::{Error, ErrorKind};
pub use options::{Options, Setting, Uncalculated};
pub use table::{Format, Row, Table, cell_text, unique_names};

use area::Area;
use book::Book;
use csv::Csv;

/// Largest file, in bytes.
pub const BYTES_MAX: usize = 64 << 20;
/// Most cells in a table.
pub const CELLS_MAX: usize = 5_000_000;

/// The only sheet of a text file.
const TEXT_SHEET: &str = "Sheet1";

/// Reads the table in a file. It may compute for seconds, so it belongs on a thread that may block.
///
/// # Errors
/// If the file is damaged, too large or ambiguous, or if `options` do not fit it.
pub fn read(bytes: &[u8], options: &Options) -> Result<Table, Error> {
    let area = options.area()?;
    let mut table = Table::default();
    if book::is_workbook(bytes) {
        let book = Book::open(bytes)?;
        let name = choose_sheet(book.names(), options.sheet.as_deref(), book.first_visible())?;
        table.rows = grid::rows(book.cells(&name, &area)?, &area, options)?;
        (table.format, table.sheet) = (Format::Workbook, Some(name));
    } else {
        let csv = Csv::parse(bytes, options.encoding.as_deref(), options.separator.as_deref())?;
        (table.encoding, table.separator) = (Some(csv.encoding.name().to_lowercase()), Some(csv.separator.into()));
        table.rows = csv.rows;
        if options.as_sheet {
            table.sheet = Some(choose_sheet(vec![TEXT_SHEET.to_owned()], options.sheet.as_deref(), 0)?);
            table.rows = grid::rows(grid::cells(table.rows, &area), &area, options)?;
        }
    }
    header::split(table, &area, options)
}

/// The names of the sheets in a file.
///
/// # Errors
/// If the file is damaged or too large.
pub fn sheet_names(bytes: &[u8]) -> Result<Vec<String>, Error> {
    if book::is_workbook(bytes) {
        return Ok(Book::open(bytes)?.names());
    }
    Csv::parse(bytes, None, None).map(|_| vec![TEXT_SHEET.to_owned()])
}

/// The position of the sheet `wanted`. Spreadsheet programs ignore the case of names.
pub fn find_sheet(names: &[String], wanted: &str) -> Option<usize> {
    let plain = |name: &str| name.trim().to_lowercase();
    let similar = || names.iter().position(|name| plain(name) == plain(wanted));
    names.iter().position(|name| name == wanted).or_else(similar)
}

fn choose_sheet(mut names: Vec<String>, wanted: Option<&str>, default: usize) -> Result<String, Error> {
    match wanted.map_or(Some(default), |wanted| find_sheet(&names, wanted)) {
        Some(index) if index < names.len() => Ok(names.swap_remove(index)),
        _ => {
            let cause =
                format!("it has no sheet `{}`; its sheets are {}", wanted.unwrap_or_default(), names.join(", "));
            Err(Error::new(ErrorKind::NotFound, cause))
        }
    }
}

impl Options {
    fn area(&self) -> Result<Area, Error> {
        let parse =
            |text| Area::parse(text).ok_or_else(|| Error::invalid(format!("`{text}` is not a range such as A1:C9")));
        self.range.as_deref().map_or(Ok(Area::ALL), parse)
    }
}
