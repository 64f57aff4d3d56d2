//! Reads the starts of deployed workflows. The operation `workflow deploy` applies them, with the rights of its caller.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::{Error, ErrorKind, version};
use fleet_node::catalog::{Catalog, WorkflowRow};
use fleet_protocol::pb::v1;
use fleet_store::record::WorkflowName;

use super::CatalogService;
use super::scheduling::versions;
use crate::fleet::schedules::WorkflowSchedule;

impl CatalogService {
    /// The start in the `file` of the workflow `name`, and its history among the `rows` from before its deployment.
    ///
    /// # Errors
    /// `FailedPrecondition` if a trigger or queue must change, unless the client `applies_starts`.
    pub(super) async fn starts(
        &self,
        rows: &[WorkflowRow],
        name: &WorkflowName,
        file: &[u8],
        applies_starts: bool,
    ) -> Result<(String, v1::StartHistory), Error> {
        let start = if may_have_start(file) { WorkflowSchedule::read(file).await?.start } else { String::new() };
        let history = history(&self.catalog, rows, name, self.site.name()).await?;

        let is_new = versions(rows, name).iter().all(|row| row.name != *name);
        let removes_start = is_new && history.triggers.iter().any(|trigger| trigger.is_previous);
        if !applies_starts && (removes_start || !start.is_empty()) {
            let message = format!("{name} has or removes a `metadata.fleet.start`, which this client would not apply");
            return Err(Error::new(ErrorKind::FailedPrecondition, message)
                .with_next_step("Deploy it with a current `fleetctl`, the REST API or the designer."));
        }
        Ok((start, history))
    }
}

/// What the versions of the workflow `name` among `rows` declare. Empty if another version stays the latest one.
///
/// All lower versions count, because the deployment that should have removed a trigger may have failed.
pub(crate) async fn history(
    catalog: &Catalog,
    rows: &[WorkflowRow],
    name: &WorkflowName,
    own_site: &str,
) -> Result<v1::StartHistory, Error> {
    let trusted: Vec<&WorkflowRow> = versions(rows, name).iter().filter(|row| row.is_trusted).collect();
    let others = trusted.iter().map(|row| &row.name).filter(|other| *other != name);
    let previous = others.max_by(|one, other| version::compare_as_latest(&one.version, &other.version));
    if previous.is_some_and(|previous| version::compare_as_latest(&previous.version, &name.version).is_gt()) {
        return Ok(v1::StartHistory::default());
    }

    let mut triggers = BTreeMap::<String, v1::DeclaredTrigger>::new();
    let mut schedule_sites = BTreeSet::new();
    for row in trusted {
        let is_previous = Some(&row.name) == previous;
        if !is_previous && version::compare(&row.name.version, &name.version).is_gt() {
            continue;
        }
        let elsewhere: Vec<String> =
            row.sites.iter().map(ToString::to_string).filter(|site| site != own_site).collect();
        let schedule_counts = !elsewhere.is_empty() && (is_previous || row.name == *name);
        let Some(file) = catalog.file(&row.name)?.filter(|file| schedule_counts || may_have_start(file)) else {
            continue;
        };
        let declared = match WorkflowSchedule::read(&file).await {
            // A file that this release refuses is from a release without starts.
            Err(error) if error.kind == ErrorKind::InvalidInput => continue,
            declared => declared?,
        };

        if schedule_counts && declared.has_timing() && declared.site.is_none() {
            schedule_sites.extend(elsewhere.iter().cloned());
        }
        if let Some(name) = declared.trigger {
            let trigger = triggers.entry(name.clone()).or_insert(v1::DeclaredTrigger { name, ..Default::default() });
            trigger.workflows.push(row.name.to_string());
            trigger.is_previous |= is_previous;
            match declared.site {
                Some(site) => trigger.sites.push(site.to_string()),
                None => trigger.sites.extend(elsewhere.into_iter().chain([String::new()])),
            }
            trigger.sites.sort();
            trigger.sites.dedup();
        }
    }
    Ok(v1::StartHistory { triggers: triggers.into_values().collect(), schedule_sites: Vec::from_iter(schedule_sites) })
}

/// Every file with a start contains these words, so most others need not be parsed.
fn may_have_start(file: &[u8]) -> bool {
    ["start", "fleet"].into_iter().all(|word| file.windows(word.len()).any(|part| part == word.as_bytes()))
}
