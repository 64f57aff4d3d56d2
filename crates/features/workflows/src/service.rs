//! Deploys, lists and deletes workflows. Every node responds from its own copy.

use fleet_core::{Error, ErrorKind, NodeId, WorkflowName};
use fleet_gateway::ActingClient;
use fleet_membership::View;
use fleet_node::catalog::{WorkflowRow, versions};
use fleet_protocol::pages::limits::{PAGE_ITEMS_MAX, Room, page_items};
use fleet_protocol::pb::v1;
use fleet_protocol::scope::Scope;
use fleet_site_access::read_failed;
use fleet_submission::NamedWorkflow;
use fleet_workflow::{Problem, Severity};
use prost::Message;

use crate::{Deployments, scheduling};

/// Largest number of files in a deployment.
const FILES_MAX: usize = 1_000;

impl Deployments {
    pub(crate) async fn deploy(
        &self,
        client: &ActingClient,
        request: v1::DeployRequest,
    ) -> Result<v1::DeployResponse, Error> {
        if self.site.store().is_below_reserve(self.submissions.reserve_bytes).map_err(read_failed)? {
            let message =
                format!("deploy: less than {} bytes are free on this node's disk", self.submissions.reserve_bytes);
            return Err(Error::new(ErrorKind::ResourceExhausted, message)
                .with_next_step("Free space on the node's disk, or deploy on another node."));
        }
        let count = request.files.len();
        if count == 0 || count > FILES_MAX {
            let message = format!("deploy: {count} files are given, but a request must have 1 to {FILES_MAX}");
            return Err(Error::new(ErrorKind::InvalidInput, message));
        }

        let mut files = Vec::with_capacity(count);
        let mut schedules = Vec::with_capacity(count);
        for (position, file) in (1..).zip(request.files) {
            self.submissions.preferences.check_workflow(&file).map_err(|error| at_file(error, position, count))?;
            let file = self.submissions.intake.standard(fleet_workflow::source::portable(file)).await;
            let file = file.map_err(|error| at_file(error, position, count))?;
            let name = self.submissions.intake.check(&file).await.map_err(|error| at_file(error, position, count))?;
            self.submissions
                .check_deployment(client, &name, &file)
                .await
                .map_err(|error| at_file(error, position, count))?;
            schedules.push(scheduling::read(&file).await.map_err(|error| at_file(error, position, count))?);
            files.push((name, file));
        }

        let known = self.submissions.catalog.workflows(None);
        let mut starts = Vec::with_capacity(count);
        for (position, ((name, file), schedule)) in (1..).zip(files.iter().zip(&schedules)) {
            let start = self.starts(&known, name, file, request.applies_starts).await;
            starts.push(start.map_err(|error| at_file(error, position, count))?);
            let others = known.iter().map(|row| &row.name).chain(files.iter().map(|(other, _)| other));
            if let Some(schedule) = schedule.as_ref().filter(|_| scheduling::is_highest(name, others)) {
                self.schedules
                    .check_file_input(file, schedule)
                    .await
                    .map_err(|error| at_file(error, position, count))?;
            }
        }

        let deployed = self.submissions.catalog.deploy_as(client.sender.is_team, files).await?;
        // The leader resolves names, so it needs the new versions before the next request of the caller.
        let has_copy = self.submissions.workflows.freshness().spread().await;
        let copy_unconfirmed = !has_copy && self.site.nodes()?.len() > 1;

        let rows = self.submissions.catalog.workflows(None);
        let names: Vec<WorkflowName> = deployed.iter().map(|one| one.name.clone()).collect();
        let pinned = self.schedules.pinned_schedules(&rows, &names)?;
        let mut workflows = Vec::with_capacity(deployed.len());
        for (((one, schedule), pinned_schedules), start) in deployed.into_iter().zip(schedules).zip(pinned).zip(starts)
        {
            let result = self.schedule(client, &rows, &one.name, schedule, request.pauses_schedules).await;
            let is_latest = scheduling::is_latest(versions(&rows, &one.name), &one.name);
            let (declared_start, history) = if is_latest { start } else { Default::default() };
            workflows.push(v1::DeployedWorkflow {
                workflow: one.name.to_string(),
                digest: one.digest.0.to_vec(),
                is_new: one.is_new,
                schedule_error: result.as_ref().err().map(ToString::to_string).unwrap_or_default(),
                schedule: result.unwrap_or_default(),
                pinned_schedules,
                declared_start,
                history: Some(history),
                copy_unconfirmed,
            });
        }
        Ok(v1::DeployResponse { workflows })
    }

    pub(crate) async fn check(&self, request: v1::CheckFilesRequest) -> Result<v1::CheckFilesResponse, Error> {
        let mut files = Vec::with_capacity(request.files.len());
        for file in request.files {
            let problems = self.submissions.intake.problems(fleet_workflow::source::portable(file)).await?;
            files.push(v1::FileProblems { problems: problems.into_iter().map(problem).collect() });
        }
        Ok(v1::CheckFilesResponse { files })
    }

    pub(crate) async fn list(&self, request: v1::ListWorkflowsRequest) -> Result<v1::ListWorkflowsResponse, Error> {
        let refused = |message: String| Error::new(ErrorKind::InvalidInput, format!("list workflows: {message}"));
        let limit =
            page_items(request.limit, PAGE_ITEMS_MAX, "workflows").map_err(|error| refused(error.to_string()))?;
        let scope = Scope::from(request.within);
        let mut all = self
            .submissions
            .catalog
            .workflows(Some(request.namespace.as_str()).filter(|namespace| !namespace.is_empty()));
        all.retain(|row| scope.has_namespace(&row.name.namespace));
        // A page starts after a name, not at a number, because the catalog may change between two pages.
        let from = match request.page.as_str() {
            "" => 0,
            page => {
                let Ok(NamedWorkflow { namespace, name, version: Some(version) }) = NamedWorkflow::parse(page) else {
                    return Err(refused(format!("`{page}` is not a page")));
                };
                let after = WorkflowName {
                    namespace: namespace.to_owned(),
                    name: name.to_owned(),
                    version: version.to_owned(),
                };
                all.partition_point(|row| fleet_node::catalog::order(&row.name, &after).is_le())
            }
        };

        let mut workflows = Vec::new();
        let mut room = Room::beside(0);
        let mut rows = all.get(from..).unwrap_or_default().iter().peekable();
        while let Some(row) = rows.peek() {
            let mut workflow = self.view(row);
            if request.with_files {
                // A version that was deleted in the meantime must not be exported as an empty file.
                let Some(file) = self.submissions.catalog.file(&row.name)? else {
                    rows.next();
                    continue;
                };
                workflow.file = file;
            }
            if workflows.len() >= limit || !room.takes(workflow.encoded_len()) {
                break;
            }
            workflows.push(workflow);
            rows.next();
        }
        let last = workflows.last().filter(|_| rows.peek().is_some());
        let next = last.map(|last| format!("{}/{}:{}", last.namespace, last.name, last.version)).unwrap_or_default();
        Ok(v1::ListWorkflowsResponse { workflows, next })
    }

    pub(crate) async fn get(&self, request: v1::GetWorkflowRequest) -> Result<v1::Workflow, Error> {
        let freshness = self.submissions.workflows.freshness();
        match request.confirmed {
            true => freshness.require().await?,
            // Clients of earlier releases pass the file on to jobs.
            false => freshness.attempt().await,
        }

        let version = Some(request.version.as_str()).filter(|version| !version.is_empty());
        let (row, file) = self.submissions.catalog.workflow(&request.namespace, &request.name, version)?;
        Ok(v1::Workflow { file, ..self.view(&row) })
    }

    pub(crate) async fn delete(
        &self,
        client: &ActingClient,
        request: v1::DeleteWorkflowRequest,
    ) -> Result<v1::DeleteWorkflowResponse, Error> {
        let v1::DeleteWorkflowRequest { namespace, name, version } = request;
        let name = WorkflowName { namespace, name, version };
        if let Some(file) = self.submissions.catalog.file(&name)? {
            self.submissions.check_replacement(client, &name.namespace, &file).await?;
        }
        self.submissions.catalog.delete(name).await?;
        self.submissions.workflows.freshness().attempt().await;
        Ok(v1::DeleteWorkflowResponse {})
    }

    fn view(&self, row: &WorkflowRow) -> v1::Workflow {
        v1::Workflow {
            namespace: row.name.namespace.clone(),
            name: row.name.name.clone(),
            version: row.name.version.clone(),
            digest: row.digest.0.to_vec(),
            file_bytes: row.file_bytes,
            deployed_ms: row.deployed_at.0,
            deployed_by: self.node_name(row.deployed_by),
            file: Vec::new(),
            sites: row.sites.iter().map(ToString::to_string).collect(),
            untrusted: !row.is_trusted,
        }
    }

    /// The name of `node`, after that of its site if that is another one, or else its id. Gossip between sites and their reports
    /// cover only the leader and up to two more voters, and a large fleet has only the reports.
    fn node_name(&self, node: NodeId) -> String {
        let metadata_in = |view: &View| view.get(node)?.metadata.clone();
        let own = metadata_in(&self.membership.current_view()).map(|metadata| metadata.name.clone());
        let gossiped = || {
            let metadata = metadata_in(&self.membership.wan_view().borrow())?;
            Some(format!("{}/{}", metadata.site, metadata.name))
        };
        own.or_else(|| self.other_sites.name_of(node)).or_else(gossiped).unwrap_or_else(|| node.to_string())
    }
}

fn problem(problem: Problem) -> v1::FileProblem {
    let Problem { pointer, line, column, message, severity, .. } = problem;
    let severity = match severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
        Severity::Note => "note",
    };
    v1::FileProblem { pointer, line, column, severity: severity.to_owned(), message }
}

/// `error` with the name of the file that caused it.
fn at_file(mut error: Error, position: usize, count: usize) -> Error {
    let message = error.reason();
    let which = if count > 1 { format!("file {position} of {count}: ") } else { String::new() };
    error.message = format!("deploy: {which}{message}");
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_names_its_file_only_among_several() {
        for (position, count, expected) in [(1, 1, "deploy: it is empty"), (2, 3, "deploy: file 2 of 3: it is empty")] {
            let error = Error::new(ErrorKind::InvalidInput, "it is empty").in_operation("submit");
            assert_eq!(at_file(error, position, count).message, expected);
        }
    }
}
