//! Fonts whose codes have one byte: Type 1, TrueType and Type 3.

use std::collections::BTreeMap;

use encoding_rs::{Encoding, MACINTOSH, WINDOWS_1252};
use lopdf::Object;
use read_fonts::ps::PredefinedEncoding;
use read_fonts::ps::cff::CffFontRef;
use read_fonts::ps::type1::Type1Font;

use super::standard::Standard;
use super::unicode::UnicodeTable;
use super::{Character, named, text_or_unknown};
use crate::node::Node;

/// The flag of a font that has an encoding of its own.
const SYMBOLIC: u32 = 3;
/// A font that uses more of the 32 codes before the space has numbered its glyphs in the order of their first use.
const CONTROL_CODES_MAX: usize = 28;

/// The text for each code.
type Table = Vec<Option<String>>;

pub(in crate::text) struct Simple {
    /// By code.
    pub(super) characters: Vec<Character>,
    pub(super) em: f64,
}

impl Simple {
    pub(super) fn new(font: Node<'_>) -> Self {
        let is_type3 = font.get("Subtype").name() == b"Type3";
        let standard = Standard::closest_to(&String::from_utf8_lossy(font.get("BaseFont").name()));
        let (unicode, base, differences) = (UnicodeTable::of(font), base_encoding(font, standard), differences(font));
        let keeps_codes = is_type3 && keeps_ascii_codes(&differences);
        let unit = font.get("FontMatrix").numbers::<6>().filter(|_| is_type3).map_or(0.001, |matrix| matrix[0]);
        let widths: Vec<_> = font.get("Widths").items().map(|width| width.number().unwrap_or_default()).collect();
        let first = font.get("FirstChar").number().unwrap_or_default() as usize;
        let missing_width = font.get("FontDescriptor").get("MissingWidth").number().unwrap_or_default();
        let character = |(code, base): (u8, Option<String>)| {
            let text = unicode.text(code.into()).or_else(|| match differences.get(&code) {
                _ if unicode.is_damaged => None,
                // Beyond ASCII, the letters depend on the language of the font.
                Some(name) if keeps_codes && is_named_after(code, name) => {
                    (b' '..=b'~').contains(&code).then(|| char::from(code).into())
                }
                Some(name) => named(name),
                None => base,
            });
            let width = match usize::from(code).checked_sub(first).and_then(|index| widths.get(index)) {
                Some(width) => *width,
                None if widths.is_empty() => standard.width(code, text.as_deref().unwrap_or_default()),
                None => missing_width,
            };
            // A space is often absent from a subset of a font.
            let text = text.or_else(|| (code == b' ' && !differences.contains_key(&code)).then(|| " ".to_owned()));
            Character { text: text_or_unknown(text), width: width * unit, is_word_separator: code == b' ' }
        };
        let characters: Vec<_> = (0..=u8::MAX).zip(base).map(character).collect();
        Self { em: if is_type3 { estimate_em(&characters) } else { 1.0 }, characters }
    }
}

/// TeX and printer drivers name the glyphs of bitmap fonts after their codes, as in `a65` or `65`.
fn is_named_after(code: u8, name: &str) -> bool {
    name.strip_prefix('a').unwrap_or(name).parse() == Ok(code)
}

/// Whether the glyphs that are named after their codes have the codes of ASCII.
fn keeps_ascii_codes(names: &BTreeMap<u8, String>) -> bool {
    names.range(..b' ').filter(|(code, name)| is_named_after(**code, name)).count() <= CONTROL_CODES_MAX
}

/// A Type 3 font may have any scale. An average glyph is about half an em wide.
fn estimate_em(characters: &[Character]) -> f64 {
    let widths: Vec<_> = characters.iter().map(|character| character.width).filter(|width| *width > 0.0).collect();
    let em = 2.0 * widths.iter().sum::<f64>() / widths.len() as f64;
    if em.is_nan() || (0.4..3.0).contains(&em) { 1.0 } else { em }
}

/// The names of the glyphs that differ from the base encoding.
fn differences(font: Node<'_>) -> BTreeMap<u8, String> {
    let (mut names, mut code) = (BTreeMap::new(), 0);
    for item in font.get("Encoding").get("Differences").items() {
        match item.object {
            Object::Name(name) => {
                names.extend(u8::try_from(code).map(|code| (code, String::from_utf8_lossy(name).into_owned())));
                code = i64::saturating_add(code, 1);
            }
            _ => code = item.number().unwrap_or_default() as i64,
        }
    }
    names
}

fn table(text: impl FnMut(u8) -> Option<String>) -> Table {
    (0..=u8::MAX).map(text).collect()
}

fn code_page(encoding: &'static Encoding) -> Table {
    table(|code| match code {
        ..b' ' => None,
        // The standard assigns the bullet to unused codes, and programs rely on this one.
        0x7f => Some("•".to_owned()),
        _ => Some(encoding.decode_without_bom_handling(&[code]).0.into_owned()),
    })
}

fn base_encoding(font: Node<'_>, standard: Standard) -> Table {
    let (encoding, descriptor) = (font.get("Encoding"), font.get("FontDescriptor"));
    match (encoding.get("BaseEncoding").or(encoding).name(), font.get("Subtype").name()) {
        _ if standard.has_own_encoding() && !descriptor.exists() => table(|code| standard.sign(code)),
        (b"WinAnsiEncoding", _) => code_page(WINDOWS_1252),
        (b"MacRomanEncoding", _) => code_page(MACINTOSH),
        (b"MacExpertEncoding", _) | (_, b"Type3") => table(|_| None),
        (_, b"TrueType") if is_renumbered(font) => table(|_| None),
        _ => built_in_encoding(descriptor).unwrap_or_else(|| match font.get("Subtype").name() {
            _ if standard.has_own_encoding() => table(|code| standard.sign(code)),
            b"TrueType" => code_page(WINDOWS_1252),
            // The encoding of an unreadable font program may differ from the standard, above all beyond ASCII.
            _ if descriptor.get("FontFile").or(descriptor.get("FontFile3")).exists() => {
                table(|code| named(PredefinedEncoding::Standard.name(code)).filter(|_| code.is_ascii()))
            }
            _ => table(|code| named(PredefinedEncoding::Standard.name(code))),
        }),
    }
}

/// Whether an embedded subset numbers its glyphs in the order of their first use.
///
/// A subset that keeps the usual codes starts with the space, or has gaps for the unused characters.
fn is_renumbered(font: Node<'_>) -> bool {
    let (descriptor, widths) = (font.get("FontDescriptor"), || font.get("Widths").items());
    let first = font.get("FirstChar").number().unwrap_or_default() as usize;
    let has_gaps = widths().skip(1).any(|width| width.number() == Some(0.0));
    let keeps_codes = first == usize::from(b' ') || has_gaps || first + widths().count() > 250;
    descriptor.get("FontFile2").exists() && descriptor.get("Flags").has_flag(SYMBOLIC) && !keeps_codes
}

/// The encoding of an embedded PostScript font.
fn built_in_encoding(descriptor: Node<'_>) -> Option<Table> {
    if let Ok(program) = descriptor.get("FontFile").data() {
        let font = Type1Font::new(&program).ok()?;
        let encoding = font.encoding()?;
        return Some(table(|code| named(encoding.glyph_name(code)?)));
    }
    let program = descriptor.get("FontFile3").data().ok()?;
    let font = CffFontRef::new(&program, 0, None).ok()?;
    let encoding = font.encoding()?;
    Some(table(|code| {
        let name = font.string(encoding.charset().string_id(encoding.map(code)?)?)?;
        named(str::from_utf8(name).ok()?)
    }))
}
