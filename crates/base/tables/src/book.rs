//! A workbook that is open for reading.
//!
//! The library `calamine` reads the cells. It does not bound its memory, and it does not tell which rows are hidden. So a
//! module for each format walks the file first.

mod mask;
mod ods;
mod package;
mod recode;
pub mod write;
mod xls;
mod xlsx;

use std::borrow::Cow;
use std::io::Cursor;

use calamine::{
    Data, DataRef, DataType, Dimensions, Ods, Range, Reader, Sheet, SheetType, SheetVisible, Xls, XlsError, XlsOptions,
    Xlsb, Xlsx, XlsxError,
};

use crate::area::{Area, Position};
use crate::budget::Budget;
use crate::grid::{Cell, Grid, Layout};
use crate::value::to_json;
use crate::{Error, Options};
use package::Package;

/// The first bytes of an xls file, and of an encrypted xlsx file.
const COMPOUND_FILE: &[u8] = b"\xd0\xcf\x11\xe0";

type File<'a> = Cursor<Cow<'a, [u8]>>;

/// A workbook.
pub(crate) struct Book<'a>(Kind<'a>);

enum Kind<'a> {
    Xlsx(Xlsx<File<'a>>, Cow<'a, [u8]>),
    Xlsb(Xlsb<File<'a>>),
    Xls(Xls<File<'a>>, Vec<xls::Survey>),
    /// With the layout of each sheet.
    Ods(Ods<File<'a>>, Vec<Layout>),
}

/// Whether a file starts like a workbook.
pub fn is_workbook(bytes: &[u8]) -> bool {
    bytes.starts_with(COMPOUND_FILE) || bytes.starts_with(b"PK\x03\x04")
}

/// The reason for the error of a parser.
pub fn damaged(cause: impl std::fmt::Display) -> String {
    format!("it is damaged or incomplete ({cause})")
}

impl<'a> Book<'a> {
    /// Opens a workbook, unless it is encrypted, damaged or too large.
    pub(crate) fn open(bytes: &'a [u8], budget: Budget) -> Result<Self, Error> {
        if bytes.starts_with(COMPOUND_FILE) {
            return Self::open_compound(bytes, budget.with_blanks());
        }
        Package::open(bytes)?.verify(budget)?;
        let bytes = recode::to_utf8(bytes, budget)?;
        let (mut package, file) = (Package::open(&bytes)?, Cursor::new(bytes.clone()));
        Ok(Self(if package.has("mimetype") && package.has(ods::CONTENT_PART) {
            if ods::is_encrypted(&mut package)? {
                return Err(encrypted());
            }
            let layouts = ods::survey(&mut package, budget.with_blanks())?;
            Kind::Ods(Ods::new(file).map_err(unreadable)?, layouts)
        } else if package.has("xl/workbook.bin") {
            Kind::Xlsb(Xlsb::new(file).map_err(unreadable)?)
        } else {
            xlsx::check_styles(&mut package, budget)?;
            Kind::Xlsx(Xlsx::new(file).map_err(unreadable)?, bytes.clone())
        }))
    }

    fn open_compound(bytes: &'a [u8], budget: Budget) -> Result<Self, Error> {
        let surveys = xls::survey(bytes, budget)?;
        let mut options = XlsOptions::default();
        options.max_cells = budget.cells_max;
        match Xls::new_with_options(Cursor::new(bytes.into()), options) {
            Ok(book) => Ok(Self(Kind::Xls(book, surveys))),
            Err(XlsError::CellLimitExceeded { .. }) => Err(budget.too_many_cells()),
            Err(XlsError::Password) => Err(encrypted()),
            Err(_) if matches!(Xlsx::new(Cursor::new(bytes)), Err(XlsxError::Password)) => Err(encrypted()),
            Err(error) => Err(unreadable(error)),
        }
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.sheets().iter().map(|sheet| sheet.name.clone()).collect()
    }

    /// The positions of the sheets with cells that a person sees.
    pub(crate) fn visible(&self) -> Vec<usize> {
        let is_shown = |sheet: &Sheet| sheet.visible == SheetVisible::Visible && sheet.typ == SheetType::WorkSheet;
        (0..self.sheets().len()).filter(|index| is_shown(&self.sheets()[*index])).collect()
    }

    /// Adds the cells and the layout of a sheet to `grid`.
    pub(crate) fn read(&mut self, index: usize, grid: &mut Grid<'_>) -> Result<(), Error> {
        let name = &self.sheets().get(index).ok_or_else(|| unreadable("it has no sheet"))?.name.clone();
        let Options { fill_merged, leading_zeros, skip_hidden_rows, .. } = *grid.options;
        match &mut self.0 {
            Kind::Xlsx(book, bytes) => xlsx::read(book, bytes, name, grid),
            Kind::Xlsb(_) if skip_hidden_rows => {
                Err(Error::invalid("hidden rows cannot be recognized in an xlsb file; save it as xlsx"))
            }
            Kind::Xlsb(book) => {
                if fill_merged {
                    grid.layout.merged = areas(book.merge_cells_by_sheet_name(name).map_err(Error::damaged)?);
                }
                let mut reader = book.worksheet_cells_reader(name).map_err(Error::damaged)?;
                while let Some(cell) = reader.next_cell().map_err(Error::damaged)? {
                    if *cell.get_value() != DataRef::Empty {
                        grid.add(Cell::new(position(cell.get_position()), to_json(cell.get_value().clone().into())))?;
                    }
                }
                Ok(())
            }
            Kind::Xls(book, surveys) => {
                let survey = surveys.get(index);
                grid.layout = survey.map(|survey| survey.layout.clone()).unwrap_or_default();
                grid.layout.merged = areas(book.merge_cells_by_sheet_name(name).map_err(Error::damaged)?);
                let convert = |position, data: &Data| {
                    let mask = survey.filter(|_| leading_zeros).and_then(|survey| survey.masks.get(&position));
                    let number = data.get_float().or_else(|| data.get_int().map(|whole| whole as f64));
                    mask.and_then(|mask| mask.apply(number?)).map_or_else(|| xls::repaired(data), Data::String)
                };
                add_range(&book.worksheet_range(name).map_err(Error::damaged)?, grid, convert)
            }
            Kind::Ods(book, layouts) => {
                grid.layout = layouts.get(index).cloned().unwrap_or_default();
                add_range(&book.worksheet_range(name).map_err(Error::damaged)?, grid, |_, data| data.clone())
            }
        }
    }

    fn sheets(&self) -> &[Sheet] {
        match &self.0 {
            Kind::Xlsx(book, _) => book.sheets_metadata(),
            Kind::Xlsb(book) => book.sheets_metadata(),
            Kind::Xls(book, _) => book.sheets_metadata(),
            Kind::Ods(book, _) => book.sheets_metadata(),
        }
    }
}

fn add_range(range: &Range<Data>, grid: &mut Grid<'_>, convert: impl Fn(Position, &Data) -> Data) -> Result<(), Error> {
    let (top, left) = range.start().unwrap_or_default();
    range.used_cells().try_for_each(|(row, column, data)| {
        let position = position((top + row as u32, left + column as u32));
        grid.add(Cell::new(position, to_json(convert(position, data))))
    })
}

/// The library counts from 0.
fn position((row, column): (u32, u32)) -> Position {
    Position { row: row.saturating_add(1), column: column.saturating_add(1) }
}

fn areas(ranges: Vec<Dimensions>) -> Vec<Area> {
    let corners = ranges.into_iter().map(|range| (position(range.start), position(range.end)));
    corners.map(|(first, last)| Area { rows: first.row..=last.row, columns: first.column..=last.column }).collect()
}

fn encrypted() -> Error {
    Error::invalid("it is encrypted; save it without a password")
}

fn unreadable(cause: impl std::fmt::Display) -> Error {
    Error::invalid(format!("it is damaged, incomplete or not a spreadsheet ({cause})"))
}
