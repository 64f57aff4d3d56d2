//! Chooses the tables that the caller wants, and describes them. One doubtful table among them fails the call.

use fleet_tables::{Aside, AsideKind, Doubtful, Error, Found, Header, Options, Row, Search, Setting};
use fleet_tool_server::files::table::set_aside;
use serde_json::{Value, json};

use super::doubt::Doubt;
use super::kinds::{counts_columns, filled, is_number, is_subtotal, is_total, is_word, numeric_columns, quote};
use super::piece::{Piece, has_titles};
use crate::text::{UNKNOWN, has_unknown_letter};

/// The number of the row below the titles.
const FIRST_RECORD: usize = 2;

/// The arguments that choose and interpret tables.
pub(crate) struct Request<'a> {
    /// The titles that a table must have.
    pub(crate) columns: &'a [String],
    /// The types of these columns, and their notation.
    pub(crate) types: &'a Options,
    pub(crate) has_header: bool,
    pub(crate) has_area: bool,
    pub(crate) doubtful: Doubtful,
}

impl Request<'_> {
    pub(super) fn wants(&self, piece: &Piece) -> bool {
        if !self.columns.is_empty() {
            return piece.titles.as_ref().is_some_and(|titles| has_titles(titles, self.columns));
        }
        let is_list = piece.rows.len() + usize::from(piece.titles.is_some()) > 1;
        piece.is_evident() || is_list && (self.has_area || !self.has_header && !piece.is_layout)
    }
}

pub(super) fn describe(pieces: Vec<Piece>, request: &Request<'_>) -> Result<Vec<Value>, String> {
    let (wanted, others): (Vec<Piece>, Vec<Piece>) = pieces.into_iter().partition(|piece| request.wants(piece));
    if wanted.is_empty() {
        let found: Vec<String> =
            others.iter().filter(|piece| piece.is_evident()).map(|piece| format!("`{}`", start(piece))).collect();
        if found.is_empty() {
            return Err(
                "no table was found; name its `columns`, give its `area`, or set `header: false` if it has no titles"
                    .into(),
            );
        }
        return Err(format!("no table has all of `columns`; the tables start with {:.1000}", found.join(", ")));
    }

    let advice = if wanted.len() > 1 { ". To read only other tables, set `columns` or `pages`" } else { "" };
    let describe = |piece: Piece| {
        let name = format!("the table `{:.60}` on page {}", start(&piece), piece.pages[0]);
        describe_table(piece, request).map_err(|reason| format!("{name} {reason}{advice}"))
    };
    wanted.into_iter().map(describe).collect()
}

fn start(piece: &Piece) -> String {
    piece.titles.iter().chain(&piece.rows).next().map(|row| row.join(" | ")).unwrap_or_default()
}

/// The doubt about a column of numbers in which a few cells also have a text from beside or above them.
fn check_numbers(piece: &Piece) -> Option<Doubt> {
    let records = &piece.rows[..piece.start_of_summary()];
    (1..piece.columns.len()).find_map(|column| {
        let cells = || {
            records.iter().filter(|row| filled(row).count() > 2).map(|row| &row[column]).filter(|text| !text.is_empty())
        };
        let is_plain = |text: &str| is_number(text) && !text.contains(char::is_alphabetic);
        let is_mixed = |text: &&String| is_word(text) && text.rsplit(' ').next().is_some_and(is_plain);
        let has_numbers = 5 * cells().filter(|text| is_plain(text)).count() >= 3 * cells().count();
        cells().find(is_mixed).filter(|_| has_numbers).cloned().map(Doubt::SharedCell)
    })
}

/// The doubt about the titles of `piece`.
fn check_titles(piece: &Piece) -> Option<Doubt> {
    let Some(titles) = piece.titles.as_ref().filter(|_| piece.has_fitting_titles()) else {
        return Some(Doubt::NoTitles);
    };
    let numeric = numeric_columns(&piece.rows);
    (1..titles.len()).find_map(|column| {
        let value = piece.rows.iter().map(|row| &row[column]).find(|text| !text.is_empty())?;
        if titles[column].is_empty() {
            return (numeric[column] || !numeric.contains(&true)).then(|| Doubt::UntitledColumn(value.clone()));
        }
        titles[..column].contains(&titles[column]).then(|| Doubt::RepeatedTitle(titles[column].clone()))
    })
}

fn describe_table(mut piece: Piece, request: &Request<'_>) -> Result<Value, String> {
    piece.remove_spacers();
    let texts = || piece.titles.iter().chain(&piece.rows).flatten();
    let unknown =
        texts().find(|text| *text == UNKNOWN || has_unknown_letter(text)).cloned().map(Doubt::UnknownCharacter);
    let doubt =
        unknown.or_else(|| piece.doubt.clone()).or_else(|| check_numbers(&piece)).or_else(|| check_titles(&piece));
    if let Some(doubt) = doubt.filter(|doubt| request.has_header || !doubt.is_about_titles()) {
        return Err(doubt.to_string());
    }

    // Workflows may still read `warnings`.
    let mut table = json!({"pages": piece.pages, "ruled": piece.is_ruled, "warnings": []});
    if !piece.notes.is_empty() {
        table["notes"] = json!(piece.notes);
    }
    if !request.has_header {
        piece.rows.splice(..0, piece.titles);
        table["rows"] = json!(piece.rows);
        return Ok(table);
    }

    let (rows, aside) = separate(&piece);
    let search = Search { header: Header::First, columns: request.columns, doubtful: request.doubtful };
    let mut found = fleet_tables::find(rows, &search).map_err(|error| format!("is ambiguous: {}", explain(&error)))?;
    settle_subtotals(&piece, &mut found, request.doubtful)?;
    found.set_aside.extend(aside);
    found.set_aside.sort_by_key(|aside| aside.row.number);

    let names = found.columns.unwrap_or_default();
    fleet_tables::convert(&names, &mut found.rows, request.types)
        .map_err(|error| format!("does not fit `columns`: {}", explain(&error)))?;
    table["rows"] =
        found.rows.into_iter().map(|row| Value::Object(names.iter().cloned().zip(row.cells).collect())).collect();
    table["columns"] = json!(names);
    table["setAside"] = set_aside(&found.set_aside);
    Ok(table)
}

fn explain(error: &Error) -> String {
    error.explain(|setting| match setting {
        Setting::Columns => Some("columns"),
        Setting::Doubtful => Some("doubtfulRows"),
        Setting::Decimal => Some("decimal"),
        Setting::DateOrder => Some("dateOrder"),
        _ => None,
    })
}

/// Treats a row such as `Total North` as `doubtful` says, if it has fewer texts than a record and no sum confirms it.
fn settle_subtotals(piece: &Piece, found: &mut Found, doubtful: Doubtful) -> Result<(), String> {
    let breadth = piece.breadth();
    let texts = |row: &Row| &piece.rows[row.number - FIRST_RECORD];
    let is_doubtful =
        |row: &mut Row| doubtful != Doubtful::Keep && filled(texts(row)).count() < breadth && is_subtotal(texts(row));
    for row in found.rows.extract_if(.., is_doubtful) {
        if doubtful == Doubtful::Fail {
            return Err(Doubt::Subtotal(quote(texts(&row))).to_string());
        }
        found.set_aside.push(Aside { row, kind: AsideKind::Doubtful(fleet_tables::Doubt::Total) });
    }
    Ok(())
}

/// The header with the rows that may be records, and the rows whose place on the page shows that they are none.
fn separate(piece: &Piece) -> (Vec<Row>, Vec<Aside>) {
    let summary = piece.start_of_summary();
    let breadth = piece.breadth();
    let numeric = numeric_columns(&piece.rows);
    let has_numbers = numeric.contains(&true);
    let mut rows: Vec<Row> = piece.titles.iter().map(|titles| Row::of_texts(1, titles)).collect();
    let mut aside = Vec::new();
    let is_text = |(text, is_numeric): (&String, &bool)| is_word(text) || !text.is_empty() && !is_numeric;
    for (index, texts) in piece.rows.iter().enumerate() {
        // The total of a single row repeats its numbers.
        let repeats = |(text, above): (&String, &String)| !is_number(text) || text == above;
        let is_copy = has_numbers
            && piece.rows.len() == 2
            && index == 1
            && (texts[0].is_empty() || is_subtotal(texts))
            && texts.iter().zip(&piece.rows[0]).all(repeats);
        let is_source = index + 1 == piece.rows.len()
            && ["Source", "Note", "Quelle"].iter().any(|word| texts[0].starts_with(word))
            && texts[0].contains(':');
        let kind = if index >= summary
            || is_copy
            || filled(texts).count() < breadth && is_subtotal(texts) && is_total(texts)
        {
            Some(AsideKind::Total)
        } else if index == 0 && counts_columns(texts) {
            Some(AsideKind::Header)
        } else {
            (is_source || has_numbers && filled(texts).count() == 1 && texts.iter().zip(&numeric).any(is_text))
                .then_some(AsideKind::Note)
        };
        let row = Row::of_texts(index + FIRST_RECORD, texts);
        match kind {
            Some(kind) => aside.push(Aside { row, kind }),
            None => rows.push(row),
        }
    }
    (rows, aside)
}
