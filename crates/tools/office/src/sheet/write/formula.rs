//! Splits the text of a formula into tokens, to find and to change its references. It does not evaluate anything.

use std::ops::{Range, RangeInclusive};

use fleet_tables::area::Position;
use fleet_tables::find_sheet;

use super::reference::Reference;

pub(super) struct Token<'a> {
    /// The text before a `!`, without quotes: a sheet, `First:Last`, or `[1]Sheet` of another file.
    pub(super) sheet: Option<String>,
    pub(super) kind: Kind<'a>,
    /// Without the sheet.
    pub(super) span: Range<usize>,
}

pub(super) enum Kind<'a> {
    Reference(Reference),
    Name(&'a str),
    Function(&'a str),
    /// A part of a table: its name, which may be missing inside the table, and the rest with its brackets.
    Table(&'a str, &'a str),
    /// A number, a text, a truth value or an error.
    Literal,
    /// An operator, a bracket, or a quote without its partner.
    Sign(char),
}

pub(super) fn tokens(formula: &str) -> impl Iterator<Item = Token<'_>> {
    let mut rest = formula;
    std::iter::from_fn(move || {
        rest = rest.trim_start();
        let sheet = sheet_length(rest).map(|length| {
            let name = &rest[..length];
            rest = &rest[length + 1..];
            let unquoted = name.strip_prefix('\'').and_then(|name| name.strip_suffix('\''));
            unquoted.unwrap_or(name).replace("''", "'")
        });
        let (start, (kind, length)) = (formula.len() - rest.len(), next(rest)?);
        rest = &rest[length..];
        Some(Token { sheet, kind, span: start..start + length })
    })
}

#[cfg(feature = "formulas")]
pub(super) fn functions(formula: &str) -> impl Iterator<Item = &str> {
    tokens(formula).filter_map(|token| if let Kind::Function(name) = token.kind { Some(name) } else { None })
}

/// The name of a function as people write it.
#[cfg(feature = "formulas")]
pub(super) fn plain_name(name: &str) -> String {
    name.to_uppercase().trim_start_matches("_XLFN.").trim_start_matches("_XLWS.").to_owned()
}

/// The formula with other references. `change` also gets the sheet of each, and returns `None` for a lost one.
pub(super) fn with_references(
    formula: &str,
    mut change: impl FnMut(Option<&str>, Reference) -> Option<Reference>,
) -> String {
    let (mut result, mut copied) = (String::new(), 0);
    for Token { sheet, kind, span } in tokens(formula) {
        let Kind::Reference(old) = kind else { continue };
        let new = change(sheet.as_deref(), old);
        if new != Some(old) {
            result += &formula[copied..span.start];
            result += &new.map_or_else(|| "#REF!".to_owned(), |new| new.to_string());
            copied = span.end;
        }
    }
    result + &formula[copied..]
}

/// The formula after a copy `from` one cell `to` another.
pub(super) fn copied(formula: &str, from: Position, to: Position) -> String {
    with_references(formula, |_, reference| reference.copied(from, to))
}

/// The formula with the name of its `table` before each `[Column]` that has none.
pub(super) fn qualified(formula: &str, table: &str) -> String {
    let bare = tokens(formula).filter(|token| token.sheet.is_none() && matches!(token.kind, Kind::Table("", _)));
    let (mut result, mut copied) = (String::new(), 0);
    for Token { span, .. } in bare {
        result.extend([&formula[copied..span.start], table]);
        copied = span.start;
    }
    result + &formula[copied..]
}

/// The references of a formula to its own sheet.
pub(super) fn local_references(formula: &str) -> impl Iterator<Item = Reference> {
    tokens(formula).filter_map(|token| match token {
        Token { sheet: None, kind: Kind::Reference(reference), .. } => Some(reference),
        _ => None,
    })
}

/// The columns and the keywords such as `#Totals` between the brackets of [`Kind::Table`], in lower case.
pub(super) fn table_items(brackets: &str) -> (Vec<String>, Vec<String>) {
    let (mut columns, mut keywords, mut start) = (Vec::new(), Vec::new(), None);
    let (mut item, mut characters) = (String::new(), brackets.char_indices());
    while let Some((at, one)) = characters.next() {
        match one {
            '\'' => item.extend(characters.next().map(|(_, escaped)| escaped)),
            '[' => (item, start) = (String::new(), Some(at + 1)),
            ']' => match start.take().filter(|_| !item.is_empty()) {
                Some(start) if brackets[start..].starts_with('#') => keywords.push(item.to_lowercase()),
                Some(_) => columns.push(item.to_lowercase()),
                None => {}
            },
            _ => item.push(one),
        }
    }
    (columns, keywords)
}

/// Whether a formula in this `row` calculates with the row itself.
pub(super) fn reads_row(formula: &str, row: u32) -> bool {
    tokens(formula).any(|token| match token.kind {
        Kind::Reference(reference) => token.sheet.is_none() && reference.area().rows == (row..=row),
        Kind::Table(_, brackets) => table_items(brackets).1 == ["#this row"],
        Kind::Function(name) => name.eq_ignore_ascii_case("ROW"),
        _ => false,
    })
}

/// The positions of the sheets that a token names: one, or all of `First:Last`.
pub(super) fn named_sheets(sheets: &[String], name: &str) -> Option<RangeInclusive<usize>> {
    let (first, last) = name.split_once(':').unwrap_or((name, name));
    let (first, last) = (find_sheet(sheets, first)?, find_sheet(sheets, last)?);
    Some(first.min(last)..=first.max(last))
}

/// The token at the start of `text`, and its length.
fn next(text: &str) -> Option<(Kind<'_>, usize)> {
    let first = text.chars().next()?;
    let (word, rest) = text.split_at(word_length(text));
    if let Some(length) = brackets_length(rest) {
        return Some((Kind::Table(word, &rest[..length]), word.len() + length));
    }
    let range = || {
        let length = word.len() + 1 + word_length(rest.strip_prefix(':')?);
        let reference = Reference::parse(&text[..length]).filter(|_| !text[length..].starts_with(['(', '[', '!']))?;
        Some((Kind::Reference(reference), length))
    };
    let is_literal = || matches!(first, '0'..='9' | '.') || ["TRUE", "FALSE"].contains(&&*word.to_uppercase());
    Some(match first {
        '"' => quoted_length(text, '"').map_or((Kind::Sign(first), 1), |length| (Kind::Literal, length)),
        '#' if text.starts_with("#N/A") => (Kind::Literal, 4),
        '#' if text.starts_with("#DIV/0!") => (Kind::Literal, 7),
        '#' if word_length(&text[1..]) > 0 => (Kind::Literal, 1 + word_length(&text[1..])),
        _ if word.is_empty() => (Kind::Sign(first), first.len_utf8()),
        _ if rest.starts_with('(') => (Kind::Function(word), word.len()),
        _ => range().unwrap_or_else(|| {
            let other = || if is_literal() { Kind::Literal } else { Kind::Name(word) };
            (Reference::parse(word).map_or_else(other, Kind::Reference), word.len())
        }),
    })
}

/// The length of the sheet at the start of `text`, without its `!`.
fn sheet_length(text: &str) -> Option<usize> {
    let length = quoted_length(text, '\'').unwrap_or_else(|| {
        let file = brackets_length(text).unwrap_or(0);
        let first = file + word_length(&text[file..]);
        text[first..].strip_prefix(':').filter(|_| first > 0).map_or(first, |last| first + 1 + word_length(last))
    });
    (length > 0 && text[length..].starts_with('!')).then_some(length)
}

fn word_length(text: &str) -> usize {
    let is_letter = |one: char| one.is_ascii_alphanumeric() || !one.is_ascii() || "_.\\$?".contains(one);
    text.find(|one| !is_letter(one)).unwrap_or(text.len())
}

/// The length of the quoted text at the start of `text`, in which two quotes stand for one.
fn quoted_length(text: &str, quote: char) -> Option<usize> {
    let mut length = 0;
    while let Some(rest) = text[length..].strip_prefix(quote) {
        length += rest.find(quote)? + 2;
    }
    (length > 0).then_some(length)
}

/// The length of the nested square brackets at the start of `text`, in which `'` escapes a character.
fn brackets_length(text: &str) -> Option<usize> {
    let (mut depth, mut characters) = (1, text.strip_prefix('[')?.char_indices());
    loop {
        match characters.next()? {
            (_, '\'') => _ = characters.next(),
            (_, '[') => depth += 1,
            (at, ']') if depth == 1 => return Some(at + 2),
            (_, ']') => depth -= 1,
            _ => {}
        }
    }
}
