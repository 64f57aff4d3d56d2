//! Fits the rows that `writeCsv` appends to the table that a file already has. It does no I/O.

use fleet_tables::csv::{self, Csv};
use fleet_tables::notation::number;
use fleet_tables::{Aside, AsideKind, Doubtful, Header, Row, Search, find, position_of, unique_names};
use serde_json::Value;

use super::table;

/// The names of the columns in `csv`, with the spelling of the `wanted` ones; `None` if it has no rows.
///
/// # Errors
/// The reason, if a column is missing or the table ends with its total.
pub(super) fn columns(csv: &Csv, wanted: &[String]) -> Result<Option<Vec<String>>, String> {
    let Some(first) = csv.header() else { return Ok(None) };
    let names_of = |row: &Row| {
        let unprotected = |name| if wanted.contains(&name) { name } else { csv::without_apostrophe(name) };
        let mut names: Vec<String> = unique_names(&row.cells).into_iter().map(unprotected).collect();
        for name in wanted {
            if let Some(position) = position_of(&names, name) {
                names[position].clone_from(name);
            }
        }
        names
    };
    let rows = || csv.rows.iter().skip_while(|row| row.number < first.number);
    let header = rows().find(|row| table::require_columns(&names_of(row), wanted).is_ok()).unwrap_or(first);
    let names = names_of(header);
    table::require_columns(&names, wanted)?;

    require_open_end(rows().skip_while(|row| row.number < header.number).cloned().collect())?;
    Ok(Some(names))
}

/// A total that is only text would not count the new rows.
fn require_open_end(rows: Vec<Row>) -> Result<(), String> {
    let search = Search { header: Header::First, columns: &[], doubtful: Doubtful::Keep };
    let found = find(rows, &search).map_err(|error| error.to_string())?;
    let last_record = found.rows.last().map_or(0, |row| row.number);
    let ends_table =
        |aside: &&Aside| aside.row.number > last_record && matches!(aside.kind, AsideKind::Total | AsideKind::Note);
    match found.set_aside.iter().find(ends_table) {
        Some(Aside { row, kind }) => Err(format!(
            "its table ends with a {} in row {}; read its rows, and write them with the new ones without `append`",
            kind.name(),
            row.number
        )),
        None => Ok(()),
    }
}

/// Writes the numbers in `rows` with a decimal comma where `csv` has one: in their column, or else in its other columns.
pub(super) fn follow_decimal_marks(csv: &Csv, rows: &mut [Vec<Value>]) {
    let has_comma = |column: usize| {
        let own = shows_comma(csv.rows.iter().filter_map(|row| row.cells.get(column)));
        own.or_else(|| shows_comma(csv.rows.iter().flat_map(|row| &row.cells))) == Some(true)
    };

    for column in 0..rows.iter().map(Vec::len).max().unwrap_or(0) {
        let fractions: Vec<&mut Value> =
            rows.iter_mut().filter_map(|row| row.get_mut(column)).filter(|cell| cell.is_f64()).collect();
        if !fractions.is_empty() && has_comma(column) {
            for cell in fractions {
                *cell = cell.to_string().replace('.', ",").into();
            }
        }
    }
}

/// Whether the numbers among `cells` have a decimal comma; `None` if none shows its mark.
fn shows_comma<'a>(cells: impl Iterator<Item = &'a Value> + Clone) -> Option<bool> {
    let has_only = |mark, other| {
        let mut texts = cells.clone().filter_map(Value::as_str);
        texts.any(|text| number::parse(text, Some(mark)).is_ok() && number::parse(text, Some(other)).is_err())
    };
    if has_only('.', ',') { Some(false) } else { has_only(',', '.').then_some(true) }
}
