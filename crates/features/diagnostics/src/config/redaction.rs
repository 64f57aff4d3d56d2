//! Hides the secrets in a value. The rules use only the names of keys and the form of texts, so they cover new sections.

use serde_json::Value;

/// Stands for a secret.
pub(super) const HIDDEN: &str = "(hidden)";

/// Parts of the names of keys whose values are secret.
const SECRET_WORDS: &[&str] =
    &["authorization", "credential", "key", "passphrase", "password", "role-id", "secret", "token", "webhook"];
/// Ends of the names of keys that only name secrets or their files.
const NAMING_ENDS: &[&str] = &["-dir", "-file", "-files", "secrets"];
/// Mappings whose values are all secret.
const SECRET_MAPPINGS: &[&str] = &["env", "headers"];
/// Shorter secrets are not searched in messages, because they also occur by chance.
const SEARCHED_BYTES_MIN: usize = 4;

/// `value`, which is at `path`, without secrets.
pub(super) fn public(path: &[String], value: &Value) -> Value {
    match value {
        Value::Null | Value::Bool(_) => value.clone(),
        // The arguments of a program may contain anything.
        Value::Array(command) if matches!(path, [robot, tools, _] if robot == "robot" && tools == "tools") => {
            let arguments = command.iter().skip(1).map(|_| HIDDEN.into());
            command.first().cloned().into_iter().chain(arguments).collect()
        }
        Value::Array(items) => items.iter().map(|item| public(path, item)).collect(),
        Value::Object(members) => {
            let below = |name: &String| [path, std::slice::from_ref(name)].concat();
            members.iter().map(|(name, value)| (name.clone(), public(&below(name), value))).collect()
        }
        _ if is_secret(path) => HIDDEN.into(),
        Value::String(text) if is_receiver(path) && text.contains(['@', '/']) => HIDDEN.into(),
        Value::String(text) => public_address(text).into(),
        Value::Number(_) => value.clone(),
    }
}

/// Replaces in `message` each text of `value` that differs in `public`.
pub(super) fn remove_from(message: &mut String, value: &Value, public: &Value) {
    match value {
        Value::String(text) if value != public && text.len() >= SEARCHED_BYTES_MIN => {
            let escaped: String = text.chars().flat_map(char::escape_debug).collect();
            for form in [value.to_string(), escaped, text.clone()] {
                *message = message.replace(&form, HIDDEN);
            }
        }
        Value::Array(items) => {
            items.iter().enumerate().for_each(|(index, item)| remove_from(message, item, &public[index]));
        }
        Value::Object(members) => members.iter().for_each(|(name, item)| remove_from(message, item, &public[name])),
        _ => {}
    }
}

fn is_secret(path: &[String]) -> bool {
    let name = path.last().map(|name| name.to_ascii_lowercase().replace('_', "-")).unwrap_or_default();
    let is_naming = NAMING_ENDS.iter().any(|end| name.ends_with(end));
    (SECRET_WORDS.iter().any(|word| name.contains(word)) && !is_naming)
        || path.iter().any(|name| SECRET_MAPPINGS.contains(&name.as_str()))
}

/// The address of a receiver is its credential, or belongs to a person.
fn is_receiver(path: &[String]) -> bool {
    path.iter().any(|name| name.contains("receiver") || name.contains("webhook"))
}

/// An address with only its scheme, host and port: user, path and query may be credentials. Other texts are unchanged.
fn public_address(text: &str) -> String {
    let Some((scheme, rest)) = text.split_once("://") else {
        return match text.rsplit_once('@') {
            Some((user, host)) if user.contains(':') => format!("{HIDDEN}@{host}"),
            _ => text.to_owned(),
        };
    };
    let (authority, tail) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    // A password with an unescaped slash looks like a host and a path.
    if tail.contains('@') {
        return format!("{scheme}://{HIDDEN}");
    }
    let host = authority.rsplit_once('@').map_or_else(|| authority.to_owned(), |(_, host)| format!("{HIDDEN}@{host}"));
    if tail.len() > 1 { format!("{scheme}://{host}/{HIDDEN}") } else { format!("{scheme}://{host}{tail}") }
}
