//! The list of triggers, and the page of one.

mod actions;

use fleet_core::Error;
use fleet_operations::Nothing;
use fleet_operations::jobs::states::JobState;
use fleet_operations::output::time_ms;
use fleet_operations::triggers::views::{Delivery, Files, Form, Mailbox, Polling, Trigger, Webhook};
use fleet_operations::triggers::{self, Settings, Which};
use maud::{Html, html};
use serde_json::json;

pub(super) use self::actions::ACTIONS;
use self::actions::{
    CHANGE_FILES, CHANGE_FORM, CHANGE_MAIL, CHANGE_POLLING, CHANGE_WEBHOOK, CREATE_FILES, CREATE_FORM, CREATE_MAIL,
    CREATE_POLLING, CREATE_WEBHOOK, DELETE, DISABLE, ENABLE, SECRET,
};
use super::schedules::{delete_button, waiting};
use super::{answer, latest_jobs, milliseconds_or_nothing, workflow_link};
use crate::action::Look;
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, state, text, time};
use crate::visit::Visit;

fn state_of(trigger: &Trigger) -> &'static str {
    match (trigger.enabled, &trigger.error) {
        (false, _) => "disabled",
        // The error of a webhook may be that of one wrong caller.
        (true, Some(_)) if trigger.webhook.is_none() => "degraded",
        (true, _) => "active",
    }
}

/// The workflow of `trigger`, and whether it is out of date.
fn workflow(visit: &Visit, trigger: &Trigger) -> Html {
    html! {
        (workflow_link(visit, trigger.workflow.as_deref().unwrap_or_default()))
        @if let Some(newer) = &trigger.newer_version { div { span.state.waiting { "latest is " (text::name(newer)) } } }
    }
}

fn last_job(visit: &Visit, trigger: &Trigger) -> Html {
    let ended = trigger.last_job_id.as_ref().zip(trigger.last_result.as_ref());
    html! { @if let Some((job, result)) = ended { a href=(visit.to("/jobs").below(job)) { (state::badge(result)) } } }
}

fn switch(visit: &Visit, trigger: &Trigger, look: Look) -> Html {
    let action = if trigger.enabled { DISABLE } else { ENABLE };
    action.button(visit, &[("trigger", &trigger.name)], look)
}

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    let rows = visit.read(triggers::LIST, Nothing {}).await?.triggers;
    let source = |row: &Trigger| match (&row.webhook, &row.mailbox) {
        (Some(webhook), _) => json!(webhook.path),
        (_, Some(mailbox)) => json!(mailbox.folder),
        _ if row.form.is_some() => json!(row.form.as_ref().map(|form| &form.path)),
        _ if row.polling.is_some() => json!(row.polling.as_ref().map(|polling| &polling.poll)),
        _ => json!(row.files.as_ref().map(|files| &files.directory)),
    };
    let kind = |row: &Trigger| match (&row.webhook, &row.mailbox) {
        (Some(_), _) => json!("webhook"),
        (_, Some(_)) => json!("mail"),
        _ if row.form.is_some() => json!("form"),
        _ if row.polling.is_some() => json!("polling"),
        _ => json!("files"),
    };
    let columns = vec![
        Column::new("Trigger", "name", |row: &Trigger| json!(row.name)),
        Column::state("State", "state", |row| json!(state_of(row))),
        Column::new("Kind", "kind", kind).narrow().wide(),
        Column::new("Source", "source", source).wide(),
        Column::new("Workflow", "workflow", |row: &Trigger| json!(row.workflow))
            .cell(|row| workflow(&visit, row))
            .wide(),
        Column::new("Last job", "lastResult", |row: &Trigger| json!(row.last_result))
            .cell(|row| last_job(&visit, row))
            .narrow(),
        Column::new("Last error", "error", |row: &Trigger| json!(row.error)).wide(),
        Column::number("Events", "fired", |row: &Trigger| json!(row.fired)).wide(),
        Column::time("Last event", "lastAt", &visit, |row: &Trigger| json!(row.last_at)).wide(),
        Column::buttons(|trigger| switch(&visit, trigger, Look::Small)),
    ];
    let create = |look| {
        html! {
            (CREATE_WEBHOOK.button(&visit, &[], look))
            (CREATE_FORM.button(&visit, &[], Look::Plain))
            (CREATE_FILES.button(&visit, &[], Look::Plain))
            (CREATE_MAIL.button(&visit, &[], Look::Plain))
            (CREATE_POLLING.button(&visit, &[], Look::Plain))
        }
    };
    let next_step =
        "A trigger starts a job when a program calls a webhook, or when a form, file, mail or item arrives.";
    let table = Table::new(&visit, "triggers", columns)
        .link(|trigger| visit.to("/triggers").below(&trigger.name))
        .empty(notice::empty("Nothing starts jobs from outside", next_step, create(Look::Plain)));
    let failing = rows.iter().filter(|trigger| trigger.error.is_some()).count();
    let disabled = rows.iter().filter(|trigger| !trigger.enabled).count();
    let failed = rows.iter().filter(|row| row.last_result.as_ref().is_some_and(JobState::is_failure)).count();
    let title = answer(
        rows.len(),
        "trigger",
        &[
            (failing, "with an error"),
            (rows.iter().filter(|row| row.waiting > 0).count(), "with waiting starts"),
            (failed, "whose last job failed"),
            (disabled, "disabled"),
        ],
    );
    let content =
        html! { (parts::heading(&title, html! {}, create(Look::Main))) section.sheet { (table.render(&rows)) } };
    Ok(Page::new("Triggers", content).live(&[]))
}

pub(super) async fn one(visit: Visit) -> Result<Page, Error> {
    let name = visit.segment("name");
    let trigger = visit.read(triggers::GET, Which { trigger: name.to_owned() }).await?;
    let fixed = [("trigger", name)];
    let change = match (&trigger.webhook, &trigger.mailbox) {
        (Some(_), _) => CHANGE_WEBHOOK,
        (_, Some(_)) => CHANGE_MAIL,
        _ if trigger.form.is_some() => CHANGE_FORM,
        _ if trigger.polling.is_some() => CHANGE_POLLING,
        _ => CHANGE_FILES,
    };
    let buttons = html! {
        (change.button(&visit, &fixed, Look::Main))
        (switch(&visit, &trigger, Look::Plain))
        (delete_button(&visit, DELETE, fixed[0], trigger.waiting))
    };
    let source = html! {
        @if let Some(own) = &trigger.webhook { (parts::sheet("Webhook", webhook(&visit, name, own))) }
        @if let Some(own) = &trigger.form { (parts::sheet("Public form", form(&visit, own))) }
        @if let Some(own) = &trigger.deliveries { (parts::sheet("Latest deliveries", deliveries(&visit, own))) }
        @if let Some(own) = &trigger.files { (parts::sheet("Files", files(own))) }
        @if let Some(own) = &trigger.mailbox { (parts::sheet("Mail", mailbox(own))) }
        @if let Some(own) = &trigger.polling { (parts::sheet("Polling", polling(&visit, own))) }
    };
    let content = html! {
        (parts::heading(&format!("Trigger {name}"), state::badge(state_of(&trigger)), buttons))
        @if let Some(error) = &trigger.error {
            (notice::fault(html! { "The last attempt failed" }, text::message(&text::capital(error)), html! {}))
        }
        (waiting(&visit, name, trigger.waiting, trigger.waiting_reason.as_deref()))
        (notice::warnings(trigger.warning.as_slice()))
        div.columns {
            div.stack { (source) @if trigger.workflow.is_some() { (latest_jobs(&visit, "schedule", name).await) } }
            (parts::sheet("Events", events(&visit, &trigger)))
        }
    };
    Ok(Page::new(format!("Trigger {name}"), content).live(&["job"]))
}

fn events(visit: &Visit, trigger: &Trigger) -> Html {
    let (name, has_workflow) = (&trigger.name, trigger.workflow.is_some());
    parts::facts([
        ("So far", html! { (text::number(trigger.fired)) }),
        ("Last", time::relative(time_ms(&trigger.last_at), visit.now_ms())),
        ("Last job", last_job(visit, trigger)),
        ("Failed of the latest 20", html! { @if trigger.recent_failures > 0 { (trigger.recent_failures) } }),
        ("Type", text::name(trigger.event_type.as_deref().unwrap_or_default())),
        ("Cooldown", milliseconds_or_nothing(trigger.cooldown_ms)),
        ("Workflow", html! { (workflow(visit, trigger)) @if !has_workflow { "none; it only publishes events" } }),
        ("Runs as", visit.person(trigger.principal.as_deref().unwrap_or_default())),
        ("Schedule", html! { @if has_workflow { a href=(visit.to("/schedules").below(name)) { (text::name(name)) } } }),
    ])
}

/// `path` at the address of this page. Another site, and the relay of `fleetctl open`, do not serve triggers there.
fn own_address(visit: &Visit, path: &str) -> Option<String> {
    (!visit.base().may_be_relayed() && !visit.is_elsewhere()).then(|| format!("{}{path}", visit.base()))
}

fn form(visit: &Visit, form: &Form) -> Html {
    let url = form.url.clone().or_else(|| own_address(visit, &form.path));
    html! {
        (parts::copyable(url.as_ref().unwrap_or(&form.path)))
        p.quiet {
            "Anybody who reaches a node over HTTPS can submit it. "
            @if form.url.is_none() { "Set " code { "node.public-url" } " to see the address for other machines here." }
        }
        (parts::facts([
            ("Files", html! { (fleet_protocol::text::size(form.max_body_bytes)) " per submission" }),
            ("Submissions", html! { (text::number(form.per_hour.into())) " per hour at each node" }),
        ]))
        @if let Some(url) = url { div.buttons.below { a.button href=(url) target="_blank" { "Open the form" } } }
    }
}

/// The address of `webhook` and a command that calls it.
fn how_to_call(visit: &Visit, webhook: &Webhook) -> Html {
    let url = webhook.url.clone().or_else(|| own_address(visit, &webhook.path));
    html! {
        (parts::copyable(url.as_ref().unwrap_or(&webhook.path)))
        p.quiet {
            @if webhook.public { "Callers need no API key. " } @else { "Callers on other machines need an API key. " }
            @if webhook.url.is_none() {
                "Every node of the site accepts this path, from other machines over HTTPS. Set "
                code { "node.public-url" } " to see the address for them here."
            }
        }
        details {
            summary { "Call it with curl" }
            @if webhook.auth.as_deref() != Some("none") {
                p.quiet { "The command reads the secret from the variable " code { "SECRET" } "." }
            }
            (parts::copyable(&webhook.curl(&url.unwrap_or_else(|| format!("https://NODE{}", webhook.path)))))
        }
    }
}

fn webhook(visit: &Visit, name: &str, webhook: &Webhook) -> Html {
    let member = |value: &Option<String>| text::name(value.as_deref().unwrap_or_default());
    let auth = webhook.sender.as_deref().or(webhook.auth.as_deref()).unwrap_or_default();
    let input = if webhook.input == Settings::BODY { "the body of the request" } else { "a list with the event" };
    let response = match webhook.wait {
        true if webhook.custom_response => "as the job's output describes it",
        true => "the job's output",
        false if matches!(auth, "slack" | "twilio") => "as the sender expects it",
        false => "the job's id",
    };
    html! {
        (how_to_call(visit, webhook))
        (parts::facts([
            ("Sender", member(&webhook.sender)),
            ("Methods", text::name(&webhook.methods.join(", "))),
            ("Authentication", member(&webhook.auth)),
            ("Header", member(&webhook.header)),
            ("Audience", member(&webhook.audience)),
            ("Largest body", html! { @if let Some(bytes) = webhook.max_body_bytes { (text::count(bytes, "byte")) } }),
            ("Input of the job", html! { (input) }),
            ("Response", html! { (response) }),
            ("Delivery header", html! { @if webhook.sender.is_none() { (member(&webhook.delivery_header)) } }),
            ("Further headers", text::name(&webhook.keep_headers.join(", "))),
        ]))
        div.buttons.below {
            @if auth != "none" { (SECRET.labelled(visit, "New secret", &[("trigger", name), ("auth", auth)], Look::Small)) }
            (SECRET.button(visit, &[("trigger", name)], Look::Small))
        }
    }
}

fn deliveries(visit: &Visit, rows: &[Delivery]) -> Html {
    let outcome = |row: &Delivery| json!(row.reason.as_ref().or(row.job_id.as_ref()));
    let columns = vec![
        Column::time("When", "at", visit, |row: &Delivery| json!(row.at)),
        Column::state("Result", "result", |row: &Delivery| json!(row.result)),
        Column::new("Event", "event", |row: &Delivery| json!(row.event)).wide(),
        Column::new("Job or reason", "outcome", outcome).cell(|row| {
            html! {
                @if let Some(job) = &row.job_id { a href=(visit.to("/jobs").below(job)) { (text::short_id(job)) } }
                @if let Some((status, reason)) = row.status.zip(row.reason.as_ref()) { (status) ": " (text::message(reason)) }
            }
        }),
    ];
    let none = html! { p.quiet { "No request has arrived." } };
    Table::new(visit, "deliveries", columns).brief().empty(none).render(rows)
}

fn files(files: &Files) -> Html {
    let listed = |items: &[String], all: &str| html! { @if items.is_empty() { (all) } @else { (text::name(&items.join(", "))) } };
    parts::facts([
        (
            "Folder",
            html! { code { (text::name(files.directory.as_deref().unwrap_or_default())) } @if files.recursive { " and the folders below" } },
        ),
        ("Names", listed(&files.patterns, "all")),
        ("Robot tags", listed(&files.tags, "any")),
        ("Unchanged for", milliseconds_or_nothing(files.stable_ms)),
        (
            "Shared",
            html! { @if files.shared { "yes, each file counts once" } @else { "no, each robot has its own folder" } },
        ),
    ])
}

fn mailbox(mailbox: &Mailbox) -> Html {
    parts::facts([
        ("Secret", text::name(&mailbox.mail)),
        ("Folder", text::name(&mailbox.folder)),
        (
            "Robot tags",
            html! { @if mailbox.tags.is_empty() { "any" } @else { (text::name(&mailbox.tags.join(", "))) } },
        ),
        ("Checked every", milliseconds_or_nothing(mailbox.check_every_ms)),
        ("Looked back", milliseconds_or_nothing(mailbox.look_back_ms)),
    ])
}

fn polling(visit: &Visit, polling: &Polling) -> Html {
    let job_link = |job: &String| html! { a href=(visit.to("/jobs").below(job)) { (text::short_id(job)) } };
    parts::facts([
        ("Source", workflow_link(visit, &polling.poll)),
        ("Last source job", polling.last_job_id.as_ref().map(job_link).unwrap_or_default()),
        ("Item key", text::name(&polling.item_key)),
        ("Checked every", milliseconds_or_nothing(polling.check_every_ms)),
        ("First list", html! { @if polling.include_existing { "starts jobs" } @else { "starts no jobs" } }),
        ("Remembered items", html! { (text::number(polling.remembered_items)) }),
        ("Remembers for", milliseconds_or_nothing(polling.remember_ms)),
    ])
}
