//! The settings of a node, and the differences among the nodes of a site.

use fleet_core::Error;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::{answer, extended};
use crate::action::{Action, Look, Then};
use crate::fields::{Fields, plain};
use crate::page::Page;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, text};
use crate::visit::Visit;

const RELOAD: Action = Action {
    then: Then::Show(|_, output, _| changes(output.items("nodes"), "applied")),
    ..Action::new(
        "config_reload",
        &fleet_operations::diagnostics::RELOAD,
        ["Reload", "Reload the configuration", "The files were read again"],
    )
};
pub(super) const ACTIONS: &[Action] = &[RELOAD];

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    // Not `read`, which gives up early without a leader. These operations need none.
    let shown = visit.call_json("config show", json!({ "node": visit.query("node") }));
    let (config, diff) = tokio::try_join!(shown, visit.call_json("config diff", json!({})))?;
    let (nodes, name) = (diff.items("nodes"), config.text("node"));
    let is_changed = |node: &&Value| !node.items("changes").is_empty() || !node.items("problems").is_empty();
    let unequal = diff.items("differences").iter().filter(|difference| difference.flag("mustBeEqual")).count();
    let changed = nodes.iter().filter(is_changed).count();
    let title = answer(nodes.len(), "node", &[(changed, "with changed files")]);
    let tabs = nodes.iter().filter(|node| node["error"].is_null()).map(|node| {
        (node.text("node"), visit.to("/configuration").with("node", node.text("node")), node["node"] == name)
    });
    let content = html! {
        (parts::heading(&format!("Configuration of {title}"), html! {}, RELOAD.button(&visit, &[], Look::Main)))
        @if unequal > 0 {
            (notice::warning(
                html! { "Nodes differ in " (text::count(unequal, "setting")) " that must be equal" },
                html! { "The behavior of the site depends on which node leads or is called." },
                html! {},
            ))
        }
        @if changed > 0 || nodes.iter().any(|node| node["error"].is_string()) {
            (parts::sheet("Running settings and files", changes(nodes, "needs a reload")))
        }
        @if !diff.items("differences").is_empty() { (parts::sheet("Differences among nodes", differences(&visit, &diff))) }
        (parts::tabs("Nodes", tabs))
        (parts::sheet(&format!("Settings of {}", text::short(name, 63)), settings(&visit, &config)))
        @if !config.items("warnings").is_empty() {
            (parts::sheet("Ignored keys and variables", html! {
                ul.list { @for warning in config.items("warnings") { li { div { (text::message(&plain(warning))) } } } }
            }))
        }
    };
    Ok(Page::new("Configuration", content))
}

/// A value for people.
fn shown(value: &Value) -> String {
    Some(plain(value)).filter(|text| !text.is_empty()).unwrap_or_else(|| "–".to_owned())
}

fn settings(visit: &Visit, config: &Value) -> Markup {
    let rows = extended(
        config.items("settings"),
        |entry| json!({ "value": shown(&entry["value"]), "change": if entry.flag("reloadable") { "reload" } else { "restart" } }),
    );
    let columns = vec![
        Column::new("Key", "key"),
        Column::new("Value", "value"),
        Column::new("Origin", "origin").wide(),
        Column::new("Change by", "change").narrow().wide(),
    ];
    Table::new(visit, "settings", columns).render(&rows)
}

fn differences(visit: &Visit, diff: &Value) -> Markup {
    let rows = diff.items("differences").iter().flat_map(|difference| {
        let note = if difference.flag("mustBeEqual") { "must be equal" } else { "" };
        extended(
            difference.items("variants"),
            |variant| json!({ "key": difference["key"], "value": shown(&variant["value"]), "note": note }),
        )
    });
    let columns = vec![
        Column::new("Key", "key"),
        Column::new("Value", "value"),
        Column::new("Nodes", "nodes"),
        Column::new("Note", "note").wide(),
    ];
    Table::new(visit, "differences", columns).without_search().render(&rows.collect::<Vec<_>>())
}

/// The changes in the files of `nodes`. `reloadable` is the state of those that need no restart.
fn changes(nodes: &[Value], reloadable: &str) -> Markup {
    let row = |node: &Value, detail: &str, (tone, state): (&str, &str)| {
        html! {
            li {
                div { strong { (text::name(node.text("node"))) } div { (text::message(detail)) } }
                span class={ "state " (tone) } { (state) }
            }
        }
    };
    let tone = if reloadable == "applied" { "completed" } else { "waiting" };
    html! {
        ul.list {
            @for node in nodes {
                @if node["error"].is_string() {
                    (row(node, node.text("error"), ("faulted", "no response")))
                } @else if node.items("changes").is_empty() && node.items("problems").is_empty() {
                    (row(node, "It runs with the settings in its files.", ("completed", "unchanged")))
                }
                @for problem in node.items("problems") { (row(node, &plain(problem), ("faulted", "invalid file"))) }
                @for change in node.items("changes") {
                    @let detail = format!("`{}`: {} → {}", change.text("key"), shown(&change["from"]), shown(&change["to"]));
                    (row(node, &detail, if change.flag("reloadable") { (tone, reloadable) } else { ("waiting", "needs a restart") }))
                }
            }
        }
    }
}
