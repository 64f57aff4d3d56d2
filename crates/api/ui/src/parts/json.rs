//! A JSON value as a tree, with search, copy and download.

use maud::{Html, html};
use serde_json::Value;

use super::text;
use crate::visit::Visit;

/// Values that a tree shows. The download has all.
const VALUES_MAX: usize = 1_000;
/// Characters of one string that a tree shows.
const CHARACTERS_MAX: usize = 2_000;
/// Levels that are open at first.
const OPEN_LEVELS: usize = 2;

/// `value` with `title`. `name` is unique on the page, and names the file.
pub(crate) fn viewer(visit: &Visit, title: &str, name: &str, value: &Value) -> Html {
    let pretty = || serde_json::to_string_pretty(value).unwrap_or_default();
    let file = visit.offer(&format!("{name}.json"), "application/json", pretty);
    let mut room = VALUES_MAX;
    let tree = node(html! {}, value, 0, &mut room);
    html! {
        div.json {
            div.tools {
                h3 { (title) }
                input.scripted type="search" data-find placeholder="Search" aria-label={ "Search in: " (title) };
                button.small.scripted type="button" data-copy-from=(file) aria-label={ "Copy: " (title) } { "Copy" }
                a.button.small href=(file) aria-label={ "Download: " (title) } { "Download" }
            }
            div.tree tabindex="0" role="group" aria-label=(title) { (tree) }
            @if room == 0 { p.quiet.small { "Only the first " (VALUES_MAX) " values are shown. The download has all." } }
        }
    }
}

fn node(key: Html, value: &Value, level: usize, room: &mut usize) -> Html {
    *room = room.saturating_sub(1);
    let (size, members): (String, Box<dyn Iterator<Item = (String, &Value)>>) = match value {
        Value::Object(members) if !members.is_empty() => (
            format!("{{{}}}", members.len()),
            Box::new(members.iter().map(|(key, value)| (text::short(key, 200), value))),
        ),
        Value::Array(items) if !items.is_empty() => {
            (format!("[{}]", items.len()), Box::new(items.iter().enumerate().map(|(at, item)| (at.to_string(), item))))
        }
        Value::String(string) => {
            return html! { div { (key) bdi.string { "\"" (text::short(string, CHARACTERS_MAX)) "\"" } } };
        }
        other => return html! { div { (key) span.literal { (other) } } },
    };
    let mut children = String::new();
    for (key, value) in members {
        if *room == 0 {
            break;
        }
        children += &node(html! { bdi.key { (key) } ": " }, value, level + 1, room).into_string();
    }
    let children = Html::from_already_escaped(children);
    match level {
        0 => children,
        _ => html! { details open[level <= OPEN_LEVELS] { summary { (key) span.quiet { (size) } } (children) } },
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn tree_is_escaped_and_bounded() {
        let mut room = VALUES_MAX;
        let tree = node(html! {}, &json!({ "<k>": vec!["<v>"; 50_000] }), 0, &mut room).into_string();
        assert!(!tree.contains("<k>") && !tree.contains("<v>"));
        assert_eq!((room, tree.matches("&lt;v&gt;").count()), (0, VALUES_MAX - 2));
    }
}
