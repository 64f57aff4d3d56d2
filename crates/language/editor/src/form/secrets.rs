//! Keeps `use.secrets` in step with the fields of a form.
//!
//! A secret that a field begins to use is listed. One that nothing uses any longer is removed, because a job runs only on
//! robots that may use all listed secrets.

use std::collections::BTreeSet;

use fleet_workflow::expr::template::secrets_in;
use serde_json::{Value, json};

use crate::layout::Layout;
use crate::{Edit, Edited, Error, apply};

const LIST: &str = "/use/secrets";

/// The text of a field that sends the secret `name`.
pub fn reference(name: &str) -> String {
    format!("${{ {} }}", crate::member_path("$secrets", name))
}

/// The names of the secrets that `text` sends.
pub fn named_in(text: &str) -> BTreeSet<String> {
    secrets_in(text).into_iter().collect()
}

/// The secrets that the texts in `value` send.
fn sent_in(value: &Value) -> BTreeSet<String> {
    match value {
        Value::String(text) => named_in(text),
        Value::Array(items) => items.iter().flat_map(sent_in).collect(),
        Value::Object(members) => members.values().flat_map(sent_in).collect(),
        _ => BTreeSet::new(),
    }
}

/// `edited` with a list that follows the change from the text `before`.
pub fn follow(before: &str, edited: Edited) -> Result<Edited, Error> {
    if !before.contains("$secrets") && !edited.text.contains("$secrets") {
        return Ok(edited);
    }
    let file = Layout::new(&edited.text)?.root.to_value();
    let earlier = sent_in(&Layout::new(before)?.root.to_value());
    let sent = sent_in(&file);
    // The validator reports a list of another form.
    let Ok(listed) = serde_json::from_value::<Vec<String>>(file.pointer(LIST).cloned().unwrap_or(json!([]))) else {
        return Ok(edited);
    };

    // An authentication names its secret without an expression.
    let json = file.to_string();
    let is_used = |name: &String| sent.contains(name) || json.contains(&format!("\"use\":{}", json!(name)));
    let kept = listed.iter().filter(|name| is_used(name) || !earlier.contains(*name));
    let names: Vec<String> = kept.chain(sent.iter().filter(|name| !listed.contains(name))).cloned().collect();
    let text = match names.as_slice() {
        _ if names == listed => return Ok(edited),
        [] => super::start::remove(&edited.text, LIST)?.text,
        _ => apply(&edited.text, &Edit::Set { field: LIST.to_owned(), yaml: json!(names).to_string() })?.text,
    };
    Ok(Edited { text, ..edited })
}
