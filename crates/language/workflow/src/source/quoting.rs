//! Explains the syntax errors of YAML that a value without quotes causes: `${ }` and `{{ }}` contain signs of YAML.

use saphyr_parser::Parser;

use super::{Position, saturate};
use crate::text::cut;

/// Most expressions of a line that are examined. Each takes one pass over the text.
const CANDIDATES_MAX: usize = 8;
/// Longest example in a message, bytes.
const EXAMPLE_BYTES_MAX: usize = 60;

/// The expression without quotes that causes the error at `position`, and the advice.
pub(super) fn expression(text: &str, position: Position) -> Option<(Position, String)> {
    let (start, line, before) = line_at(text, position)?;
    let at = |offset: usize| Position { column: saturate(line[..offset].chars().count() + 1), ..position };
    let candidates = line.rmatch_indices("${").map(|(offset, _)| offset).filter(|offset| *offset < before);
    let mut candidates: Vec<usize> = candidates.take(CANDIDATES_MAX).collect();
    candidates.reverse();
    if let Some(offset) = candidates.iter().find(|offset| fails_at_end(&text[..start + **offset + 2], at(**offset + 1)))
    {
        let example = first_expression(&line[*offset..]);
        let advice = format!("`${{ }}` inside brackets needs quotes; put the whole value in quotes, as in '{example}'");
        return Some((at(*offset), advice));
    }
    let offset = *candidates.last()?;
    let example = first_expression(&line[offset..]);
    let is_open = line[offset..before].matches('{').count() > line[offset..before].matches('}').count();
    (is_open && line[before..].starts_with(':')).then(|| {
        (at(offset), format!("`${{ }}` with `: ` needs quotes; put the whole value in quotes, as in '{example}'"))
    })
}

/// Whether `position` is at the second brace of `{{`.
pub(super) fn is_double_brace(text: &str, position: Position) -> bool {
    line_at(text, position)
        .is_some_and(|(_, line, before)| line[..before].ends_with('{') && line[before..].starts_with('{'))
}

/// The line of `position` with its offset in `text`, and the number of its bytes before the position.
fn line_at(text: &str, position: Position) -> Option<(usize, &str, usize)> {
    let index = |number: u32| usize::try_from(number).ok()?.checked_sub(1);
    let start: usize = text.split_inclusive('\n').take(index(position.line)?).map(str::len).sum();
    let line = text[start..].lines().next()?;
    let before = line.char_indices().nth(index(position.column)?).map_or(line.len(), |(offset, _)| offset);
    Some((start, line, before))
}

/// Whether the parser refuses the last character of `text`, which is at `position`. In quotes, in a comment and outside
/// of brackets, it accepts the brace of `${`.
fn fails_at_end(text: &str, position: Position) -> bool {
    let error = Parser::new_from_str(text).find_map(Result::err);
    error.is_some_and(|error| {
        (saturate(error.marker().line()), saturate(error.marker().col() + 1)) == (position.line, position.column)
    })
}

/// The `${ }` at the start of `text`, or a stand-in if it is long or has no end.
fn first_expression(text: &str) -> &str {
    let mut depth = 0_usize;
    let closes = |(_, character): &(usize, char)| {
        depth = (depth + usize::from(*character == '{')).saturating_sub(usize::from(*character == '}'));
        *character == '}' && depth == 0
    };
    cut(text, EXAMPLE_BYTES_MAX).char_indices().find(closes).map_or("${ .name }", |(end, _)| &text[..=end])
}
