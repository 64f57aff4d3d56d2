//! Tables of the API's objects, with search, sorting, pages and export. The address has all their state.

mod rows;

use fleet_operations::output::time_ms;
use maud::{Html, html};
use serde::Serialize;
use serde_json::Value;

use super::filter::{self, Filter};
use super::{notice, state, text, time};
use crate::address::Address;
use crate::fields::plain;
use crate::visit::Visit;

/// Rows on one page.
pub(crate) const PAGE_ROWS: usize = 50;

type OfRow<'a, Row, Output> = Box<dyn Fn(&Row) -> Output + 'a>;
/// Shows a row, and the value of a column for it.
type Cell<'a, Row> = Box<dyn Fn(&Row, &Value) -> Html + 'a>;

/// A column.
pub(crate) struct Column<'a, Row> {
    label: &'a str,
    /// Its name in addresses and in exported JSON. Empty for a column of buttons.
    key: &'a str,
    /// The value for search, sorting and export.
    value: OfRow<'a, Row, Value>,
    class: &'static str,
    is_wide: bool,
    is_hidden: bool,
    cell: Cell<'a, Row>,
}

impl<'a, Row> Column<'a, Row> {
    /// Shows `value` as text.
    pub(crate) fn new(label: &'a str, key: &'a str, value: impl Fn(&Row) -> Value + 'a) -> Self {
        let cell: Cell<'a, Row> = Box::new(|_, value| text::name(&plain(value)));
        Self { label, key, value: Box::new(value), class: "", is_wide: false, is_hidden: false, cell }
    }

    pub(crate) fn state(label: &'a str, key: &'a str, value: impl Fn(&Row) -> Value + 'a) -> Self {
        Self::new(label, key, value).showing("narrow", |state| state::badge(plain(state)))
    }

    pub(crate) fn number(label: &'a str, key: &'a str, value: impl Fn(&Row) -> Value + 'a) -> Self {
        let show = |number: &Value| html! { (text::number(number.as_u64().unwrap_or_default())) };
        Self::new(label, key, value).showing("number", show)
    }

    /// For times in RFC 3339.
    pub(crate) fn time(label: &'a str, key: &'a str, visit: &Visit, value: impl Fn(&Row) -> Value + 'a) -> Self {
        let now_ms = visit.now_ms();
        Self::new(label, key, value)
            .showing("number", move |at| time::relative(time_ms(&at.as_str().map(str::to_owned)), now_ms))
    }

    /// For milliseconds.
    pub(crate) fn duration(label: &'a str, key: &'a str, value: impl Fn(&Row) -> Value + 'a) -> Self {
        Self::new(label, key, value)
            .showing("number", |ms| html! { @if let Some(ms) = ms.as_u64() { (time::took(ms)) } })
    }

    pub(crate) fn buttons(cell: impl Fn(&Row) -> Html + 'a) -> Self {
        let column = Self::new("Actions", "", |_| Value::Null).cell(move |row| html! { div.buttons { (cell(row)) } });
        Self { class: "controls", ..column }
    }

    pub(crate) fn cell(self, cell: impl Fn(&Row) -> Html + 'a) -> Self {
        Self { cell: Box::new(move |row, _| cell(row)), ..self }
    }

    fn showing(self, class: &'static str, show: impl Fn(&Value) -> Html + 'a) -> Self {
        Self { class, cell: Box::new(move |_, value| show(value)), ..self }
    }

    fn render(&self, row: &Row) -> Html {
        (self.cell)(row, &(self.value)(row))
    }

    /// For short values such as the name of a node. The column gets only the room that they need.
    pub(crate) fn narrow(self) -> Self {
        Self { class: "narrow", ..self }
    }

    /// Hides the column on phones.
    pub(crate) fn wide(self) -> Self {
        Self { is_wide: true, ..self }
    }

    /// Shows the column only in exports.
    pub(crate) fn hidden(self) -> Self {
        Self { is_hidden: true, ..self }
    }

    fn class(&self) -> String {
        format!("{}{}", self.class, if self.is_wide { " wide" } else { "" })
    }
}

/// A table. The first column names the row.
pub(crate) struct Table<'a, Row> {
    visit: &'a Visit,
    name: &'a str,
    columns: Vec<Column<'a, Row>>,
    link: Option<OfRow<'a, Row, Address>>,
    /// The id of a form, and the value that a selected row adds to it.
    selection: Option<(&'a str, OfRow<'a, Row, String>)>,
    empty: Html,
    next: Option<&'a str>,
    has_search: bool,
    is_brief: bool,
}

impl<'a, Row: Serialize> Table<'a, Row> {
    /// `name` is unique on the page, such as `queues`. The parameters are `NAME-q`, `NAME-sort` and `NAME-page`.
    pub(crate) fn new(visit: &'a Visit, name: &'a str, columns: Vec<Column<'a, Row>>) -> Self {
        let (link, selection, next) = (None, None, None);
        Self { visit, name, columns, link, selection, empty: html! {}, next, has_search: true, is_brief: false }
    }

    /// The page that a click on a row opens.
    pub(crate) fn link(self, link: impl Fn(&Row) -> Address + 'a) -> Self {
        Self { link: Some(Box::new(link)), ..self }
    }

    /// What to show without rows; see [`notice::empty`].
    pub(crate) fn empty(self, empty: Html) -> Self {
        Self { empty, ..self }
    }

    /// `next` of the operation, if it has more rows. The link after the last row has it as the parameter `page`.
    pub(crate) fn next(self, next: Option<&'a str>) -> Self {
        Self { next, ..self }
    }

    /// Adds a checkbox to each row. It sends `value` with the form whose id is `form`, as a field of that name.
    pub(crate) fn selectable(self, form: &'a str, value: impl Fn(&Row) -> String + 'a) -> Self {
        Self { selection: Some((form, Box::new(value))), ..self }
    }

    /// For a page with a filter bar of its own.
    pub(crate) fn without_search(self) -> Self {
        Self { has_search: false, ..self }
    }

    /// Only the rows, for a summary that links to the complete table.
    pub(crate) fn brief(self) -> Self {
        Self { is_brief: true, has_search: false, ..self }
    }

    fn shown(&self) -> impl Iterator<Item = &Column<'a, Row>> {
        self.columns.iter().filter(|column| !column.is_hidden)
    }

    fn parameter(&self, kind: &str) -> String {
        format!("{}-{kind}", self.name)
    }

    pub(crate) fn render(&self, all: &[Row]) -> Html {
        let search = self.parameter("q");
        let (wanted, order) = (self.visit.query(&search), self.visit.query(&self.parameter("sort")));
        let rows = rows::select(all, &self.columns, wanted, order);
        let pages = rows.len().div_ceil(PAGE_ROWS).max(1);
        let page = self.visit.query(&self.parameter("page")).parse().unwrap_or(1).clamp(1, pages);
        html! {
            @if self.has_search && (all.len() > 1 || !wanted.is_empty()) {
                (filter::bar(self.visit, &[Filter::Text(&search, &format!("Search {}", self.name.replace('-', " ")))]))
            }
            @if all.is_empty() {
                (self.empty)
            } @else if rows.is_empty() {
                (notice::empty("No row matches", "Change or clear the search.", html! {}))
            } @else {
                table #{ (self.name) "-table" } {
                    thead { tr {
                        @if let Some((form, _)) = &self.selection {
                            td.select { input.scripted type="checkbox" data-select-all=(form) aria-label="Select all rows"; }
                        }
                        @for column in self.shown() { (self.head(column, order)) }
                    } }
                    tbody { @for row in rows.iter().skip((page - 1) * PAGE_ROWS).take(PAGE_ROWS) { (self.row(row)) } }
                }
            }
            @if !self.is_brief { (self.foot(&rows, page, pages)) }
        }
    }

    fn head(&self, column: &Column<'_, Row>, order: &str) -> Html {
        let is_ascending = order == column.key;
        let sorted = [(is_ascending, "ascending"), (order.strip_prefix('-') == Some(column.key), "descending")];
        let sorted = sorted.into_iter().find(|(is, _)| *is && !column.key.is_empty()).map(|(_, word)| word);
        let next = format!("{}{}", if is_ascending { "-" } else { "" }, column.key);
        let address = self.visit.here().with(&self.parameter("sort"), next).without(&self.parameter("page"));
        html! {
            th scope="col" class=(column.class()) aria-sort=[sorted] {
                @if column.key.is_empty() { span.unseen { (column.label) } }
                @else if self.is_brief { (column.label) }
                @else { a href=(address) data-stay { (column.label) } }
            }
        }
    }

    fn row(&self, row: &Row) -> Html {
        let link = self.link.as_ref().map(|link| link(row));
        html! {
            tr data-row=[&link] {
                @if let Some((form, value)) = &self.selection {
                    td.select {
                        input type="checkbox" form=(form) name=(form) value=(value(row))
                            aria-label={ "Select " (value(row)) };
                    }
                }
                @for (position, column) in self.shown().enumerate() {
                    td class=(column.class()) {
                        @match link.as_ref().filter(|_| position == 0) {
                            Some(link) => a.row href=(link) { (column.render(row)) },
                            None => (column.render(row)),
                        }
                    }
                }
            }
        }
    }

    /// Links to other pages, and to the rows of all pages as files.
    fn foot(&self, rows: &[&Row], page: usize, pages: usize) -> Html {
        let (visit, number) = (self.visit, self.parameter("page"));
        let columns = &self.columns;
        let csv = visit.offer(&format!("{}.csv", self.name), "text/csv; charset=utf-8", || rows::csv(rows, columns));
        let json = visit.offer(&format!("{}.json", self.name), "application/json", || rows::json(rows, columns));
        html! {
            div.foot {
                @if pages > 1 { span.quiet { "Page " (page) " of " (pages) } }
                @if page > 1 { a href=(visit.here().with(&number, page - 1)) rel="prev" { "Previous" } }
                @else if !visit.query("page").is_empty() { a href=(visit.here().without("page")) { "First page" } }
                @if page < pages { a href=(visit.here().with(&number, page + 1)) rel="next" { "Next" } }
                @else if let Some(next) = self.next {
                    a href=(visit.here().without(&number).with("page", next)) rel="next" { "Next" }
                }
                @if rows.len() > 1 { span.end.quiet { "Export " a href=(csv) { "CSV" } " " a href=(json) { "JSON" } } }
            }
        }
    }
}
