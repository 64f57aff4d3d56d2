//! Keeps the checked items until all data has been read. Many items go to a temporary file without a name.

use std::io::{self, BufRead, BufReader, BufWriter, Seek, Write};

use fleet_batch::{Entry, Item, Problem, Refusal};
use fleet_core::Error;
use serde_json::{Value, json};
use tempfile::SpooledTempFile;

use crate::error::internal;

/// Bytes of items that stay in memory.
const MEMORY_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Each item is one line: its details, input and cells as JSON, separated by tabs.
pub(super) struct Spool(BufWriter<SpooledTempFile>);

impl Spool {
    pub(super) fn new() -> Self {
        Self(BufWriter::new(SpooledTempFile::new(MEMORY_BYTES_MAX)))
    }

    pub(super) fn push(&mut self, entry: &Entry) -> Result<(), Error> {
        let (details, input, cells) = match entry {
            Ok(item) => (json!([item.line, item.reference, item.corrects, null]), &item.input, item.cells.as_ref()),
            Err(refusal) => (json!([refusal.line, "", "", refusal.reason()]), &Value::Null, refusal.cells.as_deref()),
        };
        writeln!(self.0, "{details}\t{input}\t{}", cells.map(Value::to_string).unwrap_or_default()).map_err(failed)
    }

    /// The items in their order.
    pub(super) fn items(self) -> Result<impl Iterator<Item = Result<Entry, Error>>, Error> {
        let mut file = self.0.into_inner().map_err(|error| failed(error.into_error()))?;
        file.rewind().map_err(failed)?;
        Ok(BufReader::new(file).lines().map(|text| text.and_then(|text| parse(&text)).map_err(failed)))
    }
}

fn parse(text: &str) -> io::Result<Entry> {
    let mut fields = text.split('\t');
    let mut next = || fields.next().unwrap_or_default();
    let (line, reference, corrects, reason) = serde_json::from_str(next())?;
    let input = serde_json::from_str(next())?;
    let cells: Option<Value> = Some(next()).filter(|json| !json.is_empty()).map(serde_json::from_str).transpose()?;
    Ok(match reason {
        None => Ok(Item { line, input, reference, cells, corrects }),
        Some(message) => {
            Err(Refusal { line, problems: vec![Problem { field: None, message }], cells: cells.map(Box::new) })
        }
    })
}

fn failed(source: io::Error) -> Error {
    internal("keep the checked items in a temporary file", source)
        .with_next_step("Set `TMPDIR` to a directory with room for the data.")
}
