//! The names of the columns: as the rows of a header give them, and as the caller expects them.

use std::collections::HashSet;

use serde_json::Value;

use super::cells::text;
use crate::table::is_blank;
use crate::{Error, Row, Setting, cell_text, unique_names};

/// How many names an error lists.
const LISTED_MAX: usize = 30;

/// The name of each column. The parts of a header with several rows are joined, as in `Q1 net`.
pub(super) fn joined(rows: &[Row]) -> Vec<Value> {
    let Some((last, upper)) = rows.split_last() else { return Vec::new() };
    if upper.is_empty() {
        return last.cells.clone();
    }

    let width = rows.iter().map(|row| row.cells.len()).max().unwrap_or(0);
    let mut parts = vec![Vec::<String>::new(); width];
    for (level, row) in rows.iter().enumerate() {
        // CSV has the text of a merged cell only in its first column.
        let is_spread = row.cells.windows(2).any(|pair| pair[0] == pair[1] && !is_blank(&pair[0]));
        let mut group: Option<String> = None;
        for (column, parts) in parts.iter_mut().enumerate() {
            let has_name = |row: &Row| row.cells.get(column).is_some_and(|cell| !is_blank(cell));
            let is_divided = rows[level + 1..].iter().any(has_name);
            let own = has_name(row).then(|| cell_text(&row.cells[column]).trim().to_owned());
            let part = own.or(group.filter(|_| is_divided && !is_spread));
            group = part.clone().filter(|_| is_divided);
            if part.as_ref() != parts.last() {
                parts.extend(part);
            }
        }
    }
    parts.into_iter().map(|parts| parts.join(" ").into()).collect()
}

/// How many columns have no name of their own in a header with these `rows`.
pub(super) fn flaws(rows: &[Row]) -> usize {
    let names = joined(rows);
    let distinct: HashSet<String> = names.iter().filter(|name| !is_blank(name)).map(cell_text).collect();
    names.len() - distinct.len()
}

/// `name` without letter case, spacing, and the marks that joining files leaves.
fn plain(name: &str) -> String {
    name.chars()
        .filter(|one| !one.is_whitespace() && !"\u{feff}\"".contains(*one))
        .flat_map(char::to_lowercase)
        .collect()
}

/// The position of the column `wanted`. Letter case and spacing do not matter.
pub fn position_of(names: &[String], wanted: &str) -> Option<usize> {
    let plain_wanted = plain(wanted);
    let similar = || names.iter().position(|name| plain(name) == plain_wanted);
    names.iter().position(|name| name == wanted).or_else(similar)
}

pub(super) fn has_all(cells: &[Value], expected: &[String]) -> bool {
    let names = unique_names(cells);
    expected.iter().all(|wanted| position_of(&names, wanted).is_some())
}

/// The error for a header that lacks one of the `expected` names.
pub(super) fn missing(cells: &[Value], expected: &[String]) -> Error {
    let mut names = unique_names(cells);
    let absent: Vec<&str> =
        expected.iter().filter(|wanted| position_of(&names, wanted).is_none()).map(String::as_str).collect();
    names.truncate(LISTED_MAX);
    Error::invalid(format!("it has no column `{}`, but {}", absent.join("` or `"), names.join(", ")))
        .resolved_by(Setting::Columns, "names that it has")
}

/// `names` with the spelling of the `expected` ones.
pub(super) fn respelled(mut names: Vec<String>, expected: &[String]) -> Result<Vec<String>, Error> {
    let mut taken = HashSet::new();
    for wanted in expected {
        let Some(position) = position_of(&names, wanted) else {
            return Err(missing(&names.into_iter().map(Value::from).collect::<Vec<_>>(), expected));
        };
        if !taken.insert(position) {
            return Err(Error::invalid(format!("the column `{wanted}` is expected twice"))
                .resolved_by(Setting::Columns, "different names"));
        }
        names[position].clone_from(wanted);
    }
    Ok(names)
}

/// Whether `row` has the texts of `original`, in any letter case.
pub(super) fn repeats(row: &Row, original: &Row) -> bool {
    // Most rows differ in their first letter.
    let initial =
        |cell: &Value| text(cell).chars().find(|one| one.is_alphanumeric()).map(|one| one.to_ascii_lowercase());
    let is_equal = |(one, other): (&Value, &Value)| {
        one == other || initial(one) == initial(other) && plain(&cell_text(one)) == plain(&cell_text(other))
    };
    row.cells.iter().zip(&original.cells).all(is_equal) && row.used() == original.used()
}
