//! Selects, sorts and exports the rows of a table. Pure.

use std::cmp::Ordering;

use serde::Serialize;
use serde_json::{Value, json};

use super::Column;
use crate::fields::plain;

/// The rows with `wanted` in one of the `columns`. `order` is the key of a column, with `-` for the reverse order.
pub(super) fn select<'a, Row>(all: &'a [Row], columns: &[Column<'_, Row>], wanted: &str, order: &str) -> Vec<&'a Row> {
    let wanted = wanted.trim().to_lowercase();
    let has_text =
        |row: &Row| columns.iter().any(|column| plain(&(column.value)(row)).to_lowercase().contains(&wanted));
    let mut rows: Vec<_> = all.iter().filter(|row| wanted.is_empty() || has_text(row)).collect();
    if let Some(column) = with_values(columns).find(|column| column.key == order.trim_start_matches('-')) {
        rows.sort_by(|one, other| {
            let ordering = compare(&(column.value)(one), &(column.value)(other));
            if order.starts_with('-') { ordering.reverse() } else { ordering }
        });
    }
    rows
}

fn with_values<'a, 'b, Row>(columns: &'a [Column<'b, Row>]) -> impl Iterator<Item = &'a Column<'b, Row>> {
    columns.iter().filter(|column| !column.key.is_empty())
}

fn compare(one: &Value, other: &Value) -> Ordering {
    match (one.as_f64(), other.as_f64()) {
        (Some(one), Some(other)) => one.total_cmp(&other),
        (None, None) => plain(one).to_lowercase().cmp(&plain(other).to_lowercase()),
        (one, other) => one.is_some().cmp(&other.is_some()),
    }
}

/// The byte order mark tells spreadsheets the encoding.
pub(super) fn csv<Row>(rows: &[&Row], columns: &[Column<'_, Row>]) -> String {
    let line = |cells: Vec<String>| cells.iter().map(|text| cell(text)).collect::<Vec<_>>().join(",") + "\r\n";
    let head = line(with_values(columns).map(|column| column.label.to_owned()).collect());
    let lines = rows.iter().map(|row| line(with_values(columns).map(|column| plain(&(column.value)(row))).collect()));
    ["\u{feff}".to_owned(), head].into_iter().chain(lines).collect()
}

/// The objects of `rows`, with the values of those columns whose keys are neither a member nor a JSON pointer.
pub(super) fn json<Row: Serialize>(rows: &[&Row], columns: &[Column<'_, Row>]) -> String {
    let object = |row: &&Row| {
        let mut object = json!(row);
        if let Value::Object(members) = &mut object {
            for column in with_values(columns).filter(|column| !column.key.starts_with('/')) {
                members.entry(column.key).or_insert_with(|| (column.value)(row));
            }
        }
        object
    };
    format!("{:#}", rows.iter().map(object).collect::<Value>())
}

/// The apostrophe keeps spreadsheets from running user text as a formula.
fn cell(text: &str) -> String {
    let guard = if text.starts_with(['=', '+', '-', '@', '\t', '\r']) { "'" } else { "" };
    format!("\"{guard}{}\"", text.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(label: &'static str, key: &'static str) -> Column<'static, Value> {
        Column::new(label, key, move |row: &Value| row[key].clone())
    }

    #[test]
    fn rows_are_searched_and_sorted_by_their_type() {
        let all = [json!({"a": "b", "n": 10}), json!({"a": "Ab", "n": 9}), json!({"a": "c"})];
        let columns = [member("A", "a"), member("N", "n")];
        let names = |wanted, order| -> Vec<String> {
            select(&all, &columns, wanted, order).into_iter().map(|row| plain(&row["a"])).collect()
        };
        assert_eq!(names("", "a"), ["Ab", "b", "c"]);
        assert_eq!(names("", "-n"), ["b", "Ab", "c"]);
        assert_eq!(names(" B ", "unknown"), ["b", "Ab"]);
    }

    #[test]
    fn exported_text_is_never_a_formula() {
        let row = json!({"a": "=1+\"2\",\n3"});
        let columns = [member("A", "a"), member("Actions", "")];
        assert_eq!(csv(&[&row], &columns), "\u{feff}\"A\"\r\n\"'=1+\"\"2\"\",\n3\"\r\n");
    }

    #[test]
    fn exported_objects_have_the_computed_columns() {
        let columns = [member("A", "a"), Column::new("State", "state", |_| json!("paused")), member("Actions", "")];
        let exported: Value = serde_json::from_str(&json(&[&json!({"a": 1, "b": 2})], &columns)).unwrap();
        assert_eq!(exported, json!([{"a": 1, "b": 2, "state": "paused"}]));
    }
}
