//! The fields that a JSON Schema describes, and the conversion between their texts and values. Pure.

use jiff::civil::DateTime;
use serde_json::{Map, Value};

use super::Filled;
use crate::fields::{Fields, plain};
use crate::parts::{text, time};

/// Levels of objects that become groups of fields. A deeper object is typed as JSON.
const LEVELS_MAX: usize = 5;
/// Fields of one form. Objects that would add more are typed as JSON.
const FIELDS_MAX: usize = 200;
/// The keyword of a time that names the field with its time zone. The value to show must have the offset of that zone.
const ZONE_FIELD: &str = "x-zone-field";
/// A time as browsers send it.
const TIME_FORMAT: &str = "%Y-%m-%dT%H:%M:%S";

/// A field, or a group of them.
pub(super) struct Field<'a> {
    pub(super) name: String,
    /// The key in the object above.
    pub(super) key: &'a str,
    pub(super) label: String,
    pub(super) schema: &'a Value,
    /// The schema that may only refer to `schema`. Its default and description come first.
    member: &'a Value,
    /// The values that the items of a list may have, if the schema names them.
    item_choices: &'a [Value],
    pub(super) kind: Kind<'a>,
    pub(super) is_required: bool,
}

/// How a value is entered.
pub(super) enum Kind<'a> {
    Text,
    LongText,
    Integer,
    Number,
    /// Milliseconds with the format `duration-ms`, typed with units.
    Duration,
    /// RFC 3339, typed in UTC, or in the time zone of the field that [`ZONE_FIELD`] names.
    Time,
    Flag,
    Choice(&'a [Value]),
    /// An array with one item per line.
    Lines(Box<Kind<'a>>),
    /// JSON or YAML.
    Document,
    Group(Vec<Field<'a>>),
}

/// Builds the fields of one schema.
struct Builder<'a> {
    root: &'a Value,
    room: usize,
}

impl<'a> Builder<'a> {
    /// `schema`, or the part of the same document that it refers to.
    fn resolve(&self, schema: &'a Value) -> &'a Value {
        let referred = schema.text("$ref").strip_prefix('#').and_then(|pointer| self.root.pointer(pointer));
        // An optional value can be written as "this or null".
        let optional = match schema.items("anyOf") {
            [value, null] if null["type"] == "null" => Some(value),
            _ => None,
        };
        referred.or(optional).unwrap_or(schema)
    }

    fn item_choices(&self, schema: &'a Value) -> &'a [Value] {
        self.resolve(&schema["items"]).items("enum")
    }

    fn kind(&mut self, schema: &'a Value, name: &str, is_required: bool, level: usize) -> Kind<'a> {
        if let values @ [_, ..] = schema.items("enum") {
            return Kind::Choice(values);
        }
        if let Some(value) = schema.get("const") {
            return Kind::Choice(std::slice::from_ref(value));
        }
        let mut types = schema.items("type").iter().filter_map(Value::as_str).filter(|kind| *kind != "null");
        let kind = match (types.next(), types.next()) {
            (Some(kind), None) => kind,
            _ => schema.text("type"),
        };
        match (kind, schema.text("format"), schema["properties"].as_object()) {
            ("string", "date-time", _) => Kind::Time,
            ("string", "password", _) => Kind::Text,
            ("string", format, _)
                if matches!(format, "textarea" | "secret-lines") || schema.number("maxLength") > 200 =>
            {
                Kind::LongText
            }
            ("string", ..) if schema.text("default").contains('\n') => Kind::LongText,
            ("string", ..) => Kind::Text,
            ("integer", "duration-ms", _) => Kind::Duration,
            ("integer", ..) => Kind::Integer,
            ("number", ..) => Kind::Number,
            ("boolean", ..) => Kind::Flag,
            ("array", ..) if schema.items("default").iter().filter_map(Value::as_str).any(|item| !is_line(item)) => {
                Kind::Document
            }
            ("array", ..) => match self.resolve(&schema["items"]).text("type") {
                "string" => Kind::Lines(Box::new(Kind::Text)),
                "integer" | "number" => Kind::Lines(Box::new(Kind::Number)),
                _ => Kind::Document,
            },
            ("object" | "", _, Some(members))
                if level < LEVELS_MAX && members.len() <= self.room && has_only_members(schema) =>
            {
                self.room -= members.len();
                let field = |(key, member): (&'a String, &'a Value)| {
                    let name = format!("{name}/{}", key.replace('~', "~0").replace('/', "~1"));
                    let is_required = is_required && schema.items("required").iter().any(|wanted| wanted == key);
                    let schema = self.resolve(member);
                    let title = member["title"].as_str().or(schema["title"].as_str());
                    let kind = self.kind(schema, &name, is_required, level + 1);
                    Field {
                        name,
                        key,
                        label: title.map_or_else(|| label(key), str::to_owned),
                        schema,
                        member,
                        item_choices: self.item_choices(schema),
                        kind,
                        is_required,
                    }
                };
                Kind::Group(members.iter().map(field).collect())
            }
            _ => Kind::Document,
        }
    }
}

/// Whether `text` stays the same as one line of a list.
fn is_line(text: &str) -> bool {
    !text.is_empty() && text == text.trim() && !text.contains('\n')
}

/// Whether the `properties` of an object are all that a valid value needs.
fn has_only_members(schema: &Value) -> bool {
    let is_member = |name: &Value| name.as_str().is_some_and(|name| schema["properties"].get(name).is_some());
    schema.items("required").iter().all(is_member)
        && ["allOf", "anyOf", "oneOf", "if"].iter().all(|key| schema[key].is_null())
}

/// `Retry delay` for `retryDelay` and `retry_delay`.
fn label(key: &str) -> String {
    let (mut words, mut previous) = (String::new(), ' ');
    for character in key.chars() {
        match character {
            '_' => words.push(' '),
            'A'..='Z' if previous.is_lowercase() => words.extend([' ', character.to_ascii_lowercase()]),
            _ => words.push(character),
        }
        previous = character;
    }
    text::capital(&words)
}

impl<'a> Field<'a> {
    pub(super) fn root(root: &'a Value, name: &str, label: &str) -> Self {
        let mut builder = Builder { root, room: FIELDS_MAX };
        let schema = builder.resolve(root);
        let kind = builder.kind(schema, name, true, 0);
        Self {
            name: name.to_owned(),
            key: "",
            label: label.to_owned(),
            schema,
            member: root,
            item_choices: builder.item_choices(schema),
            kind,
            is_required: false,
        }
    }

    /// The fields that have a control.
    pub(super) fn leaves(&self) -> Vec<&Self> {
        if let Kind::Group(fields) = &self.kind { fields.iter().flat_map(Self::leaves).collect() } else { vec![self] }
    }

    fn keyword(&self, name: &str) -> &'a Value {
        self.member.get(name).unwrap_or(&self.schema[name])
    }

    fn zone_field(&self) -> Option<&'a str> {
        self.keyword(ZONE_FIELD).as_str()
    }

    /// The description, and how to type the value.
    pub(super) fn hint(&self) -> String {
        let how = match self.kind {
            Kind::Duration => "For example `30 s`, `5 min` or `1 d`.",
            Kind::Time if self.zone_field().is_some() => "In the time zone of this form, or in UTC if that is empty.",
            Kind::Time => "In UTC.",
            Kind::Lines(_) => "One per line.",
            Kind::Document => "JSON or YAML.",
            _ => "",
        };
        let choices: Vec<String> = self.item_choices.iter().map(|choice| format!("`{}`", plain(choice))).collect();
        let offer = if choices.is_empty() { String::new() } else { format!("Choose from {}. ", choices.join(", ")) };
        format!("{} {offer}{how}", plain(self.keyword("description"))).trim().to_owned()
    }

    pub(super) fn write(&self, value: &Value, filled: &mut Filled) {
        let is_fixed = self.is_required && !self.keyword("const").is_null();
        let value = if value.is_null() { self.keyword(if is_fixed { "const" } else { "default" }) } else { value };
        let text = match (&self.kind, value) {
            (Kind::Group(fields), _) => return fields.iter().for_each(|field| field.write(&value[field.key], filled)),
            (_, Value::Null) => return,
            (Kind::Duration, _) => time::write_duration(value.as_u64().unwrap_or_default()),
            (Kind::Time, _) if self.zone_field().is_some() => {
                let time = plain(value).parse::<DateTime>();
                time.map(|time| time.strftime(TIME_FORMAT).to_string()).unwrap_or_default()
            }
            (Kind::Time, _) => {
                let time = plain(value).parse::<jiff::Timestamp>();
                time.map(|time| time.strftime(TIME_FORMAT).to_string()).unwrap_or_default()
            }
            (Kind::Choice(_), _) => value.to_string(),
            (Kind::Lines(_), Value::Array(items)) => items.iter().map(plain).collect::<Vec<_>>().join("\n"),
            (Kind::Document, _) => serde_json::to_string_pretty(value).unwrap_or_default(),
            _ => plain(value),
        };
        filled.insert(self.name.clone(), text);
    }

    /// The value, or `null` if nothing was entered.
    pub(super) fn read(&self, filled: &Filled) -> Result<Value, FieldError> {
        if let Kind::Group(fields) = &self.kind {
            let mut members = Map::new();
            for field in fields {
                members.insert(field.key.to_owned(), field.read(filled)?);
            }
            members.retain(|_, value| !value.is_null());
            // Checkboxes always have a value. One that was never checked does not make an optional group present.
            let has_unchecked = fields.iter().any(|field| *field.keyword("default") == true);
            let is_present = self.is_required || has_unchecked || members.values().any(|value| *value != false);
            let is_root = self.key.is_empty() && !members.is_empty();
            return Ok(if is_present || is_root { Value::Object(members) } else { Value::Null });
        }
        let text = filled.get(&self.name).map(|text| text.replace("\r\n", "\n")).unwrap_or_default();
        let zone = self.zone_field().and_then(|name| filled.get(name)).map_or("", String::as_str);
        match text.trim() {
            "" if self.is_required && matches!(self.kind, Kind::Lines(_)) => Ok(Value::Array(Vec::new())),
            "" if self.is_required => Err("a value is required".to_owned()),
            "" => Ok(Value::Null),
            _ => read(&self.kind, &text, zone),
        }
        .map_err(|reason| FieldError { label: self.label.clone(), reason })
    }
}

/// An entry that is not valid for its field.
#[derive(Debug, thiserror::Error)]
#[error("{}: {reason}", text::short(.label, 100))]
pub(super) struct FieldError {
    /// The label of the field.
    pub(super) label: String,
    /// What is wrong with the entry.
    pub(super) reason: String,
}

/// The value of `text`. A time without an offset is in `zone`.
fn read(kind: &Kind<'_>, text: &str, zone: &str) -> Result<Value, String> {
    let trimmed = text.trim();
    let wrong = |what: &str| format!("`{}` is not {what}", text::short(trimmed, 60));
    match kind {
        Kind::Text | Kind::LongText => Ok(text.into()),
        Kind::Integer | Kind::Number => {
            let number = trimmed.parse::<i64>().map(Value::from).or_else(|_| trimmed.parse::<u64>().map(Value::from));
            let fraction = || trimmed.parse::<f64>().ok().filter(|_| matches!(kind, Kind::Number)).map(Value::from);
            let what = if matches!(kind, Kind::Number) { "a number" } else { "a whole number" };
            number.ok().or_else(fraction).filter(Value::is_number).ok_or_else(|| wrong(what))
        }
        Kind::Duration => {
            time::read_duration(trimmed).map(Value::from).ok_or_else(|| wrong("a duration such as `5 min`"))
        }
        Kind::Time => {
            let zone = fleet_schedule::time_zone(zone).map_err(|error| error.to_string())?;
            let local = || fleet_schedule::instant(trimmed.parse().ok()?, &zone);
            let time = trimmed.parse::<jiff::Timestamp>().ok().or_else(local);
            time.map(|time| time.to_string().into()).ok_or_else(|| wrong("a time such as `2026-12-24T18:00`"))
        }
        Kind::Flag => Ok((trimmed == "true").into()),
        Kind::Choice(values) => {
            let chosen = serde_json::from_str(trimmed).ok().filter(|value| values.contains(value));
            chosen.ok_or_else(|| wrong("one of the choices"))
        }
        Kind::Lines(kind) => {
            text.lines().map(str::trim).filter(|line| !line.is_empty()).map(|line| read(kind, line, zone)).collect()
        }
        Kind::Document | Kind::Group(_) => {
            let tree = fleet_workflow::source::parse(text.as_bytes());
            let tree = tree.and_then(|tree| tree.errors.first().cloned().map_or(Ok(tree.root), Err));
            tree.map(|root| root.to_value()).map_err(|error| format!("line {}: {}", error.position.line, error.message))
        }
    }
}
