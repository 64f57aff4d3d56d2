//! Finds the characters and widths for the codes in a string.
//!
//! A font usually has a table from codes to Unicode. Without it, the characters follow from the names of the glyphs or
//! from the embedded font program. If nothing tells them, they are [`UNKNOWN`].

mod composite;
mod repair;
mod simple;
mod standard;

use std::collections::HashMap;
use std::rc::Rc;

use hayro_cmap::{BfString, CMap, load_embedded};

use super::UNKNOWN;
use crate::pdf::node::Node;
use composite::Composite;
use simple::Simple;

/// Most brackets of dictionaries in a table. The parser recurses for each, and a stack overflow would end the process.
const BRACKETS_MAX: usize = 1000;

#[derive(Clone)]
pub(super) struct Character {
    /// It is empty if the glyph is only a part of another character.
    pub(super) text: Rc<str>,
    /// The advance as a multiple of the font size.
    pub(super) width: f64,
    /// Whether word spacing applies.
    pub(super) is_word_separator: bool,
}

pub(super) enum Font {
    Simple(Simple),
    Composite(Box<Composite>),
}

/// The fonts of one document by their address, each of which is loaded once.
#[derive(Default)]
pub(super) struct Fonts(HashMap<usize, Rc<Font>>);

impl Fonts {
    pub(super) fn get(&mut self, font: Node<'_>) -> Option<Rc<Font>> {
        font.object.as_dict().ok()?;
        let load = || match font.get("Subtype").name() {
            b"Type0" => Font::Composite(Box::new(Composite::new(font))),
            _ => Font::Simple(Simple::new(font)),
        };
        Some(self.0.entry(font.address()).or_insert_with(|| Rc::new(load())).clone())
    }
}

impl Font {
    pub(super) fn characters(&self, mut codes: &[u8]) -> impl Iterator<Item = Character> {
        std::iter::from_fn(move || {
            let first = *codes.first()?;
            let (character, length) = match self {
                Self::Simple(font) => (font.characters[usize::from(first)].clone(), 1),
                Self::Composite(font) => font.first_character(codes),
            };
            codes = &codes[length..];
            Some(character)
        })
    }

    pub(super) fn is_vertical(&self) -> bool {
        matches!(self, Self::Composite(font) if font.is_vertical)
    }

    /// The visible size as a multiple of the font size.
    pub(super) fn em(&self) -> f64 {
        match self {
            Self::Simple(font) => font.em,
            Self::Composite(_) => 1.0,
        }
    }
}

/// The text of a glyph without invisible characters. A soft hyphen that is drawn is a hyphen.
pub(super) fn clean(text: &str) -> Rc<str> {
    let visible = |character| match character {
        '\u{ad}' => Some('-'),
        '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{feff}' => None,
        _ if char::is_whitespace(character) => Some(' '),
        _ if char::is_control(character) => Some(char::REPLACEMENT_CHARACTER),
        _ => Some(character),
    };
    text.chars().filter_map(visible).collect::<String>().into()
}

fn text_or_unknown(text: Option<String>) -> Rc<str> {
    clean(text.as_deref().unwrap_or(UNKNOWN))
}

/// The font's own table from codes to Unicode.
fn unicode_table(font: Node<'_>) -> Option<CMap> {
    let data = font.get("ToUnicode").data().ok()?;
    let source = String::from_utf8_lossy(&data);
    // The parser gives up on irregular headers and trailers, and on glyphs without text. All three are common.
    let entries =
        source.find("beginbf").and_then(|start| source.get(start..source.find("endcmap").unwrap_or(source.len())));
    let entries = entries.unwrap_or(&source).replace("<>", "<200B>");
    parse_table(entries.as_bytes()).or_else(|| parse_table(repair::valid_entries(&entries)?.as_bytes()))
}

fn parse_table(source: &[u8]) -> Option<CMap> {
    let brackets = source.windows(2).filter(|pair| matches!(pair, [b'<', b'<'] | [b'>', b'>'])).count();
    (brackets <= BRACKETS_MAX).then(|| CMap::parse(source, load_embedded))?
}

/// Programs fill gaps in a table with control characters or U+FFFD, which count as no entry.
fn look_up(table: Option<&CMap>, code: u32) -> Option<String> {
    let text = match table?.lookup_bf_string(code)? {
        BfString::Char(character) => character.into(),
        BfString::String(text) => text,
    };
    let is_filler = |c: char| c.is_control() && !c.is_whitespace() || ('\u{fffd}'..='\u{ffff}').contains(&c);
    (!text.chars().all(is_filler)).then(|| text.replace('\0', ""))
}
