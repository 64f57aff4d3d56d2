//! The settings of a node, and the differences among the nodes of a site.

use fleet_core::Error;
use fleet_operations::diagnostics::views::{Config, ConfigChanges, ConfigDiff, ConfigEntry};
use fleet_operations::diagnostics::{self, Compared, Shown};
use fleet_operations::input::Text;
use maud::{Html, html};
use serde::Serialize;
use serde_json::{Value, json};

use super::answer;
use crate::action::{Action, Look, Show};
use crate::fields::plain;
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, text};
use crate::visit::Visit;

const RELOAD: Action = Action::new(
    "config_reload",
    &Show(diagnostics::RELOAD, |_, reloaded, _| changes(&reloaded.nodes, "applied")),
    ["Reload", "Reload the configuration", "The files were read again"],
);
pub(super) const ACTIONS: &[Action] = &[RELOAD];

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    // Not `read`, which gives up early without a leader. These operations need none.
    let shown = visit.call(diagnostics::SHOW, Shown { node: Text(visit.query("node").to_owned()) });
    let (config, diff) = tokio::try_join!(shown, visit.call(diagnostics::DIFF, Compared { node: Vec::new() }))?;
    let (nodes, name) = (&diff.nodes, &config.pending.node);
    let unequal = diff.differences.iter().filter(|difference| difference.must_be_equal).count();
    let changed = nodes.iter().filter(|node| node.has_changed_files()).count();
    let title = answer(nodes.len(), "node", &[(changed, "with changed files")]);
    let tabs = nodes.iter().filter(|node| node.error.is_none());
    let tabs =
        tabs.map(|node| (node.node.as_str(), visit.to("/configuration").with("node", &node.node), node.node == *name));
    let content = html! {
        (parts::heading(&format!("Configuration of {title}"), html! {}, RELOAD.button(&visit, &[], Look::Main)))
        @if unequal > 0 {
            (notice::warning(
                html! { "Nodes differ in " (text::count(unequal, "setting")) " that must be equal" },
                html! { "The behavior of the site depends on which node leads or is called." },
                html! {},
            ))
        }
        @if changed > 0 || nodes.iter().any(|node| node.error.is_some()) {
            (parts::sheet("Running settings and files", changes(nodes, "needs a reload")))
        }
        @if !diff.differences.is_empty() { (parts::sheet("Differences among nodes", differences(&visit, &diff))) }
        (parts::tabs("Nodes", tabs))
        (parts::sheet(&format!("Settings of {}", text::short(name, 63)), settings(&visit, &config)))
        @if !config.warnings.is_empty() {
            (parts::sheet("Ignored keys and variables", html! {
                ul.list { @for warning in &config.warnings { li { div { (text::message(warning)) } } } }
            }))
        }
    };
    Ok(Page::new("Configuration", content))
}

/// A value for people.
fn shown(value: &Value) -> String {
    Some(plain(value)).filter(|text| !text.is_empty()).unwrap_or_else(|| "–".to_owned())
}

fn settings(visit: &Visit, config: &Config) -> Html {
    let row = |entry: &ConfigEntry| ConfigEntry { value: shown(&entry.value).into(), ..entry.clone() };
    let rows: Vec<_> = config.settings.iter().map(row).collect();
    let change = |row: &ConfigEntry| json!(if row.reloadable { "reload" } else { "restart" });
    let columns = vec![
        Column::new("Key", "key", |row: &ConfigEntry| json!(row.key)),
        Column::new("Value", "value", |row: &ConfigEntry| json!(row.value)),
        Column::new("Origin", "origin", |row: &ConfigEntry| json!(row.origin)).wide(),
        Column::new("Change by", "change", change).narrow().wide(),
    ];
    Table::new(visit, "settings", columns).render(&rows)
}

/// A value of a setting that differs among nodes.
#[derive(Serialize)]
struct Variant<'a> {
    value: String,
    nodes: &'a [String],
    key: &'a str,
    note: &'a str,
}

fn differences(visit: &Visit, diff: &ConfigDiff) -> Html {
    let rows = diff.differences.iter().flat_map(|difference| {
        let (key, note) = (&difference.key, if difference.must_be_equal { "must be equal" } else { "" });
        difference.variants.iter().map(move |one| Variant { value: shown(&one.value), nodes: &one.nodes, key, note })
    });
    let columns = vec![
        Column::new("Key", "key", |row: &Variant<'_>| json!(row.key)),
        Column::new("Value", "value", |row: &Variant<'_>| json!(row.value)),
        Column::new("Nodes", "nodes", |row: &Variant<'_>| json!(row.nodes)),
        Column::new("Note", "note", |row: &Variant<'_>| json!(row.note)).wide(),
    ];
    Table::new(visit, "differences", columns).without_search().render(&rows.collect::<Vec<_>>())
}

/// The changes in the files of `nodes`. `reloadable` is the state of those that need no restart.
fn changes(nodes: &[ConfigChanges], reloadable: &str) -> Html {
    let row = |node: &ConfigChanges, detail: &str, (tone, state): (&str, &str)| {
        html! {
            li {
                div { strong { (text::name(&node.node)) } div { (text::message(detail)) } }
                span class={ "state " (tone) } { (state) }
            }
        }
    };
    let tone = if reloadable == "applied" { "completed" } else { "waiting" };
    html! {
        ul.list {
            @for node in nodes {
                @if let Some(error) = &node.error {
                    (row(node, error, ("faulted", "no response")))
                } @else if !node.has_changed_files() {
                    (row(node, "It runs with the settings in its files.", ("completed", "unchanged")))
                }
                @for problem in &node.problems { (row(node, problem, ("faulted", "invalid file"))) }
                @for change in &node.changes {
                    @let detail = format!("`{}`: {} → {}", change.key, shown(&change.from), shown(&change.to));
                    (row(node, &detail, if change.reloadable { (tone, reloadable) } else { ("waiting", "needs a restart") }))
                }
            }
        }
    }
}
