//! Values in an address. The first one is its base. Each later one is a part of the host, one segment or one value of the query.

use super::{Format, Segment, Unfit, check_earlier};
use crate::expr::uri::{Address, encode};
use crate::expr::{Val, ValueRules};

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
        let text = segment.text();
        if segment.format == Format::Raw {
            address.add_literal(&text);
            continue;
        }
        let encoded = match segment.is_ready_for(Format::Uri) {
            true => text,
            false => encoded(text, address.text(), rules).map_err(|why| segment.refusal(&why))?,
        };
        address.add_value(segment.name(), &encoded, matches!(segment.value, Val::Null));
        address.check_length()?;
    }
    address.check()?;
    Ok(address.into_text())
}

/// The form of `text` after the beginning `before`.
fn encoded(text: String, before: &str, rules: ValueRules) -> Result<String, Unfit> {
    const AS_IT_IS: &str = "if it is meant to, end its expression with `| raw`";
    match Position::after(before) {
        Position::Base => return Ok(text),
        Position::Host => {
            // Directly after a name, a dot would lead to another domain.
            let signs = if before.ends_with(char::is_alphanumeric) { "-_" } else { "-_.:[]" };
            return match text.chars().find(|letter| !letter.is_alphanumeric() && !signs.contains(*letter)) {
                Some(sign) => Err(format!("has {sign:?}, so it would go beyond its part of the host; {AS_IT_IS}")),
                None => Ok(text),
            };
        }
        Position::Path => {
            check_earlier(rules, text.contains(['/', '\\', '?', '#', '%']))?;
            if text.contains('/') {
                return Err(format!("has a slash, so it would be several segments of the address; {AS_IT_IS}"));
            }
        }
        Position::Query => check_earlier(rules, text.contains(QUERY_SIGNS))?,
    }

    let mut encoded = String::with_capacity(text.len());
    encode(&text, &mut encoded);
    Ok(encoded)
}

/// The characters with a meaning in the value of a query.
pub(super) const QUERY_SIGNS: [char; 4] = ['&', '#', '+', '%'];
