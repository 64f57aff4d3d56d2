//! Finds the characters and widths for the codes in a string.
//!
//! A font usually has a table from codes to Unicode. Without it, the characters follow from the names of the glyphs or
//! from the embedded font program. If nothing tells them, they are [`UNKNOWN`].

mod composite;
mod simple;
mod standard;
mod unicode;

use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;

use read_fonts::ps::agl;

use super::UNKNOWN;
use crate::node::Node;
use composite::Composite;
use simple::Simple;
pub(crate) use standard::Standard;

/// The endings with which TeX names the sizes of a mathematical sign.
const SIZES: [&str; 6] = ["bigg", "Bigg", "big", "Big", "display", "text"];

#[derive(Clone)]
pub(super) struct Character {
    /// It is empty if the glyph is only a part of another character.
    pub(super) text: Arc<str>,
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
pub(super) fn clean(text: &str) -> Arc<str> {
    let visible = |character| match character {
        '\u{ad}' => Some('-'),
        '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{feff}' => None,
        _ if char::is_whitespace(character) => Some(' '),
        _ if char::is_control(character) => Some(char::REPLACEMENT_CHARACTER),
        _ => Some(character),
    };
    text.chars().filter_map(visible).collect::<String>().into()
}

fn text_or_unknown(text: Option<String>) -> Arc<str> {
    clean(text.as_deref().unwrap_or(UNKNOWN))
}

/// The text for the name of a glyph.
fn named(name: &str) -> Option<String> {
    // The list has such names for dingbats, but bitmap fonts use them for letters.
    if name.strip_prefix('a').is_some_and(|number| number.parse::<u8>().is_ok()) {
        return None;
    }
    let text = |name| Some(agl::name_to_chars(name).collect::<String>()).filter(|text| !text.is_empty());
    text(name).or_else(|| text(SIZES.iter().find_map(|size| name.strip_suffix(size))?))
}
