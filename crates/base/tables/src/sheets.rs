//! Chooses the sheet of a workbook: the named one, the one with the expected columns, or else the first visible one.
//!
//! Many workbooks begin with a cover or a list of contents. Such a sheet must not pass for the data.

use crate::book::Book;
use crate::find::cells::{Kind, breadth};
use crate::grid::Grid;
use crate::{Error, Format, Options, Row, Setting, Table, Uncalculated, require_sheet};

/// The cells that show whether a sheet has a table.
const TOP_OF_SHEET: &str = "A1:Z100";
/// How many rows show that.
const SAMPLE_ROWS: usize = 100;
/// How many sheets are compared with the first one, and listed in an error.
const SHEETS_MAX: usize = 20;
/// A cover has at most so many columns, such as a number, a title and a link.
const COVER_COLUMNS_MAX: usize = 3;
/// Words in the name of a sheet that describes the others.
const COVER_WORDS: [&str; 14] = [
    "contents",
    "index",
    "cover",
    "notes",
    "readme",
    "metadata",
    "information",
    "introduction",
    "instructions",
    "about",
    "inhalt",
    "hinweise",
    "sommaire",
    "indice",
];

pub(crate) fn read(book: &mut Book<'_>, options: &Options) -> Result<Table, Error> {
    let names = book.names();
    if let Some(wanted) = &options.sheet {
        return read_sheet(book, require_sheet(&names, wanted)?, options);
    }
    let visible = book.visible();
    let first = visible.first().copied().unwrap_or(0);
    let table = read_sheet(book, first, options);
    if visible.len() < 2 || options.range.is_some() || !options.has_header() {
        return table;
    }

    let listed: Vec<&str> = visible.iter().take(SHEETS_MAX).map(|index| names[*index].as_str()).collect();
    let choose = |error: Error| error.resolved_by(Setting::Sheet, format!("one of {}", listed.join(", ")));
    let in_first = |error: Error| choose(error.about(&format!("in the sheet `{}`,", names[first])));
    if options.columns.is_empty() {
        let others = if options.first_row.is_none() { &visible[1..] } else { &[] };
        return match richer_sheet(book, first, table.as_ref().ok(), others, options) {
            Some(other) => {
                let cause =
                    format!("the sheet `{}` may have only notes, and `{}` has a table", names[first], names[other]);
                Err(choose(Error::invalid(cause)))
            }
            None => table.map_err(in_first),
        };
    }

    let lacks_columns = |error: &Error| matches!(error.setting(), Some(Setting::Columns | Setting::Header));
    let Some(error) = table.as_ref().err().filter(|error| lacks_columns(error)) else { return table.map_err(in_first) };
    let tables = visible[1..].iter().map(|index| (*index, read_sheet(book, *index, options)));
    let mut fitting = tables.filter(|(_, table)| !table.as_ref().is_err_and(lacks_columns));
    match (fitting.next(), fitting.next()) {
        (Some((index, table)), None) => {
            table.map_err(|error| error.about(&format!("in the sheet `{}`,", names[index])))
        }
        (Some(_), Some(_)) => Err(choose(Error::invalid("several sheets may have the expected columns"))),
        (None, _) => Err(in_first(error.clone())),
    }
}

/// The first of the `others` that has the data, if the sheet `first` with this `table` may be a cover.
fn richer_sheet(
    book: &mut Book<'_>,
    first: usize,
    table: Option<&Table>,
    others: &[usize],
    options: &Options,
) -> Option<usize> {
    let name = book.names().get(first)?.to_lowercase();
    let own = match table {
        _ if name.split(|one: char| !one.is_alphabetic()).any(|word| COVER_WORDS.contains(&word)) => Extent::default(),
        Some(table) => Extent::of(&table.rows),
        None => top(book, first, options)?,
    };
    let has_more = |other: &usize| top(book, *other, options).is_none_or(|other| other.exceeds(own));
    own.may_be_cover().then(|| others.iter().copied().take(SHEETS_MAX).find(has_more)).flatten()
}

fn read_sheet(book: &mut Book<'_>, index: usize, options: &Options) -> Result<Table, Error> {
    let mut grid = Grid::new(options)?;
    book.read(index, &mut grid)?;
    grid.into_table(Table { format: Format::Workbook, sheet: book.names().into_iter().nth(index), ..Table::default() })
}

/// How much of a table some rows have.
#[derive(Clone, Copy, Default)]
struct Extent {
    /// The number of values that at least two rows have.
    columns: usize,
    /// Whether most rows with several values have a number or a date after the first one.
    has_data: bool,
}

impl Extent {
    fn of(rows: &[Row]) -> Self {
        let mut counts: Vec<usize> = rows.iter().take(SAMPLE_ROWS).map(breadth).collect();
        counts.sort_unstable();
        let wide = || rows.iter().take(SAMPLE_ROWS).filter(|row| breadth(row) > 1);
        let has_data = |row: &&Row| {
            let mut kinds = row.cells.iter().map(Kind::of).filter(|kind| *kind != Kind::Missing);
            kinds.next().is_some() && kinds.any(Kind::is_data)
        };
        Self {
            columns: counts.iter().rev().nth(1).or(counts.first()).copied().unwrap_or(0),
            has_data: 2 * wide().filter(has_data).count() > wide().count(),
        }
    }

    fn may_be_cover(self) -> bool {
        self.columns <= 1 || self.columns <= COVER_COLUMNS_MAX && !self.has_data
    }

    fn exceeds(self, cover: Self) -> bool {
        self.columns > cover.columns.max(1) || self.columns > 1 && self.has_data
    }
}

/// The extent of the first cells of a sheet; `None` if it cannot be read.
fn top(book: &mut Book<'_>, index: usize, options: &Options) -> Option<Extent> {
    let options = Options {
        header: Some(false),
        range: Some(TOP_OF_SHEET.to_owned()),
        uncalculated: Uncalculated::Formula,
        cells_max: options.cells_max,
        ..Options::default()
    };
    read_sheet(book, index, &options).ok().map(|table| Extent::of(&table.rows))
}
