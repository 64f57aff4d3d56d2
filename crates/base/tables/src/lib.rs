//! The reader of tables: CSV, workbooks, and the web pages that portals export in their place. It does no I/O.
//!
//! The content determines the format, because exports often have a wrong extension. If a file can be understood in
//! two ways, the result is an [`Error`] that names the [`Setting`] which decides. A damaged or huge file is an error too.

pub mod annotations;
pub mod area;
pub mod batch_rows;
pub mod book;
mod budget;
mod columns;
pub mod csv;
mod error;
mod find;
mod grid;
pub mod html;
pub mod notation;
mod options;
mod sheets;
mod table;
pub mod text;
pub mod value;

use std::panic::catch_unwind;

use serde_json::Value;

pub use columns::{Column, ColumnType, convert};
pub use error::{Error, ErrorKind};
pub use find::{Aside, AsideKind, Doubt, Doubtful, Found, Header, Search, find, position_of};
pub use options::{Options, Setting, Uncalculated};
pub use table::{Format, Row, Table, cell_text, unique_names};

use book::Book;
use budget::Budget;
use csv::Csv;
use grid::Grid;
use html::Page;
use text::Encoding;

/// Largest file, in bytes.
pub const BYTES_MAX: usize = 64 << 20;
/// Most cells in a table.
pub const CELLS_MAX: usize = 5_000_000;

/// The only sheet of a CSV file.
const CSV_SHEET: &str = "Sheet1";
/// The first bytes and the names of formats that would pass for CSV.
const OTHER_FORMATS: [(&str, &str); 5] = [
    ("%PDF-", "a PDF file"),
    ("<?xml", "an XML file"),
    ("ID;PWXL;N;E", "a SYLK file"),
    ("ID;PCALCOOO32", "a SYLK file"),
    ("MIME-Version: 1", "a web archive or an email"),
];

/// A file whose format is known.
enum Source<'a> {
    Workbook(Box<Book<'a>>),
    Html(Page, Encoding),
    Csv(Csv),
}

/// Reads the table in a file. It may compute for seconds, so it belongs on a thread that may block.
///
/// # Errors
/// If the file is damaged, too large or ambiguous, or if `options` do not fit it.
pub fn read(bytes: &[u8], options: &Options) -> Result<Table, Error> {
    contained(|| {
        let mut grid = Grid::new(options)?;
        let wanted = options.sheet.as_deref();
        let mut table = match Source::open(bytes, options)? {
            Source::Workbook(mut book) => sheets::read(&mut book, options),
            Source::Html(page, encoding) => {
                let names = page.names();
                let index = wanted.map_or_else(|| page.only_table(), |wanted| require_sheet(&names, wanted))?;
                page.read(index, &mut grid)?;
                let (sheet, encoding) = (names.into_iter().nth(index), Some(encoding.name()));
                grid.into_table(Table { format: Format::Html, sheet, encoding, ..Table::default() })
            }
            Source::Csv(csv) => read_csv(csv, grid, options),
        }?;
        convert(table.columns.as_deref().unwrap_or_default(), &mut table.rows, options)?;
        Ok(table)
    })
}

/// The names of the sheets in a file.
///
/// # Errors
/// If the file is damaged or too large.
pub fn sheet_names(bytes: &[u8]) -> Result<Vec<String>, Error> {
    sheet_names_with(bytes, &Options::default())
}

/// Like [`sheet_names`], but obeys `options`.
///
/// # Errors
/// If the file is damaged or too large.
pub fn sheet_names_with(bytes: &[u8], options: &Options) -> Result<Vec<String>, Error> {
    // The names do not depend on the code page of a text.
    let encoding = text::encoding_for_ascii(bytes).ok().map(Encoding::name);
    contained(|| {
        Ok(match Source::open(bytes, &Options { encoding, ..options.clone() })? {
            Source::Workbook(book) => book.names(),
            Source::Html(page, _) => page.names(),
            Source::Csv(_) => vec![CSV_SHEET.to_owned()],
        })
    })
}

/// The position of the sheet `wanted`. Spreadsheet programs ignore the case of names.
pub fn find_sheet(names: &[String], wanted: &str) -> Option<usize> {
    let plain = |name: &str| name.trim().to_lowercase();
    let similar = || names.iter().position(|name| plain(name) == plain(wanted));
    names.iter().position(|name| name == wanted).or_else(similar)
}

impl<'a> Source<'a> {
    fn open(bytes: &'a [u8], options: &Options) -> Result<Self, Error> {
        if bytes.len() > BYTES_MAX {
            return Err(Error::invalid(format!("it has more than {BYTES_MAX} bytes; split it")));
        }
        let budget = Budget::new(options);
        if book::is_workbook(bytes) {
            return Book::open(bytes, budget).map(|book| Self::Workbook(Box::new(book)));
        }
        let label = options.encoding.clone().or_else(|| html::declared_encoding(bytes));
        let decoded = text::decode(bytes, label.as_deref());
        let start = decoded.as_ref().map_or(bytes, |(text, _)| text.trim_start().as_bytes());
        let is_page = options.separator.is_none() && html::is_page(start);
        if let Some((_, name)) = OTHER_FORMATS.iter().find(|(mark, _)| !is_page && start.starts_with(mark.as_bytes())) {
            return Err(Error::invalid(format!("it is {name}; save its table as xlsx or CSV")));
        }
        let (text, encoding) = decoded?;
        if is_page {
            return Ok(Self::Html(Page::parse(&text, budget)?, encoding));
        }
        if options.separator.is_none() && !options.refuse_messages && is_json(&text) {
            return Err(Error::invalid("it is JSON instead of a table, so it may be an error message")
                .resolved_by(Setting::Separator, "the character between the values if it is CSV"));
        }
        let csv = Csv::parse(&text, encoding, options)?;
        if options.refuse_messages && csv.is_message(&text) {
            return Err(Error::invalid("it is neither a workbook nor text with columns; if it is CSV, name it .csv"));
        }
        Ok(Self::Csv(csv))
    }
}

/// Whether `text` begins with a JSON object, or a list of them, as the error message of a service does.
fn is_json(text: &str) -> bool {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<Value>();
    text.trim_start().starts_with(['{', '['])
        && values.next().and_then(Result::ok).is_some_and(|value| value.is_object() || value[0].is_object())
}

fn read_csv(mut csv: Csv, mut grid: Grid<'_>, options: &Options) -> Result<Table, Error> {
    csv::unprotect(&mut csv.rows, options.keep_apostrophes);
    let mut table =
        Table { encoding: Some(csv.encoding.name()), separator: Some(csv.separator.into()), ..Table::default() };
    if options.as_sheet {
        require_sheet(&[CSV_SHEET.to_owned()], options.sheet.as_deref().unwrap_or(CSV_SHEET))?;
        table.sheet = Some(CSV_SHEET.to_owned());
        // These callers address cells by their position.
        if options.range.is_some() || !options.has_header() {
            grid.add_lines(csv.rows)?;
            return grid.into_table(table);
        }
    }

    let comments = if options.has_header() && options.first_row.is_none() { csv.take_comments() } else { Vec::new() };
    let mut table = Table { rows: csv.rows, ..table }.found(options.first_row, options)?;
    table.set_aside.splice(..0, comments);
    if options.as_sheet {
        let cells = table.rows.iter_mut().flat_map(|row| &mut row.cells);
        cells.filter(|cell| **cell == "").for_each(|cell| *cell = Value::Null);
    }
    Ok(table)
}

fn require_sheet(names: &[String], wanted: &str) -> Result<usize, Error> {
    find_sheet(names, wanted).ok_or_else(|| {
        Error::new(ErrorKind::NotFound, format!("it has no sheet `{wanted}`; its sheets are {}", names.join(", ")))
    })
}

/// Turns the panic of a parser into an error.
fn contained<T>(work: impl FnOnce() -> Result<T, Error> + std::panic::UnwindSafe) -> Result<T, Error> {
    catch_unwind(work).unwrap_or_else(|_| Err(Error::invalid("it is damaged or uses an unsupported feature")))
}
