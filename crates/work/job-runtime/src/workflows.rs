//! The deployed workflows of jobs and child jobs, from this node's copy of the catalog.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_node::catalog::{Catalog, WorkflowRow};
use fleet_store::record::{ChildJob, JobPrincipal, JobSpec};
use fleet_workflow::machine::effect::WorkflowRequest;
use fleet_workflow::machine::event::ErrorObject;

use crate::Intake;

/// Time for a missing workflow to arrive from another node: copies are compared every second while there are changes.
const ARRIVES_WITHIN: Duration = Duration::from_secs(3);

/// Tells whether all nodes of the site can read the principal of a job.
type HasPrincipals = dyn Fn() -> Result<bool, Error> + Send + Sync;

/// Finds workflows. A cheap handle.
#[derive(Clone)]
pub struct Workflows {
    catalog: Catalog,
    intake: Intake,
    has_principals: Option<Arc<HasPrincipals>>,
}

impl Workflows {
    /// The workflows of `catalog`, checked by `intake`.
    pub fn new(catalog: Catalog, intake: Intake) -> Self {
        Self { catalog, intake, has_principals: None }
    }

    /// The same, for a robot: its child jobs get a principal once the site `has_principals`.
    #[must_use]
    pub fn with_principals(self, has_principals: impl Fn() -> Result<bool, Error> + Send + Sync + 'static) -> Self {
        Self { has_principals: Some(Arc::new(has_principals)), ..self }
    }

    /// The deployed version with the definition of `spec`, if this node has one.
    ///
    /// # Errors
    /// If the store failed.
    pub async fn deployment(&self, spec: &JobSpec) -> Result<Option<WorkflowRow>, Error> {
        let Some(row) = self.catalog.version(&spec.workflow) else { return Ok(None) };
        let digest = self.intake.definition_digest(row.digest, || self.catalog.file(&row.name)).await?;
        Ok((digest == Some(spec.definition)).then_some(row))
    }

    /// Like [`Self::deployment`], but waits briefly for a version that another node has just deployed.
    ///
    /// # Errors
    /// If the store failed.
    pub async fn awaited_deployment(&self, spec: &JobSpec) -> Result<Option<WorkflowRow>, Error> {
        let name = &spec.workflow;
        if self.catalog.version(name).is_none()
            && let Err(error) = self.file(&name.namespace, &name.name, Some(&name.version)).await
            && error.kind != ErrorKind::NotFound
        {
            return Err(error);
        }
        self.deployment(spec).await
    }

    /// The job `job`, which runs the workflow named by `request`.
    pub(super) async fn find(&self, job: JobId, request: WorkflowRequest) -> Result<ChildJob, ErrorObject> {
        let found = async {
            let WorkflowRequest { namespace, name, version, .. } = &request;
            let file = self.file(namespace, name, version.as_deref()).await?;
            let mut child = self.intake.child(file, job, request.clone()).await?;
            if self.has_principals.as_ref().map_or(Ok(false), |has| has())? {
                let may_use_secrets = self.deployment(&child.spec).await?.is_some_and(|row| row.is_trusted);
                // The log adds the name of the parent's principal.
                child.spec.principal = Some(JobPrincipal { name: String::new(), may_use_secrets });
            }
            Ok::<_, Error>(child)
        };
        found.await.map_err(|error| not_begun(&request, &error))
    }

    /// The file of a workflow, in `version` or its latest release. If another node has just deployed it, waits briefly
    /// until it arrives.
    ///
    /// # Errors
    /// `NotFound` if it does not exist.
    pub async fn file(&self, namespace: &str, name: &str, version: Option<&str>) -> Result<Vec<u8>, Error> {
        let mut changes = self.catalog.changes();
        let arrives = async {
            loop {
                changes.borrow_and_update();
                match self.catalog.workflow(namespace, name, version) {
                    Err(error) if error.kind == ErrorKind::NotFound => {}
                    found => return found,
                }
                if changes.changed().await.is_err() {
                    std::future::pending::<()>().await;
                }
            }
        };
        let found = tokio::time::timeout(ARRIVES_WITHIN, arrives).await;
        found.unwrap_or_else(|_| self.catalog.workflow(namespace, name, version)).map(|(_, file)| file)
    }
}

fn not_begun(request: &WorkflowRequest, error: &Error) -> ErrorObject {
    let (slug, status) = match error.kind {
        ErrorKind::NotFound => ("configuration", 404),
        ErrorKind::InvalidInput | ErrorKind::Unsupported => ("configuration", 400),
        _ => ("runtime", 500),
    };
    let why = fleet_core::error::chain(error);
    let why = why.strip_prefix("submit: ").unwrap_or(&why);
    let detail = format!("workflow {}/{}: {why}", request.namespace, request.name);
    ErrorObject::standard(slug, status, "workflow not begun", detail)
}
