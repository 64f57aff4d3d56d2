//! Retries of ended jobs, and their previews.

use crate::views::{RetryPlans, SubmittedJob, job_id};
use fleet_core::{Error, JobId};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::retries;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use super::changes::Action;
use super::filter::Conditions;
use crate::calls::{Calls, outdated};
use crate::declaration::operations;

operations! {
    /// Run an ended job again as a new job: from the beginning, or with its finished work and a corrected workflow or input
    RETRY: Retry => SubmittedJob = "job retry", FleetRetryJob, Post "/jobs/{job}/retry", retry;
    /// Show what the retries of jobs would keep and run, and which choices they need; changes nothing
    PREVIEW: Preview => RetryPlans = "job preview", FleetPreviewRetries, Post "/jobs/previews", preview;
}

/// What differs between an ended job and its retry. These members need the action `job.correct`.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Corrections {
    /// For a retry: run this deployed version of the workflow, or `latest`.
    #[serde(default)]
    pub workflow_version: String,
    /// For a retry: replace the input.
    pub input: Option<Value>,
    /// For a retry: change members of the input (JSON Merge Patch); `null` removes a member.
    pub input_patch: Option<Value>,
    /// For a retry: ids of choices whose steps count as done. `*` answers all choices about finished steps.
    #[serde(default)]
    pub keep: Vec<String>,
    /// For a retry: ids of choices whose steps may run again.
    #[serde(default)]
    pub again: Vec<String>,
}

/// Where a retry starts, and what it corrects.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Options {
    /// `failed-task` keeps all finished work. The name or JSON pointer of a task repeats that task and all later ones. The
    /// default is `failed-task` with a correction or choice, and otherwise to repeat all steps.
    pub from: Option<String>,
    /// Repeat all steps, also with a correction.
    #[serde(default)]
    pub from_beginning: bool,
    #[serde(flatten)]
    pub corrections: Corrections,
}

impl Options {
    /// The options of a retry that keeps all finished work, unless it starts from the beginning.
    pub fn continuing(from_beginning: bool, corrections: Corrections) -> Self {
        Self { from: (!from_beginning).then(|| retries::FAILED.to_owned()), from_beginning, corrections }
    }

    /// The options as nodes expect them.
    ///
    /// # Errors
    /// `InvalidInput` if they name two starts, or an empty one.
    pub fn read(self) -> Result<v1::RetryOptions, Error> {
        let json = |value: Option<Value>| value.map(|value| value.to_string().into_bytes()).unwrap_or_default();
        let Corrections { workflow_version, input, input_patch, keep, again } = self.corrections;
        let (input, input_patch) = (json(input), json(input_patch));
        let options = v1::RetryOptions { workflow_version, input, input_patch, keep, again, ..Default::default() };
        retries::starting(options, self.from, self.from_beginning)
    }
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Retry {
    /// Id of the job, or a unique prefix.
    pub job: String,
    #[serde(flatten)]
    pub options: Options,
}

/// Release 0.1.0 does not read `from`, and so misses the id in it.
fn explain_unknown_start(error: Error) -> Error {
    if error.message.ends_with("the new id is not 16 bytes") {
        outdated("the job can only be retried from the beginning")
    } else {
        error
    }
}

const UNCHECKED: &str = "a node has an older program, so the site has not checked whether child jobs repeat their work";

/// Adds a warning to the `response` to a decision about jobs if an older node has not checked their child jobs.
pub(crate) fn warn_if_unchecked(mut response: v1::ChangeJobsResponse) -> v1::ChangeJobsResponse {
    if response.matched > 0 && !response.checked_children {
        response.warnings.push(UNCHECKED.to_owned());
        for plan in &mut response.plans {
            plan.warnings.push(UNCHECKED.to_owned());
        }
    }
    response
}

async fn retry(calls: Calls, retry: Retry) -> Result<SubmittedJob, Error> {
    let options = v1::RetryOptions { new_job_id: JobId::generate().as_bytes().to_vec(), ..retry.options.read()? };
    if !retries::is_correcting(&options) {
        let request = retries::plain_request(retry.job, options);
        let mut response = calls.fleet(FleetClient::retry_job, request).await.map_err(explain_unknown_start)?;
        if !response.checked_children {
            response.warnings.push(UNCHECKED.to_owned());
        }
        return Ok(SubmittedJob::from(&response));
    }

    let response = calls.fleet(FleetClient::correct_jobs, retries::request(retry.job, options)).await?;
    let plan = retries::only_plan(warn_if_unchecked(response))?;
    let job_id = job_id(&plan.new_job_id).unwrap_or_default();
    Ok(SubmittedJob {
        job_id,
        existing: None,
        warnings: plan.warnings.clone(),
        outcome: None,
        plan: Some(Box::new((&plan).into())),
    })
}

#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
pub struct Preview {
    /// Ids of jobs, or unique prefixes.
    #[serde(default)]
    pub jobs: Vec<String>,
    /// Conditions for the jobs, instead of ids. Without `state`, they select failed jobs.
    pub filter: Option<Conditions>,
    #[serde(flatten)]
    pub options: Options,
    /// `next` of the previous response.
    #[serde(default)]
    pub page: String,
}

async fn preview(calls: Calls, preview: Preview) -> Result<RetryPlans, Error> {
    let request = v1::ChangeJobsRequest {
        filter: preview.filter.map(|conditions| conditions.narrowed(Action::Retry)).transpose()?.map(Into::into),
        action: v1::JobsAction::Retry.into(),
        page: preview.page,
        jobs: preview.jobs,
        retry: Some(preview.options.read()?),
        ..v1::ChangeJobsRequest::default()
    };
    Ok(RetryPlans::from(&calls.reworded(warn_if_unchecked(calls.fleet(FleetClient::preview_retries, request).await?))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_that_cannot_continue_jobs_needs_an_upgrade() {
        let advice = |message: &str| {
            explain_unknown_start(Error::new(fleet_core::ErrorKind::InvalidInput, message.to_owned())).next_step
        };
        assert!(advice("retry a job: the new id is not 16 bytes").is_some_and(|step| step.starts_with("Upgrade")));
        assert_eq!(advice("retry a job: it has no such task"), None);
    }

    #[test]
    fn decision_of_an_old_node_has_a_warning() {
        for (matched, checked_children, expected) in [(1, false, 1), (1, true, 0), (0, false, 0)] {
            let plans = vec![v1::RetryPlan::default()];
            let response =
                warn_if_unchecked(v1::ChangeJobsResponse { matched, checked_children, plans, ..Default::default() });
            assert_eq!([response.warnings.len(), response.plans[0].warnings.len()], [expected; 2]);
        }
    }
}
