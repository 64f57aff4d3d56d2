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
    let similar = siblings.map(|other| (strsim::levenshtein(&name, split(other).1), other)).min();
    let similar = similar.filter(|(distance, _)| *distance <= (name.len() / 3).max(2) && *distance < name.len());
    let namesakes: Vec<&String> = known.keys().filter(|other| split(other).1 == name).collect();
    let only_namesake = namesakes.first().copied().filter(|_| namesakes.len() == 1);
    similar.map(|(_, other)| other).or(only_namesake).filter(|other| *other != key).cloned()
}

/// The section and the name.
fn split(key: &str) -> (&str, &str) {
    key.rsplit_once('.').unwrap_or(("", key))
}
