//! Turns changes into the XML of their sheet. Rows and cells without a change keep their bytes.

use std::collections::{BTreeMap, BTreeSet};

use fleet_tables::area::{Area, Position};
use jiff::civil::{DateTime, Time};

use super::changes::{Change, Changes, Entry};
use super::columns::Columns;
use super::content::{Content, parse_clock, parse_date, serial};
use super::reference::{address, bounds, only, overlap};
use super::strings::{encoded, shared_index};
use super::styles::{FormatSource, Styles};
use super::table::Table;
use super::workbook::Workbook;
use super::worksheet::{self, Row, Worksheet, area_of};
use crate::ooxml::xml::{Element, Patch, Tag, escaped};

/// The attributes of a cell that describe its value: the type, and links to dynamic arrays and pictures.
const VALUE_ATTRIBUTES: [&str; 3] = ["t", "cm", "vm"];
const DATE_FORMAT: &str = "yyyy-mm-dd";

/// The consequences of changes for the rest of the workbook.
#[derive(Default)]
pub(super) struct Effects {
    /// The cells that may have other values now.
    pub(super) changed: Vec<Area>,
    /// The shared texts that have lost a cell.
    pub(super) released_texts: BTreeSet<usize>,
    /// Whether a formula was added or removed.
    pub(super) has_changed_formulas: bool,
    pub(super) is_cleared: bool,
}

struct Renderer<'e, 'a> {
    /// The element with the rows. New elements take its prefix.
    data: &'e Element<'a>,
    styles: Styles<'a>,
    columns: Columns<'e, 'a>,
    is_1904: bool,
    effects: &'e mut Effects,
}

impl Effects {
    fn lose_entry(&mut self, cell: &Element) {
        self.released_texts.extend(shared_index(cell));
        self.has_changed_formulas |= cell.child("f").is_some();
    }
}

/// Removes all values, formulas and links. Formats stay, and so do the headers of tables, which a valid file needs.
pub(super) fn clear(book: &mut Workbook, sheet: usize, effects: &mut Effects) -> Result<(), String> {
    let headers: Vec<_> = Table::all_on(book, sheet)?.iter().filter_map(Table::header).collect();
    let part = &book.sheets[sheet].part;
    let (source, mut patch) = (book.package.read(part)?, Patch::default());
    let root = worksheet::stream(&source, |row| {
        for (&column, cell) in row.cells.iter().filter(|(_, cell)| !cell.children.is_empty()) {
            if !headers.iter().any(|header| header.contains(Position { row: row.number, column })) {
                effects.lose_entry(cell);
                patch.replace(cell, cell.tag().without(&VALUE_ATTRIBUTES).around(""));
            }
        }
        Ok(())
    })?;
    effects.changed.push(Area::ALL);
    effects.is_cleared = true;
    let targets = remove_links(&root, &headers, &mut patch);
    book.package.apply(part, &source, patch);
    book.package.unlink(part, &targets)
}

/// Removes the hyperlinks outside the `kept` areas. Returns the relationships that only they have used.
fn remove_links(sheet: &Element, kept: &[Area], patch: &mut Patch) -> BTreeSet<String> {
    let Some(list) = sheet.child("hyperlinks") else { return BTreeSet::new() };
    let is_kept = |link: &&Element| area_of(link).is_some_and(|area| kept.iter().any(|it| overlap(it, &area)));
    let (staying, leaving): (Vec<&Element>, Vec<&Element>) = list.children.iter().partition(is_kept);
    let xml: String = staying.iter().map(|link| link.xml()).collect();
    // An empty list is invalid.
    patch.replace(list, if xml.is_empty() { xml } else { list.tag().around(&xml) });
    let targets = |links: &[&Element]| -> BTreeSet<String> {
        links.iter().filter_map(|link| link.relationship()).map(String::from).collect()
    };
    &targets(&leaving) - &targets(&staying)
}

pub(super) fn save(
    book: &mut Workbook,
    sheet: usize,
    mut changes: Changes,
    effects: &mut Effects,
) -> Result<(), String> {
    if changes.cells.is_empty() {
        return Ok(());
    }
    let (part, styles_part) = (book.sheets[sheet].part.clone(), book.styles_part()?);
    let (source, styles_source) = (book.package.read(&part)?, book.package.read(&styles_part)?);
    let (sheet, mut patch) = (Worksheet::parse(&source)?, Patch::default());
    changes.check(&sheet)?;
    changes.unshare(&sheet);
    let extent = bounds(changes.cells.keys().copied().map(only).chain(sheet.extent.clone()));
    if let Some((dimension, extent)) = sheet.root.child("dimension").zip(extent)
        && area_of(dimension).as_ref() != Some(&extent)
    {
        patch.set_tag(dimension, &dimension.tag().with("ref", address(&extent)));
    }
    let (data, styles, columns) = (sheet.data()?, Styles::parse(&styles_source)?, Columns::of(&sheet.root));
    let mut renderer = Renderer { data, styles, columns, is_1904: book.is_1904, effects };
    let (mut cells, mut last_rows) = (changes.cells.into_iter().peekable(), String::new());
    while let Some(number) = cells.peek().map(|(position, _)| position.row) {
        let (old, in_row) = (sheet.row(number)?, std::iter::from_fn(|| cells.next_if(|(at, _)| at.row == number)));
        let xml = renderer.row(number, old.as_ref(), changes.heights.remove(&number), in_row)?;
        match (old, sheet.next_row_start(number)) {
            (Some(old), _) => patch.replace(&old.element, xml),
            (None, Some(start)) => patch.insert(start, xml),
            (None, None) => last_rows += &xml,
        }
    }
    patch.append(data, last_rows);
    renderer.columns.save(data, &mut patch);
    book.package.apply(&styles_part, &styles_source, renderer.styles.into_patch());
    book.package.apply(&part, &source, patch);
    Ok(())
}

impl Renderer<'_, '_> {
    fn row(
        &mut self,
        number: u32,
        old: Option<&Row>,
        height: Option<Option<String>>,
        changes: impl Iterator<Item = (Position, Change)>,
    ) -> Result<String, String> {
        let element = old.map(|row| &row.element);
        let kept = old.into_iter().flat_map(|row| &row.cells);
        let mut cells: BTreeMap<_, _> = kept.map(|(column, cell)| (*column, cell.xml().to_owned())).collect();
        for (position, change) in changes {
            let cell = old.and_then(|row| row.cells.get(&position.column));
            let style = change.style.unwrap_or_else(|| self.columns.style_of_cell(old, position.column));
            let mut style = change.fallback.map_or(Ok(style), |source| self.with_fallback(position, style, source))?;
            if let Some((code, width)) = change.number_format {
                style = self.styles.with_format(style, &code)?;
                self.columns.widen(position.column, width as f64);
            }
            let xml = self.cell(position, cell, style, change.entry).map_err(|it| format!("{position}: {it}"))?;
            cells.insert(position.column, xml);
        }
        // `spans` is an optional hint, and may be wrong now.
        let tag = element.map_or_else(|| self.data.new_tag("row"), Element::tag).with("r", number).without(&["spans"]);
        let tag = match height {
            Some(Some(height)) => tag.with("ht", height).with("customHeight", 1),
            Some(None) => tag.without(&["ht", "customHeight"]),
            None => tag,
        };
        let extensions = element.into_iter().flat_map(|row| &row.children).map(Element::xml);
        Ok(tag.around(&cells.values().map(String::as_str).chain(extensions).collect::<String>()))
    }

    fn with_fallback(&mut self, at: Position, style: usize, source: FormatSource) -> Result<usize, String> {
        let new = self.styles.with_fallback(style, source)?;
        // The column has shown no date so far.
        if new != style && matches!(source, FormatSource::Column(_)) && self.styles.shows_date(new) {
            self.make_room(at, DATE_FORMAT);
        }
        Ok(new)
    }

    /// Widens a column for dates in this `format`. A date that does not fit shows as ###.
    fn make_room(&mut self, at: Position, format: &str) {
        self.columns.widen(at.column, format.len() as f64 + 1.0);
    }

    fn cell(
        &mut self,
        position: Position,
        old: Option<&Element>,
        mut style: usize,
        entry: Option<Entry>,
    ) -> Result<String, String> {
        let tag = old.map_or_else(|| self.data.new_tag("c"), Element::tag).with("r", position);
        let (tag, xml) = match entry {
            None => (tag, old.map_or("", Element::inner_xml).to_owned()),
            Some(Entry::Unshared(text)) => {
                let child = |it: &Element| if it.name() == "f" { unshared(it, &text) } else { it.xml().to_owned() };
                (tag, old.into_iter().flat_map(|cell| &cell.children).map(child).collect())
            }
            Some(entry) => {
                old.into_iter().for_each(|cell| self.effects.lose_entry(cell));
                self.effects.changed.push(only(position));
                self.entry(position, tag.without(&VALUE_ATTRIBUTES), &mut style, entry)?
            }
        };
        let tag = if style == 0 { tag.without(&["s"]) } else { tag.with("s", style) };
        Ok(tag.around(&xml))
    }

    /// The tag and the content of a cell with a new entry.
    fn entry(&mut self, at: Position, tag: Tag, style: &mut usize, entry: Entry) -> Result<(Tag, String), String> {
        let content = match entry {
            Entry::Content(content) => content,
            Entry::Label(text) => return Ok(self.text(tag, &text)),
            Entry::Moved(cell) => return Ok((cell.0.with("r", at), cell.1)),
            Entry::Formula { text, is_array: true } => {
                self.effects.has_changed_formulas = true;
                return Ok((tag, self.data.new_tag("f").with("t", "array").with("ref", at).around(&escaped(&text))));
            }
            Entry::Formula { text, .. } | Entry::Unshared(text) => Content::Formula(text),
        };
        Ok(match content {
            Content::Blank => (tag, String::new()),
            Content::Bool(flag) => (tag.with("t", "b"), self.number(u8::from(flag).into())),
            Content::Number(number) => (tag, self.number(number)),
            Content::Formula(text) => {
                self.effects.has_changed_formulas = true;
                (tag, self.data.new_tag("f").around(&escaped(&text)))
            }
            // `read` returns dates and times as text, and they must keep their type when a workflow writes them back.
            Content::Text(text) => match (parse_date(&text), parse_clock(&text)) {
                (Some(time), _) if self.styles.shows_date(*style) => (tag, self.date(time)?),
                (_, Some(days)) if self.styles.shows_time(*style) => (tag, self.number(days)),
                _ => self.text(tag, &text),
            },
            Content::Date(time) => {
                if !self.styles.shows_date(*style) {
                    let format = if time.time() == Time::midnight() { DATE_FORMAT } else { "yyyy-mm-dd hh:mm:ss" };
                    *style = self.styles.with_format(*style, format)?;
                    self.make_room(at, format);
                }
                (tag, self.date(time)?)
            }
        })
    }

    fn text(&self, tag: Tag, text: &str) -> (Tag, String) {
        let run = self.data.new_tag("t").with("xml:space", "preserve").around(&escaped(&encoded(text)));
        (tag.with("t", "inlineStr"), self.data.new_tag("is").around(&run))
    }

    fn number(&self, number: f64) -> String {
        self.data.new_tag("v").around(&number_text(number))
    }

    fn date(&self, time: DateTime) -> Result<String, String> {
        match serial(time, self.is_1904) {
            ..0.0 => Err("the dates of this workbook start in 1904".to_owned()),
            serial => Ok(self.number(serial)),
        }
    }
}

/// A number as a cell holds it.
pub(super) fn number_text(number: f64) -> String {
    let is_short = number == 0.0 || (1e-9..1e21).contains(&number.abs());
    if is_short { number.to_string() } else { format!("{number:E}") }
}

/// The element `formula` with its own text.
pub(super) fn unshared(formula: &Element, text: &str) -> String {
    formula.tag().without(&["t", "si", "ref"]).around(&escaped(text))
}
