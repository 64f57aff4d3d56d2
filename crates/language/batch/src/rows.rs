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
use fleet_tables::notation::number::Marks;
use fleet_tables::{Aside, AsideKind, BYTES_MAX, Format, Table};
use serde_json::{Map, Value};

use crate::options::unreadable;
use crate::source::{Content, Layout, Record, Records, append, append_line, without_mark};
use crate::{Options, Problem, Spelling, cell};

/// Size of a part of CSV, bytes. Even with empty cells only, it has fewer than the reader's limit.
pub(crate) const PART_BYTES: usize = 4 * 1024 * 1024;
/// The usual characters between the values of CSV.
pub(crate) const SEPARATORS: &str = ",;\t|";
/// How many of the rows that are no items a description lists.
const LISTED_MAX: usize = 5;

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

/// The rows of the table that begins with `start` and continues in `rest`.
pub(crate) fn open<'a>(
    mut start: Vec<u8>,
    mut rest: impl BufRead + 'a,
    options: &Options,
) -> Result<(Layout, Records<'a>), Error> {
    let has_more = start.len() >= PART_BYTES && complete_record(&mut rest, &mut start, options.separator.as_deref())?;
    let (mut settings, spelling) = (options.for_tables(), options.spelling);
    let table = fleet_tables::read(&start, &settings).map_err(|error| spelling.error(&error))?;
    let layout = layout(&table);
    let mut marks = Vec::new();
    if !has_more {
        return Ok((layout, Box::new(records(table, 0, &mut marks).into_iter().map(Ok))));
    }
    let header_lines = table.rows.first().filter(|_| table.format == Format::Csv).map_or(0, |row| row.number - 1);
    let Some(header_end) = line_ends(&start).take(header_lines).last() else {
        return Err(unreadable(format!("its first {PART_BYTES} bytes have no rows of CSV")));
    };
    (settings.first_row, settings.separator) = (table.header_row, table.separator.map(String::from));
    let columns = table.columns.clone();
    settings.encoding = settings.encoding.or(table.encoding.clone().filter(|_| !start.is_ascii()));
    let (header, skipped_lines) = (start[..=header_end].to_vec(), line_ends(&start).count() - header_lines);
    let current = records(table, 0, &mut marks).into_iter();
    Ok((layout, Box::new(Parts { rest, header, skipped_lines, settings, spelling, columns, marks, current })))
}

fn layout(table: &Table) -> Layout {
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
        left_out(&table.set_aside, unit),
    ];
    Layout {
        description: facts.into_iter().flatten().collect::<Vec<_>>().join(", "),
        unit,
        columns: table.columns.clone(),
        separator: table.separator,
        is_json_lines: false,
        warning: table.rows.is_empty().then(|| "the table has no rows below its header".to_owned()),
    }
}

/// The rows that are evidently no items, such as "without line 1 (title), line 9 (total)".
fn left_out(rows: &[Aside], unit: &str) -> Option<String> {
    let mut evident = rows.iter().filter(|aside| !matches!(aside.kind, AsideKind::Doubtful(_)));
    let describe = |Aside { row, kind }: &Aside| format!("{unit} {} ({})", row.number, kind.name());
    let mut listed: Vec<String> = evident.by_ref().take(LISTED_MAX).map(describe).collect();
    let others = evident.count();
    listed.extend((others > 0).then(|| format!("and {others} more")));
    (!listed.is_empty()).then(|| format!("without {}", listed.join(", ")))
}

/// The records of a part, between whose header and rows the file has `skipped_lines`.
/// It adds to the `marks` that the columns have shown in the earlier parts.
fn records(table: Table, skipped_lines: usize, marks: &mut Vec<Marks>) -> Vec<Record> {
    let columns = table.columns.unwrap_or_default();
    marks.resize(columns.len(), Marks::default());
    for row in &table.rows {
        for (marks, cell) in marks.iter_mut().zip(&row.cells) {
            marks.observe(cell.as_str().unwrap_or_default());
        }
    }
    marks.iter_mut().for_each(Marks::conclude);
    let marks = Rc::new(columns.iter().cloned().zip(marks.iter().copied()).collect::<HashMap<_, _>>());

    let bad = |problems, cells: Vec<Value>| {
        let unread = (UNREAD.to_owned(), Value::from(cells.clone()).to_string().into());
        Content::Bad(problems, columns.iter().cloned().zip(cells).chain([unread]).collect())
    };
    let item = |row: fleet_tables::Row| {
        let loss = |(column, value): (&String, &Value)| Some(Problem::of_field(column, cell::loss(value)?));
        let losses: Vec<_> = columns.iter().zip(&row.cells).filter_map(loss).collect();
        let content = if losses.is_empty() {
            let cells = row.cells.into_iter().chain(std::iter::repeat(Value::Null));
            let cells = cells.map(|cell| if cell.is_null() { Value::from("") } else { cell });
            Content::Row(Row { cells: columns.iter().cloned().zip(cells).collect(), marks: Rc::clone(&marks) })
        } else {
            bad(losses, row.cells)
        };
        Record { line: (row.number + skipped_lines) as u64, content }
    };
    let doubtful = |Aside { row, kind }| {
        let AsideKind::Doubtful(reason) = kind else { return None };
        let content = bad(vec![Problem::of_item(format!("the row {reason}"))], row.cells);
        Some(Record { line: (row.number + skipped_lines) as u64, content })
    };

    // Spreadsheet programs write `""` for a blank row of a single column, which must not become a job.
    let items = table.rows.into_iter().filter(|row| row.filled() > 0).map(item);
    let mut records: Vec<Record> = items.chain(table.set_aside.into_iter().filter_map(doubtful)).collect();
    records.sort_by_key(|record| record.line);
    records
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
    /// Their names may come from several rows, of which a later part reads only the last.
    columns: Option<Vec<String>>,
    marks: Vec<Marks>,
    current: vec::IntoIter<Record>,
}

impl<Data: BufRead> Parts<Data> {
    fn next_record(&mut self) -> Result<Option<Record>, Error> {
        while self.current.len() == 0 {
            let mut part = Vec::new();
            if append(&mut self.rest, &mut part, PART_BYTES)? == 0 {
                return Ok(None);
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
            let columns =
                self.columns.clone().filter(|names| Some(names.len()) == table.columns.as_ref().map(Vec::len));
            let table = Table { columns: columns.or(table.columns), ..table };
            self.current = records(table, self.skipped_lines, &mut self.marks).into_iter();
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
