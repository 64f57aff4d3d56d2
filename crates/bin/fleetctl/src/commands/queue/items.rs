//! Reads the items for a queue: JSON Lines, a JSON array, or CSV with a header line. Only an array is read as a whole.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::Path;
use std::vec;

use fleet_core::limits::INPUT_BYTES_MAX;
use fleet_core::{Error, ErrorKind};
use fleet_workflow::source::{self, Position};
use fleet_workflow::text;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

use crate::error::invalid;
use crate::input::STDIN;

/// Size of the buffer in which the format is recognized, bytes.
const BUFFER_BYTES: usize = 64 * 1024;
/// Largest array, and largest data in UTF-16, bytes.
const WHOLE_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Longest line, bytes: the largest input and some white space.
const LINE_BYTES_MAX: usize = INPUT_BYTES_MAX + 1024;
/// The byte order mark, with which some editors begin a file.
const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";

/// An item, or the reason why its text is not one.
#[derive(Debug, PartialEq)]
pub(super) struct Item {
    /// Its line, from 1; in an array, its position.
    pub(super) line: u64,
    /// The input of its job.
    pub(super) input: Result<Value, String>,
}

/// The items of some data, one after the other.
pub(super) enum Items {
    /// One JSON value per line.
    Json(Lines),
    /// The rest of an array, and the position of the last item that was taken.
    Array(vec::IntoIter<Value>, u64),
    /// Records, the names of their fields, and the character between two fields.
    Csv(Lines, Vec<String>, char),
}

impl Items {
    /// The items in `data`: JSON text, `@FILE`, or `-` for standard input. The name of a file needs no `@`.
    pub(super) fn open(data: &str) -> Result<Self, Error> {
        let path = data.strip_prefix('@').or_else(|| Path::new(data).is_file().then_some(data));
        let reader: Box<dyn BufRead> = match path {
            Some(path) if path != STDIN => {
                let file = File::open(path).map_err(|source| {
                    let is_missing = source.kind() == io::ErrorKind::NotFound;
                    let kind = if is_missing { ErrorKind::NotFound } else { ErrorKind::InvalidInput };
                    Error::new(kind, format!("read the items in {path}")).with_source(source)
                })?;
                Box::new(BufReader::with_capacity(BUFFER_BYTES, file))
            }
            None if data != STDIN => {
                check_text(data)?;
                Box::new(Cursor::new(data.as_bytes().to_vec()))
            }
            _ => Box::new(BufReader::with_capacity(BUFFER_BYTES, io::stdin())),
        };
        Self::read(reader)
    }

    /// The items of `reader`, whose first bytes show the format.
    fn read(mut reader: Box<dyn BufRead>) -> Result<Self, Error> {
        let start = reader.fill_buf().map_err(unreadable)?;
        if start.starts_with(b"\xff\xfe") || start.starts_with(b"\xfe\xff") {
            // Windows PowerShell redirects to UTF-16.
            let bytes = whole(reader)?;
            let text = text::decode(&bytes).map_err(|error| invalid(format!("the items, {error}")))?;
            return Self::read(Box::new(Cursor::new(text.into_owned().into_bytes())));
        }
        if start.starts_with(UTF8_MARK) {
            reader.consume(UTF8_MARK.len());
        }
        let start = reader.fill_buf().map_err(unreadable)?;
        let first_line = start.split(|byte| *byte == b'\n').find(|line| !line.trim_ascii().is_empty());
        let is_json = match first_line.unwrap_or_default().trim_ascii() {
            [] => return Err(invalid("the data has no items")),
            [b'[', ..] => return Self::read_array(&whole(reader)?),
            [b'{', ..] => true,
            line => serde_json::from_slice::<Value>(line).is_ok(),
        };
        let lines = Lines { reader, last: 0 };
        if is_json { Ok(Self::Json(lines)) } else { Self::read_header(lines) }
    }

    fn read_array(bytes: &[u8]) -> Result<Self, Error> {
        match source::read_json(bytes) {
            Ok(Value::Array(values)) => Ok(Self::Array(values.into_iter(), 0)),
            Ok(_) => Err(invalid("the items are not a JSON array")),
            Err(error) => {
                let Position { line, column } = error.position;
                let message =
                    format!("the items are not a JSON array: line {line}, column {column}: {}", error.message);
                Err(invalid(message))
            }
        }
    }

    fn read_header(mut lines: Lines) -> Result<Self, Error> {
        let (line, bytes) = lines.filled()?.unwrap_or_default();
        let header = decoded(line, &bytes)?;
        // Spreadsheets write `;` in many countries.
        let count = |delimiter: char| header.matches(delimiter).count();
        let delimiter = [';', '\t'].into_iter().find(|other| count(*other) > count(',')).unwrap_or(',');
        let names = values(header.trim(), delimiter).unwrap_or_default();
        Ok(Self::Csv(lines, names.iter().map(|name| name.trim().to_owned()).collect(), delimiter))
    }

    /// The next item; `None` at the end.
    ///
    /// # Errors
    /// If the data cannot be read further.
    pub(super) fn next(&mut self) -> Result<Option<Item>, Error> {
        match self {
            Self::Json(lines) => {
                let Some((line, text)) = lines.filled()? else { return Ok(None) };
                let input = serde_json::from_slice(text.trim_ascii()).map_err(|error| not_json(&error));
                Ok(Some(Item { line, input }))
            }
            Self::Array(values, position) => {
                *position += 1;
                Ok(values.next().map(|value| Item { line: *position, input: Ok(value) }))
            }
            Self::Csv(lines, names, delimiter) => {
                let Some((line, values)) = lines.record(*delimiter)? else { return Ok(None) };
                Ok(Some(Item { line, input: object(names, values) }))
            }
        }
    }
}

/// Text that is read line by line.
pub(super) struct Lines {
    reader: Box<dyn BufRead>,
    /// Number of the last line that was read.
    last: u64,
}

impl Lines {
    /// The next line with its end; empty at the end of the text.
    fn read(&mut self) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        let mut limited = self.reader.by_ref().take(LINE_BYTES_MAX as u64 + 1);
        limited.read_until(b'\n', &mut bytes).map_err(unreadable)?;
        self.last += 1;
        self.check(bytes.len())?;
        Ok(bytes)
    }

    fn check(&self, length: usize) -> Result<(), Error> {
        if length > LINE_BYTES_MAX {
            return Err(invalid(format!("line {} of the items is longer than {LINE_BYTES_MAX} bytes", self.last)));
        }
        Ok(())
    }

    /// The next line that is not blank, with its number.
    fn filled(&mut self) -> Result<Option<(u64, Vec<u8>)>, Error> {
        loop {
            let line = self.read()?;
            if line.is_empty() {
                return Ok(None);
            }
            if !line.trim_ascii().is_empty() {
                return Ok(Some((self.last, line)));
            }
        }
    }

    /// The next CSV record, with the number of its first line. A quoted value may have several lines.
    fn record(&mut self, delimiter: char) -> Result<Option<(u64, CsvRecord)>, Error> {
        let Some((line, mut bytes)) = self.filled()? else { return Ok(None) };
        loop {
            let found = values(decoded(line, &bytes)?.trim_end_matches(['\r', '\n']), delimiter);
            let more = if found.is_none() { self.read()? } else { Vec::new() };
            if more.is_empty() {
                return Ok(Some((line, found)));
            }
            bytes.extend(more);
            self.check(bytes.len())?;
        }
    }
}

/// The values of a CSV record (RFC 4180); `None` if a quotation mark is missing.
type CsvRecord = Option<Vec<String>>;

/// Refuses a single line that is not JSON, such as the name of a missing file: it would be a CSV header without records.
fn check_text(data: &str) -> Result<(), Error> {
    let data = data.trim();
    if data.is_empty() || data.contains('\n') || data.starts_with(['{', '[']) {
        return Ok(());
    }
    if serde_json::from_str::<IgnoredAny>(data).is_ok() {
        return Ok(());
    }
    let error = invalid(format!("`{data}` is neither an existing file nor JSON"));
    Err(error.with_next_step("Use `--data @FILE` for a file, or JSON such as `--data '{\"order\": 7}'`."))
}

/// The text of a record that begins in `line`.
fn decoded(line: u64, bytes: &[u8]) -> Result<Cow<'_, str>, Error> {
    text::decode(bytes).map_err(|error| invalid(format!("line {line} of the items is {}", error.message)))
}

/// The record with these `values` as an object with these `names`. All values are text.
fn object(names: &[String], values: CsvRecord) -> Result<Value, String> {
    let values = values.ok_or("a quotation mark is missing")?;
    if values.len() != names.len() {
        return Err(format!("the line has {} values, but the header has {} names", values.len(), names.len()));
    }
    let fields = names.iter().cloned().zip(values.into_iter().map(Value::from));
    Ok(Value::Object(fields.collect::<Map<_, _>>()))
}

/// Reads the values of a CSV record.
fn values(record: &str, delimiter: char) -> CsvRecord {
    let (mut values, mut value, mut is_quoted) = (Vec::new(), String::new(), false);
    let mut characters = record.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '"' if is_quoted && characters.peek() == Some(&'"') => {
                characters.next();
                value.push('"');
            }
            '"' if is_quoted || value.is_empty() => is_quoted = !is_quoted,
            other if other == delimiter && !is_quoted => values.push(std::mem::take(&mut value)),
            other => value.push(other),
        }
    }
    values.push(value);
    (!is_quoted).then_some(values)
}

/// All bytes of `reader`, up to a limit.
fn whole(reader: Box<dyn BufRead>) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    reader.take(WHOLE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    if bytes.len() > WHOLE_BYTES_MAX {
        return Err(invalid(format!("the items are an array or UTF-16 text of more than {WHOLE_BYTES_MAX} bytes"))
            .with_next_step("Write them as UTF-8 with one JSON value per line."));
    }
    Ok(bytes)
}

fn unreadable(source: io::Error) -> Error {
    invalid("read the items").with_source(source)
}

/// The reason without the line, which is always the first one of its text.
fn not_json(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let cause = text.split(" at line ").next().unwrap_or_default();
    format!("not JSON: {cause} at column {}", error.column())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(data: &[u8]) -> Result<Vec<Item>, Error> {
        let mut items = Items::read(Box::new(Cursor::new(data.to_vec())))?;
        let mut all = Vec::new();
        while let Some(item) = items.next()? {
            all.push(item);
        }
        Ok(all)
    }

    fn item(line: u64, input: Value) -> Item {
        Item { line, input: Ok(input) }
    }

    #[test]
    fn items_are_read_in_every_format() {
        let objects = |lines: [u64; 2]| {
            vec![item(lines[0], json!({"order": "7", "sum": "1,5"})), item(lines[1], json!({"order": "8", "sum": "é"}))]
        };
        let lines = "\u{feff}{\"order\": \"7\", \"sum\": \"1,5\"}\r\n\n{\"order\": \"8\", \"sum\": \"é\"}";
        let array = "\n[{\"order\": \"7\", \"sum\": \"1,5\"},\n{\"order\": \"8\", \"sum\": \"é\"}]\n";
        let utf16: Vec<u8> = lines.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for (data, positions) in [
            (lines.as_bytes(), [1, 3]),
            (utf16.as_slice(), [1, 3]),
            (array.as_bytes(), [1, 2]),
            ("order,sum\n7,\"1,5\"\n8,é\n".as_bytes(), [2, 3]),
            ("\u{feff}order; sum\r\n7;1,5\r\n\r\n8;é\r\n".as_bytes(), [2, 4]),
        ] {
            assert_eq!(read(data).expect("it is valid"), objects(positions), "{}", String::from_utf8_lossy(data));
        }
        assert_eq!(read(b"1\n\"a\"\n").expect("it is valid"), [item(1, json!(1)), item(2, json!("a"))]);
    }

    #[test]
    fn bad_items_do_not_hide_the_others() {
        let lines = read(b"{\"a\": 1}\n{\"a\": }\n{\"a\": 3}\n").expect("the others are valid");
        let bad = Item { line: 2, input: Err("not JSON: expected value at column 7".to_owned()) };
        assert_eq!(lines, [item(1, json!({"a": 1})), bad, item(3, json!({"a": 3}))]);
        let records = read(b"a,b\n1\n2,3\n").expect("the others are valid");
        let bad = Item { line: 2, input: Err("the line has 1 values, but the header has 2 names".to_owned()) };
        assert_eq!(records, [bad, item(3, json!({"a": "2", "b": "3"}))]);
        let open = read(b"a,b\n1,\"2\n3,4\n").expect("the header is valid");
        assert_eq!(open, [Item { line: 2, input: Err("a quotation mark is missing".to_owned()) }]);
    }

    #[test]
    fn quoted_values_can_have_any_text() {
        let data = b"a,b\r\n\"1,\r\n\r\n2\",\"say \"\"x\"\"\"\r\n5\" pipe,\"\"\r\n";
        let expected =
            [item(2, json!({"a": "1,\r\n\r\n2", "b": "say \"x\""})), item(5, json!({"a": "5\" pipe", "b": ""}))];
        assert_eq!(read(data).expect("it is valid"), expected);
    }

    #[test]
    fn unusable_data_is_refused() {
        let long = [b"{\"a\": \"".as_slice(), &vec![b'x'; LINE_BYTES_MAX], b"\"}"].concat();
        for (data, part) in [
            (b"".as_slice(), "no items"),
            (b" \n\n", "no items"),
            (b"[1, 2", "not a JSON array"),
            (b"[1]\n[2]\n", "not a JSON array"),
            (&long, "line 1 of the items is longer"),
            (b"a,b\n1,caf\xe9\n", "line 2 of the items is not UTF-8"),
        ] {
            let error = read(data).expect_err(part);
            assert_eq!(error.kind, ErrorKind::InvalidInput);
            assert!(error.message.contains(part), "{part} is missing in {error}");
        }
        let missing = Items::open("@/nowhere/x").err().expect("it does not exist");
        assert_eq!(missing.kind, ErrorKind::NotFound);
        let missing = Items::open("orders.jsonl").err().expect("it does not exist and is no CSV header");
        assert!(missing.message.contains("`orders.jsonl` is neither an existing file nor JSON"), "{missing}");
        assert!(Items::open("7").is_ok() && Items::open("order\n7\n").is_ok());
    }
}
