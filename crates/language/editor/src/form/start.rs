//! The form of the workflow itself: its name, its inputs and its schedule.

use serde_json::{Value, json};

use super::rows::{self, Rows};
use super::{Control, Field, shown};
use crate::layout::{Layout, escape, members};
use crate::{Edit, Edited, Error, apply, fragment};

/// The types of inputs, with their words.
pub const TYPES: [(&str, &str); 6] = [
    ("string", "text"),
    ("number", "number"),
    ("integer", "whole number"),
    ("boolean", "yes or no"),
    ("array", "list"),
    ("object", "object"),
];
/// The pointer of the time zone.
pub const ZONE: &str = "/document/metadata/fleet/schedule/zone";
/// The pointer of the cron expression.
pub const CRON: &str = "/schedule/cron";
pub(super) const SCHEMA: &str = "/input/schema/document";

pub(super) fn fields(layout: &Layout<'_>) -> Vec<Field> {
    let field = |pointer: &str, label: &str, hint, control| {
        let (parent, key) = pointer.rsplit_once('/').unwrap_or_default();
        let value = shown(layout, layout.node(parent), key, &control);
        Field { hint, ..Field::new(pointer, label.to_owned(), control, value) }
    };
    let yaml = || Control::Yaml(Vec::new());
    let required = |pointer, label, hint| Field { is_required: true, ..field(pointer, label, hint, Control::Text) };
    let mut fields = vec![
        required("/document/name", "Name", "Letters, digits and hyphens."),
        required("/document/namespace", "Namespace", "A group of workflows, such as a team."),
        field("/document/title", "Title", "", Control::Text),
        required("/document/version", "Version", "A deployed version never changes."),
        Field {
            rows: inputs(layout),
            ..field(
                SCHEMA,
                "Inputs",
                "The values that a job starts with. The first task reads them as `.NAME`.",
                yaml(),
            )
        },
    ];
    let schedule = layout.node("/schedule");
    fields.push(match schedule.is_none_or(|schedule| members(schedule).iter().all(|member| member.key == "cron")) {
        true => field(
            CRON,
            "Schedule",
            "Deploying creates the schedule. Without one, jobs start by hand, from a queue or by a trigger.",
            Control::Cron,
        ),
        false => field("/schedule", "Schedule", "`every`, `after`, `cron` or `on`.", yaml()),
    });
    if schedule.is_some() {
        fields.push(field(ZONE, "Time zone", "", Control::Zone));
        fields.push(field("/document/metadata/fleet/schedule/input", "Input of scheduled jobs", "", yaml()));
    }
    fields
}

fn inputs(layout: &Layout<'_>) -> Rows {
    let Some(schema) = layout.node(SCHEMA).map(|schema| schema.to_value()) else {
        return if layout.node("/input/schema").is_none() { Rows::Inputs(Vec::new()) } else { Rows::None };
    };
    let row = |(name, member): (&String, &Value)| {
        let kind = member["type"].as_str().filter(|kind| TYPES.iter().any(|(known, _)| known == kind))?;
        let is_required = schema["required"].as_array().is_some_and(|names| names.contains(&json!(name)));
        Some([name.as_str(), kind, if is_required { "required" } else { "optional" }].map(str::to_owned))
    };
    schema["properties"]
        .as_object()
        .and_then(|members| members.iter().map(row).collect())
        .map_or(Rows::None, Rows::Inputs)
}

/// Sets the input that had the name `old`, or removes it if the name is empty.
pub(super) fn set_input(text: &str, old: Option<&str>, [name, kind, need]: [&str; 3]) -> Result<Edited, Error> {
    let set =
        |text: &str, field: String, yaml: String| apply(text, &Edit::Set { field, yaml }).map(|edited| edited.text);
    let schema = Layout::new(text)?.node(SCHEMA).map(|schema| schema.to_value()).unwrap_or_default();
    let mut text =
        if schema.is_null() { set(text, format!("{SCHEMA}/type"), "object".to_owned())? } else { text.to_owned() };
    let members = format!("{SCHEMA}/properties");
    text = match old.filter(|_| name.is_empty()) {
        Some(old) => apply(&text, &Edit::Remove(format!("{members}/{}", escape(old))))?.text,
        None => set(
            &rows::name_member(&text, &members, old, name)?,
            format!("{members}/{}/type", escape(name)),
            fragment::string(kind),
        )?,
    };
    let before = schema["required"].as_array().cloned().unwrap_or_default();
    let mut required: Vec<Value> = before.iter().filter(|other| other.as_str() != old).cloned().collect();
    required.extend((need == "required" && !name.is_empty()).then(|| json!(name)));
    if required != before {
        text = set(&text, format!("{SCHEMA}/required"), json!(required).to_string())?;
    }
    Ok(Edited { text, task: None })
}

/// Removes a field of the workflow, and the objects that only it fills. A schedule takes its settings along.
pub(super) fn remove(text: &str, mut pointer: &str) -> Result<Edited, Error> {
    let layout = Layout::new(text)?;
    let is_alone =
        |parent: &&str| !parent.is_empty() && layout.node(parent).is_some_and(|parent| members(parent).len() == 1);
    while let Some(parent) = pointer.rsplit_once('/').map(|(parent, _)| parent).filter(is_alone) {
        pointer = parent;
    }
    let (edited, settings) = (apply(text, &Edit::Remove(pointer.to_owned()))?, "/document/metadata/fleet/schedule");
    if pointer == "/schedule" && layout.node(settings).is_some() { remove(&edited.text, settings) } else { Ok(edited) }
}
