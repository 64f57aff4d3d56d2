//! Reads the tables of a web page. Many portals export one with the extension `.xls`.
//!
//! Each table is a sheet. Cells stand where a browser shows them, and their values are the text that it shows.

mod content;

use std::ops::RangeInclusive;

use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};

use crate::area::{Area, COLUMNS_MAX, Position};
use crate::budget::Budget;
use crate::grid::{Cell, Grid, Layout};
use crate::text::Encoding;
use crate::{Error, Setting};
use content::Content;

/// How many bytes at the start of a page may declare its encoding.
const HEAD_BYTES: usize = 4096;
const TABLES_MAX: usize = 1000;
/// The elements with which an export may start.
const FIRST_ELEMENTS: &str = "a b base body br caption center div font form h1 h2 h3 h4 h5 h6 head header hr html i img \
    input link main meta p pre script section span strong style table title u";

/// The tables of a page, in the order of their start.
pub(crate) struct Page {
    tables: Vec<(Vec<Cell>, Layout)>,
}

/// A table whose end tag is still to come.
#[derive(Default)]
struct OpenTable {
    /// Its position in the page.
    index: usize,
    cells: Vec<Cell>,
    layout: Layout,
    row: u32,
    is_in_row: bool,
    /// How many columns of the row are taken.
    column: u32,
    /// For each column: the last row that a cell above covers.
    covered: Vec<u32>,
    cell: Option<(Position, Content)>,
    is_in_hidden_group: bool,
    /// The first row of the open `tfoot`.
    footer_start: Option<u32>,
    footer: Option<RangeInclusive<u32>>,
}

/// Whether a text is a web page, or a part of one with a table.
pub(crate) fn is_page(text: &[u8]) -> bool {
    let head = &text[..text.len().min(HEAD_BYTES)];
    let is_xml = text.starts_with(b"<?xml") && (find(head, "<workbook").is_some() || find(head, "<html").is_none());
    let is_marked = || find(head, "<!doctype html").or(find(head, "<html")).or_else(|| find(text, "<table")).is_some();
    starts_with_markup(head) && !is_xml && is_marked()
}

/// The header of CSV may start with `<` too, as in `<Name>,Body`.
fn starts_with_markup(text: &[u8]) -> bool {
    let Some(tag) = text.strip_prefix(b"<") else { return false };
    let name = tag.split(|byte| byte.is_ascii_whitespace() || b"/>".contains(byte)).next().unwrap_or_default();
    let is_element = FIRST_ELEMENTS.split(' ').any(|known| name.eq_ignore_ascii_case(known.as_bytes()));
    let next = tag.iter().skip_while(|byte| **byte != b'>').nth(1);
    (is_element || tag.starts_with(b"!") || tag.starts_with(b"?")) && !next.is_some_and(|byte| b",;|".contains(byte))
}

/// The `charset` of a page that is not in Unicode. Many pages in UTF-8 declare another one by mistake.
pub(crate) fn declared_encoding(bytes: &[u8]) -> Option<String> {
    if !is_page(bytes.trim_ascii_start()) || str::from_utf8(bytes).is_ok() {
        return None;
    }
    let head = &bytes[..bytes.len().min(HEAD_BYTES)];
    let value = head[find(head, "charset=")? + "charset=".len()..].iter().skip_while(|byte| b"\"' ".contains(byte));
    let label: String = value.take_while(|byte| !b"\"' ;/>".contains(byte)).map(|byte| char::from(*byte)).collect();
    Encoding::named(&label).ok().filter(|encoding| !encoding.name().starts_with("utf")).map(Encoding::name)
}

impl Page {
    pub(crate) fn parse(text: &str, mut budget: Budget) -> Result<Self, Error> {
        let mut emitter = DefaultEmitter::default();
        emitter.naively_switch_states(true);
        let (mut page, mut open) = (Self { tables: Vec::new() }, Vec::<OpenTable>::new());
        for Ok(token) in Tokenizer::new_with_emitter(text, emitter) {
            match (token, open.last_mut()) {
                (Token::StartTag(tag), _) if tag.name.as_slice() == b"table" => {
                    if page.tables.len() == TABLES_MAX {
                        return Err(Error::invalid(format!("it has more than {TABLES_MAX} tables; split it")));
                    }
                    open.push(OpenTable { index: page.tables.len(), ..OpenTable::default() });
                    page.tables.push(Default::default());
                }
                (Token::EndTag(tag), Some(_)) if tag.name.as_slice() == b"table" => {
                    page.close(&mut open, &mut budget)?
                }
                (Token::StartTag(tag), Some(table)) => table.start(&tag, &mut budget)?,
                (Token::EndTag(tag), Some(table)) => table.end(&tag.name),
                (Token::String(text), Some(OpenTable { cell: Some((_, content)), .. })) => {
                    content.write(&String::from_utf8_lossy(&text));
                }
                _ => {}
            }
        }
        match (page.tables.is_empty(), open.is_empty()) {
            (true, _) => Err(Error::invalid("it is a web page without a table; download it again")),
            (_, false) => Err(Error::invalid("it ends in the middle of a table; it may be incomplete")),
            _ => Ok(page),
        }
    }

    pub(crate) fn names(&self) -> Vec<String> {
        (1..=self.tables.len()).map(|number| format!("Table{number}")).collect()
    }

    /// The position of the table with data. A table with one cell is a title or a frame.
    pub(crate) fn only_table(&self) -> Result<usize, Error> {
        let with_data: Vec<_> = (0..self.tables.len()).filter(|index| self.tables[*index].0.len() > 1).collect();
        match with_data[..] {
            [] => return Err(Error::invalid("it is a web page whose tables have no data; download it again")),
            [index] => return Ok(index),
            _ => {}
        }
        let names = self.names();
        let described = |index: &usize| {
            let rows = self.tables[*index].0.last().map_or(0, |cell| cell.position.row);
            format!("{} ends in row {rows}", names[*index])
        };
        let tables: Vec<_> = with_data.iter().take(10).map(described).collect();
        let cause = format!("it is a web page with {} tables: {}", with_data.len(), tables.join(", "));
        Err(Error::invalid(cause).resolved_by(Setting::Sheet, "the name of one"))
    }

    pub(crate) fn read(mut self, index: usize, grid: &mut Grid<'_>) -> Result<(), Error> {
        let (cells, layout) = self.tables.swap_remove(index);
        grid.layout = layout;
        cells.into_iter().try_for_each(|cell| grid.add(cell))
    }

    /// Ends the innermost table. Its text also belongs to the cell around it.
    fn close(&mut self, open: &mut Vec<OpenTable>, budget: &mut Budget) -> Result<(), Error> {
        let Some(mut table) = open.pop() else { return Ok(()) };
        table.end_group();
        table.move_footer_down();
        if let Some(OpenTable { cell: Some((_, outer)), .. }) = open.last_mut() {
            for text in table.cells.iter().filter_map(|cell| cell.value.as_str()) {
                budget.spend(0, text.len())?;
                outer.end_line();
                outer.write(text);
            }
            outer.end_line();
        }
        self.tables[table.index] = (table.cells, table.layout);
        Ok(())
    }
}

impl OpenTable {
    fn start(&mut self, tag: &StartTag<()>, budget: &mut Budget) -> Result<(), Error> {
        match tag.name.as_slice() {
            b"tr" => {
                self.start_row();
                if self.is_in_hidden_group || is_hidden(tag) {
                    self.layout.hidden_rows.push(self.row..=self.row);
                }
            }
            b"td" | b"th" if is_hidden(tag) => self.end_cell(),
            b"td" | b"th" => return self.start_cell(tag, budget),
            name @ (b"thead" | b"tbody" | b"tfoot") => {
                self.end_group();
                self.is_in_hidden_group = is_hidden(tag);
                self.footer_start = (name == b"tfoot" && self.footer.is_none()).then_some(self.row + 1);
            }
            _ => self.cell.iter_mut().for_each(|(_, content)| content.start(tag)),
        }
        Ok(())
    }

    fn end(&mut self, name: &[u8]) {
        match name {
            b"td" | b"th" => self.end_cell(),
            b"tr" => self.is_in_row = false,
            b"thead" | b"tbody" | b"tfoot" => self.end_group(),
            _ => self.cell.iter_mut().for_each(|(_, content)| content.end(name)),
        }
    }

    fn end_group(&mut self) {
        self.end_cell();
        (self.is_in_row, self.is_in_hidden_group) = (false, false);
        self.covered.clear();
        if let Some(start) = self.footer_start.take() {
            self.footer = Some(start..=self.row);
        }
    }

    /// A browser shows the footer last, wherever the page has it.
    fn move_footer_down(&mut self) {
        let Some(footer) = self.footer.take().filter(|footer| !footer.is_empty()) else { return };
        let (height, rows_below) = (footer.end() + 1 - footer.start(), self.row - footer.end());
        let moved = |row: u32| match row {
            _ if footer.contains(&row) => row + rows_below,
            _ if row > *footer.end() => row - height,
            _ => row,
        };
        self.cells.iter_mut().for_each(|cell| cell.position.row = moved(cell.position.row));
        self.cells.sort_by_key(|cell| cell.position);
        for rows in self.layout.merged.iter_mut().map(|area| &mut area.rows).chain(&mut self.layout.hidden_rows) {
            let start = moved(*rows.start());
            *rows = start..=start + (rows.end() - rows.start());
        }
    }

    fn start_row(&mut self) {
        self.end_cell();
        (self.row, self.column, self.is_in_row) = (self.row + 1, 0, true);
    }

    fn start_cell(&mut self, tag: &StartTag<()>, budget: &mut Budget) -> Result<(), Error> {
        self.end_cell();
        if !self.is_in_row {
            self.start_row();
        }
        let skipped = self.covered.iter().skip(self.column as usize).take_while(|last| **last >= self.row).count();
        let span =
            |name| attribute(tag, name).and_then(|text| text.trim().parse().ok()).map_or(1, |span: u16| span.max(1));
        let (width, height) = (u32::from(span("colspan")), u32::from(span("rowspan")));
        let first = Position { row: self.row, column: self.column + skipped as u32 + 1 };
        let last = Position { row: first.row + height - 1, column: first.column + width - 1 };
        budget.spend(skipped + width as usize, 0)?;
        if last.column > COLUMNS_MAX {
            return Err(Error::invalid(format!("row {} has more than {COLUMNS_MAX} columns", self.row)));
        }
        if last != first {
            self.covered.resize(self.covered.len().max(last.column as usize), 0);
            self.covered[first.column as usize - 1..last.column as usize].fill(last.row);
            self.layout.merged.push(Area { rows: first.row..=last.row, columns: first.column..=last.column });
        }
        (self.column, self.cell) = (last.column, Some((first, Content::default())));
        Ok(())
    }

    fn end_cell(&mut self) {
        if let Some((position, content)) = self.cell.take() {
            self.cells.extend(content.into_text().map(|text| Cell::new(position, text.into())));
        }
    }
}

/// Whether its own attributes hide an element. Style sheets are not read.
fn is_hidden(tag: &StartTag<()>) -> bool {
    let style = attribute(tag, "style").unwrap_or_default().to_lowercase().replace(' ', "");
    style.contains("display:none") || attribute(tag, "hidden").is_some()
}

fn attribute(tag: &StartTag<()>, name: &str) -> Option<String> {
    tag.attributes.get(name.as_bytes()).map(|value| String::from_utf8_lossy(value).into_owned())
}

fn is_one_of(name: &[u8], names: &[&str]) -> bool {
    names.iter().any(|one| one.as_bytes() == name)
}

/// The position of `wanted`, in any case.
fn find(bytes: &[u8], wanted: &str) -> Option<usize> {
    bytes.windows(wanted.len()).position(|window| window.eq_ignore_ascii_case(wanted.as_bytes()))
}
