//! Finds further columns inside one column of a grid: gaps that are at the same place in all of its lines.

use super::kinds::is_number;
use super::line::{CELL_GAP_EM, Word, gap_em};
use super::piece::{Span, overlaps};

/// The narrowest gap that divides columns, in a font whose spaces are narrower.
const NARROW_GAP_EM: f64 = 0.45;
/// Most lines above the columns with a title that spans them.
const SPANNING_LINES_MAX: usize = 5;
/// The lines with numbers on both sides that show a gap without the help of titles.
const NUMERIC_LINES_MIN: usize = 2;

/// The columns inside one column.
pub(super) struct Division {
    /// From left to right. There are at least two.
    pub(super) parts: Vec<Span>,
    /// The number of lines at the top that do not fit them.
    pub(super) spanning: usize,
}

/// How to divide a column with these `lines` of words, from top to bottom. None of them is empty.
pub(super) fn divide(lines: &[Vec<&Word>]) -> Option<Division> {
    let gap = if is_typewritten(lines) { CELL_GAP_EM } else { NARROW_GAP_EM };
    (0..=SPANNING_LINES_MAX.min(lines.len())).find_map(|spanning| {
        let rest = &lines[spanning..];
        let parts = parts(rest, gap);
        let has_all = |line: &&Vec<&Word>, fits: fn(&str) -> bool| {
            parts.iter().all(|part| line.iter().any(|word| overlaps(*part, extent(word)) && fits(&word.glyph.text)))
        };
        let count = |fits| rest.iter().filter(|line| has_all(line, fits)).count();
        let has_content = |text: &str| text.contains(char::is_alphanumeric);

        let has_titles = spanning == 0
            && rest.first().is_some_and(|first| has_all(&first, |text| text.contains(char::is_alphabetic)))
            && rest[1..].iter().any(|line| line.iter().any(|word| is_number(&word.glyph.text)))
            && count(has_content) > if self::parts(rest, CELL_GAP_EM).len() == parts.len() { 1 } else { 2 };
        let is_numeric = count(is_number) >= NUMERIC_LINES_MIN && self::parts(rest, CELL_GAP_EM).len() == parts.len();
        (parts.len() > 1 && (has_titles || is_numeric)).then_some(Division { parts, spanning })
    })
}

fn extent(word: &Word) -> Span {
    (word.bounds.left, word.bounds.right)
}

/// Whether all letters have the same width. A space is as wide then, and the spaces of several lines often lie below each other.
pub(super) fn is_typewritten(lines: &[Vec<&Word>]) -> bool {
    let width = |word: &&Word| {
        (word.bounds.right - word.bounds.left) / word.glyph.size / word.glyph.text.trim().chars().count().max(1) as f64
    };
    let widths = || lines.iter().flatten().map(width);
    widths().fold(0.0, f64::max) < 1.02 * widths().fold(f64::MAX, f64::min)
}

/// The extents of the words in `lines`, joined where less than `gap` lies between them in any line or across lines.
fn parts(lines: &[Vec<&Word>], gap: f64) -> Vec<Span> {
    let mut words: Vec<&Word> = lines.iter().flatten().copied().collect();
    words.sort_by(|a, b| a.bounds.left.total_cmp(&b.bounds.left));

    let mut parts: Vec<(f64, &Word)> = Vec::new();
    for word in words {
        match parts.last_mut() {
            Some((_, last)) if gap_em(last, word) < gap => {
                *last = if word.bounds.right > last.bounds.right { word } else { last };
            }
            _ => parts.push((word.bounds.left, word)),
        }
    }
    parts.into_iter().map(|(left, last)| (left, last.bounds.right)).collect()
}
