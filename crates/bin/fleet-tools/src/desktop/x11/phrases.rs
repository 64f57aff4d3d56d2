//! Orders recognized words into lines, and finds a phrase in them.

use super::area::rows;
use crate::desktop::request::Area;

/// Marks around a word that do not change it. Signs and currencies do.
const PUNCTUATION: &[char] =
    &['.', ',', ':', ';', '!', '?', '…', '"', '\'', '‘', '’', '“', '”', '(', ')', '[', ']', '|', '_', '*'];
/// The widest space within a phrase, in heights of its words.
const GAP_MAX: i32 = 2;

pub(super) struct Word {
    pub(super) text: String,
    pub(super) area: Area,
}

pub(super) fn text(words: Vec<Word>) -> String {
    let line = |row: Vec<Word>| row.into_iter().map(|word| word.text).collect::<Vec<_>>().join(" ");
    rows(words, |word| word.area).into_iter().map(line).collect::<Vec<_>>().join("\n")
}

/// The form in which phrases are compared. Recognition often adds or drops a space, so only those between digits count.
pub(super) fn comparable(phrase: &str) -> String {
    phrase.split_whitespace().fold(String::new(), appended)
}

fn appended(mut phrase: String, word: &str) -> String {
    let word = word.trim_matches(PUNCTUATION);
    if phrase.ends_with(char::is_numeric) && word.starts_with(char::is_numeric) {
        phrase.push(' ');
    }
    phrase + &word.to_lowercase()
}

/// The places of `phrase`, which is [`comparable`].
pub(super) fn find(mut words: Vec<Word>, phrase: &str) -> Vec<Area> {
    words.retain(|word| !comparable(&word.text).is_empty());
    let starting = |words: &[Word]| {
        let (mut read, mut area) = (String::new(), words.first()?.area);
        for word in words {
            let is_near = word.area.x - area.right() <= GAP_MAX * i32::from(area.height.max(word.area.height));
            (read, area) = (appended(read, &word.text), area.joined(word.area));
            if !is_near || !phrase.starts_with(&read) {
                return None;
            } else if read == phrase {
                return Some(area);
            }
        }
        None
    };
    let rows = rows(words, |word| word.area);
    rows.iter().flat_map(|row| (0..row.len()).filter_map(|first| starting(&row[first..]))).collect()
}
