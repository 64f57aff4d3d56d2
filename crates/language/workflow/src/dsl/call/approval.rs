//! `call: approval`: a task that waits for the decision of a person. It is a function of Fleet, so the file remains a
//! standard workflow. A function with the same name in `use.functions` takes precedence.

mod notify;

use serde_json::{Map, Value};

use crate::dsl::duration::{self, Duration, Length};
use crate::dsl::feature::Feature;
use crate::dsl::fields::Fields;
use crate::dsl::reader::{Place, Reader};
use crate::dsl::resource::{SchemaContent, SchemaDefinition, read_schema};
use crate::dsl::task::TaskList;
use crate::dsl::value::{any, is_evaluated, list, template, templates, text};
use crate::problem::Severity;
use crate::source::Content;

/// The shortest interval of reminders, milliseconds. Each reminder is a log entry and an event.
pub const REMIND_MIN_MS: u64 = 60_000;
/// The values of `via` in `notify`. Each is a type of connections.
pub const CHANNELS: [&str; 6] = ["email", "slack", "teams", "telegram", "google", "microsoft"];
/// The built-in function that returns the `url` of the web UI. Every job may call it.
pub const ADDRESS_FUNCTION: &str = "ui-address";
/// The built-in function that warns about a message that was not sent. It takes the `reason`. Every job may call it.
pub const UNSENT_FUNCTION: &str = "message-unsent";

/// A request for a decision.
#[derive(Clone, Debug, PartialEq)]
pub struct ApprovalCall {
    /// The question.
    pub title: String,
    /// More text for the approvers.
    pub description: Option<String>,
    /// The first approvers, and their time.
    pub first: ApproverLevel,
    /// JSON Schema of the response.
    pub form: Option<SchemaDefinition>,
    /// The approvers that are asked next, in order.
    pub escalate: Vec<ApproverLevel>,
    /// The interval of reminders.
    pub remind: Option<Duration>,
    /// The data that the approvers see.
    pub show: Option<Shown<Value>>,
    /// The generated tasks that send the messages of all levels, in order.
    pub messages: TaskList,
}

/// The data that the approvers see.
#[derive(Clone, Debug, PartialEq)]
pub enum Shown<Values> {
    /// These members of the task's input.
    Members(Vec<String>),
    /// An object with values by label, or an expression for one.
    Labelled(Values),
}

/// Approvers, and their time for the decision.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ApproverLevel {
    /// Their names or groups; empty: any operator.
    pub by: Vec<String>,
    /// Whether the file has `by`, which may be an empty list.
    pub has_by: bool,
    /// Their time; `None`: without a limit.
    pub within: Option<Duration>,
    /// `to` and `from` of each message to them.
    pub addresses: Vec<Map<String, Value>>,
}

pub(super) fn read(place: &Place<'_>, reader: &mut Reader) -> Option<ApprovalCall> {
    let what = "`with` of `call: approval`";
    let mut fields = Fields::open(place, what, reader)?;
    let title = fields.required("title", reader, |place, reader| {
        let title = template(place, reader)?;
        if title.trim().is_empty() {
            reader.problem(place, "must not be empty: it is the question to the approvers");
        }
        Some(title)
    });
    let description = fields.optional("description", reader, template);
    let show = fields.optional("show", reader, read_shown);
    let mut messages = TaskList::new();
    let first = read_level(&mut fields, false, &mut messages, reader);
    let form = fields.optional("form", reader, read_form);
    let escalate = fields.optional("escalate", reader, |place, reader| {
        list(place, reader, |place, reader| {
            let what = "a level of `escalate`";
            let mut fields = Fields::open(place, what, reader)?;
            let level = read_level(&mut fields, true, &mut messages, reader);
            fields.finish(what, reader);
            Some(level)
        })
    });
    let remind = fields.optional("remind", reader, read_interval);
    fields.finish(what, reader);
    let escalate = escalate.unwrap_or_default();
    let mut before_last = std::iter::once(&first).chain(&escalate).take(escalate.len());
    if before_last.any(|level| level.within.is_none()) {
        reader.problem(place, "without `within`, the next level of `escalate` is never asked; add `within: PT24H`");
    }
    if remind.is_some() && !messages.is_empty() {
        let advice = "`remind` only publishes events; to send another message, add a level with `notify` to `escalate`";
        reader.note(place.pointer(), place.node.position, Severity::Warning, advice.to_owned());
    }
    Some(ApprovalCall { title: title?, description, first, form, escalate, remind, show, messages })
}

fn read_shown(place: &Place<'_>, reader: &mut Reader) -> Option<Shown<Value>> {
    reader.requires_interpreter(Feature::ApprovalDetails);
    let member = |place: &Place<'_>, reader: &mut Reader| {
        let name = text(place, reader)?;
        if name.starts_with('.') || name.contains("${") {
            reader.problem(place, "must be the name of a field; for an expression, write `show: {Label: '${ .a.b }'}`");
        }
        Some(name)
    };
    match &place.node.content {
        Content::Object(_) => any(place, reader).map(Shown::Labelled),
        Content::Text(text) if is_evaluated(text) => any(place, reader).map(Shown::Labelled),
        _ => list(place, reader, member).map(Shown::Members),
    }
}

/// Reads a level, and adds the tasks of its `notify` to `messages`.
fn read_level(fields: &mut Fields<'_>, is_later: bool, messages: &mut TaskList, reader: &mut Reader) -> ApproverLevel {
    let by = fields.optional("by", reader, |place, reader| match &place.node.content {
        Content::Text(_) => template(place, reader).map(|one| vec![one]),
        _ => templates(place, reader),
    });
    let within = fields.optional("within", reader, duration::read);

    let mut addresses = Vec::new();
    for message in
        fields.optional("notify", reader, |place, reader| notify::read(place, is_later, reader)).unwrap_or_default()
    {
        addresses.push(message.addresses);
        messages.push((message.task.name.clone(), message.task));
    }
    ApproverLevel { has_by: by.is_some(), by: by.unwrap_or_default(), within, addresses }
}

fn read_interval(place: &Place<'_>, reader: &mut Reader) -> Option<Duration> {
    let interval = duration::read(place, reader)?;
    if matches!(&interval, Duration::Fixed(Length { months: 0, milliseconds }) if *milliseconds < REMIND_MIN_MS) {
        reader.problem(place, "must be at least one minute, `PT1M`");
        return None;
    }
    Some(interval)
}

/// Reads the schema of the response: the schema itself, or `document` or `resource` as for other data. Its texts may be
/// expressions, for example to offer choices from the input.
fn read_form(place: &Place<'_>, reader: &mut Reader) -> Option<SchemaDefinition> {
    match &place.node.content {
        Content::Object(members)
            if members.iter().any(|member| matches!(member.key.as_str(), "document" | "resource")) =>
        {
            return read_schema(place, reader);
        }
        Content::Object(_) => {}
        Content::Text(text) if is_evaluated(text) => {}
        _ => {
            reader.problem(place, format!("must be a JSON Schema, an object, not {}", place.node.kind()));
            return None;
        }
    }
    let document = any(place, reader)?;
    if !has_expression(&document) {
        reader.note_schema(place, &document);
    }
    Some(SchemaDefinition { format: None, content: SchemaContent::Document(document) })
}

fn has_expression(value: &Value) -> bool {
    match value {
        Value::String(text) => text.contains("${"),
        Value::Array(items) => items.iter().any(has_expression),
        Value::Object(members) => members.values().any(has_expression),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}
