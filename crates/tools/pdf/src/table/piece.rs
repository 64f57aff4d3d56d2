//! A table, or a part of it, and the decision whether a later part continues it.

use fleet_tables::position_of;

use super::doubt::Doubt;
use super::kinds::{
    filled, is_amount, is_date, is_label, is_number, is_subtotal, is_total, is_value, is_word, numeric_columns, quote,
};
use super::line::joined;
use super::rules::TOLERANCE;

/// Texts that overlap by fewer points only touch.
const TOUCH_TOLERANCE: f64 = 1.0;
/// A longer text is no title.
const TITLE_WORDS_MAX: usize = 20;
/// Without titles, a table needs this many columns and records. Less is a list of labels and values.
const UNTITLED_SIZE_MIN: usize = 3;

/// The left and right edge of a column.
pub(super) type Span = (f64, f64);

#[derive(Default)]
pub(super) struct Piece {
    pub(super) pages: Vec<u32>,
    pub(super) top: f64,
    pub(super) columns: Vec<Span>,
    pub(super) titles: Option<Vec<String>>,
    /// Each has a text for every column.
    pub(super) rows: Vec<Vec<String>>,
    /// Whether drawn lines divide the columns.
    pub(super) is_ruled: bool,
    /// Whether it may be mere text in columns, such as addresses.
    pub(super) is_layout: bool,
    pub(super) doubt: Option<Doubt>,
    /// The texts above and below its rows that are inside its frame.
    pub(super) notes: Vec<String>,
}

pub(super) fn overlaps(a: Span, b: Span) -> bool {
    a.0 + TOUCH_TOLERANCE < b.1 && b.0 + TOUCH_TOLERANCE < a.1
}

pub(super) fn has_titles(row: &[String], titles: &[String]) -> bool {
    titles.iter().all(|title| position_of(row, title).is_some())
}

/// Whether `row` has a label and its value, as in a form.
fn has_label(row: &[String]) -> bool {
    row.iter().any(|text| text.ends_with(':') || text.starts_with(':'))
}

impl Piece {
    /// Its rows with several texts.
    fn records(&self) -> impl Iterator<Item = &Vec<String>> {
        self.rows.iter().filter(|row| filled(row).count() > 1)
    }

    /// The number of texts in a usual record. Totals have fewer.
    pub(super) fn breadth(&self) -> usize {
        let mut counts: Vec<usize> =
            self.records().filter(|row| !is_total(row) && !is_subtotal(row)).map(|row| filled(row).count()).collect();
        counts.sort_unstable();
        counts.get(counts.len() / 2).copied().unwrap_or(0)
    }

    /// The index of the sums and taxes at the end, as below the items of an invoice.
    pub(super) fn start_of_summary(&self) -> usize {
        let breadth = self.breadth();
        let narrow = self.rows.iter().rev().take_while(|row| filled(row).count() < breadth).count();
        let is_sum =
            |index: &usize| is_total(&self.rows[*index]) && self.rows[*index].iter().any(|text| is_number(text));
        (self.rows.len() - narrow..self.rows.len()).find(is_sum).unwrap_or(self.rows.len())
    }

    /// Whether the titles name most columns, and are not the labels and values of a form.
    pub(super) fn has_fitting_titles(&self) -> bool {
        let Some(titles) = &self.titles else { return false };
        let labels = titles.iter().filter(|title| title.contains(": ") || title.ends_with(':')).count();
        let named = titles.iter().filter(|title| is_label(title)).count();
        let has_value = titles.iter().any(|title| is_value(title) && !is_date(title));
        3 * named >= 2 * (titles.len() - usize::from(titles[0].is_empty()))
            && named > 1
            && (self.is_ruled || 3 * labels < named && !has_value)
            && titles.iter().all(|title| title.split(' ').count() <= TITLE_WORDS_MAX)
    }

    /// Whether a person would call it a table.
    pub(super) fn is_evident(&self) -> bool {
        let records = self.records().filter(|row| !is_total(row)).count();
        let is_form = 2 * self.records().filter(|row| has_label(row)).count() > self.records().count();
        let numeric = numeric_columns(&self.rows);
        let is_list = self.columns.len() == 2 && !numeric.get(1).is_some_and(|is_numeric| *is_numeric);
        let is_chance = records == 1 && !self.rows.iter().flatten().any(|text| text.split(' ').any(is_amount));
        if self.is_layout
            || records == 0
            || !self.is_ruled
                && (is_list
                    || is_form
                    || is_chance
                    || 2 * self.breadth() <= self.columns.len() && self.titles.is_none())
        {
            return false;
        }
        let is_full =
            |row: &&Vec<String>| filled(row).count() >= UNTITLED_SIZE_MIN && row.iter().any(|text| is_value(text));
        let full = self.records().filter(is_full).count();
        let has_values = |column: usize| 2 * self.records().filter(|row| is_value(&row[column])).count() > records;
        let is_regular = !numeric.contains(&true) || (0..numeric.len()).any(has_values);
        let is_sparse = !self.is_ruled && (!is_regular || 3 * self.breadth() <= self.columns.len());
        self.has_fitting_titles() && !is_sparse || full >= UNTITLED_SIZE_MIN && 3 * full >= 2 * records
    }

    /// Removes the empty columns that a merged title covers, such as the space between two lines.
    pub(super) fn remove_spacers(&mut self) {
        let Some(titles) = &mut self.titles else { return };
        for column in (0..titles.len()).rev() {
            let is_repeated =
                titles.get(column + 1) == Some(&titles[column]) || titles[..column].last() == Some(&titles[column]);
            if is_repeated && self.rows.iter().all(|row| row[column].is_empty()) {
                titles.remove(column);
                for row in &mut self.rows {
                    row.remove(column);
                }
                self.columns.remove(column);
            }
        }
    }

    /// Makes the row that has the `wanted` titles its header.
    pub(super) fn start_at(&mut self, wanted: &[String]) {
        if wanted.is_empty() || self.titles.as_ref().is_some_and(|titles| has_titles(titles, wanted)) {
            return;
        }
        let Some(start) = self.rows.iter().position(|row| has_titles(row, wanted)) else { return };
        if !self.rows[..start].iter().flatten().any(|text| is_value(text)) {
            self.titles = self.rows.drain(..=start).next_back();
        }
    }

    /// For each column of `next`, the column of this table at the same place.
    fn places(&self, next: &Self) -> Option<Vec<usize>> {
        let is_same = |a: Span, b: Span| {
            if self.is_ruled && next.is_ruled {
                (a.0 - b.0).abs().max((a.1 - b.1).abs()) <= TOLERANCE
            } else {
                overlaps(a, b)
            }
        };
        let place = |span: &Span| {
            let mut matches = (0..self.columns.len()).filter(|index| is_same(self.columns[*index], *span));
            matches.next().filter(|_| matches.next().is_none())
        };
        let places: Vec<usize> = next.columns.iter().map(place).collect::<Option<_>>()?;
        places.is_sorted_by(|a, b| a < b).then_some(places)
    }

    /// Appends `next` if it continues this table, and otherwise returns it.
    pub(super) fn take(&mut self, mut next: Self) -> Option<Self> {
        let is_new_page = self.pages.last() != next.pages.first();
        if next.titles.is_some() && next.titles == self.titles {
            if !is_new_page {
                return Some(next);
            }
            self.append(next, &(0..self.columns.len()).collect::<Vec<_>>());
            return None;
        }

        let numeric = numeric_columns(&self.rows);
        let places = self.places(&next);
        if let Some(titles) = &next.titles {
            // A grid has titles by default. They are a row if they cannot be told from one.
            let is_above_numbers = |(title, is_numeric): (&String, &bool)| *is_numeric && is_word(title);
            let is_row =
                !titles.iter().zip(&numeric).any(is_above_numbers) && !titles.iter().any(|text| is_number(text));
            if !(is_row
                && is_new_page
                && next.is_ruled
                && self.is_ruled
                && next.columns.len() == numeric.len()
                && places.is_some())
            {
                return Some(next);
            }
            next.rows.splice(..0, next.titles.take());
        }

        let is_closed = self.start_of_summary() < self.rows.len() && !is_new_page;
        match places {
            Some(places) if self.is_ruled && next.is_ruled || !is_closed && self.fits(&next, &places) => {
                self.append(next, &places);
                None
            }
            _ => {
                if let Some(row) = next.records().find(|row| !is_closed && self.may_own(row, &next.columns)) {
                    self.doubt.get_or_insert(Doubt::LeftOut { text: quote(row), page: next.pages[0] });
                }
                Some(next)
            }
        }
    }

    /// Whether the first record of `next` has about as many texts as the own ones, with its numbers at the same `places`.
    fn fits(&self, next: &Self, places: &[usize]) -> bool {
        let Some(row) = next.records().next() else { return false };
        let numeric = numeric_columns(&self.rows);
        let cells = || row.iter().zip(places).filter(|(text, place)| !text.is_empty() && numeric[**place]);
        let is_broad = filled(row).count() >= self.breadth()
            || filled(row).count() > 2 && 3 * filled(row).count() > 2 * self.breadth();
        is_broad && cells().count() > 0 && cells().all(|(text, _)| !is_word(text))
    }

    /// Whether `row`, whose texts are at these `places`, may be a record that does not fit the columns.
    fn may_own(&self, row: &[String], places: &[Span]) -> bool {
        let numeric = numeric_columns(&self.rows);
        let is_page_number = |text: &String| filled(row).count() == 2 && text.len() <= 3 && text.parse::<u32>().is_ok();
        let is_aligned = |place: &Span| {
            let is_at = |column: &Span| (column.0 - place.0).abs().min((column.1 - place.1).abs()) < 2.0 * TOLERANCE;
            self.columns.iter().zip(&numeric).skip(1).any(|(column, is_numeric)| *is_numeric && is_at(column))
        };
        let has_value =
            row.iter().zip(places).any(|(text, place)| is_value(text) && !is_page_number(text) && is_aligned(place));
        let has_key = row.iter().zip(places).any(|(text, place)| !text.is_empty() && overlaps(*place, self.columns[0]));
        let is_broad = 2 * filled(row).count() > self.breadth();
        !self.is_ruled
            && has_value
            && has_key
            && is_broad
            && !is_total(row)
            && !has_label(row)
            && !row.iter().any(|text| text.contains(": "))
    }

    fn append(&mut self, next: Self, places: &[usize]) {
        let numeric = numeric_columns(&self.rows);
        for (index, texts) in next.rows.into_iter().enumerate() {
            let mut row = vec![String::new(); self.columns.len()];
            texts.into_iter().zip(places).for_each(|(text, place)| row[*place] = text);

            // The end of a page may divide a row.
            let has_values = row.iter().zip(&numeric).any(|(text, is_numeric)| *is_numeric && !text.is_empty());
            match self.rows.last_mut() {
                Some(last) if index == 0 && row[0].is_empty() && !last[0].is_empty() && !has_values => {
                    last.iter_mut().zip(row).for_each(|(cell, text)| *cell = joined(cell, &text));
                }
                _ => self.rows.push(row),
            }
        }
        self.pages.extend(next.pages);
        self.pages.dedup();
        self.doubt = self.doubt.take().or(next.doubt);
        self.notes.extend(next.notes);
    }
}
