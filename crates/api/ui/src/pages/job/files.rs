//! The files of a job: a table with links to their content, and previews of screenshots.

use fleet_operations::jobs::states::FileState;
use fleet_operations::jobs::views::files::JobFile;
use fleet_operations::jobs::views::{Job, Task};
use fleet_operations::output::time_ms;
use fleet_protocol::text::size;
use fleet_rest::{IMAGE_TYPES, PREFIX};
use fleet_workflow::machine::event::Event;
use maud::{Html, html};
use serde_json::json;

use super::Shown;
use super::history::Record;
use crate::address::Address;
use crate::parts::form::public::names_upload;
use crate::parts::table::{Column, Table};
use crate::parts::{notice, text, time};

/// Most previews on a page. Each one loads the whole image.
const PREVIEWS_MAX: usize = 12;

/// Whether the input of `job` or one of its `records` has a file. Most jobs have none, and their page does not ask for them.
pub(super) fn has_files(job: &Job, records: &[Record]) -> bool {
    names_upload(&job.input)
        || records
            .iter()
            .any(|record| matches!(&record.event, Some(Event::EffectEnded { files, .. }) if !files.is_empty()))
}

pub(super) fn files(shown: &Shown<'_>) -> Html {
    let name = |file: &JobFile| {
        let name = text::name(&file.name);
        html! { @if is_available(file) { a href=(address(shown, file)) download { (name) } } @else { (name) } }
    };
    let task = |file: &JobFile| text::name(shown.history.task_of(&file.task).map_or("", |task| &task.name));
    let columns = vec![
        Column::new("File", "name", |file: &JobFile| json!(file.name)).cell(name),
        Column::new("Task", "task", |file: &JobFile| json!(file.task)).cell(task).wide(),
        Column::number("Size", "size", |file: &JobFile| json!(file.size)).cell(|file| html! { (size(file.size)) }),
        Column::new("Stored", "state", |file: &JobFile| json!(file.state)).cell(place),
        Column::number("Time", "at", |file: &JobFile| json!(file.at))
            .cell(|file| time::exact(time_ms(&file.at)))
            .wide(),
    ];
    let empty = notice::empty("No files", "Tools store screenshots, downloads and reports with their job.", html! {});
    let images: Vec<&JobFile> = shown.files.iter().filter(|file| has_preview(file)).collect();
    html! {
        (Table::new(shown.visit, "files", columns).empty(empty).render(shown.files))
        @if images.len() > PREVIEWS_MAX { p.hint { "Only the latest " (PREVIEWS_MAX) " images have a preview." } }
        div.previews { @for image in &images[images.len().saturating_sub(PREVIEWS_MAX)..] { (preview(shown, image)) } }
    }
}

/// The screenshot from the last run of `task`, if that run failed.
pub(super) fn of_failure(shown: &Shown<'_>, task: &Task) -> Html {
    let last = shown.history.runs_of(&task.task).rfind(|run| !run.span.is_wait);
    let prefix = last.map(|run| format!("{}.", run.record.position));
    let is_of_run = |file: &&JobFile| prefix.as_ref().is_some_and(|prefix| file.id.starts_with(prefix));
    let image = shown.files.iter().filter(is_of_run).find(|file| file.task_failed && has_preview(file));
    html! { @if let Some(image) = image { div.previews { (preview(shown, image)) } } }
}

fn preview(shown: &Shown<'_>, image: &JobFile) -> Html {
    let address = address(shown, image);
    html! {
        a href=(address) {
            img src=(address) alt=(if image.task_failed { "Screenshot of the failure" } else { "Preview" }) loading="lazy";
            span.small { (text::name(&image.name)) }
        }
    }
}

/// Where the content of `file` is.
fn place(file: &JobFile) -> Html {
    let node = text::name(file.node.as_deref().unwrap_or_default());
    html! {
        @match (&file.state, file.replicated) {
            (FileState::Available, true) => "replicated",
            (FileState::Available, false) => { "on " (node) }
            (FileState::Unreachable, false) => { "on " (node) ", not responding" }
            (state, _) => (state),
        }
    }
}

fn address(shown: &Shown<'_>, file: &JobFile) -> Address {
    shown.visit.to(PREFIX).below("jobs").below(shown.job.id()).below("files").below(&file.id)
}

fn is_available(file: &JobFile) -> bool {
    file.state == FileState::Available
}

fn has_preview(file: &JobFile) -> bool {
    is_available(file) && IMAGE_TYPES.contains(&file.media_type.as_str())
}
