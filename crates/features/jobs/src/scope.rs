//! The checks of scopes for jobs.
//!
//! Invariant: the handler receives the complete id of the checked job. A prefix could mean another one a moment later.

pub(crate) mod robots;

use fleet_core::Error;
use fleet_gateway::scope::{Answer, ScopedCall, edited, or_default};
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_model::since;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use fleet_submission::scope::{check_file, named_file, separate_id, usable_queue};

use crate::JobService;

/// Whether `job` is in the scope of the caller.
pub fn has_job(call: &ScopedCall, job: &v1::Job) -> bool {
    call.scope.has_jobs(&job.workflow, or_default(&job.queue, DEFAULT_QUEUE), &job.site)
}

/// The job that `name` means, if it is in the scope.
async fn find(call: &ScopedCall, name: &str) -> Result<v1::Job, Error> {
    let request = v1::GetJobRequest { job: name.to_owned(), brief: true, ..v1::GetJobRequest::default() };
    let job: v1::Job = call.read(Method::FleetGetJob, request).await?;
    call.require(has_job(call, &job), "job", name)?;
    Ok(job)
}

/// The id of the job that `name` means.
///
/// # Errors
/// If that job does not exist or is outside the scope.
pub async fn job(call: &ScopedCall, name: String) -> Result<String, Error> {
    Ok(job_id(&find(call, &name).await?.job_id).unwrap_or_default())
}

/// Like [`job`], for a caller who reads the job. A key with the role `robot` reads only some jobs.
async fn readable_job(service: &JobService, call: &ScopedCall, name: &str) -> Result<String, Error> {
    let job = find(call, name).await?;

    // A leader of the previous release does not say which jobs are for workers.
    if service.site.group().check_gate(since::GRANTS).is_ok() {
        robots::check_principal(&job, &call.caller(), call.own_site())?;
    }
    Ok(job_id(&job.job_id).unwrap_or_default())
}

pub(crate) async fn get_job(service: &JobService, call: &ScopedCall, mut request: v1::GetJobRequest) -> Answer {
    request.job = readable_job(service, call, &request.job).await?;
    Ok(call.pass(&request).await)
}

pub(crate) async fn watch_job(service: &JobService, call: &ScopedCall, mut request: v1::WatchJobRequest) -> Answer {
    request.job = readable_job(service, call, &request.job).await?;
    Ok(call.pass(&request).await)
}

pub(crate) async fn submit(service: &JobService, call: &ScopedCall, mut request: v1::SubmitRequest) -> Answer {
    usable_queue(call, or_default(&request.queue, DEFAULT_QUEUE)).await?;
    if !request.deployed.is_empty() {
        request.workflow = named_file(&service.submissions, call, &request.deployed).await?;
    }
    let named = check_file(&service.submissions, call, &request.workflow).await?.and_then(|targets| targets.site);
    // A job without a site would go to any site that has a robot for it.
    if request.site.is_empty() && !call.scope.sites.is_empty() {
        request.site = named.unwrap_or_else(|| call.own_site().to_string());
    }
    call.require_site(&request.site)?;
    separate_id(call, &mut request.job_id);
    Ok(call.pass(&request).await)
}

pub(crate) async fn list_jobs(call: &ScopedCall, request: v1::ListJobsRequest) -> Answer {
    let request = v1::ListJobsRequest { within: call.scope_message(), ..request };
    edited(call.pass(&request).await, |page: &mut v1::ListJobsResponse| page.jobs.retain(|job| has_job(call, job)))
        .await
}
