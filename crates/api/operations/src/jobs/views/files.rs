//! The files of jobs.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::jobs::states::FileState;
use crate::output::descriptions::described_by;
use crate::output::{all, digest, text, time};

/// The files of a job.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct JobFiles {
    /// The files.
    pub files: Vec<JobFile>,
}

impl From<&[v1::JobFile]> for JobFiles {
    fn from(files: &[v1::JobFile]) -> Self {
        Self { files: all(files) }
    }
}

/// A file that a task produced.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::JobFile>)]
pub struct JobFile {
    pub id: String,
    pub name: String,
    pub media_type: String,
    pub size: u64,
    pub sha256: Option<String>,
    pub task: String,
    pub task_failed: bool,
    pub at: Option<String>,
    pub node: Option<String>,
    pub replicated: bool,
    pub state: FileState,
}

impl From<&v1::JobFile> for JobFile {
    fn from(file: &v1::JobFile) -> Self {
        Self {
            id: file.id.clone(),
            name: file.name.clone(),
            media_type: file.media_type.clone(),
            size: file.size,
            sha256: digest(&file.sha256),
            task: file.task.clone(),
            task_failed: file.task_failed,
            at: time(file.at_ms),
            node: text(&file.node),
            replicated: file.replicated,
            state: file.state.as_str().into(),
        }
    }
}
