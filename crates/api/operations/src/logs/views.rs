//! The logs of nodes.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;
use crate::output::{all, text, time};

/// A line of a node's log.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::NodeLogLine>)]
pub struct NodeLogLine {
    pub at: Option<String>,
    pub level: String,
    pub site: String,
    pub node: String,
    pub target: String,
    pub message: String,
    pub job: Option<String>,
}

impl From<&v1::NodeLogLine> for NodeLogLine {
    fn from(line: &v1::NodeLogLine) -> Self {
        let v1::NodeLogLine { at_ms, level, site, node, target, message, job } = line.clone();
        Self { at: time(at_ms), level, site, node, target, message, job: text(&job) }
    }
}

/// A node that was asked for its log, or a site that did not respond.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::NodeLogSource>)]
pub struct NodeLogSource {
    pub site: String,
    /// Name of the node; `null` for a site that did not respond.
    pub node: Option<String>,
    /// Why it did not respond.
    pub problem: Option<String>,
    pub warnings: Vec<String>,
}

impl From<&v1::NodeLogSource> for NodeLogSource {
    fn from(source: &v1::NodeLogSource) -> Self {
        let (site, warnings) = (source.site.clone(), source.warnings.clone());
        Self { site, node: text(&source.node), problem: text(&source.problem), warnings }
    }
}

/// The result of a search in the logs of nodes.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::ListNodeLogsResponse>)]
pub struct NodeLogs {
    /// The oldest line first.
    pub lines: Vec<NodeLogLine>,
    pub sources: Vec<NodeLogSource>,
    /// Whether older lines match too.
    pub has_more: bool,
}

impl From<&v1::ListNodeLogsResponse> for NodeLogs {
    fn from(response: &v1::ListNodeLogsResponse) -> Self {
        Self { lines: all(&response.lines), sources: all(&response.sources), has_more: response.has_more }
    }
}

/// The new archive of one node.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::LogArchive>)]
pub struct LogArchive {
    pub node: String,
    pub file: Option<String>,
    pub files: u32,
    pub bytes: u64,
    pub has_more: bool,
    pub problem: Option<String>,
}

impl From<&v1::LogArchive> for LogArchive {
    fn from(archive: &v1::LogArchive) -> Self {
        let v1::LogArchive { node, file, files, bytes, has_more, problem } = archive.clone();
        Self { node, file: text(&file), files, bytes, has_more, problem: text(&problem) }
    }
}

/// The new archives of the nodes of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ArchiveLogsResponse>)]
pub struct LogArchives {
    pub archives: Vec<LogArchive>,
}

impl From<&v1::ArchiveLogsResponse> for LogArchives {
    fn from(response: &v1::ArchiveLogsResponse) -> Self {
        Self { archives: all(&response.archives) }
    }
}
