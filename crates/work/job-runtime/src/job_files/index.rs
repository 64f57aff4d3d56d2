//! The files that a node stores: whether one more fits, and when each expires. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::Duration;

use fleet_core::limits::{
    JOB_FILES_BYTES_DEFAULT, JOB_FILES_DEFAULT, JOB_FILES_KEEP_DEFAULT, NODE_FILES_BYTES_DEFAULT, STORE_RESERVE_BYTES,
};
use fleet_core::{Digest, Error, ErrorKind, JobId, Timestamp};

/// The longest retention that ends by the site's time. Its counted time advances in steps that are too coarse for it.
const SHORT_RETENTION_MAX: Duration = Duration::from_secs(60 * 60);

/// The unit of disk space. A small file needs a whole block.
const BLOCK_BYTES: u64 = 4096;

/// A node's settings for the files of jobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileLimits {
    /// Most files of one job.
    pub job_count: u64,
    /// Most bytes of one job.
    pub job_bytes: u64,
    /// Most disk space for all jobs, bytes.
    pub node_bytes: u64,
    /// Longest retention.
    pub keep: Duration,
    /// Disk space that must stay free, bytes.
    pub reserve_bytes: u64,
}

impl Default for FileLimits {
    fn default() -> Self {
        Self {
            job_count: JOB_FILES_DEFAULT,
            job_bytes: JOB_FILES_BYTES_DEFAULT,
            node_bytes: NODE_FILES_BYTES_DEFAULT,
            keep: JOB_FILES_KEEP_DEFAULT,
            reserve_bytes: STORE_RESERVE_BYTES,
        }
    }
}

/// A stored file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stored {
    /// Its size, bytes.
    pub size: u64,
    /// When it was last stored.
    pub at: Timestamp,
    /// How long the workflow wants to keep it, milliseconds.
    pub keep_ms: Option<u64>,
}

impl Stored {
    /// Whether it is a part of a job's folder.
    pub(super) fn is_layer(&self) -> bool {
        self.keep_ms == super::FOLDER_KEEP_MS
    }
}

/// All stored files.
pub(super) struct Index {
    limits: FileLimits,
    files: BTreeMap<(JobId, Digest), Stored>,
    /// Their disk space, without that of folders.
    bytes: u64,
    /// The disk space of the layers of folders. They have a limit of their own, so neither kind can starve the other.
    folder_bytes: u64,
    /// The jobs that may still read their uploads.
    pub(super) held: BTreeSet<JobId>,
}

impl Index {
    pub(super) fn new(limits: FileLimits) -> Self {
        Self { limits, files: BTreeMap::new(), bytes: 0, folder_bytes: 0, held: BTreeSet::new() }
    }

    /// Whether `job` may store a content of `size` bytes. Content that the job has already counts once.
    pub(super) fn admit(&self, job: JobId, digest: Digest, size: u64, free_bytes: Option<u64>) -> Result<(), Error> {
        let FileLimits { job_count, job_bytes, node_bytes, .. } = self.limits;
        let is_new = self.get(job, digest).is_none();
        let files = self.of_job(job).filter(|(_, file)| !file.is_layer());
        let (count, bytes) = files.fold((1, size), |(count, bytes), (_, file)| (count + 1, bytes + file.size));
        let (reason, setting) = if is_new && count > job_count {
            (format!("a job may store at most {job_count} files"), "raise `files.job-count`")
        } else if is_new && bytes > job_bytes {
            (format!("the files of a job may have at most {job_bytes} bytes"), "raise `files.job-bytes`")
        } else if is_new && self.bytes + space(size) > node_bytes {
            (format!("the files of all jobs may have at most {node_bytes} bytes"), "raise `files.node-bytes`")
        } else {
            return self.check_reserve(size, free_bytes);
        };
        Err(exhausted(&reason, setting))
    }

    /// Whether a layer of a folder with `size` bytes fits.
    pub(super) fn admit_layer(&self, size: u64, free_bytes: Option<u64>) -> Result<(), Error> {
        let node_bytes = self.limits.node_bytes;
        if self.folder_bytes.saturating_add(space(size)) > node_bytes {
            return Err(exhausted(
                &format!("the copies of all folders may have at most {node_bytes} bytes"),
                "raise `files.node-bytes`",
            ));
        }
        self.check_reserve(size, free_bytes)
    }

    fn check_reserve(&self, size: u64, free_bytes: Option<u64>) -> Result<(), Error> {
        let reserve_bytes = self.reserve_bytes();
        if free_bytes.is_some_and(|free| free.saturating_sub(space(size)) < reserve_bytes) {
            let reason = format!("{reserve_bytes} bytes of the disk must stay free");
            return Err(exhausted(&reason, "free space, or lower `store.reserve-bytes`"));
        }
        Ok(())
    }

    /// Whether folders take at most a quarter of their limit, and the disk has that much free above its reserve.
    pub(super) fn has_ample_room(&self, free_bytes: Option<u64>) -> bool {
        let quarter = self.limits.node_bytes / 4;
        self.folder_bytes <= quarter && self.check_reserve(quarter, free_bytes).is_ok()
    }

    pub(super) fn is_half_of_layers_free(&self) -> bool {
        self.folder_bytes <= self.limits.node_bytes / 2
    }

    pub(super) fn has_layers(&self, job: JobId) -> bool {
        self.of_job(job).any(|(_, stored)| stored.is_layer())
    }

    pub(super) fn reserve_bytes(&self) -> u64 {
        self.limits.reserve_bytes
    }

    pub(super) fn insert(&mut self, job: JobId, digest: Digest, stored: Stored) {
        self.remove(job, digest);
        self.files.insert((job, digest), stored);
        *self.total_of(stored) += space(stored.size);
    }

    pub(super) fn remove(&mut self, job: JobId, digest: Digest) {
        if let Some(stored) = self.files.remove(&(job, digest)) {
            *self.total_of(stored) -= space(stored.size);
        }
    }

    fn total_of(&mut self, stored: Stored) -> &mut u64 {
        if stored.is_layer() { &mut self.folder_bytes } else { &mut self.bytes }
    }

    pub(super) fn get(&self, job: JobId, digest: Digest) -> Option<Stored> {
        self.files.get(&(job, digest)).copied()
    }

    /// The first of `jobs` that has the content and still keeps it.
    pub(super) fn find(&self, jobs: &[JobId], digest: Digest, now: Timestamp) -> Option<(JobId, Stored)> {
        let mut found = jobs.iter().filter_map(|job| Some((*job, self.get(*job, digest)?)));
        found.find(|(_, stored)| !self.is_expired(stored, now))
    }

    /// The files whose retention has ended. Files from before `older_than(age)` are at least that old.
    pub(super) fn expired(&self, older_than: impl Fn(Duration) -> Timestamp) -> Vec<(JobId, Digest)> {
        let expired = self
            .files
            .iter()
            .filter(|(_, stored)| !stored.is_layer() && stored.at < older_than(self.retention(stored)));
        let unused =
            expired.filter(|((job, _), stored)| stored.keep_ms != super::UPLOAD_KEEP_MS || !self.held.contains(job));
        unused.map(|(key, _)| *key).collect()
    }

    /// The files with a short retention that has ended at `now`.
    pub(super) fn expired_at(&self, now: Timestamp) -> Vec<(JobId, Digest)> {
        self.files.iter().filter(|(_, stored)| self.is_expired(stored, now)).map(|(key, _)| *key).collect()
    }

    pub(super) fn files_of(&self, job: JobId) -> impl Iterator<Item = (JobId, Digest)> {
        self.of_job(job).map(|(key, _)| *key)
    }

    pub(super) fn after(&self, key: Option<(JobId, Digest)>) -> impl Iterator<Item = (JobId, Digest, Stored)> {
        let files = self.files.range((key.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        files.map(|((job, digest), stored)| (*job, *digest, *stored))
    }

    pub(super) fn jobs(&self) -> Vec<JobId> {
        let mut jobs: Vec<JobId> = self.files.keys().map(|(job, _)| *job).collect();
        jobs.dedup();
        jobs
    }

    /// The number of files, and their disk space.
    pub(super) fn totals(&self) -> (usize, u64) {
        (self.files.len(), self.bytes + self.folder_bytes)
    }

    /// The disk space that further uploads may take.
    pub(super) fn upload_room(&self) -> u64 {
        (self.limits.node_bytes / 2).saturating_sub(self.bytes)
    }

    /// The disk space of the files of `job`.
    pub(super) fn space_of(&self, job: JobId) -> u64 {
        self.of_job(job).map(|(_, stored)| space(stored.size)).sum()
    }

    /// Strangers must not take the room that other jobs need.
    pub(super) fn admit_upload(&self, size: u64) -> Result<(), Error> {
        if space(size) <= self.upload_room() {
            return Ok(());
        }
        let message = "uploads are refused above half of `files.node-bytes`; raise it in the node's fleetd.yaml";
        Err(Error::new(ErrorKind::ResourceExhausted, message))
    }

    pub(super) fn of_job(&self, job: JobId) -> impl Iterator<Item = (&(JobId, Digest), &Stored)> {
        self.files.range((job, Digest([0; 32]))..=(job, Digest([u8::MAX; 32])))
    }

    fn is_expired(&self, stored: &Stored, now: Timestamp) -> bool {
        let retention = self.retention(stored);
        !stored.is_layer() && retention <= SHORT_RETENTION_MAX && now.saturating_since(stored.at) >= retention
    }

    fn retention(&self, stored: &Stored) -> Duration {
        stored.keep_ms.map_or(Duration::MAX, Duration::from_millis).min(self.limits.keep)
    }
}

fn exhausted(reason: &str, setting: &str) -> Error {
    Error::new(ErrorKind::ResourceExhausted, format!("{reason}; {setting} in the node's fleetd.yaml"))
}

/// The disk space of a file with `size` bytes.
fn space(size: u64) -> u64 {
    size.max(1).next_multiple_of(BLOCK_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::job_files::UPLOAD_KEEP_MS;

    #[test]
    fn uploads_leave_room_and_wait_for_their_job() {
        let mut index = Index::new(FileLimits { node_bytes: 2 * BLOCK_BYTES, ..FileLimits::default() });
        let job = JobId::generate();
        assert!(index.admit_upload(1).is_ok());
        index.insert(job, Digest::of(b"a"), Stored { size: 1, at: Timestamp(1), keep_ms: UPLOAD_KEEP_MS });
        assert!(index.admit_upload(1).is_err() && index.admit(job, Digest::of(b"b"), 1, None).is_ok());
        assert_eq!((index.space_of(job), index.upload_room()), (BLOCK_BYTES, 0));

        assert_eq!(index.expired(|_| Timestamp(2)).len(), 1);
        index.held.insert(job);
        assert!(index.expired(|_| Timestamp(2)).is_empty());
    }
}
