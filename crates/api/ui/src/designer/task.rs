//! The form of the selected task. Pure.

use fleet_editor::form::Field;
use fleet_editor::{OutlinedTask, blocks, catalog};
use maud::{Html, html};

use super::adding;
use super::draft::EditedWorkflow;
use super::field::Context;
use crate::manual;
use crate::parts::text;

const RETRIES: [u64; 5] = [0, 1, 3, 5, 10];

/// The form for `fields`. `may_run` tells whether the visitor may submit jobs.
pub(super) fn form(context: &Context<'_>, fields: &[Field], may_run: bool) -> Html {
    let draft = context.draft;
    let Some(task) = draft.selected() else { return html! {} };
    let is_loop = fields.iter().any(|field| field.pointer == "/for/in");
    let keeping = format!("$context + {{{}: .}}", serde_json::json!(task.name));
    let has_other_control =
        |field: &Field| field.pointer == "/call" || is_loop && field.pointer == "/metadata" || field.value == keeping;
    let is_shown = |field: &&Field| {
        field.is_usual || (!has_other_control(field) && (field.is_required || !field.value.is_empty()))
    };
    let (shown, more): (Vec<&Field>, Vec<&Field>) = fields.iter().partition(is_shown);
    let is_switch = fields.iter().any(|field| field.pointer.starts_with("/switch"));
    let (all, whole) =
        (draft.tasks.as_deref().unwrap_or_default(), blocks::with_retries(&draft.request.source, &task.pointer));
    let destinations = adding::destinations(all.iter().find(|other| other.pointer == whole).unwrap_or(task), all);
    html! {
        (heading(draft, task))
        div.buttons {
            @if may_run && !is_switch { button.small type="button" data-do="runTask" title="Its calls are real" { "Run this task only" } }
            button.small type="button" data-do="up" aria-label="Move up" title="Move up" { "↑" }
            button.small type="button" data-do="down" aria-label="Move down" title="Move down" { "↓" }
            @if !crate::parts::is_empty(&destinations) {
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
        @if is_loop {
            p.hint { "Add the tasks for each item with a + inside the loop. The first one replaces the placeholder “step”." }
        }
        @if is_switch { div.buttons { button.small type="button" data-do="addCase" { "Add a case" } } }
        hr;
        @for field in shown.iter().filter(|field| field.is_common) { (context.render(field)) }
        (retries(draft, task))
        (going_on(draft, task))
        @if !is_switch { (keep_result(fields, &keeping)) }
        details #more-fields {
            summary { "More settings" }
            div.fields { @for field in more { (context.render(field)) } }
        }
    }
}

/// The kind of the task, and the link to its part of the manual.
fn heading(draft: &EditedWorkflow, task: &OutlinedTask) -> Html {
    let written = draft.file.pointer(&task.pointer).unwrap_or(&serde_json::Value::Null);
    let look = catalog::look(written);
    html! {
        div.task-heading data-call=[written["call"].as_str()] { (adding::icon(look)) h3 { (look.title) } a href=(manual::address_of(look.manual)) target="_blank" { "Manual" } }
    }
}

/// The choice that sets `export.as` to the expression `keeping`, unless the author has written another one.
fn keep_result(fields: &[Field], keeping: &str) -> Html {
    let is_free = |field: &&Field| field.pointer == "/export/as" && ["", keeping].contains(&field.value.as_str());
    let Some(export) = fields.iter().find(is_free) else { return html! {} };
    html! {
        div.field #keep-box {
            label for="keep" { "Give the result to" }
            select #keep data-field=(export.pointer) {
                option value="" selected[export.value.is_empty()] { "The next task" }
                option value=(keeping) selected[!export.value.is_empty()] { "All later tasks" }
            }
        }
    }
}

fn retries(draft: &EditedWorkflow, task: &OutlinedTask) -> Html {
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

fn going_on(draft: &EditedWorkflow, task: &OutlinedTask) -> Html {
    let Some(goes_on) = blocks::loops::goes_on(&draft.request.source, &task.pointer) else { return html! {} };
    html! {
        div.field #go-on-box {
            label for="go-on" { "If an item fails" }
            select #go-on data-command="goOn" {
                option value="false" selected[!goes_on] { "Fail the loop" }
                option value="true" selected[goes_on] { "Collect its error, and go on" }
            }
        }
    }
}
