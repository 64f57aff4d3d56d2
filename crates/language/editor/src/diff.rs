//! Compares two texts line by line. The search is bounded: if large texts differ too much, the result is correct but
//! not the shortest.

use std::time::{Duration, Instant};

use similar::{Algorithm, ChangeTag};

/// Texts with up to this many lines in all need no time limit, so their diff never depends on the machine's load.
const SMALL_LINES_MAX: usize = 2_000;
/// The time for the search in larger texts.
const SEARCH_LIMIT: Duration = Duration::from_millis(100);

/// What happened to a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// It is in both texts.
    Same,
    /// It is only in the old text.
    Removed,
    /// It is only in the new text.
    Added,
}

/// One line of a diff.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// What happened to it.
    pub change: Change,
    /// Its number in the old text, from 1.
    pub old: Option<usize>,
    /// Its number in the new text, from 1.
    pub new: Option<usize>,
    /// Its text without the line ending.
    pub text: String,
}

/// All lines of both texts, in order. Line endings are ignored.
pub fn diff(old: &str, new: &str) -> Vec<Line> {
    let (old, new): (Vec<&str>, Vec<&str>) = (old.lines().collect(), new.lines().collect());
    let deadline = (old.len() + new.len() > SMALL_LINES_MAX).then(|| Instant::now() + SEARCH_LIMIT);
    let steps = similar::capture_diff_slices_deadline(Algorithm::Myers, &old, &new, deadline);
    let line = |line: similar::Change<&str>| Line {
        change: match line.tag() {
            ChangeTag::Equal => Change::Same,
            ChangeTag::Delete => Change::Removed,
            ChangeTag::Insert => Change::Added,
        },
        old: line.old_index().map(|index| index + 1),
        new: line.new_index().map(|index| index + 1),
        text: line.value().to_owned(),
    };
    steps.iter().flat_map(|step| step.iter_changes(&old, &new)).map(line).collect()
}
