//! Lists the files of a directory that a trigger selects. Blocking.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use fleet_core::limits::TRIGGER_FILES_MAX;
use fleet_effects::{Extent, ReservedFolders};
use fleet_store::record::{FileWatch, SeenFile};

/// Files by path.
pub(super) type Files = BTreeMap<String, SeenFile>;

/// Beginnings and ends of the names of hidden and temporary files.
const HIDDEN: [&str; 2] = [".", "~$"];
const TEMPORARY: [&str; 5] = [".part", ".partial", ".crdownload", ".tmp", "~"];

/// The files of a directory.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// Those that `watch` selects.
    pub(super) files: Files,
    /// Why others cannot be used.
    pub(super) problem: Option<String>,
}

/// The files that `watch` selects, outside the `reserved` folders.
///
/// # Errors
/// The path that cannot be read, and the reason.
pub(super) fn list(watch: &FileWatch, reserved: &ReservedFolders) -> Result<Listing, String> {
    let root = PathBuf::from(&watch.directory);
    reserved.check(&root, Extent::Entry).map_err(|error| format!("cannot read {}: {error}", root.display()))?;
    let is_all_open = reserved.check(&root, Extent::Tree).is_ok();
    let is_open = |folder: &Path| is_all_open || reserved.check(folder, Extent::Entry).is_ok();
    let (mut files, mut folders, mut count) = (Files::new(), vec![root.clone()], 0);
    let mut problem = None;
    while let Some(folder) = folders.pop() {
        let failed = |error: &std::io::Error| format!("cannot read {}: {error}", folder.display());
        let entries = match fs::read_dir(&folder) {
            Ok(entries) => entries,
            // The folder was removed after it was listed.
            Err(error) if error.kind() == ErrorKind::NotFound && folder != root => continue,
            Err(error) => return Err(failed(&error)),
        };
        for entry in entries {
            let entry = entry.map_err(|error| failed(&error))?;
            count += 1;
            if count > TRIGGER_FILES_MAX {
                let directory = root.display();
                return Err(format!(
                    "{directory} has more than {TRIGGER_FILES_MAX} files; move the processed ones away"
                ));
            }
            let name = entry.file_name().to_string_lossy().into_owned();
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                if watch.is_recursive && !name.starts_with('.') && is_open(&entry.path()) {
                    folders.push(entry.path());
                }
            } else if is_selected(&watch.patterns, &name) {
                let file = match fs::metadata(entry.path()) {
                    Ok(metadata) => Some(metadata).filter(fs::Metadata::is_file),
                    // The file was removed after it was listed.
                    Err(error) if error.kind() == ErrorKind::NotFound => None,
                    Err(error) => {
                        problem = Some(format!("cannot read {}: {error}", entry.path().display()));
                        None
                    }
                };
                let path = entry.path().to_str().map(str::to_owned);
                if path.is_none() {
                    // An event has no such text.
                    problem = Some(format!("the name of {} is not UTF-8: rename the file", entry.path().display()));
                }
                files.extend(path.zip(file.map(|file| seen(&file))));
            }
        }
    }
    Ok(Listing { files, problem })
}

fn seen(metadata: &fs::Metadata) -> SeenFile {
    let modified = metadata.modified().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok()).unwrap_or_default();
    SeenFile { bytes: metadata.len(), modified_ms: u64::try_from(modified.as_millis()).unwrap_or(u64::MAX) }
}

/// Whether a pattern matches `name`. Hidden and temporary files need a pattern that begins or ends like them.
fn is_selected(patterns: &[String], name: &str) -> bool {
    let is_meant = |pattern: &str| {
        HIDDEN.iter().all(|mark| !name.starts_with(mark) || pattern.starts_with(mark))
            && TEMPORARY.iter().all(|mark| !name.ends_with(mark) || pattern.ends_with(mark))
    };
    patterns.iter().any(|pattern| is_meant(pattern) && matches(pattern, name))
}

/// Whether `name` matches `pattern`: `*` matches any text, and `?` one character.
fn matches(pattern: &str, name: &str) -> bool {
    let (pattern, name): (Vec<char>, Vec<char>) = (pattern.chars().collect(), name.chars().collect());
    let (mut at, mut position) = (0, 0);
    // The last `*`, and the part of the name that follows its text.
    let mut star = None;
    while position < name.len() {
        match pattern.get(at) {
            Some('*') => {
                star = Some((at, position));
                at += 1;
            }
            Some(letter) if *letter == '?' || *letter == name[position] => {
                at += 1;
                position += 1;
            }
            _ => match &mut star {
                Some((star_at, rest)) => {
                    *rest += 1;
                    (at, position) = (*star_at + 1, *rest);
                }
                None => return false,
            },
        }
    }
    pattern[at..].iter().all(|letter| *letter == '*')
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
        ] {
            assert_eq!(selects(&[pattern], name), expected, "{pattern} {name}");
        }
        assert!(selects(&["*.csv", "*.xml"], "a.xml") && !selects(&[], "a"));
    }

    #[test]
    fn hidden_and_temporary_files_must_be_meant() {
        for name in [".a", "~$a.xlsx", "a.csv.part", "a.tmp", "a~", ".a.csv.swp"] {
            assert!(!selects(&["*", "a*", "*a*"], name), "{name}");
        }
        assert!(selects(&[".a*"], ".a") && selects(&["*.tmp"], "a.tmp"));
    }

    /// Selects the CSV files in `directory`.
    fn tables_in(directory: &std::path::Path) -> FileWatch {
        FileWatch {
            directory: directory.display().to_string(),
            patterns: vec!["*.csv".to_owned()],
            is_recursive: false,
            tags: Vec::new(),
            stable_ms: 0,
            is_shared: false,
        }
    }

    #[test]
    fn files_are_listed_with_size_and_time() {
        let root = tempfile::tempdir().expect("a directory");
        for folder in ["below", ".hidden"] {
            fs::create_dir(root.path().join(folder)).expect("it is created");
        }
        for name in ["a.csv", "a.txt", "below/b.csv", ".hidden/c.csv"] {
            fs::write(root.path().join(name), "1234").expect("it is written");
        }
        let mut watch = tables_in(root.path());
        let names = |watch: &FileWatch| -> Vec<String> {
            let Listing { files, problem } = list(watch, &ReservedFolders::default()).expect("it can be read");
            assert_eq!(problem, None);
            assert!(files.values().all(|file| file.bytes == 4 && file.modified_ms > 0), "{files:?}");
            files.into_keys().map(|path| path.replace(&watch.directory, "")).collect()
        };
        assert_eq!(names(&watch), ["/a.csv"]);
        watch.is_recursive = true;
        assert_eq!(names(&watch), ["/a.csv", "/below/b.csv"]);
        watch.directory.push_str("/missing");
        assert!(list(&watch, &ReservedFolders::default()).expect_err("it is missing").starts_with("cannot read /"));
    }

    #[test]
    fn folders_of_the_node_are_not_listed() {
        let root = tempfile::tempdir().expect("a directory");
        let data = root.path().join("data");
        fs::create_dir(&data).expect("it is created");
        for folder in [root.path(), &data] {
            fs::write(folder.join("a.csv"), "1").expect("it is written");
        }
        let reserved = ReservedFolders { data: Some(data.clone()), secrets: None };
        let around = list(&FileWatch { is_recursive: true, ..tables_in(root.path()) }, &reserved);
        assert_eq!(around.expect("it can be read").files.len(), 1);
        assert!(list(&tables_in(&data), &reserved).expect_err("it is refused").contains("data directory"));
    }

    #[test]
    fn name_that_is_not_utf_8_is_reported() {
        use std::os::unix::ffi::OsStrExt;

        let root = tempfile::tempdir().expect("a directory");
        fs::write(root.path().join(std::ffi::OsStr::from_bytes(b"M\xfcller.csv")), "1").expect("it is written");
        let Listing { files, problem } =
            list(&tables_in(root.path()), &ReservedFolders::default()).expect("it can be read");
        assert!(files.is_empty() && problem.is_some_and(|problem| problem.contains("ller.csv is not UTF-8")));
    }
}
