//! Puts the characters of a cell in the order in which a person types them.
//!
//! A page has right-to-left scripts in visual order. The bidirectional algorithm of Unicode leads from logical to
//! visual order; applied to visual order, it leads back.

use unicode_bidi::{BidiClass, Level, ParagraphBidiInfo, bidi_class};

use super::Glyph;

const BRACKETS: [(&str, &str); 3] = [("(", ")"), ("[", "]"), ("{", "}")];

pub(super) fn is_right_to_left_letter(text: &str) -> bool {
    matches!(class(text), Some(BidiClass::R | BidiClass::AL))
}

pub(super) fn is_mostly_right_to_left(glyphs: &[Glyph]) -> bool {
    let count = glyphs.iter().filter(|glyph| is_right_to_left_letter(&glyph.text)).count();
    count > 0 && count > glyphs.iter().filter(|glyph| class(&glyph.text) == Some(BidiClass::L)).count()
}

/// The class of the first letter, or else of the first character.
fn class(text: &str) -> Option<BidiClass> {
    let classes = || text.chars().map(bidi_class);
    classes().find(|class| matches!(class, BidiClass::L | BidiClass::R | BidiClass::AL)).or_else(|| classes().next())
}

/// Reorders whole glyphs, because the letters of a ligature are already in logical order.
pub(super) fn logical_order<'a>(parts: &[&'a str], is_page_right_to_left: bool) -> Vec<&'a str> {
    if !parts.iter().any(|part| is_right_to_left_letter(part)) {
        return parts.to_vec();
    }
    // The rules for Arabic letters and digits depend on what precedes a number, which is not yet known.
    let representative = |part: &&str| match class(part) {
        Some(BidiClass::R | BidiClass::AL) => 'א',
        Some(BidiClass::L) => 'a',
        Some(BidiClass::AN) => '0',
        _ if BRACKETS.iter().any(|(open, close)| part == open || part == close) => '!',
        _ => part.chars().next().filter(|first| bidi_class(*first) != BidiClass::B).unwrap_or(' '),
    };
    let mut line: Vec<char> = parts.iter().map(representative).collect();
    bind_numbers(&mut line);
    let line = String::from_iter(line);
    let base = if is_page_right_to_left || !line.contains('a') { Level::rtl() } else { Level::ltr() };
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

/// Disguises the signs of numbers and the spaces between their thousands as digits, so that a number moves as a whole.
fn bind_numbers(line: &mut [char]) {
    let is_bound = |index: &usize| {
        let (before, after) = (&line[..*index], &line[index + 1..]);
        let (leading, following) = (digit_count(before.iter().rev()), digit_count(after.iter()));
        match line[*index] {
            '-' | '+' | '−' | '–' => {
                let has_currency = after.first().is_some_and(|next| bidi_class(*next) == BidiClass::ET);
                (following > 0 || has_currency) && !before.last().is_some_and(|last| last.is_alphanumeric())
            }
            ' ' => {
                let is_fraction = before[..before.len() - leading].last().is_some_and(|last| ".,".contains(*last));
                (1..=3).contains(&leading) && following == 3 && !is_fraction
            }
            _ => false,
        }
    };
    let bound: Vec<_> = (0..line.len()).filter(is_bound).collect();
    bound.into_iter().for_each(|index| line[index] = '0');
}

/// The number of digits at the start, up to one more than a group of thousands has.
fn digit_count<'a>(characters: impl Iterator<Item = &'a char>) -> usize {
    characters.take(4).take_while(|character| character.is_ascii_digit()).count()
}
