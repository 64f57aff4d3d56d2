//! The catalog of workflows.

pub mod earlier;
pub mod folders;
pub(crate) mod guards;
pub mod start;
mod trigger_sites;
pub mod views;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::catalog_client::CatalogClient;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::validation::{FileReport, Validation};
use self::views::{DeletedWorkflow, DeployedWorkflows, Workflow, Workflows};
use crate::calls::Calls;
use crate::declaration::operations;
use crate::workflow_names::without_version;

operations! {
    /// Deploy workflows, all or none; a `schedule` or `start` in them is created or changed
    DEPLOY: Deployment => DeployedWorkflows = "workflow deploy", CatalogDeploy, Post "/workflows", deploy;
    /// List deployed workflows
    LIST: List => Workflows = "workflow list", CatalogListWorkflows, Get "/workflows", list;
    /// Show a deployed workflow with its file
    GET: Which => Workflow = "workflow get", CatalogGetWorkflow, Get "/workflows/{namespace}/{name}", get;
    /// Check workflow files for errors without deploying them
    VALIDATE: Files => Validation = "validate", CatalogCheckFiles, Post "/workflows/check", check;
    /// Delete a version of a workflow; its jobs continue
    DELETE: Which => DeletedWorkflow = "workflow delete", CatalogDeleteWorkflow, Delete "/workflows/{namespace}/{name}", delete;
}

/// What the site reads in the file `workflow`, without deploying it.
///
/// # Errors
/// If the file is invalid, or the site does not respond.
pub async fn preview(calls: &Calls, workflow: Vec<u8>) -> Result<v1::ObjectPreview, Error> {
    calls.fleet(FleetClient::preview_object, v1::PreviewObjectRequest { workflow, ..Default::default() }).await
}

fn wrong(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

/// The sorted names of the workflows that have these `versions`.
pub fn names(versions: &[Workflow]) -> Vec<&str> {
    let names: std::collections::BTreeSet<&str> = versions.iter().map(|one| without_version(&one.workflow)).collect();
    names.into_iter().collect()
}

/// The release after the highest of `versions`.
pub fn next_version<'a>(versions: impl Iterator<Item = &'a str>) -> String {
    let numbers = |version: &str| {
        let core = version.split(['-', '+']).next().unwrap_or_default();
        let mut numbers = core.split('.').map(|number| number.parse::<u64>().unwrap_or_default());
        [numbers.next(), numbers.next(), numbers.next()].map(Option::unwrap_or_default)
    };
    let [major, minor, patch] = versions.map(numbers).max().unwrap_or_default();
    format!("{major}.{minor}.{}", patch.saturating_add(1))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Deployment {
    /// The definitions as text, JSON or YAML, at most 1 MiB each and 2 MiB together.
    pub files: Vec<String>,
}

async fn deploy(calls: Calls, deployment: Deployment) -> Result<DeployedWorkflows, Error> {
    let files = deployment.files.into_iter().map(String::into_bytes).collect();
    let response = calls
        .fleet_once(CatalogClient::deploy, v1::DeployRequest { files, applies_starts: true, pauses_schedules: false })
        .await?;

    let mut all = DeployedWorkflows::from(&response.workflows[..]);
    for (deployed, message) in all.workflows.iter_mut().zip(&response.workflows) {
        let applied = Box::pin(start::apply(&calls, deployed, message)).await;
        deployed.start_error = applied.err().map(|error| match &error.next_step {
            Some(next_step) => format!("{}. {next_step}", error.message),
            None => error.message.clone(),
        });
    }
    Ok(all)
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Files {
    /// The definitions as text, JSON or YAML, at most 1 MiB each and 2 MiB together.
    pub files: Vec<String>,
}

async fn check(calls: Calls, files: Files) -> Result<Validation, Error> {
    let files = files.files.into_iter().map(String::into_bytes).collect();
    let response = calls.fleet_once(CatalogClient::check_files, v1::CheckFilesRequest { files }).await?;
    let named = response.files.iter().enumerate();
    Ok(Validation::new(named.map(|(index, file)| FileReport::of(&format!("files[{index}]"), file)).collect()))
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
pub struct List {
    /// Only workflows of this namespace.
    #[serde(default)]
    pub namespace: String,
    /// Include the files, for an export.
    #[serde(skip)]
    pub with_files: bool,
}

async fn list(calls: Calls, List { namespace, with_files }: List) -> Result<Workflows, Error> {
    let (mut workflows, mut page) = (Vec::new(), String::new());
    loop {
        let request =
            v1::ListWorkflowsRequest { namespace: namespace.clone(), page, limit: 0, with_files, within: None };
        let response = calls.fleet_once(CatalogClient::list_workflows, request).await?;
        workflows.extend(response.workflows);
        page = response.next;
        if page.is_empty() {
            return Ok(if with_files { Workflows::with_files(&workflows) } else { Workflows::from(&workflows[..]) });
        }
    }
}

#[derive(Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct Which {
    /// Namespace of the workflow.
    pub namespace: String,
    /// Name of the workflow.
    pub name: String,
    /// Version of the workflow. To read, the default is the latest release.
    #[serde(default)]
    pub version: String,
}

async fn get(calls: Calls, which: Which) -> Result<Workflow, Error> {
    let Which { namespace, name, version } = which;
    let request = v1::GetWorkflowRequest { namespace, name, version, confirmed: false };
    Ok(Workflow::with_file(&calls.fleet_once(CatalogClient::get_workflow, request).await?))
}

async fn delete(calls: Calls, which: Which) -> Result<DeletedWorkflow, Error> {
    let Which { namespace, name, version } = which;
    if version.is_empty() {
        return Err(wrong("version: it is required, because only single versions can be deleted"));
    }
    let request = v1::DeleteWorkflowRequest { namespace, name, version };
    calls.fleet_once(CatalogClient::delete_workflow, request.clone()).await?;
    Ok(DeletedWorkflow::from(&request))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_version_follows_the_highest() {
        assert_eq!(next_version(["1.9.0", "1.10.2-rc.1", "x", "1.0.7"].into_iter()), "1.10.3");
    }
}
