//! Patterns for the names of files and sites. Pure.

/// Whether `name` matches `pattern`: `*` matches any text, `?` one character, and `[0-9a-f]` one in these ranges. Brackets also match
/// themselves, because many names have them.
pub fn matches(pattern: &str, name: &str, ignores_case: bool) -> bool {
    let fold = |letter: char| if ignores_case { letter.to_lowercase().next().unwrap_or(letter) } else { letter };
    let pattern: Vec<char> = pattern.chars().map(fold).collect();
    // For each length of the pattern, whether that part matches the letters so far.
    let mut reached = vec![false; pattern.len() + 1];
    reached[0] = true;
    let pass_stars =
        |reached: &mut [bool]| (0..pattern.len()).for_each(|at| reached[at + 1] |= reached[at] && pattern[at] == '*');
    pass_stars(&mut reached);
    for letter in name.chars().map(fold) {
        let mut next = vec![false; reached.len()];
        for (at, wanted) in pattern.iter().enumerate().filter(|(at, _)| reached[*at]) {
            next[at] |= *wanted == '*';
            next[at + 1] |= *wanted == '?' || *wanted == letter;
            if let Some(set) = set_at(&pattern[at..]).filter(|set| is_in(set, letter)) {
                next[at + set.len() + 2] = true;
            }
        }
        pass_stars(&mut next);
        reached = next;
    }
    reached[pattern.len()]
}

/// The ranges between the brackets with which `pattern` begins. Other text in brackets, as in `[done]`, is no set.
fn set_at(pattern: &[char]) -> Option<&[char]> {
    let rest = pattern.strip_prefix(&['['])?;
    let set = &rest[..rest.iter().position(|letter| *letter == ']')?];
    (!set.is_empty() && set.chunks(3).all(|range| matches!(range, [first, '-', last] if first < last))).then_some(set)
}

fn is_in(set: &[char], letter: char) -> bool {
    set.chunks(3).any(|range| (range[0]..=range[2]).contains(&letter))
}
