//! Turns the rows of a table into records.
//!
//! The reader of tables needs a whole file in memory. So long CSV is divided between two records, and each later part is
//! read below a copy of the header.

use std::collections::HashMap;
use std::io::BufRead;
use std::rc::Rc;
use std::vec;

use fleet_core::Error;
use fleet_core::limits::INPUT_BYTES_MAX;
use fleet_tables::annotations::UNREAD;
use fleet_tables::odd_rows::{self, Decoration, OddRow};
use fleet_tables::totals::{Totals, Verdict};
use fleet_tables::{BYTES_MAX, Format, Setting, Table};
use serde_json::{Map, Value};

use crate::number::Marks;
use crate::options::unreadable;
use crate::source::{Content, Layout, Record, Records, append, append_line, without_mark};
use crate::{Options, Problem, Spelling, cell};

/// Size of a part of CSV, bytes. Even with empty cells only, it has fewer than the reader's limit.
pub(crate) const PART_BYTES: usize = 4 * 1024 * 1024;
/// The usual characters between the values of CSV.
pub(crate) const SEPARATORS: &str = ",;\t|";
/// The name by which an archive is an xlsx or xlsm file.
const XLSX_PART: &[u8] = b"xl/workbook.xml";

/// A row with a cell for each column. An empty cell is empty text in every format.
pub(crate) struct Row {
    pub(crate) cells: Map<String, Value>,
    marks: Rc<HashMap<String, Marks>>,
}

impl Row {
    /// How the numbers in `column` are written.
    pub(crate) fn marks(&self, column: &str) -> Marks {
        self.marks.get(column).copied().unwrap_or_default()
    }
}

/// What the rows so far have shown about a table.
#[derive(Default)]
struct Evidence {
    /// For each column.
    marks: Vec<Marks>,
    totals: Totals,
    /// The last row, if that may be a total.
    doubtful_end: Option<OddRow>,
}

/// The rows of the table that begins with `start` and continues in `rest`.
pub(crate) fn open<'a>(
    mut start: Vec<u8>,
    mut rest: impl BufRead + 'a,
    options: &Options,
) -> Result<(Layout, Records<'a>), Error> {
    let has_more = start.len() >= PART_BYTES && complete_record(&mut rest, &mut start, options.separator.as_deref())?;
    let (mut settings, spelling) = (options.for_tables(), options.spelling);
    // A postal code with the format `00000` must keep its zeros. The reader knows such formats only for xlsx.
    settings.leading_zeros = start.starts_with(b"PK") && start.windows(XLSX_PART.len()).any(|name| name == XLSX_PART);
    let table = fleet_tables::read(&start, &settings).map_err(|error| spelling.error(&error))?;
    let (mut layout, mut evidence) = (layout(&table, &spelling), Evidence::default());
    if !has_more {
        let records = records(table, 0, &mut evidence);
        if let Some(row) = evidence.doubtful_end {
            let doubt = doubt_about(row, layout.unit);
            layout.warning = Some(layout.warning.map(|other| format!("{other}; {doubt}")).unwrap_or(doubt));
        }
        return Ok((layout, Box::new(records.into_iter().map(Ok))));
    }
    let header_lines = table.rows.first().filter(|_| table.format == Format::Csv).map_or(0, |row| row.number - 1);
    let Some(header_end) = line_ends(&start).take(header_lines).last() else {
        return Err(unreadable(format!("its first {PART_BYTES} bytes have no rows of CSV")));
    };
    (settings.first_row, settings.separator) = (table.header_row, table.separator.map(String::from));
    settings.encoding = settings.encoding.or(table.encoding.clone().filter(|_| !start.is_ascii()));
    let (header, skipped_lines) = (start[..=header_end].to_vec(), line_ends(&start).count() - header_lines);
    let current = records(table, 0, &mut evidence).into_iter();
    Ok((layout, Box::new(Parts { rest, header, skipped_lines, settings, spelling, evidence, current })))
}

fn layout(table: &Table, spelling: &Spelling) -> Layout {
    let (format, unit) = match table.format {
        Format::Csv => ("CSV", "line"),
        Format::Workbook => ("a workbook", "row"),
        Format::Html => ("a web page", "row"),
    };
    let separator = |separator| if separator == '\t' { "tabs".to_owned() } else { format!("`{separator}`") };
    let facts = [
        Some(format.to_owned()),
        table.sheet.as_ref().filter(|_| table.format == Format::Workbook).map(|sheet| format!("sheet `{sheet}`")),
        table.encoding.as_ref().map(|encoding| format!("encoded in {encoding}")),
        table.separator.map(|one| format!("separated by {}", separator(one))),
        table.header_row.map(|number| format!("with the header in {unit} {number}")),
    ];
    let of_reader = table.warnings.iter().map(|warning| spelling.explain(warning));
    let no_rows = table.rows.is_empty().then(|| "the table has no rows below its header".to_owned());
    let of_first_row = odd_rows::below_header(table).map(|row| doubt_about(row, unit));
    let doubts: Vec<String> = of_reader.chain(no_rows).chain(of_first_row).collect();
    Layout {
        description: facts.into_iter().flatten().collect::<Vec<_>>().join(", "),
        unit,
        columns: table.columns.clone(),
        separator: table.separator,
        is_json_lines: false,
        warning: (!doubts.is_empty()).then(|| doubts.join("; ")),
    }
}

fn doubt_about(OddRow { number, resembles }: OddRow, unit: &str) -> String {
    format!("{unit} {number} looks like {resembles}, but counts as an item; remove it if it is none")
}

/// The records of a part, between whose header and rows the file has `skipped_lines`.
/// It adds to the `evidence` of the earlier parts.
fn records(table: Table, skipped_lines: usize, evidence: &mut Evidence) -> Vec<Record> {
    let Evidence { marks, totals, doubtful_end } = evidence;
    let columns = table.columns.unwrap_or_default();
    marks.resize(columns.len(), Marks::default());
    for row in table.rows.iter().filter(|row| row.cells.len() <= columns.len()) {
        for (marks, cell) in marks.iter_mut().zip(&row.cells) {
            marks.observe(cell.as_str().unwrap_or_default());
        }
    }
    marks.iter_mut().for_each(Marks::conclude);
    let marks = Rc::new(columns.iter().cloned().zip(marks.iter().copied()).collect::<HashMap<_, _>>());
    let record = |row: fleet_tables::Row| {
        let (values, names) = (row.cells.len(), columns.len());
        let loss = |(column, value): (&String, &Value)| Some(Problem::of_field(column, cell::loss(value)?));
        let losses: Vec<_> = columns.iter().zip(&row.cells).filter_map(loss).collect();
        let verdict = totals.judge(&row.cells);
        let number = row.number + skipped_lines;
        *doubtful_end = (verdict == Verdict::Doubtful).then_some(OddRow { number, resembles: Decoration::Total });
        let bad = |problems| {
            let unread = (UNREAD.to_owned(), Value::from(row.cells.clone()).to_string().into());
            Content::Bad(problems, columns.iter().cloned().zip(row.cells.clone()).chain([unread]).collect())
        };
        // In CSV, a missing separator has moved the later values to the wrong columns.
        let content = if values > names || values < names && table.format == Format::Csv {
            bad(vec![Problem::of_item(format!("the header has {names} columns, but this row has {values}"))])
        } else if verdict == Verdict::Total {
            bad(vec![Problem::of_item("the row is the total of the rows above; remove it")])
        } else if is_header(&row.cells, &columns) {
            bad(vec![Problem::of_item("the row repeats the header; remove it")])
        } else if !losses.is_empty() {
            bad(losses)
        } else {
            let cells = row.cells.into_iter().chain(std::iter::repeat(Value::Null));
            let cells = cells.map(|cell| if cell.is_null() { Value::from("") } else { cell });
            Content::Row(Row { cells: columns.iter().cloned().zip(cells).collect(), marks: Rc::clone(&marks) })
        };
        Record { line: number as u64, content }
    };
    // Spreadsheet programs write `""` for a blank row of a single column, which must not become a job.
    table.rows.into_iter().filter(|row| row.filled() > 0).map(record).collect()
}

/// Joined files repeat their header, and its byte order mark. In a single column, a value may equal the name by chance.
fn is_header(cells: &[Value], columns: &[String]) -> bool {
    let is_name = |(cell, name): (&Value, &String)| {
        cell.as_str().is_some_and(|text| text.trim_start_matches('\u{feff}').trim().trim_matches('"') == name)
    };
    cells.len() > 1 && cells.iter().zip(columns).all(is_name)
}

/// CSV that is longer than one part.
struct Parts<Data> {
    rest: Data,
    /// The file up to its first row.
    header: Vec<u8>,
    /// The lines between `header` and `rest`.
    skipped_lines: usize,
    /// What the earlier parts have shown about the file.
    settings: fleet_tables::Options,
    spelling: Spelling,
    evidence: Evidence,
    current: vec::IntoIter<Record>,
}

impl<Data: BufRead> Parts<Data> {
    fn next_record(&mut self) -> Result<Option<Record>, Error> {
        while self.current.len() == 0 {
            let mut part = Vec::new();
            if append(&mut self.rest, &mut part, PART_BYTES)? == 0 {
                let doubt =
                    |row: OddRow| Record { line: row.number as u64, content: Content::Doubt(doubt_about(row, "line")) };
                return Ok(self.evidence.doubtful_end.take().map(doubt));
            }
            complete_record(&mut self.rest, &mut part, self.settings.separator.as_deref())?;
            let read = |blank_lines| {
                fleet_tables::read(&[self.header.as_slice(), &vec![b'\n'; blank_lines], &part].concat(), &self.settings)
            };
            // With blank lines in place of the earlier parts, an error names the right line.
            let located = |error| self.spelling.error(&read(self.skipped_lines).err().unwrap_or(error));
            let table = read(0).map_err(located)?;
            if !part.is_ascii() && self.settings.encoding.is_none() {
                self.settings.encoding.clone_from(&table.encoding);
            }
            // Other doubts of the reader name lines, which have other numbers in a part.
            let of_encoding = table.warnings.iter().filter(|doubt| doubt.setting() == Some(Setting::Encoding));
            let doubt = |doubt| Record { line: 0, content: Content::Doubt(self.spelling.explain(doubt)) };
            let mut current: Vec<Record> = of_encoding.map(doubt).collect();
            current.extend(records(table, self.skipped_lines, &mut self.evidence));
            self.current = current.into_iter();
            self.skipped_lines += line_ends(&part).count();
        }
        Ok(self.current.next())
    }
}

impl<Data: BufRead> Iterator for Parts<Data> {
    type Item = Result<Record, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_record().transpose()
    }
}

/// A place in a value of CSV. Only a quote at its start opens it, so that of `5" pipe` does not.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Start,
    Bare,
    Quoted,
    /// After a quote that ends the value unless another one follows.
    Closing,
}

impl Place {
    fn after(self, byte: u8, separators: &[u8]) -> Self {
        match (self, byte) {
            (Self::Quoted, b'"') => Self::Closing,
            (Self::Quoted, _) | (Self::Start | Self::Closing, b'"') => Self::Quoted,
            (Self::Start, b' ') | (_, b'\n' | b'\r') => Self::Start,
            _ if separators.contains(&byte) => Self::Start,
            _ => Self::Bare,
        }
    }
}

/// Extends `part` to the end of a line outside quotes. Returns whether `rest` had further bytes.
///
/// The search ends after the length of the largest item. If a part then ends within a value, the reader of tables refuses
/// it for its open quote.
fn complete_record(rest: &mut impl BufRead, part: &mut Vec<u8>, separator: Option<&str>) -> Result<bool, Error> {
    let separators = separator.filter(|one| one.len() == 1).unwrap_or(SEPARATORS).as_bytes();
    let scan = |place: Place, bytes: &[u8]| bytes.iter().fold(place, |place, byte| place.after(*byte, separators));
    let (start, mut place) = (part.len(), scan(Place::Start, without_mark(part)));
    loop {
        let length = append_line(rest, part, BYTES_MAX)?;
        place = scan(place, &part[part.len() - length..]);
        if length > BYTES_MAX {
            return Err(unreadable(format!("a line is longer than {BYTES_MAX} bytes")));
        }
        if length == 0 || place != Place::Quoted || part.len() - start > INPUT_BYTES_MAX {
            return Ok(part.len() > start);
        }
    }
}

/// The position of the last byte of each complete line.
fn line_ends(bytes: &[u8]) -> impl Iterator<Item = usize> {
    (0..bytes.len()).filter(|at| bytes[*at] == b'\n' || bytes[*at] == b'\r' && bytes.get(at + 1) != Some(&b'\n'))
}
