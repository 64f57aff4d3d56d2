//! Events: attributes, filters, consumption strategies, and the tasks for each event.

use serde_json::Value;

use super::data::{Export, Output, read_export, read_output};
use super::fields::Fields;
use super::r#for::variable;
use super::reader::{Place, Reader};
use super::resource::read_uri;
use super::task::{TaskList, read_list};
use super::value::{any, entries, expression, is_evaluated, list, template};
use crate::cloud_event::EVENT_TYPE_BYTES_MAX;
use crate::machine::filter::is_pattern;
use crate::machine::variables::Stage;
use crate::source::Content;

/// Attributes of an event (CloudEvents 1.0). Strings may contain expressions in `${ }`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct EventProperties {
    /// `id`.
    pub id: Option<String>,
    /// `source`.
    pub source: Option<String>,
    /// `type`.
    pub type_name: Option<String>,
    /// `time`.
    pub time: Option<String>,
    /// `subject`.
    pub subject: Option<String>,
    /// `datacontenttype`.
    pub data_content_type: Option<String>,
    /// `dataschema`.
    pub data_schema: Option<String>,
    /// `data`.
    pub data: Option<Value>,
    /// Extension attributes.
    pub extensions: Vec<(String, Value)>,
}

impl EventProperties {
    /// The standard attributes that are set, by name, without data and extensions.
    pub fn texts(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let named = [
            ("id", &self.id),
            ("source", &self.source),
            ("type", &self.type_name),
            ("time", &self.time),
            ("subject", &self.subject),
            ("datacontenttype", &self.data_content_type),
            ("dataschema", &self.data_schema),
        ];
        named.into_iter().filter_map(|(name, text)| Some((name, text.as_deref()?)))
    }

    /// The extension attributes and the data, by name.
    pub fn values(&self) -> impl Iterator<Item = (&str, &Value)> {
        let extensions = self.extensions.iter().map(|(name, value)| (name.as_str(), value));
        extensions.chain(self.data.iter().map(|data| ("data", data)))
    }
}

/// A filter for events.
#[derive(Clone, Debug, PartialEq)]
pub struct EventFilter {
    /// The required attributes.
    pub with: EventProperties,
    /// Values that must be equal in all events, by key.
    pub correlate: Vec<(String, Correlation)>,
}

/// A value that must be equal in all events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Correlation {
    /// Expression evaluated on the event.
    pub from: String,
    /// The expected value, as a constant or an expression; the value of the first event if absent.
    pub expect: Option<String>,
}

/// Which events to consume, and how many.
#[derive(Clone, Debug, PartialEq)]
pub enum ConsumptionStrategy {
    /// One event for each filter.
    All(Vec<EventFilter>),
    /// One event that fits any filter, or several until a condition holds.
    Any {
        /// The filters. An empty list accepts every event.
        filters: Vec<EventFilter>,
        /// When to stop. If absent, after the first event.
        until: Option<Box<Until>>,
    },
    /// One event.
    One(Box<EventFilter>),
}

/// When to stop consuming.
#[derive(Clone, Debug, PartialEq)]
pub enum Until {
    /// When an expression on the consumed events is true.
    Condition(String),
    /// When these other events have been consumed.
    Consumed(ConsumptionStrategy),
}

/// The tasks for each consumed event or message (`foreach`).
#[derive(Clone, Debug, PartialEq)]
pub struct SubscriptionIterator {
    /// Name of the variable that holds the item.
    pub item: String,
    /// Name of the variable that holds the index.
    pub at: String,
    /// The tasks.
    pub tasks: TaskList,
    /// Schema and transformation of an item's output.
    pub output: Option<Output>,
    /// Schema and transformation of `$context`.
    pub export: Option<Export>,
}

/// Reads event attributes. Those in `required` must be present. `read_type` reads the type.
pub(super) fn read_properties(
    place: &Place<'_>,
    required: &[&'static str],
    read_type: fn(&Place<'_>, &mut Reader) -> Option<String>,
    reader: &mut Reader,
) -> Option<EventProperties> {
    let mut fields = Fields::open(place, "the attributes of an event", reader)?;
    if let Some(probe) = reader.probe_at(place) {
        probe.required.extend(required);
    }
    for key in required.iter().filter(|key| !fields.has(key)) {
        reader.problem(place, format!("`{key}` is missing"));
    }
    let mut properties = EventProperties {
        id: fields.optional("id", reader, template),
        source: fields.optional("source", reader, read_uri),
        type_name: fields.optional("type", reader, read_type),
        time: fields.optional("time", reader, read_time),
        subject: fields.optional("subject", reader, template),
        data_content_type: fields.optional("datacontenttype", reader, template),
        data_schema: fields.optional("dataschema", reader, read_uri),
        data: fields.optional("data", reader, any),
        extensions: Vec::new(),
    };
    for (member, value) in fields.unknown() {
        properties.extensions.push((member.key.clone(), any(&value, reader)?));
    }
    Some(properties)
}

/// Reads an RFC 3339 time or an expression.
fn read_time(place: &Place<'_>, reader: &mut Reader) -> Option<String> {
    let text = template(place, reader)?;
    if is_evaluated(&text) || text.parse::<jiff::Timestamp>().is_ok() {
        return Some(text);
    }
    reader.problem(place, format!("`{text}` is not an RFC 3339 time; write it like 2026-01-31T12:00:00Z"));
    None
}

/// Reads the event type of a filter. A literal type must be one that an event can have.
fn read_wanted_type(place: &Place<'_>, reader: &mut Reader) -> Option<String> {
    let text = template(place, reader)?;
    let is_literal = !text.contains("${") && !is_pattern(&text);
    if is_literal && text.is_empty() {
        reader.problem(place, "the type of an event must not be empty");
        return None;
    }
    if is_literal && text.len() > EVENT_TYPE_BYTES_MAX {
        let length = text.len();
        reader.problem(
            place,
            format!("the type of an event has at most {EVENT_TYPE_BYTES_MAX} bytes; this one has {length}"),
        );
        return None;
    }
    Some(text)
}

pub(super) fn read_filter(place: &Place<'_>, reader: &mut Reader) -> Option<EventFilter> {
    let what = "an event filter";
    let mut fields = Fields::open(place, what, reader)?;
    let with = fields.required("with", reader, |place, reader| {
        if place.members().is_some_and(|members| members.is_empty()) {
            reader.problem(place, "an event filter needs at least one attribute");
        }
        place.members().unwrap_or_default().iter().for_each(|(_, value)| check_pattern(value, reader));
        read_properties(place, &[], read_wanted_type, reader)
    });
    let correlate = fields.optional("correlate", reader, |place, reader| entries(place, reader, read_correlation));
    fields.finish(what, reader);
    Some(EventFilter { with: with?, correlate: correlate.unwrap_or_default() })
}

/// Refuses a text in a filter that may be meant as it is, or as a regular expression.
fn check_pattern(place: &Place<'_>, reader: &mut Reader) {
    let is_meant = |text: &str| text.starts_with('^') && text.ends_with('$');
    let Some(text) = place.as_text().filter(|text| !text.contains("${") && !is_meant(text) && is_pattern(text)) else {
        return;
    };

    let message = format!(
        "`{text}` could be a text or a regular expression; write `${{ {} }}` for exactly this text, or \
         `^(…)$` for a pattern",
        Value::from(text)
    );
    reader.refuse(place.pointer(), place.node.position, message);
}

fn read_correlation(place: &Place<'_>, reader: &mut Reader) -> Option<Correlation> {
    let what = "a correlation";
    let mut fields = Fields::open(place, what, reader)?;
    let from = fields.required("from", reader, expression);
    let expect = fields.optional("expect", reader, template);
    fields.finish(what, reader);
    Some(Correlation { from: from?, expect })
}

pub(super) fn read_strategy(place: &Place<'_>, reader: &mut Reader) -> Option<ConsumptionStrategy> {
    read_strategy_with(place, true, reader)
}

fn read_strategy_with(place: &Place<'_>, until_allowed: bool, reader: &mut Reader) -> Option<ConsumptionStrategy> {
    let what = "an event strategy";
    let mut fields = Fields::open(place, what, reader)?;
    let chosen = fields.exactly_one(&["all", "any", "one"], what, reader);
    let is_any = chosen.as_ref().is_some_and(|(key, _)| *key == "any");
    let until = if is_any && until_allowed { fields.optional("until", reader, read_until).map(Box::new) } else { None };
    fields.finish(what, reader);
    let (key, place) = chosen?;
    match key {
        "all" => list(&place, reader, read_filter).map(ConsumptionStrategy::All),
        "any" => list(&place, reader, read_filter).map(|filters| ConsumptionStrategy::Any { filters, until }),
        _ => read_filter(&place, reader).map(Box::new).map(ConsumptionStrategy::One),
    }
}

fn read_until(place: &Place<'_>, reader: &mut Reader) -> Option<Until> {
    match &place.node.content {
        Content::Text(_) => expression(place, reader).map(Until::Condition),
        _ => read_strategy_with(place, false, reader).map(Until::Consumed),
    }
}

pub(super) fn read_iterator(place: &Place<'_>, reader: &mut Reader) -> Option<SubscriptionIterator> {
    let what = "`foreach`";
    let mut fields = Fields::open(place, what, reader)?;
    let item = fields.optional("item", reader, variable).unwrap_or_else(|| "item".to_owned());
    let at = fields.optional("at", reader, variable).unwrap_or_else(|| "index".to_owned());
    let iterator = reader.with_locals(&[&item, &at], |reader| {
        let tasks = fields.optional("do", reader, read_list).unwrap_or_default();
        let output = reader.at_stage(Stage::TaskOutput, |reader| fields.optional("output", reader, read_output));
        let export = reader.at_stage(Stage::TaskExport, |reader| fields.optional("export", reader, read_export));
        SubscriptionIterator { item: item.clone(), at: at.clone(), tasks, output, export }
    });
    fields.finish(what, reader);
    Some(iterator)
}
