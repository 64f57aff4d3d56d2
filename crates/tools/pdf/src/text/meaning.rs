//! Decides which glyphs have a meaning, so that hiding them needs a warning. Pure.
//!
//! A sign can change a value as much as a digit does. But the lines and boxes of a form are there to be covered.

use crate::layout::Glyph;

/// The signs that mark a place to fill in.
const BLANKS: [char; 6] = ['_', '…', '☐', '□', '[', ']'];
/// The signs that divide such a place into parts, as in `__/__`.
const DIVIDERS: [char; 4] = ['/', '-', '(', ')'];
/// So many equal signs side by side are a line, such as a dotted one.
const LINE_SIGNS_MIN: usize = 3;
/// The widest gap within such a line.
const LINE_GAP_EM_MAX: f64 = 1.0;
/// Glyphs with a smaller gap touch, and baselines with a smaller distance are the same.
const TOUCH_EM: f64 = 0.2;

/// Whether `glyph` can have a meaning, as far as it shows that without its neighbors.
pub(super) fn can_matter(glyph: &Glyph) -> bool {
    glyph.text.contains(|sign: char| !sign.is_whitespace() && !BLANKS.contains(&sign))
}

/// Whether `glyph` has a meaning only in a number.
pub(super) fn is_punctuation(glyph: &Glyph) -> bool {
    matches!(&*glyph.text, "." | "," | ":" | ";")
}

/// Those `glyphs` that have a meaning, in their order and with their indexes.
pub(super) fn meaningful(glyphs: &[Glyph]) -> Vec<(usize, &Glyph)> {
    let printed: Vec<(usize, &Glyph)> = glyphs.iter().enumerate().filter(|(_, glyph)| !glyph.is_space()).collect();
    let runs =
        printed.chunk_by(|(_, sign), (_, next)| is_sign(sign) && is_sign(next) && follows(sign, next, LINE_GAP_EM_MAX));

    let mut meaningful = Vec::new();
    for run in runs {
        let is_line = is_line_to_write_on(run);
        let mut start = 0;
        for equal in equal_neighbors(run) {
            let end = start + equal.len();
            let can_divide = is_line && !form_a_box(&run[..start], &run[end..]);
            start = end;

            meaningful.extend(equal.iter().copied().filter(|(index, glyph)| {
                let is_part_of_line = equal.len() >= LINE_SIGNS_MIN || can_divide && glyph.text.contains(DIVIDERS);
                let needs_digit = is_part_of_line || is_punctuation(glyph);
                let touches_digit = || precedes_digit(&glyphs[*index..]) || ends_number(&glyphs[..=*index]);
                can_matter(glyph) && (!needs_digit || touches_digit())
            }));
        }
    }
    meaningful
}

/// Whether the signs `before` and `after` a place make it a box, so that a sign in it is an answer, as in `[-]`.
fn form_a_box(before: &[(usize, &Glyph)], after: &[(usize, &Glyph)]) -> bool {
    match (before, after) {
        ([.., (_, left)], [(_, right), ..]) => matches!((&*left.text, &*right.text), ("[", "]") | ("(", ")")),
        _ => false,
    }
}

fn is_sign(glyph: &Glyph) -> bool {
    !glyph.text.contains(char::is_alphanumeric)
}

/// Whether the `signs` are like `__/__` or `.....`.
fn is_line_to_write_on(signs: &[(usize, &Glyph)]) -> bool {
    signs.iter().any(|(_, sign)| !can_matter(sign)) || equal_neighbors(signs).any(|equal| equal.len() >= LINE_SIGNS_MIN)
}

fn equal_neighbors<'a, 'b>(signs: &'a [(usize, &'b Glyph)]) -> impl Iterator<Item = &'a [(usize, &'b Glyph)]> {
    signs.chunk_by(|(_, sign), (_, next)| sign.text == next.text)
}

/// Whether the first of the `glyphs` touches a digit, also through one other sign, as in `-$5`.
fn precedes_digit(glyphs: &[Glyph]) -> bool {
    let is_joined =
        |pair: &&[Glyph]| !pair[1].is_space() && pair[0].text != pair[1].text && follows(&pair[0], &pair[1], TOUCH_EM);
    glyphs.windows(2).take(2).take_while(is_joined).any(|pair| pair[1].is_digit())
}

/// Whether the last of the `glyphs` is a sign directly after a digit, as in `5-`.
fn ends_number(glyphs: &[Glyph]) -> bool {
    matches!(glyphs, [.., digit, sign] if digit.is_digit() && !is_punctuation(sign) && follows(digit, sign, TOUCH_EM))
}

/// Whether `next` starts on the baseline of `glyph`, at most `gap_em` after its end.
fn follows(glyph: &Glyph, next: &Glyph, gap_em: f64) -> bool {
    let (sine, cosine) = glyph.angle.sin_cos();
    let along = (next.x - glyph.x) * cosine + (next.y - glyph.y) * sine;
    let across = (next.y - glyph.y) * cosine - (next.x - glyph.x) * sine;
    across.abs() < TOUCH_EM * glyph.size && (glyph.width / 2.0..=glyph.width + gap_em * glyph.size).contains(&along)
}
