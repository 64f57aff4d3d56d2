//! Splits an expression into words and signs.

use std::fmt;
use std::time::Duration;

use super::QueryError;
use crate::limits::TOKENS_MAX;
use crate::series::unquote;

/// The signs, the longer ones first.
const SIGNS: [&str; 21] =
    ["==", "!=", "<=", ">=", "=~", "!~", "<", ">", "=", "+", "-", "*", "/", "%", "(", ")", "{", "}", "[", "]", ","];

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Token {
    /// A name, a number or a duration.
    Word(String),
    Text(String),
    Sign(&'static str),
    End,
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Word(word) => write!(f, "`{word}`"),
            Self::Text(text) => write!(f, "{text:?}"),
            Self::Sign(sign) => write!(f, "`{sign}`"),
            Self::End => f.write_str("the end"),
        }
    }
}

pub(super) fn split(text: &str) -> Result<Vec<Token>, QueryError> {
    let (mut tokens, mut rest) = (Vec::new(), text.trim_start());
    while let Some(first) = rest.chars().next() {
        let offset = text.len() - rest.len();
        if first == '#' {
            rest = rest.split_once('\n').map_or("", |(_, rest)| rest);
        } else if matches!(first, '"' | '\'' | '`') {
            let (value, after) = unquote(&rest[1..], first).ok_or(QueryError::UnclosedText { offset })?;
            tokens.push(Token::Text(value));
            rest = after;
        } else if let Some(sign) = SIGNS.into_iter().find(|sign| rest.starts_with(sign)) {
            tokens.push(Token::Sign(sign));
            rest = &rest[sign.len()..];
        } else {
            let (word, after) = rest.split_at(word_length(rest));
            if word.is_empty() {
                return Err(QueryError::UnsupportedSign { sign: first, offset });
            }
            tokens.push(Token::Word(word.to_owned()));
            rest = after;
        }
        if tokens.len() > TOKENS_MAX {
            return Err(QueryError::TooLong);
        }
        rest = rest.trim_start();
    }
    Ok(tokens)
}

fn word_length(text: &str) -> usize {
    let is_number = text.starts_with(|sign: char| sign.is_ascii_digit());
    let is_part = |(at, sign): &(usize, char)| {
        let is_in_exponent = is_number && matches!(sign, '+' | '-') && text[..*at].ends_with(['e', 'E']);
        sign.is_ascii_alphanumeric() || matches!(sign, '_' | ':' | '.') || is_in_exponent
    };
    text.char_indices().take_while(is_part).count()
}

/// Reads a duration such as `5m` or `1h30m`. Zero needs no unit, and is the default.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, QueryError> {
    if matches!(text.trim(), "" | "0") {
        return Ok(Duration::ZERO);
    }
    fleet_core::duration::parse(text).map_err(|_| QueryError::NotDuration(text.to_owned()))
}
