//! Values in XML and HTML. Each is text of an element, or a part of a quoted attribute.

use super::address::in_query;
use super::{Format, Segment, Unfit, check_earlier, check_partly_encoded, is_inert};
use crate::expr::ValueRules;

/// Where the author's text has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Position {
    Text,
    Tag,
    /// In the value of an attribute with this quote.
    Attribute(char),
    /// In a part without escapes, until this text.
    Verbatim(&'static str),
}

/// The beginnings and ends of the parts without escapes.
const VERBATIM: [(&str, &str); 4] =
    [("<![CDATA[", CDATA_END), ("<!--", "-->"), ("<script", "</script"), ("<style", "</style")];
const CDATA_END: &str = "]]>";

impl Position {
    /// The position after `text`.
    fn after(mut self, text: &str) -> Self {
        for (index, letter) in text.char_indices() {
            let begins =
                |word: &str| text[index..].get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word));
            // `<scripture>` is an ordinary element.
            let opens = |word: &str| {
                begins(word)
                    && (word.starts_with("<!") || !text[index + word.len()..].starts_with(char::is_alphanumeric))
            };
            self = match (self, letter) {
                (Self::Text, '<') => {
                    VERBATIM.iter().find(|(start, _)| opens(start)).map_or(Self::Tag, |(_, end)| Self::Verbatim(end))
                }
                (Self::Tag, '"' | '\'') => Self::Attribute(letter),
                (Self::Tag, '>') => Self::Text,
                (Self::Attribute(quote), _) if quote == letter => Self::Tag,
                (Self::Verbatim(end), _) if begins(end) => Self::Tag,
                (same, _) => same,
            };
        }
        self
    }
}

pub(super) fn assemble(segments: &[Segment<'_>], rules: ValueRules) -> Result<String, String> {
    let mut markup = String::new();
    let mut position = Position::Text;
    let mut read = 0;
    for segment in segments {
        let text = segment.text();
        if segment.is_ready_for(Format::Html) {
            markup.push_str(&text);
            continue;
        }
        if segment.format == Format::PartlyHtml {
            check_partly_encoded(rules, "@html").map_err(|why| segment.refusal(&why))?;
            markup.push_str(&text);
            continue;
        }
        position = position.after(&markup[read..]);
        let text = match position {
            Position::Attribute(quote) => {
                in_attribute(segment, markup.rsplit(quote).next().unwrap_or_default(), rules)?
            }
            _ => text,
        };
        markup.push_str(&escaped(&text, position, rules).map_err(|why| segment.refusal(&why))?);
        read = markup.len();
    }
    Ok(markup)
}

/// The text of `segment` in an attribute that begins with `before`. In the query of a link, it is one value of that.
fn in_attribute(segment: &Segment<'_>, before: &str, rules: ValueRules) -> Result<String, String> {
    let is_in_query = before.starts_with("http") && before.contains('?');
    if is_in_query { in_query(segment, before, rules).map_err(|why| segment.refusal(&why)) } else { Ok(segment.text()) }
}

fn escaped(text: &str, position: Position, rules: ValueRules) -> Result<String, Unfit> {
    if let Some(sign) = text.chars().find(|letter| *letter < ' ' && !"\t\n\r".contains(*letter)) {
        return Err(format!("has the control character {sign:?}, which XML and HTML cannot hold"));
    }
    let quote = match position {
        Position::Text => None,
        Position::Attribute(quote) => Some(quote),
        // Each `>` leaves the section, because it could complete the section's end.
        Position::Verbatim(CDATA_END) => {
            return Ok(text.replace('>', "]]>&gt;<![CDATA[").replace('\r', "]]>&#13;<![CDATA["));
        }
        Position::Tag | Position::Verbatim(_) if is_inert(text) && !text.contains("--") => return Ok(text.to_owned()),
        Position::Tag | Position::Verbatim(_) => {
            return Err("has characters that could become markup there; put it into an element or a quoted attribute"
                .to_owned());
        }
    };
    let has_entity =
        text.split('&').skip(1).any(|rest| rest.split_once(';').is_some_and(|(name, _)| !name.contains(' ')));
    check_earlier(rules, has_entity || text.contains('<') || quote.is_some_and(|quote| text.contains(quote)))?;

    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '\r' => escaped.push_str("&#13;"),
            '"' | '\'' | '\n' | '\t' if quote.is_some() => escaped.push_str(&format!("&#{};", u32::from(letter))),
            _ => escaped.push(letter),
        }
    }
    Ok(escaped)
}
