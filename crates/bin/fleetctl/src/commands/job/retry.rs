//! The corrections and the preview of `job retry` and `deadletter retry`.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_operations::views::{self, RetryPlans, SubmittedJob};
use fleet_protocol::pb::v1;
use fleet_protocol::{FleetClient, retries};

use crate::error::Failure;
use crate::input::read_flag;
use crate::render;
use crate::session::Session;

/// What differs between an ended job and its retry.
#[derive(Args, Debug)]
pub(crate) struct Corrections {
    /// Run this deployed version of the workflow, or `latest` [default: the definition of the job]
    #[arg(long, value_name = "VERSION", value_parser = NonEmptyStringValueParser::new())]
    workflow_version: Option<String>,
    /// Replace the input: JSON, @FILE, or - for standard input
    #[arg(long, value_name = "JSON")]
    input: Option<String>,
    /// Change members of the input, such as '{"country": "DE"}'; null removes a member
    #[arg(long, value_name = "JSON", conflicts_with = "input")]
    input_patch: Option<String>,
    /// Answer a choice: its steps count as done. `*` answers all choices about finished steps
    #[arg(long, value_name = "CHOICE")]
    keep: Vec<String>,
    /// Answer a choice: its steps may run again
    #[arg(long, value_name = "CHOICE")]
    again: Vec<String>,
    /// Show what is kept, what runs and what needs a choice, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
}

impl Corrections {
    /// The options of a retry from the beginning.
    pub(crate) fn options(self) -> Result<v1::RetryOptions, Error> {
        let json = |name: &str, given: Option<String>| {
            let value = given.map(|given| read_flag(name, "", &given)).transpose()?;
            Ok::<_, Error>(value.map(|value| value.to_string().into_bytes()).unwrap_or_default())
        };
        Ok(v1::RetryOptions {
            workflow_version: self.workflow_version.unwrap_or_default(),
            input: json("input", self.input)?,
            input_patch: json("input-patch", self.input_patch)?,
            keep: self.keep,
            again: self.again,
            ..v1::RetryOptions::default()
        })
    }
}

/// Retries `job`, and prints the id of the new job.
pub(super) async fn one(
    session: &Session,
    client: &FleetClient,
    job: String,
    options: v1::RetryOptions,
) -> Result<(), Failure> {
    let client = client.for_retries();
    let options = v1::RetryOptions { new_job_id: JobId::generate().as_bytes().to_vec(), ..options };
    let response = match retries::is_correcting(&options) {
        false => session.call(client.retry_job(retries::plain_request(job, options))).await?,
        true => {
            let plan = retries::only_plan(session.call(client.change_jobs(retries::request(job, options))).await?)?;
            render::say(&described(&plan));
            v1::SubmitResponse { job_id: plan.new_job_id, existing: false }
        }
    };
    let text = || views::job_id(&response.job_id).unwrap_or_default();
    Ok(render::data(session.format, &SubmittedJob::from(&response), text)?)
}

/// Prints the plans for the jobs that `request` selects. The exit code is 1 if a retry would be refused.
pub(crate) async fn preview(
    session: &Session,
    client: &FleetClient,
    mut request: v1::ChangeJobsRequest,
) -> Result<(), Failure> {
    let (client, mut all) = (client.for_retries(), v1::ChangeJobsResponse::default());
    loop {
        let response = session.call(client.preview_retries(request.clone())).await?;
        all.plans.extend(response.plans);
        request.page = response.next;
        if request.page.is_empty() {
            break;
        }
    }
    let text = || match all.plans.is_empty() {
        true => "No job matches.".to_owned(),
        false => all.plans.iter().map(described).collect::<Vec<_>>().join("\n\n"),
    };
    render::data(session.format, &RetryPlans::from(&all), text)?;
    match all.plans.iter().all(|plan| plan.refusal.is_empty()) {
        true => Ok(()),
        false => Err(Failure::Printed(ErrorKind::FailedPrecondition)),
    }
}

/// The lines about one plan.
fn described(plan: &v1::RetryPlan) -> String {
    let steps = |steps: &[v1::RetrySteps]| {
        let named = steps.iter().map(|steps| match steps.count {
            1 => steps.task.clone(),
            count => format!("{} ({count} times)", steps.task),
        });
        named.collect::<Vec<_>>().join(", ")
    };
    let mut rows = vec![
        ("job", views::job_id(&plan.job_id).unwrap_or_default()),
        ("workflow", plan.workflow.clone()),
        (
            "keeps",
            if plan.from_beginning { "nothing; it starts from the beginning".to_owned() } else { steps(&plan.kept) },
        ),
        ("runs next", plan.runs.join(", ")),
        ("keeps later", steps(&plan.kept_later)),
        ("repeats", steps(&plan.repeated)),
    ];
    for choice in &plan.choices {
        rows.push(("needs a choice", choice.reason.clone()));
        rows.extend((!choice.keep.is_empty()).then(|| ("", format!("--keep {}: {}", choice.id, choice.keep))));
        rows.push(("", format!("--again {}: {}", choice.id, choice.again)));
    }
    if plan.choices.is_empty() {
        rows.extend([("refused", plan.refusal.clone()), ("next", plan.next_step.clone())]);
    }
    rows.retain(|(_, text)| !text.is_empty());
    render::list(&rows)
}
