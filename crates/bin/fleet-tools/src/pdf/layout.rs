//! Turns the glyphs of a page into text as a person reads it. It is pure, and knows nothing about PDF.
//!
//! A file may draw its glyphs in any order, so their positions decide:
//!
//! 1. Glyphs are grouped by the direction of their baseline, and each group is turned upright.
//! 2. Glyphs that are drawn one after the other form [`phrases`], whose gaps divide them into words.
//! 3. Phrases at the same height form [`rows`]. A row keeps a label with its value, and the cells of a table together.
//! 4. Only running text in [`columns`] is read one column after the other.
//! 5. Each row becomes a [`line`], with one space between words and between cells.
//!
//! All distances are measured in *em*, the size of the font.

mod columns;
mod line;
mod phrases;
mod rows;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::rc::Rc;

/// Baselines that differ by at most this many degrees have the same direction. Lines of a scan are slightly skewed.
const SKEW_DEGREES_MAX: i32 = 4;

/// A piece of text that is never divided: a letter, a ligature, or the value of a form field.
#[derive(Clone, Debug)]
pub(super) struct Glyph {
    pub(super) text: Rc<str>,
    /// The start of the baseline. `y` grows upwards.
    pub(super) x: f64,
    pub(super) y: f64,
    /// The direction of the baseline in radians, counterclockwise.
    pub(super) angle: f64,
    pub(super) width: f64,
    pub(super) size: f64,
}

impl Glyph {
    fn end(&self) -> f64 {
        self.x + self.width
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
        let is_right_to_left = line::is_mostly_right_to_left(&glyphs);
        let rows = columns::reading_order(rows::arrange(phrases::collect(glyphs)), is_right_to_left);
        lines.extend(rows.into_iter().map(|row| line::text(row, is_right_to_left)));
    }
    lines.retain(|line| !line.is_empty());
    lines.join("\n")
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

/// Rotates the positions so that the median baseline runs from left to right.
fn turn_upright(glyphs: &mut [Glyph]) {
    let (sine, cosine) = median(glyphs.iter().map(|glyph| glyph.angle).collect()).sin_cos();
    for glyph in glyphs {
        (glyph.x, glyph.y) = (glyph.x * cosine + glyph.y * sine, glyph.y * cosine - glyph.x * sine);
    }
}

/// The lower median, or 0 if there are no values.
fn median(mut values: Vec<f64>) -> f64 {
    match values.len() {
        0 => 0.0,
        count => *values.select_nth_unstable_by((count - 1) / 2, f64::total_cmp).1,
    }
}
