//! Decides which glyphs have a meaning, so that hiding them needs a warning. Pure.
//!
//! A sign can change a value as much as a digit does. So every glyph has a meaning, except for a few fillers: the lines and
//! empty boxes of a form, which are there to be covered, and the punctuation after a word.

use crate::layout::{Glyph, TextSummary};

/// Each of these marks a place to fill in.
const BLANKS: [&str; 5] = ["_", "…", "☐", "□", "❏"];
/// These do so only as a line.
const LINE_SIGNS: [&str; 5] = [".", "·", "-", "–", "—"];
const LINE_SIGNS_MIN: usize = 3;
/// The widest gap between the parts of a place to fill in.
const NEAR_EM: f64 = 1.0;
/// Glyphs with a smaller gap touch, and baselines with a smaller distance are the same.
const TOUCH_EM: f64 = 0.2;

/// A glyph with its index in the order of drawing.
type Indexed<'a> = (usize, &'a Glyph);

/// One glyph, or equal signs that form a line.
#[derive(Clone, Copy)]
struct Part<'a>(&'a [Indexed<'a>]);

/// Those `glyphs` that have a meaning, in their order and with their indexes.
pub(super) fn meaningful(glyphs: &[Glyph]) -> Vec<Indexed<'_>> {
    let (meaningful, _) = divide(glyphs);
    meaningful
}

/// The other `glyphs`, without spaces.
pub(super) fn fillers(glyphs: &[Glyph]) -> Vec<Indexed<'_>> {
    let (_, fillers) = divide(glyphs);
    fillers
}

/// The meaningful `glyphs`, and the fillers.
fn divide(glyphs: &[Glyph]) -> (Vec<Indexed<'_>>, Vec<Indexed<'_>>) {
    let printed: Vec<Indexed<'_>> = glyphs.iter().enumerate().filter(|(_, glyph)| !glyph.is_space()).collect();
    let parts: Vec<&[Indexed<'_>]> = printed.chunk_by(|(_, sign), (_, next)| continues_line(sign, next)).collect();

    let mut meaningful = Vec::new();
    let mut fillers = Vec::new();
    for (position, part) in parts.iter().copied().enumerate() {
        let before = parts[..position].last().copied().map(Part);
        let after = parts.get(position + 1).copied().map(Part);
        if is_filler(before, Part(part), after) {
            fillers.extend(part);
        } else {
            meaningful.extend(part);
        }
    }
    (meaningful, fillers)
}

/// Dots may have gaps. But a dash after a gap may be a minus.
fn continues_line(sign: &Glyph, next: &Glyph) -> bool {
    let gap_em = if &*sign.text == "." { NEAR_EM } else { TOUCH_EM };
    let is_same = sign.text == next.text && sign.replacement == next.replacement;
    is_same && LINE_SIGNS.contains(&&*sign.text) && follows(sign, next, gap_em)
}

/// Whether `part` is a filler between the parts that are drawn `before` and `after` it.
fn is_filler(before: Option<Part<'_>>, part: Part<'_>, after: Option<Part<'_>>) -> bool {
    if part.replacement().is_some() {
        return false;
    }

    let left = before.filter(|before| before.precedes(part, NEAR_EM));
    let right = after.filter(|after| part.precedes(*after, NEAR_EM));
    let is_after_blank = left.is_some_and(Part::is_blank);
    let is_before_blank = right.is_some_and(Part::is_blank);

    let touches_left = |is_wanted: fn(char) -> bool| {
        left.is_some_and(|left| left.precedes(part, TOUCH_EM) && left.ends_with(is_wanted))
    };
    let touches_right = |is_wanted: fn(char) -> bool| {
        right.is_some_and(|right| part.precedes(right, TOUCH_EM) && right.starts_with(is_wanted))
    };

    match part.text() {
        // The last dot of a line may be a decimal point, and the dash at either end may be a minus.
        "." if part.is_line() => !touches_right(char::is_numeric),
        _ if part.is_line() => !touches_left(char::is_numeric) && !touches_right(starts_amount),
        "_" => !(touches_left(char::is_alphanumeric) && touches_right(char::is_alphanumeric)),
        "-" | "/" => is_after_blank && is_before_blank,
        "|" => is_after_blank || is_before_blank,
        "(" | "[" => is_before_blank || right.is_some_and(|right| right.starts_with(|sign| matches!(sign, ')' | ']'))),
        ")" | "]" => is_after_blank || left.is_some_and(|left| left.ends_with(|sign| matches!(sign, '(' | '['))),
        "." | "," | ":" | ";" => {
            is_before_blank || touches_left(char::is_alphabetic) && !touches_right(char::is_alphanumeric)
        }
        _ => part.is_blank(),
    }
}

/// Whether `sign` is a digit or the sign of a currency.
fn starts_amount(sign: char) -> bool {
    sign.is_numeric() || matches!(sign, '$' | '¢'..='¥' | '\u{20a0}'..='\u{20cf}')
}

impl<'a> Part<'a> {
    fn text(self) -> &'a str {
        let (_, first) = self.0[0];
        &first.text
    }

    fn is_line(self) -> bool {
        self.0.len() >= LINE_SIGNS_MIN
    }

    /// The other text for which it stands.
    fn replacement(self) -> Option<TextSummary> {
        let (_, first) = self.0[0];
        first.replacement
    }

    fn starts_with(self, is_wanted: fn(char) -> bool) -> bool {
        self.replacement().map_or(self.text().starts_with(is_wanted), |text| is_wanted(text.first))
    }

    fn ends_with(self, is_wanted: fn(char) -> bool) -> bool {
        self.replacement().map_or(self.text().ends_with(is_wanted), |text| is_wanted(text.last))
    }

    /// Whether it is a place to fill in.
    fn is_blank(self) -> bool {
        (self.is_line() || BLANKS.contains(&self.text())) && self.replacement().is_none()
    }

    fn precedes(self, next: Part<'_>, gap_em: f64) -> bool {
        matches!((self.0, next.0), ([.., (_, last)], [(_, first), ..]) if follows(last, first, gap_em))
    }
}

/// Whether `next` starts on the baseline of `glyph`, at most `gap_em` after its end.
fn follows(glyph: &Glyph, next: &Glyph, gap_em: f64) -> bool {
    let (sine, cosine) = glyph.angle.sin_cos();
    let along = (next.x - glyph.x) * cosine + (next.y - glyph.y) * sine;
    let across = (next.y - glyph.y) * cosine - (next.x - glyph.x) * sine;
    across.abs() < TOUCH_EM * glyph.size && (glyph.width / 2.0..=glyph.width + gap_em * glyph.size).contains(&along)
}
