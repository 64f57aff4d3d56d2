//! Follows the writers of files with inotify, which shows the programs of all users.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use rustix::io::Errno;

/// Most events that are read at once, so that a busy folder cannot keep the thread.
const EVENTS_MAX: usize = 100_000;

/// The writers in some folders. It misses those on other machines, those that began before the watch, and those beyond the kernel's
/// limits.
#[derive(Debug, Default)]
pub struct Writers {
    queue: Option<OwnedFd>,
    /// The folder of each watch.
    folders: BTreeMap<i32, PathBuf>,
    /// The open files, by watch and name.
    files: BTreeMap<(i32, OsString), Usage>,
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

        for watch in earlier.into_keys().filter(|watch| !self.folders.contains_key(watch)) {
            // The kernel has already removed the watch of a deleted folder.
            let _gone = inotify::remove_watch(queue, watch);
        }
        outcome
    }

    /// The files that a program has created or changed, and has not closed.
    pub fn open_files(&mut self) -> BTreeSet<PathBuf> {
        self.read_events();
        self.files.retain(|(watch, _), usage| usage.handles > 0 && self.folders.contains_key(watch));

        let changed = self.files.iter().filter(|(_, usage)| usage.is_changed);
        changed.filter_map(|((watch, name), _)| Some(self.folders.get(watch)?.join(name))).collect()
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
