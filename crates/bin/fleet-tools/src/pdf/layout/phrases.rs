//! Joins glyphs that are drawn one after the other, close together, into phrases of words.
//!
//! Following the order of drawing at this small scale keeps two texts apart that overlap on the page.

use unicode_normalization::char::is_combining_mark;

use super::{Glyph, line, median};

/// A wider gap ends a word.
pub(super) const WORD_GAP_EM: f64 = 0.1;
/// A wider gap ends a phrase. It is also the widest letter spacing.
const PHRASE_GAP_EM: f64 = 0.6;
/// Kerning moves a glyph back by less than this.
pub(super) const KERNING_EM: f64 = 0.25;
/// The narrowest space of common fonts.
const SPACE_EM: f64 = 0.21;
/// A superscript or subscript is at most this far from the baseline.
const SCRIPT_SHIFT_EM: f64 = 0.5;

/// Accents that TeX draws as glyphs of their own, with the corresponding combining marks.
const ACCENTS: [(&str, char); 13] = [
    ("`", '\u{300}'),
    ("´", '\u{301}'),
    ("ˆ", '\u{302}'),
    ("˜", '\u{303}'),
    ("¯", '\u{304}'),
    ("˘", '\u{306}'),
    ("˙", '\u{307}'),
    ("¨", '\u{308}'),
    ("˚", '\u{30a}'),
    ("˝", '\u{30b}'),
    ("ˇ", '\u{30c}'),
    ("¸", '\u{327}'),
    ("˛", '\u{328}'),
];

/// A glyph within a phrase.
pub(super) struct Letter {
    pub(super) glyph: Glyph,
    pub(super) starts_word: bool,
}

pub(super) struct Phrase {
    /// From left to right, without spaces. It is not empty.
    pub(super) letters: Vec<Letter>,
    pub(super) left: f64,
    pub(super) right: f64,
    /// The baseline and size of most of the letters.
    pub(super) y: f64,
    pub(super) size: f64,
    pub(super) ends_with_space: bool,
}

pub(super) fn collect(glyphs: Vec<Glyph>) -> Vec<Phrase> {
    combine(glyphs).chunk_by(continues).filter_map(phrase).collect()
}

/// Whether `next` repeats `glyph` at almost the same place, which imitates a bold font or a shadow.
pub(super) fn is_repeated(glyph: &Glyph, next: &Glyph) -> bool {
    glyph.text == next.text
        && (glyph.x - next.x).abs() < f64::min(0.12 * glyph.size, 0.4 * glyph.width)
        && (glyph.y - next.y).abs() < 0.2 * glyph.size
}

/// Whether two digits belong to different numbers because one is raised, as the mark of a footnote is.
pub(super) fn is_raised_number(glyph: &Glyph, next: &Glyph) -> bool {
    (glyph.y - next.y).abs() > 0.2 * glyph.size.max(next.size)
        && glyph.text.ends_with(char::is_numeric)
        && next.text.starts_with(char::is_numeric)
}

/// Drops repeated glyphs, and joins accents with their letters.
fn combine(glyphs: Vec<Glyph>) -> Vec<Glyph> {
    let mut result = Vec::<Glyph>::with_capacity(glyphs.len());
    let mut glyphs = glyphs.into_iter().peekable();
    while let Some(glyph) = glyphs.next() {
        if result.last().is_some_and(|last| is_repeated(last, &glyph)) {
            continue;
        }
        let Some(mark) = mark(&glyph) else {
            result.push(glyph);
            continue;
        };
        let middle = glyph.x + glyph.width / 2.0;
        // A combining mark has no width, and stands at the edge of its letter.
        let margin = if *glyph.text == *mark { KERNING_EM } else { -0.05 } * glyph.size;
        let carries = |letter: &&mut Glyph| {
            letter.text.starts_with(char::is_alphabetic)
                && (letter.x - margin..=letter.end() + margin).contains(&middle)
                && (letter.y - glyph.y).abs() < glyph.size * 0.7
        };
        let (before, after) = (result.last_mut().filter(carries), glyphs.peek_mut().filter(carries));
        let letter = match after {
            // From right to left, the marks are drawn before their letter.
            Some(after) if line::is_right_to_left(&after.text) && middle >= after.x - 0.05 * glyph.size => Some(after),
            after => before.or(after),
        };
        match letter {
            Some(letter) => letter.text = (letter.text.replace('ı', "i") + &mark).into(),
            None => result.push(glyph),
        }
    }
    result
}

/// The combining form of a glyph that is an accent.
fn mark(glyph: &Glyph) -> Option<String> {
    if glyph.text.chars().all(is_combining_mark) && glyph.width < WORD_GAP_EM * glyph.size {
        return Some(glyph.text.to_string());
    }
    ACCENTS.iter().find(|(accent, _)| **accent == *glyph.text).map(|(_, mark)| mark.to_string())
}

fn gap_em(glyph: &Glyph, next: &Glyph) -> f64 {
    (next.x - glyph.end()) / glyph.size.max(next.size)
}

fn continues(glyph: &Glyph, next: &Glyph) -> bool {
    let (smaller, larger) = (glyph.size.min(next.size), glyph.size.max(next.size));
    (-KERNING_EM..PHRASE_GAP_EM).contains(&gap_em(glyph, next))
        && (glyph.y - next.y).abs() < f64::min(SCRIPT_SHIFT_EM * larger, smaller)
}

fn phrase(glyphs: &[Glyph]) -> Option<Phrase> {
    let mut letters = Vec::new();
    let mut start = 0;
    for run in glyphs.split(Glyph::is_space) {
        let with_spaces = &glyphs[start.max(1) - 1..glyphs.len().min(start + run.len() + 1)];
        let widest = letter_spacing_em(with_spaces) + WORD_GAP_EM;
        letters.extend(run.iter().enumerate().map(|(index, glyph)| {
            let starts_word = match index.checked_sub(1).map(|index| &run[index]) {
                Some(before) => gap_em(before, glyph) > widest || is_raised_number(before, glyph),
                None => start > 0,
            };
            Letter { glyph: glyph.clone(), starts_word }
        }));
        start += run.len() + 1;
    }
    let (left, right) = (letters.first()?.glyph.x, letters.last()?.glyph.end());
    let size = median(letters.iter().map(|letter| -letter.glyph.size).collect()).abs();
    let full_size = letters.iter().filter(|letter| letter.glyph.size >= size);
    let y = median(full_size.map(|letter| letter.glyph.y).collect());
    Some(Phrase { letters, left, right, y, size, ends_with_space: glyphs.last()?.is_space() })
}

/// The usual gap in a run of glyphs that has spaces at most at its ends.
fn letter_spacing_em(glyphs: &[Glyph]) -> f64 {
    let spacing = median(glyphs.windows(2).map(|pair| gap_em(&pair[0], &pair[1])).collect());
    // Without drawn spaces, single digits or signs that stand a space apart are separate values.
    let is_word = || {
        let letters = glyphs.iter().filter(|glyph| glyph.text.starts_with(char::is_alphabetic)).count();
        glyphs.iter().any(Glyph::is_space) || 4 * letters >= 3 * glyphs.len()
    };
    let is_spaced = spacing > 0.02 && glyphs.len() >= 3 && (spacing < SPACE_EM || is_word());
    if is_spaced { spacing } else { 0.0 }
}
