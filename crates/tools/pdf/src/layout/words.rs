//! Orders the words of a row.
//!
//! A value may be drawn into a gap of a phrase or onto its dotted line, as on a printed form, so words are ordered by
//! position. But phrases whose letters cover each other stay whole, as when a text overflows into the next cell.

use super::Glyph;
use super::phrases::{self, KERNING_EM, Phrase, Word};
use super::rows::Row;

/// The farthest that a shadow lies from its word.
const SHADOW_EM: f64 = 0.25;

/// How a phrase lies among the others of its row.
#[derive(Clone, Copy, PartialEq)]
enum Placement {
    Free,
    /// Meant to cover another phrase: a value on its dotted line, or a single sign such as the `c` within a circle.
    Overlay,
    Collides,
}

pub(super) fn from_left_to_right(row: Row) -> Vec<Word> {
    let lefts: Vec<_> = row.iter().map(|phrase| phrase.left).collect();
    let mut placements: Vec<_> =
        row.iter().map(|phrase| if is_sign(phrase) { Placement::Overlay } else { Placement::Free }).collect();
    let mut words = Vec::new();
    for (index, phrase) in row.into_iter().enumerate() {
        words.extend(phrase.words.into_iter().map(|word| (index, word)));
    }
    words.sort_by(|(_, a), (_, b)| a.first().x.total_cmp(&b.first().x));
    words.dedup_by(|next, kept| {
        if next.1.glyphs.len() > kept.1.glyphs.len() && is_repeated_part(&kept.1, &next.1) {
            std::mem::swap(next, kept);
        }
        is_shadow(&kept.1, &next.1) || is_repeated_part(&next.1, &kept.1)
    });
    find_collisions(&words, &mut placements);
    let position = |(phrase, word): &(usize, Word)| match placements[*phrase] {
        Placement::Collides => lefts[*phrase],
        _ => word.first().x,
    };
    words.sort_by(|a, b| position(a).total_cmp(&position(b)).then(a.0.cmp(&b.0)));
    words.into_iter().map(|(_, word)| word).collect()
}

fn is_sign(phrase: &Phrase) -> bool {
    matches!(&phrase.words[..], [word] if word.glyphs.len() == 1 && !word.first().is_digit())
}

/// Whether `part` only repeats glyphs of `word` in their places, as when a progress bar gives half of its label another color.
fn is_repeated_part(part: &Word, word: &Word) -> bool {
    let repeats =
        |glyphs: &[Glyph]| glyphs.iter().zip(&part.glyphs).all(|(glyph, copy)| phrases::is_overprinted(glyph, copy));
    word.glyphs.windows(part.glyphs.len()).any(repeats)
}

/// Whether `next` is a copy of `word` at almost the same place. A single glyph may be a doubled letter instead.
fn is_shadow(word: &Word, next: &Word) -> bool {
    let is_copy =
        |(a, b): (&Glyph, &Glyph)| a.text == b.text && (a.x - b.x).abs().max((a.y - b.y).abs()) < SHADOW_EM * a.size;
    word.glyphs.len() > 1 && word.glyphs.len() == next.glyphs.len() && word.glyphs.iter().zip(&next.glyphs).all(is_copy)
}

/// `words` are from left to right, each with the index of its phrase.
fn find_collisions(words: &[(usize, Word)], placements: &mut [Placement]) {
    let Some(mut farthest) = words.first() else { return };
    for entry in &words[1..] {
        let ((host, below), (phrase, word)) = (farthest, entry);
        let covered = if host == phrase { &[][..] } else { covered(below, word) };
        if covered.len() > 1 && covered[..2].iter().all(is_blank) {
            placements[*phrase] = Placement::Overlay;
        } else if !is_blank(word.first())
            && !covered.iter().all(is_blank)
            && ![placements[*host], placements[*phrase]].contains(&Placement::Overlay)
        {
            (placements[*host], placements[*phrase]) = (Placement::Collides, Placement::Collides);
        }
        if word.last().end() > below.last().end() {
            farthest = entry;
        }
    }
}

/// The glyphs of `below` that `word` covers by more than kerning does.
fn covered<'a>(below: &'a Word, word: &Word) -> &'a [Glyph] {
    let start = word.first().x + KERNING_EM * word.first().size.min(below.first().size);
    let rest = &below.glyphs[below.glyphs.partition_point(|glyph| glyph.end() <= start)..];
    &rest[..rest.partition_point(|glyph| glyph.x < word.last().end())]
}

/// A part of a line to write on, or the value of a field, which starts with a space and has only an estimated width.
fn is_blank(glyph: &Glyph) -> bool {
    glyph.text.starts_with(['_', '.', '…', ' '])
}
