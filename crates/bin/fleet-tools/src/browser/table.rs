//! Reads a table, over several pages if it has a link to the next one. Each page has the whole time limit.

use fleet_tool_server::{Failure, FailureKind};
use serde_json::{Map, Value, json};

use super::arguments::Table;
use super::connection::Problem;
use super::grid::Grid;
use super::input::click_on;
use super::output::check_size;
use super::page::Page;
use super::selector::{Locator, Selector};

const PAGES_DEFAULT: u32 = 100;
const PAGES_MAX: u32 = 1_000;

struct Source {
    table: Locator,
    next: Option<Locator>,
    has_header: bool,
}

pub(super) fn read(
    page: &Page,
    Table { target, header, next, max_pages, offset, limit }: Table,
) -> Result<Value, Failure> {
    let max_pages @ 1..=PAGES_MAX = max_pages.unwrap_or(PAGES_DEFAULT) else {
        return Err(Failure::invalid(format!("`maxPages` must be between 1 and {PAGES_MAX}")));
    };
    let mut table = Locator::new(&target)?;
    table.element.get_or_insert(Selector::parse("table, [role=table], [role=grid]")?);
    let next = next.as_deref().filter(|next| !next.is_empty()).map(Selector::parse).transpose()?;
    let next = next.map(|next| Locator { frames: table.frames.clone(), element: Some(next) });
    let source = Source { table, next, has_header: header != Some(false) };

    let mut grid = page.poll(|| source.grid(page))?;
    let (columns, limit) = (grid.columns.clone(), limit.unwrap_or(usize::MAX));
    let (mut rows, mut pages, mut bytes) = (Vec::new(), 1, 0);
    let (mut to_skip, mut repeated) = (offset.unwrap_or_default(), 0);
    let more = loop {
        let new = &grid.rows[repeated..];
        let wanted = &new[to_skip.min(new.len())..];
        to_skip = to_skip.saturating_sub(new.len());
        let room = limit - rows.len();
        for texts in wanted.iter().take(room) {
            let row: Map<_, _> = grid.columns.iter().cloned().zip(texts.iter().cloned().map(Value::from)).collect();
            let row = Value::Object(row);
            bytes += row.to_string().len();
            check_size(bytes)?;
            rows.push(row);
        }
        let page = &page.renewed();
        let next = source.usable_next(page)?;
        let Some(next) = next.filter(|_| rows.len() < limit && pages < max_pages) else {
            break wanted.len() > room || next.is_some();
        };
        let Some(following) = source.turn(page, next, &grid)? else { break false };
        // A button such as "Show more" keeps the earlier rows.
        repeated = if following.rows.starts_with(&grid.rows) { grid.rows.len() } else { 0 };
        (grid, pages) = (following, pages + 1);
    };
    Ok(json!({"columns": columns, "count": rows.len(), "rows": rows, "pages": pages, "more": more}))
}

impl Source {
    fn grid(&self, page: &Page) -> Result<Grid, Problem> {
        let rows = page.run(&page.find(&self.table, &[])?.scope, "table", Value::Null)?;
        let rows = serde_json::from_value(rows)
            .map_err(|error| Failure::invalid(format!("cannot read the table: {error}")))?;
        Ok(Grid::new(rows, self.has_header)?)
    }

    fn usable_next(&self, page: &Page) -> Result<Option<&Locator>, Problem> {
        let Some(next) = &self.next else { return Ok(None) };
        let is_usable =
            page.poll(|| page.run(&page.enter(&next.frames)?.scope, "hasNext", json!({"selector": next.element})))?;
        Ok((is_usable == true).then_some(next))
    }

    /// Shows the next page. The result is `None` if the link has loaded the same rows again, as on some last pages.
    fn turn(&self, page: &Page, next: &Locator, previous: &Grid) -> Result<Option<Grid>, Problem> {
        let is_new_document = click_on(page, next)?;
        let mut last = None;
        page.poll(|| {
            let grid = self.grid(page)?;
            // A script may empty the table first, or fill it in several steps.
            let is_changed = !grid.rows.is_empty() && grid.rows != previous.rows;
            let is_last = grid.rows.is_empty() && is_new_document && self.usable_next(page)?.is_none();
            if is_new_document && grid.rows == previous.rows {
                return Ok(None);
            }
            if (is_changed || is_last) && last.as_ref() == Some(&grid) {
                return Ok(Some(grid));
            }
            last = Some(grid);
            Err(Problem::pending(FailureKind::Timeout, "`next` was clicked, but the table has no new rows"))
        })
    }
}
