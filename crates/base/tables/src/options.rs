//! The choices of the caller. By default, everything is detected.

use crate::area::Area;
use crate::notation::date::DateOrder;
use crate::{Column, Doubtful, Error};

/// How to read a file. An option that does not apply to the file's format has no effect.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Whether the first row names the columns. Default: true, unless `range` has one row.
    pub header: Option<bool>,
    /// The line or row where the table starts, from 1. That row is the header even if it looks like a title.
    pub first_row: Option<usize>,
    /// The character between the values of CSV, or `tab`.
    pub separator: Option<String>,
    /// The encoding of text, such as `windows-1252`.
    pub encoding: Option<String>,
    /// The name of the sheet. Default: the first visible one.
    pub sheet: Option<String>,
    /// The cells of a sheet to read, such as `A3:C`.
    pub range: Option<String>,
    /// What to do with a formula that has no current result.
    pub uncalculated: Uncalculated,
    /// Whether every cell of a merged range has its value. Otherwise only the first one has.
    pub fill_merged: bool,
    /// Whether that includes amounts, which a sum would then count twice.
    pub fill_amounts: bool,
    /// Whether a number with a format such as `00000` becomes the text that a person sees, in xlsx and xls.
    pub leading_zeros: bool,
    /// Whether to leave out the rows that are hidden or filtered away.
    pub skip_hidden_rows: bool,
    /// Whether text in CSV keeps the apostrophe that stops it from running as a formula.
    pub keep_apostrophes: bool,
    /// Whether to read CSV as a sheet: empty cells are `null`, and `sheet` and `range` apply.
    pub as_sheet: bool,
    /// Whether to refuse text that looks like a message, for a file whose name does not promise CSV. A failed download
    /// would otherwise pass for a table.
    pub refuse_messages: bool,
    /// The columns that the table must have. They locate the header and the sheet.
    pub columns: Vec<Column>,
    /// The decimal mark of the numbers in `columns`.
    pub decimal: Option<char>,
    /// The order of day and month in the dates in `columns`.
    pub date_order: Option<DateOrder>,
    /// What to do with a row that may be no record.
    pub doubtful: Doubtful,
    /// A limit below [`crate::CELLS_MAX`], for a caller with little memory. The limits on uncompressed bytes shrink with it.
    pub cells_max: Option<usize>,
}

/// What to do with a formula that has no current result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Uncalculated {
    /// Refuse the file.
    #[default]
    Fail,
    /// Return `null`.
    Blank,
    /// Return an object such as `{"formula": "=A1+1"}`.
    Formula,
}

/// A member of [`Options`] that resolves an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setting {
    /// [`Options::first_row`].
    FirstRow,
    /// [`Options::separator`].
    Separator,
    /// [`Options::encoding`].
    Encoding,
    /// [`Options::sheet`].
    Sheet,
    /// [`Options::range`].
    Range,
    /// [`Options::uncalculated`].
    Uncalculated,
    /// [`Options::header`].
    Header,
    /// [`Options::columns`].
    Columns,
    /// [`Options::doubtful`].
    Doubtful,
    /// [`Options::decimal`].
    Decimal,
    /// [`Options::date_order`].
    DateOrder,
}

impl Options {
    pub(crate) fn area(&self) -> Result<Area, Error> {
        let Some(text) = &self.range else { return Ok(Area::ALL) };
        Area::parse(text).ok_or_else(|| Error::invalid(format!("`{text}` is not a range such as A1:C9")))
    }

    pub(crate) fn has_header(&self) -> bool {
        self.header.unwrap_or_else(|| !self.area().is_ok_and(|area| area.rows.start() == area.rows.end()))
    }
}
