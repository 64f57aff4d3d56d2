//! Decides which lines of a table form one row, where no drawn line tells it.
//!
//! A line with a number in a column of numbers is the core of a row. The other lines continue the nearer core, or are headings.

use super::kinds::{self, is_number, is_total, is_word, numeric_columns};
use super::line::{Cells, joined};

/// Lines that are closer than this share of the distance between rows belong to one row.
pub(super) const WRAPPED_RATIO: f64 = 0.93;
/// The largest distance between the lines of a wrapped cell.
pub(super) const LEADING_EM: f64 = 1.6;
/// The largest distance between the lines that describe an item.
pub(super) const DETAIL_DISTANCE_EM: f64 = 2.2;
/// The least indentation.
const INDENT_EM: f64 = 0.4;

/// Whether lines between two drawn lines are several rows: a column has mostly numbers, in several lines.
pub(super) fn has_several(lines: &[Cells]) -> bool {
    let is_stacked = |column: usize| {
        let filled = || lines.iter().filter(move |line| !line.texts[column].is_empty());
        let numbers = || filled().filter(|line| is_number(&line.texts[column]));
        2 * numbers().count() > filled().count() && numbers().filter(|line| line.count() > 1).count() > 1
    };
    let width = lines.first().map_or(0, |line| line.texts.len());
    // A single number beside them, such as the amount of a period with two dates, shows that they are one row.
    let is_single = |column: usize| {
        let mut filled = lines.iter().map(|line| &line.texts[column]).filter(|text| !text.is_empty());
        filled.next().is_some_and(|text| is_number(text)) && filled.next().is_none()
    };
    match (0..width).filter(|column| is_stacked(*column)).count() {
        0 => false,
        1 => !(0..width).any(is_single),
        _ => true,
    }
}

/// The rows of `lines`. A heading is a row with one text. `heights` are those of the drawn lines across the table.
pub(super) fn group(lines: Vec<Cells>, heights: &[f64]) -> Vec<Vec<String>> {
    let cores = cores(&lines);
    let Some((&first, &last)) = cores.first().zip(cores.last()) else { return merge(lines).into_iter().collect() };
    let spacing = Spacing::new(&lines, &cores, heights);

    let mut begins_row = vec![false; lines.len() + 1];
    spacing.divide_before(0, first, &mut begins_row);
    for pair in cores.windows(2) {
        let own = spacing.end_of_row(pair[0], pair[1]);
        spacing.divide_before(own, pair[1], &mut begins_row);
    }
    begins_row[last + 1..].fill(false);

    let mut rows = Vec::<Cells>::new();
    for (line, begins_row) in lines.into_iter().zip(begins_row) {
        match rows.last_mut().filter(|_| !begins_row) {
            Some(row) => row.append(line),
            None => rows.push(line),
        }
    }
    rows.into_iter().map(|row| row.texts).collect()
}

/// The indexes of the lines of which each row has one.
fn cores(lines: &[Cells]) -> Vec<usize> {
    let numeric = numeric_columns(lines);
    let values = |line: &Cells| -> Vec<usize> {
        let is_value = |text: &String| is_number(text) || line.count() > 2 && !text.is_empty() && !is_word(text);
        (0..numeric.len()).filter(|column| numeric[*column] && is_value(&line.texts[*column])).collect()
    };

    let mut cores = Vec::new();
    let mut taken = Vec::new();
    for (index, line) in lines.iter().enumerate() {
        let own = values(line);
        let has_label = !line.texts[0].is_empty();
        let is_full = line.count() > 1 && has_label && (!numeric.contains(&true) || line.count() == numeric.len());
        // A statement may have the date in the first line of a row, and the amount in the last one.
        let completes = index > 0
            && line.y - lines[index - 1].y < LEADING_EM * line.size
            && !has_label
            && !is_total(&line.texts)
            && !own.iter().any(|column| taken.contains(column));
        if completes && !cores.is_empty() {
            taken.extend(own);
        } else if is_full || own.iter().any(|column| *column > 0 || line.count() > 1) {
            cores.push(index);
            taken = own;
        }
    }
    cores
}

/// How the lines of a table are spaced.
struct Spacing<'a> {
    lines: &'a [Cells],
    heights: &'a [f64],
    /// The lines of one row are closer than this.
    wrap_distance: f64,
    /// Whether a drawn line follows most rows.
    is_ruled: bool,
    /// Whether a text without values precedes the first row.
    has_headings: bool,
}

impl<'a> Spacing<'a> {
    fn new(lines: &'a [Cells], cores: &[usize], heights: &'a [f64]) -> Self {
        let distance = |index: usize| lines[index].y - lines[index - 1].y;
        let widest = |pair: &[usize]| (pair[0] + 1..=pair[1]).map(distance).fold(0.0, f64::max);
        let row_distance = cores.windows(2).map(widest).reduce(f64::min).unwrap_or(LEADING_EM * lines[0].size);
        let is_divided =
            |pair: &&[usize]| heights.iter().any(|height| (lines[pair[0]].y..lines[pair[1]].y).contains(height));
        let is_ruled = cores.len() > 2 && 4 * cores.windows(2).filter(is_divided).count() >= 3 * (cores.len() - 1);
        let has_headings = cores[0] > 0 && !lines[0].texts[0].is_empty();
        Self { lines, heights, wrap_distance: WRAPPED_RATIO * row_distance, is_ruled, has_headings }
    }

    /// The distance of a line from the one above it. It is infinite across a drawn line.
    fn distance(&self, index: usize) -> f64 {
        let between = self.lines[index - 1].y..self.lines[index].y;
        if self.heights.iter().any(|height| between.contains(height)) {
            f64::INFINITY
        } else {
            between.end - between.start
        }
    }

    /// The index after the lines that continue the row with this `core`, before the `next` one.
    fn end_of_row(&self, core: usize, next: usize) -> usize {
        let widest = (core + 1..=next).map(|index| self.distance(index)).fold(0.0, f64::max);
        let continues = |index: &usize| {
            let distance = self.distance(*index);
            if self.is_ruled && widest.is_infinite() {
                return distance.is_finite();
            }
            let line = &self.lines[*index];
            let is_near = distance < LEADING_EM * line.size;
            let is_detail = line.texts[0].is_empty()
                && distance < DETAIL_DISTANCE_EM * line.size
                && self.wrap_distance <= distance
                && line.is_below_texts_of(&self.lines[core]);
            is_detail
                || distance < self.wrap_distance.min(WRAPPED_RATIO * widest)
                || is_near && distance < WRAPPED_RATIO * widest && !self.is_heading(*index, core)
                || is_near && widest < distance / WRAPPED_RATIO && self.reads_as_end(*index, core, next)
        };
        core + 1 + (core + 1..next).take_while(continues).count()
    }

    /// Whether a line stands further left than the row with this `core`, or announces rows.
    fn is_heading(&self, index: usize, core: usize) -> bool {
        let line = &self.lines[index];
        let is_label = line.count() == 1 && !line.texts[0].is_empty();
        is_label && (line.left < self.lines[core].left - INDENT_EM * line.size || line.texts[0].ends_with(':'))
    }

    /// Whether a line that is as far from the `core` above as from the `next` one continues the upper row.
    fn reads_as_end(&self, index: usize, core: usize, next: usize) -> bool {
        let line = &self.lines[index];
        let is_indented = line.left > self.lines[core].left + INDENT_EM * line.size;
        if line.texts[0].is_empty() || line.texts[0].starts_with(char::is_lowercase) {
            return true;
        }
        let precedes_indent = self.lines[next].left > line.left + INDENT_EM * line.size;
        !self.is_heading(index, core)
            && !self.reads_as_start(next)
            && !precedes_indent
            && (is_indented || !self.has_headings && !line.is_wide)
    }

    /// Whether the label of a line continues the line above it.
    fn reads_as_start(&self, index: usize) -> bool {
        let label = &self.lines[index].texts[0];
        label.starts_with(char::is_lowercase) && !self.lines[index - 1].texts[0].ends_with(':')
    }

    /// Divides the lines from `start` to the `core` into headings and the beginning of its row.
    fn divide_before(&self, start: usize, core: usize, begins_row: &mut [bool]) {
        let is_joined = |index: &usize| {
            let distance = self.distance(*index);
            let is_near = distance < LEADING_EM * self.lines[*index].size;
            distance < self.wrap_distance || is_near && self.reads_as_start(*index) || self.is_ruled && is_near
        };
        let first = core - (start + 1..=core).rev().take_while(is_joined).count();
        begins_row[start..=first].fill(true);
    }
}

/// The lines between two drawn lines as records: each begins after a wide gap, in all columns at once.
pub(super) fn records(lines: Vec<Cells>) -> Vec<Vec<Cells>> {
    let used = (0..lines.first().map_or(0, |line| line.texts.len()))
        .filter(|column| lines.iter().any(|line| !line.texts[*column].is_empty()))
        .count();
    let mut records = Vec::<Vec<Cells>>::new();
    for line in lines {
        let may_begin = used > 1
            && !line.texts[0].is_empty()
            && line.count() == used
            && !line.texts[0].starts_with(char::is_lowercase);
        let continues = |last: &Cells| !may_begin || line.y - last.y < LEADING_EM * line.size;
        match records.last_mut().filter(|record| record.last().is_some_and(continues)) {
            Some(record) => record.push(line),
            None => records.push(vec![line]),
        }
    }
    records
}

/// The lines as one row.
pub(super) fn merge(lines: Vec<Cells>) -> Option<Vec<String>> {
    let mut lines = lines.into_iter();
    let mut row = lines.next()?;
    lines.for_each(|line| row.append(line));
    Some(row.texts)
}

impl Cells {
    fn count(&self) -> usize {
        kinds::filled(&self.texts).count()
    }

    fn is_below_texts_of(&self, above: &Self) -> bool {
        self.texts.iter().zip(&above.texts).all(|(text, above)| text.is_empty() || is_word(above))
    }

    fn append(&mut self, line: Self) {
        for (cell, text) in self.texts.iter_mut().zip(line.texts) {
            *cell = joined(cell, &text);
        }
        self.y = line.y;
    }
}
