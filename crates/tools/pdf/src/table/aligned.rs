//! Finds tables without vertical lines. The [`body`] gives the [`columns`], and the lines above it their [`titles`].

use std::ops::Range;

use super::body::{self, Body};
use super::doubt::Doubt;
use super::kinds::{self, begins_with_titles, filled, is_number};
use super::line::{self, Cells, Line, Word, gap_em, span};
use super::piece::{Piece, Span, has_titles, overlaps};
use super::rows::{self, LEADING_EM};
use super::rules::Rules;
use super::{columns, titles};

/// Columns with more words per line may be running text.
const WORDS_PER_CELL_MAX: usize = 4;
/// A wider gap is more than two spaces of a typewriter font.
const WIDE_GAP_EM: f64 = 1.5;
/// A table of words needs this many columns and records, and a line below its titles.
const WORD_TABLE_SIZE_MIN: usize = 3;

/// The lines of a page that are not in a grid.
pub(super) struct Finder<'a> {
    pub(super) lines: &'a [Line],
    pub(super) rules: &'a Rules,
    /// The titles of the wanted table.
    pub(super) wanted: &'a [String],
}

impl Finder<'_> {
    /// The pieces with numbers, and those of words among the remaining lines.
    pub(super) fn pieces(&self) -> Vec<Piece> {
        let mut pieces = Vec::new();
        let mut free = 0;
        let mut index = 0;
        while index < self.lines.len() {
            let found = body::is_record(&self.lines[index]).then(|| self.with_numbers(free, index)).flatten();
            let Some((piece, lines)) = found else {
                index += 1;
                continue;
            };
            pieces.extend(self.of_words(free..lines.start));
            pieces.push(piece);
            index = lines.end;
            free = lines.end;
        }
        pieces.extend(self.of_words(free..self.lines.len()));
        pieces
    }

    /// The piece whose `first` record has this index, and its lines. Those before the index `free` are taken.
    fn with_numbers(&self, free: usize, first: usize) -> Option<(Piece, Range<usize>)> {
        let body = Body::grow(self.lines, first, self.wanted);
        let records: Vec<&Line> = body.records.iter().map(|index| &self.lines[*index]).collect();
        let plain = columns::find(&records, &[]);
        let cells: Vec<Cells> = records.iter().map(|line| line.divide(&edges(&plain))).collect();
        let is_wanted = !self.wanted.is_empty() && has_titles(records[0].texts(), self.wanted);
        if is_wanted || begins_with_titles(&cells) {
            return None;
        }

        let extent = (plain.first()?.0, plain.last()?.1);
        let header = titles::locate(&self.lines[free..first], records[0].y, extent, self.rules);
        let header = header.map(|lines| free + lines.start..free + lines.end);
        let titled = header.map(|header| self.read(header, &body)).filter(|(piece, _)| piece.has_fitting_titles());
        Some(titled.unwrap_or_else(|| self.read(first..first, &body)))
    }

    /// The tables without numbers among these `lines`. Their first line has the titles.
    fn of_words(&self, lines: Range<usize>) -> Vec<Piece> {
        let finder = Finder { lines: &self.lines[..lines.end], ..*self };
        let mut pieces = Vec::new();
        let mut index = lines.start;
        while index + 1 < lines.end {
            let (header, first) = (&self.lines[index], &self.lines[index + 1]);
            let body = (header.texts().len() > 1).then(|| Body::grow(finder.lines, index, self.wanted));
            let Some(mut body) = body.filter(|body| body.records.len() > 1) else {
                index += 1;
                continue;
            };
            body.records.remove(0);
            let (mut piece, used) = finder.read(index..index + 1, &body);
            let is_underlined = self.rules_across(&piece.columns).any(|height| (header.y..first.y).contains(&height));
            let is_prose = piece.titles.iter().flatten().any(|title| title.split(' ').count() > 2 * WORDS_PER_CELL_MAX);
            piece.is_layout =
                is_prose || !is_underlined || piece.columns.len().min(piece.rows.len()) < WORD_TABLE_SIZE_MIN;
            pieces.push(piece);
            index = used.end;
        }
        pieces
    }

    /// The heights of the lines across all `columns`.
    fn rules_across(&self, columns: &[Span]) -> impl Iterator<Item = f64> {
        let ends =
            [columns.first(), columns.last()].map(|column| column.map_or(0.0, |(left, right)| left.midpoint(*right)));
        self.rules.horizontal.iter().filter(move |rule| ends.iter().all(|end| rule.covers(*end))).map(|rule| rule.at)
    }

    /// The piece with the lines of this `header` and `body`, and all its lines.
    fn read(&self, header: Range<usize>, body: &Body) -> (Piece, Range<usize>) {
        let records: Vec<&Line> = body.records.iter().map(|index| &self.lines[*index]).collect();
        let mut columns = columns::find(&records, &self.lines[header.clone()]);
        let (mut names, doubt) = titles::name(&self.lines[header.clone()], &mut columns, self.rules);
        if !header.is_empty() {
            join_parts(&records, &mut columns, &mut names);
        }

        let heights: Vec<f64> = self.rules_across(&columns).collect();
        let end = self.end_of_last_row(body, &heights);
        let edges = edges(&columns);
        let divide = |index: usize| match &self.lines[index] {
            line if body.cells(line).is_some() => line.divide(&edges),
            line => line.divide_by_start(&edges),
        };
        let lines: Vec<Cells> = (header.end..end).map(divide).collect();
        let shared =
            |line: &&Line| line.cells(&edges).iter().find_map(|cell| line::joined_numbers(cell.iter().copied()));
        let doubt = running_text(&lines, &names)
            .or_else(|| records.iter().find_map(shared))
            .or(doubt)
            .or_else(|| two_texts(&records, &edges));

        let piece = Piece {
            top: self.lines[header.start].y,
            columns,
            titles: (!header.is_empty()).then_some(names),
            rows: rows::group(lines, &heights),
            doubt,
            ..Piece::default()
        };
        (piece, header.start..end)
    }

    /// The index after the lines that continue the last record. `heights` are those of the drawn lines.
    fn end_of_last_row(&self, body: &Body, heights: &[f64]) -> usize {
        let distance = |index: usize| self.lines[index].y - self.lines[index - 1].y;
        let within = || body.lines.clone().skip(1);
        let between_records = within().filter(|index| body.records.binary_search(index).is_ok()).map(distance);
        let row_distance = between_records.reduce(f64::min).unwrap_or(f64::MAX);
        let wrap_distance = within().filter(|index| body.records.binary_search(index).is_err()).map(distance);
        let wrap_distance = wrap_distance.filter(|distance| *distance < row_distance).fold(0.0, f64::max);

        let first = &self.lines[body.records[0]];
        let is_detail = |line: &Line| {
            let mut texts = first.phrases().zip(first.texts()).skip(1).filter(|(_, text)| kinds::is_word(text));
            line.texts().len() == 1 && texts.any(|(phrase, _)| (span(phrase).0 - span(&line.words).0).abs() < 1.0)
        };
        let continues = |index: &usize| {
            let line = &self.lines[*index];
            let is_ruled_off = heights.iter().any(|height| (self.lines[*index - 1].y..line.y).contains(height));
            let is_close = distance(*index) < f64::min(LEADING_EM * line.size, rows::WRAPPED_RATIO * row_distance)
                || distance(*index) < 1.05 * wrap_distance
                || distance(*index) < rows::DETAIL_DISTANCE_EM * line.size && is_detail(line)
                || distance(*index) < LEADING_EM * line.size && line.texts()[0].starts_with(char::is_lowercase);
            is_close && !is_ruled_off && !body::is_record(line) && body.cells(line).is_some()
        };
        body.lines.end + (body.lines.end..self.lines.len()).take_while(continues).count()
    }
}

/// The positions between the `columns`. A wrapped text may fill the gap after its column.
fn edges(columns: &[Span]) -> Vec<f64> {
    columns.windows(2).map(|pair| pair[1].0.max(pair[0].1)).collect()
}

/// Joins neighbors that are one column: they share a title, or one has no title and no values of its own.
fn join_parts(records: &[&Line], columns: &mut Vec<Span>, names: &mut Vec<String>) {
    for right in (1..columns.len()).rev() {
        let left = right - 1;
        let cells = |line: &&Line| {
            let texts = line.divide(&edges(columns)).texts;
            (texts[left].clone(), texts[right].clone())
        };
        let both: Vec<_> =
            records.iter().map(cells).filter(|(one, other)| !one.is_empty() && !other.is_empty()).collect();
        let are_numbers = both.iter().any(|(one, other)| is_number(one) && is_number(other));
        let is_phrase = |line: &&Line| {
            line.phrases().map(span).any(|phrase| overlaps(phrase, columns[left]) && overlaps(phrase, columns[right]))
        };

        let lacks_title = names[left].is_empty() && left > 0 || names[right].is_empty();
        let is_addition =
            names[right].is_empty() && !both.iter().any(|(one, other)| is_number(one) || is_number(other));
        let is_one = is_addition
            || lacks_title && (both.is_empty() || records.iter().any(is_phrase))
            || names[left] == names[right];
        if is_one && !are_numbers {
            columns[left].1 = columns.remove(right).1;
            let name = names.remove(right);
            if names[left].is_empty() {
                names[left] = name;
            }
        }
    }
}

/// The doubt about a column that has a wide gap beside a number in many `records`.
fn two_texts(records: &[&Line], edges: &[f64]) -> Option<Doubt> {
    (0..=edges.len()).find_map(|column| {
        let cells = records.iter().map(|line| line.cells(edges).swap_remove(column));
        let is_apart = |pair: &[&Word]| {
            gap_em(pair[0], pair[1]) > WIDE_GAP_EM
                && !pair[0].is_currency()
                && pair.iter().any(|word| is_number(&word.glyph.text))
        };
        let is_divided = |cell: &Vec<&Word>| cell.windows(2).any(is_apart);
        let divided: Vec<Vec<&Word>> = cells.filter(is_divided).collect();
        (divided.len() > 1 && 3 * divided.len() > records.len())
            .then(|| Doubt::SharedCell(line::text(divided[0].iter().copied())))
    })
}

/// The doubt about a column without a title whose lines are parts of sentences.
fn running_text(lines: &[Cells], names: &[String]) -> Option<Doubt> {
    let is_part = |text: &&String| text.split(' ').count() > WORDS_PER_CELL_MAX && text.starts_with(char::is_lowercase);
    let lacks_title =
        |column: &usize| names[*column].is_empty() || names[*column].split(' ').count() > WORDS_PER_CELL_MAX;
    (0..names.len()).filter(lacks_title).find_map(|column| {
        let beside = || lines.iter().filter(|line| filled(&line.texts).count() > 1).map(|line| &line.texts[column]);
        let parts: Vec<&String> = beside().filter(is_part).collect();
        let is_text = parts.len() > 1 && 3 * parts.len() >= beside().count() && !kinds::is_numeric(beside());
        is_text.then(|| Doubt::RunningText(parts[0].clone()))
    })
}
