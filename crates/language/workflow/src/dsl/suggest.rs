//! Finds the known word closest to a misspelled one, for "did you mean".

/// Longer words are not compared.
const MAX_LENGTH: usize = 64;

/// Further words are not compared.
const MAX_WORDS: usize = 500;

/// The known word closest to `word`, if it is close enough to be a typing error.
pub fn suggestion<'k>(word: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
    let (word, length) = comparable(word);
    if length == 0 || length > MAX_LENGTH {
        return None;
    }
    let mut best: Option<(usize, &'k str)> = None;
    for candidate in known.into_iter().take(MAX_WORDS) {
        let (other, other_length) = comparable(candidate);
        let allowed = (length.max(other_length) / 3).clamp(1, 3);
        // A swap of neighbors counts as one error.
        let distance = strsim::osa_distance(&word, &other);
        if distance <= allowed && distance < other_length && best.is_none_or(|(least, _)| distance < least) {
            best = Some((distance, candidate));
        }
    }
    best.map(|(_, candidate)| candidate)
}

/// The start of `word` in lower case, and its number of characters.
fn comparable(word: &str) -> (String, usize) {
    let start = word.chars().take(MAX_LENGTH + 1).map(|letter| letter.to_ascii_lowercase());
    (start.clone().collect(), start.count())
}

#[cfg(test)]
mod tests {
    use super::suggestion;

    #[test]
    fn typing_errors_get_a_suggestion_and_other_words_do_not() {
        let known = ["call", "with", "exceptWhen", "retry"];
        for (word, expected) in [
            ("cal", Some("call")),
            ("wiht", Some("with")),
            ("exceptwhen", Some("exceptWhen")),
            ("retyr", Some("retry")),
            ("something", None),
            ("", None),
        ] {
            assert_eq!(suggestion(word, known), expected, "{word}");
        }
    }
}
