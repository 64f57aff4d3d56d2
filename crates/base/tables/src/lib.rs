//! The reader of tables: CSV, workbooks, and the web pages that portals export in their place. It does no I/O.
//!
//! The content determines the format, because exports often have a wrong extension. If a file can be understood in
//! two ways, the result is an [`Error`] that names the [`Setting`] which decides. A damaged or huge file is an error too.

pub mod annotations;
pub mod area;
pub mod batch_rows;
pub mod book;
mod budget;
pub mod csv;
mod error;
mod grid;
mod header;
pub mod html;
pub mod notation;
pub mod odd_rows;
mod options;
mod table;
pub mod text;
pub mod totals;
pub mod value;

use std::panic::catch_unwind;

pub use error::{Error, ErrorKind};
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
/// The cells that show whether a sheet has a table.
const TOP_OF_SHEET: &str = "A1:Z100";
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
        match Source::open(bytes, options)? {
            Source::Workbook(mut book) => read_workbook(&mut book, grid, options),
            Source::Html(page, encoding) => {
                let names = page.names();
                let index = wanted.map_or_else(|| page.only_table(), |wanted| require_sheet(&names, wanted))?;
                page.read(index, &mut grid)?;
                let (sheet, encoding) = (names.into_iter().nth(index), Some(encoding.name()));
                grid.into_table(Table { format: Format::Html, sheet, encoding, ..Table::default() })
            }
            Source::Csv(csv) => read_csv(csv, grid, options),
        }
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
        let csv = Csv::parse(&text, encoding, options)?;
        if options.refuse_messages && csv.is_message(&text) {
            return Err(Error::invalid("it is neither a workbook nor text with columns; if it is CSV, name it .csv"));
        }
        Ok(Self::Csv(csv))
    }
}

fn read_workbook(book: &mut Book<'_>, mut grid: Grid<'_>, options: &Options) -> Result<Table, Error> {
    let names = book.names();
    let first_visible = book.visible().first().copied().unwrap_or(0);
    let index = options.sheet.as_deref().map_or(Ok(first_visible), |wanted| require_sheet(&names, wanted))?;
    book.read(index, &mut grid)?;
    let sheet = names.get(index).cloned();
    let mut table = grid.into_table(Table { format: Format::Workbook, sheet, ..Table::default() })?;

    let may_be_notes = table.rows.iter().all(|row| row.filled() <= 1);
    if may_be_notes && options.sheet.is_none() && options.range.is_none() {
        let other = book.visible().into_iter().skip(1).find(|other| has_columns(book, *other, options));
        table.warnings.extend(other.map(|other| {
            let cause = format!("the sheet `{}` may have only notes, and `{}` has a table", names[index], names[other]);
            Error::invalid(cause).resolved_by(Setting::Sheet, "the name of the wanted sheet")
        }));
    }
    Ok(table)
}

/// Whether a sheet has several rows with several values near its top. One that cannot be read may have them too.
fn has_columns(book: &mut Book<'_>, index: usize, options: &Options) -> bool {
    let options = Options {
        header: Some(false),
        range: Some(TOP_OF_SHEET.to_owned()),
        uncalculated: Uncalculated::Formula,
        cells_max: options.cells_max,
        ..Options::default()
    };
    let table = Grid::new(&options).and_then(|mut grid| {
        book.read(index, &mut grid)?;
        grid.into_table(Table::default())
    });
    table.map_or(true, |table| table.rows.iter().filter(|row| row.filled() > 1).count() > 1)
}

fn read_csv(csv: Csv, mut grid: Grid<'_>, options: &Options) -> Result<Table, Error> {
    let Csv { mut rows, separator, encoding, warnings, .. } = csv;
    if !options.keep_apostrophes {
        csv::remove_apostrophes(&mut rows);
    }
    let table =
        Table { encoding: Some(encoding.name()), separator: Some(separator.into()), warnings, ..Table::default() };
    if !options.as_sheet {
        return header::split(Table { rows, ..table }, options.has_header(), options.first_row, options);
    }
    require_sheet(&[CSV_SHEET.to_owned()], options.sheet.as_deref().unwrap_or(CSV_SHEET))?;
    grid.add_lines(rows)?;
    grid.into_table(Table { sheet: Some(CSV_SHEET.to_owned()), ..table })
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
