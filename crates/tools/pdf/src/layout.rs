//! Turns the glyphs of a page into text as a person reads it. It is pure, and knows nothing about PDF.
//!
//! A file may draw its glyphs in any order, so their positions decide:
//!
//! 1. Glyphs are grouped by the direction of their baseline, and each group is turned upright.
//! 2. Glyphs that are drawn one after the other form [`phrases`], whose gaps divide them into words.
//! 3. Phrases at the same height form [`rows`]. A row keeps a label with its value, and the cells of a table together.
//! 4. Only running text in [`columns`] is read one column after the other.
//! 5. The [`words`] of a row become a [`line`], with one space between words and between cells.
//! 6. Right-to-left scripts are put in the order of typing by [`bidi`].
//!
//! All distances are measured in *em*, the size of the font.

mod bidi;
mod columns;
mod line;
mod phrases;
mod rows;
#[cfg(test)]
mod tests;
mod words;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::f64::consts::FRAC_PI_2;
use std::sync::Arc;

/// Baselines that differ by at most this many degrees have the same direction. Lines of a scan are slightly skewed.
const SKEW_DEGREES_MAX: i32 = 4;
/// Text that is tilted by fewer radians is parallel to an edge of the page.
const TILT_MIN: f64 = 0.0005;

/// A piece of text that is never divided: a letter, a ligature, or the value of a form field.
#[derive(Clone, Debug)]
pub struct Glyph {
    /// What it says.
    pub text: Arc<str>,
    /// The start of the baseline. `y` grows upwards.
    pub x: f64,
    /// See `x`.
    pub y: f64,
    /// The direction of the baseline in radians, counterclockwise.
    pub angle: f64,
    /// Along the baseline.
    pub width: f64,
    /// The size of the font.
    pub size: f64,
    /// Whether the file asks for space between the letters.
    pub is_letter_spaced: bool,
}

impl Glyph {
    pub(super) fn end(&self) -> f64 {
        self.x + self.width
    }

    /// Rotates the position clockwise around a center.
    pub(super) fn turn_back(&mut self, angle: f64, (center_x, center_y): (f64, f64)) {
        let ((sine, cosine), x, y) = (angle.sin_cos(), self.x - center_x, self.y - center_y);
        (self.x, self.y) = (center_x + x * cosine + y * sine, center_y + y * cosine - x * sine);
    }

    pub(super) fn is_digit(&self) -> bool {
        self.text.starts_with(char::is_numeric)
    }

    /// Whether the file does not tell one of its characters.
    pub(super) fn is_unknown(&self) -> bool {
        self.text.contains(char::REPLACEMENT_CHARACTER)
    }

    pub(super) fn is_space(&self) -> bool {
        self.text.chars().all(char::is_whitespace)
    }
}

/// The lines of a page. `glyphs` are in the order of drawing. Text in the page's main direction comes first.
pub(super) fn text(glyphs: Vec<Glyph>) -> String {
    let mut lines = Vec::new();
    for mut glyphs in by_direction(glyphs) {
        turn_upright(&mut glyphs);
        let is_page_right_to_left = bidi::is_mostly_right_to_left(&glyphs);
        let rows = columns::reading_order(rows::arrange(phrases::collect(glyphs)), is_page_right_to_left);
        lines.extend(rows.into_iter().map(|row| line::text(row, is_page_right_to_left)));
    }
    lines.retain(|line| !line.is_empty());
    lines.join("\n")
}

/// The words of a page in the order of [`text`], each as one glyph.
pub(super) fn placed_words(glyphs: Vec<Glyph>) -> Vec<Glyph> {
    let mut words = Vec::new();
    for mut glyphs in by_direction(glyphs) {
        let turn = turn_upright(&mut glyphs);
        let is_page_right_to_left = bidi::is_mostly_right_to_left(&glyphs);
        let rows = columns::reading_order(rows::arrange(phrases::collect(glyphs)), is_page_right_to_left);
        let upright = rows.into_iter().flat_map(|row| line::placed_words(row, is_page_right_to_left));
        words.extend(upright.map(|word| turn.undo(word)));
    }
    words
}

/// The lines that whole words form.
pub fn text_of_words(words: impl IntoIterator<Item = Glyph>) -> String {
    let with_space = |word: Glyph| {
        let (x, y) = (word.x + word.width * word.angle.cos(), word.y + word.width * word.angle.sin());
        let space = Glyph { text: " ".into(), x, y, width: 0.0, ..word };
        [word, space]
    };
    text(words.into_iter().flat_map(with_space).collect())
}

/// The direction of the edge of the page along which most glyphs run.
pub(super) fn main_edge(glyphs: &[Glyph]) -> f64 {
    (median(glyphs.iter().map(|glyph| glyph.angle).collect()) / FRAC_PI_2).round() * FRAC_PI_2
}

/// The groups of glyphs with the same direction, the largest first.
fn by_direction(glyphs: Vec<Glyph>) -> Vec<Vec<Glyph>> {
    let degrees = |glyph: &Glyph| glyph.angle.to_degrees().round() as i32;
    let mut counts = BTreeMap::<i32, usize>::new();
    glyphs.iter().for_each(|glyph| *counts.entry(degrees(glyph)).or_default() += 1);
    let mut directions: Vec<_> = counts.keys().copied().collect();
    directions.sort_by_key(|direction| (Reverse(counts[direction]), direction.abs()));
    let mut groups = vec![Vec::new(); directions.len()];
    for glyph in glyphs {
        let is_near =
            |direction: &i32| ((degrees(&glyph) - direction + 180).rem_euclid(360) - 180).abs() <= SKEW_DEGREES_MAX;
        groups[directions.iter().position(is_near).unwrap_or_default()].push(glyph);
    }
    groups.retain(|group| !group.is_empty());
    groups
}

/// Rotates the positions so that the baselines run from left to right.
///
/// Tilted text, such as a scan or a stamp, is straightened around its own center. It never moves text that is straight.
fn turn_upright(glyphs: &mut [Glyph]) -> Turn {
    let edge = main_edge(glyphs);
    glyphs.iter_mut().for_each(|glyph| glyph.turn_back(edge, (0.0, 0.0)));
    let tilt = |glyph: &Glyph| (glyph.angle - edge).sin().asin();
    let tilted: Vec<_> = glyphs.iter_mut().filter(|glyph| tilt(glyph).abs() > TILT_MIN).collect();
    let usual = |measure: &dyn Fn(&Glyph) -> f64| median(tilted.iter().map(|glyph| measure(glyph)).collect());
    let (angle, center) = (usual(&tilt), (usual(&|glyph| glyph.x), usual(&|glyph| glyph.y)));
    tilted.into_iter().for_each(|glyph| glyph.turn_back(angle, center));
    Turn { edge, angle, center }
}

/// The rotations that have made a group of glyphs upright.
struct Turn {
    edge: f64,
    /// The rotation of tilted glyphs.
    angle: f64,
    center: (f64, f64),
}

impl Turn {
    fn undo(&self, mut glyph: Glyph) -> Glyph {
        if (glyph.angle - self.edge).sin().abs() > TILT_MIN {
            glyph.turn_back(-self.angle, self.center);
        }
        glyph.turn_back(-self.edge, (0.0, 0.0));
        glyph
    }
}

/// The lower median, or 0 if there are no values.
pub fn median(mut values: Vec<f64>) -> f64 {
    match values.len() {
        0 => 0.0,
        count => *values.select_nth_unstable_by((count - 1) / 2, f64::total_cmp).1,
    }
}
