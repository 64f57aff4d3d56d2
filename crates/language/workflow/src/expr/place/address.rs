//! Values in an address. The first one is its base. Each later one is a part of the host, one segment or one value of the query.

use super::{Format, Segment, Unfit, check_earlier, check_partly_encoded};
use crate::expr::uri::{Address, encode};
use crate::expr::{Val, ValueRules};

const AS_IT_IS: &str = "if it is meant to, end its expression with `| raw`";

/// The part of an address in which a value stands.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Position {
    Base,
    Host,
    Path,
    /// The query or the fragment.
    Query,
}

impl Position {
    /// The position after `before`.
    fn after(before: &str) -> Self {
        match before.split_once("://") {
            _ if before.is_empty() => Self::Base,
            _ if before.contains(['?', '#']) => Self::Query,
            Some((_, rest)) if !rest.contains('/') => Self::Host,
            _ => Self::Path,
        }
    }
}

pub(super) fn assemble(segments: &[Segment<'_>], rules: ValueRules) -> Result<String, String> {
    let mut address = Address::default();
    for segment in segments {
        if segment.format == Format::Raw {
            address.add_literal(&segment.text());
            continue;
        }
        let encoded = encoded(segment, address.text(), rules).map_err(|why| segment.refusal(&why))?;
        address.add_value(segment.name(), &encoded, matches!(segment.value, Val::Null));
        address.check_length()?;
    }
    address.check()?;
    Ok(address.into_text())
}

/// The text of `segment` after the beginning `before`.
fn encoded(segment: &Segment<'_>, before: &str, rules: ValueRules) -> Result<String, Unfit> {
    let text = segment.text();
    match Position::after(before) {
        Position::Base => Ok(text),
        Position::Query => in_query(segment, before, rules),
        _ if is_encoded(segment, rules)? => Ok(text),
        Position::Host => {
            // Directly after a name, a dot would lead to another domain.
            let signs = if before.ends_with(char::is_alphanumeric) { "-_" } else { "-_.:[]" };
            match text.chars().find(|letter| !letter.is_alphanumeric() && !signs.contains(*letter)) {
                Some(sign) => Err(format!("has {sign:?}, so it would go beyond its part of the host; {AS_IT_IS}")),
                None => Ok(text),
            }
        }
        Position::Path if rules == ValueRules::Checked => {
            check_earlier(rules, text.contains(['/', '\\', '?', '#', '%'])).map(|()| text)
        }
        Position::Path if text.contains('/') => Err("has a slash, so it would be several segments of the address; end its expression with `| @uri` if the server takes an encoded slash, or with `| raw` if it is meant as a path".to_owned()),
        Position::Path => Ok(percent_encoded(&text)),
    }
}

/// The text of `segment` in a query or a form that begins with `before`.
pub(super) fn in_query(segment: &Segment<'_>, before: &str, rules: ValueRules) -> Result<String, Unfit> {
    let text = segment.text();
    if is_encoded(segment, rules)? {
        return Ok(text);
    }
    if rules == ValueRules::Checked {
        return check_earlier(rules, text.contains(['&', '#', '+', '%'])).map(|()| text);
    }

    let is_name = !before.rsplit(['?', '&']).next().unwrap_or_default().contains(['=', '#']);
    if is_name && text.contains('=') {
        return Err(format!(
            "has `=`, but stands in the name of a parameter, so it would be no name and value; {AS_IT_IS}"
        ));
    }
    Ok(percent_encoded(&text))
}

/// Whether the expression of `segment` has done the encoding.
fn is_encoded(segment: &Segment<'_>, rules: ValueRules) -> Result<bool, Unfit> {
    match segment.format {
        Format::PartlyUri => check_partly_encoded(rules, "@uri").map(|()| true),
        _ => Ok(segment.is_ready_for(Format::Uri)),
    }
}

fn percent_encoded(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    encode(text, &mut encoded);
    encoded
}
