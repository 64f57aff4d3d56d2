//! Words and errors about retries that nodes and clients share. Pure.

use fleet_core::{Error, ErrorKind};

use crate::pb::v1;
use crate::text::job_id;

/// The name that calls to nodes have for the failed task.
pub const FAILED: &str = "failed";
/// The id of the choice that runs a job again although it has completed, was retried before, or was denied an approval.
pub const JOB_AGAIN: &str = "job:again";

/// The task that a user names with `from`, as nodes expect it. Flags of queues call the failed task `failed-task`.
fn first_task(from: String) -> String {
    if from == "failed-task" { FAILED.to_owned() } else { from }
}

/// `options` with the start that a user has named. Without one, a retry keeps all finished work.
///
/// # Errors
/// `InvalidInput` if the user has named two starts, or an empty one.
pub fn starting(
    options: v1::RetryOptions,
    from: Option<String>,
    from_beginning: bool,
) -> Result<v1::RetryOptions, Error> {
    let from = match from {
        Some(task) if from_beginning || task.is_empty() => {
            return Err(Error::new(
                ErrorKind::InvalidInput,
                "a retry starts either at a named task or at the beginning",
            ));
        }
        Some(task) => first_task(task),
        None if from_beginning => String::new(),
        None => FAILED.to_owned(),
    };
    Ok(v1::RetryOptions { from, ..options })
}

/// `request` as a retry with `options`. It has them only if `ChangeJobs` cannot express them.
pub fn with_options(request: v1::ChangeJobsRequest, options: v1::RetryOptions) -> v1::ChangeJobsRequest {
    match is_correcting(&options) || !matches!(options.from.as_str(), "" | FAILED) {
        true => v1::ChangeJobsRequest { retry: Some(options), ..request },
        false => v1::ChangeJobsRequest { from_beginning: options.from.is_empty(), ..request },
    }
}

/// Whether `options` need more than the calls `RetryJob` and `ChangeJobs`, which every release has.
pub fn is_correcting(options: &v1::RetryOptions) -> bool {
    let v1::RetryOptions { workflow_version, input, input_patch, keep, again, .. } = options;
    !(workflow_version.is_empty() && input.is_empty() && input_patch.is_empty() && keep.is_empty() && again.is_empty())
}

/// The request of `RetryJob` for `job` with `options` that correct nothing.
pub fn plain_request(job: String, options: v1::RetryOptions) -> v1::RetryJobRequest {
    let v1::RetryOptions { from: task, new_job_id, .. } = options;
    match task.is_empty() {
        true => v1::RetryJobRequest { job, new_job_id, from: None },
        false => v1::RetryJobRequest { job, new_job_id: Vec::new(), from: Some(v1::RetryFrom { task, new_job_id }) },
    }
}

/// The request of `CorrectJobs` or `PreviewRetries` for one job.
pub fn request(job: String, options: v1::RetryOptions) -> v1::ChangeJobsRequest {
    let action = v1::JobsAction::Retry.into();
    v1::ChangeJobsRequest { jobs: vec![job], action, retry: Some(options), ..v1::ChangeJobsRequest::default() }
}

/// The only plan in the `response` to [`request`].
///
/// # Errors
/// `Internal` if it has none.
pub fn only_plan(mut response: v1::ChangeJobsResponse) -> Result<v1::RetryPlan, Error> {
    response.plans.pop().ok_or_else(|| Error::new(ErrorKind::Internal, "retry a job: the response has no plan"))
}

/// Why a job with these open `choices` cannot continue.
pub fn open_choices(choices: &[v1::RetryChoice]) -> String {
    let reasons: Vec<&str> = choices.iter().map(|choice| choice.reason.as_str()).collect();
    format!("it needs a choice, because {}", reasons.join(", and "))
}

/// The error for a `plan` with a refusal.
pub fn refusal(plan: &v1::RetryPlan) -> Error {
    let message = format!("cannot continue job {}: {}", job_id(&plan.job_id).unwrap_or_default(), plan.refusal);
    let flags = |choice: &v1::RetryChoice| {
        let v1::RetryChoice { id, keep, again, .. } = choice;
        let keep = if keep.is_empty() { String::new() } else { format!("`--keep {id}` ({keep}) or ") };
        format!("Add {keep}`--again {id}` ({again}).")
    };
    let next_step = match plan.next_step.as_str() {
        "" => plan.choices.iter().map(flags).collect::<Vec<_>>().join(" "),
        next_step => next_step.to_owned(),
    };
    Error::new(ErrorKind::FailedPrecondition, message).with_next_step(next_step)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_keeps_finished_work_by_default() {
        let start = |from_beginning| starting(v1::RetryOptions::default(), None, from_beginning).unwrap().from;
        assert_eq!([start(false), start(true)], [FAILED, ""]);
    }

    #[test]
    fn retry_accepts_both_names_of_the_failed_task() {
        for (from, expected) in [("failed-task", "failed"), ("failed", "failed"), ("/do/0/pay", "/do/0/pay")] {
            assert_eq!(first_task(from.to_owned()), expected);
        }
    }
}
