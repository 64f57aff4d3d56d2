//! Responds to other nodes that look for files on this node's disk, read them, or store copies here.

use std::sync::Arc;

use fleet_core::limits::{JOB_FILE_BYTES_MAX, JOB_FILE_COPIES_AT_ONCE_MAX};
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, site_clock};
use fleet_job_runtime::JobFiles;
use fleet_job_runtime::job_files::{NewFile, on_disk};
use fleet_protocol::pb::peer;
use fleet_protocol::status::error_of;
use tokio::sync::Semaphore;
use tonic::Streaming;

use super::journal::LINEAGE_MAX;
use super::replicas::COPY_TIME_MAX;

/// The files on this node. A cheap handle.
#[derive(Clone)]
pub(crate) struct LocalFiles {
    pub(super) files: JobFiles,
    /// Limits the copies that are in memory.
    incoming: Arc<Semaphore>,
}

impl LocalFiles {
    pub(crate) fn new(files: JobFiles) -> Self {
        Self { files, incoming: Arc::new(Semaphore::new(JOB_FILE_COPIES_AT_ONCE_MAX)) }
    }

    pub(crate) fn find(&self, request: &peer::FindFilesRequest) -> Result<peer::FindFilesResponse, Error> {
        let digests: Vec<Digest> = request.sha256.iter().map(|bytes| digest_of(bytes)).collect::<Result<_, _>>()?;
        let found = self.files.find(&jobs_of(&request.jobs)?, &digests, site_clock().due_until());
        Ok(peer::FindFilesResponse { sha256: found.iter().map(|digest| digest.0.to_vec()).collect() })
    }

    pub(crate) async fn read(&self, request: peer::ReadFileRequest) -> Result<peer::ReadFileResponse, Error> {
        let (files, jobs, digest) = (self.files.clone(), jobs_of(&request.jobs)?, digest_of(&request.sha256)?);
        let content = on_disk(move || files.read(&jobs, digest, request.offset, site_clock().due_until())).await?;
        Ok(peer::ReadFileResponse { content })
    }

    /// Stores the file in `parts` durably. The checksum rejects a file whose sender stopped early.
    pub(crate) async fn keep(&self, parts: Streaming<peer::FilePart>) -> Result<(), Error> {
        let receive = async {
            // The semaphore is never closed.
            let permit = Arc::clone(&self.incoming).acquire_owned().await;
            joined(parts).await.map(|file| (file, permit))
        };
        let late = |_| Error::new(ErrorKind::DeadlineExceeded, "the file did not arrive in time");
        let ((file, obsolete), permit) = tokio::time::timeout(COPY_TIME_MAX, receive).await.map_err(late)??;
        let files = self.files.clone();
        on_disk(move || {
            let _permit = permit;
            if !obsolete.is_empty() {
                files.delete_layers(file.job, Some(&obsolete));
            }
            files.put(&file, site_clock().now())
        })
        .await
    }
}

/// The file, and the parts of its job's folder that it makes obsolete.
async fn joined(mut parts: Streaming<peer::FilePart>) -> Result<(NewFile, Vec<Digest>), Error> {
    let first = parts.message().await.map_err(|status| error_of(&status))?.unwrap_or_default();
    let (job, digest, mut content) = (job_of(&first.job)?, digest_of(&first.sha256)?, first.content);
    while let Some(part) = parts.message().await.map_err(|status| error_of(&status))? {
        if content.len() + part.content.len() > JOB_FILE_BYTES_MAX {
            return Err(invalid(&format!("a file has at most {JOB_FILE_BYTES_MAX} bytes")));
        }
        content.extend(part.content);
    }
    let obsolete = first.obsolete.iter().map(|bytes| digest_of(bytes)).collect::<Result<_, _>>()?;
    Ok((NewFile { job, digest, keep_ms: first.keep_ms, content: Arc::new(content) }, obsolete))
}

fn jobs_of(ids: &[Vec<u8>]) -> Result<Vec<JobId>, Error> {
    ids.iter().take(LINEAGE_MAX).map(|bytes| job_of(bytes)).collect()
}

fn job_of(bytes: &[u8]) -> Result<JobId, Error> {
    JobId::from_slice(bytes).ok_or_else(|| invalid("the job id is not 16 bytes"))
}

fn digest_of(bytes: &[u8]) -> Result<Digest, Error> {
    Digest::from_slice(bytes).ok_or_else(|| invalid("the checksum is not 32 bytes"))
}

fn invalid(reason: &str) -> Error {
    Error::new(ErrorKind::InvalidInput, format!("files of a job: {reason}"))
}
