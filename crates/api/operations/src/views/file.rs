//! The files of jobs.

use schemars::JsonSchema;
use serde::Serialize;

use super::{all, digest, text, time};
use crate::pb::v1;

/// The files of a job.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct JobFiles {
    files: Vec<JobFile>,
}

impl From<&[v1::JobFile]> for JobFiles {
    fn from(files: &[v1::JobFile]) -> Self {
        Self { files: all(files) }
    }
}

/// A file that a task produced.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct JobFile {
    id: String,
    name: String,
    media_type: String,
    size: u64,
    sha256: Option<String>,
    task: String,
    task_failed: bool,
    at: Option<String>,
    node: Option<String>,
    replicated: bool,
    state: String,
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
            state: file.state.clone(),
        }
    }
}

/// A size for people, such as `812 B` or `1.4 MiB`.
pub fn size(bytes: u64) -> String {
    let unit = [(1_u64 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")].into_iter().find(|(unit, _)| bytes >= *unit);
    unit.map_or_else(|| format!("{bytes} B"), |(unit, name)| format!("{:.1} {name}", bytes as f64 / unit as f64))
}
