//! Values in JSON, in a form, and in a language that Fleet cannot read.

use serde_json::Value;

use super::address::in_query;
use super::{Format, Segment, Unfit, check_earlier, is_inert};
use crate::expr::ValueRules;

/// Between quotes, a value is a part of that string. Elsewhere it is a JSON value.
pub(super) fn json(segments: &[Segment<'_>], rules: ValueRules) -> Result<String, String> {
    let mut json = String::new();
    let mut is_in_string = false;
    let mut is_escaped = false;
    for segment in segments {
        if segment.format != Format::Raw {
            json.push_str(&in_json(segment, is_in_string, rules).map_err(|why| segment.refusal(&why))?);
            continue;
        }
        for letter in segment.text().chars() {
            is_in_string ^= letter == '"' && !is_escaped;
            is_escaped = letter == '\\' && !is_escaped;
            json.push(letter);
        }
    }
    Ok(json)
}

fn in_json(segment: &Segment<'_>, is_in_string: bool, rules: ValueRules) -> Result<String, Unfit> {
    let text = segment.text();
    if is_in_string && segment.format != Format::Secret {
        check_earlier(rules, text.contains(['"', '\\']))?;
        let quoted = Value::from(text).to_string();
        return Ok(quoted[1..quoted.len() - 1].to_owned());
    }

    // An earlier release has pasted any JSON.
    let is_json = || {
        text.parse::<Value>().is_ok_and(|json| json.is_number() || json.is_boolean() || rules == ValueRules::Checked)
    };
    if segment.is_ready_for(Format::Json) || segment.value.as_text().is_none() || is_json() {
        return Ok(text);
    }
    Err("is a text, but stands outside the quotes of the JSON; put quotes around it, or write `body` as an object"
        .to_owned())
}

/// Each value is a name or a value of the form.
pub(super) fn form(segments: &[Segment<'_>], rules: ValueRules) -> Result<String, String> {
    let mut form = String::new();
    for segment in segments {
        form.push_str(&in_query(segment, &form, rules).map_err(|why| segment.refusal(&why))?);
    }
    Ok(form)
}

/// Only one word or number is safe at every position. For an earlier release, several words stay as they were.
pub(super) fn code(segments: &[Segment<'_>], rules: ValueRules) -> Result<String, String> {
    let mut code = String::new();
    for segment in segments {
        let text = segment.text();
        let is_prepared = segment.is_ready_for(Format::Row) || segment.format == Format::Json;
        let is_safe = match rules {
            ValueRules::Checked => text.split(' ').all(is_inert),
            _ => is_inert(&text) && !text.contains(','),
        };
        if !is_prepared && !is_safe {
            return Err(segment.refusal(
                "has characters that could become code, and Fleet cannot encode them for this language; pass it apart from \
                 the text, or encode it yourself and end its expression with `| raw`",
            ));
        }
        code.push_str(&text);
    }
    Ok(code)
}
