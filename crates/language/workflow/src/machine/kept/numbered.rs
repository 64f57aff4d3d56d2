//! Finds the loops of code whose steps are named by an index, such as `pay-0` and `pay-1`.
//!
//! The journal of code has no loops and no items. After any change of the input, such a name may stand for another item, even
//! if the arguments of its step are equal: the code may skip items by a mark, a count or a position.

use std::collections::{BTreeMap, BTreeSet};

/// Groups the `names` that differ only in their numbers, by their common part. A group counts as a loop if its smallest
/// number is at most its size. Larger numbers are probably the ids of items.
pub(super) fn loops_of<'a>(names: impl Iterator<Item = &'a str>) -> BTreeMap<String, BTreeSet<String>> {
    let mut loops: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for name in names {
        let letters: String = name.chars().filter(|letter| !letter.is_ascii_digit()).collect();
        let stem = letters.trim_matches(|letter: char| !letter.is_alphabetic());
        loops.entry(stem.to_owned()).or_default().insert(name.to_owned());
    }

    loops.retain(|_, names| {
        let runs = names.iter().flat_map(|name| name.split(|letter: char| !letter.is_ascii_digit()));
        let smallest = runs.filter_map(|digits| digits.parse::<usize>().ok()).min();
        smallest.is_some_and(|smallest| smallest <= names.len())
    });
    loops
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indexes_make_a_loop_and_ids_do_not() {
        let loops = loops_of(["login", "pay-0", "pay-1", "1 of mail", "book-4711", "book-4712"].into_iter());
        assert_eq!(loops.keys().collect::<Vec<_>>(), ["of mail", "pay"]);
        assert_eq!(loops["pay"].len(), 2);
    }
}
