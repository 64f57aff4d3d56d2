//! The fields for the arguments of a call. Their schemas give the controls, and the catalog gives their labels and order.

use fleet_workflow::connector::HTTP;
use fleet_workflow::dsl::call::connection::{CONNECTED_SERVERS, CONNECTION, LOGIN_ARGUMENTS};
use fleet_workflow::source::{Content, Node};

use super::{Control, Field, rows, shown, start};
use crate::layout::{Layout, members};
use crate::{catalog, tools};

/// The parts of a login that a form shows while the task has no connection.
const USUAL_LOGIN: [&str; 6] = ["server", "url", "user", "password", "privateKey", "hostKey"];
/// The arguments that are a JSON Schema, each with its call.
const SCHEMAS: [(&str, &str); 2] = [("llm.extract", "/with/schema"), ("approval", "/with/form")];

/// A field for each argument, if `task` calls a known tool and has no other arguments, which such fields would hide.
pub(super) fn of_tool(layout: &Layout<'_>, task: &Node) -> Option<Vec<Field>> {
    let call = task.get("call")?.to_value();
    let tool = tools::all().iter().find(|tool| call == tool.call)?;
    let is_known = |key: &str| tool.arguments.iter().any(|argument| argument.name == key);
    let fits = |with: &Node| {
        matches!(with.content, Content::Object(_)) && members(with).iter().all(|member| is_known(&member.key))
    };
    let fields = tool.arguments.iter().map(|argument| of_argument(layout, task, argument));
    task.get("with").is_none_or(fits).then(|| fields.collect())
}

fn of_argument(layout: &Layout<'_>, task: &Node, argument: &'static tools::Argument) -> Field {
    let with = task.get("with");
    let node = with.and_then(|with| with.get(argument.name));
    let control = match (&argument.control, node.map(|node| &node.content)) {
        (control, None) | (control @ Control::Text, Some(Content::Text(_))) => control.clone(),
        (Control::Choice(words), Some(Content::Text(word))) if words.contains(&word.as_str()) => {
            argument.control.clone()
        }
        (Control::Choice(words), Some(Content::Boolean(_))) if words.contains(&"true") => argument.control.clone(),
        (Control::Yaml(keys), _) => Control::Yaml(keys.clone()),
        _ => Control::Yaml(Vec::new()),
    };

    let value = shown(layout, with, argument.name, &control);
    Field {
        is_required: argument.is_required,
        hint: &argument.hint,
        meaning: argument.meaning,
        rows: (argument.rows)(node),
        ..Field::of_task(task, &format!("/with/{}", argument.name), control, value)
    }
}

/// Gives the `fields` of a `call` their labels and order. A connection comes first, unless the catalog gives it a place.
pub(super) fn arrange(layout: &Layout<'_>, task: &str, call: &str, fields: &mut Vec<Field>) {
    let main = catalog::look_of_word(call).main;
    let kind = call.split_once('.').map_or(HTTP, |(server, _)| server);
    let is_connected = layout.node(&format!("{task}/with/{CONNECTION}")).is_some();
    let is_login = |name: &str| CONNECTED_SERVERS.contains(&kind) && LOGIN_ARGUMENTS.contains(&name);
    fields.retain(|field| !(is_connected && is_login(argument_of(field)) && field.value.is_empty()));

    for field in fields.iter_mut() {
        let Some(name) = field.pointer.strip_prefix("/with/") else { continue };
        // The other calls decide by their values: a request that only reads has no body.
        field.is_usual |= call.contains('.') && main.iter().any(|main| main == name);
        field.is_usual |= name == CONNECTION || is_login(name) && USUAL_LOGIN.contains(&name);
        if let Some(label) = catalog::label(call, name) {
            label.clone_into(&mut field.label);
        }
        if name == CONNECTION {
            field.control = Control::Connection(vec![kind.to_owned()]);
        }
        if SCHEMAS.contains(&(call, field.pointer.as_str())) {
            field.rows = start::schema_rows(layout, &format!("{task}{}", field.pointer));
        }
        if call == "approval" && name == "show" {
            field.rows = rows::pairs(layout.node(&format!("{task}/with/show")));
        }
        if call == "approval" && name == "by" {
            field.rows = rows::texts(layout.node(&format!("{task}/with/by")));
        }
        if let Some(help) = super::words::of_argument(call, name) {
            field.hint = help;
        }
    }

    let place = |name: &str| main.iter().position(|main| main == name).map(|index| index + 1);
    fields.sort_by_key(|field| match argument_of(field) {
        name if name == CONNECTION || is_login(name) => (place(CONNECTION).unwrap_or(0), name != CONNECTION),
        name => (place(name).unwrap_or(usize::MAX), false),
    });
}

/// The name of the argument that `field` is, or is part of. It is empty for the other fields of a task.
fn argument_of(field: &Field) -> &str {
    field.pointer.strip_prefix("/with/").and_then(|rest| rest.split('/').next()).unwrap_or_default()
}
