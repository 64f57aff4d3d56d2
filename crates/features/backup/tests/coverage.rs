//! No kind of document is missing in backups because it was forgotten.

use std::fs;
use std::path::{Path, PathBuf};

use fleet_backup::coverage::of_kind;
use fleet_model::maintenance::record::PAUSE_KEY;
use fleet_site_access::documents::RESTORE_KEY;

fn crates() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The texts between each `start` and the next `end`, in the Rust files at or below `path`, without folders of tests.
fn declared(path: &Path, start: &str, end: char) -> Vec<String> {
    if path.is_dir() && !path.ends_with("tests") {
        return fs::read_dir(path).unwrap().flat_map(|entry| declared(&entry.unwrap().path(), start, end)).collect();
    }
    if path.extension().is_none_or(|extension| extension != "rs") {
        return Vec::new();
    }

    let source = fs::read_to_string(path).unwrap();
    source.split(start).skip(1).map(|rest| rest.split_once(end).unwrap().0.trim().to_owned()).collect()
}

#[test]
fn each_kind_of_document_has_a_decision() {
    let kinds = declared(&crates(), "const KIND: &'static str =", ';');
    assert_eq!(kinds.len(), declared(&crates(), "Document for ", '{').len(), "the search misses a kind");
    for expression in &kinds {
        let kind = match expression.as_str() {
            "documents::RESTORE_KEY.0" => RESTORE_KEY.0,
            "GRANT_DOCUMENT" => fleet_model::accounts::record::grant::GRANT_DOCUMENT,
            "PAUSE_KEY.0" => PAUSE_KEY.0,
            literal => literal.trim_matches('"'),
        };
        assert!(of_kind(kind).is_some(), "decide about `{kind}` in `of_kind`");
    }
}
