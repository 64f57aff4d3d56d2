//! Decides which lines at the top of a CSV file are comments.
//!
//! A header may start with `#` too, as in `#,name` or `# of items,name`. So the first line is a comment only if it cannot
//! be the header: it has one value, and the table below has several. PowerShell's `#TYPE` line is always one.

use crate::Row;
use crate::find::cells::{has_only_names, text};

/// Whether a line starts as most comments do. That alone does not make it one.
pub(crate) fn is_marked(line: &str) -> bool {
    line.starts_with("# ")
}

/// How many of the first rows are comments. `rows` has no blank ones.
pub(crate) fn count<'a>(rows: impl Iterator<Item = &'a Row> + Clone) -> usize {
    let has_sign = |row: &&Row| row.cells.first().is_some_and(|cell| text(cell).starts_with('#'));
    let Some(next) = rows.clone().find(|row| !has_sign(row)).filter(|next| next.filled() > 1) else {
        return usize::from(rows.take(1).any(is_type_line));
    };
    let is_comment = |(index, row): &(usize, &Row)| {
        row.used() == 1 || *index > 0 && is_sentence(row, next) && row.used() != next.used() && has_only_names(next)
    };
    rows.take_while(has_sign).enumerate().take_while(is_comment).count()
}

/// Whether `row` names a type of .NET, as the first line from `Export-Csv` of Windows PowerShell does.
fn is_type_line(row: &Row) -> bool {
    let name = row.cells.first().and_then(|cell| text(cell).strip_prefix("#TYPE "));
    row.used() == 1 && name.is_some_and(|name| name.trim_end_matches('.').contains('.') && !name.contains(' '))
}

/// Whether `row` is marked, and its separators look like punctuation: unlike in the row `below`, a space follows each.
fn is_sentence(row: &Row, below: &Row) -> bool {
    let is_spaced = |row: &Row| row.cells[..row.used()].iter().skip(1).all(|cell| text(cell).starts_with(' '));
    row.cells.first().is_some_and(|cell| is_marked(text(cell)))
        && is_spaced(row)
        && (row.used() == 1 || !is_spaced(below))
}
