//! One field of the designer's form: its control or rows, its problem, and the value that it would have. Pure.

mod cautions;

use fleet_editor::form::rows::{COMPARISONS, Rows, WITHOUT_VALUE, is_path, read_comparisons, unconverted};
use fleet_editor::form::start::{INPUT_TYPES, SCHEMA};
use fleet_editor::form::{Control, Field};
use fleet_workflow::Severity;
use maud::{Html, html};
use serde_json::Value;

use super::draft::EditedWorkflow;
use super::preview::Preview;
use super::stored::{Offer, Stored};
use crate::parts::{schedule, text};
use crate::visit::Visit;

/// Fields whose expressions read other data than the task's input.
const NOT_PREVIEWED: [&str; 5] = ["/input", "/output", "/export", "/catch", "/while"];
/// Expressions of one field whose values are shown.
const VALUES_MAX: usize = 5;

/// What all fields of a form need.
pub(super) struct Context<'a> {
    pub(super) draft: &'a EditedWorkflow,
    pub(super) preview: &'a Preview,
    pub(super) visit: &'a Visit,
    pub(super) stored: &'a Stored,
    pub(super) now_ms: u64,
}

fn choice<'a>(options: impl IntoIterator<Item = (&'a str, &'a str)>, chosen: &str) -> Html {
    html! { @for (value, label) in options { option value=(value) selected[value == chosen] { (text::short(label, 60)) } } }
}

/// The types of a member of the schema in `field`. Only the inputs of a workflow can be files, choices or long texts.
fn types(field: &Field, current: &str) -> Vec<(&'static str, &'static str)> {
    let is_offered = |kind: &str| {
        field.pointer == SCHEMA || kind == current || !["file", "pdf", "choice", "textarea"].contains(&kind)
    };
    INPUT_TYPES.into_iter().filter(|(kind, _)| is_offered(kind)).collect()
}

fn id_of(field: &Field) -> String {
    format!("field{}", field.pointer.replace(|letter: char| !letter.is_alphanumeric(), "-"))
}

fn next_word(name: &str) -> &str {
    match name {
        "continue" => "The next task",
        "exit" => "Leave this block",
        "end" => "End the workflow",
        other => other,
    }
}

/// The label of a fixed choice.
fn choice_word(value: &str) -> &str {
    match value {
        "true" => "Yes",
        "false" => "No",
        "email" => "Email",
        "slack" => "Slack",
        "teams" => "Teams",
        "telegram" => "Telegram",
        "google" => "Gmail",
        "microsoft" => "Outlook",
        other => other,
    }
}

impl Context<'_> {
    pub(super) fn render(&self, field: &Field) -> Html {
        let id = id_of(field);
        let pointer = format!("{}{}", self.draft.request.selected, field.pointer);
        let is_inside =
            |other: &str| other.strip_prefix(&pointer).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        let problem = self.draft.problems.iter().find(|problem| is_inside(&problem.pointer));
        let is_error = problem.is_some_and(|problem| problem.severity == Severity::Error);
        let caution = cautions::of(field, &self.draft.file, self.preview.pickable_input())
            .filter(|caution| problem.is_none_or(|problem| problem.message != *caution));
        let notes = html! {
            div #{ (id) "-notes" } {
                @if let Some(problem) = problem { p.refusal[is_error].warning[!is_error] { (text::message(&text::capital(&problem.message))) } }
                @if let Some(warning) = caution { p.warning { (text::message(&text::capital(warning))) } }
                @if self.stored.lacks_sender(self.draft, field) { p.warning { "Enter a sender, because the connection has no user." } }
                @if field.control == Control::Expression && self.lacks_conversion(&field.value) {
                    p.warning { "This compares a text with a number, so the result never changes. " code { "| tonumber" } " converts a text." }
                }
                (self.stored.warnings(self.visit, field))
                @if matches!(field.rows, Rows::None | Rows::Comparisons(_) | Rows::Items(_) | Rows::Values(_)) { (self.values(field)) }
                @if !field.hint.is_empty() { p.hint { (text::message(field.hint)) } }
                @else if let Control::Yaml(keys) = &field.control { @if !keys.is_empty() { p.hint { "Keys: " (keys.join(", ")) } } }
            }
        };
        html! {
            @if field.rows == Rows::None {
                div.field id={ (id) "-box" } {
                    label for=(id) { (text::name(&field.label)) @if field.is_required { span.quiet aria-hidden="true" { " (required)" } } }
                    @if let Some(offer) = self.stored.offer(self.visit, field) {
                        (offered(field, &id, &offer))
                        (notes)
                        @if !matches!(field.control, Control::Connection(_)) { (as_text(field, &format!("{id}-text"), is_error)) }
                    } @else {
                        (control(field, &id, is_error, None))
                        (notes)
                    }
                }
            } @else {
                div.field id={ (id) "-box" } role="group" aria-labelledby={ (id) "-label" } {
                    span #{ (id) "-label" } { (text::name(&field.label)) }
                    (self.rows(field, &id))
                    @if matches!(field.rows, Rows::Inputs(_)) { div #{ (id) "-add" } { button.small type="button" data-add-row { "Another field" } } }
                    (notes)
                    (as_text(field, &id, is_error))
                }
            }
        }
    }

    fn rows(&self, field: &Field, id: &str) -> Html {
        let cell = |row: usize, name: &str, value: &str, kind: &str| {
            html! {
                input.code id={ (id) "-" (row) "-" (name) } value=(value) placeholder=(name) aria-label={ (name) " " (row + 1) }
                    data-takes=[Some(kind).filter(|kind| !kind.is_empty())] spellcheck="false" autocapitalize="off" autocomplete="off";
            }
        };
        let remove = |row: usize, is_new: bool| {
            html! { button.small type="button" data-clear disabled[is_new] aria-label={ "Remove row " (row + 1) } { "×" } }
        };
        let key_title = if matches!(field.rows, Rows::Record(_)) { "Column" } else { "Name" };
        let blank = |cells: [&str; 3]| cells.map(str::to_owned);
        html! {
            @match &field.rows {
                Rows::Pairs(rows) | Rows::Record(rows) => @for (at, [key, value]) in rows.iter().chain([&Default::default()]).enumerate() {
                    div.unit #{ (id) "-" (at) } data-field=(field.pointer) data-cells data-key=[(at < rows.len()).then_some(key)] {
                        div.cells.pair-cells { (cell(at, key_title, key, "")) (cell(at, "Value", value, "text")) (remove(at, at == rows.len())) }
                        @if value.contains("${") { (self.value(value)) }
                    }
                },
                Rows::Items(items) | Rows::Values(items) => div.unit #{ (id) "-items" } data-field=(field.pointer) data-cells {
                    @for (at, item) in items.iter().chain([&String::new()]).enumerate() {
                        div.cells.item-cells { (cell(at, "Item", item, "text")) (remove(at, at == items.len())) }
                    }
                },
                Rows::Comparisons(rows) => div.unit #{ (id) "-rows" } data-field=(field.pointer) data-cells data-whole {
                    @for (at, row) in rows.iter().chain([&blank(["", "==", ""])]).enumerate() {
                        @let [left, sign, right] = row;
                        div.cells {
                            (cell(at, "Data", left, "expression"))
                            select data-without-value=(WITHOUT_VALUE.join(" ")) aria-label={ "Comparison " (at + 1) } { (choice(COMPARISONS, sign)) }
                            // A row is sent when both of its cells are filled.
                            @if WITHOUT_VALUE.contains(&sign.as_str()) { input.code.unused id={ (id) "-" (at) "-Value" } value="-" aria-label={ "Value " (at + 1) } data-takes="expression"; }
                            @else { (cell(at, "Value", right, "expression")) }
                            (remove(at, at == rows.len()))
                        }
                    }
                },
                Rows::Inputs(rows) => @for (at, [name, kind, need]) in rows.iter().chain([&blank(["", "string", "optional"])]).enumerate() {
                    div.unit #{ (id) "-" (at) } data-field=(field.pointer) data-cells data-key=[(at < rows.len()).then_some(name)] {
                        div.cells {
                            (cell(at, "Name", name, ""))
                            select aria-label={ "Type " (at + 1) } { (choice(types(field, kind), kind)) }
                            select aria-label={ "Need " (at + 1) } { (choice([("optional", "optional"), ("required", "required")], need)) }
                            (remove(at, at == rows.len()))
                        }
                    }
                },
                Rows::None => {},
            }
        }
    }

    fn lacks_conversion(&self, condition: &str) -> bool {
        read_comparisons(condition).unwrap_or_default().iter().any(|row| {
            let [left, _, right] = row;
            unconverted(row).is_some_and(|plain| condition.contains(&plain)) && self.mixes_text_and_number(left, right)
        })
    }

    fn mixes_text_and_number(&self, left: &str, right: &str) -> bool {
        let value = |expression: &str| self.preview.value_of(expression, self.now_ms).and_then(|(value, _)| value.ok());
        let right = if is_path(right) {
            value(right)
        } else {
            Some(serde_json::from_str(right).unwrap_or_else(|_| right.into()))
        };
        let sides = Some(left).filter(|left| !left.is_empty()).and_then(value).zip(right);
        matches!(sides, Some((Value::String(_), Value::Number(_)) | (Value::Number(_), Value::String(_))))
    }

    /// The values of the expressions in `field`.
    fn values(&self, field: &Field) -> Html {
        let is_previewed =
            !field.value.is_empty() && !NOT_PREVIEWED.iter().any(|start| field.pointer.starts_with(start));
        let is_code = field.pointer.ends_with("/command") || field.pointer.ends_with("/code");
        let mut expressions = Vec::new();
        match field.control {
            _ if !is_previewed || is_code || self.draft.request.selected.is_empty() => {}
            Control::Expression => expressions.push(field.value.clone()),
            Control::Yaml(_) => texts(&fleet_editor::parse_value(&field.value).unwrap_or_default(), &mut expressions),
            _ => texts(&field.value.as_str().into(), &mut expressions),
        }
        html! { @for expression in expressions.iter().take(VALUES_MAX) { (self.value(expression)) } }
    }

    fn value(&self, expression: &str) -> Html {
        // The cells of a table tell more than its tags.
        let readable = expression.replace("| as_html_table", "| as_table");
        html! {
            @if let Some((value, warnings)) = self.preview.value_of(&readable, self.now_ms) {
                @match value {
                    Ok(Value::String(lines)) if lines.contains('\n') => p.result.lines { bdi { (text::short(&lines, 400)) } },
                    Ok(value) => p.result { "= " bdi { (text::short(&value.to_string(), 160)) } },
                    Err(error) => p.warning { "With this data: " (text::message(&error)) },
                }
                (warnings)
            }
        }
    }
}

/// Adds the texts in `value` that have expressions.
fn texts(value: &Value, found: &mut Vec<String>) {
    match value {
        Value::String(text) if text.contains("${") => found.push(text.clone()),
        Value::Array(items) => items.iter().for_each(|item| texts(item, found)),
        Value::Object(members) => members.values().for_each(|member| texts(member, found)),
        _ => {}
    }
}

/// The list of connections or secrets.
fn offered(field: &Field, id: &str, offer: &Offer) -> Html {
    html! {
        div.offer {
            select #(id) data-field=(field.pointer) aria-describedby={ (id) "-notes" } {
                @if !field.is_required || field.value.is_empty() { option value="" selected[field.value.is_empty()] { "None" } }
                (choice(offer.options.iter().map(|(value, label)| (value.as_str(), label.as_str())), &field.value))
            }
            (offer.button)
        }
    }
}

/// The text of a field that has another control too.
fn as_text(field: &Field, id: &str, is_error: bool) -> Html {
    let control = control(field, id, is_error, Some(format!("{} as text", field.label)));
    html! { details.as-text { summary { "As text" } (control) } }
}

fn control(field: &Field, id: &str, is_error: bool, label: Option<String>) -> Html {
    let (notes, invalid) = (format!("{}-notes", id_of(field)), is_error.then_some("true"));
    let select = |options: Html| {
        html! {
            select #(id) data-field=(field.pointer) data-zone[field.control == Control::Zone] aria-describedby=(notes) aria-invalid=[invalid] {
                @if !field.is_required || field.value.is_empty() { option value="" selected[field.value.is_empty()] { "Not set" } }
                (options)
            }
        }
    };
    match &field.control {
        Control::Choice(words) => select(choice(words.iter().map(|word| (*word, choice_word(word))), &field.value)),
        Control::Next(names) => select(choice(names.iter().map(|name| (name.as_str(), next_word(name))), &field.value)),
        Control::Zone => {
            let mut zones = schedule::zones();
            zones.extend((!field.value.is_empty() && !zones.contains(&field.value)).then(|| field.value.clone()));
            select(choice(zones.iter().map(|zone| (zone.as_str(), zone.as_str())), &field.value))
        }
        Control::Cron => schedule::picker(html! {
            input.code #(id) data-field=(field.pointer) value=(field.value) placeholder="Cron expression" aria-describedby=(notes) aria-invalid=[invalid];
        }),
        Control::Text | Control::Expression | Control::Yaml(_) | Control::Connection(_) => html! {
            textarea.code #(id) data-field=(field.pointer) rows=(field.value.lines().count().clamp(1, 12)) aria-label=[label]
                data-takes=(if field.control == Control::Expression { "expression" } else { "text" }) spellcheck="false" autocapitalize="off"
                data-refuses-picks=[field.advice_for_data] aria-describedby=(notes) aria-invalid=[invalid] { "\n" (field.value) }
        },
    }
}
