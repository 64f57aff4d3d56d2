//! Lists the files of a directory that a trigger selects. Blocking.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use fleet_core::limits::TRIGGER_FILES_MAX;
use fleet_effects::{Access, Extent, Reach};
use fleet_model::triggers::record::{FileWatch, SeenFile};
use fleet_os::disk;
use fleet_os::disk::Writers;

use super::pattern::is_selected;

/// Files by path.
pub(super) type Files = BTreeMap<String, SeenFile>;

/// Tells a file that has returned from a new one with the same size and time: its inode and its time of creation.
pub(super) type Identity = (u64, Option<SystemTime>);

/// The files of a directory.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// Those that `watch` selects.
    pub(super) files: Files,
    /// The same files.
    pub(super) identities: BTreeMap<String, Identity>,
    /// The stable files that no program had open for writing.
    pub(super) closed: BTreeSet<String>,
    /// The files that had a writer during the listing, as far as Linux tells.
    pub(super) open: BTreeSet<PathBuf>,
    /// The files that may have had a writer before the watch, even if they were moved or deleted since.
    pub(super) early: BTreeMap<PathBuf, SeenFile>,
    /// The folders in which Linux cannot see all writers.
    pub(super) remote: BTreeSet<PathBuf>,
    /// The folders that were read.
    pub(super) folders: Vec<PathBuf>,
    /// Why others cannot be used.
    pub(super) problem: Option<String>,
    /// The files and folders that cannot be read now. They may still exist.
    pub(super) unreadable: Vec<PathBuf>,
    /// The file system of the directory. It changes when a mount is lost.
    pub(super) device: Option<u64>,
}

/// As [`list`], and finds the open files and the closed `stable` ones. That comes first, so a closed file has its final size.
pub(super) fn list_with_writers(
    watch: &FileWatch,
    reach: &Reach,
    stable: Vec<String>,
    writers: &mut Writers,
) -> Result<Listing, String> {
    let closed = stable.into_iter().filter(|path| !disk::has_writer(Path::new(path))).collect();
    let mut open = writers.open_files();
    let mut listing = list(watch, reach)?;

    if let Err(error) = writers.watch(&listing.folders) {
        let problem = format!("cannot see whether files are still open: {error}; raise the limits `fs.inotify.*`");
        listing.problem.get_or_insert(problem);
    }
    open.extend(writers.open_files());
    let early = writers.early_files().into_iter().map(|(path, metadata)| (path, SeenFile::from(&metadata))).collect();
    Ok(Listing { closed, open, early, remote: writers.remote_folders(), ..listing })
}

/// The files that `watch` selects, within `reach`.
///
/// # Errors
/// The reason why the directory cannot be read. A folder below it is only a problem of the listing.
fn list(watch: &FileWatch, reach: &Reach) -> Result<Listing, String> {
    let root = PathBuf::from(&watch.directory);
    if !root.is_absolute() {
        let advice = "start a robot of that system with the trigger's tags";
        return Err(format!("{} is a path of another operating system; {advice}", root.display()));
    }
    reach
        .check(&root, Extent::Entry, Access::Read)
        .map_err(|error| format!("cannot read {}: {error}", root.display()))?;
    let is_all_open = reach.check(&root, Extent::Tree, Access::Read).is_ok();
    let is_open = |folder: &Path| is_all_open || reach.check(folder, Extent::Entry, Access::Read).is_ok();
    let (mut files, mut folders, mut count) = (Files::new(), vec![root.clone()], 0);
    let (mut problem, mut unreadable, mut identities) = (None, Vec::new(), BTreeMap::new());
    let mut visited = Vec::new();
    while let Some(folder) = folders.pop() {
        let failed = |error: &std::io::Error| format!("cannot read {}: {error}", folder.display());
        let entries = match fs::read_dir(&folder) {
            Ok(entries) => entries,
            // The folder was removed after it was listed.
            Err(error) if error.kind() == ErrorKind::NotFound && folder != root => continue,
            Err(error) if folder != root => {
                problem = Some(format!("{}; its files are skipped", failed(&error)));
                unreadable.push(folder);
                continue;
            }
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
                let found = fs::metadata(entry.path()).and_then(|file| Ok((file, disk::id(&entry.path())?)));
                let file = match found {
                    Ok(found) => Some(found).filter(|(file, _)| file.is_file()),
                    // The file was removed after it was listed.
                    Err(error) if error.kind() == ErrorKind::NotFound => None,
                    Err(error) => {
                        problem = Some(format!("cannot read {}: {error}", entry.path().display()));
                        unreadable.push(entry.path());
                        None
                    }
                };
                let path = entry.path().to_str().map(str::to_owned);
                if path.is_none() {
                    // An event has no such text.
                    problem = Some(format!("the name of {} is not UTF-8: rename the file", entry.path().display()));
                }
                if let Some((path, (file, id))) = path.zip(file) {
                    identities.insert(path.clone(), (id.index, file.created().ok()));
                    files.insert(path, SeenFile::from(&file));
                }
            }
        }
        visited.push(folder);
    }
    let root = disk::id(&root).map_err(|error| format!("cannot read {}: {error}", root.display()))?;
    let device = Some(root.device);
    Ok(Listing { files, identities, folders: visited, problem, unreadable, device, ..Listing::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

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
    fn file_is_open_until_its_writer_closes_or_renames_it() {
        let root = tempfile::tempdir().expect("a directory");
        let watch = tables_in(root.path());
        let [first, second] = ["a.csv", "b.csv"].map(|name| root.path().join(name));
        let mut writers = Writers::default();
        let mut open = || {
            list_with_writers(&watch, &Reach::Outside(Default::default()), Vec::new(), &mut writers)
                .expect("it can be read")
                .open
        };
        assert!(open().is_empty());

        let upload = fs::File::create(&first).expect("it is created");
        assert!(open().contains(&first));
        fs::read(&first).expect("it is read");
        assert!(open().contains(&first), "a reader does not end the upload");
        drop(upload);
        assert!(open().is_empty());

        fs::File::open(&first).and_then(|file| file.set_modified(SystemTime::UNIX_EPOCH)).expect("it is touched");
        fs::hard_link(&first, &second).expect("it is linked");
        let _reader = fs::File::open(&first).expect("it is opened");
        assert!(open().is_empty());

        let upload = fs::File::create(&second).expect("it is opened");
        upload.set_len(1).expect("it grows");
        assert!(open().contains(&second));
        fs::rename(&second, root.path().join("c.csv")).expect("it is renamed");
        assert!(open().is_empty());
    }

    #[test]
    fn failed_watch_is_an_error_unless_its_folder_is_gone() {
        let root = tempfile::tempdir().expect("a directory");
        let mut writers = Writers::default();
        assert!(writers.watch(&[root.path().join("gone")]).is_ok());
        assert!(writers.watch(&[root.path().join("a".repeat(300)), root.path().to_owned()]).is_err());

        let _upload = fs::File::create(root.path().join("a.csv")).expect("it is created");
        assert_eq!(writers.open_files().len(), 1);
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
            let Listing { files, problem, .. } =
                list(watch, &Reach::Outside(Default::default())).expect("it can be read");
            assert_eq!(problem, None);
            assert!(files.values().all(|file| file.bytes == 4 && file.modified_ms > 0), "{files:?}");
            files.into_keys().map(|path| path.replace(&watch.directory, "")).collect()
        };
        assert_eq!(names(&watch), ["/a.csv"]);
        watch.is_recursive = true;
        assert_eq!(names(&watch), ["/a.csv", "/below/b.csv"]);
        watch.directory.push_str("/missing");
        assert!(
            list(&watch, &Reach::Outside(Default::default())).expect_err("it is missing").starts_with("cannot read /")
        );
    }

    #[test]
    fn unreadable_folder_hides_no_other_file() {
        let root = tempfile::tempdir().expect("a directory");
        fs::write(root.path().join("a.csv"), "1").expect("it is written");
        // Permissions do not stop root, but a path beyond the longest one does.
        let (name, deep) = ("d".repeat(250), root.path().join("deep"));
        fs::create_dir(&deep).expect("it is created");
        for _ in 0..20 {
            let outer = root.path().join("outer");
            fs::create_dir(&outer).and_then(|()| fs::rename(&deep, outer.join(&name))).expect("it is moved");
            fs::rename(outer, &deep).expect("it is moved");
        }
        let watch = FileWatch { is_recursive: true, ..tables_in(root.path()) };
        let Listing { files, problem, unreadable, .. } =
            list(&watch, &Reach::Outside(Default::default())).expect("it can be read");
        assert_eq!((files.len(), unreadable.len()), (1, 1));
        assert!(problem.is_some_and(|problem| problem.ends_with("its files are skipped")));
    }

    #[test]
    fn folders_of_the_node_are_not_listed() {
        let root = tempfile::tempdir().expect("a directory");
        let data = root.path().join("data");
        fs::create_dir(&data).expect("it is created");
        for folder in [root.path(), &data] {
            fs::write(folder.join("a.csv"), "1").expect("it is written");
        }
        let reach = Reach::Outside(fleet_effects::ReservedFolders { data: Some(data.clone()), secrets: None });
        let around = list(&FileWatch { is_recursive: true, ..tables_in(root.path()) }, &reach);
        assert_eq!(around.expect("it can be read").files.len(), 1);
        assert!(list(&tables_in(&data), &reach).expect_err("it is refused").contains("data directory"));
    }

    #[test]
    fn name_that_is_not_utf_8_is_reported() {
        use std::os::unix::ffi::OsStrExt;

        let root = tempfile::tempdir().expect("a directory");
        fs::write(root.path().join(std::ffi::OsStr::from_bytes(b"M\xfcller.csv")), "1").expect("it is written");
        let Listing { files, problem, .. } =
            list(&tables_in(root.path()), &Reach::Outside(Default::default())).expect("it can be read");
        assert!(files.is_empty() && problem.is_some_and(|problem| problem.contains("ller.csv is not UTF-8")));
    }
}
