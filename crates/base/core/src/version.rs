//! The order of semantic versions (Semantic Versioning 2.0.0, §11), and which of them are releases.

use std::cmp::Ordering;

/// Compares two versions. Versions that differ only in build metadata, and invalid versions, are ordered by their text.
/// The language accepts no invalid version.
pub fn compare(one: &str, other: &str) -> Ordering {
    let (core, pre_release) = parts(one);
    let (other_core, other_pre_release) = parts(other);
    identifiers(core, other_core)
        .then_with(|| match (pre_release, other_pre_release) {
            (None, None) => Ordering::Equal,
            (None, Some(_)) => Ordering::Greater,
            (Some(_), None) => Ordering::Less,
            (Some(one), Some(other)) => identifiers(one, other),
        })
        .then_with(|| one.cmp(other))
}

/// Whether a version is a release and not a pre-release such as `1.1.0-rc.1`.
pub fn is_release(version: &str) -> bool {
    parts(version).1.is_none()
}

/// Core version and pre-release, without build metadata.
fn parts(version: &str) -> (&str, Option<&str>) {
    let version = version.split_once('+').map_or(version, |(version, _)| version);
    version.split_once('-').map_or((version, None), |(core, pre_release)| (core, Some(pre_release)))
}

/// Compares dot-separated identifiers in order. If one list is a prefix of the other, the longer list is greater.
fn identifiers(one: &str, other: &str) -> Ordering {
    let (mut ones, mut others) = (one.split('.'), other.split('.'));
    loop {
        match (ones.next(), others.next()) {
            (None, None) => return Ordering::Equal,
            (None, Some(_)) => return Ordering::Less,
            (Some(_), None) => return Ordering::Greater,
            (Some(one), Some(other)) => match identifier(one, other) {
                Ordering::Equal => {}
                different => return different,
            },
        }
    }
}

/// Numbers are less than words. Numbers are compared by value: without leading zeros, the longer is greater. Words are
/// compared by bytes.
fn identifier(one: &str, other: &str) -> Ordering {
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    match (is_number(one), is_number(other)) {
        (true, true) => one.len().cmp(&other.len()).then_with(|| one.cmp(other)),
        (true, false) => Ordering::Less,
        (false, true) => Ordering::Greater,
        (false, false) => one.cmp(other),
    }
}

/// Orders versions as jobs choose the latest one: every release is greater than every pre-release.
#[must_use]
pub fn compare_as_latest(one: &str, other: &str) -> Ordering {
    is_release(one).cmp(&is_release(other)).then_with(|| compare(one, other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_ordered_as_specified() {
        let ascending = [
            "0.0.9",
            "0.9.0",
            "0.10.0",
            "1.0.0-0",
            "1.0.0-9",
            "1.0.0-10",
            "1.0.0-alpha",
            "1.0.0-alpha.1",
            "1.0.0-alpha.beta",
            "1.0.0-beta",
            "1.0.0-beta.2",
            "1.0.0-beta.11",
            "1.0.0-rc.1",
            "1.0.0",
            "1.0.0+1",
            "1.0.1",
            "2.0.0",
            "10.0.0",
            "99999999999999999999999999.0.0",
        ];
        for (position, one) in ascending.iter().enumerate() {
            for (other_position, other) in ascending.iter().enumerate() {
                assert_eq!(compare(one, other), position.cmp(&other_position), "{one} and {other}");
            }
        }
    }

    #[test]
    fn pre_releases_are_recognized() {
        for (version, expected) in
            [("1.0.0", true), ("1.0.0+a-b", true), ("1.1.0-rc.1", false), ("1.1.0-rc.1+a", false)]
        {
            assert_eq!(is_release(version), expected, "{version}");
        }
    }
}
