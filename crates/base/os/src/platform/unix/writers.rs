//! Follows the writers of files with inotify, which shows the programs of all users.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::fs::{self, File, Metadata};
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;

/// Most events that are read at once, so that a busy folder cannot keep the thread.
const EVENTS_MAX: usize = 100_000;
/// Most early files that are followed. Those with the latest changes are preferred.
const EARLY_FILES_MAX: usize = 64;
/// How long an early file is followed after its last change. A deleted file keeps its disk space for that time.
const FOLLOWED_FOR: Duration = Duration::from_secs(900);
/// The types of NFS, three clients of SMB, Ceph, 9P and FUSE.
const REMOTE_FILE_SYSTEMS: [i128; 7] =
    [0x6969, 0x517B, 0xFF53_4D42, 0xFE53_4D42, 0x00C3_6400, 0x0102_1997, 0x6573_5546];

/// The writers in some folders. It misses those on other machines, those that began before the watch, and those beyond the kernel's
/// limits.
#[derive(Debug, Default)]
pub struct Writers {
    queue: Option<OwnedFd>,
    /// The folder of each watch.
    folders: BTreeMap<i32, PathBuf>,
    /// The open files, by watch and name.
    files: BTreeMap<(i32, OsString), Usage>,
    /// The watches of folders that other machines may write to.
    remote: BTreeSet<i32>,
    /// The files that changed shortly before the watch of their folder began, and so may have an unknown writer.
    early: Vec<(PathBuf, File)>,
}

/// A change alone proves no writer, because a program can set the size or the time of a closed file.
#[derive(Debug, Default)]
struct Usage {
    handles: u32,
    is_changed: bool,
}

impl Writers {
    /// Watches only these `folders` from now on. The next call tries a failed one again.
    ///
    /// # Errors
    ///
    /// If a folder cannot be watched, usually because of the kernel's limits. The others are watched.
    pub fn watch(&mut self, folders: &[PathBuf]) -> io::Result<()> {
        let queue: &OwnedFd = match &mut self.queue {
            Some(queue) => queue,
            none => none.insert(inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?),
        };

        let names = WatchFlags::CREATE | WatchFlags::DELETE | WatchFlags::MOVE;
        let flags = names | WatchFlags::OPEN | WatchFlags::MODIFY | WatchFlags::CLOSE | WatchFlags::EXCL_UNLINK;
        let earlier = std::mem::take(&mut self.folders);
        let mut outcome = Ok(());
        for folder in folders {
            match inotify::add_watch(queue, folder.as_path(), flags) {
                Ok(watch) => drop(self.folders.insert(watch, folder.clone())),
                Err(Errno::NOENT) => {}
                Err(error) => outcome = Err(error.into()),
            }
        }

        self.remote.retain(|watch| self.folders.contains_key(watch));
        for (watch, folder) in self.folders.iter().filter(|(watch, _)| !earlier.contains_key(*watch)) {
            let examined = match is_remote(folder) {
                // On a share, a handle would hinder the deletion of the file or its folder.
                Ok(true) => {
                    self.remote.insert(*watch);
                    Ok(())
                }
                Ok(false) => follow_recent(folder, &mut self.early),
                Err(error) => Err(error),
            };
            if examined.as_ref().is_err_and(|error| error.kind() != io::ErrorKind::NotFound) {
                outcome = examined;
            }
        }

        for watch in earlier.into_keys().filter(|watch| !self.folders.contains_key(watch)) {
            // The kernel has already removed the watch of a deleted folder.
            let _gone = inotify::remove_watch(queue, watch);
        }
        outcome
    }

    /// The files that a program has created or changed, and has not closed.
    pub fn open_files(&mut self) -> BTreeSet<PathBuf> {
        self.early.retain(|(_, file)| file.metadata().is_ok_and(|metadata| is_recent_file(&metadata)));
        self.read_events();
        self.files.retain(|(watch, _), usage| usage.handles > 0 && self.folders.contains_key(watch));

        let changed = self.files.iter().filter(|(_, usage)| usage.is_changed);
        changed.filter_map(|((watch, name), _)| Some(self.folders.get(watch)?.join(name))).collect()
    }

    /// The files that may have had a writer before the watch, by their paths at that time. They may be moved or deleted by now.
    pub fn early_files(&self) -> Vec<(PathBuf, Metadata)> {
        self.early.iter().filter_map(|(path, file)| Some((path.clone(), file.metadata().ok()?))).collect()
    }

    /// The watched folders whose writers may be on other machines.
    pub fn remote_folders(&self) -> BTreeSet<PathBuf> {
        self.remote.iter().filter_map(|watch| self.folders.get(watch)).cloned().collect()
    }

    fn read_events(&mut self) {
        let Some(queue) = &self.queue else { return };
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut reader = inotify::Reader::new(queue, &mut buffer);

        for _ in 0..EVENTS_MAX {
            let event = match reader.next() {
                Ok(event) if !event.events().contains(ReadFlags::QUEUE_OVERFLOW) => event,
                Err(Errno::AGAIN) => return,
                _ => break,
            };
            if let Some(name) = event.file_name().filter(|_| !event.events().contains(ReadFlags::ISDIR)) {
                let key = (event.wd(), OsStr::from_bytes(name.to_bytes()).to_owned());
                self.files.entry(key).or_default().apply(event.events());
            }
        }

        // A lost event may have closed any file.
        self.files.clear();
    }
}

fn is_remote(folder: &Path) -> io::Result<bool> {
    Ok(REMOTE_FILE_SYSTEMS.contains(&i128::from(rustix::fs::statfs(folder)?.f_type)))
}

fn is_recent_file(metadata: &Metadata) -> bool {
    metadata.is_file() && metadata.modified().is_ok_and(|time| time.elapsed().is_ok_and(|age| age < FOLLOWED_FOR))
}

/// Adds the recently changed files of `folder` to `early`. Their handles give no access to the content.
fn follow_recent(folder: &Path, early: &mut Vec<(PathBuf, File)>) -> io::Result<()> {
    let mut recent = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if let Some(metadata) = entry.metadata().ok().filter(is_recent_file) {
            recent.push((Reverse(metadata.modified()?), entry.path()));
        }
    }
    recent.sort();

    for (_, path) in recent.into_iter().take(EARLY_FILES_MAX) {
        match rustix::fs::open(path.as_path(), OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty()) {
            Ok(handle) => {
                early.retain(|(known, _)| *known != path);
                early.push((path, File::from(handle)));
            }
            Err(Errno::NOENT) => {}
            Err(error) => return Err(error.into()),
        }
    }

    if early.len() > EARLY_FILES_MAX {
        early.sort_by_cached_key(|(_, file)| Reverse(file.metadata().and_then(|metadata| metadata.modified()).ok()));
        early.truncate(EARLY_FILES_MAX);
    }
    Ok(())
}

impl Usage {
    fn apply(&mut self, event: ReadFlags) {
        if event.contains(ReadFlags::OPEN) {
            self.handles = self.handles.saturating_add(1);
        } else if event.intersects(ReadFlags::CREATE | ReadFlags::MODIFY) {
            self.is_changed = true;
        } else if event.contains(ReadFlags::CLOSE_NOWRITE) && self.handles > 1 {
            self.handles -= 1;
        } else {
            // The kernel merges equal events, so the end of a writer counts for more than the number of handles.
            *self = Self::default();
        }
    }
}
