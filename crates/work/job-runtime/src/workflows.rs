//! The deployed workflows of jobs and child jobs, from this node's copy of the catalog, once that is up to date.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_model::jobs::record::{Author, Authorship, ChildJob, JobPrincipal, JobSpec};
use fleet_node::catalog::{Catalog, Freshness, WorkflowRow};
use fleet_workflow::machine::effect::WorkflowRequest;
use fleet_workflow::machine::event::ErrorObject;

use crate::Intake;

/// Time for a missing workflow to arrive from another node: copies are compared every second while there are changes.
const ARRIVES_WITHIN: Duration = Duration::from_secs(3);
/// The pause of a robot that cannot confirm its catalog.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(200);
/// The author of a version that was deleted while its job began. It has the fewest rights.
const UNKNOWN_AUTHOR: Author = Author { is_trusted: false, is_team: true, is_recent: true };

/// Finds workflows. A cheap handle.
#[derive(Clone)]
pub struct Workflows {
    freshness: Freshness,
    intake: Intake,
    records_teams: Arc<dyn Fn() -> bool + Send + Sync>,
}

impl Workflows {
    /// The workflows of the catalog that `freshness` keeps up to date, checked by `intake`. `records_teams` tells whether all
    /// nodes of the site can read the job of a team.
    pub fn new(freshness: Freshness, intake: Intake, records_teams: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        Self { freshness, intake, records_teams: Arc::new(records_teams) }
    }

    /// An author as the site's jobs can record it. Until all nodes are upgraded, none is a team, and none is recent.
    pub fn recordable(&self, author: Author) -> Author {
        if (self.records_teams)() { author } else { Author { is_team: false, is_recent: false, ..author } }
    }

    /// The author of the deployed version `row`.
    pub fn author(&self, row: &WorkflowRow) -> Author {
        self.recordable(Author { is_trusted: row.is_trusted, is_team: row.is_of_team, is_recent: row.is_recent })
    }

    /// The author of the definition of `spec`, if it is deployed or arrives soon.
    ///
    /// # Errors
    /// If the store failed.
    pub async fn awaited_author(self, spec: JobSpec) -> Result<Option<Author>, Error> {
        Ok(self.awaited_deployment(&spec).await?.map(|row| self.author(&row)))
    }

    /// What keeps the catalog up to date.
    pub fn freshness(&self) -> &Freshness {
        &self.freshness
    }

    fn catalog(&self) -> &Catalog {
        self.freshness.catalog()
    }

    /// The deployed version with the definition of `spec`, if this node has one.
    ///
    /// # Errors
    /// If the store failed.
    pub async fn deployment(&self, spec: &JobSpec) -> Result<Option<WorkflowRow>, Error> {
        let Some(row) = self.catalog().version(&spec.workflow) else { return Ok(None) };
        let digest = self.intake.definition_digest(row.digest, || self.catalog().file(&row.name)).await?;
        Ok((digest == Some(spec.definition)).then_some(row))
    }

    /// Like [`Self::deployment`], but waits briefly for a version that another node has just deployed.
    ///
    /// # Errors
    /// If the store failed.
    pub async fn awaited_deployment(&self, spec: &JobSpec) -> Result<Option<WorkflowRow>, Error> {
        let name = &spec.workflow;
        if self.catalog().version(name).is_none()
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
            let file = loop {
                match self.file(namespace, name, version.as_deref()).await {
                    // The child job needs a leader anyway, and the parent's lease limits the wait.
                    Err(error) if error.kind == ErrorKind::Unavailable => tokio::time::sleep(ASK_AGAIN_AFTER).await,
                    file => break file?,
                }
            };
            let mut child = self.intake.child(file, job, request.clone()).await?;
            let row = self.deployment(&child.spec).await?;
            let author = row.map_or_else(|| self.recordable(UNKNOWN_AUTHOR), |row| self.author(&row));
            // The log adds the name of the parent's principal.
            child.spec.principal = Authorship::Recorded(JobPrincipal::new(String::new(), author));
            Ok::<_, Error>(child)
        };
        found.await.map_err(|error| not_begun(&request, &error))
    }

    /// Like [`Self::file`], without the wait for a workflow that the site does not have.
    ///
    /// # Errors
    /// As [`Self::file`].
    pub async fn present_file(&self, namespace: &str, name: &str, version: Option<&str>) -> Result<Vec<u8>, Error> {
        self.freshness.file(namespace, name, version).await
    }

    /// The file of a workflow, in `version` or its latest release. If another node has just deployed it, waits briefly
    /// until it arrives.
    ///
    /// # Errors
    /// `NotFound` if it does not exist; `Unavailable` if the catalog may be outdated.
    pub async fn file(&self, namespace: &str, name: &str, version: Option<&str>) -> Result<Vec<u8>, Error> {
        self.freshness.require().await?;
        let mut changes = self.catalog().changes();
        let arrives = async {
            loop {
                changes.borrow_and_update();
                match self.catalog().workflow(namespace, name, version) {
                    Err(error) if error.kind == ErrorKind::NotFound => {}
                    found => return found,
                }
                if changes.changed().await.is_err() {
                    std::future::pending::<()>().await;
                }
            }
        };
        let found = tokio::time::timeout(ARRIVES_WITHIN, arrives).await;
        found.unwrap_or_else(|_| self.catalog().workflow(namespace, name, version)).map(|(_, file)| file)
    }
}

fn not_begun(request: &WorkflowRequest, error: &Error) -> ErrorObject {
    let (slug, status) = match error.kind {
        ErrorKind::NotFound => ("configuration", 404),
        ErrorKind::InvalidInput | ErrorKind::Unsupported => ("configuration", 400),
        _ => ("runtime", 500),
    };
    let why = match std::error::Error::source(error) {
        Some(cause) => format!("{}: {}", error.reason(), fleet_core::error::chain(cause)),
        None => error.reason().to_owned(),
    };
    let detail = format!("workflow {}/{}: {why}", request.namespace, request.name);
    ErrorObject::standard(slug, status, "workflow not begun", detail)
}
