//! Recognizes the rows of totals with which reports begin or end a group or a table.
//!
//! A label proves nothing, because a company may be called `Total`. Nor does a sum, because small numbers often add up
//! by chance. A row with both is a total, and a row with one of them may be doubtful.

use super::body::Verdict;
use super::cells::{amounts, is_code, is_name, text, values};
use super::{AsideKind, Doubt};
use crate::Row;
use crate::table::is_blank;

/// The words with which reports label a row of totals.
const WORDS: [&str; 27] = [
    "total",
    "totals",
    "subtotal",
    "sum",
    "summe",
    "zwischensumme",
    "gesamtsumme",
    "gesamt",
    "insgesamt",
    "gesamtergebnis",
    "ergebnis",
    "totale",
    "totales",
    "totaal",
    "totalt",
    "summa",
    "suma",
    "razem",
    "celkem",
    "yhteensä",
    "toplam",
    "итого",
    "всего",
    "合計",
    "合计",
    "総数",
    "합계",
];
/// The words that may accompany one of the [`WORDS`] without naming a thing.
const QUALIFIERS: [&str; 5] = ["grand", "sub", "general", "général", "geral"];
/// Labels of summaries that are also names, or parts of other terms.
const AMBIGUOUS_WORDS: [&str; 5] = ["net", "netto", "gross", "brutto", "average"];
/// The words that label a figure which is computed from a total.
const DERIVED_WORDS: [&str; 11] =
    ["vat", "tax", "gst", "mwst", "ust", "tva", "btw", "moms", "average", "mean", "count"];
/// Such words that are also names of people.
const DERIVED_WORDS_OR_NAMES: [&str; 3] = ["iva", "min", "max"];
/// A longer run of rows after a total is another group of records.
const CLOSING_ROWS_MAX: usize = 5;
/// A charge has a rate and an amount. A row with more numbers is a record of a group without a total.
const CHARGE_NUMBERS_MAX: usize = 2;
/// A label has at most so many bytes.
const LABEL_BYTES_MAX: usize = 80;
/// A report adds its amounts before it rounds them, so its total may be off by a cent.
const TOLERANCE: f64 = 0.015;
/// Fewest numbers in a sum.
const TERMS_MIN: usize = 2;
/// Smaller numbers often add up by chance.
const CHANCE_MAX: f64 = 20.0;
/// A longer table is added up only if a label or a gap in its last row suggests a total.
const SUMMARY_ROWS_MAX: usize = 1000;

/// How much the texts of a row suggest a total.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Label {
    None,
    /// Such as `North, Total`, which may also be a category of statistics.
    Inner,
    /// Such as `Total assets`, or the company `Total SE`.
    Partial,
    /// Such as `Grand total:`.
    Whole,
}

/// How well the numbers of a row agree with the sums of other rows.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Agreement {
    None,
    /// It repeats numbers of a single record.
    Copy,
    /// It has one sum, which may be chance.
    Small,
    /// It has one sum that is too large for chance.
    Large,
    /// It has the sums of several columns.
    Several,
}

/// The sums of the columns.
#[derive(Default)]
struct Sums(Vec<Sum>);

/// The sum of a column, as it is read with each of the two decimal marks.
#[derive(Clone, Copy, Default)]
struct Sum {
    values: [f64; 2],
    terms: usize,
}

/// Changes the verdicts on those records among `rows` that are totals, or may be.
pub(super) fn mark(rows: &[Row], verdicts: &mut [Verdict]) {
    let open: Vec<usize> = (0..rows.len()).filter(|index| verdicts[*index] == Verdict::Record).collect();
    let (Some(&first), Some(&last)) = (open.first(), open.last()) else { return };
    let labels: Vec<Label> = rows.iter().map(label).collect();
    let key = values(&rows[first]).next().map_or(0, |(column, _)| column);
    let lacks_key = |row: &Row| row.cells.get(key).is_none_or(is_blank);
    let may_be_total =
        |index: usize| labels[index] == Label::Inner || labels[index] != Label::None && is_bare(&rows[index]);
    let has_label = open.iter().copied().any(may_be_total);
    if !has_label && labels[last] == Label::None && !lacks_key(&rows[last]) && open.len() > SUMMARY_ROWS_MAX {
        return;
    }

    let mut table = Sums::default();
    let mut group = Sums::default();
    let mut has_keys = true;
    let mut unconfirmed = Vec::new();
    let mut closed_groups = Vec::new();
    let mut is_last_confirmed = false;
    for &index in &open {
        let row = &rows[index];
        let is_unnamed = has_keys && lacks_key(row) && !row.cells.iter().any(is_name);
        let begins_closing = leads_to_last(&rows[index..=last]);
        let is_suspect = labels[index] != Label::None || is_unnamed || index == last || begins_closing;
        let sum = if is_suspect { table.compare(row).max(group.compare(row)) } else { Agreement::None };
        let is_total = match labels[index] {
            Label::Whole => is_bare(row) && sum >= Agreement::Copy,
            Label::Partial => {
                is_bare(row) && (sum == Agreement::Several || sum == Agreement::Large && numbers(row) == 1)
            }
            Label::Inner => false,
            Label::None => is_unnamed && index == last && sum >= Agreement::Large,
        };
        let is_summary = sum == Agreement::Several && open.len() > TERMS_MIN + 1 && is_named(row);
        let is_subtotal = begins_closing && sum >= Agreement::Large;
        is_last_confirmed |= is_subtotal;
        if is_total || is_subtotal || is_last_confirmed && index == last {
            verdicts[index] = Verdict::Aside(AsideKind::Total);
            if group.compare(row) > Agreement::None {
                closed_groups.push(index);
            }
        } else if is_summary || sum >= Agreement::Small && (is_unnamed || labels[index] != Label::None) {
            verdicts[index] = Verdict::doubtful(Doubt::Total);
        } else if labels[index] != Label::Inner && may_be_total(index) {
            unconfirmed.push(index);
        }

        if verdicts[index] != Verdict::Record {
            group = Sums::default();
        } else if labels[index] != Label::Whole || !is_bare(row) {
            table.add(row);
            group.add(row);
            has_keys &= !lacks_key(row);
        }
    }

    mark_closing_rows(rows, verdicts, &closed_groups);
    let has_totals = verdicts.contains(&Verdict::Aside(AsideKind::Total));
    unconfirmed.retain(|index| verdicts[*index] == Verdict::Record);
    for index in unconfirmed {
        if index == first && labels[index] == Label::Whole && table.compare(&rows[index]) > Agreement::None {
            verdicts[index] = Verdict::Aside(AsideKind::Total);
        } else if labels[index] == Label::Whole || has_totals || index == first || index == last {
            verdicts[index] = Verdict::doubtful(Doubt::WrongTotal);
        }
    }
}

/// Whether the last of these few `rows` is the sum of the others, as in `Net`, `Tax`, `Due`. If the first of them is a sum too,
/// the two confirm each other in any language.
fn leads_to_last(rows: &[Row]) -> bool {
    let [terms @ .., last] = rows else { return false };
    let is_labelled = |row: &Row| is_named(row) && is_bare(row);
    if !(TERMS_MIN..=CLOSING_ROWS_MAX + 1).contains(&terms.len()) || !rows.iter().all(is_labelled) {
        return false;
    }

    let mut sums = Sums::default();
    terms.iter().for_each(|row| sums.add(row));
    sums.compare(last) >= Agreement::Large
}

/// Judges the few rows after a total that have no total of their own, such as the tax of an invoice. `closed_groups` has
/// the positions of the totals that add up the rows directly above them.
fn mark_closing_rows(rows: &[Row], verdicts: &mut [Verdict], closed_groups: &[usize]) {
    let totals: Vec<usize> =
        (0..rows.len()).filter(|index| verdicts[*index] == Verdict::Aside(AsideKind::Total)).collect();
    for (position, total) in totals.iter().enumerate() {
        let end = totals.get(position + 1).copied().unwrap_or(rows.len());
        if end - total - 1 > CLOSING_ROWS_MAX || closed_groups.binary_search(&end).is_ok() {
            continue;
        }

        let run = rows.iter().zip(verdicts.iter_mut()).take(end).skip(total + 1);
        for (row, verdict) in run.filter(|(_, verdict)| **verdict == Verdict::Record) {
            let first = values(row).next().map_or("", |(_, cell)| text(cell)).to_lowercase();
            let has_label_of = |labels: &[&str]| is_bare(row) && words(&first).any(|word| labels.contains(&word));
            let may_be_name = has_label_of(&DERIVED_WORDS_OR_NAMES);
            let has_rate = first.contains('%');
            *verdict = if has_label_of(&DERIVED_WORDS) || may_be_name && has_rate {
                Verdict::Aside(AsideKind::Total)
            } else if may_be_name {
                Verdict::doubtful(Doubt::Charge)
            } else if end == rows.len() && row.filled() == 1 && first.contains(' ') && first.ends_with('.') {
                Verdict::Aside(AsideKind::Note)
            } else if numbers(row) > CHARGE_NUMBERS_MAX {
                Verdict::Record
            } else {
                Verdict::doubtful(Doubt::Charge)
            };
        }
    }
}

pub(super) fn is_labelled(row: &Row) -> bool {
    matches!(label(row), Label::Partial | Label::Whole) && row.filled() > 1
}

/// Whether it begins with a word instead of a key.
fn is_named(row: &Row) -> bool {
    values(row).next().is_some_and(|(_, cell)| is_name(cell) && !is_code(cell))
}

fn numbers(row: &Row) -> usize {
    row.cells.iter().filter(|cell| amounts(cell) != [None; 2]).count()
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|one: char| !one.is_alphabetic()).filter(|word| !word.is_empty())
}

fn label(row: &Row) -> Label {
    let mut texts = values(row).map(|(_, cell)| text(cell));
    let is_total = |text: &str| WORDS.iter().any(|word| word.eq_ignore_ascii_case(text.trim_end_matches([':', ' '])));
    match label_of(texts.next().unwrap_or_default()) {
        Label::None if texts.any(is_total) => Label::Inner,
        label => label,
    }
}

fn label_of(first: &str) -> Label {
    if first.len() > LABEL_BYTES_MAX || !first.contains(char::is_alphabetic) {
        return Label::None;
    }
    let lower = first.to_lowercase();
    let words = || words(&lower);
    if AMBIGUOUS_WORDS.contains(&lower.trim_end_matches([':', ' '])) {
        return Label::Partial;
    }
    if !words().any(|word| WORDS.contains(&word)) {
        return Label::None;
    }
    if words().all(|word| WORDS.contains(&word) || QUALIFIERS.contains(&word)) { Label::Whole } else { Label::Partial }
}

/// Whether it has no text besides its label, which may be merged across several cells.
fn is_bare(row: &Row) -> bool {
    let mut cells = values(row).map(|(_, cell)| cell);
    let label = cells.next();
    cells.all(|cell| Some(cell) == label || !is_name(cell))
}

impl Sums {
    fn add(&mut self, row: &Row) {
        self.0.resize(self.0.len().max(row.cells.len()), Sum::default());
        for (sum, number) in self.0.iter_mut().zip(row.cells.iter().map(amounts)) {
            sum.terms += usize::from(number != [None; 2]);
            sum.values.iter_mut().zip(number).for_each(|(sum, term)| *sum += term.unwrap_or_default());
        }
    }

    /// A statement may give the sum of its debits without a sign.
    fn compare(&self, row: &Row) -> Agreement {
        let equal = |(sum, number): (&Sum, [Option<f64>; 2])| {
            let mut readings =
                sum.values.into_iter().zip(number).filter_map(|(sum, one)| Some((sum.abs(), one?.abs())));
            let (_, value) = readings.find(|(sum, one)| *one > 0.0 && (one - sum).abs() < TOLERANCE)?;
            Some((sum.terms, value))
        };
        let found: Vec<(usize, f64)> = self.0.iter().zip(row.cells.iter().map(amounts)).filter_map(equal).collect();
        let sums: Vec<f64> = found.iter().filter(|(terms, _)| *terms >= TERMS_MIN).map(|(_, value)| *value).collect();
        match sums[..] {
            [] if !found.is_empty() => Agreement::Copy,
            [] => Agreement::None,
            [value] if value < CHANCE_MAX => Agreement::Small,
            [_] => Agreement::Large,
            _ => Agreement::Several,
        }
    }
}
