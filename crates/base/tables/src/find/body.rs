//! Judges the rows below the header. The first records show what the columns hold, and a row that fits them is a record.

use serde_json::Value;

use super::cells::{
    Kind, begins_with_digit, breadth, has_label, has_only_names, is_apart, is_bracketed, is_code, is_footnote, is_name,
    is_prose, is_remark, text, values,
};
use super::evidence::{Evidence, SAMPLE_ROWS, prevails};
use super::{AsideKind, Doubt, names, totals};
use crate::Row;
use crate::table::is_blank;

/// How many rows below a possible second header are compared with it.
const SECOND_SAMPLE_ROWS: usize = 6;
/// A row without a key is doubtful if the records have so many times its values.
const STRAY_RATIO: usize = 5;

/// What a row is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Record,
    Aside(AsideKind),
}

/// What the header and the first records show about all records.
struct Shape {
    /// The number of columns up to the last one with a name.
    named: usize,
    /// The number of the header's cells.
    width: usize,
    /// How many values most records have.
    usual: usize,
    /// The column in which most records have their first value.
    key: usize,
    /// For each column, whether it holds numbers or dates.
    has_data: Vec<bool>,
    /// For each column, whether its values read like remarks.
    has_remarks: Vec<bool>,
}

impl Verdict {
    pub(super) fn doubtful(doubt: Doubt) -> Self {
        Self::Aside(AsideKind::Doubtful(doubt))
    }
}

/// The verdict on each of the `rows` below these `titles` and `headers`, which give the columns their `names`.
pub(super) fn judge(rows: &[Row], names: &[Value], titles: &[Row], headers: &[Row]) -> Vec<Verdict> {
    let shape = Shape::of(rows, names);
    if shape.named <= 1 && shape.usual <= 1 {
        return rows.iter().map(|row| shape.check_length(row).unwrap_or(Verdict::Record)).collect();
    }

    let mut verdicts = vec![Verdict::Record; rows.len()];
    for (originals, kind) in [(titles, AsideKind::Title), (headers, AsideKind::Header)] {
        for original in originals {
            let copies = rows.iter().zip(&mut verdicts).filter(|(row, _)| names::repeats(row, original));
            copies.for_each(|(_, verdict)| *verdict = Verdict::Aside(kind.clone()));
        }
    }
    if !headers.is_empty() && verdicts.first() == Some(&Verdict::Record) && shape.has_units(rows) {
        verdicts[0] = units(&rows[0]);
    }

    let is_open = |index: &usize| verdicts[*index] == Verdict::Record;
    let second = (1..rows.len()).filter(is_open).find(|index| shape.begins_table(rows, *index));
    let end = second.unwrap_or(rows.len());
    if let Some(second) = second {
        verdicts[second..].fill(Verdict::doubtful(Doubt::SecondTable));
        verdicts[second] = Verdict::doubtful(Doubt::SecondHeader);
    }

    let notes = shape.start_of_notes(&rows[..end]);
    totals::mark(&rows[..notes], &mut verdicts[..notes]);
    let follows_total = verdicts[..notes].last() == Some(&Verdict::Aside(AsideKind::Total));
    let first_certain = (notes..end).find(|index| follows_total || shape.shows_notes(rows, *index)).unwrap_or(end);
    verdicts[notes..first_certain].fill(Verdict::doubtful(Doubt::Note));
    verdicts[first_certain..end].fill(Verdict::Aside(AsideKind::Note));

    for (index, verdict) in verdicts.iter_mut().enumerate().filter(|(_, verdict)| **verdict == Verdict::Record) {
        if let Some(doubt) = shape.check_length(&rows[index]).or_else(|| shape.check_content(rows, index)) {
            *verdict = doubt;
        }
    }
    verdicts
}

/// A single phrase may also be what an unfinished record has in place of its number.
fn units(row: &Row) -> Verdict {
    let is_phrase = |cell: &Value| is_name(cell) && text(cell).trim().contains(' ');
    if row.filled() == 1 && !is_bracketed(row) && row.cells.iter().any(is_phrase) {
        return Verdict::doubtful(Doubt::Unit);
    }
    Verdict::Aside(AsideKind::Units)
}

impl Shape {
    fn of(rows: &[Row], names: &[Value]) -> Self {
        // A second table must not hide what the first one holds.
        let first_gap = rows.windows(2).take(SAMPLE_ROWS).skip(1).position(|pair| is_apart(&pair[0], &pair[1]));
        let wide = |count: usize| rows.iter().take(count).filter(|row| breadth(row) > 1).collect::<Vec<_>>();
        let first_block = first_gap.map(|gap| wide(gap + 2)).filter(|block| !block.is_empty());
        let mut sample = first_block.unwrap_or_else(|| wide(SAMPLE_ROWS));
        let mut counts: Vec<usize> = sample.iter().map(|row| row.filled()).collect();
        counts.sort_unstable();
        let mut starts: Vec<usize> = sample.iter().filter_map(|row| Some(values(row).next()?.0)).collect();
        starts.sort_unstable();

        let usual = counts.get(counts.len() / 2).copied().filter(|_| names.len() > 1).unwrap_or(1);
        sample.retain(|row| 2 * row.filled() >= usual);

        let cells = |column: usize| sample.iter().filter_map(move |row| row.cells.get(column));
        let has_data = |column| prevails(&cells(column).map(Kind::of).collect::<Vec<_>>(), Kind::is_data);
        Self {
            named: names.iter().rposition(|name| !is_blank(name)).map_or(0, |last| last + 1),
            width: names.len(),
            usual,
            key: starts.get(starts.len() / 2).copied().unwrap_or(0),
            has_data: (0..names.len()).map(has_data).collect(),
            has_remarks: (0..names.len()).map(|column| cells(column).any(is_remark)).collect(),
        }
    }

    fn holds_data(&self, column: usize) -> bool {
        self.has_data.get(column) == Some(&true)
    }

    /// Whether several columns hold numbers or dates, so that a row without any stands out.
    fn is_numeric(&self) -> bool {
        self.has_data.iter().filter(|has_data| **has_data).count() > 1
    }

    /// Whether the first of `rows` has only symbols, or only words above numbers.
    fn has_units(&self, rows: &[Row]) -> bool {
        let named = Evidence::of(rows).named;
        let row = &rows[0];
        let is_symbol = |cell: &Value| cell.is_string() && !text(cell).contains(char::is_alphanumeric);
        let is_unit = |(column, cell): (usize, &Value)| is_symbol(cell) || is_name(cell) && named.contains(&column);
        let has_key = row.cells.first().is_some_and(|first| !is_blank(first) && !is_symbol(first));
        rows.len() > 1 && (is_bracketed(row) && row.filled() > 1 || !has_key && values(row).all(is_unit))
    }

    /// Whether the row at `index` has only names, which do not fit the columns above it.
    fn begins_table(&self, rows: &[Row], index: usize) -> bool {
        let row = &rows[index];
        let is_word = |column: usize| row.cells.get(column).is_some_and(is_name);
        if index + 1 == rows.len() || row.cells.iter().any(begins_with_digit) {
            return false;
        }
        let is_set_off = is_apart(&rows[index - 1], row) || index > 1 && rows[index - 1].filled() == 1;
        let misfits = || (0..self.width).filter(|column| self.has_data[*column] && is_word(*column));
        let misfit_count = misfits().count();
        if !is_set_off && misfit_count < 2 || breadth(row) < 2 || values(row).any(|(_, cell)| Kind::of(cell).is_data())
        {
            return false;
        }

        let below = &rows[index..rows.len().min(index + SECOND_SAMPLE_ROWS)];
        let evidence = Evidence::of(below);
        let is_distinct =
            misfits().all(|column| row.cells.iter().filter(|cell| **cell == row.cells[column]).count() == 1);
        let is_followed = breadth(&below[1]) > 1 && !is_remark(&row.cells[0]);
        let is_unlike = misfit_count > 0 && is_distinct || evidence.shows_header();
        is_followed && is_unlike && evidence.alike == 0 && evidence.allows_header()
    }

    /// Whether the first value of `row` cannot be that of a record.
    fn is_foreign(&self, row: &Row) -> bool {
        let Some((column, cell)) = values(row).next() else { return false };
        let has_spaces = text(cell).trim().contains(' ');
        let is_key = begins_with_digit(cell) || is_code(cell);
        let is_unusual = self.has_remarks.get(column) != Some(&true) && is_remark(cell);
        let is_phrase = row.cells.len() == 1 && has_spaces;
        is_name(cell) && (self.holds_data(column) && !is_key || is_unusual && breadth(row) == 1 || is_phrase)
            || has_label(row)
    }

    /// The position of the notes at the end of `rows`; their length if there are none.
    fn start_of_notes(&self, rows: &[Row]) -> usize {
        let is_narrow = |row: &Row| breadth(row) == 1 || breadth(row) < self.usual || has_label(row);
        let has_remark = |row: &Row| {
            values(row).skip(1).all(|(_, cell)| is_name(cell)) && values(row).any(|(_, cell)| is_remark(cell))
        };
        let has_no_record =
            |row: &Row| (breadth(row) == 1 || self.is_foreign(row)) && !totals::is_labelled(row) || has_remark(row);
        let count = rows.iter().rev().take_while(|row| is_narrow(row) && has_no_record(row)).count();

        let is_worded = |row: &Row| breadth(row) == 1 && values(row).all(|(_, cell)| is_remark(cell));
        let begins_notes = |index: &usize| {
            let row = &rows[*index];
            let is_set_off = *index > 0 && is_apart(&rows[index - 1], row);
            let is_misplaced = row.cells.len() < self.named || values(row).any(|(column, _)| self.holds_data(column));
            let is_continued = breadth(row) == 1 && rows.get(index + 1).is_some_and(is_worded);
            let stands_out = is_set_off || is_continued || self.is_foreign(row);
            let is_text = breadth(row) > 1 && 2 * breadth(row) < self.usual && has_only_names(row);
            is_text && self.holds_data(self.key) && row.cells.get(self.key).is_some_and(is_name)
                || is_set_off && (is_continued || self.is_foreign(row))
                || is_worded(row) && (is_misplaced || self.is_numeric() && stands_out)
        };
        (rows.len() - count..rows.len()).find(begins_notes).unwrap_or(rows.len())
    }

    /// Whether more than its wording shows that the row at `index` is a note. In a list that a robot fills in, the last records
    /// have only their keys, and a key may be as long as a sentence.
    fn shows_notes(&self, rows: &[Row], index: usize) -> bool {
        let row = &rows[index];
        let is_set_off = index > 0 && is_apart(&rows[index - 1], row);
        let is_evident = |(column, cell): (usize, &Value)| {
            is_footnote(cell) || is_remark(cell) && (self.holds_data(column) || row.cells.len() < self.named)
        };
        is_set_off || row.cells.iter().any(is_prose) || values(row).next().is_some_and(is_evident)
    }

    /// In CSV, a missing or surplus separator moves the later values to other columns.
    fn check_length(&self, row: &Row) -> Option<Verdict> {
        let is_long = row.cells.len() > self.width && row.used() > self.width;
        let (count, columns) = if is_long { (row.used(), self.width) } else { (row.cells.len(), self.named) };
        (is_long || count < columns).then(|| Verdict::doubtful(Doubt::Length { count, columns }))
    }

    /// The doubt about a row that lacks what the records have.
    fn check_content(&self, rows: &[Row], index: usize) -> Option<Verdict> {
        let row = &rows[index];
        let (start, first) = values(row).next()?;
        let count = breadth(row);
        let is_doubtful = if count >= self.usual {
            let is_apart = || index + 1 == rows.len() || index > 0 && is_apart(&rows[index - 1], row);
            self.holds_data(start) && !begins_with_digit(first) && is_apart() && self.is_foreign(row)
        } else {
            let is_narrow = (count == 1 || index == 0 && 2 * count < self.usual) && !is_code(first);
            let has_misfit = values(row).any(|(column, _)| self.holds_data(column));
            let is_heading = is_narrow && has_only_names(row) && (has_misfit || self.usual > 2 && self.is_numeric());
            let is_stray = start > self.key && STRAY_RATIO * count <= self.usual;
            is_heading || is_stray || self.is_foreign(row)
        };
        is_doubtful.then(|| Verdict::doubtful(Doubt::Heading))
    }
}
