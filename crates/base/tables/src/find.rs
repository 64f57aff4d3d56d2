//! Finds the table in rows of cells, whether they come from CSV, a workbook, a web page or a PDF file.
//!
//! Reports surround their records with titles, lines, totals and notes. A row that is evidently one of these is set
//! aside, so the records are those of a clean file. A row that may be either is an error, which names the setting that
//! decides. `header` finds the names of the columns, and `body` judges the rows below them.

mod body;
pub(crate) mod cells;
mod doubt;
mod evidence;
mod header;
mod names;
mod totals;

use serde_json::Value;

use crate::table::is_blank;
use crate::{Error, Row, Setting, unique_names};
use body::Verdict;
pub use doubt::Doubt;
pub use names::position_of;

/// What the caller knows about the table.
#[derive(Clone, Copy, Debug, Default)]
pub struct Search<'a> {
    /// Where its header is.
    pub header: Header,
    /// Names that the header must have, regardless of letter case and spacing. The result has this spelling.
    /// Without a header, they name the columns in order.
    pub columns: &'a [String],
    /// What to do with a row that may be no record.
    pub doubtful: Doubtful,
}

/// Where the names of the columns are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Header {
    /// They may be below a title.
    #[default]
    Unknown,
    /// In the first row that is not blank.
    First,
    /// Nowhere. Unless the caller names the columns, all rows that are not blank are returned as they are.
    Absent,
}

/// What to do with a row that may be no record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Doubtful {
    /// Refuse the table.
    #[default]
    Fail,
    /// Return it as a record.
    Keep,
    /// Set it aside.
    Skip,
}

/// A table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Found {
    /// Unique names, none of them empty; `None` without a header.
    pub columns: Option<Vec<String>>,
    /// The number of the header's last row.
    pub header_row: Option<usize>,
    /// The records. None has more cells than there are columns.
    pub rows: Vec<Row>,
    /// The other rows that are not blank, in their order.
    pub set_aside: Vec<Aside>,
}

/// A row that is no record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Aside {
    /// The row.
    pub row: Row,
    /// What it is.
    pub kind: AsideKind,
}

/// What a report has besides its records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AsideKind {
    /// A row above the header, or its repetition on a later page.
    Title,
    /// Dashes or similar characters.
    Line,
    /// A repetition of the header.
    Header,
    /// The units of the columns.
    Units,
    /// The sums of other rows.
    Total,
    /// A remark below the records.
    Note,
    /// It may be a record.
    Doubtful(Doubt),
}

impl AsideKind {
    /// Its name in results.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Title => "title",
            Self::Line => "line",
            Self::Header => "header",
            Self::Units => "units",
            Self::Total => "total",
            Self::Note => "note",
            Self::Doubtful(_) => "doubtful",
        }
    }
}

/// Separates the header, the records and the other `rows`. A number that no row has is an empty line.
///
/// # Errors
/// If there is no table, if an expected column is missing, or if a row can be understood in two ways.
pub fn find(mut rows: Vec<Row>, search: &Search<'_>) -> Result<Found, Error> {
    remove_blank(&mut rows);
    if search.header == Header::Absent && search.columns.is_empty() {
        return Ok(Found { rows, ..Found::default() });
    }

    let lines = rows.extract_if(.., |row| cells::is_line(row));
    let mut set_aside: Vec<Aside> = lines.map(|row| Aside { row, kind: AsideKind::Line }).collect();
    let place = header::locate(&rows, search)?;
    let mut titles: Vec<Row> = rows.drain(..place.end).collect();
    let headers = titles.split_off(place.start);
    let mut names = match search.header {
        Header::Absent => search.columns.iter().map(|name| name.as_str().into()).collect(),
        Header::Unknown | Header::First => names::joined(&headers),
    };

    let verdicts = body::judge(&rows, &names, &titles, &headers);
    let mut records = Vec::with_capacity(rows.len());
    for (row, verdict) in rows.into_iter().zip(verdicts) {
        match (verdict, search.doubtful) {
            (Verdict::Record, _) | (Verdict::Aside(AsideKind::Doubtful(_)), Doubtful::Keep) => records.push(row),
            (Verdict::Aside(AsideKind::Doubtful(reason)), Doubtful::Fail) => return Err(refusal(&row, reason)),
            (Verdict::Aside(kind), _) => set_aside.push(Aside { row, kind }),
        }
    }
    set_aside.extend(titles.into_iter().map(|row| Aside { row, kind: AsideKind::Title }));
    set_aside.sort_by_key(|aside| aside.row.number);

    remove_margins(&mut names, &mut records);
    let columns = names::respelled(unique_names(&names), search.columns)?;
    Ok(Found { columns: Some(columns), header_row: headers.last().map(|row| row.number), rows: records, set_aside })
}

fn refusal(row: &Row, reason: Doubt) -> Error {
    Error::invalid(format!("row {} {reason}", row.number))
        .resolved_by(Setting::Doubtful, "`keep` if such rows are records, or to `skip` if they are not")
}

/// In CSV with one column, programs write `""` to tell an empty value from a blank line. Such a record stays.
fn remove_blank(rows: &mut Vec<Row>) {
    let has_one_column = rows.iter().all(|row| row.cells.len() == 1);
    let mut has_begun = false;
    rows.retain(|row| {
        let is_used = row.used() > 0;
        has_begun |= is_used;
        is_used || has_begun && has_one_column && row.cells[0] == ""
    });
}

/// Removes the columns on the left and on the right that have neither a name nor a value.
fn remove_margins(names: &mut Vec<Value>, records: &mut [Row]) {
    let named = names.iter().rposition(|name| !is_blank(name)).map_or(0, |last| last + 1);
    let width = records.iter().filter(|row| row.cells.len() > named).map(Row::used).fold(named, usize::max);
    names.resize(width, Value::Null);

    let is_unused = |column: &usize| {
        is_blank(&names[*column]) && records.iter().all(|row| row.cells.get(*column).is_none_or(is_blank))
    };
    let left = (0..width).take_while(is_unused).count();
    names.drain(..left);
    for row in records {
        row.cells.truncate(width);
        if left > 0 {
            row.cells.drain(..left.min(row.cells.len()));
        }
    }
}
