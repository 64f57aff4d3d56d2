//! A workflow that runs one task of a file alone, with the data that the task would have in the whole.

use serde_json::{Map, Value, json};

use crate::Error;

/// `value` as an expression. `$` is escaped, so that no text in it looks like `${ }` or a variable.
fn literal(value: &Value) -> String {
    value.to_string().replace('$', "\\u0024")
}

/// The workflow for `task` of `file`. It takes the input of the whole workflow. The names of `variables` have no `$`.
pub fn workflow(file: &Value, task: &str, input: &Value, variables: &Map<String, Value>) -> Result<Value, Error> {
    let item = task.rsplit_once('/').and_then(|(item, _)| file.pointer(item)?.as_object()?.iter().next());
    let (name, mut fields) = item.map(|(name, fields)| (name, fields.clone())).ok_or_else(|| Error::missing(task))?;
    if let Value::Object(fields) = &mut fields {
        // The condition has been checked, and the input is already transformed.
        fields.retain(|key, _| !["if", "input", "then"].contains(&key.as_str()));
    }
    let mut task = json!({ name: fields });
    // A loop over one item is the only way to define a variable.
    for (variable, value) in variables.iter().filter(|(variable, _)| *variable != "context") {
        let each =
            json!({ "each": variable, "at": format!("{variable}Position"), "in": format!("[{}]", literal(value)) });
        task = json!({ format!("with-{variable}"): { "for": each, "do": [task] } });
    }
    let context = variables.get("context").map_or_else(|| "$context".to_owned(), literal);
    let data = json!({ "set": { "ready": true }, "output": { "as": literal(input) }, "export": { "as": context } });
    let mut document = file["document"].clone();
    if let Some(fleet) = document.pointer_mut("/metadata/fleet").and_then(Value::as_object_mut) {
        fleet.shift_remove("schedule");
        fleet.shift_remove("start");
    }
    let mut workflow = json!({ "document": document, "do": [{ "test-data": data }, task] });
    if let Some(components) = file.get("use") {
        workflow["use"] = components.clone();
    }
    Ok(workflow)
}
