//! The log files of a node.
//!
//! | path | content |
//! |---|---|
//! | `application.log`, `errors.log`, `audit.log` | the current files |
//! | `application.log.DAY.NUMBER` | a rotated file; a higher number is newer, and the name never changes |
//! | `by-job/JOB.log`, `by-job/JOB.log.1` | the log of a job, and its one rotated file |
//! | `archive/logs_archive_DAY.tar.gz` | an archive |
//!
//! Invariant: no other file in the folder is ever changed or deleted.

mod archive;
mod folder;
mod listing;
mod reader;
mod retention;
mod search;
mod writer;

use std::path::PathBuf;

use fleet_core::JobId;

pub use archive::{Archived, archive};
pub use folder::Folder;
pub use listing::{Kind, LogFile};
pub use retention::expired;
pub use search::{Found, Query, search};
pub(crate) use writer::FileWriter;

/// The folder of the logs of jobs.
const JOBS: &str = "by-job";
/// The folder of the archives.
const ARCHIVES: &str = "archive";
/// The start of the name of an archive.
const ARCHIVE_PREFIX: &str = "logs_archive_";

/// A log: a current file, and its rotated files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Log {
    /// All lines of the configured level.
    Application,
    /// The errors among them.
    Errors,
    /// The audit entries about calls to this node.
    Audit,
    /// The lines about one job.
    Job(JobId),
}

impl Log {
    /// The logs that every node has.
    const OF_NODE: [Self; 3] = [Self::Application, Self::Errors, Self::Audit];

    /// The path of its current file in the folder.
    fn path(self) -> PathBuf {
        match self {
            Self::Application => "application.log".into(),
            Self::Errors => "errors.log".into(),
            Self::Audit => "audit.log".into(),
            Self::Job(job) => format!("{JOBS}/{job}.log").into(),
        }
    }
}

/// The paths of the current, rotated and archived logs of the node, without those of single jobs.
///
/// # Errors
/// If the folder cannot be read.
pub fn of_node(setup: &crate::settings::Setup) -> std::io::Result<Vec<PathBuf>> {
    let folder = setup.folder();
    let files = listing::all(&folder)?.into_iter().filter(|file| file.kind != Kind::Job);
    Ok(files.map(|file| folder.join(file.path)).collect())
}
