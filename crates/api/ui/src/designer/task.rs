//! The form and the data of the selected task. Pure.

use fleet_editor::form::{self, Control, Field};
use maud::{Markup, html};

use super::data::{self, Data};
use super::draft::Draft;
use crate::parts::{notice, state, text};

pub(super) fn form(draft: &Draft) -> Markup {
    let Some(task) = draft.selected() else {
        let add = html! { button type="button" data-open="add" { "Add a task" } };
        return notice::empty("No task is selected", "Select one in the graph or in the source.", add);
    };
    let fields = form::fields(&draft.request.source, &task.pointer).unwrap_or_default();
    let (common, own): (Vec<&Field>, Vec<&Field>) = fields.iter().partition(|field| field.is_common);
    let in_use = common.iter().filter(|field| !field.value.is_empty()).count();
    html! {
        div.buttons {
            button.small type="button" data-do="up" { "Move up" }
            button.small type="button" data-do="down" { "Move down" }
            button.small type="button" data-do="delete" { "Delete" }
        }
        div.field {
            label for="task-name" { "Name" }
            input #task-name value=(task.name) spellcheck="false" autocomplete="off";
        }
        @for field in own { (render(draft, field)) }
        details #common-fields {
            summary { "Condition, data and flow" @if in_use > 0 { span.quiet { " (" (in_use) " set)" } } }
            div.fields { @for field in common { (render(draft, field)) } }
        }
    }
}

fn render(draft: &Draft, field: &Field) -> Markup {
    let id = format!("field{}", field.pointer.replace('/', "-"));
    let (notes, pointer) = (format!("{id}-notes"), format!("{}{}", draft.request.selected, field.pointer));
    let is_inside =
        |other: &str| other.strip_prefix(&pointer).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    let problem = draft.problems.iter().find(|problem| is_inside(&problem.pointer)).map(|problem| &problem.message);
    let (placeholder, keys) = match &field.control {
        Control::Expression => (Some("jq expression"), &[][..]),
        Control::Yaml(keys) => (Some("YAML"), &keys[..]),
        Control::Text | Control::Choice(_) => (None, &[][..]),
    };
    let invalid = problem.map(|_| "true");
    html! {
        div.field id={ (id) "-box" } {
            label for=(id) {
                (field.pointer.trim_start_matches('/').replace('/', "."))
                @if field.is_required { span.quiet { " (required)" } }
            }
            @if let Control::Choice(words) = &field.control {
                select #(id) data-field=(field.pointer) aria-describedby=(notes) aria-invalid=[invalid] {
                    option value="" selected[field.value.is_empty()] { "Not set" }
                    @for word in words { option selected[*word == field.value] { (word) } }
                }
            } @else {
                textarea.code #(id) data-field=(field.pointer) rows=(field.value.lines().count().clamp(1, 12))
                    placeholder=[placeholder] spellcheck="false" autocapitalize="off"
                    aria-describedby=(notes) aria-invalid=[invalid] { "\n" (field.value) }
            }
            div #(notes) {
                @if let Some(problem) = problem { p.refusal { (text::message(&text::capital(problem))) } }
                @if !field.hint.is_empty() { p.hint { (text::message(field.hint)) } }
                @if !keys.is_empty() { p.hint { "Keys: " (keys.join(", ")) } }
            }
        }
    }
}

/// The input, output and error of the task in the selected run.
pub(super) fn data(draft: &Draft, data: &Data) -> Markup {
    let report = draft.selected().and_then(|task| data.task(&task.pointer, &task.name));
    html! {
        @if let Some(report) = report {
            details open {
                summary { "Latest run of " (text::name(&report.name)) " " (state::badge(&report.state)) }
                (data::error(&report.error))
                div.values {
                    @if report.state != "pending" { div { (data::value("Input", &report.input)) } }
                    @if report.state == "completed" { div { (data::value("Output", &report.output)) } }
                }
            }
        }
    }
}
