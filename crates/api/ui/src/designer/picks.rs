//! Data as a tree, in which a list of objects is a table. A click inserts a value, or a list as lines or as a table. Pure.
//!
//! The tables come from the function `as_rows`, so they have the columns that a task would send.

use fleet_editor::member_path;
use maud::{Html, html};
use serde_json::{Map, Value};

use crate::fields::plain;
use crate::parts::text;

/// Items of a list that the tree shows, and values of a whole tree.
const ITEMS_MAX: usize = 3;
const VALUES_MAX: usize = 300;
/// Rows and columns of a table that are shown.
const ROWS_MAX: usize = 5;
const COLUMNS_MAX: usize = 40;

/// The data at `path`, with buttons. The path of the input is empty.
pub(super) fn pickable(path: &str, value: &Value) -> Html {
    Tree { has_buttons: true, room: VALUES_MAX }.render(path, if path.is_empty() { "all" } else { path }, value)
}

/// The same without buttons, if `value` or one of its members is a list of objects.
pub(super) fn with_tables(value: &Value) -> Option<Html> {
    let has_table = is_table(value) || value.as_object().is_some_and(|members| members.values().any(is_table));
    has_table.then(|| Tree { has_buttons: false, room: VALUES_MAX }.render("", "", value))
}

fn is_table(value: &Value) -> bool {
    value.as_array().is_some_and(|items| !items.is_empty() && items.iter().all(Value::is_object))
}

struct Tree {
    has_buttons: bool,
    /// How many further values are shown.
    room: usize,
}

impl Tree {
    fn render(&mut self, path: &str, name: &str, value: &Value) -> Html {
        self.room = self.room.saturating_sub(1);
        let whole = if path.is_empty() { "." } else { path };
        let label = format!("Insert {}", text::short(if path.is_empty() { name } else { path }, 200));
        let rest = match value {
            Value::Object(members) if !members.is_empty() => self.members(path, members),
            Value::Array(items) => html! {
                span.quiet { "list of " (text::number(items.len() as u64)) }
                @if self.has_buttons {
                    @for (form, words) in [("lines", "as lines"), ("table", "as a table")] {
                        " " button type="button" data-path=(whole) data-as=(form) aria-label={ (label) " " (words) } { (words) }
                    }
                }
                (self.items(whole, value, items))
            },
            other => html! { bdi.literal { (text::short(&other.to_string(), 120)) } },
        };
        html! {
            div {
                @if self.has_buttons { button type="button" data-path=(whole) data-member=(name) aria-label=(label) { (text::short(name, 60)) } }
                @else { span.key { (text::short(name, 60)) } }
                " " (rest)
            }
        }
    }

    fn members(&mut self, path: &str, members: &Map<String, Value>) -> Html {
        let mut shown = Vec::new();
        for (key, member) in members {
            if self.room == 0 {
                shown.push(html! { div.quiet { "and " (members.len() - shown.len()) " more" } });
                break;
            }
            shown.push(self.render(&member_path(path, key), key, member));
        }
        html! { @for member in shown { (member) } }
    }

    fn items(&mut self, path: &str, list: &Value, items: &[Value]) -> Html {
        let table = self.table(list);
        let is_flat = items.iter().all(|item| !item.is_object() && !item.is_array());
        match table {
            Some(table) if !self.has_buttons => return table,
            None if is_flat && !self.has_buttons => {
                return html! { " " bdi.literal { (text::short(&list.to_string(), 120)) } };
            }
            _ => {}
        }

        let count = if table.is_some() { 1 } else { ITEMS_MAX }.min(self.room);
        let first = html! {
            @for (at, item) in items.iter().take(count).enumerate() { (self.render(&format!("{path}[{at}]"), &at.to_string(), item)) }
        };
        match table {
            Some(table) => html! { (table) details { summary { "Values of the first row" } (first) } },
            None if is_flat && !items.is_empty() => {
                html! { details { summary { (text::short(&list.to_string(), 50)) } (first) } }
            }
            None => first,
        }
    }

    fn table(&mut self, list: &Value) -> Option<Html> {
        let count = list.as_array().filter(|_| is_table(list))?.len();
        let rows = fleet_editor::evaluate(&format!("as_rows | .[:{ROWS_MAX}]"), list, &Map::new(), 0).ok()?;
        let columns = rows[0].as_object()?;
        let names: Vec<&String> = columns.keys().take(COLUMNS_MAX).collect();
        self.room = self.room.saturating_sub(names.len());

        Some(html! {
            table tabindex="0" {
                thead { tr {
                    @for name in &names {
                        th scope="col" {
                            @if self.has_buttons {
                                label title="Lines and tables omit the unchecked columns" { input type="checkbox" checked name={ "column " (name) } value=(name); (text::name(name)) }
                            } @else { (text::name(name)) }
                        }
                    }
                } }
                tbody {
                    @for row in rows.as_array().into_iter().flatten() {
                        tr { @for name in &names { td { bdi { (text::short(&plain(&row[name.as_str()]), 60)) } } } }
                    }
                }
            }
            @if count > ROWS_MAX { div.quiet { "and " (text::count(count - ROWS_MAX, "more row")) } }
            @if columns.len() > COLUMNS_MAX { div.quiet { "and " (text::count(columns.len() - COLUMNS_MAX, "more column")) } }
        })
    }
}
