//! Turns a row into a line of text, with its characters in the order in which a person types them.
//!
//! A page has right-to-left scripts in visual order. The bidirectional algorithm of Unicode leads from logical to
//! visual order; applied to visual order, it leads back.

use unicode_bidi::{BidiClass, Level, ParagraphBidiInfo, bidi_class};
use unicode_normalization::UnicodeNormalization;

use super::Glyph;
use super::phrases::{self, KERNING_EM, WORD_GAP_EM, Word};
use super::rows::Row;

/// A wider gap separates cells, whose directions are independent.
const CELL_GAP_EM: f64 = 1.0;
/// Stands between two cells until the line is complete.
const CELL_SEPARATOR: &str = "\t";
const BRACKETS: [(&str, &str); 3] = [("(", ")"), ("[", "]"), ("{", "}")];

pub(super) fn text(row: Row, is_page_right_to_left: bool) -> String {
    // A value may be drawn into a gap of a phrase, as on a printed form.
    let mut words: Vec<_> = row.into_iter().flat_map(|phrase| phrase.words).collect();
    words.sort_by(|a, b| a.first().x.total_cmp(&b.first().x));
    words.dedup_by(|next, word| is_repeated(word, next));
    let mut parts = Vec::new();
    for (index, word) in words.iter().enumerate() {
        parts.extend(index.checked_sub(1).and_then(|before| separator(&words[before], word)));
        parts.extend(word.glyphs.iter().map(|glyph| &*glyph.text));
    }
    if parts.iter().any(|part| is_right_to_left(part)) {
        let has_other_letters = parts.iter().any(|part| class(part) == Some(BidiClass::L));
        parts = logical_order(&parts, is_page_right_to_left || !has_other_letters);
    } else if is_page_right_to_left {
        parts = parts.rsplit(|part| *part == CELL_SEPARATOR).collect::<Vec<_>>().join(&CELL_SEPARATOR);
    }
    normalize(&parts.concat())
}

pub(super) fn is_right_to_left(text: &str) -> bool {
    matches!(class(text), Some(BidiClass::R | BidiClass::AL))
}

pub(super) fn is_mostly_right_to_left(glyphs: &[Glyph]) -> bool {
    let count = glyphs.iter().filter(|glyph| is_right_to_left(&glyph.text)).count();
    count > 0 && count > glyphs.iter().filter(|glyph| class(&glyph.text) == Some(BidiClass::L)).count()
}

/// The class of the first letter, or else of the first character.
fn class(text: &str) -> Option<BidiClass> {
    let classes = || text.chars().map(bidi_class);
    classes().find(|class| matches!(class, BidiClass::L | BidiClass::R | BidiClass::AL)).or_else(|| classes().next())
}

fn is_repeated(word: &Word, next: &Word) -> bool {
    word.glyphs.len() == next.glyphs.len()
        && word.glyphs.iter().zip(&next.glyphs).all(|(a, b)| phrases::is_repeated(a, b))
}

/// Words that touch are parts of one word, which was not drawn from left to right.
fn separator(word: &Word, next: &Word) -> Option<&'static str> {
    let (last, first) = (word.last(), next.first());
    let gap_em = (first.x - last.end()) / last.size.min(first.size);
    let is_apart = word.has_space_after || next.has_space_before || phrases::is_raised_number(last, first);
    match gap_em {
        CELL_GAP_EM.. => Some(CELL_SEPARATOR),
        _ => (is_apart || !(-KERNING_EM..=WORD_GAP_EM).contains(&gap_em)).then_some(" "),
    }
}

/// Reorders whole glyphs, because the letters of a ligature are already in logical order.
fn logical_order<'a>(parts: &[&'a str], is_line_right_to_left: bool) -> Vec<&'a str> {
    // The rules for Arabic letters and digits depend on what precedes a number, which is not yet known.
    let representative = |part: &&str| match class(part) {
        Some(BidiClass::R | BidiClass::AL) => 'א',
        Some(BidiClass::L) => 'a',
        Some(BidiClass::AN) => '0',
        _ if BRACKETS.iter().any(|(open, close)| part == open || part == close) => '!',
        _ => part.chars().next().filter(|first| bidi_class(*first) != BidiClass::B).unwrap_or(' '),
    };
    let line: String = parts.iter().map(representative).collect();
    let base = if is_line_right_to_left { Level::rtl() } else { Level::ltr() };
    let levels = ParagraphBidiInfo::new(&line, Some(base)).reordered_levels_per_char(0..line.len());
    let order = ParagraphBidiInfo::reorder_visual(&levels);
    // Some files name a mirrored bracket by its shape, and others by its meaning.
    let mirror = |part| {
        BRACKETS.iter().flat_map(|&(open, close)| [(open, close), (close, open)]).find(|(from, _)| *from == part)
    };
    let first = order.iter().filter(|index| levels[**index].is_rtl()).find_map(|index| mirror(parts[*index]));
    let is_by_shape = first.is_some_and(|(first, _)| BRACKETS.iter().any(|(_, close)| first == *close));
    let part = |index: usize| match mirror(parts[index]) {
        Some((_, mirrored)) if is_by_shape && levels[index].is_rtl() => mirrored,
        _ => parts[index],
    };
    order.into_iter().map(part).collect()
}

/// Replaces ligatures and the joined forms of Arabic with plain letters, so that a search finds the word.
fn normalize(line: &str) -> String {
    let mut plain = String::with_capacity(line.len());
    for character in line.chars() {
        match character {
            '\u{fb00}'..='\u{fdff}' | '\u{fe70}'..='\u{fefc}' => plain.extend(character.nfkc()),
            _ => plain.push(character),
        }
    }
    let words = plain.split_whitespace().collect::<Vec<_>>().join(" ");
    if words.is_ascii() { words } else { words.nfc().collect() }
}
