//! Environment variables in the texts of a file: `${NAME}` and `${NAME:-DEFAULT}`. `$${` stands for `${`.

use serde_json::Value;

use super::redaction::HIDDEN;

/// Reads an environment variable.
pub type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// `value` with its variables replaced, and the same with [`HIDDEN`] for each text that contains a variable's value. Texts
/// with errors are reported and omitted.
pub(super) fn expand(value: &Value, lookup: Lookup<'_>, problems: &mut Vec<String>) -> Option<(Value, Value)> {
    match value {
        Value::String(text) => {
            let (text, has_variable) = expand_text(text, lookup).map_err(|problem| problems.push(problem)).ok()?;
            let masked = if has_variable { HIDDEN } else { &text }.into();
            Some((text.into(), masked))
        }
        Value::Array(items) => {
            let (items, masked) = items.iter().filter_map(|item| expand(item, lookup, problems)).unzip();
            Some((Value::Array(items), Value::Array(masked)))
        }
        Value::Object(members) => {
            let member = |(name, value): (&String, &Value)| {
                let (value, masked) = expand(value, lookup, problems)?;
                Some(((name.clone(), value), (name.clone(), masked)))
            };
            let (members, masked) = members.iter().filter_map(member).unzip();
            Some((Value::Object(members), Value::Object(masked)))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => Some((value.clone(), value.clone())),
    }
}

/// The expanded text, and whether it contains the value of a variable.
fn expand_text(text: &str, lookup: Lookup<'_>) -> Result<(String, bool), String> {
    const SYNTAX: &str = "`${` must begin `${NAME}` or `${NAME:-DEFAULT}`; write `$${` for the text `${`";
    let (mut expanded, mut rest, mut has_variable) = (String::with_capacity(text.len()), text, false);
    while let Some((before, after)) = rest.split_once("${") {
        if let Some(before) = before.strip_suffix('$') {
            expanded.extend([before, "${"]);
            rest = after;
            continue;
        }
        let (inside, after) = after.split_once('}').ok_or(SYNTAX)?;
        let (name, default) = inside.split_once(":-").map_or((inside, None), |(name, default)| (name, Some(default)));
        if !is_name(name) {
            return Err(SYNTAX.to_owned());
        }
        if default.is_some_and(|default| default.contains("${")) {
            return Err(format!("the default of {name} cannot contain another variable"));
        }
        // As in a shell, the default also replaces an empty value.
        let value = lookup(name).filter(|value| !value.is_empty() || default.is_none());
        has_variable |= value.is_some();
        let value = value.as_deref().or(default).ok_or_else(|| {
            format!("the environment variable {name} is not set: set it, or write `${{{name}:-DEFAULT}}`")
        })?;
        expanded.extend([before, value]);
        rest = after;
    }
    expanded.push_str(rest);
    Ok((expanded, has_variable))
}

fn is_name(text: &str) -> bool {
    !text.starts_with(|first: char| first.is_ascii_digit())
        && !text.is_empty()
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}
