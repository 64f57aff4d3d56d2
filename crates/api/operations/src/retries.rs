//! Retries of ended jobs, and their previews.

pub mod changes;
pub mod views;

use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::retries;
use fleet_protocol::text::job_id;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use self::changes::Action;
use self::views::RetryPlans;
use crate::calls::Calls;
use crate::declaration::operations;
use crate::jobs::filter::Conditions;
use crate::jobs::views::SubmittedJob;

operations! {
    /// Continue an ended job as a new job that keeps its finished work, also with a corrected workflow or input
    RETRY: Retry => SubmittedJob = "job retry", FleetRetryJob, Post "/jobs/{job}/retry", retry;
    /// Show what the retries of jobs would keep and run, and which choices they need; changes nothing
    PREVIEW: Preview => RetryPlans = "job preview", FleetPreviewRetries, Post "/jobs/previews", preview, without_command;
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
    /// For a retry: ids of choices whose steps may run again. `job:again` runs a job again that has completed or was
    /// retried before.
    #[serde(default)]
    pub again: Vec<String>,
}

/// Where a retry starts, and what it corrects.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Options {
    /// The name or JSON pointer of a task repeats that task and all later ones. The default, `failed-task`, keeps all finished
    /// work.
    pub from: Option<String>,
    /// Repeat all steps, also finished ones.
    #[serde(default)]
    pub from_beginning: bool,
    #[serde(flatten)]
    pub corrections: Corrections,
}

impl Options {
    /// The options of a retry that keeps all finished work, unless it starts from the beginning.
    pub fn continuing(from_beginning: bool, corrections: Corrections) -> Self {
        Self { from: None, from_beginning, corrections }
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

async fn retry(calls: Calls, retry: Retry) -> Result<SubmittedJob, Error> {
    let options = v1::RetryOptions { new_job_id: calls.change_id().as_bytes().to_vec(), ..retry.options.read()? };
    if !retries::is_correcting(&options) {
        let request = retries::plain_request(retry.job, options);
        return Ok(SubmittedJob::from(&calls.fleet(FleetClient::retry_job, request).await?));
    }

    let response = calls.fleet(FleetClient::correct_jobs, retries::request(retry.job, options)).await?;
    let plan = retries::only_plan(response)?;
    let job_id = job_id(&plan.new_job_id).unwrap_or_default();
    Ok(SubmittedJob {
        job_id,
        existing: None,
        warnings: Vec::new(),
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

impl Preview {
    /// The preview of a retry of `job` without options.
    pub fn of(job: &str) -> Self {
        Self { jobs: vec![job.to_owned()], ..Self::default() }
    }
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
    Ok(RetryPlans::from(&calls.reworded(calls.fleet(FleetClient::preview_retries, request).await?)))
}
