//! Stores texts as numbers and dates. CSV files, web pages and PDF files give only texts, which sums would leave out.
//!
//! The sheet decides where it can: by the format of a cell, by a sum that covers it, and for rows by the old values of
//! their column. A column without old values is decided by its new ones, so a single code keeps all of them as text.

use std::collections::{BTreeMap, BTreeSet};

use fleet_tables::area::{Area, Position};
use fleet_tables::position_of;

use super::changes::{Change, Changes, Entry};
use super::columns::Columns;
use super::content::Content;
use super::spelling::{Numeral, any_date, are_plain_numbers, number_format, plain_date};
use super::strings::Strings;
use super::styles::Styles;
use super::sums::{Sums, covered};
use super::workbook::Workbook;
use super::worksheet::{Row, Worksheet, is_number};

/// How many rows show what a column holds.
const WITNESSES_MAX: usize = 50;

/// The cells that a call writes from `rows`.
pub(super) struct Listing {
    /// With the header, if the call writes one.
    pub(super) area: Area,
    pub(super) has_header: bool,
    /// The rows from here to `last_witness` show what the columns held before the call. The first may be their header.
    pub(super) first_witness: u32,
    pub(super) last_witness: u32,
    /// Whether the new rows take the place of all old ones.
    pub(super) is_replacement: bool,
}

/// What the columns of a [`Listing`] are to hold.
#[derive(Default)]
struct Plan {
    /// The columns whose new texts decide their type.
    uniform: BTreeMap<u32, Uniform>,
    /// The columns that mostly had numbers.
    numeric: BTreeSet<u32>,
    /// The columns that get another name, and so other content.
    renamed: BTreeSet<u32>,
}

/// What all new texts of a column are.
enum Uniform {
    /// With the format that they need.
    Numbers(Option<String>),
    Dates,
}

/// What a cell shows, by its number format.
#[derive(Clone, Copy, PartialEq)]
enum Look {
    General,
    Number,
    Date,
    /// A text or a time.
    Other,
}

/// The sheet before the call.
struct Witness<'a> {
    sheet: Worksheet<'a>,
    strings: Strings,
    styles: Styles<'a>,
}

/// Converts the texts in `changes`. `old` is the sheet before the call.
pub(super) fn convert(
    book: &mut Workbook,
    index: usize,
    old: &str,
    listing: Option<&Listing>,
    changes: &mut Changes,
) -> Result<(), String> {
    let header = listing.filter(|it| it.has_header).map(|it| Area { rows: it.top()..=it.top(), ..it.area.clone() });
    let is_name = |position: Position| header.as_ref().is_some_and(|header| header.contains(position));
    let may_change = |change: &Change| match &change.entry {
        Some(Entry::Content(Content::Text(text))) => text.contains(|one: char| one.is_ascii_digit()),
        Some(Entry::Content(Content::Number(_))) => header.is_some(),
        _ => false,
    };
    let candidates: Vec<Position> =
        changes.cells.iter().filter(|(at, change)| !is_name(**at) && may_change(change)).map(|(at, _)| *at).collect();
    if candidates.is_empty() {
        return Ok(());
    }

    let styles_part = book.styles_part()?;
    let styles = book.package.read(&styles_part)?;
    let mut witness =
        Witness { sheet: Worksheet::parse(old)?, strings: Strings::load(book)?, styles: Styles::parse(&styles)? };
    let plan = listing.map(|listing| witness.plan(listing, changes)).transpose()?.unwrap_or_default();
    let numerals = candidates.iter().copied().filter(|at| text_at(changes, *at).and_then(Numeral::of).is_some());
    let summed = covered(numerals, Sums::of_book(book)?.with_changes(index, changes).ranges_on(index));

    // Rows may have moved, so the formats are those of the present sheet.
    let source = book.package.read(&book.sheets[index].part)?;
    let sheet = Worksheet::parse(&source)?;
    let columns = Columns::of(&sheet.root);
    for in_row in candidates.chunk_by(|one, other| one.row == other.row) {
        let row = sheet.row(in_row[0].row)?;
        let old_row = witness.sheet.row(in_row[0].row)?;
        for &position in in_row {
            let Some(change) = changes.cells.get_mut(&position) else { continue };
            let style = change.style.unwrap_or_else(|| columns.style_of_cell(row.as_ref(), position.column));
            let style = change.fallback.map_or(Ok(style), |source| witness.styles.with_fallback(style, source))?;
            let is_listed = listing.is_some_and(|listing| listing.area.contains(position));
            let cell = Cell {
                look: witness.look(style),
                is_summed: summed.contains(&position),
                uniform: plan.uniform.get(&position.column).filter(|_| is_listed),
                is_among_numbers: is_listed
                    && plan.numeric.contains(&position.column)
                    && !witness.has_same_text(old_row.as_ref(), position.column, change),
                is_renamed: is_listed && plan.renamed.contains(&position.column),
            };
            cell.convert(change).map_err(|reason| format!("{position} {reason}"))?;
        }
    }
    Ok(())
}

impl Listing {
    fn top(&self) -> u32 {
        *self.area.rows.start()
    }
}

/// What is known about the place of a new value.
struct Cell<'p> {
    look: Look,
    is_summed: bool,
    uniform: Option<&'p Uniform>,
    is_among_numbers: bool,
    is_renamed: bool,
}

impl Cell<'_> {
    fn convert(&self, change: &mut Change) -> Result<(), String> {
        // The dates that a column had under another name must not make dates of its new numbers.
        let has_stale_format = self.is_renamed && self.look == Look::Date;
        let look = if has_stale_format { Look::General } else { self.look };
        if let Some(Entry::Content(Content::Text(text))) = &change.entry
            && let Some(content) = self.content(text, look)?
        {
            if let (Some(Uniform::Numbers(Some(code))), Look::General) = (self.uniform, look) {
                let whole_digits = text.find('.').unwrap_or(text.len());
                change.number_format = Some((code.clone(), whole_digits + code.len()));
            }
            change.entry = Some(Entry::Content(content));
        }

        if has_stale_format && matches!(change.entry, Some(Entry::Content(Content::Number(_)))) {
            change.number_format.get_or_insert(("General".to_owned(), 0));
        }
        Ok(())
    }

    /// What `text` becomes, unless it stays text.
    fn content(&self, text: &str, look: Look) -> Result<Option<Content>, String> {
        let advice = |kind: &str| {
            format!("give a {kind}, for example by reading the column with the type `{kind}` in `columns`")
        };
        if look == Look::Date {
            let refusal = |cause| format!("has a date format, but `{text}` {cause}; {}", advice("date"));
            return Ok(any_date(text).map_err(refusal)?.map(Content::Date));
        }
        if look == Look::Other && !self.is_summed {
            return Ok(None);
        }

        let wants_number = look == Look::Number || self.is_summed || self.is_among_numbers || self.uniform.is_some();
        match Numeral::of(text) {
            None => Ok(self.uniform.and_then(|_| plain_date(text)).map(Content::Date)),
            Some(_) if !wants_number => Ok(None),
            // It may also be the number of an article or a telephone.
            Some(Numeral::Certain(_)) if look != Look::Number && !self.is_summed => Ok(None),
            Some(Numeral::Plain(number) | Numeral::Certain(number)) => Ok(Some(Content::Number(number))),
            Some(Numeral::Code) if !self.is_summed => Ok(None),
            Some(Numeral::Code | Numeral::Amount) => Err(format!(
                "is in a column of numbers, but `{text}` is a text whose value depends on its notation; {}",
                advice("number")
            )),
        }
    }
}

impl Witness<'_> {
    fn plan(&self, listing: &Listing, changes: &Changes) -> Result<Plan, String> {
        let counts = self.count_values(listing)?;
        let header = self.sheet.row(listing.top())?.filter(|_| listing.has_header);
        let mut plan = Plan::default();
        for column in listing.area.columns.clone() {
            let old_name = header.as_ref().and_then(|row| row.cells.get(&column)).map(|it| self.strings.value(it));
            let new_name = text_at(changes, Position { row: listing.top(), column });
            let names = old_name.filter(|name| !name.is_empty()).zip(new_name);
            let (numbers, others) = counts.get(&column).copied().unwrap_or_default();
            if names.is_some_and(|(old, new)| position_of(&[old], new).is_none()) {
                plan.renamed.insert(column);
            } else if numbers > 0 && numbers + 1 >= others {
                plan.numeric.insert(column);
            }

            if listing.is_replacement || numbers == 0 && others <= 1 {
                let texts = new_texts(listing, changes, column);
                if are_plain_numbers(&texts) {
                    plan.uniform.insert(column, Uniform::Numbers(number_format(&texts)));
                } else if texts.iter().all(|text| plain_date(text).is_some()) {
                    plan.uniform.insert(column, Uniform::Dates);
                }
            }
        }
        Ok(plan)
    }

    /// How many numbers and how many other values each column had. One of the others may be its name.
    fn count_values(&self, listing: &Listing) -> Result<BTreeMap<u32, (usize, usize)>, String> {
        let mut counts = BTreeMap::<u32, (usize, usize)>::new();
        let mut witnesses = 0;
        for row in self.sheet.rows(listing.first_witness.min(listing.last_witness)..=listing.last_witness).rev() {
            let row = row?;
            let values = row.cells.iter().filter(|(_, it)| it.child("f").is_none() && !self.strings.is_blank(it));
            witnesses += usize::from(values.clone().next().is_some());
            for (&column, cell) in values {
                let style = cell.number("s").unwrap_or(0);
                let is_amount = is_number(cell) && !self.styles.shows_date(style) && !self.styles.shows_time(style);
                let (numbers, others) = counts.entry(column).or_default();
                *if is_amount { numbers } else { others } += 1;
            }
            if witnesses == WITNESSES_MAX {
                break;
            }
        }
        Ok(counts)
    }

    /// Whether a cell has its new text already. It keeps it then, so that a repeated call changes nothing.
    fn has_same_text(&self, row: Option<&Row>, column: u32, change: &Change) -> bool {
        let Some(Entry::Content(Content::Text(text))) = &change.entry else { return false };
        let cell = row.and_then(|row| row.cells.get(&column));
        cell.is_some_and(|cell| !is_number(cell) && self.strings.value(cell) == *text)
    }

    fn look(&self, style: usize) -> Look {
        if self.styles.shows_date(style) {
            Look::Date
        } else if self.styles.shows_text(style) || self.styles.shows_time(style) {
            Look::Other
        } else if self.styles.shows_number(style) {
            Look::Number
        } else {
            Look::General
        }
    }
}

/// The texts that a `column` gets, without its name. Rows that are arrays may bring their own header.
fn new_texts<'c>(listing: &Listing, changes: &'c Changes, column: u32) -> Vec<&'c str> {
    let text_in = |row| {
        let text = text_at(changes, Position { row, column }).filter(|text| !text.trim().is_empty())?;
        let is_name = row == listing.top() && (listing.has_header || !text.contains(|one: char| one.is_ascii_digit()));
        (!is_name).then_some(text)
    };
    listing.area.rows.clone().filter_map(text_in).collect()
}

fn text_at(changes: &Changes, position: Position) -> Option<&str> {
    if let Entry::Content(Content::Text(text)) = changes.entry(position)? { Some(text) } else { None }
}
