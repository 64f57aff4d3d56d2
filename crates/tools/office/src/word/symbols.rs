//! Translates the characters of symbol fonts, which store a picture under the code of a letter, to Unicode.

/// The place of a symbol that has no known character.
pub(super) const UNKNOWN: &str = "[symbol]";
/// Word may add this to the code of a symbol, which moves it to Unicode's area for private use.
const PRIVATE: u32 = 0xF000;
/// The font Symbol from the code 0x20, and from 0xA1.
const SYMBOL_LOW: &str =
    " !∀#∃%&∋()∗+,−./0123456789:;<=>?≅ΑΒΧΔΕΦΓΗΙϑΚΛΜΝΟΠΘΡΣΤΥςΩΞΨΖ[∴]⊥_‾αβχδεφγηιϕκλμνοπθρστυϖωξψζ{|}∼";
const SYMBOL_HIGH: &str = "ϒ′≤⁄∞ƒ♣♦♥♠↔←↑→↓°±″≥×∝∂•÷≠≡≈…⏐⎯↵ℵℑℜ℘⊗⊕∅∩∪⊃⊇⊄⊂⊆∈∉∠∇®©™∏√⋅¬∧∨⇔⇐⇑⇒⇓◊⟨®©™∑";

/// The character with this `code` in a `font`.
pub(super) fn character(font: &str, code: u32) -> Option<char> {
    let Ok(byte) = u8::try_from(code.checked_sub(PRIVATE).unwrap_or(code)) else { return char::from_u32(code) };
    match (font, byte) {
        ("Symbol", 0x20..=0x7E) => SYMBOL_LOW.chars().nth(usize::from(byte - 0x20)),
        ("Symbol", 0xA1..) => SYMBOL_HIGH.chars().nth(usize::from(byte - 0xA1)),
        ("Wingdings", 0x28) => Some('☎'),
        ("Wingdings", 0x2A) => Some('✉'),
        ("Wingdings", 0x4A) => Some('☺'),
        ("Wingdings", 0x4C) => Some('☹'),
        ("Wingdings", 0x6C | 0x9F) => Some('●'),
        ("Wingdings", 0x6E) => Some('■'),
        ("Wingdings", 0xA1) => Some('○'),
        ("Wingdings", 0xA7) => Some('▪'),
        ("Wingdings", 0xD8) => Some('➢'),
        ("Wingdings", 0xDF | 0xE7) => Some('←'),
        ("Wingdings", 0xE0 | 0xE8) => Some('→'),
        ("Wingdings", 0x6F..=0x72 | 0xA8) | ("Wingdings 2", 0xA3) => Some('☐'),
        ("Wingdings", 0xFB) | ("Wingdings 2", 0x4F) => Some('✗'),
        ("Wingdings", 0xFC) | ("Wingdings 2", 0x50) => Some('✓'),
        ("Wingdings", 0x78 | 0xFD) | ("Wingdings 2", 0x51 | 0x53 | 0x54) => Some('☒'),
        ("Wingdings", 0xFE) | ("Wingdings 2", 0x52) => Some('☑'),
        _ if is_symbolic(font) || code >= PRIVATE => None,
        _ => Some(byte.into()),
    }
}

/// A `text` as its `font` shows it.
pub(super) fn shown(font: &str, text: &str) -> String {
    if !is_symbolic(font) {
        return text.to_owned();
    }
    let shown = |one: char| if one == ' ' { Some(one) } else { character(font, one.into()) };
    text.chars().map(|one| shown(one).map_or_else(|| UNKNOWN.to_owned(), String::from)).collect()
}

/// The shape of a bullet has no meaning, so an unknown one is a dot.
pub(super) fn bullet(font: &str, text: &str) -> String {
    text.chars().map(|one| character(font, one.into()).unwrap_or('•')).collect()
}

fn is_symbolic(font: &str) -> bool {
    font == "Symbol" || font == "Webdings" || font.starts_with("Wingdings")
}
