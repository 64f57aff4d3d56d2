//! Reads a table, over several pages if it has a link to the next one. Each page has the whole time limit.
//!
//! The scripts in `table/` read one page; `table/scan.js` explains how. If the page shows in any way that the table has other
//! rows, the call fails, unless it has asked for a part with `limit` or `maxPages`.

mod records;

use std::time::{Duration, Instant};

use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::joined::Joined;
use serde::Deserialize;
use serde_json::{Value, json};

use super::arguments::{OnElement, Readiness, Table, Target, Timed};
use super::connection::Problem;
use super::grid::{Grid, Row};
use super::input::click_on;
use super::page::{Page, Scope};
use super::requests::Requests;
use super::selector::{Locator, Selector};
use records::Records;

const PAGES_DEFAULT: u32 = 100;
const PAGES_MAX: u32 = 1_000;
/// The tables inside a grid are its parts.
const ANY_TABLE: &str = ":is(table, [role=table], [role$=grid]):not([role=table] *, [role$=grid] *)";
/// A scan needs several frames, also if the time limit is zero.
const SCAN_MIN: Duration = Duration::from_secs(1);
/// The time in which a scan must notice its limit.
const SCAN_GRACE: Duration = Duration::from_secs(3);
/// How long a page may take to enable its link again. A clock in a cell also ticks within this time.
const SETTLE_WAIT_MAX: Duration = Duration::from_millis(1_500);

struct Source {
    table: Locator,
    next: Option<Locator>,
    has_header: bool,
    /// The number of rows after which a page need not be read further.
    rows_max: Option<usize>,
    limit: Duration,
    waits_for_requests: bool,
}

/// The result of `table/scan.js`.
#[derive(Deserialize)]
struct Scan {
    rows: Vec<Row>,
    #[serde(flatten)]
    extent: Extent,
}

/// What one page tells about the rows that it lacks.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Extent {
    /// The number of its rows below the header, with notices.
    shown: usize,
    /// The number of such rows on all pages according to `aria-rowcount`, or 0.
    announced: usize,
    /// Whether the scan has stopped early, or has found rows whose values may be missing.
    is_part: bool,
    has_previous: bool,
    has_next: bool,
}

pub(super) fn read(page: &Page, Joined(target, arguments): OnElement<Table>) -> Result<Value, Failure> {
    let max_pages @ 1..=PAGES_MAX = arguments.max_pages.unwrap_or(PAGES_DEFAULT) else {
        return Err(Failure::invalid(format!("`maxPages` must be between 1 and {PAGES_MAX}")));
    };
    let wants_all = arguments.limit.is_none() && arguments.max_pages.is_none();
    let source = Source::new(target, &arguments)?;

    let (mut grid, mut extent) = page.poll(|| source.scan(page))?;
    // With `next`, the caller has chosen the first page.
    let has_previous = extent.has_previous && source.next.is_none();
    let mut records = Records::new(&grid, arguments);
    let mut pages = 1;
    let mut extents = Vec::new();
    let has_next = loop {
        let next =
            if pages == 1 { source.usable_next(&page.renewed(), true)? } else { source.await_next(&page.renewed())? };
        let Some(next) = next.filter(|_| records.needs_more_than(&grid) && pages < max_pages) else {
            break next.is_some() || extent.has_next;
        };
        let Some((following, its_extent)) = source.turn(&page.renewed(), next, &grid)? else { break false };
        if !following.extends(&grid) {
            records.add(grid)?;
            extents.push(extent);
        }
        (grid, extent, pages) = (following, its_extent, pages + 1);
    };
    records.add(grid)?;
    let announced = extent.announced;
    extents.push(extent);

    let shown: usize = extents.iter().map(|extent| extent.shown).sum();
    let lacks_rows = extents.iter().any(|extent| extent.is_part);
    let gaps = [
        (has_next && pages == max_pages, "it has more than 100 pages; raise `maxPages`"),
        (has_next, "the page offers further rows; set `next` to the selector of that link or button"),
        (has_previous, "the page offers earlier rows; begin on the first page, and set `next`"),
        (shown < announced, "the page announces more rows than it shows; set `next`"),
        (
            lacks_rows,
            "it is hidden, is still loading, or replaces its rows instead of scrolling; add a `wait`, or use the page's export",
        ),
    ];
    let gap = gaps.into_iter().find_map(|(applies, cause)| applies.then_some(cause));
    if let Some(cause) = gap.filter(|_| wants_all) {
        return Err(Failure::invalid(format!(
            "the table is incomplete: {cause}; to accept a part, give `maxPages` or `limit`"
        )));
    }

    let mut result = records.into_result(gap.is_some())?;
    result["pages"] = pages.into();
    Ok(result)
}

impl Source {
    fn new(mut target: Target, arguments: &Table) -> Result<Self, Failure> {
        let time_limit = target.limit()?;
        let Table { header, next, offset, limit, wait_for_requests, .. } = arguments;
        let Target { selector, role, name, text, label, css, xpath, .. } = &target;
        if [selector, role, name, text, label, css, xpath].iter().all(|choice| choice.is_none()) {
            target.css = Some(ANY_TABLE.to_owned());
        }
        let table = Locator::new(&target)?;
        let next = next.as_deref().filter(|next| !next.is_empty()).map(Selector::parse).transpose()?;
        let next = next.map(|next| Locator { frames: table.frames.clone(), element: Some(next) });
        let rows_max = limit.map(|limit| limit.saturating_add(offset.unwrap_or_default()));
        Ok(Self {
            table,
            next,
            has_header: *header != Some(false),
            rows_max,
            limit: time_limit,
            waits_for_requests: *wait_for_requests != Some(false),
        })
    }

    /// Reads the rows of the current page.
    fn scan(&self, page: &Page) -> Result<(Grid, Extent), Problem> {
        let scope = page.find(&self.table, &["any"])?.scope;
        let remaining = page.deadline.saturating_duration_since(Instant::now()).max(SCAN_MIN);
        let options = json!({
            "hasHeader": self.has_header, "hasPages": self.next.is_some(), "rowsMax": self.rows_max,
            "limitMs": self.limit.max(SCAN_MIN).as_millis(), "remainingMs": remaining.as_millis(),
            "activity": self.activity(page, &scope),
        });
        page.run(&scope, "startScan", options)?;
        let scan = self.await_scan(&page.within(remaining + SCAN_GRACE), &scope)?;
        let Scan { rows, extent } = serde_json::from_value(scan)
            .map_err(|error| Failure::invalid(format!("cannot read the table: {error}")))?;
        Ok((Grid::new(rows, self.has_header)?, extent))
    }

    fn await_scan(&self, page: &Page, scope: &Scope) -> Result<Value, Problem> {
        loop {
            match page.run(scope, "scanResult", self.activity(page, scope))? {
                Value::Null if Instant::now() < page.deadline => page.pause(),
                Value::Null => return Err(Failure::new(FailureKind::Timeout, "the page is not responding").into()),
                scan => return Ok(scan),
            }
        }
    }

    /// What a scan cannot see from inside the document. See `Activity` in `table/watch.js`.
    fn activity(&self, page: &Page, scope: &Scope) -> Value {
        page.connection.model(|model| {
            let frame = model.frames.get(&scope.frame);
            let requests = frame.map(|frame| &frame.requests).filter(|_| self.waits_for_requests);
            json!({
                "isLoading": frame.is_some_and(|frame| frame.stage < Readiness::NetworkIdle),
                "hasRequests": requests.is_some_and(Requests::has_awaited),
                "progress": requests.map_or(0, Requests::progress),
            })
        })
    }

    fn usable_next(&self, page: &Page, is_first_page: bool) -> Result<Option<&Locator>, Problem> {
        let Some(next) = &self.next else { return Ok(None) };
        let request = json!({"selector": next.element, "isFirstPage": is_first_page});
        let is_usable = page.poll(|| page.run(&page.enter(&next.frames)?.scope, "hasNext", request.clone()))?;
        Ok((is_usable == true).then_some(next))
    }

    /// A page may disable its link until shortly after it has shown the new rows.
    fn await_next(&self, page: &Page) -> Result<Option<&Locator>, Problem> {
        let end = Instant::now() + self.settle_wait();
        loop {
            match self.usable_next(page, false)? {
                None if Instant::now() < end => page.pause(),
                next => return Ok(next),
            }
        }
    }

    fn settle_wait(&self) -> Duration {
        SETTLE_WAIT_MAX.min(self.limit / 2)
    }

    /// Shows the next page. The result is `None` if the link has loaded the same rows again, as on some last pages.
    fn turn(&self, page: &Page, next: &Locator, previous: &Grid) -> Result<Option<(Grid, Extent)>, Problem> {
        let is_new_document = click_on(page, next)?;
        let (mut latest, mut changed_at) = (Vec::new(), Instant::now());
        page.poll(|| {
            let (grid, extent) = self.scan(page)?;
            if is_new_document && grid.rows == previous.rows {
                return Ok(None);
            }
            if grid.rows != latest {
                (latest, changed_at) = (grid.rows.clone(), Instant::now());
            }
            // Rows that resemble the previous ones are a new page only if they do not go on changing.
            let may_be_update =
                !is_new_document && grid.resembles(previous) && changed_at.elapsed() < self.settle_wait();
            // A script may empty the table first.
            let is_changed = !grid.rows.is_empty() && grid.rows != previous.rows && !may_be_update;
            if is_changed || grid.rows.is_empty() && is_new_document && self.usable_next(page, false)?.is_none() {
                return Ok(Some((grid, extent)));
            }
            Err(Problem::pending(FailureKind::Timeout, "`next` was clicked, but the table has no new rows"))
        })
    }
}
