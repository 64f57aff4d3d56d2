//! The palette, and the places for a new task. Pure.

use std::collections::BTreeSet;

use fleet_editor::OutlinedTask;
use fleet_editor::catalog::{self, Look};
use fleet_operations::workflows::views::Workflow;
use maud::{Html, html};
use serde_json::{Value, json};

use crate::parts::text;

/// Deployed workflows in the palette.
const WORKFLOWS_MAX: usize = 200;

/// The options for the place. Each value is a [`fleet_editor::Target`].
pub(super) fn places(selected: Option<&OutlinedTask>, file: &Value) -> Html {
    html! {
        @if let Some(task) = selected {
            @let name = text::short(&task.name, 40);
            option value=(json!({ "after": task.pointer })) { "After " (name) }
            option value=(json!({ "before": task.pointer })) { "Before " (name) }
            @for list in &task.lists {
                @let pointer = format!("{}{list}", task.pointer);
                option value=(json!({ "inside": pointer })) data-preferred[file.pointer(&pointer).is_some_and(fleet_editor::blocks::is_placeholder)] {
                    "Inside " (name) (part(list))
                }
            }
        }
        option value=(json!({ "inside": "/do" })) { "At the end" }
    }
}

/// The words for a list of a task that has several.
fn part(list: &str) -> &'static str {
    match list {
        "/catch/do" => ", after an error",
        "/fork/branches" => ", as a branch",
        _ => "",
    }
}

/// The options for moving `task` out of its block, or into one of the others among `all`.
pub(super) fn destinations(task: &OutlinedTask, all: &[OutlinedTask]) -> Html {
    let is_inside =
        |inner: &OutlinedTask, outer: &OutlinedTask| inner.pointer.starts_with(&format!("{}/", outer.pointer));
    let own_list = task.pointer.rsplitn(3, '/').last().unwrap_or_default();
    html! {
        @if let Some(block) = all.iter().rfind(|block| is_inside(task, block)) {
            option value=(json!({ "after": block.pointer })) { "Out of " (text::short(&block.name, 40)) }
        }
        @for block in all.iter().filter(|block| block.pointer != task.pointer && !is_inside(block, task)) {
            @for list in block.lists.iter().filter(|list| format!("{}{list}", block.pointer) != own_list) {
                option value=(json!({ "inside": format!("{}{list}", block.pointer) })) { "Into " (text::short(&block.name, 40)) (part(list)) }
            }
        }
    }
}

/// The icon of a task or a group, on its color.
pub(super) fn icon(look: Look) -> Html {
    html! { svg class={ "task-icon hue-" (look.hue) } viewBox="0 0 24 24" aria-hidden="true" { path d=(look.icon) {} } }
}

pub(super) fn palette(deployed: &[Workflow]) -> Html {
    let names: BTreeSet<_> = deployed.iter().map(|one| format!("{}/{}", one.namespace, one.name)).collect();
    html! {
        @for group in catalog::groups() {
            details.task-group {
                summary { (icon(group.look_of(group))) (group.title) }
                @for task in &group.tasks {
                    button type="button" data-insert=(task.word) data-words={ (task.words) " " (group.words) } data-group=(group.title) {
                        (icon(group.look_of(task))) span { (task.title) } " " code { (task.word) }
                    }
                }
            }
        }
        p #no-entry.quiet hidden { "No task matches. Try another word, or use an HTTP request or a script." }
        @if !names.is_empty() {
            section {
                h3 { "Deployed workflows" }
                @for name in names.iter().take(WORKFLOWS_MAX) { button type="button" data-insert=(name) { (text::name(name)) } }
            }
        }
    }
}
