//! A spreadsheet that is open for reading. Its content determines its format, because exports often have a wrong extension.

use std::io::{Cursor, Read};

use calamine::{Data, DataRef, Reader, SheetVisible, Sheets, Xls, XlsError, Xlsx, XlsxError};
use fleet_tool_server::files::csv::Csv;
use fleet_tool_server::files::table::CELLS_MAX;
use serde_json::Value;

use super::area::{Area, Position};
use super::value::to_json;

/// The only sheet of a CSV file.
const CSV_SHEET: &str = "Sheet1";
/// The first bytes of an xls file, and of an encrypted xlsx file.
const COMPOUND_FILE: &[u8] = b"\xd0\xcf\x11\xe0";
pub(super) const SETTINGS_PART: &str = "xl/workbook.xml";
const SETTINGS_BYTES_MAX: u64 = 64 << 20;
const ENCRYPTED: &str = "it is encrypted; save it without a password";

pub(super) enum Book<'a> {
    /// A workbook and its file.
    Workbook(Box<Sheets<Cursor<&'a [u8]>>>, &'a [u8]),
    Csv(Csv),
}

/// A cell that is not empty.
pub(super) struct Cell {
    pub(super) position: Position,
    pub(super) value: Value,
    /// The formula, if the file has no current result for it.
    pub(super) uncalculated: Option<String>,
}

impl<'a> Book<'a> {
    pub(super) fn open(bytes: &'a [u8], extension: &str) -> Result<Self, String> {
        let is_compound = bytes.starts_with(COMPOUND_FILE);
        if !is_compound && !bytes.starts_with(b"PK\x03\x04") {
            return match extension {
                "csv" | "tsv" | "txt" => Csv::parse(bytes, None, None).map(Self::Csv),
                _ => Err("it is not an xlsx, xls or ods file; if it is text, name it .csv".to_owned()),
            };
        }
        calamine::open_workbook_auto_from_rs(Cursor::new(bytes))
            .map(|book| Self::Workbook(Box::new(book), bytes))
            .map_err(|_| {
                let is_encrypted = matches!(Xlsx::new(Cursor::new(bytes)), Err(XlsxError::Password))
                    || matches!(Xls::new(Cursor::new(bytes)), Err(XlsError::Password))
                    || matches!(calamine::Ods::new(Cursor::new(bytes)), Err(calamine::OdsError::Password));
                if is_encrypted { ENCRYPTED } else { "it is damaged, incomplete or not a spreadsheet" }.to_owned()
            })
    }

    pub(super) fn names(&self) -> Vec<String> {
        match self {
            Self::Workbook(book, _) => book.sheet_names(),
            Self::Csv(_) => vec![CSV_SHEET.to_owned()],
        }
    }

    /// The position of the first sheet that a person sees.
    pub(super) fn first_visible(&self) -> usize {
        let Self::Workbook(book, _) = self else { return 0 };
        book.sheets_metadata().iter().position(|sheet| sheet.visible == SheetVisible::Visible).unwrap_or(0)
    }

    /// The cells of the sheet `name` in `area`.
    pub(super) fn cells(self, name: &str, area: &Area) -> Result<Vec<Cell>, String> {
        let mut cells = match self {
            Self::Csv(csv) => csv_cells(csv),
            Self::Workbook(book, bytes) => match *book {
                Sheets::Xlsx(mut book) => xlsx_cells(&mut book, name, area, has_placeholders(bytes))?,
                mut other => {
                    let range = other.worksheet_range(name).map_err(damaged)?;
                    let (top, left) = range.start().unwrap_or_default();
                    let cell = |(row, column, data): (usize, usize, &Data)| {
                        let position = Position { row: top + row as u32 + 1, column: left + column as u32 + 1 };
                        Cell { position, value: to_json(data.clone()), uncalculated: None }
                    };
                    range.used_cells().map(cell).collect()
                }
            },
        };
        cells.retain(|cell| area.contains(cell.position));
        cells.sort_by_key(|cell| cell.position);
        Ok(cells)
    }
}

fn csv_cells(csv: Csv) -> Vec<Cell> {
    let cells = csv.rows.into_iter().flat_map(|row| {
        let position = move |column| Position { row: row.number as u32, column };
        (1..).zip(row.cells).map(move |(column, value)| Cell { position: position(column), value, uncalculated: None })
    });
    cells.filter(|cell| cell.value != "").collect()
}

/// Reads cell by cell. A range of the library would allocate the whole rectangle up to the last cell.
fn xlsx_cells(
    book: &mut Xlsx<Cursor<&[u8]>>,
    name: &str,
    area: &Area,
    has_placeholders: bool,
) -> Result<Vec<Cell>, String> {
    let (mut reader, mut cells) = (book.worksheet_cells_reader(name).map_err(damaged)?, Vec::new());
    while let Some(cell) = reader.next_cell_with_formula().map_err(damaged)? {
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
pub(super) fn has_placeholders(bytes: &[u8]) -> bool {
    let settings = settings(bytes);
    [r#"fullCalcOnLoad="1""#, r#"fullCalcOnLoad="true""#].iter().any(|request| settings.contains(request))
}

/// The XML with the settings of an xlsx file. It is empty if it cannot be read.
pub(super) fn settings(bytes: &[u8]) -> String {
    let Ok(mut archive) = zip::ZipArchive::new(Cursor::new(bytes)) else { return String::new() };
    let Ok(part) = archive.by_name(SETTINGS_PART) else { return String::new() };
    std::io::read_to_string(part.take(SETTINGS_BYTES_MAX)).unwrap_or_default()
}

pub(super) fn too_many_cells() -> String {
    format!("the sheet has more than {CELLS_MAX} cells; set `range`")
}

pub(super) fn damaged(cause: impl std::fmt::Display) -> String {
    format!("it is damaged or incomplete ({cause})")
}
