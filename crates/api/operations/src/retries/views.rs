//! Plans of retries, and the results of changes of many jobs.

use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;
use crate::output::text;

/// Tasks that a list for people names. A job with code may have thousands.
const LISTED_MAX: usize = 30;

/// What the retry of one job does.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::RetryPlan>)]
pub struct RetryPlan {
    /// The job that is retried. If the named job was retried before, it is the latest retry.
    pub job_id: Option<String>,
    /// The workflow and version that the new job runs.
    pub workflow: Option<String>,
    /// Whether the new job keeps nothing.
    pub from_beginning: bool,
    pub kept: Vec<RetrySteps>,
    pub kept_later: Vec<RetrySteps>,
    pub repeated: Vec<RetrySteps>,
    pub runs: Vec<String>,
    pub choices: Vec<RetryChoice>,
    pub refusal: Option<String>,
    pub next_step: Option<String>,
}

/// The results of one task.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::RetrySteps>)]
pub struct RetrySteps {
    pub task: String,
    pub count: u64,
}

impl RetrySteps {
    /// The tasks of `all` for people, such as `pay (3 times), notify`. `number` writes a count.
    pub fn listed(all: &[Self], number: impl Fn(u64) -> String) -> String {
        let named = all.iter().take(LISTED_MAX).map(|Self { task, count }| match count {
            1 => task.clone(),
            _ => format!("{task} ({} times)", number(*count)),
        });
        let rest = (all.len() > LISTED_MAX).then(|| format!("and {} more", number((all.len() - LISTED_MAX) as u64)));
        named.chain(rest).collect::<Vec<_>>().join(", ")
    }
}

/// A choice between keeping a step and running it again.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::RetryChoice>)]
pub struct RetryChoice {
    pub id: String,
    pub reason: String,
    pub keep: Option<String>,
    pub again: String,
}

impl From<&v1::RetryChoice> for RetryChoice {
    fn from(choice: &v1::RetryChoice) -> Self {
        Self {
            id: choice.id.clone(),
            reason: choice.reason.clone(),
            keep: text(&choice.keep),
            again: choice.again.clone(),
        }
    }
}

impl From<&v1::RetryPlan> for RetryPlan {
    fn from(plan: &v1::RetryPlan) -> Self {
        let steps = |steps: &[v1::RetrySteps]| -> Vec<RetrySteps> {
            steps.iter().map(|steps| RetrySteps { task: steps.task.clone(), count: steps.count }).collect()
        };
        Self {
            job_id: job_id(&plan.job_id),
            workflow: text(&plan.workflow),
            from_beginning: plan.from_beginning,
            kept: steps(&plan.kept),
            kept_later: steps(&plan.kept_later),
            repeated: steps(&plan.repeated),
            runs: plan.runs.clone(),
            choices: plan.choices.iter().map(RetryChoice::from).collect(),
            refusal: text(&plan.refusal),
            next_step: text(&plan.next_step),
        }
    }
}

/// What the retries of several jobs would do.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct RetryPlans {
    /// The plan of each job.
    pub plans: Vec<RetryPlan>,
    /// Where the next call continues; `null` after the last one.
    pub next: Option<String>,
}

impl From<&v1::ChangeJobsResponse> for RetryPlans {
    fn from(response: &v1::ChangeJobsResponse) -> Self {
        Self { plans: response.plans.iter().map(RetryPlan::from).collect(), next: text(&response.next) }
    }
}

/// The result of changing the jobs that match a filter.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ChangeJobsResponse>)]
pub struct ChangedJobs {
    pub matched: u64,
    pub changed: u64,
    pub errors: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<String>,
    /// Where the next call continues; `null` after the last one.
    pub next: Option<String>,
}

impl From<&v1::ChangeJobsResponse> for ChangedJobs {
    fn from(response: &v1::ChangeJobsResponse) -> Self {
        Self {
            matched: response.matched,
            changed: response.changed,
            errors: response.errors.clone(),
            left: response.left.iter().filter_map(|job| job_id(job)).collect(),
            next: text(&response.next),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_list_counts_the_rest() {
        let steps: Vec<_> = (1..=5_000).map(|item| RetrySteps { task: format!("item-{item}"), count: 1 }).collect();
        let listed = |count: usize| RetrySteps::listed(&steps[..count], |number| number.to_string());
        assert!(listed(30).ends_with("item-29, item-30"));
        assert!(listed(5_000).ends_with("item-29, item-30, and 4970 more"));
    }

    #[test]
    fn changed_jobs_have_all_their_keys() {
        let response = v1::ChangeJobsResponse {
            matched: 5,
            changed: 4,
            next: "7".to_owned(),
            errors: vec!["ended".to_owned()],
            ..Default::default()
        };
        let expected = r#"{"matched":5,"changed":4,"errors":["ended"],"next":"7"}"#;
        assert_eq!(serde_json::to_string(&ChangedJobs::from(&response)).unwrap(), expected);
        let empty = r#"{"matched":0,"changed":0,"errors":[],"next":null}"#;
        assert_eq!(serde_json::to_string(&ChangedJobs::from(&v1::ChangeJobsResponse::default())).unwrap(), empty);
    }
}
