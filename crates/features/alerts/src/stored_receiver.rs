//! A receiver that the site stores, and changes of its settings. Pure.
//!
//! Invariant: a stored credential is never sent to another server, or with less protection, than it was entered for.

use fleet_core::Error;
use fleet_site_access::documents::Document;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::notice::{Kind, Severity};
use crate::settings::{Receiver, Target};
use crate::text::invalid;

/// The keys that decide where and how a credential travels.
const ROUTE: [&str; 2] = ["url", "tls"];
const CREDENTIALS: [&str; 3] = ["token", "routing-key", "password"];

/// It is stored under its name. The members besides `encrypted` are for nodes without the key.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct StoredReceiver {
    type_name: String,
    severity: Severity,
    kinds: Vec<Kind>,
    escalation: u32,
    /// A JSON object with the keys of an entry of `alerts.receivers`.
    pub(crate) encrypted: String,
}

impl Document for StoredReceiver {
    const KIND: &'static str = "receiver";
}

impl StoredReceiver {
    pub(crate) fn new(receiver: &Receiver, encrypted: String) -> Self {
        let Receiver { target, severity, kinds, escalation, .. } = receiver.clone();
        Self { type_name: target.type_name().to_owned(), severity, kinds, escalation, encrypted }
    }

    /// The receiver `name` for a node that cannot use it for this `reason`.
    pub(crate) fn unreadable(&self, name: &str, reason: String) -> Receiver {
        Receiver {
            name: name.to_owned(),
            target: Target::Unreadable { type_name: self.type_name.clone(), reason },
            severity: self.severity,
            kinds: self.kinds.clone(),
            escalation: self.escalation,
        }
    }
}

/// The name under which the settings of the receiver `name` are encrypted.
pub(crate) fn cipher_name(name: &str) -> String {
    format!("receiver/{name}")
}

/// The `known` settings with these `changes`, in which `null` removes a key.
///
/// # Errors
/// `InvalidInput` if a known credential would take another route.
pub(crate) fn changed(mut known: Map<String, Value>, changes: Map<String, Value>) -> Result<Map<String, Value>, Error> {
    let differs =
        |key: &&str| changes.contains_key(*key) && effective(key, changes.get(*key)) != effective(key, known.get(*key));
    let is_kept = |key: &&str| known.contains_key(*key) && !changes.contains_key(*key);
    if let Some((route, credential)) = ROUTE.into_iter().find(differs).zip(CREDENTIALS.into_iter().find(is_kept)) {
        return Err(invalid(format!("the stored `{credential}` is not kept when `{route}` changes"))
            .with_next_step("Enter it again together with the change, or remove it."));
    }
    known.extend(changes);
    known.retain(|_, value| !value.is_null());
    Ok(known)
}

/// The value that applies if the setting `key` of the route has this `value`.
fn effective<'a>(key: &str, value: Option<&'a Value>) -> &'a Value {
    match value {
        None | Some(Value::Null) if key == "tls" => &Value::Bool(true),
        value => value.unwrap_or(&Value::Null),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn password_is_kept_unless_the_protection_changes() {
        let tls = |value: Option<Value>| value.map(|value| ("tls".to_owned(), value));
        for (before, after, is_kept) in [
            (None, json!(true), true),
            (Some(json!(true)), json!(null), true),
            (Some(json!(false)), json!(false), true),
            (None, json!(false), false),
            (Some(json!(true)), json!(false), false),
            (Some(json!(false)), json!(null), false),
        ] {
            let case = format!("{before:?} to {after}");
            let known = tls(before).into_iter().chain([("password".to_owned(), json!("p"))]).collect();
            assert_eq!(changed(known, tls(Some(after)).into_iter().collect()).is_ok(), is_kept, "{case}");
        }
    }
}
