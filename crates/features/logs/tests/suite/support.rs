//! A folder of log files, and lines for it.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use fleet_core::{Clock, SystemClock, Timestamp};
use fleet_logs::files::{Folder, Found, Log, Query, search};
use fleet_logs::settings::Setup;
use fleet_logs::{Level, Line};
use tempfile::TempDir;

pub(crate) const DAY: Duration = Duration::from_secs(24 * 3_600);

/// A data directory. Its files are rotated at 4 KiB.
pub(crate) struct Disk {
    pub(crate) setup: Setup,
    _directory: TempDir,
}

impl Disk {
    pub(crate) fn new() -> Self {
        let directory = tempfile::tempdir().expect("a temporary folder");
        let mut setup = Setup { data_dir: directory.path().to_owned(), ..Setup::default() };
        setup.outputs.limits.file_bytes = 4_096;
        Self { setup, _directory: directory }
    }

    pub(crate) fn open(&self) -> Folder {
        Folder::open(self.setup.clone(), now()).expect("the folder can be written")
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.setup.folder().join(name)
    }

    /// The sorted names of the files that begin with `start`.
    pub(crate) fn names(&self, start: &str) -> Vec<String> {
        let entries = fs::read_dir(self.setup.folder()).expect("the folder exists").flatten();
        let mut names: Vec<String> = entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
        names.retain(|name| name.starts_with(start));
        names.sort();
        names
    }

    pub(crate) fn search(&self, query: &Query) -> Found {
        search(&self.setup.folder(), query).expect("the files can be read")
    }

    pub(crate) fn all_texts(&self) -> Vec<String> {
        texts(&self.search(&Query { limit: usize::MAX, ..Query::default() }))
    }
}

pub(crate) fn now() -> Timestamp {
    SystemClock.now()
}

pub(crate) fn line(level: Level, message: impl ToString) -> Arc<Line> {
    Arc::new(Line { at: now(), level, target: "fleetd".to_owned(), message: message.to_string(), ..Line::default() })
}

/// Appends a line for each of `numbers` to the application's log.
pub(crate) fn append(folder: &mut Folder, numbers: std::ops::Range<u32>) {
    let lines: Vec<_> = numbers.map(|number| line(Level::Info, number)).collect();
    folder.append(Log::Application, &lines, now()).expect("the folder can be written");
}

pub(crate) fn numbers(numbers: std::ops::Range<u32>) -> Vec<String> {
    numbers.map(|number| number.to_string()).collect()
}

pub(crate) fn texts(found: &Found) -> Vec<String> {
    found.entries.iter().map(|entry| entry.text.clone()).collect()
}

pub(crate) fn set_modified(path: &Path, at: Timestamp) {
    let file = File::options().write(true).open(path).expect("the file exists");
    file.set_modified(UNIX_EPOCH + Duration::from_millis(at.0)).expect("the time can be set");
}
