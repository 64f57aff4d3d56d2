//! Fonts whose codes have up to four bytes. A table maps each code to a CID, the number of a character in the font.

use std::collections::{BTreeMap, HashMap};

use hayro_cmap::{BfString, CMap, CMapName, CidFamily, WritingMode, load_embedded};
use lopdf::Object;
use read_fonts::tables::cmap::CmapIterLimits;
use read_fonts::{FontRef, TableProvider};

use super::unicode::UnicodeTable;
use super::{Character, text_or_unknown};
use crate::node::Node;

/// Most brackets of dictionaries in an encoding. The parser recurses for each, and a stack overflow ends the process.
const BRACKETS_MAX: usize = 1000;

pub(in crate::text) struct Composite {
    pub(super) is_vertical: bool,
    /// From codes to CIDs.
    encoding: Option<CMap>,
    /// From codes to text.
    unicode: UnicodeTable,
    /// From CIDs to text, for the standard collections of Chinese, Japanese and Korean characters.
    collection: Option<CMap>,
    /// From CIDs to text, according to the embedded font program.
    program: HashMap<u32, char>,
    /// The last CID and the width of each range, by its first CID.
    widths: BTreeMap<u32, (u32, f64)>,
    default_width: f64,
}

impl Composite {
    pub(super) fn new(font: Node<'_>) -> Self {
        let descendant = font.get("DescendantFonts").items().next().unwrap_or(font);
        let encoding = match font.get("Encoding").object {
            Object::Name(name) => predefined(CMapName::from_bytes(name)),
            _ => font.get("Encoding").data().ok().and_then(|data| embedded(&data)),
        };
        let system = |key| descendant.get("CIDSystemInfo").get(key).object.as_str().unwrap_or_default();
        let family = CidFamily::from_registry_ordering(system("Registry"), system("Ordering"));
        let unicode = UnicodeTable::of(font);
        Self {
            is_vertical: encoding
                .as_ref()
                .is_some_and(|table| table.metadata().writing_mode == Some(WritingMode::Vertical)),
            encoding,
            collection: family.ucs2_cmap().and_then(predefined),
            program: unicode.is_empty().then(|| program_characters(descendant)).flatten().unwrap_or_default(),
            unicode,
            widths: widths(descendant.get("W")),
            default_width: descendant.get("DW").number().unwrap_or(1000.0),
        }
    }

    /// The character at the start of `codes`, which is not empty, and the length of its code.
    pub(super) fn first_character(&self, codes: &[u8]) -> (Character, usize) {
        let code = |length: usize| codes[..length].iter().fold(0, |code, byte| code << 8 | u32::from(*byte));
        let with_length = |length| Some((self.encoding.as_ref()?.lookup_cid_code(code(length), length as u8)?, length));
        let (cid, length) = (1..=codes.len().min(4)).find_map(with_length).unwrap_or((0, codes.len().min(2)));
        let has_cid = self.encoding.is_some() && !self.unicode.is_damaged;
        let by_cid = || self.collection_text(cid).or_else(|| self.program.get(&cid).map(char::to_string));
        let text = self.unicode.text(code(length)).or_else(|| by_cid().filter(|_| has_cid));
        let width = match self.widths.range(..=cid).next_back() {
            _ if self.is_vertical => 1000.0,
            Some((_, (last, width))) if cid <= *last => *width,
            _ => self.default_width,
        };
        let is_word_separator = codes[..length] == *b" ";
        (Character { text: text_or_unknown(text), width: width / 1000.0, is_word_separator }, length)
    }

    fn collection_text(&self, cid: u32) -> Option<String> {
        match self.collection.as_ref()?.lookup_bf_string(cid)? {
            BfString::Char(char::REPLACEMENT_CHARACTER) => None,
            BfString::Char(character) => Some(character.into()),
            BfString::String(text) => Some(text),
        }
    }
}

fn embedded(source: &[u8]) -> Option<CMap> {
    let brackets = source.windows(2).filter(|pair| matches!(pair, [b'<', b'<'] | [b'>', b'>'])).count();
    (brackets <= BRACKETS_MAX).then(|| CMap::parse(source, load_embedded))?
}

fn predefined(name: CMapName<'_>) -> Option<CMap> {
    match name {
        CMapName::IdentityH => Some(CMap::identity_h()),
        CMapName::IdentityV => Some(CMap::identity_v()),
        _ => CMap::parse(load_embedded(name)?, load_embedded),
    }
}

/// The list has entries of two forms: `first [width width …]` and `first last width`.
fn widths(list: Node<'_>) -> BTreeMap<u32, (u32, f64)> {
    let (mut widths, mut items) = (BTreeMap::new(), list.items());
    while let (Some(first), Some(second)) = (items.next().and_then(Node::number), items.next()) {
        match second.number() {
            Some(last) => {
                widths.extend(items.next().and_then(Node::number).map(|width| (first as u32, (last as u32, width))))
            }
            None => {
                let each = (first as u32..=u32::MAX).zip(second.items());
                widths.extend(each.filter_map(|(cid, width)| Some((cid, (cid, width.number()?)))));
            }
        }
    }
    widths
}

/// Inverts the table from characters to glyphs of an embedded TrueType font.
fn program_characters(descendant: Node<'_>) -> Option<HashMap<u32, char>> {
    let program = descendant.get("FontDescriptor").get("FontFile2").data().ok()?;
    let font = FontRef::new(&program).ok()?;
    let (_, _, table) = font.cmap().ok()?.best_subtable().filter(|(_, record, _)| !record.is_mac_roman())?;
    let mut by_glyph = HashMap::new();
    for (character, glyph) in table.iter_with_limits(CmapIterLimits::default_for_font(&font)) {
        if let Some(character) =
            char::from_u32(character).filter(|character| !character.is_control() && glyph.to_u32() != 0)
        {
            by_glyph.entry(glyph.to_u32()).or_insert(character);
        }
    }
    let Ok(glyphs) = descendant.get("CIDToGIDMap").data() else { return Some(by_glyph) };
    let glyphs = glyphs.as_chunks().0.iter().map(|bytes| u32::from(u16::from_be_bytes(*bytes)));
    Some((0..).zip(glyphs).filter_map(|(cid, glyph)| Some((cid, *by_glyph.get(&glyph)?))).collect())
}
