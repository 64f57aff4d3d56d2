//! Lists a folder without reading its files, so that the changes of a step are found in the time of one `stat` for each entry.

use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use fleet_core::Timestamp;
use fleet_effects::PARTIAL_PREFIX;
use fleet_os::disk;

/// Most entries in a folder that has a copy.
pub(super) const ENTRIES_MAX: usize = 100_000;
/// The longest tick of the clock that file systems take their times from.
const TICK: Duration = Duration::from_millis(if cfg!(windows) { 16 } else { 10 });

/// What an entry is, with the facts that each change of it alters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Entry {
    Folder,
    Link { changed: SystemTime },
    File { size: u64, changed: SystemTime },
}

impl Entry {
    /// `None` for a socket, pipe or device, which means nothing without its process.
    fn of(metadata: &Metadata) -> io::Result<Option<Self>> {
        let changed = disk::changed_at(metadata)?;
        Ok(match metadata.file_type() {
            kind if kind.is_dir() => Some(Self::Folder),
            kind if kind.is_symlink() => Some(Self::Link { changed }),
            kind if kind.is_file() => Some(Self::File { size: metadata.len(), changed }),
            _ => None,
        })
    }

    pub(super) fn size(self) -> u64 {
        if let Self::File { size, .. } = self { size } else { 0 }
    }
}

/// The entries of a folder by their relative paths. A folder precedes its content.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Listing(BTreeMap<PathBuf, Entry>);

/// What turns one listing into another.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Changes {
    /// The entries to delete first, with their content.
    pub(super) removed: Vec<PathBuf>,
    /// The new and the changed entries.
    pub(super) written: Vec<(PathBuf, Entry)>,
}

impl Listing {
    /// Lists `folder` without following links. It leaves out the files that tools are still writing.
    pub(super) fn of(folder: &Path) -> io::Result<Self> {
        let mut entries = BTreeMap::new();
        let mut pending = vec![PathBuf::new()];
        while let Some(current) = pending.pop() {
            let Some(found) = unless_gone(fs::read_dir(folder.join(&current)))? else { continue };
            for found in found {
                let found = found?;
                let name = found.file_name();
                if name.as_encoded_bytes().starts_with(PARTIAL_PREFIX.as_bytes()) {
                    continue;
                }
                // On Windows, the entry of a file that is still open has an old size and time.
                let Some(metadata) = unless_gone(fs::symlink_metadata(found.path()))? else { continue };
                let Some(entry) = Entry::of(&metadata)? else { continue };

                let path = current.join(name);
                pending.extend((entry == Entry::Folder).then(|| path.clone()));
                entries.insert(path, entry);
                if entries.len() > ENTRIES_MAX {
                    return Err(io::Error::other(format!("it has more than {ENTRIES_MAX} entries")));
                }
            }
        }
        Ok(Self(entries))
    }

    /// The size of all files.
    pub(super) fn bytes(&self) -> u64 {
        self.0.values().map(|entry| entry.size()).sum()
    }

    /// The changes since the `earlier` listing.
    pub(super) fn changes_since(&self, earlier: &Self) -> Changes {
        let stays = |path: &Path, old: &Entry| {
            self.0.get(path).is_some_and(|new| (*new == Entry::Folder) == (*old == Entry::Folder))
        };
        // The deletion of a folder includes its content.
        let is_in_remaining_folder = |path: &Path| {
            path.parent().is_none_or(|parent| parent.as_os_str().is_empty() || stays(parent, &Entry::Folder))
        };
        let removed = earlier.0.iter().filter(|(path, old)| !stays(path, old) && is_in_remaining_folder(path));
        let written = self.0.iter().filter(|(path, new)| earlier.0.get(*path) != Some(new));

        Changes {
            removed: removed.map(|(path, _)| path.clone()).collect(),
            written: written.map(|(path, entry)| (path.clone(), *entry)).collect(),
        }
    }

    /// The files that `earlier` does not have, each with its size.
    pub(super) fn new_files(&self, earlier: &Self) -> impl Iterator<Item = (&Path, u64)> {
        let new = self.0.iter().filter(|(path, entry)| **entry != Entry::Folder && !earlier.0.contains_key(*path));
        new.map(|(path, entry)| (path.as_path(), entry.size()))
    }

    /// How long a further write could still get the time of a listed one. Such a write would go unnoticed if it kept the size.
    pub(super) fn unsettled_for(&self, now: Timestamp) -> Duration {
        let now = SystemTime::UNIX_EPOCH + Duration::from_millis(now.0);
        let rest = |entry: &Entry| match entry {
            Entry::Folder => None,
            Entry::Link { changed } | Entry::File { changed, .. } => {
                TICK.checked_sub(now.duration_since(*changed).unwrap_or_default())
            }
        };
        self.0.values().filter_map(rest).max().unwrap_or_default()
    }
}

/// `None` if a parallel step has deleted or replaced the entry. That step's own listing then notices.
pub(super) fn unless_gone<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => Ok(None),
        result => result.map(Some),
    }
}
