//! Parses and formats CSV as people and spreadsheet programs save it. All values are text. It does no I/O.

use encoding_rs::Encoding;
use serde_json::Value;

use crate::{CELLS_MAX, Error, Row, cell_text, text};

/// In the order of preference. Commas are last because they also occur in numbers.
const SEPARATORS: [u8; 4] = *b"\t;|,";
/// How many rows determine the separator.
const SAMPLE_ROWS: usize = 50;
/// A last row that no text contains. If a quote is not closed, the parser does not return it as a row.
const END: &str = "\0";

/// The content of a CSV file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Csv {
    /// Its rows, numbered by their first line.
    pub rows: Vec<Row>,
    /// The character between values.
    pub separator: u8,
    /// Its encoding.
    pub encoding: &'static Encoding,
    /// The end of its lines.
    pub line_break: &'static str,
    /// Whether its last line is ended.
    pub has_final_break: bool,
}

impl Csv {
    /// Parses a file. Detects `encoding` and `separator` unless they are given.
    ///
    /// # Errors
    /// The reason, if it is not text, is incomplete or has too many cells.
    pub fn parse(bytes: &[u8], encoding: Option<&str>, separator: Option<&str>) -> Result<Self, Error> {
        let separator = separator.map(parse_separator).transpose().map_err(Error::invalid)?;
        let (whole, encoding) = text::decode(bytes, encoding)?;
        let (declared, text) = without_declaration(&whole);
        let separator = separator.or(declared).unwrap_or_else(|| detect_separator(text));
        let mut rows = rows(text, separator, if declared.is_some() { 2 } else { 1 }).map_err(Error::invalid)?;
        remove_padding(&mut rows);
        let has_final_break = whole.is_empty() || whole.ends_with(['\n', '\r']);
        if let [first, .., before, last] = rows.as_slice()
            && !has_final_break
            && last.filled() > 0
            && last.cells.len() < before.cells.len()
            && rows[..rows.len() - 1].iter().all(|row| row.cells.len() == first.cells.len())
        {
            return Err(Error::invalid(format!("it ends in the middle of row {}; it may be incomplete", last.number)));
        }
        let line_break = if whole.contains("\r\n") { "\r\n" } else { "\n" };
        Ok(Self { rows, separator, encoding, line_break, has_final_break })
    }
}

/// Formats rows. Unless `formulas` are wanted, an apostrophe precedes text that a spreadsheet program would run.
pub fn format(rows: &[Vec<Value>], separator: u8, line_break: &str, formulas: bool) -> String {
    let separator = char::from(separator).to_string();
    let field = |value: &Value, is_alone: bool| {
        let text = cell_text(value);
        let text = if !formulas && value.is_string() && is_formula(&text) { format!("'{text}") } else { text };
        // Quotes around all usual separators keep the detection of readers right.
        let needs_quotes = text.contains(&separator) || text.contains(['"', '\n', '\r', ';', '\t', '|']);
        // Without a separator in the row, readers assume a comma.
        if needs_quotes || is_alone && text.contains(',') { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
    };
    let line =
        |row: &Vec<Value>| row.iter().map(|value| field(value, row.len() == 1)).collect::<Vec<_>>().join(&separator);
    rows.iter().map(|row| line(row) + line_break).collect()
}

/// The text that [`format()`] has received, if it has added an apostrophe.
pub fn without_apostrophe(text: String) -> String {
    text.strip_prefix('\'').filter(|rest| is_formula(rest)).map(str::to_owned).unwrap_or(text)
}

/// Signed numbers and telephone numbers are harmless, because they cannot name a function or cell.
fn is_formula(text: &str) -> bool {
    let text = text.trim_start();
    let is_numeric = || text.chars().all(|one| one.is_ascii_digit() || "+-.,()/% ".contains(one));
    text.starts_with(['=', '@']) || text.starts_with(['+', '-']) && !is_numeric()
}

/// Splits off Excel's first line `sep=;`.
fn without_declaration(text: &str) -> (Option<u8>, &str) {
    let (line, rest) = text.split_once('\n').unwrap_or((text, ""));
    match line.trim_end_matches('\r').trim_matches('"').as_bytes().split_at_checked(4) {
        Some((key, [separator, padding @ ..]))
            if key.eq_ignore_ascii_case(b"sep=") && padding.iter().all(|byte| byte == separator) =>
        {
            (Some(*separator), rest)
        }
        _ => (None, text),
    }
}

/// If a space follows every separator, as in `a, "b"`, it is not a part of the values.
fn remove_padding(rows: &mut [Row]) {
    let is_padded = |cell: &Value| cell.as_str().is_some_and(|text| text.is_empty() || text.starts_with(' '));
    let has_padded_start =
        rows.first().and_then(|row| row.cells.get(1)?.as_str()).is_some_and(|text| text.starts_with(' '));
    if has_padded_start && rows.iter().all(|row| row.cells.iter().skip(1).all(is_padded)) {
        for cell in rows.iter_mut().flat_map(|row| row.cells.iter_mut().skip(1)) {
            let text = cell.as_str().unwrap_or_default().trim_start();
            let unquoted = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
            *cell = unquoted.map_or_else(|| text.to_owned(), |inner| inner.replace("\"\"", "\"")).into();
        }
    }
}

fn reader(text: &str, separator: u8) -> csv::Reader<&[u8]> {
    csv::ReaderBuilder::new().has_headers(false).flexible(true).delimiter(separator).from_reader(text.as_bytes())
}

/// The separator that gives the most rows of one width.
fn detect_separator(text: &str) -> u8 {
    let score = |separator: u8| {
        let sample = reader(text, separator).into_byte_records().take(SAMPLE_ROWS).flatten();
        let widths: Vec<_> = sample.map(|record| record.len()).filter(|width| *width > 1).collect();
        widths.iter().map(|width| widths.iter().filter(|other| *other == width).count()).max()
    };
    let scores = SEPARATORS.into_iter().rev().filter_map(|separator| Some((score(separator)?, separator)));
    scores.max_by_key(|(score, _)| *score).map_or(b',', |(_, separator)| separator)
}

fn rows(text: &str, separator: u8, first_line: usize) -> Result<Vec<Row>, String> {
    let text = format!("{text}\n{END}");
    let bytes = text.as_bytes();
    let (mut rows, mut cells, mut number, mut counted) = (Vec::new(), 0, first_line, 0);
    for record in reader(&text, separator).into_records() {
        let record = record.map_err(|error| error.to_string())?;
        // The parser's position is before the blank lines that precede a row.
        let position = record.position().map_or(counted, |position| position.byte() as usize);
        let start = position + bytes[position..].iter().take_while(|byte| b"\r\n".contains(byte)).count();
        number +=
            (counted..start).filter(|at| bytes[*at] == b'\n' || bytes[*at] == b'\r' && bytes[at + 1] != b'\n').count();
        counted = start;
        if record.get(0) == Some(END) {
            return Ok(rows);
        }
        cells += record.len();
        if cells > CELLS_MAX {
            return Err(format!("it has more than {CELLS_MAX} cells; split it"));
        }
        rows.push(Row { number, cells: record.iter().map(Value::from).collect() });
    }
    Err(format!("a quote in row {number} is not closed; the file may be incomplete"))
}

fn parse_separator(text: &str) -> Result<u8, String> {
    match text.as_bytes() {
        b"tab" | b"\\t" => Ok(b'\t'),
        [byte] if !b"\"\r\n\0".contains(byte) => Ok(*byte),
        _ => Err(format!("`{text}` is not a separator; give one character such as `;`, or `tab`")),
    }
}
