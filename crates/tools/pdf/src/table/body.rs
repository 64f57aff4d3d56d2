//! Finds the lines of a table without vertical lines: records whose wide gaps lie below each other, and the text between them.

use std::ops::Range;

use super::kinds::{is_number, is_total, is_value, is_word};
use super::line::{self, Line, Word, gap_em, span};
use super::piece::{Span, has_titles, overlaps};

/// A gap between known columns divides cells if it is wider than a usual space.
pub(super) const NARROW_GAP_EM: f64 = 0.4;
/// The largest distance between two lines of a table.
const ROW_DISTANCE_EM: f64 = 3.6;
/// The factor by which a distance between rows may exceed the earlier ones.
const ROW_TOLERANCE: f64 = 1.1;
/// Most lines between two records that do not fit the columns.
const STRAY_LINES_MAX: usize = 3;
/// Edges that differ by fewer points are aligned.
const ALIGNMENT_TOLERANCE: f64 = 1.0;

/// The lines from the first record of a table to its last one.
pub(super) struct Body {
    pub(super) lines: Range<usize>,
    /// The indexes of the lines with several cells that fit the columns.
    pub(super) records: Vec<usize>,
    /// From left to right. They do not overlap.
    columns: Vec<Span>,
    /// The places of numbers. It is empty for a table of words.
    numbers: Vec<Span>,
}

/// Whether `line` has a value, and another text beside it.
pub(super) fn is_record(line: &Line) -> bool {
    line.texts().len() > 1 && line.texts().iter().any(|text| is_value(text))
}

impl Body {
    /// Starts at the line with the index `first`. A line with the wanted `titles` ends it.
    pub(super) fn grow(lines: &[Line], first: usize, titles: &[String]) -> Self {
        let mut body = Self { lines: first..first, records: Vec::new(), columns: Vec::new(), numbers: Vec::new() };
        body.add(first, &lines[first].phrases().collect::<Vec<_>>());
        let has_numbers = is_record(&lines[first]);

        let mut widest: f64 = 0.0;
        let mut strays = 0;
        for (index, line) in lines.iter().enumerate().skip(first + 1) {
            let distance = line.y - lines[index - 1].y;
            let is_wanted = !titles.is_empty() && has_titles(line.texts(), titles);
            let is_far = distance > f64::max(ROW_DISTANCE_EM * line.size, ROW_TOLERANCE * widest);
            if is_far || is_wanted || body.is_footer(line) || has_numbers && body.is_header(line) {
                break;
            }
            widest = widest.max(distance);

            match body.cells(line) {
                Some(cells)
                    if body.has_number_in_column(&cells) && !line.texts().iter().all(|text| is_word(text))
                        || !has_numbers && cells.len() > 1 =>
                {
                    if index > body.lines.end && body.is_foreign(&cells) {
                        break;
                    }
                    body.add(index, &cells);
                    strays = 0;
                }
                Some(_) => {}
                None if is_record(line) && is_total(line.texts()) => body.lines.end = index + 1,
                None if is_record(line) || !has_numbers || strays == STRAY_LINES_MAX => break,
                None => strays += 1,
            }
        }
        body
    }

    /// Whether `line` has the titles of another table: words or years above the numbers, or more texts than there are columns.
    fn is_header(&self, line: &Line) -> bool {
        if line.texts().len() < 2 || is_record(line) {
            return false;
        }

        let years = line.texts().iter().filter(|text| is_number(text) && text.len() >= 4).count();
        let titles = line.phrases().zip(line.texts()).filter(|(_, text)| is_word(text) || years > 1);
        let titles: Vec<Span> = titles.map(|(phrase, _)| span(phrase)).collect();
        let later = || self.columns[1..].iter().filter(|column| self.holds_numbers(**column));
        let titled = later().filter(|column| titles.iter().any(|title| overlaps(*title, **column))).count();
        2 * titled > later().count() || line.texts().len() > self.columns.len()
    }

    /// Whether `line` has several texts without a value, most of which are aligned with no column.
    fn is_footer(&self, line: &Line) -> bool {
        let is_aligned = |(left, right): Span| {
            let offset = |column: &Span| {
                (column.0 - left)
                    .abs()
                    .min((column.1 - right).abs())
                    .min((column.0 + column.1 - left - right).abs() / 2.0)
            };
            self.columns.iter().any(|column| offset(column) < line.size)
        };
        let count = line.texts().len();
        count > 2 && !is_record(line) && 2 * line.phrases().filter(|phrase| is_aligned(span(phrase))).count() < count
    }

    fn holds_numbers(&self, place: Span) -> bool {
        self.numbers.iter().any(|number| overlaps(*number, place))
    }

    fn has_number_in_column(&self, cells: &[&[Word]]) -> bool {
        let is_in_column = |cell: &&[Word]| {
            let text = line::plain(cell);
            let is_missing = cells.len() > 2 && !text.contains(char::is_alphanumeric);
            let is_later = cells.len() > 1 || !overlaps(self.columns[0], span(cell));
            is_later && (is_number(&text) || is_missing) && self.holds_numbers(span(cell))
        };
        cells.iter().any(is_in_column)
    }

    /// Whether most `cells` lie beside the columns.
    fn is_foreign(&self, cells: &[&[Word]]) -> bool {
        2 * cells.iter().filter(|cell| self.count_below(span(cell)) == 0).count() > cells.len()
    }

    fn count_below(&self, place: Span) -> usize {
        self.columns.iter().filter(|column| overlaps(**column, place)).count()
    }

    /// The cells of `line`, unless it does not fit the columns.
    pub(super) fn cells<'a>(&self, line: &'a Line) -> Option<Vec<&'a [Word]>> {
        let is_edge = |word: &Word, next: &Word| {
            let is_aligned = |column: &Span| (column.0 - next.bounds.left).abs() < ALIGNMENT_TOLERANCE;
            let are_numbers = is_number(&word.glyph.text) && is_number(&next.glyph.text);
            let is_between = self.count_below((word.bounds.right, next.bounds.left)) == 0;
            gap_em(word, next) >= NARROW_GAP_EM
                || line.texts().len() > 1 && (self.columns.iter().any(is_aligned) || are_numbers && is_between)
        };
        let mut cells = Vec::new();
        for phrase in line.phrases() {
            if self.count_below(span(phrase)) <= 1 {
                cells.push(phrase);
            } else {
                cells.extend(phrase.chunk_by(|word, next| !is_edge(word, next)));
            }
        }
        cells.iter().all(|cell| self.count_below(span(cell)) <= 1).then_some(cells)
    }

    fn add(&mut self, index: usize, cells: &[&[Word]]) {
        self.lines.end = index + 1;
        self.records.push(index);
        self.columns.extend(cells.iter().map(|cell| span(cell)));
        unite(&mut self.columns);
        self.numbers.extend(cells.iter().filter(|cell| is_number(&line::plain(cell))).map(|cell| span(cell)));
        unite(&mut self.numbers);
    }
}

/// Sorts `spans`, and joins those that overlap.
pub(super) fn unite(spans: &mut Vec<Span>) {
    spans.sort_by(|a, b| a.0.total_cmp(&b.0));
    spans.dedup_by(|next, kept| {
        let is_same = overlaps(*kept, *next) || next.1 <= kept.1;
        if is_same {
            kept.1 = kept.1.max(next.1);
        }
        is_same
    });
}
