//! The settings of an object in the form of the input that creates it, and their differences. Pure.

use std::sync::LazyLock;

use serde_json::{Map, Value, json};

use super::views::{FieldChange, ObjectKind};
use crate::triggers::views::Trigger;
use crate::{schedules, schema, triggers};

/// Settings by name.
pub type Fields = Map<String, Value>;

pub(super) const WORKFLOW: &str = "workflow";
/// A schedule has exactly one of these.
pub(super) const TIMINGS: [&str; 5] = ["cron", "everyMs", "afterMs", "at", "on"];

/// The member with which a folder stops an object of this `kind`. It is no setting: without it, the object stays as it is.
pub(super) fn stop_word(kind: ObjectKind) -> &'static str {
    if kind == ObjectKind::Trigger { "disabled" } else { "paused" }
}

/// Whether the `listed` members of an object stop it.
pub(super) fn stops(kind: ObjectKind, listed: &Fields) -> bool {
    listed.get(stop_word(kind)) == Some(&Value::Bool(true))
}

/// The members of `object` that are set.
pub(super) fn of(object: Value) -> Fields {
    let Value::Object(mut fields) = object else { return Fields::new() };
    fields.retain(|_, value| !value.is_null());
    fields
}

pub(super) fn text<'a>(fields: &'a Fields, name: &str) -> Option<&'a str> {
    fields.get(name)?.as_str()
}

/// A trigger decides about the workflow and the events of its own schedule, so these are no settings of that schedule.
pub(super) fn of_schedule(workflow: Option<&str>, plan: &schedules::views::Plan, is_of_trigger: bool) -> Fields {
    let mut fields = of(json!({ WORKFLOW: workflow }));
    fields.extend(of(json!(plan)));
    fields.retain(|name, value| match name.as_str() {
        WORKFLOW | "on" => !is_of_trigger,
        "input" => plan.on.is_null() && *value != json!({}),
        "calendar" => value.as_object().is_none_or(|parts| parts.keys().any(|part| part != "zone")),
        _ => true,
    });
    fields
}

/// The view of a trigger has its settings in a group for its kind, between facts that are no input.
pub(super) fn of_trigger(trigger: &Trigger) -> Fields {
    static INPUT: LazyLock<Value> = LazyLock::new(schema::<triggers::Settings>);

    let mut fields = Fields::new();
    for (name, value) in of(json!(trigger)) {
        if value.is_object() {
            fields.insert(name, Value::Bool(true));
            fields.extend(of(value));
        } else {
            fields.insert(name, value);
        }
    }
    fields.retain(|name, _| name == WORKFLOW || INPUT["properties"].get(name).is_some());
    fields
}

pub(super) fn differences(present: &Fields, desired: &Fields) -> Vec<FieldChange> {
    let names = desired.keys().chain(present.keys().filter(|name| !desired.contains_key(*name)));
    let change = |name: &String| FieldChange {
        field: name.clone(),
        from: present.get(name).cloned().unwrap_or_default(),
        to: desired.get(name).cloned().unwrap_or_default(),
    };
    names.map(change).filter(|change| change.from != change.to).collect()
}

/// The input that removes the setting `name`, which has `value`. `None` if it goes away with another setting.
pub(super) fn removal(kind: ObjectKind, name: &str, value: &Value) -> Option<Value> {
    match (kind, name, value) {
        (.., Value::Bool(_)) => Some(json!(false)),
        (ObjectKind::Queue | ObjectKind::Trigger, _, Value::Array(_)) => Some(json!([])),
        (ObjectKind::Queue, ..) | (_, "zone" | "header", _) => None,
        (ObjectKind::Schedule, ..) => schedules::Settings::defaults().get(name).cloned(),
        (_, "sender", _) => Some(json!("none")),
        (.., Value::Number(_)) => Some(json!(0)),
        _ => Some(json!("")),
    }
}
