//! The list of triggers, and the page of one.

mod actions;

use fleet_core::Error;
use maud::{Markup, html};
use serde_json::{Value, json};

pub(super) use self::actions::ACTIONS;
use self::actions::{CHANGE_FILES, CHANGE_WEBHOOK, CREATE_FILES, CREATE_WEBHOOK, DELETE, DISABLE, ENABLE, SECRET};
use super::{answer, count_in, duration, extended, latest_jobs, workflow_link};
use crate::action::Look;
use crate::fields::{Fields, plain};
use crate::page::Page;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, state, text, time};
use crate::visit::Visit;

fn state_of(trigger: &Value) -> &'static str {
    if trigger.flag("enabled") { "active" } else { "disabled" }
}

fn switch(visit: &Visit, trigger: &Value, look: Look) -> Markup {
    let action = if trigger.flag("enabled") { DISABLE } else { ENABLE };
    action.button(visit, &[("trigger", trigger.text("name"))], look)
}

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    let found = visit.read_json("trigger list", json!({})).await?;
    let rows = extended(found.items("triggers"), |trigger| {
        let (kind, source) =
            if trigger["webhook"].is_object() { ("webhook", "/webhook/path") } else { ("files", "/files/directory") };
        json!({ "state": state_of(trigger), "kind": kind, "source": trigger.field(source) })
    });
    let columns = vec![
        Column::new("Trigger", "name"),
        Column::state("State", "state"),
        Column::new("Kind", "kind").narrow().wide(),
        Column::new("Address or folder", "source").wide(),
        Column::new("Last error", "error").wide(),
        Column::number("Events", "fired"),
        Column::time("Last event", "lastAt", &visit).wide(),
        Column::buttons(|trigger| switch(&visit, trigger, Look::Small)),
    ];
    let create =
        |look| html! { (CREATE_WEBHOOK.button(&visit, &[], look)) (CREATE_FILES.button(&visit, &[], Look::Plain)) };
    let next_step = "A trigger starts a job when a program calls a webhook, or when a file arrives in a folder.";
    let table = Table::new(&visit, "triggers", columns)
        .link(|trigger| visit.to("/triggers").below(trigger.text("name")))
        .empty(notice::empty("Nothing starts jobs from outside", next_step, create(Look::Plain)));
    let failing = rows.iter().filter(|trigger| trigger["error"].is_string()).count();
    let title =
        answer(rows.len(), "trigger", &[(failing, "with an error"), (count_in(&rows, &["disabled"]), "disabled")]);
    let content =
        html! { (parts::heading(&title, html! {}, create(Look::Main))) section.sheet { (table.render(&rows)) } };
    Ok(Page::new("Triggers", content).live(&[]))
}

pub(super) async fn one(visit: Visit) -> Result<Page, Error> {
    let name = visit.segment("name");
    let trigger = visit.read_json("trigger get", json!({ "trigger": name })).await?;
    let (fixed, is_webhook) = ([("trigger", name)], trigger["webhook"].is_object());
    let change = if is_webhook { CHANGE_WEBHOOK } else { CHANGE_FILES };
    let buttons = html! {
        (change.button(&visit, &fixed, Look::Main))
        (switch(&visit, &trigger, Look::Plain))
        (DELETE.button(&visit, &fixed, Look::Plain))
    };
    let source = if is_webhook {
        parts::sheet("Webhook", webhook(&visit, name, &trigger["webhook"]).await)
    } else {
        parts::sheet("Files", files(&trigger["files"]))
    };
    let content = html! {
        (parts::heading(&format!("Trigger {name}"), state::badge(state_of(&trigger)), buttons))
        @if let Some(error) = trigger["error"].as_str() {
            (notice::fault(html! { "The last attempt failed" }, text::message(&text::capital(error)), html! {}))
        }
        div.columns {
            div.stack { (source) @if trigger["workflow"].is_string() { (latest_jobs(&visit, "schedule", name).await) } }
            (parts::sheet("Events", events(&visit, &trigger)))
        }
    };
    Ok(Page::new(format!("Trigger {name}"), content).live(&["job"]))
}

fn events(visit: &Visit, trigger: &Value) -> Markup {
    let (name, has_workflow) = (trigger.text("name"), trigger["workflow"].is_string());
    parts::facts([
        ("So far", html! { (text::number(trigger.number("fired"))) }),
        ("Last", time::relative(trigger.time("lastAt"), visit.now_ms())),
        ("Type", text::name(trigger.text("eventType"))),
        ("Cooldown", duration(trigger, "cooldownMs")),
        (
            "Workflow",
            html! { (workflow_link(visit, trigger.text("workflow"))) @if !has_workflow { "none; it only publishes events" } },
        ),
        ("Principal", text::name(trigger.text("principal"))),
        ("Schedule", html! { @if has_workflow { a href=(visit.to("/schedules").below(name)) { (text::name(name)) } } }),
    ])
}

async fn webhook(visit: &Visit, name: &str, webhook: &Value) -> Markup {
    let nodes = visit.glance_json("node list", json!({})).await;
    let node = nodes.items("nodes").iter().find(|node| node["state"] == "alive" && node["httpAddress"].is_string());
    let (member, auth) = (|key: &str| text::name(&plain(&webhook[key])), webhook.text("auth"));
    html! {
        (parts::copyable(webhook.text("path")))
        p.quiet {
            "Every node of the site accepts this path at its HTTP address"
            @if let Some(node) = node { ", such as " code { (text::name(node.text("httpAddress"))) } }
            ". Callers on other machines need HTTPS and an API key."
        }
        (parts::facts([
            ("Methods", member("methods")),
            ("Authentication", member("auth")),
            ("Header", member("header")),
            ("Audience", member("audience")),
            ("Largest body", html! { @if let Some(bytes) = webhook["maxBodyBytes"].as_u64() { (text::count(bytes, "byte")) } }),
            ("Response", html! { @if webhook.flag("wait") { "the job's output" } @else { "the job's id" } }),
            ("Delivery header", member("deliveryHeader")),
        ]))
        div.buttons.below {
            @if auth != "none" { (SECRET.labelled(visit, "New secret", &[("trigger", name), ("auth", auth)], Look::Small)) }
            (SECRET.button(visit, &[("trigger", name)], Look::Small))
        }
    }
}

fn files(files: &Value) -> Markup {
    let listed = |key: &str, all: &str| html! { @if files.items(key).is_empty() { (all) } @else { (text::name(&plain(&files[key]))) } };
    parts::facts([
        (
            "Folder",
            html! { code { (text::name(files.text("directory"))) } @if files.flag("recursive") { " and the folders below" } },
        ),
        ("Names", listed("patterns", "all")),
        ("Robot tags", listed("tags", "any")),
        ("Unchanged for", duration(files, "stableMs")),
        (
            "Shared",
            html! { @if files.flag("shared") { "yes, each file counts once" } @else { "no, each robot has its own folder" } },
        ),
    ])
}
