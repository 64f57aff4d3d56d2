//! Finds tables without vertical lines: consecutive lines of text whose wide gaps lie below each other.

use std::collections::BTreeSet;

use super::line::{self, CELL_GAP_EM, Cells, Line, Word, gap_em, is_number};
use super::piece::{Piece, Span, has_titles, overlaps};
use super::rows::{self, LEADING_EM};
use super::rules::Rules;

/// A gap between known columns divides cells if it is wider than a usual space.
const NARROW_GAP_EM: f64 = 0.4;
/// The largest distance between two lines of a table.
const ROW_DISTANCE_EM: f64 = 3.6;
/// The factor by which a distance between rows may exceed the earlier ones.
const ROW_TOLERANCE: f64 = 1.1;
/// Columns with more words per line are running text.
const WORDS_PER_CELL_MAX: usize = 4;
const CHANCE_LINES_MAX: usize = 2;

/// The lines of a table so far.
struct Block {
    lines: Vec<Line>,
    /// From left to right. They do not overlap.
    columns: Vec<Span>,
    warnings: BTreeSet<String>,
}

pub(super) fn find(lines: Vec<Line>, rules: &Rules, titles: &[String]) -> Vec<Piece> {
    let (mut blocks, mut open) = (Vec::new(), None::<Block>);
    for line in lines {
        let is_header = !titles.is_empty() && has_titles(&phrases(&line).map(line::text).collect::<Vec<_>>(), titles);
        if let Some(block) = open.as_mut().filter(|block| !is_header && block.is_near(&line)) {
            if let Some(cells) = block.cells(&line) {
                block.add(line, &cells);
                continue;
            }
            block.warn_about(&line);
        }
        blocks.extend(open.take());
        let columns: Vec<_> = phrases(&line).map(span).collect();
        open = (columns.len() > 1).then(|| Block { lines: vec![line], columns, warnings: BTreeSet::new() });
    }
    blocks.into_iter().chain(open).filter_map(|block| block.finish(rules)).collect()
}

fn phrases(line: &Line) -> impl Iterator<Item = &[Word]> {
    line.words.chunk_by(|word, next| gap_em(word, next) < CELL_GAP_EM)
}

fn span(words: &[Word]) -> Span {
    (words[0].bounds.left, words.iter().map(|word| word.bounds.right).fold(f64::MIN, f64::max))
}

impl Block {
    fn distance(&self, line: &Line) -> f64 {
        self.lines.last().map_or(0.0, |last| line.y - last.y)
    }

    fn widest_distance(&self) -> Option<f64> {
        self.lines.windows(2).map(|pair| pair[1].y - pair[0].y).reduce(f64::max)
    }

    fn is_near(&self, line: &Line) -> bool {
        self.distance(line)
            < f64::max(ROW_DISTANCE_EM * line.size, ROW_TOLERANCE * self.widest_distance().unwrap_or(0.0))
    }

    /// The extents of the cells of a line, unless the line does not fit the columns.
    fn cells(&self, line: &Line) -> Option<Vec<Span>> {
        let fits = |cell: Span| self.columns.iter().filter(|column| overlaps(**column, cell)).count() <= 1;
        let mut cells = Vec::new();
        for phrase in phrases(line) {
            if fits(span(phrase)) {
                cells.push(span(phrase));
            } else {
                cells.extend(phrase.chunk_by(|word, next| gap_em(word, next) < NARROW_GAP_EM).map(span));
            }
        }
        // Titles that divide the columns start another table, as below the address of an invoice.
        let has_numbers = line.words.iter().any(|word| is_number(&word.glyph.text));
        let is_header = self.lines.len() > 1 && !has_numbers && self.is_divided_by(&cells);
        (!is_header && cells.iter().all(|cell| fits(*cell))).then_some(cells)
    }

    fn is_divided_by(&self, cells: &[Span]) -> bool {
        self.columns.iter().any(|column| cells.iter().filter(|cell| overlaps(*column, **cell)).count() > 1)
    }

    fn add(&mut self, line: Line, cells: &[Span]) {
        if self.is_divided_by(cells) {
            self.warnings.insert(format!("two texts of `{:.60}` are read as one cell", line::text(&line.words)));
        }
        self.lines.push(line);
        self.columns.extend(cells);
        self.columns.sort_by(|a, b| a.0.total_cmp(&b.0));
        self.columns.dedup_by(|next, column| {
            let is_same = overlaps(*column, *next);
            if is_same {
                column.1 = column.1.max(next.1);
            }
            is_same
        });
    }

    /// A line that follows as closely as a row may be one.
    fn warn_about(&mut self, line: &Line) {
        if self.widest_distance().is_some_and(|widest| self.distance(line) < ROW_TOLERANCE * widest) {
            let text = line::text(&line.words);
            self.warnings.insert(format!("it ends before `{text:.60}`, which does not fit its columns"));
        }
    }

    fn divide(&self) -> Vec<Cells> {
        let starts: Vec<_> = self.columns[1..].iter().map(|column| column.0).collect();
        self.lines.iter().map(|line| line.divide(&starts)).collect()
    }

    /// Joins a title without values and the values without a title beside it, as when only one is aligned right.
    fn join_titles(&mut self) {
        let lines = self.divide();
        let is_title = |column: usize| lines.len() > 1 && lines[1..].iter().all(|line| line.texts[column].is_empty());
        let has_no_title = |column: usize| lines[0].texts.get(column).is_some_and(String::is_empty);
        for column in (0..self.columns.len()).rev().filter(|column| is_title(*column)) {
            let left = match (column > 0 && has_no_title(column - 1), has_no_title(column + 1)) {
                (_, true) => column,
                (true, false) => column - 1,
                (false, false) => continue,
            };
            if left + 1 < self.columns.len() {
                self.columns[left].1 = self.columns.remove(left + 1).1;
                let title = &lines[0].texts[column];
                self.warnings.insert(format!("the title `{title:.60}` is not above its values"));
            }
        }
    }

    fn finish(mut self, rules: &Rules) -> Option<Piece> {
        self.join_titles();
        let mut lines = self.divide();
        lines.truncate(length(&lines));
        if is_prose(&lines) {
            return None;
        }
        let (left, right) = (self.columns.first()?.0, self.columns.last()?.1);
        let across = rules.horizontal.iter().filter(|rule| rule.covers(left) && rule.covers(right));
        let heights: Vec<_> = across.map(|rule| rule.at).collect();
        let mut bands = Vec::<Vec<Cells>>::new();
        for line in lines {
            let is_joined = |above: &Cells| !heights.iter().any(|height| (above.y..line.y).contains(height));
            match bands.last_mut().filter(|band| band.last().is_some_and(is_joined)) {
                Some(band) => band.push(line),
                None => bands.push(vec![line]),
            }
        }
        // Fewer lines only set off the titles and the total. The last band may run into the text below the table.
        let last_ruled = if bands.len() > 3 { heights.last().copied() } else { None };
        let mut rows = Vec::new();
        for band in bands {
            let is_row = last_ruled.is_some_and(|last| band[0].y < last) && !rows::has_several(&band);
            if is_row {
                rows.extend(rows::merge(band));
            } else {
                rows.extend(rows::group(band, &mut self.warnings));
            }
        }
        let Self { lines, columns, mut warnings } = self;
        warnings.extend(lines.iter().flat_map(phrases).find_map(line::joined_numbers));
        let top = lines[0].y;
        Some(Piece { pages: Vec::new(), top, columns, rows, is_ruled: false, warnings })
    }
}

/// The number of lines without a short text below the table, which is farther away than a row.
fn length(lines: &[Cells]) -> usize {
    let last = lines.iter().rposition(|line| line.texts[1..].iter().any(|text| !text.is_empty())).unwrap_or(0);
    let distance = |index: usize| lines[index].y - lines[index - 1].y;
    let widest = (1..=last).map(distance).fold(LEADING_EM * lines[last].size, f64::max);
    (last + 1..lines.len()).find(|index| distance(*index) > ROW_TOLERANCE * widest).unwrap_or(lines.len())
}

/// Whether each column is running text, or has only the bullets of a list.
fn is_prose(lines: &[Cells]) -> bool {
    let is_text = |column: usize| {
        let texts = || lines.iter().map(|line| &line.texts[column]).filter(|text| !text.is_empty());
        let word_count: usize = texts().map(|text| text.split(' ').count()).sum();
        word_count > WORDS_PER_CELL_MAX * texts().count()
    };
    let (width, has_letters) = (lines[0].texts.len(), |line: &Cells| line.texts[0].contains(char::is_alphanumeric));
    // The wide spaces of justified text lie below each other by chance, but only in a few lines.
    let cells = || lines.iter().flat_map(|line| &line.texts).filter(|text| !text.is_empty());
    let is_chance = lines.len() <= CHANCE_LINES_MAX
        && !cells().any(|text| is_number(text))
        && cells().any(|text| text.split(' ').count() > WORDS_PER_CELL_MAX);
    width < 2 || is_chance || (0..width).all(is_text) || width == 2 && !lines.iter().any(has_letters)
}
