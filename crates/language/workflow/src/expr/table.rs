//! Fleet's own functions, which present a list: `as_lines`, `as_table`, `as_html_table` and `as_rows`.
//!
//! Each first turns the list into a table. An item is a row, and a nested member is a column such as `address.city`. The
//! `item` and the `result` from a collecting loop share a row. All work counts towards the budget before it is done.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jaq_core::native::{Fun, bome, run, unary, v};

use super::arithmetic::{Error, ValR};
use super::meter;
use super::natives::Kind;
use super::template::to_text;
use super::val::Val;

/// A longer cell does not widen its column in a table of plain text.
const WIDTH_MAX: usize = 60;
/// Mail programs ignore style sheets.
const HTML_START: &str = r#"<table border="1" cellpadding="4" style="border-collapse: collapse">"#;

/// The functions, each without a parameter and with the names of the columns.
pub(super) fn functions() -> [Fun<Kind>; 8] {
    [
        run(("as_lines", v(0), |cv| bome(Table::of(&cv.1).and_then(Table::lines)))),
        run(("as_table", v(0), |cv| bome(Table::of(&cv.1).and_then(Table::aligned)))),
        run(("as_html_table", v(0), |cv| bome(Table::of(&cv.1).and_then(Table::html)))),
        run(("as_rows", v(0), |cv| bome(Table::of(&cv.1).and_then(Table::objects)))),
        run(("as_lines", v(1), |cv| unary(cv, |list, names| Table::with_columns(&list, &names)?.lines()))),
        run(("as_table", v(1), |cv| unary(cv, |list, names| Table::with_columns(&list, &names)?.aligned()))),
        run(("as_html_table", v(1), |cv| unary(cv, |list, names| Table::with_columns(&list, &names)?.html()))),
        run(("as_rows", v(1), |cv| unary(cv, |list, names| Table::with_columns(&list, &names)?.objects()))),
    ]
}

/// The cells of one value, each with the name of its column.
type Cells = Vec<(Arc<str>, Val)>;

#[derive(Default)]
struct Table {
    columns: Vec<Arc<str>>,
    rows: Vec<BTreeMap<Arc<str>, Val>>,
}

impl Table {
    /// The table of a list, or of a single object.
    fn of(list: &Val) -> Result<Self, Error> {
        let items = match list {
            Val::Obj(_) => std::slice::from_ref(list),
            _ => list.as_items().ok_or_else(|| Error::typ(list.clone(), "array"))?,
        };
        let mut table = Self { rows: vec![BTreeMap::new(); items.len()], ..Self::default() };
        let Some(pairs) = items.iter().map(item_and_result).collect::<Option<Vec<_>>>() else {
            table.add_columns(items.iter().map(|item| cells(item, "value")).collect::<Result<_, _>>()?)?;
            return Ok(table);
        };

        table.add_columns(pairs.iter().map(|(item, _)| cells(item, "item")).collect::<Result<_, _>>()?)?;
        table.add_results(pairs.iter().map(|(_, result)| cells(result, "result")).collect::<Result<_, _>>()?)?;
        Ok(table)
    }

    fn with_columns(list: &Val, names: &Val) -> Result<Self, Error> {
        meter::allocate(names.bytes())?;
        let names = names.as_items().filter(|names| !names.is_empty());
        let columns = names.and_then(|names| names.iter().map(|name| name.as_text().map(Arc::from)).collect());
        let columns: Vec<Arc<str>> =
            columns.ok_or_else(|| Error::str(r#"name the columns in a list, such as ["id", "name"]"#))?;

        let rows = Self::of(list)?.rows;
        let present: BTreeSet<&Arc<str>> = rows.iter().flat_map(BTreeMap::keys).collect();
        if let Some(name) = columns.iter().find(|name| !rows.is_empty() && !present.contains(name)) {
            return Err(Error::str(format!(
                "no row has the column `{name}`; correct its name, or select optional columns as in `as_rows | map({{id, note}})`"
            )));
        }
        Ok(Self { columns, rows })
    }

    /// Adds cells to each row. Columns have the order of their first cells.
    fn add_columns(&mut self, rows: Vec<Cells>) -> Result<(), Error> {
        let mut known: BTreeSet<Arc<str>> = self.columns.iter().cloned().collect();
        for (row, cells) in self.rows.iter_mut().zip(rows) {
            for (name, value) in cells {
                if row.insert(Arc::clone(&name), value).is_some() {
                    return Err(Error::str(format!("two values of one item belong in the column `{name}`")));
                }
                if known.insert(Arc::clone(&name)) {
                    self.columns.push(name);
                }
            }
        }
        Ok(())
    }

    /// Adds the results of a loop. A name that the items have too becomes `result.NAME`, which is not among the default
    /// columns if it only repeats the items.
    fn add_results(&mut self, mut results: Vec<Cells>) -> Result<(), Error> {
        let taken: BTreeSet<Arc<str>> = self.columns.iter().cloned().collect();
        let mut informative = taken.clone();
        for (row, cells) in self.rows.iter().zip(&mut results) {
            for (name, value) in cells {
                let is_repeated = row.get(&**name) == Some(&*value);
                if taken.contains(&**name) {
                    *name = format!("result.{name}").into();
                }
                informative.extend((!is_repeated).then(|| Arc::clone(name)));
            }
        }

        self.add_columns(results)?;
        self.columns.retain(|name| informative.contains(name));
        Ok(())
    }

    /// The values of each row, in the order of the columns.
    fn values(&self) -> Result<Vec<Vec<Val>>, Error> {
        let value = |row: &BTreeMap<Arc<str>, Val>, name: &Arc<str>| -> ValR {
            let value = row.get(name).cloned().unwrap_or_default();
            meter::allocate(value.bytes() + (name.len() + WIDTH_MAX) as u64)?;
            Ok(value)
        };
        self.rows.iter().map(|row| self.columns.iter().map(|name| value(row, name)).collect()).collect()
    }

    /// The header and the rows as texts, each changed by `write`.
    fn texts(&self, write: fn(&str) -> String) -> Result<(Vec<String>, Vec<Vec<String>>), Error> {
        let text = |value: &Val| if matches!(value, Val::Null) { String::new() } else { write(&to_text(value)) };
        let rows = self.values()?.iter().map(|row| row.iter().map(text).collect()).collect();
        Ok((self.columns.iter().map(|name| write(name)).collect(), rows))
    }

    fn objects(self) -> ValR {
        let object = |row: Vec<Val>| Val::object(self.columns.iter().cloned().zip(row));
        Ok(Val::array(self.values()?.into_iter().map(object).collect::<Result<Vec<_>, _>>()?)?)
    }

    fn lines(self) -> ValR {
        let (header, rows) = self.texts(in_one_line)?;
        let line = |row: &Vec<String>| {
            if let [only] = row.as_slice() {
                return only.clone();
            }
            let filled = header.iter().zip(row).filter(|(_, cell)| !cell.is_empty());
            filled.map(|(name, cell)| format!("{name}: {cell}")).collect::<Vec<_>>().join(", ")
        };
        Ok(Val::new_text(rows.iter().map(line).collect::<Vec<_>>().join("\n"))?)
    }

    fn aligned(self) -> ValR {
        let (header, mut rows) = self.texts(in_one_line)?;
        rows.insert(0, header);
        let width = |column: usize| rows.iter().map(|row| row[column].chars().take(WIDTH_MAX).count()).max();
        let widths: Vec<usize> = (0..self.columns.len()).filter_map(width).collect();

        let line = |row: &Vec<String>| {
            let cells: Vec<String> = row.iter().zip(&widths).map(|(cell, &width)| format!("{cell:width$}")).collect();
            cells.join(" | ").trim_end().to_owned()
        };
        Ok(Val::new_text(rows.iter().map(line).collect::<Vec<_>>().join("\n"))?)
    }

    fn html(self) -> ValR {
        if self.columns.is_empty() {
            return Ok(Val::text(""));
        }
        let (header, rows) = self.texts(escaped)?;
        let mut lines = vec![HTML_START.to_owned(), format!("<tr><th>{}</th></tr>", header.join("</th><th>"))];
        lines.extend(rows.iter().map(|row| format!("<tr><td>{}</td></tr>", row.join("</td><td>"))));
        Ok(Val::new_text(lines.join("\n") + "\n</table>")?)
    }
}

fn item_and_result(entry: &Val) -> Option<(&Val, &Val)> {
    let has_only_two = entry.as_members()?.nth(2).is_none();
    entry.get("item").zip(entry.get("result")).filter(|_| has_only_two)
}

/// The cells of one row. A single value gets the column `name`.
fn cells(row: &Val, name: &str) -> Result<Cells, Error> {
    meter::step(1)?;
    let mut found = Vec::new();
    if let Some(members) = row.as_members() {
        for (key, member) in members {
            add_cells(member, key, &mut found)?;
        }
    } else if let Some(items) = row.as_items() {
        for (index, item) in items.iter().enumerate() {
            add_cells(item, &format!("{name}{}", index + 1), &mut found)?;
        }
    } else if !matches!(row, Val::Null) {
        add_cells(row, name, &mut found)?;
    }
    Ok(found)
}

fn add_cells(value: &Val, name: &str, found: &mut Cells) -> Result<(), Error> {
    meter::allocate(name.len() as u64)?;
    if let Some(mut members) = value.as_members() {
        return members.try_for_each(|(key, member)| add_cells(member, &format!("{name}.{key}"), found));
    }
    let cell = if value.as_items().is_some() { Val::new_text(to_text(value))? } else { value.clone() };
    found.push((name.into(), cell));
    Ok(())
}

/// A line break in a value must not look like a further item.
fn in_one_line(text: &str) -> String {
    text.replace(|letter: char| letter.is_control() || matches!(letter, '\u{2028}' | '\u{2029}'), " ")
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('\n', "<br>")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::expr::{Program, Val, begin_event};

    fn evaluate(expression: &str, input: &Value) -> Result<Value, String> {
        let program = Program::compile(expression, &["context"])?;
        assert_eq!(program.interpreter(), 10);
        begin_event();
        Ok(program.evaluate(&input.into(), &|_| Val::Null, 0)?.to_json())
    }

    #[test]
    fn lists_become_lines_and_tables() {
        let rows = json!([{"id": "007", "at": {"city": "Köln"}}, {"id": 8, "paid": false, "tags": ["a"]}]);
        for (expression, expected) in [
            ("as_lines", json!("id: 007, at.city: Köln\nid: 8, paid: false, tags: [\"a\"]")),
            (r#"as_lines(["id"])"#, json!("007\n8")),
            (r#"as_table(["at.city", "id"])"#, json!("at.city | id\nKöln    | 007\n        | 8")),
            (r#"[] | as_table(["id"])"#, json!("id")),
            ("as_rows | map({id, note}) | as_table", json!("id  | note\n007 |\n8   |")),
            (".[0] | as_rows", json!([{"id": "007", "at.city": "Köln"}])),
            (r#"["a\nb", 2] | as_lines"#, json!("a b\n2")),
            ("[] | [as_lines, as_table, as_html_table, as_rows]", json!(["", "", "", []])),
        ] {
            assert_eq!(evaluate(expression, &rows), Ok(expected), "{expression}");
        }
    }

    #[test]
    fn result_never_replaces_a_column_of_its_item() {
        let collected = json!([{"item": {"id": 1, "state": "new"}, "result": {"id": 1, "state": "paid", "fee": 2}}]);
        let expected = json!([{"id": 1, "state": "new", "result.state": "paid", "fee": 2}]);
        assert_eq!(evaluate("as_rows", &collected), Ok(expected));
        assert_eq!(evaluate(r#"as_lines(["result.id"])"#, &collected), Ok(json!("1")));
    }

    #[test]
    fn html_table_escapes_names_and_values() {
        let table = evaluate("as_html_table", &json!([{"<b>": "</td>&\n"}])).unwrap();
        let rows: Vec<&str> = table.as_str().unwrap().lines().skip(1).collect();
        assert_eq!(rows, ["<tr><th>&lt;b&gt;</th></tr>", "<tr><td>&lt;/td&gt;&amp;<br></td></tr>", "</table>"]);
    }

    #[test]
    fn wrong_and_oversized_tables_are_refused() {
        for (expression, reason) in [
            ("null | as_table", "null"),
            (r#"[{name: 1}] | as_table(["Name"])"#, "no row has the column `Name`"),
            ("[] | as_table(1)", "name the columns"),
            (r#"{"a.b": 1, a: {b: 2}} | as_rows"#, "two values"),
            ("[range(2000) | {(tostring): 1}] | as_table", "steps"),
        ] {
            let error = evaluate(expression, &Value::Null).unwrap_err();
            assert!(error.contains(reason), "{expression}: {error}");
        }
    }
}
