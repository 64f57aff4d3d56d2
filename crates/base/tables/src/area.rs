//! Addresses of cells and ranges, such as `B2` and `A:C`.

use std::fmt;
use std::ops::RangeInclusive;

/// Most columns in a sheet.
pub const COLUMNS_MAX: u32 = 16_384;
/// Most rows in a sheet.
pub const ROWS_MAX: u32 = 1_048_576;

/// A cell. Both numbers start at 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// Its row.
    pub row: u32,
    /// Its column.
    pub column: u32,
}

/// A rectangle of cells.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Area {
    /// Its rows.
    pub rows: RangeInclusive<u32>,
    /// Its columns.
    pub columns: RangeInclusive<u32>,
}

/// Why there is no such [`Position`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PositionError {
    /// This text is no address of a cell.
    #[error("`{0}` is not a cell; give one such as B2")]
    NotCell(String),
    /// It would lie beyond the last row or column.
    #[error("a sheet has at most {ROWS_MAX} rows and {COLUMNS_MAX} columns")]
    OutsideSheet,
}

/// The message, for callers that only show it.
impl From<PositionError> for String {
    fn from(error: PositionError) -> Self {
        error.to_string()
    }
}

impl Position {
    /// The cell A1.
    pub const FIRST: Self = Self { row: 1, column: 1 };

    /// Reads an address such as `B2`.
    pub fn parse(text: &str) -> Result<Self, PositionError> {
        match corner(text) {
            Some((Some(column), Some(row))) => Ok(Self { row, column }),
            _ => Err(PositionError::NotCell(text.to_owned())),
        }
    }

    /// The cell so many rows down and columns to the right.
    pub fn moved(self, rows: usize, columns: usize) -> Result<Self, PositionError> {
        let add = |start: u32, count, max| u32::try_from(start as usize + count).ok().filter(|sum| *sum <= max);
        match (add(self.row, rows, ROWS_MAX), add(self.column, columns, COLUMNS_MAX)) {
            (Some(row), Some(column)) => Ok(Self { row, column }),
            _ => Err(PositionError::OutsideSheet),
        }
    }
}

impl fmt::Display for Position {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (mut letters, mut rest) = (String::new(), self.column);
        while rest > 0 {
            letters.insert(0, char::from(b'A' + ((rest - 1) % 26) as u8));
            rest = (rest - 1) / 26;
        }
        write!(formatter, "{letters}{}", self.row)
    }
}

impl Area {
    /// A whole sheet.
    pub const ALL: Self = Self { rows: 1..=ROWS_MAX, columns: 1..=COLUMNS_MAX };

    /// Reads `B2`, `A1:C9`, `A:C`, `A3:C` or `2:5`.
    pub fn parse(text: &str) -> Option<Self> {
        let Some((start, end)) = text.split_once(':') else {
            let Position { row, column } = Position::parse(text).ok()?;
            return Some(Self { rows: row..=row, columns: column..=column });
        };
        let ((left, top), (right, bottom)) = (corner(start)?, corner(end)?);
        let span = |from: Option<u32>, to: Option<u32>, max| {
            let (from, to) = (from.unwrap_or(1), to.unwrap_or(max));
            from.min(to)..=from.max(to)
        };
        Some(Self { rows: span(top, bottom, ROWS_MAX), columns: span(left, right, COLUMNS_MAX) })
    }

    /// Whether the cell lies in it.
    pub fn contains(&self, position: Position) -> bool {
        self.rows.contains(&position.row) && self.columns.contains(&position.column)
    }
}

/// The column and row of `B2`, `B` or `2`.
fn corner(text: &str) -> Option<(Option<u32>, Option<u32>)> {
    let text = text.trim().replace('$', "").to_ascii_uppercase();
    let (letters, digits) = text.split_at(text.bytes().take_while(u8::is_ascii_uppercase).count());
    let column = letters.bytes().take(4).fold(0, |number, letter| number * 26 + u32::from(letter - b'A') + 1);
    let row =
        if digits.is_empty() { None } else { Some(digits.parse().ok().filter(|row| (1..=ROWS_MAX).contains(row))?) };
    (!text.is_empty() && column <= COLUMNS_MAX).then_some(((column > 0).then_some(column), row))
}
