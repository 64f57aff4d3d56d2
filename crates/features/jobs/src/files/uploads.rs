//! The files that arrive with a form. They are files of its job, but the job's input lists them, and not its journal.
//!
//! Invariants: a majority of the voters has an upload before its job exists, and a retry gets its own copy if there is room.
//! A reference in data grants nothing: its content is searched only among the files of the reader's lineage.

use std::sync::Arc;

use fleet_core::limits::JOB_FILE_BYTES_MAX;
use fleet_core::upload::Upload;
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, site_clock};
use fleet_job_runtime::JobFiles;
use fleet_job_runtime::job_files::{NewFile, Replicas, UPLOAD_KEEP_MS, on_disk};
use fleet_model::jobs;
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use fleet_tool_api::media_type;
use serde_json::Value;

use super::journal::Recorded;
use super::{Files, VoterReplicas, journal};

/// The ids of uploads begin with it.
pub(super) const ID_PREFIX: &str = "input.";

/// Stores uploads on this node and on the voters.
pub struct ReplicatedUploads {
    /// The files on this node.
    pub files: JobFiles,
    /// The voters.
    pub voters: VoterReplicas,
}

impl ReplicatedUploads {
    /// Stores the `content` of `upload`. Returns when a majority of the voters has it.
    pub async fn store(&self, upload: &Upload, content: Vec<u8>) -> Result<(), Error> {
        let file =
            NewFile { job: upload.job, digest: upload.digest, keep_ms: UPLOAD_KEEP_MS, content: Arc::new(content) };

        let files = self.files.clone();
        let local = file.clone();
        on_disk(move || files.put(&local, site_clock().now())).await?;
        self.voters.replicate(file).await
    }
}

impl Files {
    /// The uploads of `job` as files.
    pub(super) async fn uploads_of(&self, state: &StateReader, job: JobId) -> Result<Vec<Recorded>, Error> {
        let uploads = self.own_uploads(state, job).await?;
        Ok((1..).zip(&uploads).map(|(number, upload)| recorded(number, upload)).collect())
    }

    /// The uploads in the input of `job`, without those that are known to belong to others.
    pub(crate) async fn own_uploads(&self, state: &StateReader, job: JobId) -> Result<Vec<Upload>, Error> {
        let Some(input) = jobs::input(state, job).map_err(read_failed)? else { return Ok(Vec::new()) };
        let mut uploads = named_in(&self.contents.read(input).await?);
        let lineage: Vec<JobId> = journal::lineage(state, job)?.iter().filter_map(|id| JobId::from_slice(id)).collect();
        for relative in &lineage {
            // A deleted job no longer tells which one it has repeated.
            if jobs::spec(state, *relative).map_err(read_failed)?.is_none() {
                return Ok(uploads);
            }
        }
        uploads.retain(|upload| lineage.contains(&upload.job));
        Ok(uploads)
    }

    /// Stores the uploads of the job `ended` for its `retry`, which may outlive it.
    pub async fn copy_uploads(&self, ended: JobId, retry: JobId) -> Result<(), Error> {
        let state = self.site.reader()?;
        let uploads = self.own_uploads(&state, ended).await?;
        drop(state);

        for upload in uploads {
            // Without a copy, the retry reads the original. If that is gone too, a task that needs it fails and says so.
            if let Err(error) = self.copy_upload(upload, ended, retry).await {
                tracing::warn!(job = %retry, %error, "the retry has no copy of an upload, and needs the earlier job");
            }
        }
        Ok(())
    }

    /// Stores `upload` for the job `receiver`, if the lineage of the job `giver` has it.
    pub(crate) async fn copy_upload(&self, upload: Upload, giver: JobId, receiver: JobId) -> Result<(), Error> {
        let content = self.read_upload(&upload, giver).await?;
        let store = ReplicatedUploads { files: self.local.files.clone(), voters: VoterReplicas(self.site.clone()) };
        store.store(&Upload { job: receiver, ..upload }, content).await
    }

    /// The content of `upload`, if the lineage of the job `reader` has it.
    pub(crate) async fn read_upload(&self, upload: &Upload, reader: JobId) -> Result<Vec<u8>, Error> {
        let lineage = self.site.whole_state()?.read(|state| journal::lineage(state, reader)).await?;
        let is_own = lineage.iter().any(|own| own == upload.job.as_bytes());
        let explained = |error: Error| {
            if is_own || error.kind != ErrorKind::NotFound {
                return error;
            }
            Error::new(
                ErrorKind::NotFound,
                format!("the upload `{}` belongs to another job, or was deleted", upload.name),
            )
            .with_next_step("Read it in the job of its form, or in a child job of the same namespace and site.")
        };

        let file = recorded(1, upload);
        let mut content = Vec::new();
        while (content.len() as u64) < upload.size.clamp(1, JOB_FILE_BYTES_MAX as u64) {
            let part = self.read_part(&file, lineage.clone(), content.len() as u64).await.map_err(explained)?;
            if part.content.is_empty() {
                break;
            }
            content.extend(part.content);
        }
        if Digest::of(&content) != upload.digest {
            return Err(Error::new(ErrorKind::Internal, format!("the upload `{}` is damaged", upload.name)));
        }
        Ok(content)
    }
}

/// The uploads in the fields of a job's `input`.
pub(crate) fn named_in(input: &[u8]) -> Vec<Upload> {
    let Ok(Value::Object(fields)) = serde_json::from_slice(input) else { return Vec::new() };
    let values = fields.values().flat_map(|value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice));
    values.filter_map(|value| Upload::parse(value.as_str()?)).collect()
}

fn recorded(number: u32, upload: &Upload) -> Recorded {
    let facts = v1::JobFile {
        id: format!("{ID_PREFIX}{number}"),
        name: upload.name.clone(),
        media_type: media_type(upload.name.as_ref()).to_owned(),
        size: upload.size,
        sha256: upload.digest.0.to_vec(),
        task: "input".to_owned(),
        replicated: true,
        ..v1::JobFile::default()
    };
    Recorded { digest: upload.digest, node: None, facts }
}
