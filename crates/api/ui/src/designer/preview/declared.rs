//! The data that the text of a workflow promises, so that it can be picked before any run. Each unknown value is `null`. Pure.

use fleet_editor::form::start::SCHEMA;
use serde_json::{Value, json};

/// `input` with all members that the workflow `file` declares. A delivery lacks the optional fields that were left empty.
pub(super) fn workflow_input(file: &Value, input: &Value) -> Value {
    let mut whole = input.clone();
    if let (Value::Object(members), Some(Value::Object(declared))) = (&mut whole, file.pointer(SCHEMA).map(shape)) {
        for (name, value) in declared {
            members.entry(name).or_insert(value);
        }
    }
    whole
}

/// The input of the task at `pointer`, if the task before it declares its result.
pub(super) fn task_input(file: &Value, pointer: &str) -> Option<Value> {
    if file.pointer(pointer)?.pointer("/input/from").is_some() {
        return None;
    }

    let (list, position) = pointer.rsplit_once('/')?.0.rsplit_once('/')?;
    match position.parse::<usize>().ok()?.checked_sub(1) {
        _ if list.ends_with("/branches") => task_input(file, list.strip_suffix("/fork/branches")?),
        Some(before) => result(file.pointer(list)?.get(before)?),
        None => task_input(file, list.strip_suffix("/try")?),
    }
}

/// What an `item` of a task list passes to the next one.
fn result(item: &Value) -> Option<Value> {
    let task = item.as_object()?.values().next()?;
    if task.pointer("/output/as").is_some() || task.get("then").is_some_and(|next| next != "continue") {
        return None;
    }

    match task["call"].as_str() {
        Some("llm.extract") => Some(json!({ "data": shape(&task["with"]["schema"]) })),
        Some("llm.classify") => Some(json!({ "label": null })),
        Some("llm.ask" | "pdf.text") => Some(json!({ "text": null })),
        _ => result(task["try"].as_array()?.last()?),
    }
}

fn shape(schema: &Value) -> Value {
    let Some(members) = schema["properties"].as_object() else { return Value::Null };
    members.iter().map(|(name, member)| (name.clone(), shape(member))).collect()
}
