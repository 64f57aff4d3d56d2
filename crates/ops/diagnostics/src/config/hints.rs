//! Finds the key that was probably meant by an unknown one.

use super::document::Document;

/// Longer keys are not compared, bytes.
const KEY_BYTES_MAX: usize = 128;

/// The known key with a similar name in the same section, else the only one with the same name in another section.
pub(super) fn nearest(key: &str) -> Option<String> {
    if key.len() > KEY_BYTES_MAX {
        return None;
    }
    let known = Document::defaults().places;
    let (section, name) = split(key);
    let name = name.to_ascii_lowercase().replace('_', "-");
    let siblings = known.keys().filter(|other| split(other).0 == section && !other.contains('['));
    let similar = siblings.map(|other| (distance(&name, split(other).1), other)).min();
    let similar = similar.filter(|(distance, _)| *distance <= (name.len() / 3).max(2) && *distance < name.len());
    let namesakes: Vec<&String> = known.keys().filter(|other| split(other).1 == name).collect();
    let only_namesake = namesakes.first().copied().filter(|_| namesakes.len() == 1);
    similar.map(|(_, other)| other).or(only_namesake).filter(|other| *other != key).cloned()
}

/// The section and the name.
fn split(key: &str) -> (&str, &str) {
    key.rsplit_once('.').unwrap_or(("", key))
}

/// The number of insertions, deletions and replacements between two names.
fn distance(left: &str, right: &str) -> usize {
    let mut row: Vec<usize> = (0..=right.len()).collect();
    for (line, a) in left.bytes().enumerate() {
        let mut diagonal = std::mem::replace(&mut row[0], line + 1);
        for (column, b) in right.bytes().enumerate() {
            let least = (diagonal + usize::from(a != b)).min(row[column] + 1).min(row[column + 1] + 1);
            diagonal = std::mem::replace(&mut row[column + 1], least);
        }
    }
    row[right.len()]
}
