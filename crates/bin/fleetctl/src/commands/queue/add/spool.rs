//! Keeps the checked items until all data has been read. Many items go to a temporary file without a name.

use std::io::{self, BufRead, BufReader, BufWriter, Seek, Write};

use fleet_batch::Item;
use fleet_core::Error;
use tempfile::SpooledTempFile;

use crate::error::internal;

/// Bytes of items that stay in memory.
const MEMORY_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Each item is one line: its number, reference and input as JSON, separated by tabs.
pub(super) struct Spool(BufWriter<SpooledTempFile>);

impl Spool {
    pub(super) fn new() -> Self {
        Self(BufWriter::new(SpooledTempFile::new(MEMORY_BYTES_MAX)))
    }

    pub(super) fn push(&mut self, Item { line, input, reference }: &Item) -> Result<(), Error> {
        writeln!(self.0, "{line}\t{}\t{input}", serde_json::Value::from(reference.as_str())).map_err(failed)
    }

    /// The items in their order.
    pub(super) fn items(self) -> Result<impl Iterator<Item = Result<Item, Error>>, Error> {
        let mut file = self.0.into_inner().map_err(|error| failed(error.into_error()))?;
        file.rewind().map_err(failed)?;
        Ok(BufReader::new(file).lines().map(|text| text.and_then(|text| parse(&text)).map_err(failed)))
    }
}

fn parse(text: &str) -> io::Result<Item> {
    let mut fields = text.split('\t');
    let mut next = || fields.next().unwrap_or_default();
    let (line, reference) = (serde_json::from_str(next())?, serde_json::from_str(next())?);
    Ok(Item { line, reference, input: serde_json::from_str(next())? })
}

fn failed(source: io::Error) -> Error {
    internal("keep the checked items in a temporary file", source)
        .with_next_step("Set `TMPDIR` to a directory with room for the data.")
}
