//! The files that arrive with a form. They are files of its job, but the job's input lists them, and not its journal.
//!
//! Invariant: a majority of the voters has an upload before its job exists.

use std::sync::Arc;

use fleet_core::limits::JOB_FILE_BYTES_MAX;
use fleet_core::upload::Upload;
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, site_clock};
use fleet_job_runtime::JobFiles;
use fleet_job_runtime::job_files::{NewFile, Replicas, UPLOAD_KEEP_MS, on_disk};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use fleet_store::state::jobs;
use fleet_triggers::forms::{UploadStore, media_type};
use futures_util::future::BoxFuture;
use serde_json::Value;

use super::journal::{self, Recorded};
use super::{Files, VoterReplicas};

/// The ids of uploads begin with it.
pub(super) const ID_PREFIX: &str = "input.";

/// Stores uploads on this node and on the voters.
pub(crate) struct ReplicatedUploads {
    pub(crate) files: JobFiles,
    pub(crate) voters: VoterReplicas,
}

impl UploadStore for ReplicatedUploads {
    fn keep(&self, upload: &Upload, content: Vec<u8>) -> BoxFuture<'_, Result<(), Error>> {
        let file =
            NewFile { job: upload.job, digest: upload.digest, keep_ms: UPLOAD_KEEP_MS, content: Arc::new(content) };
        Box::pin(async move {
            let files = self.files.clone();
            let local = file.clone();
            on_disk(move || files.put(&local, site_clock().now())).await?;
            self.voters.replicate(file).await
        })
    }
}

impl Files {
    /// The uploads in the input of `job` that belong to it, or to a job that it repeats.
    pub(super) async fn uploads_of(&self, state: &StateReader, job: JobId) -> Result<Vec<Recorded>, Error> {
        let Some(input) = jobs::input(state, job).map_err(read_failed)? else { return Ok(Vec::new()) };
        let lineage = journal::lineage(state, job)?;
        let mut uploads = named_in(&self.contents.read(input).await?);
        uploads.retain(|upload| lineage.iter().any(|own| own == upload.job.as_bytes()));
        Ok((1..).zip(&uploads).map(|(number, upload)| recorded(number, upload)).collect())
    }

    /// The content of `upload`, for a job in `namespace`.
    pub(crate) async fn read_upload(&self, upload: &Upload, namespace: &str) -> Result<Vec<u8>, Error> {
        let state = self.site.whole_state()?;
        let input = state.read(|state| {
            let spec = jobs::spec(state, upload.job).map_err(read_failed)?;
            let input = jobs::input(state, upload.job).map_err(read_failed)?;
            Ok(input.filter(|_| spec.is_some_and(|spec| spec.workflow.namespace == namespace)))
        });
        let is_known = match input.await? {
            Some(input) => named_in(&self.contents.read(input).await?).contains(upload),
            None => false,
        };
        if !is_known {
            let message =
                format!("no job of the namespace `{namespace}` at this site has the upload `{}`", upload.name);
            return Err(Error::new(ErrorKind::NotFound, message));
        }

        let file = recorded(1, upload);
        let mut content = Vec::new();
        while (content.len() as u64) < upload.size.min(JOB_FILE_BYTES_MAX as u64) {
            let part = self.read_part(&file, vec![upload.job.as_bytes().to_vec()], content.len() as u64).await?;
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
fn named_in(input: &[u8]) -> Vec<Upload> {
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
