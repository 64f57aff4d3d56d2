//! The card and the form of the start: the workflow's name, the way in which its jobs start, and their inputs. Pure.

pub(super) mod arrivals;
mod example;
mod polling;

use fleet_diagram::Face;
use fleet_editor::catalog;
use fleet_editor::form::start::{CRON, SCHEMA, kind};
use fleet_editor::form::{Control, Field};
use fleet_workflow::dsl::start::{KEY, LIST, SOURCE, START};
use maud::{Html, html};
use serde_json::Value;

use self::arrivals::Arrivals;
use super::draft::EditedWorkflow;
use super::field::Context;
use super::{summary, templates};
use crate::manage::schedules::words;
use crate::parts::{self, state, text};
use crate::visit::Visit;

/// A way in which jobs start.
struct Kind {
    word: &'static str,
    label: &'static str,
    title: &'static str,
    icon: &'static str,
    /// Further words that find it in the palette.
    synonyms: &'static str,
}

#[rustfmt::skip]
static KINDS: [Kind; 8] = [
    Kind { word: kind::MANUAL, label: "By hand", title: "When somebody runs it", icon: "play", synonyms: "" },
    Kind { word: kind::SCHEDULE, label: "Schedule", title: "On a schedule", icon: "clock", synonyms: "cron timer daily morning" },
    Kind { word: "webhook", label: "Webhook", title: "When a webhook is called", icon: "globe", synonyms: "hook" },
    Kind { word: "form", label: "Form", title: "When a form is sent", icon: "form", synonyms: "public" },
    Kind { word: "mail", label: "Mail", title: "When a mail arrives", icon: "mail", synonyms: "inbox" },
    Kind { word: "folder", label: "Folder", title: "When a file arrives", icon: "folder", synonyms: "watch" },
    Kind { word: "poll", label: "New row", title: "For each new row or item", icon: "repeat", synonyms: "polling watch" },
    Kind { word: "queue", label: "Queue", title: "For each item of a queue", icon: "list", synonyms: "batch" },
];

/// The callers of a webhook, the default first.
const CALLERS: [(&str, &str); 14] = [
    ("header", "Callers with a secret in a header"),
    ("basic", "Callers with a user and a password"),
    ("hmac", "Callers that sign the body"),
    ("jwt", "Callers with a JSON Web Token"),
    ("apiKey", "Callers with an API key of this fleet"),
    ("anybody", "Anybody who knows the address"),
    ("github", "GitHub"),
    ("gitlab", "GitLab"),
    ("bitbucket", "Bitbucket"),
    ("stripe", "Stripe"),
    ("slack", "Slack"),
    ("shopify", "Shopify"),
    ("twilio", "Twilio"),
    ("standard", "A sender of Standard Webhooks"),
];

impl Kind {
    fn of(draft: &EditedWorkflow) -> &'static Self {
        KINDS.iter().find(|one| one.word == kind::of(&draft.file)).unwrap_or(&KINDS[0])
    }

    fn icon(&self) -> Html {
        html! { svg.start-icon viewBox="0 0 24 24" aria-hidden="true" { path d=(catalog::icon(self.icon)) {} } }
    }
}

/// The card above the first task.
pub(super) fn face(draft: &EditedWorkflow) -> Face {
    let kind = Kind::of(draft);
    let setting = |key: &str| draft.file.pointer(&format!("{START}/{}/{key}", kind.word)).and_then(Value::as_str);
    let summary = match kind.word {
        kind::MANUAL => "Or choose a schedule, a webhook, a form …".to_owned(),
        kind::SCHEDULE => text::capital(&times(draft)),
        "mail" => format!("{} of {}", setting("folder").unwrap_or("INBOX"), setting("account").unwrap_or_default()),
        "folder" => format!("{} in {}", setting("pattern").unwrap_or("Files"), setting("path").unwrap_or_default()),
        "poll" => {
            let source = draft.file.pointer(SOURCE).map(summary::of_task).unwrap_or_default();
            setting("every").map_or_else(|| source.clone(), |every| format!("{source} · every {every}"))
        }
        _ => path(draft).or_else(|| draft.start_name()).unwrap_or_default(),
    };
    let title = kind.title.to_owned();
    let face = Face { icon: catalog::icon(kind.icon), hue: "start", title, summary, has_error: false };
    let missing = match kind.word {
        "form" if draft.file.pointer(SCHEMA).is_none() => "Add the fields of the form",
        "mail" if setting("account").is_none() => "Choose the mail account",
        "folder" if setting("path").is_none() => "Enter the folder",
        "poll" if setting("key").is_none() => "Load the items, and choose how to recognize one",
        _ => return summary::with_error(face, draft, ""),
    };
    Face { summary: missing.to_owned(), has_error: true, ..face }
}

/// The times of the schedule, in words.
pub(super) fn times(draft: &EditedWorkflow) -> String {
    match draft.file.pointer(CRON).and_then(Value::as_str) {
        Some(cron) => words::cron(cron).unwrap_or_else(|| cron.to_owned()),
        None => draft.file["schedule"].to_string().replace(['{', '}', '"'], "").replace(':', " "),
    }
}

/// The path at which the webhook or the form is served.
fn path(draft: &EditedWorkflow) -> Option<String> {
    match kind::of(&draft.file) {
        "webhook" => Some(format!("/hooks/{}", draft.start_name()?)),
        "form" => Some(format!("/forms/{}", draft.start_name()?)),
        _ => None,
    }
}

/// Completes an `address` that is only a path, if this page's node serves it.
pub(super) fn whole_address(visit: &Visit, draft: &EditedWorkflow, address: &str) -> String {
    let is_served_here = address.starts_with('/') && !visit.base().may_be_relayed() && draft.site().is_none();
    if is_served_here { format!("{}{address}", visit.base()) } else { address.to_owned() }
}

/// The starts as a section of the palette.
pub(super) fn palette() -> Html {
    html! {
        details.task-group {
            summary { (KINDS[0].icon()) "Triggers" }
            @for kind in &KINDS[1..] {
                button type="button" data-start=(kind.word) data-words={ "trigger start " (kind.word) " " (kind.synonyms) } {
                    (kind.icon()) span { (kind.title) }
                }
            }
        }
    }
}

pub(super) fn form(visit: &Visit, context: &Context<'_>, fields: &[Field], arrivals: &Arrivals) -> Html {
    let draft = context.draft;
    let chosen = Kind::of(draft);
    let Some((name, others)) = fields.split_first() else { return html! {} };
    html! {
        @if draft.tasks.as_ref().is_some_and(Vec::is_empty) {
            div #beginnings {
                a.button href=(visit.to("/designer/recipes")) { "Begin with a recipe" }
                select #template data-command="template" aria-label="Template" {
                    option value="" selected { "Or a template…" }
                    @for (name, title, _) in templates::ALL { option value=(name) { (title) } }
                }
            }
        }
        (context.render(name))
        div #start-kinds.field role="group" aria-labelledby="start-kinds-label" {
            span #start-kinds-label { "How jobs start" }
            div {
                @for kind in &KINDS {
                    button #{ "start-kind-" (kind.word) } type="button" data-start=(kind.word) title=(kind.title)
                        aria-pressed=(kind.word == chosen.word) { (kind.icon()) (kind.label) }
                }
            }
        }
        (status(visit, draft, arrivals))
        @if chosen.word == "poll" { (polling::source(visit, context, arrivals)) }
        @for field in others {
            @if field.pointer == "/document/namespace" { (example::render(draft)) hr; }
            (setting(context, field, arrivals))
        }
    }
}

fn setting(context: &Context<'_>, field: &Field, arrivals: &Arrivals) -> Html {
    match field.pointer.strip_prefix(START) {
        Some("/webhook/auth") => select(field, &CALLERS),
        Some("/mail/account") => mail_account(context, field),
        Some(_) if field.pointer == LIST => polling::list(field, arrivals),
        Some(_) if field.pointer == KEY => polling::key(field, arrivals),
        Some(_) if matches!(field.control, Control::Choice(_)) => select(field, &[("false", "No"), ("true", "Yes")]),
        _ => context.render(field),
    }
}

/// A choice among values with labels. The first one applies if the field is empty.
fn select<Text: AsRef<str>>(field: &Field, options: &[(Text, Text)]) -> Html {
    let id = format!("start-{}", field.pointer.rsplit('/').next().unwrap_or_default());
    let is_listed = field.value.is_empty() || options.iter().any(|(value, _)| value.as_ref() == field.value);
    html! {
        div.field id={ (id) "-box" } {
            label for=(id) { (field.label) }
            select #(id) data-field=(field.pointer) aria-describedby={ (id) "-hint" } {
                @for (position, (value, label)) in options.iter().enumerate() {
                    @let is_chosen = value.as_ref() == field.value || (position == 0 && field.value.is_empty());
                    option value=(value.as_ref()) selected[is_chosen] { (text::short(label.as_ref(), 80)) }
                }
                @if !is_listed { option value=(field.value) selected { (text::short(&field.value, 80)) } }
            }
            p.hint id={ (id) "-hint" } { (text::message(field.hint)) }
        }
    }
}

fn mail_account(context: &Context<'_>, field: &Field) -> Html {
    let Context { visit, draft, stored, .. } = context;
    let names = stored.secrets.iter().flatten().map(|secret| (secret.name.as_str(), secret.name.as_str()));
    let options: Vec<_> = [("", "Choose a secret…")].into_iter().chain(names).collect();
    let mut tasks = draft.tasks.iter().flatten().filter_map(|task| draft.file.pointer(&task.pointer));
    let is_read = tasks.any(|task| task["call"] == "email.read");
    html! {
        @if stored.secrets.is_some() { (select(field, &options)) } @else { (context.render(field)) }
        div #mail-buttons.buttons {
            @if !is_read && !field.value.is_empty() { button.small type="button" data-do="readMail" { "Add a task that reads the message" } }
        }
        @if visit.may(&fleet_operations::secrets::SET) {
            details #new-account {
                summary { "New mail account" }
                div.fields.apart {
                    label.field { "Name of the account" input name="name" autocomplete="off" placeholder="invoices"; }
                    label.field { "Server" input name="server" autocomplete="off" placeholder="imaps://mail.example.com"; }
                    label.field { "User" input name="user" autocomplete="off"; }
                    label.field { "Password" input name="password" type="password" autocomplete="new-password"; }
                    div.buttons { button #store-account type="button" { "Store as a secret" } }
                }
            }
        }
    }
}

/// The address of the start, and the state of its trigger or queue.
fn status(visit: &Visit, draft: &EditedWorkflow, arrivals: &Arrivals) -> Html {
    let Some(name) = draft.start_name() else { return html! {} };
    let trigger = arrivals.trigger.as_ref();
    let address = trigger.and_then(fleet_operations::workflows::start::address).or_else(|| path(draft));
    html! {
        div #start-status {
            @if let Some(address) = address { (parts::copyable(&whole_address(visit, draft, &address))) }
            @if let Some(trigger) = trigger {
                p {
                    (state::badge(if trigger.enabled { "active" } else { "disabled" })) " "
                    (text::count(trigger.fired, "event")) " so far. " a href=(visit.to("/triggers").below(&name)) { "Open the trigger" }
                }
                @if let Some(error) = &trigger.error { p.refusal { (text::message(&text::capital(error))) } }
            } @else if arrivals.has_queue {
                p { a href=(visit.to("/queues").below(&name)) { "Open the queue" } " to add a file with items." }
            } @else if let Some(error) = &arrivals.error {
                p.warning { "Its state is not known: " (text::message(error)) }
            } @else {
                p.quiet { "It begins to work when you deploy." }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use fleet_operations::triggers::Settings;
    use fleet_workflow::dsl::start;

    use super::*;

    #[test]
    fn every_start_and_every_sender_is_offered() {
        assert_eq!(KINDS[2..].iter().map(|kind| kind.word).collect::<Vec<_>>(), start::KINDS);
        assert_eq!(CALLERS.map(|(auth, _)| auth), start::AUTHS);
        assert!(start::AUTHS.ends_with(&Settings::SENDERS));
    }
}
