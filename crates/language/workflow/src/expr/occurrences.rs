//! Finds all occurrences of a part, also overlapping ones, in linear time: the method of Knuth, Morris and Pratt.
//!
//! The searches of the standard library skip overlapping occurrences, and starting them again after each one is quadratic.

/// The positions of `part` in `text`, counted in characters. An empty part has none.
pub(super) fn occurrences<'a>(text: &'a str, part: &'a str) -> impl Iterator<Item = usize> + 'a {
    let part: Vec<char> = if part.len() <= text.len() { part.chars().collect() } else { Vec::new() };
    // For each start of the part, the length of the longest shorter start that is also its end.
    let mut borders = vec![0; part.len()];
    for end in 1..part.len() {
        borders[end] = extended(&part, &borders, borders[end - 1], part[end]);
    }

    let text = if part.is_empty() { "" } else { text };
    let mut matched = 0;
    text.chars().enumerate().filter_map(move |(position, next)| {
        matched = extended(&part, &borders, matched, next);
        (matched == part.len()).then(|| position + 1 - matched)
    })
}

/// How many characters of `part` match after `next`, if `matched` ones did before.
fn extended(part: &[char], borders: &[usize], mut matched: usize, next: char) -> usize {
    while matched > 0 && part.get(matched) != Some(&next) {
        matched = borders[matched - 1];
    }
    matched + usize::from(part[matched] == next)
}

#[cfg(test)]
mod tests {
    use super::occurrences;

    /// All texts of `a` and `ß` with up to `length` characters.
    fn texts(length: usize) -> impl Iterator<Item = String> {
        let text = |length, bits: u32| (0..length).map(|bit| if bits >> bit & 1 == 0 { 'a' } else { 'ß' }).collect();
        (0..=length).flat_map(move |length| (0..1 << length).map(move |bits| text(length, bits)))
    }

    #[test]
    fn agrees_with_a_comparison_at_each_position() {
        for (text, part) in texts(8).flat_map(|text| texts(5).map(move |part| (text.clone(), part))) {
            let starts = text.char_indices().enumerate();
            let expected = starts.filter(|(_, (byte, _))| !part.is_empty() && text[*byte..].starts_with(&part));
            assert!(occurrences(&text, &part).eq(expected.map(|(position, _)| position)), "{part} in {text}");
        }
    }

    #[test]
    fn long_part_that_almost_matches_everywhere_is_searched() {
        let part = "a".repeat(3_000_000) + "b";
        assert_eq!(Vec::from_iter(occurrences(&("a".repeat(6_000_000) + "b"), &part)), [3_000_000]);
    }
}
