//! Words at the same height, and the texts that they form in the columns of a table.

use super::doubt::Doubt;
use super::kinds::is_number;
use crate::frame::Bounds;
use crate::layout::{Glyph, text_of_words};

/// Words whose middles are closer than this are in one line.
const LINE_TOLERANCE_EM: f64 = 0.35;
/// A wider gap divides cells. The space of a typewriter font has 0.6.
pub(super) const CELL_GAP_EM: f64 = 0.75;
/// The mark of a footnote is smaller than this share of its text.
const MARK_RATIO: f64 = 0.85;
/// This many dots or dashes in a row lead the eye, and are no text.
const LEADER_SIGNS_MIN: usize = 4;

#[derive(Clone)]
pub(super) struct Word {
    pub(super) glyph: Glyph,
    pub(super) bounds: Bounds,
    /// Whether it runs in the main direction of its page.
    pub(super) is_upright: bool,
}

impl Word {
    pub(super) fn x(&self) -> f64 {
        self.bounds.left.midpoint(self.bounds.right)
    }

    pub(super) fn y(&self) -> f64 {
        self.bounds.top.midpoint(self.bounds.bottom)
    }

    /// Accountants align such a symbol at the left of its cell, far from its amount.
    pub(super) fn is_currency(&self) -> bool {
        matches!(self.glyph.text.trim(), "$" | "£" | "¥")
    }
}

pub(super) struct Line {
    /// From left to right. It is not empty.
    pub(super) words: Vec<Word>,
    pub(super) y: f64,
    pub(super) size: f64,
    /// One for each phrase.
    texts: Vec<String>,
}

/// A line that is divided into columns.
pub(super) struct Cells {
    pub(super) texts: Vec<String>,
    /// Whether a text runs across columns.
    pub(super) is_wide: bool,
    /// The left edge of its first word.
    pub(super) left: f64,
    pub(super) y: f64,
    pub(super) size: f64,
}

impl AsRef<[String]> for Cells {
    fn as_ref(&self) -> &[String] {
        &self.texts
    }
}

impl Line {
    /// Its runs of words without a wide gap.
    pub(super) fn phrases(&self) -> impl Iterator<Item = &[Word]> {
        self.words.chunk_by(|word, next| {
            gap_em(word, next) < CELL_GAP_EM
                || word.is_currency() && !next.glyph.text.contains(char::is_alphabetic) && !next.is_currency()
        })
    }

    /// The texts of its phrases.
    pub(super) fn texts(&self) -> &[String] {
        &self.texts
    }

    /// Its words in each column. `starts` has the left edge of each column but the first.
    pub(super) fn cells(&self, starts: &[f64]) -> Vec<Vec<&Word>> {
        let mut cells = vec![Vec::new(); starts.len() + 1];
        for word in &self.words {
            cells[starts.partition_point(|start| *start <= word.x())].push(word);
        }
        cells
    }

    pub(super) fn divide(&self, starts: &[f64]) -> Cells {
        self.with_texts(self.cells(starts).into_iter().map(text).collect())
    }

    /// Divides a line that runs across columns. A phrase stays whole, in the column of its number or else of its start.
    pub(super) fn divide_by_start(&self, starts: &[f64]) -> Cells {
        let mut texts = vec![String::new(); starts.len() + 1];
        for (phrase, plain) in self.phrases().zip(&self.texts) {
            let x = if is_number(plain) { span(phrase).1 } else { phrase[0].x() };
            let cell = &mut texts[starts.partition_point(|start| *start <= x)];
            *cell = joined(cell, &text(phrase));
        }
        Cells { is_wide: true, ..self.with_texts(texts) }
    }

    fn with_texts(&self, texts: Vec<String>) -> Cells {
        Cells { texts, is_wide: false, left: self.words[0].bounds.left, y: self.y, size: self.size }
    }
}

/// Removes the dots that lead from a label to its value, and the dashes that imitate a line.
pub(super) fn remove_leaders(words: &mut Vec<Word>) {
    let is_dots = |word: &Word| word.glyph.text.trim().chars().all(|sign| ".…".contains(sign));
    let mut kept = Vec::with_capacity(words.len());
    for run in words.chunk_by(|word, next| {
        word.glyph.text.trim().ends_with('.') && is_dots(next) && (0.0..CELL_GAP_EM).contains(&gap_em(word, next))
    }) {
        let text = run[0].glyph.text.trim();
        let label = text.trim_end_matches(['.', '…', '_', '-', '=']);
        let is_leader = text.chars().count() - label.chars().count() + run.len() > LEADER_SIGNS_MIN;
        if !is_leader {
            kept.extend_from_slice(run);
        } else if !label.is_empty() {
            let mut word = run[0].clone();
            // A dot is about half as wide as a letter.
            word.glyph.width *= 2.0 * label.len() as f64 / (label.len() + text.len()) as f64;
            word.bounds.right = word.bounds.right.min(word.bounds.left + word.glyph.width);
            word.glyph.text = label.into();
            kept.push(word);
        }
    }
    *words = kept;
}

/// The lines from top to bottom.
pub(super) fn arrange(mut words: Vec<Word>) -> Vec<Line> {
    words.sort_by(|a, b| a.y().total_cmp(&b.y()));
    let mut lines = Vec::<Line>::new();
    for word in words {
        match lines.last_mut() {
            Some(line) if word.y() - line.y < LINE_TOLERANCE_EM * line.size.max(word.glyph.size) => {
                line.size = line.size.max(word.glyph.size);
                line.words.push(word);
            }
            _ => lines.push(Line { y: word.y(), size: word.glyph.size, words: vec![word], texts: Vec::new() }),
        }
    }
    for line in &mut lines {
        line.words.sort_by(|a, b| a.bounds.left.total_cmp(&b.bounds.left));
        line.texts = line.phrases().map(plain).collect();
    }
    lines
}

/// The left and right edge of `words`, which are not empty.
pub(super) fn span(words: &[Word]) -> (f64, f64) {
    (words[0].bounds.left, words.iter().map(|word| word.bounds.right).fold(f64::MIN, f64::max))
}

/// The text of a cell, with a space between its lines.
pub(super) fn text<'a>(words: impl IntoIterator<Item = &'a Word>) -> String {
    text_of_words(words.into_iter().map(|word| word.glyph.clone())).replace('\n', " ")
}

/// The text of `words` from left to right, which is enough to tell its kind.
pub(super) fn plain(words: &[Word]) -> String {
    words.iter().map(|word| word.glyph.text.trim()).collect::<Vec<_>>().join(" ")
}

pub(super) fn joined(first: &str, second: &str) -> String {
    format!("{first} {second}").trim().to_owned()
}

pub(super) fn gap_em(word: &Word, next: &Word) -> f64 {
    (next.bounds.left - word.bounds.right) / word.glyph.size.min(next.glyph.size)
}

/// The doubt if a cell has two numbers side by side that its text shows like groups of digits: the values of columns
/// without a line between them, or a value and the mark of its footnote.
pub(super) fn joined_numbers<'a>(cell: impl IntoIterator<Item = &'a Word>) -> Option<Doubt> {
    let words: Vec<_> = cell.into_iter().collect();
    words.iter().zip(words.iter().skip(1)).find_map(|(word, next)| {
        let (first, second) = (word.glyph.text.trim(), next.glyph.text.trim());
        let is_beside = (word.bounds.top..word.bounds.bottom).contains(&next.y());
        let is_apart = gap_em(word, next) >= CELL_GAP_EM || next.glyph.size < MARK_RATIO * word.glyph.size;
        (is_beside && is_apart && (is_number(first) || first == "€" && words.len() > 2) && is_number(second))
            .then(|| Doubt::SharedCell(joined(first, second)))
    })
}
