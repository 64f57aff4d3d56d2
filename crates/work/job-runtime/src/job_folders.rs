//! The folders of jobs, in which their steps read and write files. A folder moves with its job.
//!
//! After each step, the robot compares the folder with its previous `listing`, and stores the difference as a *layer* among the
//! files of jobs, on its own disk and on a majority of the voters. Only then does the step's result go to the journal, after a
//! record that names this layer. Each layer names the one below it, so another robot rebuilds the folder from that record alone.
//!
//! For example, a command writes `a.csv`, which becomes layer 1. A tool turns it into `a.xlsx` and deletes it: layer 2 has that
//! file and that deletion. The robot is killed during the third step. The next one unpacks layers 1 and 2, and so sees nothing of
//! the third step, as the journal does.
//!
//! Invariants:
//! - A step starts only in a folder with the recorded content. If that cannot be had, the step fails before it acts.
//! - A problem with the copy never fails a step that has acted, because a retry would repeat it. The record then says that only
//!   this robot has the folder.
//! - A layer is deleted only after the journal has committed a later state that does not need it.

mod content;
mod layer;
mod listing;
mod open;
mod room;
mod storing;
mod trigger_copy;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use fleet_core::{Digest, Error, JobId, NodeId};
use fleet_effects::{Effects, Workplace, remove_tree};
use fleet_journal::folder::FolderState;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;

use self::content::Content;
pub(crate) use self::open::OpenFolder;
pub use self::trigger_copy::FoundFile;
use crate::job_files::{JobFiles, NewFile};

/// The largest folder that the voters get a copy of, bytes.
pub const REPLICATED_BYTES_MAX: u64 = 64 << 20;
/// The pause before another attempt to send or fetch a part.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// Ends the name of the folder of a namespace. Windows reserves some names that are valid namespaces.
const NAMESPACE_SUFFIX: &str = "-jobs";

/// The other nodes of the site, as a place for layers.
pub trait FolderPeers: Send + Sync {
    /// Completes when a majority of the voters has `part` durably. They also delete the `obsolete` parts of its job.
    fn send_part(&self, part: NewFile, obsolete: Vec<Digest>) -> BoxFuture<'_, Result<(), Error>>;

    /// A part that `job` has stored, from a voter or from `robot`.
    ///
    /// # Errors
    /// `Unavailable` if a node that may have it does not respond, otherwise `NotFound`.
    fn fetch_part(&self, job: JobId, part: Digest, robot: NodeId) -> BoxFuture<'_, Result<Vec<u8>, Error>>;
}

/// The folders on one robot. A cheap handle.
#[derive(Clone)]
pub struct JobFolders(Arc<Robot>);

/// What all folders of a robot share.
struct Robot {
    /// The absolute path without links that has the folders of all namespaces.
    root: PathBuf,
    node: NodeId,
    effects: Effects,
    files: JobFiles,
    peers: Arc<dyn FolderPeers>,
    /// The folders that are open, or that wait for their parked jobs, by their names.
    places: Mutex<BTreeMap<JobId, Place>>,
}

/// A folder on this robot's disk.
struct Place {
    /// The job that has used it last.
    job: JobId,
    /// What it has, if that is known. Each open folder has another handle of it.
    content: Arc<tokio::sync::Mutex<Option<Content>>>,
}

impl Place {
    fn is_open(&self) -> bool {
        Arc::strong_count(&self.content) > 1
    }

    /// Whether its layers could rebuild it.
    fn has_copy(&self) -> bool {
        self.content.try_lock().is_ok_and(|content| content.as_ref().is_some_and(Content::has_copy))
    }
}

/// How a job has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobEnd {
    /// It has completed or was deleted.
    Final,
    /// A retry may continue it.
    Retryable,
}

/// A folder that is on the disk, and that no execution has open.
#[derive(Clone, Debug)]
pub struct IdleFolder {
    /// The job that has used it last.
    pub job: JobId,
    name: JobId,
    path: PathBuf,
}

impl JobFolders {
    /// The folders below `root` for the robot `node`, which runs `effects`. Layers go to `files` and to `peers`.
    pub fn new(root: PathBuf, node: NodeId, effects: Effects, files: JobFiles, peers: Arc<dyn FolderPeers>) -> Self {
        Self(Arc::new(Robot { root, node, effects, files, peers, places: Mutex::default() }))
    }

    /// The folder of `job`, whose journal has the `recorded` state. This does not use the disk.
    pub(crate) fn open(&self, job: JobId, namespace: &str, recorded: Option<FolderState>) -> OpenFolder {
        let mut places = self.0.places.lock();
        // Two retries of one job may run at the same time.
        let is_free = |name: &JobId| places.get(name).is_none_or(|place| place.job == job || !place.is_open());
        let name = recorded.as_ref().map(|state| state.name).filter(is_free).unwrap_or(job);

        let place = places.entry(name).or_insert_with(|| Place { job, content: Arc::default() });
        place.job = job;
        let path = self.0.root.join(format!("{namespace}{NAMESPACE_SUFFIX}")).join(name.to_string());
        let site = content::Site { robot: Arc::clone(&self.0), job, name, path };
        OpenFolder::new(site, namespace.to_owned(), recorded, Arc::clone(&place.content))
    }

    /// The folders that no execution has open. May block.
    ///
    /// # Errors
    /// If they cannot be listed.
    pub fn idle(&self) -> io::Result<Vec<IdleFolder>> {
        let on_disk = self.0.effects.as_job(None, || folders_below(&self.0.root))?;

        let places = self.0.places.lock();
        let idle = |(name, path): (JobId, PathBuf)| match places.get(&name) {
            Some(place) if place.is_open() => None,
            place => Some(IdleFolder { job: place.map_or(name, |place| place.job), name, path }),
        };
        Ok(on_disk.into_iter().filter_map(idle).collect())
    }

    /// Deletes `folder`, whose job has ended, unless it is in use or a retry would have no other copy. May block.
    ///
    /// # Errors
    /// If it cannot be deleted.
    pub fn delete(&self, folder: &IdleFolder, end: JobEnd) -> io::Result<()> {
        let content = {
            let mut places = self.0.places.lock();
            let place = places.get(&folder.name);
            let is_needed = end == JobEnd::Retryable && !place.is_some_and(Place::has_copy);
            let is_in_use = place.is_some_and(|place| place.is_open() || place.job != folder.job);
            if is_needed || is_in_use || self.0.effects.has_detached(folder.job) {
                return Ok(());
            }
            let place = places.entry(folder.name).or_insert_with(|| Place { job: folder.job, content: Arc::default() });
            Arc::clone(&place.content).try_lock_owned()
        };

        // A retry that opens the folder now waits for this lock, and then rebuilds it.
        let Ok(mut content) = content else { return Ok(()) };
        *content = None;
        let removed = self.0.remove(&folder.path);
        drop(content);
        self.0.forget(folder.name, 1);
        removed
    }
}

impl Robot {
    /// Deletes the folder at `path`, and beside it the copies of uploads and the libraries of a guest. May block.
    fn remove(&self, path: &Path) -> io::Result<()> {
        // Neither follows a link, so they need no sandbox.
        self.effects.as_job(None, || {
            Workplace::companions_of(path).iter().try_for_each(|companion| remove_tree(companion))?;
            remove_tree(path).or_else(|error| set_aside(path, &error))
        })
    }

    /// Forgets the place `name`, unless its content has more than `handles`: then another execution has opened it.
    fn forget(&self, name: JobId, handles: usize) {
        let mut places = self.places.lock();
        if places.get(&name).is_some_and(|place| Arc::strong_count(&place.content) <= handles) {
            places.remove(&name);
        }
    }
}

/// Frees the `path` of a folder that cannot be deleted, for a retry. A container may have left files of root in it.
fn set_aside(path: &Path, cause: &io::Error) -> io::Result<()> {
    let aside = path.with_extension(format!("left-{}", uuid::Uuid::new_v4().simple()));
    fs::rename(path, &aside)?;
    tracing::warn!(folder = %aside.display(), %cause, "a job has left files that the node cannot delete; delete them as root");
    Ok(())
}

/// The name and the path of each job's folder.
fn folders_below(root: &Path) -> io::Result<Vec<(JobId, PathBuf)>> {
    let mut found = Vec::new();
    if !root.try_exists()? {
        return Ok(found);
    }

    for namespace in fs::read_dir(root)? {
        let namespace = namespace?;
        if !namespace.file_name().to_string_lossy().ends_with(NAMESPACE_SUFFIX) {
            continue;
        }
        for folder in fs::read_dir(namespace.path())? {
            let folder = folder?;
            let name = folder.file_name().to_str().and_then(|name| name.parse().ok());
            found.extend(name.map(|name| (name, folder.path())));
        }
    }
    Ok(found)
}

#[cfg(test)]
#[cfg(unix)]
#[path = "job_folders/moving_tests.rs"]
mod moving_tests;
