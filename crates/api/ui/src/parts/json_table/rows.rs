//! Selects, sorts and exports the rows of a table. Pure.

use std::cmp::Ordering;

use serde_json::Value;

use crate::fields::{Fields, plain};

/// The rows with `wanted` in one of their `keys`. `order` is one of the keys, with `-` for the reverse order.
pub(super) fn select<'a>(all: &'a [Value], keys: &[&str], wanted: &str, order: &str) -> Vec<&'a Value> {
    let wanted = wanted.trim().to_lowercase();
    let has_text = |row: &Value, key: &str| plain(row.field(key)).to_lowercase().contains(&wanted);
    let mut rows: Vec<_> =
        all.iter().filter(|row| wanted.is_empty() || keys.iter().any(|key| has_text(row, key))).collect();
    let key = order.trim_start_matches('-');
    if !key.is_empty() && keys.contains(&key) {
        rows.sort_by(|one, other| {
            let ordering = compare(one.field(key), other.field(key));
            if order.starts_with('-') { ordering.reverse() } else { ordering }
        });
    }
    rows
}

fn compare(one: &Value, other: &Value) -> Ordering {
    match (one.as_f64(), other.as_f64()) {
        (Some(one), Some(other)) => one.total_cmp(&other),
        (None, None) => plain(one).to_lowercase().cmp(&plain(other).to_lowercase()),
        (one, other) => one.is_some().cmp(&other.is_some()),
    }
}

/// `rows` with the `columns`, given as label and key. The byte order mark tells spreadsheets the encoding.
pub(super) fn csv(rows: &[&Value], columns: &[(&str, &str)]) -> String {
    let columns: Vec<_> = columns.iter().filter(|(_, key)| !key.is_empty()).collect();
    let line = |cells: Vec<String>| cells.iter().map(|text| cell(text)).collect::<Vec<_>>().join(",") + "\r\n";
    let head = line(columns.iter().map(|(label, _)| (*label).to_owned()).collect());
    let lines = rows.iter().map(|row| line(columns.iter().map(|(_, key)| plain(row.field(key))).collect()));
    ["\u{feff}".to_owned(), head].into_iter().chain(lines).collect()
}

/// The apostrophe keeps spreadsheets from running user text as a formula.
fn cell(text: &str) -> String {
    let guard = if text.starts_with(['=', '+', '-', '@', '\t', '\r']) { "'" } else { "" };
    format!("\"{guard}{}\"", text.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rows_are_searched_and_sorted_by_their_type() {
        let all = [json!({"a": "b", "n": 10}), json!({"a": "Ab", "n": 9}), json!({"a": "c"})];
        let names = |wanted, order| -> Vec<&str> {
            select(&all, &["a", "n"], wanted, order).into_iter().map(|row| row.text("a")).collect()
        };
        assert_eq!(names("", "a"), ["Ab", "b", "c"]);
        assert_eq!(names("", "-n"), ["b", "Ab", "c"]);
        assert_eq!(names(" B ", "unknown"), ["b", "Ab"]);
    }

    #[test]
    fn exported_text_is_never_a_formula() {
        let row = json!({"a": "=1+\"2\",\n3"});
        assert_eq!(csv(&[&row], &[("A", "a"), ("Actions", "")]), "\u{feff}\"A\"\r\n\"'=1+\"\"2\"\",\n3\"\r\n");
    }
}
