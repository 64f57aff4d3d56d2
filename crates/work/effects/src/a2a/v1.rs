//! Translates calls of version 0.3 of the Agent2Agent protocol to version 1.0, and the results back. Pure.
//!
//! Workflows use version 0.3 only, because the workflow language defines its methods. `data` and `metadata` contain
//! values of the user, which stay as they are.

use serde_json::{Map, Value};

/// Equivalent methods of version 0.3 and 1.0.
const METHODS: [(&str, &str); 6] = [
    ("message/send", "SendMessage"),
    ("message/stream", "SendStreamingMessage"),
    ("tasks/get", "GetTask"),
    ("tasks/list", "ListTasks"),
    ("tasks/cancel", "CancelTask"),
    ("tasks/resubscribe", "SubscribeToTask"),
];
/// Members of a result of version 1.0, and the `kind` of their content in version 0.3.
const KINDS: [(&str, &str); 4] = [
    ("task", "task"),
    ("message", "message"),
    ("statusUpdate", "status-update"),
    ("artifactUpdate", "artifact-update"),
];
/// Members of a file in version 0.3, and of a part in version 1.0.
const FILE: [(&str, &str); 4] = [("uri", "url"), ("bytes", "raw"), ("mimeType", "mediaType"), ("name", "filename")];
/// States in which a task has ended.
const FINAL: [&str; 4] = ["completed", "failed", "canceled", "rejected"];
/// Beginnings of the words for roles and states in version 1.0.
const ROLE: &str = "ROLE_";
const STATE: &str = "TASK_STATE_";

/// The equivalent method and parameters of version 1.0, if there are any.
pub(super) fn request(method: &str, parameters: &Value) -> Option<(&'static str, Value)> {
    let (_, method) = METHODS.into_iter().find(|(old, _)| *old == method)?;
    let mut parameters = parameters.clone();
    if let Some(configuration) = parameters.get_mut("configuration").and_then(Value::as_object_mut) {
        if configuration.contains_key("pushNotificationConfig") {
            return None;
        }
        if let Some(blocking) = configuration.remove("blocking") {
            configuration.insert("returnImmediately".to_owned(), (blocking == Value::Bool(false)).into());
        }
    }
    upgrade(&mut parameters);
    Some((method, parameters))
}

/// The equivalent result of version 0.3.
pub(super) fn result(mut result: Value) -> Value {
    let wrapped = KINDS.iter().find_map(|(member, kind)| Some((result.get_mut(*member)?.take(), *kind)));
    let (mut result, kind) = match wrapped {
        Some((content, kind)) => (content, Some(kind)),
        None => {
            let is_list = result.get("tasks").is_some();
            (result, (!is_list).then_some("task"))
        }
    };
    downgrade(&mut result, kind);
    let state = result.pointer("/status/state").and_then(Value::as_str);
    let is_final = state.is_some_and(|state| FINAL.contains(&state));
    if let Some(update) = result.as_object_mut().filter(|_| kind == Some("status-update")) {
        update.insert("final".to_owned(), is_final.into());
    }
    result
}

fn upgrade(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(upgrade),
        Value::Object(members) => {
            members.remove("kind");
            for (name, member) in members.iter_mut() {
                match (name.as_str(), &mut *member) {
                    ("metadata", _) => {}
                    ("role", Value::String(word)) => *word = new_word(ROLE, word),
                    ("state" | "status", Value::String(word)) => *word = new_word(STATE, word),
                    ("parts", Value::Array(parts)) => {
                        parts.iter_mut().filter_map(Value::as_object_mut).for_each(upgrade_part);
                    }
                    _ => upgrade(member),
                }
            }
        }
        _ => {}
    }
}

fn upgrade_part(part: &mut Map<String, Value>) {
    part.remove("kind");
    if let Some(Value::Object(mut file)) = part.remove("file") {
        part.extend(FILE.iter().filter_map(|(old, new)| Some(((*new).to_owned(), file.remove(*old)?))));
    }
}

/// Translates `value`, or each of its items, and adds the `kind` that it has in version 0.3.
fn downgrade(value: &mut Value, kind: Option<&str>) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| downgrade(item, kind)),
        Value::Object(members) => {
            for (name, member) in members.iter_mut() {
                match (name.as_str(), &mut *member) {
                    ("metadata", _) => {}
                    ("role", Value::String(word)) => *word = old_word(ROLE, word),
                    ("state", Value::String(word)) => *word = old_word(STATE, word),
                    ("parts", Value::Array(parts)) => {
                        parts.iter_mut().filter_map(Value::as_object_mut).for_each(downgrade_part);
                    }
                    ("message" | "history", _) => downgrade(member, Some("message")),
                    ("tasks", _) => downgrade(member, Some("task")),
                    _ => downgrade(member, None),
                }
            }
            if let Some(kind) = kind {
                members.insert("kind".to_owned(), kind.into());
            }
        }
        _ => {}
    }
}

fn downgrade_part(part: &mut Map<String, Value>) {
    let kind = ["text", "data"].into_iter().find(|kind| part.contains_key(*kind));
    if kind.is_none() {
        let file = FILE.iter().filter_map(|(old, new)| Some(((*old).to_owned(), part.remove(*new)?)));
        let file: Map<String, Value> = file.collect();
        part.insert("file".to_owned(), file.into());
    }
    part.insert("kind".to_owned(), kind.unwrap_or("file").into());
}

/// `input-required` becomes `TASK_STATE_INPUT_REQUIRED`.
fn new_word(prefix: &str, word: &str) -> String {
    if word.starts_with(prefix) {
        return word.to_owned();
    }
    format!("{prefix}{}", word.replace('-', "_").to_uppercase())
}

/// `TASK_STATE_INPUT_REQUIRED` becomes `input-required`.
fn old_word(prefix: &str, word: &str) -> String {
    let word = word.strip_prefix(prefix).unwrap_or(word).replace('_', "-").to_lowercase();
    if word == "unspecified" { "unknown".to_owned() } else { word }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn request_of_version_0_3_becomes_one_of_1_0() {
        let old = json!({
            "message": {"kind": "message", "messageId": "1", "role": "user", "metadata": {"kind": "own"}, "parts": [
                {"kind": "text", "text": "hi"},
                {"kind": "data", "data": {"kind": "own", "role": "user"}},
                {"kind": "file", "file": {"uri": "http://h/a", "mimeType": "text/plain", "name": "a"}},
            ]},
            "configuration": {"blocking": false, "historyLength": 2},
        });
        let new = json!({
            "message": {"messageId": "1", "role": "ROLE_USER", "metadata": {"kind": "own"}, "parts": [
                {"text": "hi"},
                {"data": {"kind": "own", "role": "user"}},
                {"url": "http://h/a", "mediaType": "text/plain", "filename": "a"},
            ]},
            "configuration": {"returnImmediately": true, "historyLength": 2},
        });
        assert_eq!(request("message/send", &old), Some(("SendMessage", new)));
        let filter = request("tasks/list", &json!({"status": "input-required"}));
        assert_eq!(filter, Some(("ListTasks", json!({"status": "TASK_STATE_INPUT_REQUIRED"}))));
        assert_eq!(request("tasks/pushNotificationConfig/set", &json!({})), None);
        let push = json!({"message": {}, "configuration": {"pushNotificationConfig": {"url": "http://h"}}});
        assert_eq!(request("message/send", &push), None);
    }

    #[test]
    fn results_of_version_1_0_become_those_of_0_3() {
        let new = json!({"id": "t", "status": {"state": "TASK_STATE_COMPLETED", "message": {"role": "ROLE_AGENT"}},
            "artifacts": [{"parts": [{"raw": "aGk=", "mediaType": "text/plain"}, {"data": [1]}]}]});
        let old = json!({"kind": "task", "id": "t",
            "status": {"state": "completed", "message": {"kind": "message", "role": "agent"}},
            "artifacts": [{"parts": [
                {"kind": "file", "file": {"bytes": "aGk=", "mimeType": "text/plain"}}, {"kind": "data", "data": [1]}]}]});
        assert_eq!(result(new.clone()), old, "the result of `GetTask`");
        assert_eq!(result(json!({"task": new})), old, "the result of `SendMessage`");
        assert_eq!(result(json!({"tasks": [new], "totalSize": 1})), json!({"tasks": [old], "totalSize": 1}));
        for (state, old, is_final) in
            [("TASK_STATE_INPUT_REQUIRED", "input-required", false), ("TASK_STATE_FAILED", "failed", true)]
        {
            let update = result(json!({"statusUpdate": {"taskId": "t", "status": {"state": state}}}));
            let expected = json!({"kind": "status-update", "taskId": "t", "status": {"state": old}, "final": is_final});
            assert_eq!(update, expected);
        }
        assert_eq!(result(json!({"statusUpdate": "bad"})), json!("bad"));
    }
}
