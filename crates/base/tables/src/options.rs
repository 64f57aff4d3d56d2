//! The choices of the caller. By default, everything is detected.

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
    /// Whether to read CSV as a sheet: empty cells are `null`, and `sheet` and `range` apply.
    pub as_sheet: bool,
    /// Whether to return rows with more values than the header has names, for a caller that reports each bad row.
    /// By default, the first such row is an error.
    pub keep_long_rows: bool,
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
}
