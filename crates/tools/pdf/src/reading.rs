//! The tools `text`, `words` and `tables`.
//!
//! A page is read completely, or the call fails. `text` and `words` pass a scanned page to text recognition.

use std::path::PathBuf;

use fleet_tables::Options;
use fleet_tool_server::Failure;
use fleet_tool_server::files::table::{Column, DateOrder, Decimal, DoubtfulRows};
use fleet_tool_server::files::{RESULT_BYTES_MAX, bounded, too_large};
use fleet_tool_support::deadline::Deadline;
use fleet_tool_support::isolate::DOCUMENT_TIME_MAX;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::frame::{Area, Bounds, Frame};
use super::layout::{self, Glyph};
use super::recognition::{CONFIDENCE_DEFAULT, Excerpt, ExcerptPage, PlacedWord, Recognizer};
use super::selection::Selection;
use super::source::Source;
use super::table::{Collector, Request};
use super::text::{Page, Reader, has_unknown_letter};
use super::{READ_IN_PARTS, with_source};

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Text {
    /// The PDF file.
    path: PathBuf,
    /// The pages, such as 2 or "1-3,7,9-". Default: all.
    pages: Option<Selection>,
    /// The part of each page to read, in points (72 per inch). Default: the whole page.
    area: Option<Area>,
    /// The password that opens the file.
    password: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Tables {
    /// The PDF file.
    path: PathBuf,
    /// The pages, such as 2 or "1-3,7,9-". Default: all.
    pages: Option<Selection>,
    /// The part of each page to read, in points (72 per inch). Default: the whole page.
    area: Option<Area>,
    /// Titles of columns in any letter case, such as ["Quantity", "Amount"]. Only tables that have them all are returned.
    /// Each is a name, or an object with `name` and the `type` text, number or date.
    #[serde(default)]
    columns: Vec<Column>,
    /// The decimal mark in columns of the type number. Default: the one that the column shows.
    decimal: Option<Decimal>,
    /// The order of day and month in columns of the type date. Default: the one that the column shows.
    date_order: Option<DateOrder>,
    /// Whether the first row has the titles of the columns. If not, each row is a list. Default: true.
    header: Option<bool>,
    /// What to do with a row that may be a total or a note instead of a record. Default: fail.
    #[serde(default)]
    doubtful_rows: DoubtfulRows,
    /// The password that opens the file.
    password: Option<String>,
}

/// The content of a page.
enum Content {
    Own(Page),
    Recognized(Vec<PlacedWord>),
}

pub(super) fn text(Text { path, pages, area, password }: Text, recognizer: Recognizer) -> Result<Value, Failure> {
    with_source(path, password, move |source| {
        let mut texts = Vec::new();
        let mut listed = Vec::new();
        let mut result = read_pages(source, pages.as_ref(), area, Some(recognizer), |number, content, frame| {
            let text = match content {
                Content::Own(page) if area.is_none() => layout::text(page.glyphs),
                Content::Own(page) => layout::text_of_words(words_in(page.glyphs, frame, area)),
                Content::Recognized(words) => layout::text_of_words(words.into_iter().map(|word| word.glyph)),
            };
            refuse_unknown(source, number, text.lines())?;
            let size = text.len();
            listed.push(json!({"number": number, "text": text}));
            texts.push(text);
            Ok(size)
        })?;
        result["text"] = texts.join("\n\n").into();
        result["pages"] = listed.into();
        bounded(result, READ_IN_PARTS)
    })
}

pub(super) fn words(Text { path, pages, area, password }: Text, recognizer: Recognizer) -> Result<Value, Failure> {
    with_source(path, password, move |source| {
        let mut described = Vec::new();
        let mut listed = Vec::new();
        let mut result = read_pages(source, pages.as_ref(), area, Some(recognizer), |number, content, frame| {
            let words: Vec<(Bounds, Glyph)> = match content {
                Content::Own(page) => {
                    words_in(page.glyphs, frame, area).into_iter().map(|word| (frame.bounds(&word), word)).collect()
                }
                Content::Recognized(words) => words.into_iter().map(|word| (word.bounds, word.glyph)).collect(),
            };
            refuse_unknown(source, number, words.iter().map(|(_, word)| &*word.text))?;
            described.extend(words.iter().map(|(bounds, word)| bounds.describe(number, &word.text)));
            let [width, height] = [frame.width, frame.height].map(Bounds::round);
            listed.push(json!({"number": number, "width": width, "height": height}));
            Ok(words.iter().map(|(_, word)| word.text.len()).sum())
        })?;
        result["words"] = described.into();
        result["pages"] = listed.into();
        bounded(result, READ_IN_PARTS)
    })
}

pub(super) fn tables(arguments: Tables) -> Result<Value, Failure> {
    let Tables { path, pages, area, columns, decimal, date_order, header, doubtful_rows, password } = arguments;
    let types = Options {
        columns: columns.into_iter().map(Into::into).collect(),
        decimal: decimal.map(Into::into),
        date_order: date_order.map(Into::into),
        ..Options::default()
    };
    if header == Some(false) && types.columns.iter().any(|column| column.wanted.is_some()) {
        return Err(Failure::invalid(
            "with `header: false`, rows are lists of texts; omit it, or the types in `columns`",
        ));
    }

    let columns: Vec<String> = types.columns.iter().map(|column| column.name.clone()).collect();
    with_source(path, password, move |source| {
        let mut collector = Collector::new(Request {
            columns: &columns,
            types: &types,
            has_header: header.unwrap_or(true),
            has_area: area.is_some(),
            doubtful: doubtful_rows.into(),
        });
        let mut result = read_pages(source, pages.as_ref(), area, None, |number, content, frame| {
            let Content::Own(page) = content else { return Ok(0) };
            let is_illegible = page.is_illegible();
            let added = collector.add_page(number, words_in(page.glyphs, frame, area), &page.strokes);
            // An image behind a table of real text is its background.
            if is_illegible || page.is_scan && !collector.has_table_on(number) {
                return Err(source.refuse(&format!(
                    "page {number} is a scan, or its fonts name no characters; read it with `ocr.text`, and omit it in `pages`"
                )));
            }
            added.map_err(|reason| source.refuse(&format!("page {number} {reason}; omit it in `pages`")))
        })?;
        let tables = collector.finish().map_err(|reason| source.refuse(&reason))?;
        result["count"] = tables.len().into();
        result["tables"] = tables.into();
        bounded(result, READ_IN_PARTS)
    })
}

fn words_in(glyphs: Vec<Glyph>, frame: &Frame, area: Option<Area>) -> Vec<Glyph> {
    let mut words = layout::placed_words(glyphs);
    words.retain(|word| area.is_none_or(|area| area.holds(frame.bounds(word))));
    words
}

fn refuse_unknown<'a>(source: &Source, page: u32, mut texts: impl Iterator<Item = &'a str>) -> Result<(), Failure> {
    let Some(text) = texts.find(|text| has_unknown_letter(text)) else { return Ok(()) };
    Err(source.refuse(&format!(
        "page {page} does not name a character in `{text:.100}`; read it with `ocr.text`, or omit it with `area` or `pages`"
    )))
}

/// Passes each page to `take`, which returns the bytes of text that it has kept. The result has the common members.
fn read_pages(
    source: &Source,
    selection: Option<&Selection>,
    area: Option<Area>,
    recognizer: Option<Recognizer>,
    mut take: impl FnMut(u32, Content, &Frame) -> Result<usize, Failure>,
) -> Result<Value, Failure> {
    let numbers = source.select(selection)?;
    source.refuse_dynamic_form()?;
    let deadline = Deadline::new(Some(DOCUMENT_TIME_MAX.as_secs_f64()))?;
    let mut reader = Reader::new(&source.document);
    let mut size = 0;
    let mut without_text = Vec::new();
    let mut with_unknown = Vec::new();
    let mut recognized = Vec::new();
    let mut uncertain = Vec::new();

    for &number in &numbers {
        let refuse = |reason| source.refuse(&format!("page {number} {reason}; omit it in `pages`"));
        let page = reader.page(source.pages[&number]).map_err(refuse)?;
        let frame = Frame::of(source, number);
        if let Some(area) = area {
            area.check(number, frame.width, frame.height).map_err(|reason| source.refuse(&reason.to_string()))?;
        }

        let content = if let Some(recognize) = recognizer.filter(|_| page.is_scan || page.is_illegible()) {
            let excerpt = Excerpt::new(source, vec![ExcerptPage::new(number, &frame, Some(page))])?;
            let mut words = recognize(&source.path, excerpt, deadline)?;
            recognized.push(number);
            without_text.extend(words.is_empty().then_some(number));
            words.retain(|word| area.is_none_or(|area| area.holds(word.bounds)));
            let doubtful = words.iter().filter(|word| word.confidence < CONFIDENCE_DEFAULT);
            uncertain.extend(doubtful.map(|word| word.describe(number)));
            Content::Recognized(words)
        } else {
            without_text.extend(page.glyphs.iter().all(Glyph::is_space).then_some(number));
            with_unknown.extend(page.glyphs.iter().any(Glyph::is_unknown).then_some(number));
            Content::Own(page)
        };
        size += take(number, content, &frame)?;
        if size > RESULT_BYTES_MAX {
            return Err(too_large(READ_IN_PARTS));
        }
    }

    if without_text.len() == numbers.len() {
        return Err(source.refuse("its pages show no text; check the file and `pages`"));
    }
    Ok(json!({
        "pageCount": source.pages.len(), "pagesWithoutText": without_text, "pagesWithUnknownCharacters": with_unknown,
        "recognizedPages": recognized, "uncertainWords": uncertain,
    }))
}
