//! The files that were added to a queue: their progress, the page with the rows of one, and its downloads.

use fleet_core::Error;
use fleet_operations::input::Text;
use fleet_operations::jobs::views::Job;
use fleet_operations::output::time_ms;
use fleet_operations::queues;
use fleet_operations::queues::batches::views::{Batch, BatchRow, BatchRows, first_fields};
use fleet_operations::queues::batches::{DOWNLOAD, Download, FileFormat, LIST, Listing, ROWS, Rows, Selection};
use fleet_workflow::validate::credential::is_credential;
use maud::{Html, html};
use serde_json::json;

use crate::action::Look;
use crate::address::Address;
use crate::fields::plain;
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, Count, notice, text, time};
use crate::visit::{self, Visit};

/// Files on the page of a queue, and above the dead letters.
const SHOWN_MAX: usize = 5;
/// The parameter that selects the failed rows.
const FAILED: &str = "failed";

fn list_address(visit: &Visit, queue: &str) -> Address {
    visit.to("/queues").below(queue).below("batches")
}

fn address(visit: &Visit, batch: &Batch) -> Address {
    list_address(visit, &batch.queue).below(&batch.batch_id)
}

/// A link to the file and line of `job`; nothing if it has none.
pub(crate) fn row_link(visit: &Visit, job: &Job) -> Html {
    let Some((row, queue)) = job.row.as_ref().zip(job.queue.as_ref()) else { return html! {} };
    html! { a href=(list_address(visit, queue).below(&row.batch_id)) { (text::name(&row.to_string())) } }
}

fn file_address(visit: &Visit, batch: &Batch, only_failed: bool) -> Address {
    let flag = |is_set: bool| if is_set { "true" } else { "" };
    address(visit, batch)
        .below("file")
        .with(FAILED, flag(only_failed))
        .with("partial", flag(batch.gap(only_failed).is_some()))
}

/// The label says so if the file is not whole.
fn download_button(visit: &Visit, batch: &Batch, only_failed: bool, look: Look) -> Html {
    let label = match (only_failed, batch.gap(only_failed)) {
        (true, None) => "Download the failed rows",
        (true, Some(_)) => "Download the known failed rows",
        (false, None) => "Download all rows with results",
        (false, Some(_)) => "Download the partial results",
    };
    html! { a class=(look.class()) href=(file_address(visit, batch, only_failed)) { (label) } }
}

fn entries(visit: &Visit, batches: &[Batch]) -> Html {
    html! {
        ul.list.batches {
            @for batch in batches {
                li {
                    div {
                        a href=(address(visit, batch)) { (text::name(&batch.file)) }
                        div.quiet.small { (batch.summary()) " · added " (time::relative(time_ms(&batch.created_at), visit.now_ms())) }
                    }
                    @if batch.unfinished == 0 { (download_button(visit, batch, batch.failures() > 0, Look::Small)) }
                }
            }
        }
    }
}

/// A card with the latest files of `queue`; nothing if it has none.
pub(super) async fn latest(visit: &Visit, queue: &str) -> Html {
    let found = visit.glance(LIST, Listing { queue: queue.to_owned(), ..Listing::default() }).await;
    let Some(found) = found.filter(|found| !found.batches.is_empty()) else { return html! {} };
    let shown = &found.batches[..found.batches.len().min(SHOWN_MAX)];
    let content = html! {
        (entries(visit, shown))
        @if shown.iter().any(|batch| batch.failures() > 0) { p.hint { "Correct the failed rows in the downloaded file, and add it with “Add jobs”." } }
        @if shown.len() < found.batches.len() || found.next.is_some() { div.foot { a href=(list_address(visit, queue)) { "All its files" } } }
    };
    parts::sheet("Files", content)
}

/// A card with the first few files from which `jobs` come; nothing if there is none.
pub(in crate::manage) async fn of_jobs(visit: &Visit, jobs: &[Job]) -> Html {
    let mut sources = Vec::new();
    for source in jobs.iter().filter_map(|job| Some((job.queue.clone()?, job.row.as_ref()?.batch_id.clone()))) {
        if sources.len() < SHOWN_MAX && !sources.contains(&source) {
            sources.push(source);
        }
    }

    let mut batches = Vec::new();
    for (queue, batch) in sources {
        let first =
            Rows { selection: Selection { queue, batch, failed: false }, limit: Some(1), page: Text::default() };
        batches.extend(visit.glance(ROWS, first).await.map(|found| found.batch));
    }
    html! { @if !batches.is_empty() { (parts::sheet("Their latest files", entries(visit, &batches))) } }
}

pub(in crate::manage) async fn list(visit: Visit) -> Result<Page, Error> {
    let queue = visit.segment("name");
    let found =
        visit.read(LIST, Listing { queue: queue.to_owned(), page: Text(visit.query("page").to_owned()) }).await?;
    let title = format!("Files of {queue}");
    let content = html! {
        (parts::heading(&title, html! {}, html! { a.button href=(visit.to("/queues").below(queue)) { "Back to the queue" } }))
        section.sheet {
            @if found.batches.is_empty() { (notice::empty("No files", "A file stays here as long as its jobs.", html! {})) }
            (entries(&visit, &found.batches))
            div.foot { (page_links(&visit, found.next.as_deref())) }
        }
    };
    Ok(Page::new(title, content).live(&["job"]))
}

fn page_links(visit: &Visit, next: Option<&str>) -> Html {
    html! {
        @if !visit.query("page").is_empty() { a href=(visit.here().without("page")) { "First page" } }
        @if let Some(next) = next { a href=(visit.here().with("page", next)) rel="next" { "Next" } }
    }
}

fn selection(visit: &Visit) -> Selection {
    let [queue, batch] = ["name", "batch"].map(|name| visit.segment(name).to_owned());
    Selection { queue, batch, failed: visit.query(FAILED) == "true" }
}

pub(in crate::manage) async fn one(visit: Visit) -> Result<Page, Error> {
    let wanted = Rows { selection: selection(&visit), limit: None, page: Text(visit.query("page").to_owned()) };
    let only_failed = wanted.selection.failed;
    let BatchRows { batch, rows, next } = visit.read(ROWS, wanted).await?;

    let queue_page = visit.to("/queues").below(&batch.queue);
    let buttons = html! { (download_button(&visit, &batch, false, Look::Plain)) a.button href=(queue_page) { "Back to the queue" } };
    let correcting = html! {
        (download_button(&visit, &batch, true, Look::Main))
        @if visit.may(&queues::ADD) { a.button href=(queue_page.clone().below("add")) { "Add the corrected file" } }
    };
    let tabs = [
        (
            Count::Exactly(batch.total - batch.missing - batch.deleted).behind("All rows"),
            address(&visit, &batch),
            !only_failed,
        ),
        (
            Count::Exactly(batch.failures()).behind("Failed rows"),
            address(&visit, &batch).with(FAILED, true),
            only_failed,
        ),
    ];
    let in_format = |format: FileFormat| file_address(&visit, &batch, only_failed).with("format", format.extension());
    let content = html! {
        (parts::heading(&batch.file, html! { span.quiet role="status" { (batch.summary()) } }, buttons))
        @if batch.failures() > 0 {
            @let title = html! { (text::number(batch.failures())) " of " (text::count(batch.total, "row")) " did not succeed" };
            (notice::fault(title, html! { "Download them with their errors, correct them, and add that file. Only these rows run again, and they keep their finished steps." }, correcting))
        }
        section.sheet {
            (parts::tabs("Rows of the file", tabs))
            (table(&visit, &rows))
            div.foot {
                (page_links(&visit, next.as_deref()))
                @if !batch.columns.is_empty() {
                    span.end.quiet { "Download as " a href=(in_format(FileFormat::Csv)) { "CSV" } " " a href=(in_format(FileFormat::Jsonl)) { "JSON Lines" } }
                }
            }
        }
    };
    Ok(Page::new(batch.file, content).live(&["job"]))
}

fn table(visit: &Visit, rows: &[BatchRow]) -> Html {
    let values = |row: &BatchRow| {
        let fields = Some(first_fields(&row.cells, is_credential).join(", ")).filter(|fields| !fields.is_empty());
        let name = text::name(fields.as_deref().unwrap_or("No plain values"));
        html! { @if let Some(job) = &row.job_id { a href=(visit.to("/jobs").below(job)) { (name) } } @else { (name) } }
    };
    let result = |row: &BatchRow| match &row.error {
        Some(error) => html! { span.whole { bdi { (text::message(&text::short(error, 600))) } } },
        None if row.output.is_object() => html! { span.quiet { (text::name(&row.output.to_string())) } },
        None => html! { span.quiet { (text::name(&plain(&row.output))) } },
    };
    let columns = vec![
        Column::number("Line", "line", |row: &BatchRow| json!(row.line)),
        Column::new("Values", "cells", |row: &BatchRow| row.cells.clone()).cell(values),
        Column::state("State", "state", |row: &BatchRow| json!(row.state)),
        Column::new("Error or result", "error", |row: &BatchRow| json!(row.error)).cell(result),
    ];
    Table::new(visit, "batch", columns).brief().empty(html! { p.quiet { "There are no such rows." } }).render(rows)
}

pub(in crate::manage) async fn download(visit: Visit) -> Result<Page, Error> {
    let format = Some(visit.query("format")).filter(|format| !format.is_empty()).map(FileFormat::named).transpose()?;
    let wanted = Download { selection: selection(&visit), format, partial: visit.query("partial") == "true" };
    let file = visit.call(DOWNLOAD, wanted).await?;
    visit.deliver(visit::Download { name: file.name, media_type: file.media_type, content: file.content });
    Ok(Page::new("Download", html! {}))
}
