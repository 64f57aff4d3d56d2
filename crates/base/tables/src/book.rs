//! A workbook that is open for reading.

use std::io::{Cursor, Read};

use calamine::{Data, DataRef, Reader, SheetVisible, Sheets, Xls, XlsError, Xlsx, XlsxError};

use crate::area::{Area, Position};
use crate::grid::{Cell, too_many_cells};
use crate::value::to_json;
use crate::{CELLS_MAX, Error};

/// The first bytes of an xls file, and of an encrypted xlsx file.
const COMPOUND_FILE: &[u8] = b"\xd0\xcf\x11\xe0";
/// The part of an xlsx file with its settings.
pub const SETTINGS_PART: &str = "xl/workbook.xml";
const SETTINGS_BYTES_MAX: u64 = 64 << 20;
const EXPANDED_BYTES_MAX: u128 = 512 << 20;
const ENCRYPTED: &str = "it is encrypted; save it without a password";

/// A workbook and its file.
pub struct Book<'a>(Sheets<Cursor<&'a [u8]>>, &'a [u8]);

/// Whether a file starts like a workbook.
pub fn is_workbook(bytes: &[u8]) -> bool {
    bytes.starts_with(COMPOUND_FILE) || bytes.starts_with(b"PK\x03\x04")
}

impl<'a> Book<'a> {
    /// Opens a workbook.
    ///
    /// # Errors
    /// If it is encrypted, damaged or too large.
    pub fn open(bytes: &'a [u8]) -> Result<Self, Error> {
        let expanded = zip::ZipArchive::new(Cursor::new(bytes)).ok().and_then(|archive| archive.decompressed_size());
        if let Some(size) = expanded.filter(|size| *size > EXPANDED_BYTES_MAX) {
            return Err(Error::invalid(format!("it expands to {size} bytes; the limit is {EXPANDED_BYTES_MAX}")));
        }
        calamine::open_workbook_auto_from_rs(Cursor::new(bytes)).map(|book| Self(book, bytes)).map_err(|_| {
            let is_encrypted = matches!(Xlsx::new(Cursor::new(bytes)), Err(XlsxError::Password))
                || matches!(Xls::new(Cursor::new(bytes)), Err(XlsError::Password))
                || matches!(calamine::Ods::new(Cursor::new(bytes)), Err(calamine::OdsError::Password));
            Error::invalid(if is_encrypted { ENCRYPTED } else { "it is damaged, incomplete or not a spreadsheet" })
        })
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.0.sheet_names()
    }

    /// The position of the first sheet that a person sees.
    pub fn first_visible(&self) -> usize {
        self.0.sheets_metadata().iter().position(|sheet| sheet.visible == SheetVisible::Visible).unwrap_or(0)
    }

    /// The cells of the sheet `name` in `area`.
    pub(crate) fn cells(self, name: &str, area: &Area) -> Result<Vec<Cell>, Error> {
        match self.0 {
            Sheets::Xlsx(mut book) => xlsx_cells(&mut book, name, area, has_placeholders(self.1)),
            mut other => {
                let range = other.worksheet_range(name).map_err(unreadable)?;
                let (top, left) = range.start().unwrap_or_default();
                let cell = |(row, column, data): (usize, usize, &Data)| {
                    let position = Position { row: top + row as u32 + 1, column: left + column as u32 + 1 };
                    Cell { position, value: to_json(data.clone()), uncalculated: None }
                };
                Ok(range.used_cells().map(cell).filter(|cell| area.contains(cell.position)).collect())
            }
        }
    }
}

/// Reads cell by cell. A range of the library would allocate the whole rectangle up to the last cell.
fn xlsx_cells(
    book: &mut Xlsx<Cursor<&[u8]>>,
    name: &str,
    area: &Area,
    has_placeholders: bool,
) -> Result<Vec<Cell>, Error> {
    let (mut reader, mut cells) = (book.worksheet_cells_reader(name).map_err(unreadable)?, Vec::new());
    while let Some(cell) = reader.next_cell_with_formula().map_err(unreadable)? {
        let position = Position { row: cell.pos.0.saturating_add(1), column: cell.pos.1.saturating_add(1) };
        let is_empty = cell.value == DataRef::Empty;
        if area.contains(position) && (!is_empty || cell.formula.is_some()) {
            let uncalculated = cell.formula.filter(|_| is_empty || has_placeholders);
            cells.push(Cell { position, value: to_json(cell.value.into()), uncalculated });
        }
        if cells.len() > CELLS_MAX {
            return Err(too_many_cells());
        }
    }
    Ok(cells)
}

/// Whether an xlsx file asks to be calculated when it is opened. Libraries that set this save 0 as every result.
pub fn has_placeholders(bytes: &[u8]) -> bool {
    let settings = settings(bytes);
    [r#"fullCalcOnLoad="1""#, r#"fullCalcOnLoad="true""#].iter().any(|request| settings.contains(request))
}

/// The XML with the settings of an xlsx file. It is empty if it cannot be read.
pub fn settings(bytes: &[u8]) -> String {
    let Ok(mut archive) = zip::ZipArchive::new(Cursor::new(bytes)) else { return String::new() };
    let Ok(part) = archive.by_name(SETTINGS_PART) else { return String::new() };
    std::io::read_to_string(part.take(SETTINGS_BYTES_MAX)).unwrap_or_default()
}

fn unreadable(cause: impl std::fmt::Display) -> Error {
    Error::invalid(damaged(cause))
}

/// The reason for the error of a parser.
pub fn damaged(cause: impl std::fmt::Display) -> String {
    format!("it is damaged or incomplete ({cause})")
}
