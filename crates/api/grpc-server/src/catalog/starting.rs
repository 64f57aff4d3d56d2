//! Reads the starts of deployed workflows. The operation `workflow deploy` applies them, with the rights of its caller.

use fleet_core::{Error, ErrorKind};
use fleet_node::catalog::{WorkflowRow, latest};
use fleet_store::record::WorkflowName;
use fleet_workflow::dsl::start;

use super::CatalogService;
use super::scheduling::versions;

/// Every file with a start contains this word.
const KEY: &[u8] = b"start";

impl CatalogService {
    /// The start of the workflow `name`, and that of the version which it replaces. Both are empty unless it is the latest release
    /// among all `rows`. The other versions that the request has `added` have never been the latest one.
    pub(super) async fn starts(
        &self,
        rows: &[WorkflowRow],
        name: &WorkflowName,
        added: &[WorkflowName],
    ) -> Result<(String, String), Error> {
        let versions = versions(rows, name);
        if latest(versions).is_none_or(|row| row.name != *name) {
            return Ok(Default::default());
        }

        let is_earlier = |row: &&WorkflowRow| row.is_trusted && row.name != *name && !added.contains(&row.name);
        let others: Vec<WorkflowRow> = versions.iter().filter(is_earlier).cloned().collect();
        let earlier = match latest(&others) {
            Some(row) => self.start_of(&row.name).await?,
            None => String::new(),
        };
        Ok((self.start_of(name).await?, earlier))
    }

    async fn start_of(&self, name: &WorkflowName) -> Result<String, Error> {
        let file = self.catalog.file(name)?.unwrap_or_default();
        if !file.windows(KEY.len()).any(|part| part == KEY) {
            return Ok(String::new());
        }

        // A new file has just been checked. One that this release refuses is from a release without starts.
        let read = move || fleet_import::parse_without_advice(&file).map(|parsed| start::declaration(&parsed.workflow));
        let read = tokio::task::spawn_blocking(read).await;
        read.map(Result::unwrap_or_default)
            .map_err(|source| Error::new(ErrorKind::Internal, "read the start of a workflow").with_source(source))
    }
}
