//! Turns the recognized words of a page upright, and into lines. It is pure.
//!
//! `tesseract` reads a table column by column, which separates a label from its amount. So its words are straightened
//! and ordered like those of a PDF file.

use fleet_pdf::{Bounds, ExcerptPage, Glyph, PlacedWord, median, text_of_words};

use super::hocr::{Line, Recognized};

/// An uncertain page with at most this many letters and digits is blank, apart from dust.
const SPECKS_MAX: usize = 4;
/// A shorter line does not show the skew of its page.
const SKEW_LENGTH_EM: f64 = 5.0;

pub(super) struct Page {
    pub(super) number: u32,
    /// The clockwise rotation in degrees that has made the page upright.
    pub(super) rotation: u32,
    pub(super) width: f64,
    pub(super) height: f64,
    pub(super) words: Vec<PlacedWord>,
}

fn letter_count(word: &PlacedWord) -> usize {
    word.glyph.text.chars().filter(|character| character.is_alphanumeric()).count()
}

impl Page {
    /// `unit` is the size of a pixel.
    pub(super) fn new(number: u32, recognized: &Recognized, unit: f64) -> Self {
        let Recognized { width, height, lines, words } = recognized;
        let count = |angle: &u32| words.iter().filter(|word| lines[word.line].angle == *angle).count();
        let rotation = [270, 180, 90, 0].into_iter().max_by_key(count).unwrap_or_default();
        let turn = |(x, y): (u32, u32)| match (rotation, f64::from(x), f64::from(y)) {
            (90, x, y) => (height - y, x),
            (180, x, y) => (width - x, height - y),
            (270, x, y) => (y, width - x),
            (_, x, y) => (x, y),
        };
        let upright = |word: &super::Word| {
            Bounds::around([(word.left, word.top), (word.left + word.width, word.top + word.height)].map(turn))
        };
        let rows: Vec<_> = words
            .chunk_by(|word, next| word.line == next.line)
            .map(|words| (&lines[words[0].line], words, words.iter().map(upright).collect::<Vec<_>>()))
            .collect();
        let straight = rows.iter().filter(|(line, ..)| line.angle == rotation);
        let skew = median(straight.filter_map(|(line, _, boxes)| slope(line, boxes)).collect());
        let mut placed = Vec::new();
        for (line, words, boxes) in rows {
            let level = |word: &Bounds| word.bottom - skew * word.left.midpoint(word.right);
            // A mark such as `*` stands above the baseline.
            let is_mark = |word: &super::Word| !word.text.contains(char::is_alphanumeric);
            let has_only_marks = words.iter().all(is_mark);
            let standing = words.iter().zip(&boxes).filter(|(word, _)| has_only_marks || !is_mark(word));
            let baseline = median(standing.map(|(_, bounds)| level(bounds)).collect());
            let size = line.size.max(1.0);
            for (word, Bounds { left, top, right, bottom }) in words.iter().zip(boxes) {
                let (x, y, angle, width) = match (line.angle + 360 - rotation) % 360 {
                    90 => (right, -bottom, 90.0, bottom - top),
                    180 => (right, -top, 180.0, right - left),
                    270 => (left, -top, -90.0, bottom - top),
                    _ => (left + skew * bottom, -baseline, 0.0, right - left),
                };
                let (text, angle) = (word.text.as_str().into(), f64::to_radians(angle));
                let [x, y, width, size] = [x, y, width, size].map(|pixels| pixels * unit);
                placed.push(PlacedWord {
                    bounds: Bounds::around([(left * unit, top * unit), (right * unit, bottom * unit)]),
                    confidence: word.confidence,
                    glyph: Glyph { text, x, y, angle, width, size, is_letter_spaced: false },
                });
            }
        }
        let (width, height) = if rotation.is_multiple_of(180) { (width, height) } else { (height, width) };
        Self { number, rotation, width: width * unit, height: height * unit, words: placed }
    }

    pub(super) fn text(&self) -> String {
        text_of_words(self.words.iter().map(|word| word.glyph.clone()))
    }

    pub(super) fn confidence(&self) -> Option<f64> {
        confidence(self.words.iter())
    }

    /// A page of a PDF file with its own words.
    pub(super) fn with_own_text(own: &ExcerptPage) -> Self {
        Self { number: own.number, rotation: 0, width: own.width, height: own.height, words: own.words.clone() }
    }

    /// Removes the recognized words at the places of the `own` ones.
    pub(super) fn drop_words_at(&mut self, own: &[PlacedWord]) {
        let overlap = |one: Bounds, other: Bounds| {
            one.left < other.right && other.left < one.right && one.top < other.bottom && other.top < one.bottom
        };
        self.words.retain(|word| !own.iter().any(|own| overlap(word.bounds, own.bounds)));
    }

    /// Empties a page whose few letters are probably dust.
    pub(super) fn drop_specks(&mut self, threshold: f64) {
        let count: usize = self.words.iter().map(letter_count).sum();
        if count == 0 || count <= SPECKS_MAX && self.confidence().is_some_and(|confidence| confidence < threshold) {
            self.words.clear();
        }
    }
}

/// The mean confidence, in which a word counts by its length.
pub(super) fn confidence<'a>(words: impl Iterator<Item = &'a PlacedWord>) -> Option<f64> {
    let weighted = words.map(|word| (letter_count(word).max(1) as f64, word.confidence));
    let (count, sum) =
        weighted.fold((0.0, 0.0), |(count, sum), (weight, value)| (count + weight, sum + weight * value));
    (count > 0.0).then(|| f64::round(sum / count))
}

/// The descent of a line per pixel.
fn slope(line: &Line, boxes: &[Bounds]) -> Option<f64> {
    let (first, last) = (boxes.first()?, boxes.last()?);
    if (last.right - first.left).abs() < SKEW_LENGTH_EM * line.size {
        return None;
    }
    // Letters below the baseline move the bottom of some words, so the median of all pairs counts.
    let between = |(a, b): (&Bounds, &Bounds)| (b.bottom - a.bottom) / ((b.left + b.right - a.left - a.right) / 2.0);
    let pairs = boxes.iter().enumerate().flat_map(|(index, a)| boxes[index + 1..].iter().map(move |b| (a, b)));
    let slopes: Vec<_> = pairs.map(between).filter(|slope| slope.is_finite()).collect();
    line.slope.or_else(|| (slopes.len() > 1).then(|| median(slopes)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Word;

    #[test]
    fn raised_mark_keeps_its_label_in_line_with_the_amount() {
        let word = |text: &str, left, top, height, line| Word {
            text: text.to_owned(),
            left,
            top,
            width: 15 * text.len() as u32,
            height,
            line,
            confidence: 90.0,
        };
        let line = || Line { angle: 0, slope: Some(0.0), size: 30.0 };
        let words = vec![word("Tax", 126, 251, 25, 0), word("*", 191, 251, 9, 0), word("$7.30", 1543, 249, 30, 1)];
        let recognized = Recognized { width: 1800.0, height: 600.0, lines: vec![line(), line()], words };
        assert_eq!(Page::new(1, &recognized, 1.0).text(), "Tax * $7.30");
    }
}
