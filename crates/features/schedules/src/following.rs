//! Schedules that follow the latest release of their workflow, and those that keep an older one.
//!
//! A schedule always stores a definition, so its ticks need no catalog. The leader replaces that definition when its copy of
//! the catalog changes, wherever the change was made.
//!
//! Invariant: no playbook is taken over in this way, because its jobs have the rights of a person who has seen it.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::SCHEDULES_MAX;
use fleet_core::{Error, ErrorKind, WorkflowName};
use fleet_model::command::Action;
use fleet_model::jobs::record::{Authorship, JobPrincipal};
use fleet_model::schedules;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{Schedule, SchedulePlan};
use fleet_node::JobRequest;
use fleet_node::catalog::{WorkflowRow, latest, order, versions};
use fleet_site_access::{next_beat, read_failed};
use fleet_store::Content;
use fleet_submission::job_request;

use crate::Schedules;
use crate::service::find;

/// The interval at which a node looks whether it leads, and whether the catalog has changed.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Most schedules that a deployment names for one workflow.
const PINNED_SHOWN_MAX: usize = 100;
const ALL: usize = SCHEDULES_MAX as usize;

/// The latest release of `workflow` among all `rows`, if it has a higher version.
pub(super) fn newer<'a>(rows: &'a [WorkflowRow], workflow: &WorkflowName) -> Option<&'a WorkflowName> {
    latest(versions(rows, workflow)).map(|row| &row.name).filter(|name| order(name, workflow).is_lt())
}

/// Why `workflow` cannot be followed, if `rows` have no version of it.
pub(super) fn missing(rows: &[WorkflowRow], workflow: &WorkflowName) -> Option<String> {
    versions(rows, workflow).is_empty().then(|| not_deployed(workflow).message)
}

fn not_deployed(workflow: &WorkflowName) -> Error {
    refused(format!("{}/{} is not deployed, so it has no latest release", workflow.namespace, workflow.name))
}

fn refused(message: String) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

/// Whether `error` stays until somebody changes the schedule or deploys another version.
fn is_lasting(error: &Error) -> bool {
    matches!(error.kind, ErrorKind::InvalidInput | ErrorKind::Unsupported)
}

impl Schedules {
    /// Updates the schedules whenever this node leads.
    pub(crate) async fn follow_releases(self: Arc<Self>) {
        let mut changes = self.submissions.catalog.changes();
        // The term in which the schedules were compared with the present catalog.
        let mut compared = None;
        loop {
            tokio::select! {
                changed = changes.changed() => match changed {
                    Ok(()) => compared = None,
                    Err(_) => return,
                },
                () = next_beat(LOOK_EVERY) => {}
            }

            let Some(term) = self.site.group().serving_term() else { continue };
            if compared == Some(term) {
                continue;
            }
            match self.update_followers().await.and(self.update_needs().await) {
                Ok(()) => compared = Some(term),
                Err(error) => {
                    let error = fleet_core::error::chain(&error);
                    tracing::warn!(%error, "cannot give schedules the latest release of their workflow");
                }
            }
        }
    }

    /// For each of the `deployed` workflows, the schedules that keep a lower version. `rows` are all workflows.
    pub fn pinned_schedules(&self, rows: &[WorkflowRow], deployed: &[WorkflowName]) -> Result<Vec<Vec<String>>, Error> {
        let reader = self.site.reader()?;
        let mut pinned = vec![Vec::new(); deployed.len()];
        for (name, schedule) in schedules::list(&reader, None, ALL).map_err(read_failed)? {
            // The deployment itself changes the schedule in the file, and this node may not have applied that yet.
            let Some(newer) = newer(rows, &schedule.plan.spec.workflow).filter(|_| !schedule.is_deployed) else {
                continue;
            };
            let Some(place) = deployed.iter().position(|one| one == newer) else { continue };
            if pinned[place].len() < PINNED_SHOWN_MAX && !schedules::follows(&reader, &name).map_err(read_failed)? {
                pinned[place].push(name);
            }
        }
        Ok(pinned)
    }

    /// Refuses to let a schedule with `plan` follow its workflow. `has_file`: the request names the workflow.
    pub(super) async fn check_follower(&self, plan: &SchedulePlan, has_file: bool) -> Result<(), Error> {
        let WorkflowName { namespace, name, .. } = &plan.spec.workflow;
        // Waits for a workflow that another node has just deployed.
        match self.submissions.deployed_file(&format!("{namespace}/{name}")).await {
            Err(error) if error.kind == ErrorKind::NotFound => {}
            found => drop(found?),
        }
        let rows = self.submissions.deployed_versions(namespace, name);
        match self.latest_job(&rows, plan).await?.filter(|_| has_file) {
            None => Ok(()),
            Some(job) => {
                let message = format!("this is not the latest release, {}, which it follows", job.spec.workflow);
                Err(refused(message)
                    .with_next_step("Name the workflow without a version, or switch `--follow-latest` off."))
            }
        }
    }

    /// Why the schedule with `plan`, which follows its workflow, does not run the latest release; empty if it does or will.
    pub(super) async fn follow_error(&self, rows: &[WorkflowRow], plan: &SchedulePlan) -> Result<String, Error> {
        match self.next_version(rows, plan).await {
            Err(error) if is_lasting(&error) => Ok(error.message),
            next => next.map(|_| String::new()),
        }
    }

    async fn update_followers(&self) -> Result<(), Error> {
        let names = schedules::following(&self.site.reader()?, ALL).map_err(read_failed)?;
        let rows = if names.is_empty() { Vec::new() } else { self.submissions.catalog.workflows(None) };
        let mut result = Ok(());
        for name in names {
            // The error of one schedule does not delay the others.
            result = result.and(self.update_follower(&rows, &name).await);
        }
        result
    }

    /// Gives the schedule `name` the latest release, unless its jobs could not run that.
    pub(super) async fn update_follower(&self, rows: &[WorkflowRow], name: &str) -> Result<(), Error> {
        let Schedule { plan, .. } = find(&self.site.reader()?, name)?;
        let job = match self.next_version(rows, &plan).await {
            Ok(Some(job)) => job,
            Err(error) if is_lasting(&error) => {
                tracing::warn!(schedule = name, error = error.message, "a schedule keeps its version of the workflow");
                return Ok(());
            }
            other => return other.map(drop),
        };
        let definition = self.site.store_content(job.definition).await?;
        let (name, from) = (name.to_owned(), plan.spec.definition);
        let command = ScheduleCommand::ChangeVersion { name, from, spec: job.spec, definition };
        match self.site.propose(Action::Schedule(Box::new(command))).await {
            // Somebody else has just changed the schedule, and updates it afterwards.
            Err(error) if error.kind == ErrorKind::FailedPrecondition => Ok(()),
            changed => changed.map(drop),
        }
    }

    /// As [`Self::latest_job`], if the input of `plan` matches its schema.
    async fn next_version(&self, rows: &[WorkflowRow], plan: &SchedulePlan) -> Result<Option<JobRequest>, Error> {
        let Some(job) = self.latest_job(rows, plan).await? else { return Ok(None) };
        self.check_plan_input(plan, Content::Inline(job.definition.clone())).await?;
        Ok(Some(job))
    }

    /// A job of the latest release among `rows`, with the principal of `plan`. `None` if `plan` runs that release.
    async fn latest_job(&self, rows: &[WorkflowRow], plan: &SchedulePlan) -> Result<Option<JobRequest>, Error> {
        let workflow = &plan.spec.workflow;
        let row = latest(versions(rows, workflow)).ok_or_else(|| not_deployed(workflow))?;
        let file = self.submissions.catalog.file(&row.name)?.ok_or_else(|| not_deployed(workflow))?;
        if plan.spec.mandate().is_some() || !self.submissions.intake.targets(file.clone()).await?.functions.is_empty() {
            return Err(refused("a schedule cannot follow the releases of a playbook".to_owned()));
        }
        let mut job = self.submissions.intake.take(job_request(file)).await?;
        if let Some(site) = job.site.as_ref().filter(|site| **site != self.submissions.own_site) {
            return Err(refused(format!("{} runs at site {site}", row.name)));
        }
        job.spec.principal =
            Authorship::Recorded(JobPrincipal::new(plan.spec.principal_name(), self.submissions.workflows.author(row)));
        Ok(Some(job).filter(|job| job.spec.definition != plan.spec.definition))
    }
}
