//! Which names of files the patterns of a trigger select. Pure.

use fleet_core::wildcard::matches;

/// Beginnings and ends of the names of hidden and temporary files.
const HIDDEN: [&str; 2] = [".", "~$"];
const TEMPORARY: [&str; 6] = [".part", ".partial", ".filepart", ".crdownload", ".tmp", "~"];

/// Whether a pattern matches `name`. Hidden and temporary files need a pattern that begins or ends like them.
pub(super) fn is_selected(patterns: &[String], name: &str) -> bool {
    let ends_with = |text: &str, mark: &str| text.to_ascii_lowercase().ends_with(mark);
    let is_meant = |pattern: &str| {
        HIDDEN.iter().all(|mark| !name.starts_with(mark) || pattern.starts_with(mark))
            && TEMPORARY.iter().all(|mark| !ends_with(name, mark) || ends_with(pattern, mark))
    };
    patterns.iter().any(|pattern| is_meant(pattern) && matches(pattern, name, cfg!(windows)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selects(patterns: &[&str], name: &str) -> bool {
        is_selected(&patterns.iter().map(|pattern| (*pattern).to_owned()).collect::<Vec<_>>(), name)
    }

    #[test]
    fn patterns_select_names() {
        for (pattern, name, expected) in [
            ("*", "a", true),
            ("*.csv", "a.b.csv", true),
            ("*.csv", "a.csv.gz", false),
            ("report-??.xlsx", "report-07.xlsx", true),
            ("report-??.xlsx", "report-7.xlsx", false),
            ("a*b*c", "a-bb-b-c", true),
            ("a*b*c", "a-c-b", false),
            ("?", "é", true),
            ("*.CSV", "a.csv", false),
            ("a", "ab", false),
            ("a[0-9a-f].csv", "a7.csv", true),
            ("a[0-9a-f].csv", "ac.csv", true),
            ("a[0-9a-f].csv", "a-.csv", false),
            ("[done]*", "data.csv", false),
            ("copy [1]*", "copy [1].csv", true),
        ] {
            assert_eq!(selects(&[pattern], name), expected, "{pattern} {name}");
        }
        assert!(selects(&["*.csv", "*.xml"], "a.xml") && !selects(&[], "a"));
    }

    #[test]
    fn hidden_and_temporary_files_must_be_meant() {
        for name in [".a", "~$a.xlsx", "a.csv.part", "a.csv.filepart", "a.TMP", "a.tmp", "a~", ".a.csv.swp"] {
            assert!(!selects(&["*", "a*", "*a*"], name), "{name}");
        }
        assert!(selects(&[".a*"], ".a") && selects(&["*.tmp"], "a.tmp"));
    }

    #[test]
    fn letter_case_can_be_ignored() {
        for (pattern, name) in [("*.csv", "B.CSV"), ("Ä[A-F]", "äb")] {
            assert!(matches(pattern, name, true) && !matches(pattern, name, false), "{pattern} {name}");
        }
    }
}
