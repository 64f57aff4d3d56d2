//! Schedules of deployed workflows. The catalog itself starts no jobs: the leader of a site has the schedule.

use std::collections::BTreeSet;

use fleet_core::{Error, ErrorKind, WorkflowName};
use fleet_gateway::ActingClient;
use fleet_model::schedules;
use fleet_node::catalog::{WorkflowRow, latest, order, versions};
use fleet_protocol::pb::v1;
use fleet_schedules::WorkflowSchedule;
use fleet_site_access::{not_found, read_failed};

use crate::Deployments;

/// Every file with a schedule contains this word.
const KEY: &[u8] = b"schedule";

/// The schedule in a valid workflow file, if any.
///
/// # Errors
/// `InvalidInput` if its settings are invalid.
pub(super) async fn read(file: &[u8]) -> Result<Option<WorkflowSchedule>, Error> {
    if !has_key(file) {
        return Ok(None);
    }
    let schedule = WorkflowSchedule::read(file).await?;
    schedule.check()?;
    Ok(Some(schedule).filter(WorkflowSchedule::has_timing))
}

fn has_key(file: &[u8]) -> bool {
    file.windows(KEY.len()).any(|part| part == KEY)
}

/// The namespace and the name.
fn unversioned(name: &WorkflowName) -> (&str, &str) {
    (&name.namespace, &name.name)
}

/// Whether none of the `others` is a higher version of the workflow `name`. The schedule of a lower one has no effect.
pub(super) fn is_highest<'a>(name: &WorkflowName, mut others: impl Iterator<Item = &'a WorkflowName>) -> bool {
    !others.any(|other| unversioned(other) == unversioned(name) && order(other, name).is_lt())
}

/// Whether `name` is the latest of `versions`.
pub(super) fn is_latest(versions: &[WorkflowRow], name: &WorkflowName) -> bool {
    latest(versions).is_some_and(|row| row.name == *name)
}

impl Deployments {
    /// Creates, changes or removes the schedule of the deployed workflow `name`, whose file has `schedule`. `rows` are all
    /// workflows. Returns `created`, `changed`, `unchanged` or `removed`; empty if the workflow has no schedule, or if a
    /// higher version is deployed. A new schedule is `paused` on request, or if it replaces a paused one at another site.
    ///
    /// # Errors
    /// The site's error. The workflow stays deployed, and deploying it again repeats the change.
    pub(super) async fn schedule(
        &self,
        client: &ActingClient,
        rows: &[WorkflowRow],
        name: &WorkflowName,
        schedule: Option<WorkflowSchedule>,
        paused: bool,
    ) -> Result<String, Error> {
        let versions = versions(rows, name);
        if !is_latest(versions, name) {
            return Ok(String::new());
        }
        let own = &self.submissions.own_site;
        let site_of = |schedule: WorkflowSchedule| schedule.site.unwrap_or_else(|| own.clone());
        let target = schedule.map(site_of);
        let schedule_name = format!("{}/{}", name.namespace, name.name);
        // The sites that may have the schedule of an earlier version.
        let mut earlier = BTreeSet::new();
        if let Some(before) = versions.iter().skip_while(|row| row.name != *name).skip(1).find(|row| row.is_trusted)
            && let Some(file) = self.submissions.catalog.file(&before.name)?
            && has_key(&file)
        {
            // Its times may have passed, so its settings are not checked again.
            match WorkflowSchedule::read(&file).await {
                Err(error) if error.kind == ErrorKind::InvalidInput => {}
                before => earlier.extend(Some(before?).filter(WorkflowSchedule::has_timing).map(site_of)),
            }
        }
        if schedules::schedule(&self.site.reader()?, &schedule_name).map_err(read_failed)?.is_some() {
            earlier.insert(own.clone());
        }
        earlier.retain(|site| Some(site) != target.as_ref());
        if earlier.is_empty() && target.is_none() {
            return Ok(String::new());
        }
        let mut request = v1::PutScheduleRequest {
            name: schedule_name,
            // Without a file, the request would remove the schedule.
            workflow: self.submissions.catalog.file(name)?.ok_or_else(|| not_found("workflow", &name.to_string()))?,
            deployed: true,
            paused,
            ..v1::PutScheduleRequest::default()
        };
        let mut result = Ok(String::new());
        // The target comes last, because its result counts. An error at another site counts too.
        for site in earlier.iter().chain(&target) {
            let answer = self.schedules.put_at(client, site, request.clone()).await;
            // A schedule that stays at its earlier site must not get a twin, which would start each job again.
            if answer.as_ref().is_err_and(|error| error.kind == ErrorKind::FailedPrecondition) {
                return answer.map(|answer| answer.result);
            }
            request.paused |= answer.as_ref().is_ok_and(|answer| answer.was_paused);
            result = result.and(answer.map(|answer| answer.result));
        }
        result.map(|result| if result == "none" { String::new() } else { result })
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{Digest, NodeId, Timestamp};

    use super::*;

    fn name(name: &str, version: &str) -> WorkflowName {
        WorkflowName { namespace: "a".to_owned(), name: name.to_owned(), version: version.to_owned() }
    }

    fn rows(names: &[(&str, &str)]) -> Vec<WorkflowRow> {
        let row = |(workflow, version): &(&str, &str)| WorkflowRow {
            name: name(workflow, version),
            digest: Digest::default(),
            file_bytes: 1,
            deployed_at: Timestamp(1),
            deployed_by: NodeId::from_bytes([1; 16]),
            sites: Vec::new(),
            is_trusted: true,
            is_of_team: false,
            is_recent: true,
        };
        names.iter().map(row).collect()
    }

    #[tokio::test]
    async fn impossible_schedule_is_refused_before_the_deployment() {
        let file = |schedule: &str| {
            let document = "document: {dsl: 1.0.3, namespace: a, name: b, version: 1.0.0}";
            format!("{document}\nschedule: {{{schedule}}}\ndo: [{{s: {{set: {{x: 1}}}}}}]\n")
        };
        assert!(read(file("cron: '0 9 * * *'").as_bytes()).await.expect("it is valid").is_some());
        for schedule in ["cron: '0 0 30 2 *'", "cron: '61 * * * *'", "on: {all: []}"] {
            let error = read(file(schedule).as_bytes()).await.expect_err(schedule);
            assert_eq!(error.kind, ErrorKind::InvalidInput, "{schedule}: {error}");
        }
    }

    #[test]
    fn only_the_latest_release_has_the_schedule() {
        let rows =
            rows(&[("a", "9.0.0"), ("b", "2.0.0-rc.1"), ("b", "1.1.0+a-b"), ("b", "1.0.0"), ("c", "1.0.0-rc.1")]);
        assert_eq!(versions(&rows, &name("b", "1.0.0")).len(), 3);
        assert_eq!(versions(&rows, &name("d", "1.0.0")).len(), 0);
        for (workflow, version, expected) in
            [("b", "1.1.0+a-b", true), ("b", "1.0.0", false), ("b", "2.0.0-rc.1", false), ("c", "1.0.0-rc.1", true)]
        {
            let name = name(workflow, version);
            assert_eq!(is_latest(versions(&rows, &name), &name), expected, "{name}");
        }
    }

    #[test]
    fn only_versions_of_the_same_workflow_are_higher() {
        let others = [name("a", "99.0.0"), name("b", "1.9.0"), name("c", "99.0.0")];
        for (version, expected) in [("1.10.0", true), ("1.9.0", true), ("1.8.0", false)] {
            assert_eq!(is_highest(&name("b", version), others.iter()), expected, "{version}");
        }
    }
}
