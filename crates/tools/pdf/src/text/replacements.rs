//! Puts the text that a file states for some glyphs (`ActualText`) in their place. Pure.
//!
//! That happens last, because only the glyphs as they are drawn show whether a person sees them.

use std::collections::HashSet;
use std::ops::Range;
use std::rc::Rc;

use crate::layout::Glyph;

/// In the order of drawing. They do not overlap.
#[derive(Default)]
pub(super) struct Replacements(Vec<Replacement>);

struct Replacement {
    /// The indexes of the drawn glyphs.
    glyphs: Range<usize>,
    text: Rc<str>,
}

impl Replacements {
    /// Lets `text` stand for the latest `glyphs`, instead of any text that stood for a part of them.
    pub(super) fn add(&mut self, glyphs: Range<usize>, text: Rc<str>) {
        self.forget_from(glyphs.start);
        self.0.push(Replacement { glyphs, text });
    }

    pub(super) fn forget_from(&mut self, first_glyph: usize) {
        self.0.truncate(self.count_before(first_glyph));
    }

    /// The `drawn` glyphs from `first_glyph` on, with one glyph for each replacement.
    pub(super) fn apply(&self, drawn: &[Glyph], first_glyph: usize) -> Vec<Glyph> {
        let mut read = Vec::new();
        let mut next = first_glyph;
        for Replacement { glyphs, text } in &self.0[self.count_before(first_glyph)..] {
            read.extend_from_slice(&drawn[next..glyphs.start]);
            read.extend(joined(&drawn[glyphs.clone()], text));
            next = glyphs.end;
        }
        read.extend_from_slice(&drawn[next..]);
        read
    }

    fn count_before(&self, glyph: usize) -> usize {
        self.0.partition_point(|replacement| replacement.glyphs.start < glyph)
    }
}

/// Gives those `glyphs` that are no part of `text` one of its characters, if possible a letter or a digit. So the meaning of
/// `text` decides about a warning. Their own characters are often unknown.
pub(super) fn relabel(glyphs: &mut [Glyph], text: &str) {
    let characters: HashSet<char> = text.chars().collect();
    let weightiest = text.chars().find(|character| character.is_alphanumeric()).or(text.trim_start().chars().next());
    let label: Rc<str> = weightiest.unwrap_or(' ').to_string().into();
    for glyph in glyphs {
        if !glyph.text.chars().all(|character| characters.contains(&character)) {
            glyph.text = Rc::clone(&label);
        }
    }
}

/// One glyph with `text` that covers the first line of `glyphs`.
fn joined(glyphs: &[Glyph], text: &Rc<str>) -> Option<Glyph> {
    let first = glyphs.first()?;
    let (sine, cosine) = first.angle.sin_cos();
    let mut start = 0.0;
    let mut end = 0.0;
    for glyph in glyphs {
        let x = glyph.x - first.x;
        let y = glyph.y - first.y;
        if (y * cosine - x * sine).abs() < first.size {
            let along = x * cosine + y * sine;
            start = along.min(start);
            end = (along + glyph.width).max(end);
        }
    }

    // The first glyph may be an accent above the baseline.
    let base = glyphs.iter().find(|glyph| glyph.width > 0.0).unwrap_or(first);
    let shift = start - (base.x - first.x) * cosine - (base.y - first.y) * sine;
    let x = base.x + shift * cosine;
    let y = base.y + shift * sine;
    Some(Glyph { text: Rc::clone(text), x, y, width: end - start, ..*base })
}
