//! Puts the text that a file states for some glyphs (`ActualText`) in their place. Pure.
//!
//! That happens last, because only the glyphs as they are drawn show whether a person sees them.

use std::ops::Range;
use std::sync::Arc;

use crate::layout::Glyph;

/// In the order of drawing. They do not overlap.
#[derive(Default)]
pub(super) struct Replacements(Vec<Replacement>);

struct Replacement {
    /// The indexes of the drawn glyphs.
    glyphs: Range<usize>,
    text: Arc<str>,
}

impl Replacements {
    /// Lets `text` stand for the latest `glyphs`, instead of any text that stood for a part of them.
    pub(super) fn add(&mut self, glyphs: Range<usize>, text: Arc<str>) {
        self.forget_from(glyphs.start);
        self.0.push(Replacement { glyphs, text });
    }

    pub(super) fn forget_from(&mut self, first_glyph: usize) {
        self.0.truncate(self.count_before(first_glyph));
    }

    /// The `drawn` glyphs from `first_glyph` on whose index `is_shown`, with one glyph for each replacement. A replacement does
    /// not stand for glyphs of which some are hidden.
    pub(super) fn apply(&self, drawn: &[Glyph], first_glyph: usize, is_shown: impl Fn(usize) -> bool) -> Vec<Glyph> {
        let shown = |indexes: Range<usize>| indexes.filter(|index| is_shown(*index)).map(|index| drawn[index].clone());
        let mut read = Vec::new();
        let mut next = first_glyph;
        for Replacement { glyphs, text } in &self.0[self.count_before(first_glyph)..] {
            let is_whole = glyphs.clone().all(|index| drawn[index].is_space() || is_shown(index));
            if is_whole && glyphs.clone().any(&is_shown) {
                read.extend(shown(next..glyphs.start));
                read.extend(joined(&drawn[glyphs.clone()], text));
                next = glyphs.end;
            }
        }
        read.extend(shown(next..drawn.len()));
        read
    }

    fn count_before(&self, glyph: usize) -> usize {
        self.0.partition_point(|replacement| replacement.glyphs.start < glyph)
    }
}

/// One glyph with `text` that covers the first line of `glyphs`.
fn joined(glyphs: &[Glyph], text: &Arc<str>) -> Option<Glyph> {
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
    Some(Glyph { text: Arc::clone(text), x, y, width: end - start, ..*base })
}
