//! A font's own table from codes to Unicode.
//!
//! Many real tables have irregular headers, glyphs without text, or a range with exceptions after it. `hayro_cmap`
//! rejects or misreads these, so this module reads the entries itself. A flawed entry costs no others.

use std::collections::BTreeMap;
use std::rc::Rc;

use lopdf::Object;
use lopdf::content::Content;

use super::named;
use crate::node::Node;

#[derive(Default)]
pub(super) struct UnicodeTable {
    /// By their first code. They do not overlap.
    ranges: BTreeMap<u32, Range>,
    /// Whether entries are lost. The encoding of the font then does not tell the other characters.
    pub(super) is_damaged: bool,
}

/// Codes whose texts count up.
#[derive(Clone)]
struct Range {
    last: u32,
    /// A code and its text in UTF-16.
    origin: u32,
    units: Rc<[u16]>,
}

impl UnicodeTable {
    /// It is empty if the font has no table.
    pub(super) fn of(font: Node<'_>) -> Self {
        let stream = font.get("ToUnicode");
        // Some programs put the name of an encoding there, or refer to an object that they never write.
        if stream.object.as_stream().is_err() {
            return Self::default();
        }
        let Ok(data) = stream.data() else { return Self { is_damaged: true, ..Self::default() } };
        let source = String::from_utf8_lossy(&data);
        let lines = source.split(['\r', '\n']).map(|line| line.split_once('%').map_or(line, |(code, _comment)| code));
        let source = lines.collect::<Vec<_>>().join("\n");
        let mut table = Self::default();
        for section in source.split("beginbf").skip(1) {
            table.is_damaged |= table.add_section(section).is_none();
        }
        table.is_damaged |= table.is_empty() && !source.contains("endcmap");
        table
    }

    pub(super) fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    pub(super) fn text(&self, code: u32) -> Option<String> {
        let (_, range) = self.ranges.range(..=code).next_back().filter(|(_, range)| code <= range.last)?;
        let mut units = range.units.to_vec();
        if let Some(last) = units.last_mut() {
            *last = last.checked_add((code - range.origin).try_into().ok()?)?;
        }
        // Programs fill gaps in a table with control characters or U+FFFD, which count as no entry.
        let is_filler = |c: char| c.is_control() && !c.is_whitespace() || ('\u{fffd}'..='\u{ffff}').contains(&c);
        let text = String::from_utf16(&units).ok()?;
        (text.is_empty() || !text.chars().all(is_filler)).then(|| text.replace('\0', ""))
    }

    /// Adds the valid entries of the section after `beginbf`. Returns `None` if there are others.
    fn add_section(&mut self, section: &str) -> Option<()> {
        let (length, body) = match section.strip_prefix("char") {
            Some(body) => (2, body),
            None => (3, section.strip_prefix("range")?),
        };
        // The entries have the syntax of operands, and the end of the section that of their operator.
        let operation = Content::decode_iter(body.as_bytes()).next()?.ok()?;
        let mut is_intact = operation.operator.starts_with("endbf");
        for entry in operation.operands.chunks(length) {
            is_intact &= entry.len() == length && self.add_entry(entry).is_some();
        }
        is_intact.then_some(())
    }

    /// An entry is a code and its text, or two codes and either the first text or a list of all.
    fn add_entry(&mut self, entry: &[Object]) -> Option<()> {
        let (text, codes) = entry.split_last()?;
        let (first, last) = code(codes.first()?).zip(code(codes.last()?)).filter(|(first, last)| first <= last)?;
        let Object::Array(texts) = text else { return units(text).map(|units| self.insert(first, last, units)) };
        for (code, text) in (first..=last).zip(texts) {
            self.insert(code, code, units(text)?);
        }
        (texts.len() > (last - first) as usize).then_some(())
    }

    /// A later entry replaces earlier ones for the same codes.
    fn insert(&mut self, first: u32, last: u32, units: Rc<[u16]>) {
        if let Some((_, range)) = self.ranges.range(..=last).next_back().filter(|(_, range)| range.last > last) {
            self.ranges.insert(last + 1, range.clone());
        }
        while let Some((&start, _)) = self.ranges.range(first..=last).next() {
            self.ranges.remove(&start);
        }
        if let Some((_, before)) = self.ranges.range_mut(..first).next_back() {
            before.last = before.last.min(first - 1);
        }
        self.ranges.insert(first, Range { last, origin: first, units });
    }
}

fn number(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0, |number, byte| number << 8 | u32::from(*byte))
}

fn code(object: &Object) -> Option<u32> {
    object.as_str().ok().filter(|bytes| (1..=4).contains(&bytes.len())).map(number)
}

/// A text is the name of a glyph, or UTF-16 whose leading zero may be missing.
fn units(text: &Object) -> Option<Rc<[u16]>> {
    match text {
        Object::String(bytes, _) => Some(bytes.rchunks(2).rev().map(|unit| number(unit) as u16).collect()),
        Object::Name(name) => Some(named(str::from_utf8(name).ok()?)?.encode_utf16().collect()),
        _ => None,
    }
}
