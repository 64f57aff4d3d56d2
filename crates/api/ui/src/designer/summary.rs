//! What the canvas says about each task: its icon, its plain title, and its main values in one line. Pure.
//!
//! Only listed arguments are shown, and an address loses its login, its query and the long segments of its path, which are the
//! usual places of a credential.

use fleet_diagram::Face;
use fleet_editor::catalog;
use fleet_workflow::Severity;
use serde_json::Value;

use super::draft::EditedWorkflow;
use crate::parts::text;

/// The arguments that tell calls apart, the most telling first.
#[rustfmt::skip]
const ARGUMENTS: [&str; 25] = [
    "title", "to", "channel", "chat", "subject", "path", "sheet", "table", "spreadsheet", "sql", "prompt", "text", "key", "from",
    "folder", "url", "operationId", "method", "selector", "label", "name", "window", "xpath", "bucket", "connection",
];
/// The places of the main value in the other tasks.
#[rustfmt::skip]
const VALUES: [&str; 10] = [
    "/wait", "/emit/event/with/type", "/listen/to/one/with/type", "/raise/error/title", "/raise/error", "/run/workflow/name",
    "/run/container/image", "/run/script/language", "/while", "/call",
];

/// A segment of a path with this length may be a secret, as in the addresses of Slack and Telegram.
const SECRET_BYTES_MIN: usize = 20;

/// The card of the task at `pointer`.
pub(super) fn face(draft: &EditedWorkflow, pointer: &str) -> Face {
    let task = draft.file.pointer(pointer).unwrap_or(&Value::Null);
    let look = catalog::look(task);
    let summary = match task["if"].as_str() {
        Some(condition) => {
            let words = fleet_editor::form::rows::in_words(condition);
            format!("If {}: {}", expression(words.as_deref().unwrap_or(condition)), of_task(task))
        }
        None => of_task(task),
    };
    let face = Face { icon: look.icon, hue: look.hue, title: look.title.to_owned(), summary, has_error: false };
    with_error(face, draft, pointer)
}

/// Shows the first error of the task at `pointer` in place of its summary. The errors outside all tasks have an empty pointer.
pub(super) fn with_error(face: Face, draft: &EditedWorkflow, pointer: &str) -> Face {
    let is_inside = |inner: &str, outer: &str| {
        inner.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let is_own = |place: &str| {
        let innermost = draft.tasks.iter().flatten().rfind(|task| is_inside(place, &task.pointer));
        innermost.map_or("", |task| &task.pointer) == pointer
    };
    let mut errors = draft.problems.iter().filter(|problem| problem.severity == Severity::Error);
    match errors.find(|error| error.pointer != "/do" && is_inside(&error.pointer, pointer) && is_own(&error.pointer)) {
        Some(error) => Face { summary: format!("Error: {}", error.message.replace('`', "")), has_error: true, ..face },
        None => face,
    }
}

pub(super) fn of_task(task: &Value) -> String {
    let with = &task["with"];
    let count = |list: &Value| text::count(list.as_array().map_or(0, Vec::len), "task");
    if task["call"] == "http" {
        let endpoint = with["endpoint"].get("uri").unwrap_or(&with["endpoint"]);
        return format!("{} {}", value(&with["method"]).to_uppercase(), value(endpoint));
    }
    if let Some(list) = task["for"]["in"].as_str() {
        let collects = task["metadata"]["fleet"]["collect"] == true;
        return format!("Items of {}{}", expression(list), if collects { ", collecting the results" } else { "" });
    }
    if let Some(names) = ["/set", "/switch", "/fork/branches"].into_iter().find_map(|place| task.pointer(place)) {
        return value(names);
    }
    if let Some(command) = task["run"]["shell"]["command"].as_str() {
        return command.split_whitespace().find(|word| !word.contains('=')).unwrap_or_default().to_owned();
    }
    if let Some(tasks) = task.get("try").or_else(|| task.get("do")) {
        return count(tasks) + if task["catch"].get("retry").is_some() { ", with retries" } else { "" };
    }
    if let Some(units) = task["wait"].as_object() {
        return units.iter().map(|(unit, count)| format!("{count} {unit}")).collect::<Vec<_>>().join(" ");
    }

    let arguments: Vec<String> =
        ARGUMENTS.into_iter().map(|key| value(&with[key])).filter(|text| !text.is_empty()).take(2).collect();
    match arguments.is_empty() {
        true => VALUES.into_iter().find_map(|place| task.pointer(place)).map(value).unwrap_or_default(),
        false => arguments.join(" · "),
    }
}

fn value(shown: &Value) -> String {
    match shown {
        Value::Null => String::new(),
        Value::String(text) => shortened(&template(text)),
        Value::Array(items) => items.iter().map(value).collect::<Vec<_>>().join(", "),
        Value::Object(members) => members.keys().map(String::as_str).collect::<Vec<_>>().join(", "),
        other => other.to_string(),
    }
}

/// The telling part of an address or of an absolute path. Other texts stay.
fn shortened(text: &str) -> String {
    match text.split_once("://").filter(|(scheme, _)| !scheme.contains(' ')) {
        Some((_, rest)) => {
            let rest = rest.split('?').next().unwrap_or_default();
            let authority = rest.split('/').next().unwrap_or_default();
            let mut shown = vec![authority.rsplit('@').next().unwrap_or_default()];
            for segment in rest.split('/').skip(1) {
                let may_be_secret = segment.split('‹').next().unwrap_or_default().len() >= SECRET_BYTES_MIN;
                shown.push(if may_be_secret { "…" } else { segment });
            }
            shown.join("/")
        }
        None if text.starts_with('/') && text.len() > 24 => {
            format!("…/{}", text.rsplit('/').next().unwrap_or_default())
        }
        None => text.to_owned(),
    }
}

/// A text in one line, with `‹name›` for each `${ .name }`.
fn template(text: &str) -> String {
    let mut pieces = text.split("${");
    let mut line = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (inner, after) = piece.rsplit_once('}').unwrap_or((piece, ""));
        line += &format!("‹{}›{after}", expression(inner));
    }
    line.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn expression(text: &str) -> &str {
    let bare = text.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')).unwrap_or(text).trim();
    let bare = bare.split(" | nulls |= ").next().unwrap_or(bare);
    let bare = bare.split(" | if IN(null, ").next().unwrap_or(bare);
    let quoted = ["$item", "$workflow.input", "$context", "."]
        .into_iter()
        .find_map(|root| bare.strip_prefix(root)?.strip_prefix("[\"")?.strip_suffix("\"]"));
    if let Some(name) = quoted.filter(|name| !name.contains('"')) {
        return name;
    }

    let path = ["$item.", "$workflow.input.", "$context.", "."].into_iter().find_map(|root| bare.strip_prefix(root));
    Some(path.unwrap_or(bare)).filter(|path| !path.is_empty()).unwrap_or("the input")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_has_the_main_values_and_no_login() {
        for (task, summary) in [
            ("{call: http, with: {method: get, endpoint: 'https://a:b@erp/${ $item.id }?key=c'}}", "GET erp/‹id›"),
            ("{call: email.send, with: {password: x, subject: Stock, to: [a@b, c@d]}}", "a@b, c@d · Stock"),
            ("{for: {in: '${ .rows }'}, do: []}", "Items of rows"),
            ("{switch: [{small: {}}, {large: {}}]}", "small, large"),
            ("{call: http, with: {method: get, endpoint: 'https://chat/abcdefghij0123456789/a'}}", "GET chat/…/a"),
            (
                "{call: http, with: {method: get, endpoint: 'https://erp/${ .id | nulls |= error | @uri }'}}",
                "GET erp/‹id›",
            ),
            (r#"{call: email.send, with: {subject: 'For ${ .["Full name"] }'}}"#, "For ‹Full name›"),
            ("3", ""),
        ] {
            assert_eq!(of_task(&fleet_editor::parse_value(task).unwrap()), summary);
        }
    }
}
