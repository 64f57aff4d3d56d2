//! `call: approval`: a task that waits for the decision of a person. It is a function of Fleet, so the file remains a
//! standard workflow. A function with the same name in `use.functions` takes precedence.

use serde_json::Value;

use crate::dsl::duration::{self, Duration, Length};
use crate::dsl::fields::Fields;
use crate::dsl::reader::{Place, Reader};
use crate::dsl::resource::{SchemaContent, SchemaDefinition, read_schema};
use crate::dsl::value::{any, is_evaluated, list, template, templates};
use crate::source::Content;

/// The shortest interval of reminders, milliseconds. Each reminder is a log entry and an event.
pub const REMIND_MIN_MS: u64 = 60_000;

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
    let first = read_level(&mut fields, reader);
    let form = fields.optional("form", reader, read_form);
    let escalate = fields.optional("escalate", reader, |place, reader| {
        list(place, reader, |place, reader| {
            let what = "a level of `escalate`";
            let mut fields = Fields::open(place, what, reader)?;
            let level = read_level(&mut fields, reader);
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
    Some(ApprovalCall { title: title?, description, first, form, escalate, remind })
}

fn read_level(fields: &mut Fields<'_>, reader: &mut Reader) -> ApproverLevel {
    let by = fields.optional("by", reader, |place, reader| match &place.node.content {
        Content::Text(_) => template(place, reader).map(|one| vec![one]),
        _ => templates(place, reader),
    });
    let within = fields.optional("within", reader, duration::read);
    ApproverLevel { has_by: by.is_some(), by: by.unwrap_or_default(), within }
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
