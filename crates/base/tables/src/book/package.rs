//! The zip archive of an xlsx, xlsb or ods file, and the XML in its parts.

use std::borrow::Cow;
use std::io::{self, BufReader, Cursor, Read};

use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};
use zip::ZipArchive;

use super::unreadable;
use crate::Error;
use crate::budget::Budget;

pub(super) struct Package<'a>(ZipArchive<Cursor<&'a [u8]>>);

impl<'a> Package<'a> {
    pub(super) fn open(bytes: &'a [u8]) -> Result<Self, Error> {
        ZipArchive::new(Cursor::new(bytes)).map(Self).map_err(unreadable)
    }

    /// Expands every part, because its stated size may be false, and because a parser stops before the checksum.
    pub(super) fn verify(&mut self, mut budget: Budget) -> Result<(), Error> {
        for index in 0..self.0.len() {
            let part = self.0.by_index(index).map_err(unreadable)?;
            let stated = part.size();
            budget.spend(0, usize::try_from(stated).unwrap_or(usize::MAX))?;
            if io::copy(&mut part.take(stated + 1), &mut io::sink()).map_err(Error::damaged)? > stated {
                return Err(Error::damaged("a part is larger than stated"));
            }
        }
        Ok(())
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.find(name).is_some()
    }

    /// The names of the parts that end with `suffix`, which is in lower case.
    pub(super) fn ending_with(&self, suffix: &str) -> Vec<String> {
        self.0
            .file_names()
            .flatten()
            .filter(|name| name.to_lowercase().ends_with(suffix))
            .map(Cow::into_owned)
            .collect()
    }

    /// Calls `visit` for the XML of a part. An empty element has a start and an end.
    pub(super) fn walk(
        &mut self,
        name: &str,
        mut visit: impl FnMut(&Event<'_>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let index = self.find(name).ok_or_else(|| unreadable(format!("`{name}` is missing")))?;
        let mut reader = Reader::from_reader(BufReader::new(self.0.by_index(index).map_err(unreadable)?));
        reader.config_mut().expand_empty_elements = true;
        reader.config_mut().check_end_names = false;
        let mut buffer = Vec::new();
        loop {
            match reader.read_event_into(&mut buffer).map_err(Error::damaged)? {
                Event::Eof => return Ok(()),
                event => visit(&event)?,
            }
            buffer.clear();
        }
    }

    /// Calls `visit` for each element of a part that has this name, without a prefix.
    pub(super) fn each(&mut self, part: &str, name: &str, mut visit: impl FnMut(&BytesStart<'_>)) -> Result<(), Error> {
        self.walk(part, |event| {
            if let Event::Start(element) = event
                && element.local_name().as_ref() == name
            {
                visit(element);
            }
            Ok(())
        })
    }

    /// Some programs write the names of parts in another case, or with backslashes.
    fn find(&self, name: &str) -> Option<usize> {
        let plain = |name: &str| name.replace('\\', "/").to_lowercase();
        let wanted = plain(name);
        let similar = || self.0.file_names().position(|other| other.is_ok_and(|other| plain(&other) == wanted));
        self.0.index_for_name(name).or_else(similar)
    }
}

/// The value of the attribute with this name, without a prefix.
pub(super) fn attribute<'a>(element: &'a BytesStart<'_>, name: &str) -> Option<Cow<'a, str>> {
    let mut attributes = element.attributes();
    let found =
        attributes.with_checks(false).map_while(Result::ok).find(|one| one.key.local_name().as_ref() == name)?;
    let Cow::Borrowed(value) = found.value else { return None };
    unescape(value).ok()
}
