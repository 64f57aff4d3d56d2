//! Tables of the API's objects, with search, sorting, pages and export. The address has all their state.

mod rows;

use maud::{Markup, html};
use serde_json::Value;

use super::filter::{self, Filter};
use super::{notice, state, text, time};
use crate::address::Address;
use crate::fields::{Fields, plain};
use crate::visit::Visit;

/// Rows on one page.
pub(crate) const PAGE_ROWS: usize = 50;

type OfRow<'a, Output> = Box<dyn Fn(&Value) -> Output + 'a>;

/// A column.
pub(crate) struct Column<'a> {
    label: &'a str,
    /// Key or JSON pointer of the value for sorting and export. Empty for a column of buttons.
    key: &'a str,
    class: &'static str,
    is_wide: bool,
    is_hidden: bool,
    cell: OfRow<'a, Markup>,
}

impl<'a> Column<'a> {
    /// Shows the member `key` as text.
    pub(crate) fn new(label: &'a str, key: &'a str) -> Self {
        Self {
            label,
            key,
            class: "",
            is_wide: false,
            is_hidden: false,
            cell: Box::new(move |row| text::name(&plain(row.field(key)))),
        }
    }

    pub(crate) fn state(label: &'a str, key: &'a str) -> Self {
        Self { class: "narrow", ..Self::new(label, key).cell(move |row| state::badge(row.text(key))) }
    }

    pub(crate) fn number(label: &'a str, key: &'a str) -> Self {
        Self { class: "number", ..Self::new(label, key).cell(move |row| html! { (text::number(row.number(key))) }) }
    }

    pub(crate) fn time(label: &'a str, key: &'a str, visit: &Visit) -> Self {
        let now_ms = visit.now_ms();
        Self::number(label, key).cell(move |row| time::relative(row.time(key), now_ms))
    }

    /// For milliseconds.
    pub(crate) fn duration(label: &'a str, key: &'a str) -> Self {
        Self::number(label, key)
            .cell(move |row| html! { @if let Some(ms) = row.field(key).as_u64() { (time::took(ms)) } })
    }

    pub(crate) fn buttons(cell: impl Fn(&Value) -> Markup + 'a) -> Self {
        Self { class: "controls", ..Self::new("Actions", "").cell(move |row| html! { div.buttons { (cell(row)) } }) }
    }

    pub(crate) fn cell(self, cell: impl Fn(&Value) -> Markup + 'a) -> Self {
        Self { cell: Box::new(cell), ..self }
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
pub(crate) struct Table<'a> {
    visit: &'a Visit,
    name: &'a str,
    columns: Vec<Column<'a>>,
    link: Option<OfRow<'a, Address>>,
    /// The id of a form, and the key of the value that a selected row adds to it.
    selection: Option<(&'a str, &'a str)>,
    empty: Markup,
    next: Option<&'a str>,
    has_search: bool,
    is_brief: bool,
}

impl<'a> Table<'a> {
    /// `name` is unique on the page, such as `queues`. The parameters are `NAME-q`, `NAME-sort` and `NAME-page`.
    pub(crate) fn new(visit: &'a Visit, name: &'a str, columns: Vec<Column<'a>>) -> Self {
        let (link, selection, next) = (None, None, None);
        Self { visit, name, columns, link, selection, empty: html! {}, next, has_search: true, is_brief: false }
    }

    /// The page that a click on a row opens.
    pub(crate) fn link(self, link: impl Fn(&Value) -> Address + 'a) -> Self {
        Self { link: Some(Box::new(link)), ..self }
    }

    /// What to show without rows; see [`notice::empty`].
    pub(crate) fn empty(self, empty: Markup) -> Self {
        Self { empty, ..self }
    }

    /// `next` of the operation, if it has more rows. The link after the last row has it as the parameter `page`.
    pub(crate) fn next(self, next: &'a Value) -> Self {
        Self { next: next.as_str(), ..self }
    }

    /// Adds a checkbox to each row. It sends the member `key` with the form whose id is `form`, as a field of that name.
    pub(crate) fn selectable(self, form: &'a str, key: &'a str) -> Self {
        Self { selection: Some((form, key)), ..self }
    }

    /// For a page with a filter bar of its own.
    pub(crate) fn without_search(self) -> Self {
        Self { has_search: false, ..self }
    }

    /// Only the rows, for a summary that links to the complete table.
    pub(crate) fn brief(self) -> Self {
        Self { is_brief: true, has_search: false, ..self }
    }

    fn shown(&self) -> impl Iterator<Item = &Column<'a>> {
        self.columns.iter().filter(|column| !column.is_hidden)
    }

    fn parameter(&self, kind: &str) -> String {
        format!("{}-{kind}", self.name)
    }

    pub(crate) fn render(&self, all: &[Value]) -> Markup {
        let (search, keys) = (self.parameter("q"), self.columns.iter().map(|column| column.key).collect::<Vec<_>>());
        let (wanted, order) = (self.visit.query(&search), self.visit.query(&self.parameter("sort")));
        let rows = rows::select(all, &keys, wanted, order);
        let pages = rows.len().div_ceil(PAGE_ROWS).max(1);
        let page = self.visit.query(&self.parameter("page")).parse().unwrap_or(1).clamp(1, pages);
        html! {
            @if self.has_search && !all.is_empty() {
                (filter::bar(self.visit, &[Filter::Text(&search, &format!("Search {}", self.name.replace('-', " ")))]))
            }
            @if all.is_empty() {
                (self.empty)
            } @else if rows.is_empty() {
                (notice::empty("No row matches", "Change or clear the search.", html! {}))
            } @else {
                table #{ (self.name) "-table" } {
                    thead { tr {
                        @if let Some((form, _)) = self.selection {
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

    fn head(&self, column: &Column<'_>, order: &str) -> Markup {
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

    fn row(&self, row: &Value) -> Markup {
        let link = self.link.as_ref().map(|link| link(row));
        html! {
            tr data-row=[&link] {
                @if let Some((form, key)) = self.selection {
                    td.select {
                        input type="checkbox" form=(form) name=(form) value=(row.text(key))
                            aria-label={ "Select " (row.text(key)) };
                    }
                }
                @for (position, column) in self.shown().enumerate() {
                    td class=(column.class()) {
                        @match link.as_ref().filter(|_| position == 0) {
                            Some(link) => a.row href=(link) { ((column.cell)(row)) },
                            None => ((column.cell)(row)),
                        }
                    }
                }
            }
        }
    }

    /// Links to other pages, and to the rows of all pages as files.
    fn foot(&self, rows: &[&Value], page: usize, pages: usize) -> Markup {
        let (visit, number) = (self.visit, self.parameter("page"));
        let columns: Vec<_> = self.columns.iter().map(|column| (column.label, column.key)).collect();
        let csv = visit.offer(&format!("{}.csv", self.name), "text/csv; charset=utf-8", || rows::csv(rows, &columns));
        let json = || serde_json::to_string_pretty(rows).unwrap_or_default();
        let json = visit.offer(&format!("{}.json", self.name), "application/json", json);
        html! {
            div.foot {
                @if pages > 1 { span.quiet { "Page " (page) " of " (pages) } }
                @if page > 1 { a href=(visit.here().with(&number, page - 1)) rel="prev" { "Previous" } }
                @else if !visit.query("page").is_empty() { a href=(visit.here().without("page")) { "First page" } }
                @if page < pages { a href=(visit.here().with(&number, page + 1)) rel="next" { "Next" } }
                @else if let Some(next) = self.next {
                    a href=(visit.here().without(&number).with("page", next)) rel="next" { "Next" }
                }
                @if !rows.is_empty() { span.end.quiet { "Export " a href=(csv) { "CSV" } " " a href=(json) { "JSON" } } }
            }
        }
    }
}
