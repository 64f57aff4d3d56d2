//! The content of jobs' files on this node's disk: `files/JOB/SHA256` in the data directory. The journal has their names.
//! `index` decides about limits and retention, and `keeper` stores the files of an effect.
//!
//! Invariants: a file has its final name only when all of it is on the disk. Limits refuse new files, and never delete
//! stored ones. Methods that use the disk may block.

mod disk;
mod index;
mod keeper;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::JOB_FILE_PART_BYTES_MAX;
use fleet_core::{Digest, Error, ErrorKind, JobId, Timestamp};
use metrics::gauge;
use parking_lot::{Mutex, MutexGuard};

use index::Index;
pub use index::{FileLimits, Stored};
pub use keeper::{FileKeeper, Replicas};

/// Held while a whole file is read.
static VERIFYING: Mutex<()> = Mutex::new(());

/// The directory of all files, in the data directory.
const DIRECTORY: &str = "files";

/// The retention that marks the upload of a form, on every node. An upload is an input, so no workflow shortens its life.
pub const UPLOAD_KEEP_MS: Option<u64> = Some(u64::MAX);

/// The retention that marks a part of a job's folder, on every node. It stays as long as the job or a retry may need it.
pub const FOLDER_KEEP_MS: Option<u64> = Some(u64::MAX - 1);

/// Most completed jobs whose folders a node keeps.
const COMPLETED_FOLDERS_MAX: usize = 1_000;

/// A file to store. Cheap to clone.
#[derive(Clone)]
pub struct NewFile {
    /// Its job.
    pub job: JobId,
    /// The SHA-256 that its content must have.
    pub digest: Digest,
    /// How long the workflow wants to keep it, milliseconds.
    pub keep_ms: Option<u64>,
    /// Its content.
    pub content: Arc<Vec<u8>>,
}

/// The files on one node. A cheap handle.
#[derive(Clone)]
pub struct JobFiles(Arc<FileDirectory>);

struct FileDirectory {
    directory: PathBuf,
    /// Measures the free space of the disk.
    free_bytes: Box<dyn Fn() -> Option<u64> + Send + Sync>,
    /// Held during each change of the disk, so that two files cannot both take the last room. Lock it before `index`.
    changing: Mutex<()>,
    index: Mutex<Index>,
}

impl JobFiles {
    /// The files in `data_dir`. Deletes the remains of interrupted writes.
    ///
    /// # Errors
    /// If the directory cannot be created or read.
    pub fn open(
        data_dir: &Path,
        limits: FileLimits,
        free_bytes: impl Fn() -> Option<u64> + Send + Sync + 'static,
    ) -> io::Result<Self> {
        let (directory, mut index) = (data_dir.join(DIRECTORY), Index::new(limits));
        for (job, digest, stored) in disk::scan(&directory)? {
            index.insert(job, digest, stored);
        }
        let shared = FileDirectory {
            directory,
            free_bytes: Box::new(free_bytes),
            changing: Mutex::new(()),
            index: index.into(),
        };
        let files = Self(Arc::new(shared));
        files.report();
        Ok(files)
    }

    /// Stores `file` durably. If its job has the same content already, the retention begins again.
    ///
    /// # Errors
    /// `ResourceExhausted` at a limit, `InvalidInput` if the content has another checksum, `Internal` if the disk fails.
    pub fn put(&self, file: &NewFile, now: Timestamp) -> Result<(), Error> {
        let NewFile { job, digest, keep_ms, ref content } = *file;
        if Digest::of(content) != digest {
            return Err(Error::new(ErrorKind::InvalidInput, "the content does not match its checksum"));
        }
        let (_changing, size) = (self.changing(), content.len() as u64);
        let admit = || {
            if keep_ms == UPLOAD_KEEP_MS {
                self.index().admit_upload(size)?;
            }
            if keep_ms == FOLDER_KEEP_MS {
                return self.admit_layer(size);
            }
            let free_bytes = (self.0.free_bytes)();
            self.index().admit(job, digest, size, free_bytes)
        };
        if admit().is_err() {
            self.delete(|index| index.expired_at(now));
            admit()?;
        }
        // The name of the file depends on its retention, and a job has one name for each content.
        let keep_ms = self.index().get(job, digest).map_or(keep_ms, |earlier| earlier.keep_ms);
        let stored = Stored { size, at: now, keep_ms };
        disk::write(&self.path(job, digest, stored), content, now)
            .map_err(|source| Error::new(ErrorKind::Internal, "write to the disk").with_source(source))?;
        self.index().insert(job, digest, stored);
        self.report();
        Ok(())
    }

    /// Succeeds if a layer of a folder with `size` bytes fits.
    ///
    /// # Errors
    /// `ResourceExhausted` with the setting to raise.
    pub fn admit_layer(&self, size: u64) -> Result<(), Error> {
        let free_bytes = (self.0.free_bytes)();
        self.index().admit_layer(size, free_bytes)
    }

    /// Whether at least half of the disk's reserve is free.
    pub fn has_room_to_finish(&self) -> bool {
        (self.0.free_bytes)().is_none_or(|free| free >= self.index().reserve_bytes() / 2)
    }

    /// Whether `path` is on the same file system as these files.
    pub(crate) fn shares_disk_with(&self, path: &Path) -> bool {
        let device = |path| fleet_os::disk::id(path).ok().map(|id| id.device);
        device(path) == device(&self.0.directory)
    }

    /// Whether layers take at most half of their limit. Those of completed jobs are trimmed at a quarter.
    pub(crate) fn has_room_for_waiting_files(&self) -> bool {
        self.index().is_half_of_layers_free()
    }

    /// The parts of the layers of `job`. It does not use the disk.
    pub fn layer_parts(&self, job: JobId) -> Vec<Digest> {
        self.index().of_job(job).filter(|(_, stored)| stored.is_layer()).map(|((_, part), _)| *part).collect()
    }

    /// Deletes these `parts` of the folder of `job`, or all. Other files stay.
    pub fn delete_layers(&self, job: JobId, parts: Option<&[Digest]>) {
        let _changing = self.changing();
        let is_part = |(_, stored): &(&(JobId, Digest), &Stored)| stored.keep_ms == FOLDER_KEEP_MS;
        let is_named = |(_, digest): &(JobId, Digest)| parts.is_none_or(|parts| parts.contains(digest));
        self.delete(|index| index.of_job(job).filter(is_part).map(|(key, _)| *key).filter(is_named).collect());
    }

    /// Deletes the folders of the oldest `completed` jobs. Those of the latest stay while there is ample room, because an operator
    /// may still repeat a part of such a job.
    pub fn trim_layers(&self, completed: &BTreeSet<JobId>) {
        let with_layers: Vec<JobId> = completed.iter().copied().filter(|job| self.index().has_layers(*job)).collect();
        for (position, job) in with_layers.iter().enumerate() {
            let free_bytes = (self.0.free_bytes)();
            if with_layers.len() - position <= COMPLETED_FOLDERS_MAX && self.index().has_ample_room(free_bytes) {
                return;
            }
            self.delete_layers(*job, None);
        }
    }

    /// The `digests` whose content one of `jobs` has here. It does not use the disk.
    pub fn find(&self, jobs: &[JobId], digests: &[Digest], now: Timestamp) -> Vec<Digest> {
        let index = self.index();
        digests.iter().copied().filter(|digest| index.find(jobs, *digest, now).is_some()).collect()
    }

    /// The part from `offset` of a file of one of `jobs`. `None` if this node does not have the file. A read of the first
    /// part verifies all parts and deletes a damaged file, so that readers use another copy.
    ///
    /// # Errors
    /// `Internal` if the disk fails.
    pub fn read(&self, jobs: &[JobId], digest: Digest, offset: u64, now: Timestamp) -> Result<Option<Vec<u8>>, Error> {
        self.read_up_to(jobs, digest, offset, JOB_FILE_PART_BYTES_MAX, now)
    }

    /// As [`Self::read`], for all of a file of `job`.
    ///
    /// # Errors
    /// The same.
    pub fn read_whole(&self, job: JobId, digest: Digest, now: Timestamp) -> Result<Option<Vec<u8>>, Error> {
        self.read_up_to(&[job], digest, 0, usize::MAX, now)
    }

    fn read_up_to(
        &self,
        jobs: &[JobId],
        digest: Digest,
        offset: u64,
        bytes_max: usize,
        now: Timestamp,
    ) -> Result<Option<Vec<u8>>, Error> {
        let Some((job, stored)) = self.index().find(jobs, digest, now) else { return Ok(None) };
        // A verification has the whole file in memory.
        let _only_one = (offset == 0).then(|| VERIFYING.lock());
        let length = if offset == 0 { stored.size } else { bytes_max as u64 };
        match disk::read(&self.path(job, digest, stored), offset.min(stored.size), length) {
            Ok(mut content) if offset > 0 || Digest::of(&content) == digest => {
                content.truncate(bytes_max);
                content.shrink_to_fit();
                Ok(Some(content))
            }
            Err(source) if source.kind() != io::ErrorKind::NotFound => {
                Err(Error::new(ErrorKind::Internal, "read a job's file from the disk").with_source(source))
            }
            Ok(_) | Err(_) => {
                tracing::warn!(%job, %digest, "a file of a job is damaged or missing on this node");
                let _changing = self.changing();
                // The job may have stored it again in the meantime.
                self.delete(|index| {
                    (index.get(job, digest) == Some(stored)).then_some((job, digest)).into_iter().collect()
                });
                Ok(None)
            }
        }
    }

    /// At most `limit` files by job and digest, after the file `after`. It does not use the disk.
    pub fn list(&self, after: Option<(JobId, Digest)>, limit: usize) -> Vec<(JobId, Digest, Stored)> {
        self.index().after(after).take(limit).collect()
    }

    /// The jobs that have files here.
    pub fn jobs(&self) -> Vec<JobId> {
        self.index().jobs()
    }

    /// When `job` has last got an upload or a layer here. These can arrive before the job exists.
    pub fn supplied_at(&self, job: JobId) -> Option<Timestamp> {
        self.index()
            .of_job(job)
            .filter(|(_, stored)| stored.keep_ms == UPLOAD_KEEP_MS || stored.is_layer())
            .map(|(_, stored)| stored.at)
            .max()
    }

    /// The disk space that further uploads may take, bytes. It does not use the disk.
    pub fn upload_room(&self) -> u64 {
        self.index().upload_room()
    }

    /// The disk space of the files of `job`, bytes. It does not use the disk.
    pub fn space_of(&self, job: JobId) -> u64 {
        self.index().space_of(job)
    }

    /// Keeps the uploads of exactly these `jobs` beyond their retention.
    pub fn hold_uploads(&self, jobs: BTreeSet<JobId>) {
        self.index().held = jobs;
    }

    /// Deletes the files whose retention has ended, and all files of `deleted_jobs`. Files from before
    /// `older_than(age)` must be at least that old, whatever wall clocks have shown.
    pub fn sweep(&self, older_than: impl Fn(Duration) -> Timestamp, deleted_jobs: &[JobId]) {
        let _changing = self.changing();
        self.delete(|index| index.expired(older_than));
        self.delete(|index| deleted_jobs.iter().flat_map(|job| index.files_of(*job)).collect());
    }

    /// Deletes the selected files. The caller holds `changing`.
    fn delete(&self, select: impl FnOnce(&Index) -> Vec<(JobId, Digest)>) {
        let selected = select(&self.index());
        for (job, digest) in selected {
            let Some(stored) = self.index().get(job, digest) else { continue };
            match disk::remove(&self.path(job, digest, stored)) {
                Ok(()) => self.index().remove(job, digest),
                Err(error) => tracing::warn!(%job, %digest, %error, "a file of a job was not deleted"),
            }
        }
        self.report();
    }

    fn report(&self) {
        let (count, bytes) = self.index().totals();
        gauge!("fleet_job_files").set(count as f64);
        gauge!("fleet_job_files_bytes").set(bytes as f64);
    }

    fn path(&self, job: JobId, digest: Digest, stored: Stored) -> PathBuf {
        disk::path(&self.0.directory, job, digest, stored.keep_ms)
    }

    fn changing(&self) -> MutexGuard<'_, ()> {
        self.0.changing.lock()
    }

    fn index(&self) -> MutexGuard<'_, Index> {
        self.0.index.lock()
    }
}

/// Runs `work`, which uses the disk, on a thread that may block.
///
/// # Errors
/// Those of `work`; `Internal` if it panics.
pub async fn on_disk<T: Send + 'static>(work: impl FnOnce() -> Result<T, Error> + Send + 'static) -> Result<T, Error> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|source| Error::new(ErrorKind::Internal, "use the files of jobs").with_source(source))?
}
