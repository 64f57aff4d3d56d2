//! Converts the XML parts of a workbook to UTF-8. XML may have any encoding, but the parser knows only that one.

use std::borrow::Cow;
use std::io::{Cursor, Read, Write};

use quick_xml::Reader;
use quick_xml::events::Event;
use zip::result::ZipResult;
use zip::write::SimpleFileOptions;
use zip::{ZipArchive, ZipWriter};

use crate::budget::Budget;
use crate::{Error, text};

/// How many bytes at the start of a part are searched for its declaration.
const HEAD_BYTES: u64 = 256;
/// A byte of a code page takes up to three in UTF-8, and both forms are in memory.
const COPIES: usize = 4;

/// The same archive with its XML in UTF-8. The stated sizes of its parts must have been verified.
pub(super) fn to_utf8(bytes: &[u8], mut budget: Budget) -> Result<Cow<'_, [u8]>, Error> {
    let mut archive = ZipArchive::new(Cursor::new(bytes)).map_err(Error::damaged)?;
    let mut labels = Vec::new();
    for index in 0..archive.len() {
        let (mut part, mut head) = (archive.by_index(index).map_err(Error::damaged)?, Vec::new());
        part.by_ref().take(HEAD_BYTES).read_to_end(&mut head).map_err(Error::damaged)?;
        let label = other_encoding(&head);
        if label.is_some() {
            budget.spend(0, COPIES.saturating_mul(part.size() as usize))?;
        }
        labels.push(label);
    }
    if labels.iter().all(Option::is_none) {
        return Ok(bytes.into());
    }
    rewrite(archive, &labels).map(Cow::Owned).map_err(Error::damaged)
}

/// The label of the encoding that a part announces, unless that is UTF-8.
fn other_encoding(head: &[u8]) -> Option<String> {
    let label = match encoding_rs::Encoding::for_bom(head) {
        Some((encoding, _)) => encoding.name().to_owned(),
        None => {
            let Ok(Event::Decl(declaration)) = Reader::from_reader(head).read_event() else { return None };
            declaration.encoding()?.ok()?.into_owned()
        }
    };
    (!label.eq_ignore_ascii_case("utf-8")).then_some(label)
}

fn rewrite(mut archive: ZipArchive<Cursor<&[u8]>>, labels: &[Option<String>]) -> ZipResult<Vec<u8>> {
    let mut writer = ZipWriter::new(Cursor::new(Vec::new()));
    for (index, label) in labels.iter().enumerate() {
        let xml = match label {
            Some(label) => decode(archive.by_index(index)?, label)?,
            None => None,
        };
        let part = archive.by_index_raw(index)?;
        match xml {
            Some(xml) => {
                writer.start_file(part.name()?, SimpleFileOptions::default())?;
                writer.write_all(without_declaration(&xml).as_bytes())?;
            }
            None => writer.raw_copy_file(part)?,
        }
    }
    Ok(writer.finish()?.into_inner())
}

/// `None` if the part does not have the encoding that it announces. Then it is UTF-8, or the parser refuses it if the
/// table needs it.
fn decode(mut part: impl Read, label: &str) -> ZipResult<Option<String>> {
    let mut bytes = Vec::new();
    part.read_to_end(&mut bytes)?;
    if str::from_utf8(&bytes).is_ok() {
        return Ok(None);
    }
    Ok(text::decode(&bytes, Some(label)).ok().map(|(xml, _)| xml))
}

fn without_declaration(xml: &str) -> &str {
    xml.strip_prefix("<?xml ").and_then(|rest| rest.split_once("?>")).map_or(xml, |(_, content)| content)
}
