//! The checks of scopes for jobs and their approvals.
//!
//! Invariant: the service receives the complete id of the checked object. A prefix could mean another one a moment later.

use fleet_core::{Error, JobId};
use fleet_protocol::methods::Method;
use fleet_protocol::pages::limits::PAGE_ITEMS_MAX;
use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use fleet_store::record::DEFAULT_QUEUE;
use fleet_trust::caller::PeerIdentity;
use fleet_workflow::dsl::run::LATEST;
use prost::Message;
use uuid::{Uuid, Version};

use super::{Answer, Call, or, robots};
use crate::elsewhere::message::good;
use crate::fleet::bulk;

/// Jobs that one call with a filter changes.
const CHANGED_MAX: u32 = 100;

impl Call {
    fn has_job(&self, job: &v1::Job) -> bool {
        self.scope.has_jobs(&job.workflow, or(&job.queue, DEFAULT_QUEUE), &job.site)
    }

    /// The id of the job that `name` means, if it is in the scope.
    async fn job(&self, name: &str) -> Result<String, Error> {
        let request = v1::GetJobRequest { job: name.to_owned(), brief: true, ..v1::GetJobRequest::default() };
        let job: v1::Job = self.read(Method::FleetGetJob, request).await?;
        self.require(self.has_job(&job), "job", name)?;
        // A leader of the previous release does not say which jobs are for workers.
        if robots::reads_job(&self.head.extensions) && self.sources.service.keeps_teams_apart() {
            robots::check_principal(&job, &PeerIdentity::of_request(&self.head.extensions), &self.sources.site)?;
        }
        Ok(job_id(&job.job_id).unwrap_or_default())
    }

    pub(super) async fn about_job<Asked: Message + Default>(&self, field: fn(&mut Asked) -> &mut String) -> Answer {
        let mut request = self.request()?;
        let name = field(&mut request);
        *name = self.job(name).await?;
        Ok(self.pass(&request.encode_to_vec()).await)
    }

    /// Replaces a derived id for a new job by one that only this scope has. The caller could otherwise take the id that a child
    /// job or an idempotency key of another namespace will have.
    pub(super) fn separate(&self, id: &mut Vec<u8>) {
        if let Ok(derived) = Uuid::from_slice(id)
            && derived.get_version() == Some(Version::Custom)
        {
            *id = JobId::of_child(JobId::from_bytes(derived.into_bytes()), &self.scope.to_string()).as_bytes().to_vec();
        }
    }

    /// Checks the workflows that the `jobs` run, before they run again, perhaps in another `version`. A job may be continued
    /// with the definition of its latest retry.
    async fn retried(&self, jobs: &[String], version: &str) -> Result<(), Error> {
        let mut names: Vec<String> = jobs.iter().filter(|_| !self.scope.namespaces.is_empty()).cloned().collect();
        while let Some(job) = names.pop() {
            let request = v1::GetJobRequest { job, brief: true, definition: true, ..Default::default() };
            let job: v1::Job = self.read(Method::FleetGetJob, request).await?;
            names.extend(job.resolution.and_then(|resolution| job_id(&resolution.retried_as)));
            self.stored(job.definition).await?;
            let name = job.workflow.split_once(':').map_or(job.workflow.as_str(), |(name, _)| name);
            let corrected = match version {
                "" => continue,
                LATEST => name.to_owned(),
                version => format!("{name}:{version}"),
            };
            self.file(&self.sources.service.deployed_file(&corrected).await?).await?;
        }
        Ok(())
    }

    pub(super) async fn retry(&self) -> Answer {
        let mut request: v1::RetryJobRequest = self.request()?;
        request.job = self.job(&request.job).await?;
        self.retried(std::slice::from_ref(&request.job), "").await?;
        self.separate(request.from.as_mut().map_or(&mut request.new_job_id, |from| &mut from.new_job_id));
        Ok(self.pass(&request.encode_to_vec()).await)
    }

    /// The file of a deployed workflow in the scope.
    async fn named_file(&self, workflow: &str) -> Result<Vec<u8>, Error> {
        self.namespace(workflow)?;
        self.sources.service.deployed_file(workflow).await
    }

    pub(super) async fn submit(&self) -> Answer {
        let mut request: v1::SubmitRequest = self.request()?;
        self.usable_queue(or(&request.queue, DEFAULT_QUEUE)).await?;
        if !request.deployed.is_empty() {
            request.workflow = self.named_file(&request.deployed).await?;
        }
        let named = self.file(&request.workflow).await?.and_then(|targets| targets.site);
        // A job without a site would go to any site that has a robot for it.
        if request.site.is_empty() && !self.scope.sites.is_empty() {
            request.site = named.unwrap_or_else(|| self.sources.site.to_string());
        }
        self.site(&request.site)?;
        self.separate(&mut request.job_id);
        Ok(self.pass(&request.encode_to_vec()).await)
    }

    pub(super) async fn add_jobs(&self) -> Answer {
        let mut request: v1::AddJobsRequest = self.request()?;
        let name = or(&request.queue, DEFAULT_QUEUE).to_owned();
        self.usable_queue(&name).await?;
        let mut named = Some(request.deployed.clone()).filter(|deployed| !deployed.is_empty());
        if named.is_none() && request.workflow.is_empty() {
            named = self.workflow_of_queue(name).await?;
        }
        if let Some(workflow) = named {
            request.workflow = self.named_file(&workflow).await?;
            request.deployed = workflow;
        }
        self.file(&request.workflow).await?;
        request.items.iter_mut().for_each(|item| self.separate(&mut item.job_id));
        request.file.iter_mut().for_each(|file| self.separate(&mut file.batch_id));
        Ok(self.pass(&request.encode_to_vec()).await)
    }

    async fn workflow_of_queue(&self, name: String) -> Result<Option<String>, Error> {
        let request = v1::ListQueuesRequest { name, namespaces: Vec::new() };
        let found: v1::ListQueuesResponse = self.read(Method::FleetListQueues, request).await?;
        Ok(found.queues.into_iter().find_map(|queue| queue.rules?.workflow))
    }

    pub(super) async fn item_schema(&self) -> Answer {
        let name = or(&self.request::<v1::GetItemSchemaRequest>()?.queue, DEFAULT_QUEUE).to_owned();
        self.queue(&name)?;
        if let Some(workflow) = self.workflow_of_queue(name).await? {
            self.namespace(&workflow)?;
        }
        Ok(self.pass(&self.message).await)
    }

    pub(super) async fn list_batches(&self) -> Answer {
        let request = v1::ListBatchesRequest { within: self.scope_message(), ..self.request()? };
        self.queue(&request.queue)?;
        let keep_own =
            |page: &mut v1::ListBatchesResponse| page.batches.retain(|batch| self.scope.has_namespace(&batch.workflow));
        self.edited(&request.encode_to_vec(), keep_own).await
    }

    pub(super) async fn list_rows(&self) -> Answer {
        let request: v1::ListRowsRequest = self.request()?;
        self.queue(&request.queue)?;
        let page: v1::ListRowsResponse = self.read(Method::FleetListRows, request.clone()).await?;
        let is_own = page.batch.as_ref().is_some_and(|batch| self.scope.has_namespace(&batch.workflow));
        self.require(is_own, "batch", &request.batch)?;
        Ok(good(&page.encode_to_vec()))
    }

    pub(super) async fn list_jobs(&self) -> Answer {
        let request = v1::ListJobsRequest { within: self.scope_message(), ..self.request()? };
        self.edited(&request.encode_to_vec(), |page: &mut v1::ListJobsResponse| {
            page.jobs.retain(|job| self.has_job(job))
        })
        .await
    }

    /// Replaces a filter by the ids of the matching jobs in the scope, one page at a time.
    pub(super) async fn change_jobs(&self) -> Answer {
        let mut request: v1::ChangeJobsRequest = self.request()?;
        bulk::check(&request)?;
        if let Some(retry) = &mut request.retry {
            self.separate(&mut retry.new_job_id);
        }
        let version = request.retry.as_ref().map(|retry| retry.workflow_version.clone()).unwrap_or_default();
        let is_retry = request.action() == v1::JobsAction::Retry;
        if !request.jobs.is_empty() {
            for name in &mut request.jobs {
                *name = self.job(name).await?;
            }
            if is_retry {
                self.retried(&request.jobs, &version).await?;
            }
            return Ok(self.pass(&request.encode_to_vec()).await);
        }
        let (filter, is_count) = (request.filter.take().unwrap_or_default(), request.action() == v1::JobsAction::Count);
        let search = v1::ListJobsRequest {
            states: filter.states.clone(),
            workflow: filter.workflow.clone(),
            limit: match request.limit {
                _ if is_count => PAGE_ITEMS_MAX,
                0 => CHANGED_MAX,
                limit => limit.min(CHANGED_MAX),
            },
            page: std::mem::take(&mut request.page),
            filter: Some(filter),
            within: self.scope_message(),
            ..v1::ListJobsRequest::default()
        };
        let v1::ListJobsResponse { jobs, next, .. } = self.read(Method::FleetListJobs, search).await?;
        request.jobs = jobs.iter().filter(|job| self.has_job(job)).filter_map(|job| job_id(&job.job_id)).collect();
        if is_count || request.jobs.is_empty() {
            let counted = v1::ChangeJobsResponse { matched: request.jobs.len() as u64, next, ..Default::default() };
            return Ok(good(&counted.encode_to_vec()));
        }
        if is_retry {
            self.retried(&request.jobs, &version).await?;
        }
        self.edited(&request.encode_to_vec(), |changed: &mut v1::ChangeJobsResponse| changed.next = next).await
    }

    pub(super) async fn claim_job(&self) -> Answer {
        let mut request: v1::ClaimJobRequest = self.request()?;
        if let ("", [only]) = (request.queue.as_str(), &self.scope.queues[..]) {
            request.queue.clone_from(only);
        }
        if request.queue.is_empty() && !self.scope.queues.is_empty() {
            return Err(self.scope.refusal("a claim in any queue").with_next_step("Name one of your queues."));
        }
        self.queue(&request.queue)?;
        request.namespaces.iter().try_for_each(|namespace| self.namespace(namespace))?;
        if request.namespaces.is_empty() {
            request.namespaces.clone_from(&self.scope.namespaces);
        }
        Ok(self.pass(&request.encode_to_vec()).await)
    }

    fn has_approval(&self, approval: &v1::Approval) -> bool {
        self.scope.has_jobs(&approval.workflow, &approval.queue, &approval.site)
    }

    /// The id of the approval that `name` means, if it is in the scope.
    async fn approval(&self, name: &str) -> Result<String, Error> {
        if name.is_empty() {
            return Err(fleet_site_access::not_found("approval", name));
        }
        let request = v1::ListApprovalsRequest { approval: name.to_owned(), ..v1::ListApprovalsRequest::default() };
        let mut found: v1::ListApprovalsResponse = self.read(Method::FleetListApprovals, request).await?;
        let approval = found.approvals.pop().unwrap_or_default();
        self.require(self.has_approval(&approval), "approval", name)?;
        Ok(job_id(&approval.approval_id).unwrap_or_default())
    }

    pub(super) async fn list_approvals(&self) -> Answer {
        let request = v1::ListApprovalsRequest { within: self.scope_message(), ..self.request()? };
        if !request.approval.is_empty() {
            self.approval(&request.approval).await?;
        }
        self.edited(&request.encode_to_vec(), |page: &mut v1::ListApprovalsResponse| {
            page.approvals.retain(|one| self.has_approval(one))
        })
        .await
    }

    pub(super) async fn decide_approval(&self) -> Answer {
        let mut request: v1::DecideApprovalRequest = self.request()?;
        request.approval = self.approval(&request.approval).await?;
        Ok(self.pass(&request.encode_to_vec()).await)
    }
}
