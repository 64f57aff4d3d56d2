//! Compares two texts line by line. Time and memory are bounded: if the texts differ too much, the result is correct
//! but not the shortest.

/// Maximum number of added and removed lines for which the shortest diff is searched.
const DISTANCE_MAX: usize = 1_000;
/// Maximum number of equal lines that the search passes.
const COMPARISONS_MAX: usize = 5_000_000;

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
    let head = old.iter().zip(&new).take_while(|(old, new)| old == new).count();
    let tail = old[head..].iter().rev().zip(new[head..].iter().rev()).take_while(|(old, new)| old == new).count();
    let (removed, added) = (&old[head..old.len() - tail], &new[head..new.len() - tail]);
    let middle = shortest(removed, added)
        .unwrap_or_else(|| [vec![Change::Removed; removed.len()], vec![Change::Added; added.len()]].concat());
    let (mut in_old, mut in_new) = (0, 0);
    let line = |change| {
        in_old += usize::from(change != Change::Added);
        in_new += usize::from(change != Change::Removed);
        let text = if change == Change::Added { new[in_new - 1] } else { old[in_old - 1] };
        Line {
            change,
            old: (change != Change::Added).then_some(in_old),
            new: (change != Change::Removed).then_some(in_new),
            text: text.to_owned(),
        }
    };
    [vec![Change::Same; head], middle, vec![Change::Same; tail]].concat().into_iter().map(line).collect()
}

/// Myers' algorithm. `rows[distance][removed]` is the number of old lines that a path passes with `distance` changes,
/// of which `removed` are removals.
fn shortest(old: &[&str], new: &[&str]) -> Option<Vec<Change>> {
    let mut rows: Vec<Vec<usize>> = Vec::new();
    let mut comparisons = 0;
    for distance in 0..=DISTANCE_MAX {
        let mut row = Vec::with_capacity(distance + 1);
        for removed in 0..=distance {
            let mut in_old = rows.last().map_or(0, |before| last_change(before, removed).1);
            let mut in_new = in_old + distance - 2 * removed;
            while in_old < old.len() && new.get(in_new) == old.get(in_old) {
                (in_old, in_new, comparisons) = (in_old + 1, in_new + 1, comparisons + 1);
            }
            if (in_old, in_new) == (old.len(), new.len()) {
                return Some(path(&rows, removed, in_old));
            }
            if comparisons > COMPARISONS_MAX {
                return None;
            }
            row.push(in_old);
        }
        rows.push(row);
    }
    None
}

/// The change by which the longest path leaves the row `before`, and the number of old lines passed after it.
fn last_change(before: &[usize], removed: usize) -> (Change, usize) {
    let by_removing = removed.checked_sub(1).map(|index| before[index] + 1);
    match (by_removing, before.get(removed)) {
        (Some(by_removing), Some(by_adding)) if by_removing > *by_adding => (Change::Removed, by_removing),
        (_, Some(by_adding)) => (Change::Added, *by_adding),
        (by_removing, None) => (Change::Removed, by_removing.unwrap_or(0)),
    }
}

/// Follows a path back from its end.
fn path(rows: &[Vec<usize>], mut removed: usize, mut in_old: usize) -> Vec<Change> {
    let mut changes = Vec::new();
    for before in rows.iter().rev() {
        let (change, after) = last_change(before, removed);
        changes.extend(std::iter::repeat_n(Change::Same, in_old - after));
        changes.push(change);
        removed -= usize::from(change == Change::Removed);
        in_old = before[removed];
    }
    changes.extend(std::iter::repeat_n(Change::Same, in_old));
    changes.reverse();
    changes
}
