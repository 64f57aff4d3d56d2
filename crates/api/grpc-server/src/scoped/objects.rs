//! The checks of scopes for workflows, reports and schedules.

use std::collections::BTreeSet;

use fleet_core::{Error, ErrorKind};
use fleet_job_runtime::Targets;
use fleet_node::catalog::latest;
use fleet_operations::workflows::without_version;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::scope::Scope;
use fleet_store::record::schedule::SCHEDULES_QUEUE;
use fleet_trust::access::{self, Protocol};
use fleet_trust::caller::PeerIdentity;
use prost::Message;

use super::{Answer, Call, or};
use crate::elsewhere::other_site_meant;
use crate::functions::ALL_TENANTS;

/// Most workflows that are checked for one file.
const DESCENDANTS_MAX: usize = 256;

/// The refusal of a `workflow` that may start any other. One call in a program gives this right to all its workflows.
fn unlisted_children(scope: &Scope, workflow: &str) -> Error {
    scope
        .refusal(format_args!("`{workflow}` does not list its child workflows and could run any, so it"))
        .with_next_step("Set `children` on every workflow of its program. Use `[]` for one that starts none.")
}

impl Call {
    /// Checks a workflow file with the workflows that it runs. `None` if the request has no file.
    pub(super) async fn file(&self, file: &[u8]) -> Result<Option<Targets>, Error> {
        if file.is_empty() {
            return Ok(None);
        }
        let targets = self.sources.service.intake.targets(file.to_vec()).await?;
        self.namespace(&targets.workflow)?;
        targets.site.iter().try_for_each(|site| self.site(site))?;
        if !self.scope.namespaces.is_empty() {
            self.descendants(targets.clone()).await?;
        }
        Ok(Some(targets))
    }

    /// Checks the workflows that the stored `definition` of a job or schedule runs. Its author may have had a wider scope.
    pub(super) async fn stored(&self, definition: Vec<u8>) -> Result<(), Error> {
        if self.scope.namespaces.is_empty() || definition.is_empty() {
            return Ok(());
        }
        self.descendants(self.sources.service.intake.targets(definition).await?).await
    }

    /// Checks the namespaces of all workflows that `first` runs, also through others.
    async fn descendants(&self, first: Targets) -> Result<(), Error> {
        let (mut open, mut seen) = (vec![first], BTreeSet::new());
        while let Some(targets) = open.pop() {
            if targets.loads_functions {
                let refusal = self.scope.refusal("a downloaded function could run any workflow, so it");
                return Err(refusal.with_next_step("Copy the function into `use.functions`."));
            }
            if targets.has_any_child {
                return Err(unlisted_children(&self.scope, &targets.workflow));
            }
            if targets.uses_graphs && targets.workflow.split('/').next() == Some(ALL_TENANTS) {
                let refusal = self
                    .scope
                    .refusal(format_args!("a workflow in `{ALL_TENANTS}` can use the graphs of every tenant, so it"));
                return Err(refusal.with_next_step("Put the workflow into the namespace of its tenant."));
            }
            for child in targets.children {
                self.namespace(&child)?;
                if seen.insert(child.clone()) {
                    open.extend(self.deployed(&child).await?);
                }
                if seen.len() > DESCENDANTS_MAX {
                    return Err(self
                        .scope
                        .refusal(format_args!("a workflow that runs more than {DESCENDANTS_MAX} others")));
                }
            }
        }
        Ok(())
    }

    /// Where a deployed workflow starts jobs; `None` if it is not deployed.
    async fn deployed(&self, workflow: &str) -> Result<Option<Targets>, Error> {
        let Some(file) = self.sources.service.file_if_deployed(workflow).await? else { return Ok(None) };
        self.sources.service.intake.targets(file).await.map(Some)
    }

    /// All queues and sites share a namespace. So only a scope that names it may change its workflows.
    pub(super) fn own_namespace(&self, workflow: &str) -> Result<(), Error> {
        self.require(!self.scope.namespaces.is_empty(), "a change of the workflows in", workflow)?;
        self.namespace(workflow)
    }

    /// The state of a namespace belongs to no queue.
    pub(super) fn change_state(&self, request: &v1::ChangeStateRequest) -> Result<(), Error> {
        self.require(!self.scope.namespaces.is_empty() || self.scope.queues.is_empty(), "namespace", "*")?;
        self.namespace(&request.namespace)
    }

    pub(super) async fn deploy(&self, request: v1::DeployRequest) -> Answer {
        for file in &request.files {
            let Some(targets) = self.file(file).await? else { continue };
            self.own_namespace(&targets.workflow)?;
            if let Some(queue) = &targets.schedule_queue {
                self.usable_queue_at(targets.site.as_deref(), queue).await?;
            }
            // The new version replaces or removes the schedule of the last one.
            self.schedule(&targets.workflow).await?;
            self.deployed(&targets.workflow)
                .await?
                .and_then(|last| last.site)
                .map_or(Ok(()), |site| self.site(&site))?;
        }
        // The schedules of a namespace can be in queues and at sites that the scope hides.
        let hides_schedules = !self.scope.queues.is_empty() || !self.scope.sites.is_empty();
        self.edited(&self.message, |response: &mut v1::DeployResponse| {
            response.workflows.iter_mut().filter(|_| hides_schedules).for_each(|one| one.pinned_schedules.clear());
            response.workflows.iter_mut().for_each(|one| self.hide_sites(one.history.as_mut()));
        })
        .await
    }

    /// Removes the sites outside the scope from `history`.
    pub(super) fn hide_sites(&self, history: Option<&mut v1::StartHistory>) {
        let Some(history) = history else { return };
        history.schedule_sites.retain(|site| self.scope.has_site(site));
        for trigger in &mut history.triggers {
            trigger.sites.retain(|site| site.is_empty() || self.scope.has_site(site));
        }
    }

    /// The settings of a trigger's schedule need the same action as those of any other schedule.
    pub(super) async fn put_trigger(&self, request: v1::PutTriggerRequest) -> Result<(), Error> {
        if request.schedule.is_some() {
            let identity = PeerIdentity::of_request(&self.head.extensions);
            access::check(Protocol::Client, Method::FleetPutSchedule.path(), &identity)?;
        }
        if self.scope.is_unlimited() { Ok(()) } else { self.file(&request.workflow).await.map(drop) }
    }

    /// Accepted jobs may run the latest version of the workflow later. So the version that becomes the latest must be in the
    /// scope too.
    pub(super) async fn delete_workflow(&self, request: v1::DeleteWorkflowRequest) -> Result<(), Error> {
        let v1::DeleteWorkflowRequest { namespace, name, version } = request;
        self.own_namespace(&namespace)?;
        let mut versions = self.sources.service.deployed_versions(&namespace, &name);
        if latest(&versions).is_none_or(|row| row.name.version != version) {
            return Ok(());
        }
        versions.retain(|row| row.name.version != version);
        let Some(next) = latest(&versions) else { return Ok(()) };
        let Some(targets) = self.deployed(&next.name.to_string()).await? else { return Ok(()) };
        self.descendants(targets).await.map_err(|mut error| {
            error.message = format!("{} would become the latest version: {}", next.name, error.message);
            error.with_next_step(format!("Delete {} first.", next.name))
        })
    }

    pub(super) async fn list_workflows(&self) -> Answer {
        let is_own = |workflow: &v1::Workflow| self.scope.has_namespace(&workflow.namespace);
        let request = v1::ListWorkflowsRequest { within: self.scope_message(), ..self.request()? };
        self.edited(&request.encode_to_vec(), |page: &mut v1::ListWorkflowsResponse| page.workflows.retain(is_own))
            .await
    }

    /// A team gets the counts of its own jobs. They are stored by workflow, so a scope with queues gets none.
    pub(super) async fn report(&self) -> Answer {
        if self.scope.has_whole_sites() {
            return Ok(self.pass(&self.message).await);
        }
        let (mut request, refusal) =
            (self.request::<v1::GetReportRequest>()?, || self.scope.refusal("the report for namespace `*`"));
        if !request.jobs_only || !self.scope.queues.is_empty() {
            return Err(refusal());
        }
        request.namespaces.iter().try_for_each(|name| self.namespace(name))?;
        if request.namespaces.is_empty() {
            request.namespaces.clone_from(&self.scope.namespaces);
        }
        let mut is_limited = false;
        let check = |report: &mut v1::SiteReport| is_limited = report.namespaces == request.namespaces;
        let answer = self.edited(&request.encode_to_vec(), check).await?;
        // A node of an earlier release reports the whole site.
        if is_limited { Ok(answer) } else { Err(refusal()) }
    }

    fn has_schedule(&self, schedule: &v1::Schedule) -> bool {
        self.scope.has_jobs(&schedule.workflow, schedule.plan.as_ref().map_or("", |plan| plan.queue()), &schedule.site)
    }

    /// The schedule `name`, also if it is outside the scope.
    async fn find_schedule(&self, name: &str) -> Result<Option<v1::Schedule>, Error> {
        if name.is_empty() {
            return Ok(None);
        }
        let request = v1::ListSchedulesRequest { name: name.to_owned(), ..v1::ListSchedulesRequest::default() };
        let found: v1::ListSchedulesResponse = match self.read(Method::FleetListSchedules, request).await {
            Err(error) if error.kind == ErrorKind::NotFound => return Ok(None),
            found => found?,
        };
        Ok(found.schedules.into_iter().next())
    }

    /// Refuses a schedule outside the scope. Returns whether the schedule exists.
    pub(super) async fn schedule(&self, name: &str) -> Result<bool, Error> {
        let Some(schedule) = self.find_schedule(name).await? else { return Ok(false) };
        self.require(self.has_schedule(&schedule), "schedule", name).map(|()| true)
    }

    /// The same for a caller that wants to create the schedule.
    async fn new_schedule(&self, name: &str) -> Result<bool, Error> {
        let Some(schedule) = self.find_schedule(name).await? else { return Ok(false) };
        if self.has_schedule(&schedule) {
            return Ok(true);
        }
        let refusal = self.scope.refusal(format_args!("the name is taken: schedule `{name}`"));
        Err(refusal.with_next_step("Choose another name."))
    }

    /// Checks the workflows that the jobs of the existing schedule `name` run, also in the latest release if the
    /// schedule follows it or `will_follow` it.
    async fn schedule_jobs(&self, name: &str, will_follow: bool) -> Result<(), Error> {
        let request = v1::ListSchedulesRequest { name: name.to_owned(), definition: true, ..Default::default() };
        let found: v1::ListSchedulesResponse = self.read(Method::FleetListSchedules, request).await?;
        for schedule in found.schedules.iter().filter(|_| !self.scope.namespaces.is_empty()) {
            let workflow = without_version(&schedule.workflow);
            if schedule.plan.as_ref().is_some_and(v1::SchedulePlan::follow_latest) {
                if let Some(latest) = self.deployed(workflow).await? {
                    self.descendants(latest).await?;
                }
            } else if will_follow {
                // The service waits for a missing release, so this check waits too.
                match self.sources.service.deployed_file(workflow).await {
                    Err(error) if error.kind == ErrorKind::NotFound => {}
                    file => self.stored(file?).await?,
                }
            }
        }
        self.stored(found.definition).await
    }

    pub(super) async fn put_schedule(&self, request: v1::PutScheduleRequest) -> Result<(), Error> {
        let exists =
            if request.create { self.new_schedule(&request.name).await? } else { self.schedule(&request.name).await? };
        // The schedules of deployed workflows have such names.
        if !exists && request.name.contains('/') {
            self.namespace(&request.name)?;
        }
        if exists && request.workflow.is_empty() {
            self.schedule_jobs(&request.name, request.plan.as_ref().is_some_and(v1::SchedulePlan::follow_latest))
                .await?;
        }
        let targets = self.file(&request.workflow).await?;
        let (site, of_file) = targets.map(|targets| (targets.site, targets.schedule_queue)).unwrap_or_default();
        // The service would send the request there, where the name may belong to another schedule.
        let called =
            other_site_meant(&self.head.headers, &self.sources.site)?.unwrap_or_else(|| self.sources.site.clone());
        if let Some(site) = site.filter(|site| site != called.as_str()) {
            return Err(Error::new(ErrorKind::InvalidInput, format!("the workflow runs at site {site}"))
                .with_next_step(format!("Add `--site {site}`.")));
        }
        match request.plan.and_then(|plan| plan.queue) {
            None if exists && !request.deployed && !request.create => Ok(()),
            queue => self.usable_queue(or(&queue.or(of_file).unwrap_or_default(), SCHEDULES_QUEUE)).await,
        }
    }

    /// The schedule of a trigger keeps the trigger's events within the namespace of its workflow.
    async fn check_schedule_deletion(&self, name: &str) -> Result<(), Error> {
        let request = v1::ListSchedulesRequest { name: name.to_owned(), ..Default::default() };
        let found: v1::ListSchedulesResponse = self.read(Method::FleetListSchedules, request).await?;
        if !found.schedules.iter().any(|schedule| schedule.of_trigger) {
            return Ok(());
        }

        let refusal = self.scope.refusal(format_args!(
            "deleting schedule `{name}` would stop its trigger, which only an administrator can connect again, so it"
        ));
        Err(refusal.with_next_step(format!(
            "Run `fleetctl schedule pause {name}`, or ask an administrator to delete trigger `{name}`."
        )))
    }

    pub(super) async fn control_schedule(&self) -> Answer {
        let mut request: v1::ControlScheduleRequest = self.request()?;
        let starts_jobs = matches!(
            request.action(),
            v1::ScheduleAction::Trigger | v1::ScheduleAction::Resume | v1::ScheduleAction::Backfill
        );
        let exists = self.schedule(&request.name).await?;
        if exists && starts_jobs {
            self.schedule_jobs(&request.name, false).await?;
        }
        if exists && request.action() == v1::ScheduleAction::Delete {
            self.check_schedule_deletion(&request.name).await?;
        }

        self.separate(&mut request.job_id);
        Ok(self.pass(&request.encode_to_vec()).await)
    }

    pub(super) async fn list_schedules(&self) -> Answer {
        let request = v1::ListSchedulesRequest { within: self.scope_message(), ..self.request()? };
        self.schedule(&request.name).await?;
        self.edited(&request.encode_to_vec(), |page: &mut v1::ListSchedulesResponse| {
            page.schedules.retain(|one| self.has_schedule(one))
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_names_the_workflow_without_a_list_of_children() {
        let error = unlisted_children(&Scope::default(), "shop/laptop");
        assert!(error.message.starts_with("`shop/laptop` does not list"), "{error}");
    }
}
