//! Finds the columns of a table without vertical lines. They are divided by gutters that no word of a record crosses.

use super::body::{NARROW_GAP_EM, unite};
use super::gaps::is_typewritten;
use super::kinds::is_number;
use super::line::{CELL_GAP_EM, Line, Word, gap_em};
use super::piece::Span;

/// The columns of the `records`, from left to right. `header` has the lines with their titles.
pub(super) fn find(records: &[&Line], header: &[Line]) -> Vec<Span> {
    let words: Vec<Vec<&Word>> = records.iter().map(|line| line.words.iter().collect()).collect();
    let narrow = if is_typewritten(&words) { CELL_GAP_EM } else { NARROW_GAP_EM };
    let mut parts: Vec<Span> = words.iter().flatten().map(|word| (word.bounds.left, word.bounds.right)).collect();
    unite(&mut parts);

    let mut columns = Vec::<Span>::new();
    for part in parts {
        match columns.last_mut() {
            Some(last) if !divides(*last, part, records, header, narrow) => last.1 = part.1,
            _ => columns.push(part),
        }
    }
    columns
}

/// The words of `line` directly before and after the position `x`.
fn neighbors(line: &Line, x: f64) -> Option<(&Word, &Word)> {
    let after = line.words.partition_point(|word| word.x() < x);
    line.words.get(after.checked_sub(1)?).zip(line.words.get(after))
}

/// Whether the gutter between a `column` and the next `part` is more than spaces that lie below each other by chance.
fn divides(column: Span, part: Span, records: &[&Line], header: &[Line], narrow: f64) -> bool {
    let x = column.1.midpoint(part.0);
    let is_adjacent = |(word, next): &(&Word, &Word)| word.x() > column.0 && next.x() < part.1;
    let pairs: Vec<(&Word, &Word)> = records.iter().filter_map(|line| neighbors(line, x)).filter(is_adjacent).collect();
    let is_wide = |(word, next): &&(&Word, &Word)| gap_em(word, next) >= CELL_GAP_EM && !word.is_currency();
    if 2 * pairs.iter().filter(is_wide).count() >= pairs.len() {
        return true;
    }

    let are_numbers = |(word, next): &(&Word, &Word)| is_number(&word.glyph.text) && is_number(&next.glyph.text);
    let divides_titles = |(word, next): (&Word, &Word)| {
        let reach = CELL_GAP_EM * word.glyph.size;
        gap_em(word, next) >= narrow && (word.bounds.right - reach..next.bounds.left + reach).contains(&x)
    };
    let has_titles = header.iter().filter_map(|line| neighbors(line, x)).any(divides_titles);
    let is_even = pairs.iter().all(|(word, next)| gap_em(word, next) >= narrow && !word.is_currency());
    is_even && (has_titles || pairs.iter().all(are_numbers)) || has_titles && pairs.iter().any(|pair| is_wide(&pair))
}
