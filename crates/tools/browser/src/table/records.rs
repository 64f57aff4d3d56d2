//! Collects the rows of all pages, and separates the records from titles, totals and notes as the readers of files do.
//!
//! That needs all pages at once, because a total on the last page is confirmed by the rows of the earlier ones.

use std::ops::Range;

use fleet_tables::{CELLS_MAX, Error, Found, Header, Options, Row, Search, Setting};
use fleet_tool_server::Failure;
use fleet_tool_server::files::table::set_aside;
use serde_json::{Value, json};

use crate::arguments::Table;
use crate::grid::{self, Grid};
use crate::output::check_size;

pub(super) struct Records {
    arguments: Table,
    header: Header,
    /// The first row of the first page, unless the caller has said that it is a record.
    first: Option<Vec<String>>,
    /// The names of the columns if that row is the header.
    names: Vec<String>,
    /// The rows after it.
    rows: Vec<Vec<String>>,
    /// The positions of the wanted records.
    wanted: Range<usize>,
    /// The size of the texts at these positions.
    wanted_bytes: usize,
}

impl Records {
    pub(super) fn new(first_page: &Grid, arguments: Table) -> Self {
        let (header, first) = match (arguments.header, &first_page.unmarked_header) {
            (Some(false), _) => (Header::Absent, None),
            (None, Some(row)) => (Header::Unknown, Some(row.clone())),
            (Some(true), Some(row)) => (Header::First, Some(row.clone())),
            (_, None) => (Header::First, Some(first_page.columns.clone())),
        };
        let start = arguments.offset.unwrap_or_default();
        let wanted = start..start.saturating_add(arguments.limit.unwrap_or(usize::MAX));
        Self { arguments, header, first, names: first_page.columns.clone(), rows: Vec::new(), wanted, wanted_bytes: 0 }
    }

    /// Whether rows after those of `page`, which is not yet added, are wanted.
    pub(super) fn needs_more_than(&self, page: &Grid) -> bool {
        self.rows.len() + page.rows.len() < self.wanted.end
    }

    pub(super) fn add(&mut self, page: Grid) -> Result<(), Failure> {
        // A later page need not repeat the header.
        let first = page.unmarked_header.filter(|row| self.first.as_ref() != Some(row));
        for row in first.into_iter().chain(page.rows) {
            if self.wanted.contains(&self.rows.len()) {
                self.wanted_bytes += row.iter().map(String::len).sum::<usize>();
            }
            self.rows.push(row);
        }

        if self.rows.len().saturating_mul(page.columns.len()) > CELLS_MAX {
            return Err(Failure::invalid(format!("the table has more than {CELLS_MAX} cells; use the page's export")));
        }
        check_size(self.wanted_bytes)
    }

    /// The result of the tool. `has_gap` tells that the table has rows which were not read.
    pub(super) fn into_result(self, has_gap: bool) -> Result<Value, Failure> {
        let Self { arguments, header, first, names, rows, wanted, .. } = self;
        let width = first.iter().chain(&rows).map(Vec::len).max().unwrap_or_default();
        let padded = |(number, mut texts): (usize, Vec<String>)| {
            texts.resize(width, String::new());
            Row::of_texts(number, texts)
        };
        let rows: Vec<_> = (1..).zip(first.into_iter().chain(rows)).map(padded).collect();

        let options = Options {
            columns: arguments.columns.into_iter().flatten().map(Into::into).collect(),
            decimal: arguments.decimal.map(Into::into),
            date_order: arguments.date_order.map(Into::into),
            ..Options::default()
        };
        let expected: Vec<String> = options.columns.iter().map(|column| column.name.clone()).collect();
        let search =
            Search { header, columns: &expected, doubtful: arguments.doubtful_rows.unwrap_or_default().into() };
        // A page may draw an empty list as a table without a header.
        let mut found = match width {
            0 => Found { columns: Some(expected.clone()), ..Found::default() },
            _ => fleet_tables::find(rows, &search).map_err(|error| refusal(&error))?,
        };

        let columns = match found.columns {
            // Pages number a repeated name in their own way, whether they mark their header or not.
            Some(own) if found.header_row == Some(1) && own.len() == names.len() && expected.is_empty() => names,
            own => own.unwrap_or_else(|| grid::names(&[], width)),
        };
        fleet_tables::convert(&columns, &mut found.rows, &options).map_err(|error| refusal(&error))?;

        let more = has_gap || found.rows.len() > wanted.end;
        let part = found.rows.into_iter().skip(wanted.start).take(wanted.len());
        let rows: Vec<Value> = part.map(|row| columns.iter().cloned().zip(row.cells).collect()).collect();
        let others = set_aside(&found.set_aside);
        Ok(json!({"columns": columns, "count": rows.len(), "rows": rows, "more": more, "setAside": others}))
    }
}

fn refusal(error: &Error) -> Failure {
    let explanation = error.explain(|setting| match setting {
        Setting::Header => Some("header"),
        Setting::Columns => Some("columns"),
        Setting::Doubtful => Some("doubtfulRows"),
        Setting::Decimal => Some("decimal"),
        Setting::DateOrder => Some("dateOrder"),
        _ => None,
    });
    Failure::invalid(format!("cannot read the table: {explanation}"))
}
