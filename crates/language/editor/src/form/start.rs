//! The form of the workflow itself: its name, the way in which its jobs start, and their inputs.

pub mod kind;

use fleet_workflow::dsl::start::START;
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
/// The same for the inputs of a workflow, which a form can ask for.
pub const INPUT_TYPES: [(&str, &str); 12] = [
    TYPES[0],
    ("textarea", "long text"),
    ("choice", "choice list"),
    TYPES[1],
    TYPES[2],
    TYPES[3],
    ("date", "date"),
    ("email", "email address"),
    ("file", "file"),
    ("pdf", "PDF file"),
    TYPES[4],
    TYPES[5],
];
const PDF: &str = "application/pdf";
/// The pointer of the time zone.
pub const ZONE: &str = "/document/metadata/fleet/schedule/zone";
/// The pointer of the cron expression.
pub const CRON: &str = "/schedule/cron";
/// The pointer of the schema of the input.
pub const SCHEMA: &str = "/input/schema/document";

fn field(layout: &Layout<'_>, pointer: &str, label: &str, hint: &'static str, control: Control) -> Field {
    let (parent, key) = pointer.rsplit_once('/').unwrap_or_default();
    let value = shown(layout, layout.node(parent), key, &control);
    Field { hint, ..Field::new(pointer, label.to_owned(), control, value) }
}

/// The name comes first.
pub(super) fn fields(layout: &Layout<'_>) -> Vec<Field> {
    let text = |pointer: &str, label: &str, hint| field(layout, pointer, label, hint, Control::Text);
    let required = |pointer, label, hint| Field { is_required: true, ..text(pointer, label, hint) };
    let kind = kind::of(&layout.root.to_value());
    let mut fields = vec![required("/document/name", "Name", "Letters, digits and hyphens.")];

    for (_, key, label, hint) in kind::SETTINGS.into_iter().filter(|setting| setting.0 == kind) {
        let control =
            if kind::SWITCHES.contains(&key) { Control::Choice(vec!["false", "true"]) } else { Control::Text };
        fields.push(field(layout, &format!("{START}/{kind}/{key}"), label, hint, control));
    }
    if kind == kind::MANUAL || layout.node("/schedule").is_some() {
        fields.extend(schedule_fields(layout));
    }

    let (label, hint) = match kind {
        "form" => ("Fields of the form", "The first task finds them under “Data”."),
        "webhook" => ("Inputs", "The members of the request's body. Or paste an example below."),
        "queue" => ("Inputs", "The columns of an item."),
        _ => ("Inputs", "The values that a job starts with. The first task reads them as `.NAME`."),
    };
    if !matches!(kind, "mail" | "folder" | "poll") || layout.node(SCHEMA).is_some() {
        let is_external = layout.node("/input/schema").is_some() && layout.node(SCHEMA).is_none();
        let rows = if is_external { Rows::None } else { schema_rows(layout, SCHEMA) };
        fields.push(Field { rows, ..field(layout, SCHEMA, label, hint, Control::Yaml(Vec::new())) });
        fields.extend(choice_fields(layout));
    }

    fields.push(required("/document/namespace", "Namespace", "A group of workflows, such as a team."));
    fields.push(text("/document/title", "Title", if kind == "form" { "The heading of the form." } else { "" }));
    fields.extend((kind == "form").then(|| text("/document/summary", "Introduction", "The text above the fields.")));
    fields.push(required("/document/version", "Version", "A deployed version never changes."));
    if layout.node(START).is_some() {
        let label = if kind == "queue" { "Name of the queue" } else { "Name of the trigger" };
        fields.push(text(&format!("{START}/name"), label, "The default is `NAMESPACE.NAME`."));
    }
    fields
}

/// The list of choices for each input that has one.
fn choice_fields(layout: &Layout<'_>) -> Vec<Field> {
    let inputs = layout.node(&format!("{SCHEMA}/properties")).map(members).unwrap_or_default();
    let lists = inputs.iter().filter(|input| type_of(&input.value.to_value()) == Some("choice"));
    let choices = |name: &str| {
        let pointer = format!("{SCHEMA}/properties/{}/enum", escape(name));
        let rows = rows::texts(layout.node(&pointer));
        Field { rows, ..field(layout, &pointer, &format!("Choices of {name}"), "", Control::Yaml(Vec::new())) }
    };
    lists.map(|input| choices(&input.key)).collect()
}

fn schedule_fields(layout: &Layout<'_>) -> Vec<Field> {
    let yaml = |pointer, label, hint| field(layout, pointer, label, hint, Control::Yaml(Vec::new()));
    let schedule = layout.node("/schedule");
    let times = match schedule.is_none_or(|schedule| members(schedule).iter().all(|member| member.key == "cron")) {
        true => field(layout, CRON, "Schedule", "", Control::Cron),
        false => yaml("/schedule", "Schedule", "`every`, `after`, `cron` or `on`."),
    };

    let mut fields = vec![times];
    if schedule.is_some() {
        fields.push(field(layout, ZONE, "Time zone", "", Control::Zone));
        fields.push(yaml("/document/metadata/fleet/schedule/input", "Input of scheduled jobs", ""));
    }
    fields
}

/// The one of [`INPUT_TYPES`] that a member of a schema has.
fn type_of(member: &Value) -> Option<&str> {
    match (member["type"].as_str()?, member["format"].as_str()) {
        ("string", Some("file")) if member["contentMediaType"] == PDF => Some("pdf"),
        ("string", _) if member["enum"].is_array() => Some("choice"),
        ("string", Some(format @ ("date" | "email" | "file" | "textarea"))) => Some(format),
        (kind, _) => TYPES.iter().any(|(known, _)| *known == kind).then_some(kind),
    }
}

/// The members of the schema at `pointer` as rows.
pub(super) fn schema_rows(layout: &Layout<'_>, pointer: &str) -> Rows {
    let Some(schema) = layout.node(pointer).map(|schema| schema.to_value()) else { return Rows::Inputs(Vec::new()) };
    let row = |(name, member): (&String, &Value)| {
        let is_required = schema["required"].as_array().is_some_and(|names| names.contains(&json!(name)));
        Some([name.as_str(), type_of(member)?, if is_required { "required" } else { "optional" }].map(str::to_owned))
    };
    schema["properties"]
        .as_object()
        .and_then(|members| members.iter().map(row).collect())
        .map_or(Rows::None, Rows::Inputs)
}

fn set(text: &str, field: String, yaml: String) -> Result<String, Error> {
    Ok(apply(text, &Edit::Set { field, yaml })?.text)
}

/// Gives the member of a schema at `pointer` one of [`INPUT_TYPES`].
fn set_type(mut text: String, pointer: &str, kind: &str) -> Result<String, Error> {
    let before = Layout::new(&text)?.node(pointer).map(|member| member.to_value()).unwrap_or_default();
    if type_of(&before) == Some(kind) {
        return Ok(text);
    }

    let values = match kind {
        "pdf" => ["string", "file", PDF],
        "date" | "email" | "file" | "textarea" => ["string", kind, ""],
        "choice" => ["string", "", ""],
        _ => [kind, "", ""],
    };
    for (key, value) in ["type", "format", "contentMediaType"].into_iter().zip(values) {
        if !value.is_empty() {
            text = set(&text, format!("{pointer}/{key}"), fragment::string(value))?;
        } else if before.get(key).is_some() {
            text = apply(&text, &Edit::Remove(format!("{pointer}/{key}")))?.text;
        }
    }

    let choices = format!("{pointer}/enum");
    match (kind, type_of(&before)) {
        ("choice", _) => set(&text, choices, "[First choice]".to_owned()),
        (_, Some("choice")) => Ok(apply(&text, &Edit::Remove(choices))?.text),
        _ => Ok(text),
    }
}

/// Sets the member of the schema at `pointer` that had the name `old`, or removes it if the name is empty.
pub(super) fn set_schema_row(
    text: &str,
    pointer: &str,
    old: Option<&str>,
    [name, kind, need]: [&str; 3],
) -> Result<Edited, Error> {
    let schema = Layout::new(text)?.node(pointer).map(|schema| schema.to_value()).unwrap_or_default();
    let mut text =
        if schema.is_null() { set(text, format!("{pointer}/type"), "object".to_owned())? } else { text.to_owned() };
    let members = format!("{pointer}/properties");
    text = match old.filter(|_| name.is_empty()) {
        Some(old) => apply(&text, &Edit::Remove(format!("{members}/{}", escape(old))))?.text,
        None => set_type(rows::name_member(&text, &members, old, name)?, &format!("{members}/{}", escape(name)), kind)?,
    };

    let before = schema["required"].as_array().cloned().unwrap_or_default();
    let mut required: Vec<Value> = before.iter().filter(|other| other.as_str() != old).cloned().collect();
    required.extend((need == "required" && !name.is_empty()).then(|| json!(name)));
    if required != before {
        text = set(&text, format!("{pointer}/required"), json!(required).to_string())?;
    }
    Ok(Edited { text, task: None })
}

/// Removes a field of the workflow, and the objects that only it fills. A schedule takes its settings along.
pub(super) fn remove(text: &str, mut pointer: &str) -> Result<Edited, Error> {
    let layout = Layout::new(text)?;
    let is_alone =
        |parent: &&str| !parent.is_empty() && layout.node(parent).is_some_and(|parent| members(parent).len() == 1);
    while let Some(parent) = pointer.rsplit_once('/').map(|(parent, _)| parent).filter(is_alone) {
        // A start without settings is still a start.
        if parent.rsplit_once('/').is_some_and(|(outer, _)| outer == START) {
            return Ok(Edited { text: set(text, parent.to_owned(), "{}".to_owned())?, task: None });
        }
        pointer = parent;
    }
    let (edited, settings) = (apply(text, &Edit::Remove(pointer.to_owned()))?, "/document/metadata/fleet/schedule");
    if pointer == "/schedule" && layout.node(settings).is_some() { remove(&edited.text, settings) } else { Ok(edited) }
}
