//! Opens data in any format, and reads no more of it than that format needs.

use std::borrow::Cow;
use std::io::{self, BufRead, Cursor, Read};

use fleet_core::limits::INPUT_BYTES_MAX;
use fleet_core::{Error, ErrorKind, text};
use fleet_tables::BYTES_MAX;
use fleet_tables::annotations::UNREAD;
use serde_json::{Map, Value};

use crate::options::unreadable;
use crate::rows::{self, PART_BYTES, Row};
use crate::shape::{self, Shape};
use crate::{Options, Problem, json};

/// Longest line of JSON Lines, bytes: the largest input and some white space.
pub(crate) const LINE_BYTES_MAX: usize = INPUT_BYTES_MAX + 1024;
/// The byte order mark, with which some editors begin a file.
const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";

/// How data is understood.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// The format with all that was detected, for people.
    pub description: String,
    /// What the numbers of the items count: `line`, `row` or `item`.
    pub unit: &'static str,
    /// The names of a table's columns.
    pub columns: Option<Vec<String>>,
    /// The separator of CSV.
    pub separator: Option<char>,
    /// Whether the data is JSON Lines, in which each item is complete as soon as its line has arrived.
    pub is_json_lines: bool,
    /// A reason to doubt that the data is meant in this way.
    pub warning: Option<String>,
}

/// An item before its checks.
pub(crate) struct Record {
    pub(crate) line: u64,
    pub(crate) content: Content,
}

pub(crate) enum Content {
    /// A value that has its types.
    Json(Value),
    /// Cells, whose types depend on the schema.
    Row(Row),
    /// The reasons why it cannot be read, and what is known of its values.
    Bad(Vec<Problem>, Map<String, Value>),
}

impl Content {
    /// A bad item of which only a `text` is known.
    pub(crate) fn unread(problems: Vec<Problem>, text: &str) -> Self {
        Self::Bad(problems, Map::from_iter([(UNREAD.to_owned(), text.trim().into())]))
    }
}

pub(crate) type Records<'a> = Box<dyn Iterator<Item = Result<Record, Error>> + 'a>;

pub(crate) fn open<'a>(mut data: impl BufRead + 'a, options: &'a Options) -> Result<(Layout, Records<'a>), Error> {
    let mut bytes = first_lines(&mut data)?;
    if let Some(start) = plain_text(&bytes).filter(|_| options.encoding.is_none())
        && let Ok(Shape::Lines { warning }) = Shape::of(start, options)
    {
        return Ok(json::lines(Cursor::new(start.to_owned()).chain(data), warning));
    }
    append(&mut data, &mut bytes, PART_BYTES)?;
    // Workbooks, UTF-16 and web pages cannot be divided at the ends of lines.
    if bytes.contains(&0) || without_mark(&bytes).trim_ascii_start().starts_with(b"<") {
        append_rest(&mut data, &mut bytes)?;
    }
    // The reader of tables has its own detection of encodings, and ASCII is enough to recognize the format.
    let start = text::decode(&bytes).unwrap_or_else(|_| String::from_utf8_lossy(without_mark(&bytes)));
    let shape = Shape::of(&start, options)?;
    let mut whole_text = || {
        append_rest(&mut data, &mut bytes)?;
        decode(&bytes, options)
    };
    match shape {
        Shape::Lines { warning } => {
            Ok(json::lines(Cursor::new(whole_text()?.replace("\r\n", "\n").replace('\r', "\n")), warning))
        }
        Shape::Json => json::document(&whole_text()?, &options.spelling),
        Shape::Yaml => json::yaml(&whole_text()?),
        Shape::Table => rows::open(bytes, data, options),
    }
}

/// The data up to its second line with content, which is enough to recognize JSON Lines.
fn first_lines(data: &mut impl BufRead) -> Result<Vec<u8>, Error> {
    let (mut bytes, mut found) = (Vec::new(), 0);
    while found < 2 && bytes.len() < PART_BYTES {
        let start = bytes.len();
        if append_line(data, &mut bytes, LINE_BYTES_MAX)? == 0 {
            break;
        }
        found += usize::from(shape::has_content(&String::from_utf8_lossy(without_mark(&bytes[start..]))));
    }
    Ok(bytes)
}

/// `bytes` as text, if they are UTF-8 and no line ends with a bare carriage return.
fn plain_text(bytes: &[u8]) -> Option<&str> {
    let text = str::from_utf8(without_mark(bytes)).ok()?;
    text.lines().all(|line| !line.trim_end().contains(['\r', '\0'])).then_some(text)
}

pub(crate) fn without_mark(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix(UTF8_MARK).unwrap_or(bytes)
}

/// The text of JSON or YAML. Programs write these formats in Unicode, so another encoding must be named.
fn decode(bytes: &[u8], options: &Options) -> Result<String, Error> {
    if let Some(encoding) = &options.encoding {
        let decoded = fleet_tables::text::decode(bytes, Some(encoding));
        return decoded.map(|(text, _)| text).map_err(|error| options.spelling.error(&error));
    }
    let failed = |error| unreadable(format!("{error}, or set `{}`", options.spelling.encoding));
    text::decode(bytes).map(Cow::into_owned).map_err(failed)
}

/// Appends up to `bytes_max` bytes of `data` to `bytes`.
pub(crate) fn append(data: &mut impl BufRead, bytes: &mut Vec<u8>, bytes_max: usize) -> Result<usize, Error> {
    data.take(bytes_max as u64).read_to_end(bytes).map_err(failed)
}

/// Appends the next line with its end. Of a line that is longer than `bytes_max`, it appends one byte more than that.
pub(crate) fn append_line(data: &mut impl BufRead, bytes: &mut Vec<u8>, bytes_max: usize) -> Result<usize, Error> {
    data.take(bytes_max as u64 + 1).read_until(b'\n', bytes).map_err(failed)
}

fn append_rest(data: &mut impl BufRead, bytes: &mut Vec<u8>) -> Result<(), Error> {
    append(data, bytes, (BYTES_MAX + 1).saturating_sub(bytes.len()))?;
    if bytes.len() > BYTES_MAX {
        return Err(unreadable(format!("it has more than {BYTES_MAX} bytes"))
            .with_next_step("Split it, or save it as JSON Lines or CSV in UTF-8, which can have any length."));
    }
    Ok(())
}

fn failed(source: io::Error) -> Error {
    Error::new(ErrorKind::InvalidInput, "cannot read the data").with_source(source)
}
