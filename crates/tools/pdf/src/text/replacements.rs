//! Puts the text that a file states for some glyphs (`ActualText`) in their place. Pure.
//!
//! That happens last, because only the glyphs as they are drawn show whether a person sees them.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::rc::Rc;

use super::UNKNOWN;
use crate::layout::{Glyph, TextSummary};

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

/// What a replacement makes of its drawn glyphs, so that its own meaning decides about a warning. Their characters are often
/// unknown.
pub(super) enum Label {
    /// Each of those with ink is this character.
    Character(Rc<str>),
    /// They are parts of this text.
    Part(TextSummary),
    /// They are only spaces, but stand for this text.
    Placeholder(TextSummary),
}

impl Label {
    /// `None` if the `drawn` glyphs spell `text` themselves.
    pub(super) fn new(drawn: &[Glyph], text: &str) -> Option<Self> {
        let has_ink = |character: &char| !character.is_whitespace();
        let spelled = drawn.iter().flat_map(|glyph| glyph.text.chars()).filter(has_ink);
        if spelled.eq(text.chars().filter(has_ink)) {
            return None;
        }

        let text = text.trim();
        let Some(summary) = summarize(text) else { return Some(Self::Character(" ".into())) };
        Some(match drawn.iter().filter(|glyph| !glyph.is_space()).count() {
            0 => Self::Placeholder(summary),
            1 if text.chars().count() == 1 => Self::Character(text.into()),
            _ => Self::Part(summary),
        })
    }

    pub(super) fn put_on(&self, glyphs: &mut [Glyph]) {
        for glyph in glyphs {
            match self {
                Self::Character(_) if glyph.is_space() => {}
                Self::Character(character) => {
                    glyph.text = Rc::clone(character);
                    glyph.replacement = None;
                }
                Self::Part(summary) => glyph.replacement = Some(*summary),
                Self::Placeholder(summary) => {
                    glyph.text = UNKNOWN.into();
                    glyph.replacement = Some(*summary);
                }
            }
        }
    }
}

/// `None` if `text` is empty.
fn summarize(text: &str) -> Option<TextSummary> {
    let mut hasher = DefaultHasher::new();
    text.hash(&mut hasher);
    Some(TextSummary { hash: hasher.finish(), first: text.chars().next()?, last: text.chars().next_back()? })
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
