//! Decides which glyphs have a meaning, so that hiding them needs a warning. Pure.
//!
//! A sign can change a value as much as a digit does. But the lines and boxes of a form are there to be covered.

use crate::layout::Glyph;

/// The signs that only mark a place to fill in.
const BLANKS: [char; 4] = ['_', '…', '☐', '□'];
/// So many equal signs side by side are a line, such as a dotted one.
const LINE_SIGNS_MIN: usize = 3;
/// The longest step from one sign of a line to the next.
const LINE_STEP_EM_MAX: f64 = 1.5;

/// Whether `glyph` can have a meaning, as far as it shows that without its neighbors.
pub(super) fn can_matter(glyph: &Glyph) -> bool {
    glyph.text.contains(|sign: char| !sign.is_whitespace() && !BLANKS.contains(&sign))
}

/// Those `glyphs` that have a meaning, in their order and with their indexes.
pub(super) fn meaningful(glyphs: &[Glyph]) -> Vec<(usize, &Glyph)> {
    let candidates: Vec<(usize, &Glyph)> = glyphs.iter().enumerate().filter(|(_, glyph)| can_matter(glyph)).collect();
    let runs = candidates.chunk_by(|(_, sign), (_, next)| continues_line(sign, next));
    runs.filter(|run| run.len() < LINE_SIGNS_MIN).flatten().copied().collect()
}

fn continues_line(sign: &Glyph, next: &Glyph) -> bool {
    if sign.text != next.text || sign.text.contains(char::is_alphanumeric) {
        return false;
    }

    let (sine, cosine) = sign.angle.sin_cos();
    let step = (next.x - sign.x) * cosine + (next.y - sign.y) * sine;
    (sign.width / 2.0..=LINE_STEP_EM_MAX * sign.size).contains(&step.abs())
}
