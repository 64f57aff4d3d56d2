//! Orders recognized words into lines, and finds a phrase in them.

use super::area::rows;
use crate::request::Area;

/// Marks around a word that do not change it. Signs and currencies do.
const PUNCTUATION: &[char] =
    &['.', ',', ':', ';', '!', '?', '…', '"', '\'', '‘', '’', '“', '”', '(', ')', '[', ']', '|', '_', '*'];
/// The widest space within a phrase, in heights of its words.
const GAP_MAX: i32 = 2;

pub(super) struct Word {
    pub(super) text: String,
    pub(super) area: Area,
}

pub(super) struct Match {
    pub(super) area: Area,
    /// The longer label of which it is a part, as `Save` is of `Don't Save`.
    pub(super) longer_label: Option<String>,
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
    let word = without_punctuation(word);
    if phrase.ends_with(char::is_numeric) && word.starts_with(char::is_numeric) {
        phrase.push(' ');
    }
    phrase + &word.to_lowercase()
}

/// Keeps the marks that change a number: `.5` is not 5, and accountants write -5 as `(5)`.
fn without_punctuation(word: &str) -> &str {
    let (start, bare) = (word.len() - word.trim_start_matches(PUNCTUATION).len(), word.trim_matches(PUNCTUATION));
    let (before, after) = (&word[..start], &word[start + bare.len()..]);
    let is_marked = before.ends_with(['.', ',']) || before.ends_with('(') && after.starts_with(')');
    if is_marked && bare.starts_with(char::is_numeric) { &word[start - 1..start + bare.len()] } else { bare }
}

/// Whether only a space lies between two words. The entries of a menu bar are further apart.
fn is_one_label(left: &Word, right: &Word) -> bool {
    let height = i32::from(left.area.height.max(right.area.height));
    !left.text.ends_with(':') && 4 * (right.area.x - left.area.right()) < 3 * height
}

/// The label around the words `first` to `last` of a row, if it has further words.
fn longer_label(row: &[Word], first: usize, last: usize) -> Option<String> {
    let continues = |at: &usize| is_one_label(&row[at - 1], &row[*at]);
    let start = first - (1..=first).rev().take_while(continues).count();
    let end = last + (last + 1..row.len()).take_while(continues).count();
    let words: Vec<_> = row[start..=end].iter().map(|word| word.text.as_str()).collect();
    ((start, end) != (first, last)).then(|| words.join(" "))
}

/// The places of `phrase`, which is [`comparable`].
pub(super) fn find(mut words: Vec<Word>, phrase: &str) -> Vec<Match> {
    words.retain(|word| !comparable(&word.text).is_empty());
    let starting = |row: &[Word], first: usize| {
        let (mut read, mut area) = (String::new(), row[first].area);
        for (at, word) in row.iter().enumerate().skip(first) {
            let is_near = word.area.x - area.right() <= GAP_MAX * i32::from(area.height.max(word.area.height));
            (read, area) = (appended(read, &word.text), area.joined(word.area));
            if !is_near || !phrase.starts_with(&read) {
                return None;
            } else if read == phrase {
                return Some(Match { area, longer_label: longer_label(row, first, at) });
            }
        }
        None
    };
    let rows = rows(words, |word| word.area);
    rows.iter().flat_map(|row| (0..row.len()).filter_map(|first| starting(row, first))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_word_makes_a_longer_label() {
        let found = |first: &str, gap: i32| {
            let word = |text: &str, x| Word { text: text.to_owned(), area: Area { x, y: 0, width: 30, height: 10 } };
            find(vec![word(first, 0), word("saved", 30 + gap)], "saved").remove(0).longer_label
        };
        assert_eq!([found("Not", 4), found("State:", 4), found("No", 15)], [Some("Not saved".to_owned()), None, None]);
    }
}
