//! Reports the settings and data connections that the conversion has not used. Those that decide a result refuse the file.
//!
//! The editor saves every setting of a node, so most unused ones have their default. `defaults.json` has those values,
//! by node types, and they need no warning. A gap in that file causes a needless warning, never a missing one.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use fleet_workflow::source::{Content, Node};
use serde_json::{Map, Value};

use super::graph::{Graph, Vertex};
use super::report::{Place, Report};
use super::types::Role;

/// A key lists types without `Node`, or is `*` for all. An array has several values that are all harmless.
static DEFAULTS: LazyLock<BTreeMap<String, Map<String, Value>>> =
    LazyLock::new(|| serde_json::from_str(include_str!("defaults.json")).unwrap_or_default());

/// Types without `Node`, and their settings that change a result or an effect in CasareRPA. Fleet cannot apply them.
const DECISIVE: &[(&str, &str)] = &[
    ("ClickElement", "trial position_x position_y"),
    ("DatabaseConnect", "auto_commit ssl"),
    ("DownloadFile", "overwrite"),
    ("DriveListFiles", "include_trashed"),
    ("ExecuteBatch", "stop_on_error"),
    ("GetAllImages", "min_height min_width"),
    ("GetWindowList", "include_invisible"),
    ("ReadCSV", "quotechar"),
    ("SheetsGetRange", "major_dimension"),
    ("Subflow", "wait_for_result"),
    ("TableScraper", "output_format skip_rows"),
];

/// Names the unused parameters of each node. Call it last, because a node may use the parameters of another.
pub(super) fn report_parameters(graph: &Graph, report: &mut Report) {
    for vertex in graph.vertices.iter().filter(|vertex| !vertex.is_disabled && vertex.role != Role::Comment) {
        let settings = vertex.parameters.unused_settings().filter(|(name, value)| !is_harmless(vertex, name, value));
        let (decisive, others): (Vec<&str>, Vec<&str>) =
            settings.map(|(name, _)| name).partition(|name| is_decisive(vertex, name));
        for name in decisive {
            let message =
                format!("node `{}`: Fleet supports only the default of `{name}`; remove the setting", vertex.id);
            report.error(&vertex.place, "INVALID_CONFIG", message);
        }
        report_names(others.into_iter(), &format!("node `{}`", vertex.id), &vertex.place, report);
        // A reroute node passes on its first connection, whatever its port is called.
        for input in vertex.parameters.unused_inputs().skip(usize::from(vertex.role == Role::Reroute)) {
            let source = format!("{}.{}", graph.vertices[input.source].id, input.source_port);
            let message = format!("node `{}` ignores the connection from `{source}` to `{}`", vertex.id, input.port);
            report.warn(&vertex.place, "UNKNOWN_PORT", message);
        }
    }
}

/// Names the members of an object that have a value, except the `known` ones, which are separated by spaces.
pub(super) fn report_members(object: &Node, known: &str, owner: &str, place: &Place, report: &mut Report) {
    let Content::Object(members) = &object.content else { return };
    let others = members.iter().filter(|member| known.split_whitespace().all(|name| name != member.key));
    let others = others.filter(|member| !is_empty(&member.value.to_value()));
    report_names(others.map(|member| member.key.as_str()), owner, place, report);
}

/// The message has no values, because they may be passwords.
pub(super) fn report_names<'a>(names: impl Iterator<Item = &'a str>, owner: &str, place: &Place, report: &mut Report) {
    let names: Vec<String> = names.map(|name| format!("`{name}`")).collect();
    if !names.is_empty() {
        report.warn(place, "IGNORED_SETTING", format!("{owner}: Fleet ignores {}", names.join(", ")));
    }
}

fn is_decisive(vertex: &Vertex, name: &str) -> bool {
    let stem = vertex.type_name.trim_end_matches("Node");
    DECISIVE.iter().any(|(own, names)| *own == stem && names.split(' ').any(|decisive| decisive == name))
}

fn is_harmless(vertex: &Vertex, name: &str, value: &Value) -> bool {
    let stem = vertex.type_name.trim_end_matches("Node");
    let tables = DEFAULTS.iter().filter(|(types, _)| types.split(' ').any(|own| own == "*" || own == stem));
    let mut defaults = tables.filter_map(|(_, table)| table.get(name)).flat_map(|default| match default {
        Value::Array(several) => several.as_slice(),
        one => std::slice::from_ref(one),
    });
    is_editor_state(name) || is_empty(value) || defaults.any(|default| is_same(value, default))
}

/// The editor stores its own state among the settings. Only two of those names affect a run.
fn is_editor_state(name: &str) -> bool {
    ["status", "node_id"].contains(&name) || (name.starts_with('_') && !["_disabled", "_cache_enabled"].contains(&name))
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => ["", "[]", "{}"].contains(&text.as_str()),
        Value::Array(items) => items.is_empty(),
        Value::Object(members) => members.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

/// The editor saves numbers and some booleans as text.
fn is_same(value: &Value, default: &Value) -> bool {
    let [one, other] = [value, default].map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    one.eq_ignore_ascii_case(&other) || one.parse::<f64>().is_ok_and(|number| other.parse() == Ok(number))
}
