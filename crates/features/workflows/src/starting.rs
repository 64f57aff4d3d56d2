//! Reads the starts of deployed workflows. The operation `workflow deploy` applies them, with the rights of its caller.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::{Error, ErrorKind, WorkflowName, version};
use fleet_node::catalog::{Catalog, WorkflowRow, versions};
use fleet_protocol::pb::v1;
use fleet_schedules::WorkflowSchedule;

use crate::Deployments;

impl Deployments {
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
        let history = history(&self.submissions.catalog, rows, name, self.site.name()).await?;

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

#[cfg(test)]
mod tests {
    use fleet_core::SystemClock;
    use fleet_node::catalog::NoSignatureVerifier;
    use fleet_store::Store;
    use std::sync::Arc;

    use super::*;

    const INVALID_START: &str = "start: 7";

    fn name(version: &str) -> WorkflowName {
        WorkflowName { namespace: "shop".to_owned(), name: "order".to_owned(), version: version.to_owned() }
    }

    /// A catalog with these versions, each with these settings in `metadata.fleet`.
    async fn catalog_with(versions: &[(&str, &str)]) -> Catalog {
        let store = Store::in_memory().unwrap();
        let catalog = Catalog::open(store, Arc::new(SystemClock), Arc::new(NoSignatureVerifier)).unwrap();
        for (version, settings) in versions {
            let document = format!("dsl: 1.0.3, namespace: shop, name: order, version: {version}");
            let input = "input: {schema: {document: {type: object, properties: {a: {type: number}}}}}";
            let tasks = "do: [{s: {set: {x: 1}}}]";
            let file = format!("document: {{{document}, metadata: {{fleet: {{{settings}}}}}}}\n{input}\n{tasks}");
            let read = WorkflowSchedule::read(file.as_bytes()).await;
            assert_eq!(read.is_err(), *settings == INVALID_START, "{read:?}");
            catalog.deploy(vec![(name(version), file.into_bytes())]).await.unwrap();
        }
        catalog
    }

    async fn triggers_before(catalog: &Catalog, version: &str) -> Vec<v1::DeclaredTrigger> {
        history(catalog, &catalog.workflows(None), &name(version), "default").await.unwrap().triggers
    }

    fn trigger(site: &str, version: &str, is_previous: bool) -> v1::DeclaredTrigger {
        let workflows = vec![name(version).to_string()];
        v1::DeclaredTrigger { name: "shop.order".to_owned(), sites: vec![site.to_owned()], workflows, is_previous }
    }

    #[tokio::test]
    async fn history_has_the_triggers_of_all_lower_versions() {
        let form = "start: {form: {}}";
        for (versions, expected) in [
            ([("1.0.0", ""), ("1.1.0", form)], vec![trigger("", "1.1.0", true)]),
            ([("1.0.0", form), ("1.1.0", "")], vec![trigger("", "1.0.0", false)]),
            ([("1.0.0", ""), ("1.1.0", "site: plant, start: {form: {}}")], vec![trigger("plant", "1.1.0", true)]),
            ([("1.0.0", ""), ("1.1.0", "start: {queue: {}}")], Vec::new()),
            ([("1.0.0", INVALID_START), ("1.1.0", "")], Vec::new()),
        ] {
            assert_eq!(triggers_before(&catalog_with(&versions).await, "2.0.0").await, expected, "{versions:?}");
        }
    }

    #[tokio::test]
    async fn version_that_is_not_the_latest_has_no_history() {
        let catalog = catalog_with(&[("1.1.0", "start: {form: {}}")]).await;
        for (version, count) in [("1.0.0", 0), ("2.0.0-rc.1", 0), ("1.1.0", 1), ("1.2.0", 1)] {
            assert_eq!(triggers_before(&catalog, version).await.len(), count, "{version}");
        }
    }
}
