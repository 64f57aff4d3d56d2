//! The files of a job: a table with links to their content, and previews of screenshots.

use fleet_core::Error;
use fleet_operations::views::size;
use fleet_rest::{IMAGE_TYPES, PREFIX};
use maud::{Markup, html};
use serde_json::Value;

use super::Shown;
use crate::address::Address;
use crate::fields::Fields;
use crate::parts::json_table::{Column, Table};
use crate::parts::{notice, text, time};

/// Most previews on a page. Each one loads the whole image.
const PREVIEWS_MAX: usize = 12;

/// Whether one of the journal's `records` has a file. Most jobs have none, and their page does not ask for them.
pub(super) fn has_files(records: &[Value]) -> bool {
    records.iter().any(|record| !record.items("/event/files").is_empty())
}

pub(super) fn files(shown: &Shown<'_>, listed: &Result<Value, Error>) -> Markup {
    let files = match listed {
        Ok(listed) => listed.items("files"),
        Err(error) => return notice::error(error, html! {}),
    };
    let name = |file: &Value| {
        let name = text::name(file.text("name"));
        html! { @if is_available(file) { a href=(address(shown, file)) download { (name) } } @else { (name) } }
    };
    let task = |file: &Value| text::name(shown.history.task_of(file.text("task")).map_or("", |task| task.text("name")));
    let columns = vec![
        Column::new("File", "name").cell(name),
        Column::new("Task", "task").cell(task).wide(),
        Column::number("Size", "size").cell(|file| html! { (size(file.number("size"))) }),
        Column::new("Stored", "state").cell(place),
        Column::number("Time", "at").cell(|file| time::exact(file.time("at"))).wide(),
    ];
    let empty = notice::empty("No files", "Tools store screenshots, downloads and reports with their job.", html! {});
    let images: Vec<&Value> = files.iter().filter(|file| has_preview(file)).collect();
    html! {
        (Table::new(shown.visit, "files", columns).empty(empty).render(files))
        @if images.len() > PREVIEWS_MAX { p.hint { "Only the latest " (PREVIEWS_MAX) " images have a preview." } }
        div.previews { @for image in &images[images.len().saturating_sub(PREVIEWS_MAX)..] { (preview(shown, image)) } }
    }
}

/// The screenshot from the last run of `task`, if that run failed.
pub(super) fn of_failure(shown: &Shown<'_>, task: &Value) -> Markup {
    let last = shown.history.runs_of(task.text("task")).rfind(|run| !run.span.is_wait);
    let prefix = last.map(|run| format!("{}.", run.record.number("position")));
    let is_of_run = |file: &&Value| prefix.as_ref().is_some_and(|prefix| file.text("id").starts_with(prefix));
    let image = shown.files.iter().filter(is_of_run).find(|file| file.flag("taskFailed") && has_preview(file));
    html! { @if let Some(image) = image { div.previews { (preview(shown, image)) } } }
}

fn preview(shown: &Shown<'_>, image: &Value) -> Markup {
    let address = address(shown, image);
    html! {
        a href=(address) {
            img src=(address) alt=(if image.flag("taskFailed") { "Screenshot of the failure" } else { "Preview" }) loading="lazy";
            span.small { (text::name(image.text("name"))) }
        }
    }
}

/// Where the content of `file` is.
fn place(file: &Value) -> Markup {
    let node = text::name(file.text("node"));
    html! {
        @match (file.text("state"), file.flag("replicated")) {
            ("available", true) => "replicated",
            ("available", false) => { "on " (node) }
            ("unreachable", false) => { "on " (node) ", not responding" }
            (state, _) => (state),
        }
    }
}

fn address(shown: &Shown<'_>, file: &Value) -> Address {
    shown.visit.to(PREFIX).below("jobs").below(shown.id()).below("files").below(file.text("id"))
}

fn is_available(file: &Value) -> bool {
    file["state"] == "available"
}

fn has_preview(file: &Value) -> bool {
    is_available(file) && IMAGE_TYPES.contains(&file.text("mediaType"))
}
