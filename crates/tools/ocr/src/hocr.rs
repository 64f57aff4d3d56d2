//! Reads hOCR, the HTML in which `tesseract` reports a page. Unlike its other formats, it has the direction of lines.

use std::collections::BTreeMap;

/// A word that only a second reading finds, with less confidence, is probably a part of a picture.
const ADDED_CONFIDENCE_MIN: f64 = 60.0;
/// The same for a reading that takes everything for text.
const CLEAR_CONFIDENCE_MIN: f64 = 85.0;

/// A word of an image. Positions are in pixels from the top left corner.
#[derive(Clone, Debug)]
pub struct Word {
    /// What it says.
    pub text: String,
    /// Its left edge.
    pub left: u32,
    /// Its upper edge.
    pub top: u32,
    /// Its extent to the right.
    pub width: u32,
    /// Its extent downwards.
    pub height: u32,
    /// The number of its line in the image, from 0. The words of a line follow each other.
    pub line: usize,
    /// From 0 to 100.
    pub confidence: f64,
}

pub(super) struct Line {
    /// The direction of the text in degrees, counterclockwise: 0, 90, 180 or 270.
    pub(super) angle: u32,
    /// The descent of the baseline per pixel. Only upright lines have it.
    pub(super) slope: Option<f64>,
    /// The height of the font in pixels.
    pub(super) size: f64,
}

/// The text of one image.
pub(super) struct Recognized {
    pub(super) width: f64,
    pub(super) height: f64,
    pub(super) lines: Vec<Line>,
    pub(super) words: Vec<Word>,
}

impl Word {
    fn overlaps(&self, other: &Self) -> bool {
        self.left.max(other.left) < u32::min(self.left + self.width, other.left + other.width)
            && self.top.max(other.top) < u32::min(self.top + self.height, other.top + other.height)
    }
}

impl Recognized {
    /// Whether most of its lines are upright.
    pub(super) fn is_upright(&self) -> bool {
        2 * self.lines.iter().filter(|line| line.angle == 0).count() > self.lines.len()
    }

    /// Adds the clear numbers of an `upright` reading.
    ///
    /// A column of digits can be mistaken for a turned line. The upright words then replace those below them. They keep
    /// the low confidence, because the column may still lack a digit.
    pub(super) fn with_numbers_of(mut self, mut upright: Self) -> Self {
        let is_clear_number =
            |word: &Word| word.confidence >= CLEAR_CONFIDENCE_MIN && word.text.contains(char::is_numeric);
        let is_on_number =
            |word: &Word| upright.words.iter().any(|other| is_clear_number(other) && other.overlaps(word));
        let mut columns: BTreeMap<usize, f64> = BTreeMap::new();
        for words in self.words.chunk_by(|word, next| word.line == next.line) {
            let lowest = words.iter().map(|word| word.confidence).fold(f64::MAX, f64::min);
            if self.lines[words[0].line].angle != 0 && lowest < CLEAR_CONFIDENCE_MIN && words.iter().any(is_on_number) {
                columns.insert(words[0].line, lowest);
            }
        }

        let is_in_column = |word: &Word| columns.contains_key(&word.line);
        upright.words.retain(|word| self.words.iter().all(|known| is_in_column(known) || !known.overlaps(word)));
        let is_replaced = |word: &mut Word| upright.words.iter().any(|other| other.overlaps(word));
        let mistaken: Vec<Word> = self.words.extract_if(.., is_replaced).collect();
        upright.words.retain_mut(|word| {
            let Some(replaced) = mistaken.iter().find(|turned| turned.overlaps(word)) else {
                return is_clear_number(word);
            };
            word.confidence = word.confidence.min(columns[&replaced.line]);
            true
        });
        self.with_words_of(upright)
    }

    /// Adds the words that a second reading of the image has found in empty places.
    pub(super) fn completed_with(self, mut second: Self) -> Self {
        second.words.retain(|word| word.confidence >= ADDED_CONFIDENCE_MIN);
        self.with_words_of(second)
    }

    fn with_words_of(mut self, mut second: Self) -> Self {
        second.words.retain(|word| !self.words.iter().any(|known| known.overlaps(word)));
        let first_line = self.lines.len();
        self.words.extend(second.words.into_iter().map(|word| Word { line: first_line + word.line, ..word }));
        self.lines.extend(second.lines);
        self
    }
}

/// Returns `None` unless `html` is the whole report of one page.
pub(super) fn parse(html: &str) -> Option<Recognized> {
    let (mut sizes, mut lines, mut words) = (Vec::new(), Vec::new(), Vec::new());
    // Texts and attributes have no `<` or `>`, because they are escaped.
    for (tag, text) in html.split('<').filter_map(|part| part.split_once('>')) {
        match tag.split('\'').nth(1) {
            Some("ocr_page") => sizes.push(property::<4>(tag, "bbox")?),
            Some("ocr_line" | "ocr_header" | "ocr_caption" | "ocr_textfloat") => lines.push(Line {
                angle: property(tag, "textangle").map_or(0, |[angle]| angle as u32),
                slope: property(tag, "baseline").map(|[slope, _]| slope),
                size: property::<1>(tag, "x_size")?[0],
            }),
            Some("ocrx_word") if !text.trim().is_empty() => {
                let [left, top, right, bottom] = property(tag, "bbox")?.map(|pixels| pixels as u32);
                words.push(Word {
                    text: quick_xml::escape::unescape(text.trim()).ok()?.into_owned(),
                    left,
                    top,
                    width: right.saturating_sub(left),
                    height: bottom.saturating_sub(top),
                    line: lines.len().checked_sub(1)?,
                    confidence: property::<1>(tag, "x_wconf")?[0],
                });
            }
            _ => {}
        }
    }
    let [[_, _, width, height]] = sizes[..] else { return None };
    html.trim_end().ends_with("</html>").then_some(Recognized { width, height, lines, words })
}

/// The numbers after `name` in a title such as `bbox 1 2 3 4; x_wconf 96`.
fn property<const COUNT: usize>(tag: &str, name: &str) -> Option<[f64; COUNT]> {
    let numbers = tag.split([';', '\'', '"']).find_map(|part| part.trim().strip_prefix(name)?.strip_prefix(' '))?;
    numbers.split(' ').map(|number| number.parse().ok()).collect::<Option<Vec<_>>>()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A reading with one word in one line. All words have the same place.
    fn reading(text: &str, angle: u32, confidence: f64) -> Recognized {
        let word = Word { text: text.to_owned(), left: 0, top: 0, width: 20, height: 30, line: 0, confidence };
        Recognized {
            width: 99.0,
            height: 99.0,
            lines: vec![Line { angle, slope: None, size: 30.0 }],
            words: vec![word],
        }
    }

    #[test]
    fn clear_number_replaces_only_a_doubtful_turned_word() {
        for (angle, confidence, number_confidence, expected) in
            [(90, 50.0, 95.0, "7"), (90, 95.0, 95.0, "PON"), (0, 50.0, 95.0, "PON"), (90, 50.0, 70.0, "PON")]
        {
            let merged = reading("PON", angle, confidence).with_numbers_of(reading("7", 0, number_confidence));
            assert_eq!(merged.words.iter().map(|word| word.text.as_str()).collect::<Vec<_>>(), [expected]);
            assert_eq!(merged.words[0].confidence.total_cmp(&confidence), std::cmp::Ordering::Equal);
        }
    }

    #[test]
    fn turned_word_without_a_replacement_stays() {
        let mut turned = reading("PON", 90, 50.0);
        turned.words.extend(reading("Copy", 90, 95.0).words.into_iter().map(|word| Word { top: 40, ..word }));

        let merged = turned.with_numbers_of(reading("7", 0, 95.0));
        assert_eq!(merged.words.iter().map(|word| word.text.as_str()).collect::<Vec<_>>(), ["Copy", "7"]);
    }
}
