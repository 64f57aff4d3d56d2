//! The palette, and the places for a new task. Pure.

use std::collections::BTreeSet;

use fleet_editor::{OutlinedTask, palette};
use fleet_operations::views::Workflow;
use maud::{Markup, html};
use serde_json::json;

use crate::parts::text;

/// Deployed workflows in the palette.
const WORKFLOWS_MAX: usize = 200;

/// The options for the place. Each value is a [`fleet_editor::Target`].
pub(super) fn places(selected: Option<&OutlinedTask>) -> Markup {
    html! {
        @if let Some(task) = selected {
            @let name = text::short(&task.name, 40);
            option value=(json!({ "after": task.pointer })) { "After " (name) }
            option value=(json!({ "before": task.pointer })) { "Before " (name) }
            @for list in &task.lists {
                option value=(json!({ "inside": format!("{}{list}", task.pointer) })) {
                    "Inside " (name) " (" (list.trim_start_matches('/').replace('/', ".")) ")"
                }
            }
        }
        option value=(json!({ "inside": "/do" })) { "At the end" }
    }
}

pub(super) fn palette(deployed: &[Workflow]) -> Markup {
    let entries = [palette::entries(), palette::tools()].concat();
    let group = |entry: &palette::Entry| match entry.kind {
        "call" if entry.word.contains('.') => "Tools",
        "call" => "Calls",
        "run" => "Programs",
        _ => "Flow and data",
    };
    let names: BTreeSet<_> = deployed.iter().map(|one| format!("{}/{}", one.namespace, one.name)).collect();
    html! {
        @for title in ["Flow and data", "Calls", "Programs", "Tools"] {
            section {
                h3 { (title) }
                @for entry in entries.iter().filter(|entry| group(entry) == title) {
                    button type="button" data-insert=(entry.word) { b { (entry.word) } " " span.quiet { (entry.summary) } }
                }
            }
        }
        @if !names.is_empty() {
            section {
                h3 { "Deployed workflows" }
                @for name in names.iter().take(WORKFLOWS_MAX) { button type="button" data-insert=(name) { (text::name(name)) } }
            }
        }
    }
}
