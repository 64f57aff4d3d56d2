//! The checks of scopes for retries and for changes of many jobs.
//!
//! A retry runs a stored definition again, whose author may have had a wider scope. So its workflows are checked too.

use fleet_core::Error;
use fleet_gateway::scope::{Answer, ScopedCall, edited, own_response};
use fleet_jobs::scope::{has_job, job};
use fleet_protocol::methods::Method;
use fleet_protocol::pages::limits::PAGE_ITEMS_MAX;
use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use fleet_submission::Submissions;
use fleet_submission::scope::{check_file, check_stored, separate_id};
use fleet_workflow::dsl::run::LATEST;

use crate::{Retries, bulk};

/// Jobs that one call with a filter changes.
const CHANGED_MAX: u32 = 100;

/// Checks the workflows that the `jobs` run, before they run again, perhaps in another `version`. A job may be continued
/// with the definition of its latest retry.
async fn retried(submissions: &Submissions, call: &ScopedCall, jobs: &[String], version: &str) -> Result<(), Error> {
    let mut names: Vec<String> = jobs.iter().filter(|_| !call.scope.namespaces.is_empty()).cloned().collect();
    while let Some(job) = names.pop() {
        let request = v1::GetJobRequest { job, brief: true, definition: true, ..Default::default() };
        let job: v1::Job = call.read(Method::FleetGetJob, request).await?;
        names.extend(job.resolution.and_then(|resolution| job_id(&resolution.retried_as)));
        check_stored(submissions, call, job.definition).await?;
        let name = job.workflow.split_once(':').map_or(job.workflow.as_str(), |(name, _)| name);
        let corrected = match version {
            "" => continue,
            LATEST => name.to_owned(),
            version => format!("{name}:{version}"),
        };
        check_file(submissions, call, &submissions.deployed_file(&corrected).await?).await?;
    }
    Ok(())
}

pub(crate) async fn retry(retries: &Retries, call: &ScopedCall, mut request: v1::RetryJobRequest) -> Answer {
    request.job = job(call, request.job).await?;
    retried(&retries.submissions, call, std::slice::from_ref(&request.job), "").await?;
    separate_id(call, request.from.as_mut().map_or(&mut request.new_job_id, |from| &mut from.new_job_id));
    Ok(call.pass(&request).await)
}

/// Replaces a filter by the ids of the matching jobs in the scope, one page at a time.
pub(crate) async fn change_jobs(retries: &Retries, call: &ScopedCall, mut request: v1::ChangeJobsRequest) -> Answer {
    bulk::check(&request)?;
    if let Some(retry) = &mut request.retry {
        separate_id(call, &mut retry.new_job_id);
    }
    let version = request.retry.as_ref().map(|retry| retry.workflow_version.clone()).unwrap_or_default();
    let is_retry = request.action() == v1::JobsAction::Retry;
    if !request.jobs.is_empty() {
        for name in &mut request.jobs {
            *name = job(call, name.clone()).await?;
        }
        if is_retry {
            retried(&retries.submissions, call, &request.jobs, &version).await?;
        }
        return Ok(call.pass(&request).await);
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
        within: call.scope_message(),
        ..v1::ListJobsRequest::default()
    };
    let v1::ListJobsResponse { jobs, next, .. } = call.read(Method::FleetListJobs, search).await?;
    request.jobs = jobs.iter().filter(|job| has_job(call, job)).filter_map(|job| job_id(&job.job_id)).collect();
    if is_count || request.jobs.is_empty() {
        let counted = v1::ChangeJobsResponse { matched: request.jobs.len() as u64, next, ..Default::default() };
        return Ok(own_response(counted));
    }
    if is_retry {
        retried(&retries.submissions, call, &request.jobs, &version).await?;
    }
    edited(call.pass(&request).await, |changed: &mut v1::ChangeJobsResponse| changed.next = next).await
}
