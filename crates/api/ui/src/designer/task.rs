//! The form of the selected task, or of the workflow itself. Pure.

use fleet_editor::form::start::CRON;
use fleet_editor::form::{self, Field};
use fleet_editor::{OutlinedTask, blocks};
use maud::{Markup, html};

use super::draft::Draft;
use super::field::Context;
use super::{adding, templates};
use crate::manage::schedules::words;
use crate::parts::text;

const RETRIES: [u64; 5] = [0, 1, 3, 5, 10];

/// The form for `fields`. `may_run` tells whether the visitor may submit jobs.
pub(super) fn form(context: &Context<'_>, fields: &[Field], may_run: bool) -> Markup {
    let draft = context.draft;
    let Some(task) = draft.selected() else { return start(context, fields) };
    let is_shown =
        |field: &&Field| field.is_usual || (field.pointer != "/call" && (field.is_required || !field.value.is_empty()));
    let (shown, more): (Vec<&Field>, Vec<&Field>) = fields.iter().partition(is_shown);
    let is_switch = fields.iter().any(|field| field.pointer.starts_with("/switch"));
    let (all, whole) =
        (draft.tasks.as_deref().unwrap_or_default(), blocks::with_retries(&draft.request.source, &task.pointer));
    let destinations = adding::destinations(all.iter().find(|other| other.pointer == whole).unwrap_or(task), all);
    html! {
        div.buttons {
            @if may_run && !is_switch { button.small type="button" data-do="runTask" title="Its calls are real" { "Run this task only" } }
            button.small type="button" data-do="up" aria-label="Move up" title="Move up" { "↑" }
            button.small type="button" data-do="down" aria-label="Move down" title="Move down" { "↓" }
            @if !destinations.0.is_empty() {
                select #move.small data-command="move" aria-label="Move to" { option value="" selected { "Move…" } (destinations) }
            }
            button.small type="button" data-do="delete" { "Delete" }
        }
        div.field {
            label for="task-name" { "Name" }
            input #task-name data-command="rename" value=(task.name) spellcheck="false" autocomplete="off";
        }
        @for field in shown.iter().filter(|field| !field.is_common) {
            (context.render(field))
            @if let Some(case) = field.pointer.strip_suffix("/then").filter(|_| is_switch) {
                div.buttons { button.small type="button" data-do="deleteCase" data-value=(case) { "Delete this case" } }
            }
        }
        @if fields.iter().any(|field| field.pointer == "/for/in") {
            p.hint { "Add the tasks for each item with a + inside the loop. The first one replaces the placeholder “step”." }
        }
        @if is_switch { div.buttons { button.small type="button" data-do="addCase" { "Add a case" } } }
        hr;
        @for field in shown.iter().filter(|field| field.is_common) { (context.render(field)) }
        (retries(draft, task))
        details #more-fields {
            summary { "More settings" }
            div.fields { @for field in more { (context.render(field)) } }
        }
    }
}

fn retries(draft: &Draft, task: &OutlinedTask) -> Markup {
    let Some(current) = blocks::retries(&draft.request.source, &task.pointer) else { return html! {} };
    html! {
        div.field #retries-box {
            label for="retries" { "Retry on failure" }
            select #retries data-command="retries" aria-describedby="retries-hint" {
                @for count in RETRIES.into_iter().chain(Some(current).filter(|count| !RETRIES.contains(count))) {
                    option value=(count) selected[count == current] { @if count == 0 { "Never" } @else { "Up to " (text::count(count, "time")) } }
                }
            }
            p #retries-hint.hint { "The block around the task has the delays. If the last try fails too, the error stands." }
        }
    }
}

fn start(context: &Context<'_>, fields: &[Field]) -> Markup {
    html! {
        @if context.draft.tasks.as_ref().is_some_and(Vec::is_empty) {
            div.buttons {
                button.main type="button" data-open="add" { "Add the first task" }
                select #template data-command="template" aria-label="Template" {
                    option value="" selected { "Or use a template…" }
                    @for (name, title, _) in templates::ALL { option value=(name) { (title) } }
                }
            }
        }
        @for field in fields { (context.render(field)) }
    }
}

/// The node above the graph, which opens the form of the workflow.
pub(super) fn start_node(draft: &Draft) -> Markup {
    let fields = form::fields(&draft.request.source, "").unwrap_or_default();
    let when = match fields.iter().find(|field| field.pointer.starts_with("/schedule") && !field.value.is_empty()) {
        Some(field) => {
            words::cron(&field.value).filter(|_| field.pointer == CRON).unwrap_or_else(|| "on a schedule".to_owned())
        }
        None => "name, inputs and schedule".to_owned(),
    };
    html! { button type="button" data-select="" aria-current=[draft.selected().is_none().then_some("true")] { "Start " span.quiet { (when) } } }
}
