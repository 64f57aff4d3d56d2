//! The page with the data, its settings and its preview. Pure.

use fleet_batch::Preview;
use fleet_core::Error;
use fleet_core::limits::GRPC_MESSAGE_BYTES_MAX;
use maud::{Html, html};
use serde_json::Value;

use super::checking::{Checked, USE_COMMAND};
use super::draft::{self, INTENT, LABELS, RowsForm};
use super::existing::Existing;
use super::queue_page;
use crate::page::Page;
use crate::parts::{self, notice, text};
use crate::visit::Visit;

/// Largest upload, bytes. In Base64, it still fits into the body of a request.
const FILE_BYTES_MAX: usize = GRPC_MESSAGE_BYTES_MAX / 2;
/// Largest pasted text as a form encodes it, bytes. The rest of a request is for the other fields.
const TEXT_BYTES_MAX: usize = GRPC_MESSAGE_BYTES_MAX - 64 * 1024;
/// Columns that the preview shows.
const COLUMNS_MAX: usize = 50;

/// `checked` is `None` until the visitor has given data.
pub(super) fn page(visit: &Visit, draft: &RowsForm, checked: Option<&Result<Checked, Error>>) -> Page {
    let title = format!("Add jobs to {}", visit.segment("name"));
    let columns = checked.and_then(|checked| checked.as_ref().ok()).map(columns).unwrap_or_default();
    let error = checked.and_then(|checked| checked.as_ref().err());
    let back = html! { a.button href=(queue_page(visit)) { "Back to the queue" } };
    let too_large = format!("This is too much data for this page. {}", USE_COMMAND.replace('`', ""));
    let content = html! {
        (parts::heading(&title, html! {}, back))
        form.adding method="post" action=(visit.here()) data-file-bytes-max=(FILE_BYTES_MAX)
            data-text-bytes-max=(TEXT_BYTES_MAX) data-too-large=(too_large) {
            (visit.token_field())
            (draft.hidden_fields())
            (parts::sheet("Data", fields(draft, &columns, checked.is_some(), error.is_some())))
            @match checked {
                None => {}
                Some(Err(error)) => div.stack { (notice::error(error, html! {})) },
                Some(Ok(checked)) => div.stack { (result(draft, checked, &columns)) },
            }
        }
    };
    error.into_iter().fold(Page::new(title, content).with_script("adding.js"), Page::failing)
}

/// The columns of a table, or else the members of the first items.
fn columns(checked: &Checked) -> Vec<&str> {
    let members = checked.preview.items.iter().filter_map(|item| item.input.as_object()).flat_map(|input| input.keys());
    let mut seen = std::collections::HashSet::new();
    checked
        .layout
        .columns
        .iter()
        .flatten()
        .chain(members)
        .map(String::as_str)
        .filter(|name| seen.insert(*name))
        .collect()
}

fn fields(draft: &RowsForm, columns: &[&str], has_preview: bool, has_error: bool) -> Html {
    let chosen = Some(draft.field(draft::REFERENCE)).filter(|chosen| !chosen.is_empty() && !columns.contains(chosen));
    let references: Vec<_> =
        [("", "None")].into_iter().chain(columns.iter().copied().chain(chosen).map(|name| (name, name))).collect();
    let has_settings = draft::MORE.iter().any(|name| draft.setting(name).is_some());
    html! {
        div.fields {
            div.field.scripted {
                label for="adding-file" { @if draft.has_file() { "Another file" } @else { "File" } }
                input #adding-file type="file" aria-describedby="adding-file-hint";
                p.hint #adding-file-hint { "A workbook, CSV or JSON, up to " (FILE_BYTES_MAX >> 20) " MiB." }
            }
            @if !draft.has_file() {
                div.field {
                    label for="adding-text" { "Pasted items" }
                    // A browser drops the first line break of this element.
                    textarea #adding-text name=(draft::TEXT) rows="10" spellcheck="false" aria-describedby="adding-text-hint" {
                        "\n" (draft.field(draft::TEXT))
                    }
                    p.hint #adding-text-hint { "Cells with their header, CSV, JSON Lines or a list in JSON or YAML." }
                }
            }
            @if references.len() > 1 {
                (choice(draft, draft::REFERENCE, "Reference", &references))
                p.hint { "An item adds no job if the queue already has one with the same value in this column." }
            }
            details open[has_error || has_settings] { summary { "More settings" } (more_fields(draft)) }
            div.buttons {
                @if has_preview { button { "Update the preview" } } @else { button.main { "Preview" } }
                @if draft.has_file() { button name=(INTENT) value=(draft::REMOVE_FILE) formnovalidate { "Remove the file" } }
            }
            p.hint { "On the command line: " code { "fleetctl queue add" } }
        }
    }
}

fn more_fields(draft: &RowsForm) -> Html {
    let detected = ("", "Detected");
    let separators = [detected, (",", "Comma"), (";", "Semicolon"), ("tab", "Tab"), ("|", "Vertical bar")];
    html! {
        (input(draft, draft::WORKFLOW, "Workflow", "That of the queue, or namespace/name"))
        (choice(draft, draft::FORMAT, LABELS.format, &[detected, ("table", "Table"), ("json", "JSON")]))
        (input(draft, draft::FIRST_ROW, LABELS.first_row, "Detected, or a number from 1"))
        (choice(draft, draft::SEPARATOR, LABELS.separator, &separators))
        (choice(draft, draft::DECIMAL, LABELS.decimal, &[detected, (".", "Point: 1,234.5"), (",", "Comma: 1.234,5")]))
        (choice(draft, draft::DATE_ORDER, LABELS.date_order, &[detected, ("dmy", "Day first: 31/03/2025"), ("mdy", "Month first: 03/31/2025")]))
        @if draft.has_file() {
            (input(draft, draft::ENCODING, LABELS.encoding, "UTF-8, or such as windows-1252"))
            (input(draft, draft::SHEET, LABELS.sheet, "The first visible one"))
        }
    }
}

fn input(draft: &RowsForm, name: &str, label: &str, placeholder: &str) -> Html {
    html! { label.field { (label) input name=(name) value=(draft.field(name)) placeholder=(placeholder); } }
}

/// `options` are values and their labels.
fn choice(draft: &RowsForm, name: &str, label: &str, options: &[(&str, &str)]) -> Html {
    html! {
        div.field {
            label for={ "adding-" (name) } { (label) }
            select id={ "adding-" (name) } name=(name) {
                @for (value, label) in options {
                    option value=(value) selected[*value == draft.field(name)] { (text::short(label, 100)) }
                }
            }
        }
    }
}

fn result(draft: &RowsForm, checked: &Checked, columns: &[&str]) -> Html {
    let Checked { layout, preview, warnings, existing, .. } = checked;
    let (unit, valid, total) = (text::capital(layout.unit), preview.valid, preview.valid + preview.refused);
    let origin = if draft.has_file() {
        text::name(draft.field(draft::FILE_NAME))
    } else {
        html! { "The text" }
    };
    let title = if preview.items.len() as u64 == valid { "Valid items" } else { "The first valid items" };
    html! {
        @if draft.is_outdated {
            (notice::warning(html! { "No job was added" }, html! { "The data or its settings have changed. Check this preview first." }, html! {}))
        }
        (notice::warnings(warnings))
        section.sheet {
            h2 {
                @if preview.refused > 0 {
                    span.state.faulted { (text::number(preview.refused)) " of " (text::count(total, "item")) " cannot be added" }
                } @else if existing.count > 0 {
                    @if existing.unchecked > 0 { "At least " }
                    (text::number(existing.count)) " of " (text::count(total, "item")) " already in the queue"
                } @else if valid > 0 {
                    span.state.completed { (text::count(valid, "item")) " can be added" }
                } @else { "No items" }
            }
            p.quiet { (origin) " is " (text::message(&layout.description)) "." }
            (references(*existing))
            @if preview.corrections > 0 {
                p { "It has " (text::count(preview.corrections, "downloaded row")) ". Those that had failed continue their jobs, and keep their finished steps." }
            }
            @if preview.refused > 0 { (problems(preview, &unit)) }
            div.buttons.below {
                @if valid > 0 && preview.refused == 0 {
                    button.main name=(INTENT) value=(draft::ADD) {
                        @if preview.corrections == valid { "Run the failed rows again" } @else { (adding_label(valid, *existing)) }
                    }
                } @else if valid > 0 {
                    span { "Correct the data, or" }
                    button name=(INTENT) value=(draft::ADD_VALID) { "Add only " (text::count(valid, "valid item")) }
                }
            }
        }
        @if valid > 0 { (parts::sheet(title, items(preview, &unit, columns))) }
    }
}

fn references(Existing { count, unchecked }: Existing) -> Html {
    html! {
        @if count > 0 { p { "No job is added for " (text::count(count, "item")) " whose reference a job of the queue has." } }
        @if unchecked > 0 { p.hint { "The queue was not searched for the references of " (text::count(unchecked, "item")) "." } }
    }
}

/// Items that add no job are sent too, because the result tells whether their data differs from that of their jobs.
fn adding_label(valid: u64, existing: Existing) -> String {
    match valid - existing.count {
        0 => "Compare with their jobs".to_owned(),
        new if existing.unchecked > 0 => format!("Add up to {}", text::count(new, "job")),
        new => format!("Add {}", text::count(new, "job")),
    }
}

fn problems(preview: &Preview, unit: &str) -> Html {
    html! {
        div.rows tabindex="0" role="group" aria-label="Problems" {
            table {
                thead { tr { th { (unit) } th { "Field" } th { "Problem" } } }
                tbody {
                    @for refusal in &preview.refusals { @for problem in refusal.problems.iter().take(COLUMNS_MAX) {
                        tr {
                            td { (refusal.line) }
                            td.narrow { (text::name(problem.field.as_deref().unwrap_or_default())) }
                            td { span.whole { (text::message(&text::capital(&problem.message))) } }
                        }
                    } }
                }
            }
        }
        @if preview.refused > preview.refusals.len() as u64 {
            p.hint { "These are the first ones. " code { "fleetctl queue add --dry-run" } " lists all." }
        }
    }
}

/// Values are shown as JSON, so that the text `"5"` differs from the number `5`.
fn items(preview: &Preview, unit: &str, columns: &[&str]) -> Html {
    let value = |value: &Value| html! { span.code.literal[!value.is_string()] { (text::name(&value.to_string())) } };
    let are_objects = !columns.is_empty() && preview.items.iter().all(|item| item.input.is_object());
    let shown = &columns[..columns.len().min(COLUMNS_MAX)];
    html! {
        div.rows tabindex="0" role="group" aria-label="Items" {
            table {
                thead { tr { th { (unit) } @if are_objects { @for name in shown { th { (text::name(name)) } } } @else { th { "Input" } } } }
                tbody {
                    @for item in &preview.items {
                        tr {
                            td { (item.line) }
                            @if are_objects {
                                @for name in shown { td { (item.input.get(name).map(value).unwrap_or_default()) } }
                            } @else { td { (value(&item.input)) } }
                        }
                    }
                }
            }
        }
        @if shown.len() < columns.len() { p.hint { "These are the first " (COLUMNS_MAX) " of " (columns.len()) " columns." } }
    }
}
