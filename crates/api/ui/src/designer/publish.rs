//! Runs and deploys the text of the designer.

use std::sync::Arc;

use fleet_core::names::TEST_SUFFIX;
use fleet_core::{Error, ErrorKind};
use fleet_operations::jobs::SUBMIT;
use fleet_operations::views::Workflow;
use fleet_operations::workflows::next_version;
use fleet_operations::workflows::{self, Deployment, List, Which};
use maud::{Markup, html};
use serde_json::{Map, Value, json};

use super::draft::{Draft, Name};
use super::preview::{Preview, Results};
use super::request::DRY_RUN;
use crate::heavy;
use crate::parts::{notice, text};
use crate::visit::Visit;

/// The result of a command.
#[derive(Default)]
pub(super) struct Outcome {
    pub(super) notice: Markup,
    /// The id of the new job.
    pub(super) job: Option<String>,
    /// The address of the designer for the workflow that was deployed.
    pub(super) deployed: Option<String>,
}

impl Outcome {
    fn failed(error: &Error) -> Self {
        Self { notice: notice::error(error, html! {}), ..Self::default() }
    }

    fn invalid(verb: &str) -> Self {
        let error = Error::new(ErrorKind::InvalidInput, format!("cannot {verb} a workflow with errors"));
        Self::failed(&error.with_next_step("Correct the errors that are marked in the form and in the source."))
    }
}

fn success(title: Markup, details: Markup) -> Markup {
    html! { div.notice.completed { p { strong { (title) } " " (details) } } }
}

pub(super) async fn run(visit: &Visit, draft: &Draft) -> Outcome {
    let input = match (&draft.workflow, &draft.input) {
        (None, _) => return Outcome::invalid("run"),
        (_, Err(reason)) => return Outcome::failed(&Error::new(ErrorKind::InvalidInput, reason)),
        (_, Ok(input)) => input,
    };
    submit(visit, draft.workflow.as_ref().map(|workflow| workflow.source.clone()).unwrap_or_default(), input.clone())
        .await
}

/// Runs the selected task with the data that the page shows for it.
pub(super) async fn run_task(visit: &Visit, draft: &Arc<Draft>, results: Results) -> Outcome {
    if draft.workflow.is_none() {
        return Outcome::invalid("run");
    }
    let (draft, now_ms) = (Arc::clone(draft), visit.now_ms());
    let build = move || {
        let samples = (draft.request.data == DRY_RUN).then_some(draft.request.samples.as_str());
        let preview = Preview::new(&draft, &results, samples, now_ms);
        let input = preview.input_for_trial().map_err(|reason| format!("cannot run the task alone: {reason}"))?;
        let file = draft.workflow.as_ref().map_or(&Value::Null, |workflow| &workflow.source);
        let workflow = fleet_editor::trial::workflow(file, &draft.request.selected, input, &preview.variables);
        Ok::<_, String>((workflow.map_err(|error| error.to_string())?, preview.workflow_input.clone()))
    };
    match heavy::run(build).await.and_then(|built| built.map_err(|why| Error::new(ErrorKind::FailedPrecondition, why)))
    {
        Ok((workflow, input)) => match submit(visit, workflow, input).await {
            Outcome { job: Some(job), .. } => Outcome { job: Some(job), ..Outcome::default() },
            failed => failed,
        },
        Err(error) => Outcome::failed(&error),
    }
}

/// Submits `workflow` with a version that marks its job as a test run.
async fn submit(visit: &Visit, mut workflow: Value, input: Value) -> Outcome {
    if let Some(Value::String(version)) = workflow.pointer_mut("/document/version") {
        version.push_str(TEST_SUFFIX);
    }
    let members = [("file".to_owned(), json!(workflow.to_string())), ("input".to_owned(), input)];
    match visit.submit(SUBMIT, Map::from_iter(members)).await {
        Ok(job) => {
            let id = &job.job_id;
            let link = html! { a href=(visit.to("/jobs").below(id)) { "Open job " (text::short_id(id)) } };
            Outcome { notice: success(html! { "The job is submitted." }, link), job: Some(job.job_id), deployed: None }
        }
        Err(error) => Outcome::failed(&error),
    }
}

pub(super) async fn deploy(visit: &Visit, draft: &Draft) -> Outcome {
    let (Some(name), Some(_)) = (&draft.name, &draft.workflow) else { return Outcome::invalid("deploy") };
    let result = match visit.call(workflows::DEPLOY, Deployment { files: vec![draft.request.source.clone()] }).await {
        Ok(mut deployed) => deployed.workflows.pop(),
        Err(error) if error.kind == ErrorKind::Conflict => return version_exists(visit, name).await,
        Err(error) => return Outcome::failed(&error),
    };
    let Some(result) = result else {
        return Outcome::failed(&Error::new(ErrorKind::Internal, "the site has deployed no workflow"));
    };
    let title = html! {
        (text::name(&result.workflow)) @if result.new { " is deployed." } @else { " was already deployed." }
    };
    let details = html! {
        @if let Some(change) = &result.schedule { "Schedule: " (change) ". " }
        a href=(visit.to("/workflows").below(&name.namespace).below(&name.name)) { "Open the workflow" } " to run it, or to be notified when it fails."
    };
    let notice = html! {
        (success(title, details))
        @if let Some(error) = &result.schedule_error {
            (notice::warning(html! { "The schedule is unchanged" }, text::message(error), html! {}))
        }
        @if !result.pinned_schedules.is_empty() {
            (notice::warning(html! { "Schedules or triggers keep an older version" }, html! {
                @for name in &result.pinned_schedules { a href=(visit.to("/schedules").below(name)) { (text::name(name)) } " " }
            }, html! {}))
        }
    };
    let address = visit.to("/designer").with("workflow", name).with("version", &name.version);
    Outcome { notice, job: None, deployed: Some(address.to_string()) }
}

async fn version_exists(visit: &Visit, name: &Name) -> Outcome {
    let all = visit.glance(workflows::LIST, List { namespace: name.namespace.clone(), with_files: false }).await;
    let others = all.iter().flat_map(|all| &all.workflows).filter(|other| other.name == name.name);
    let next = next_version(others.map(|other| other.version.as_str()).chain([name.version.as_str()]));
    let buttons = html! {
        button.main type="button" data-deploy-as=(next) { "Deploy as " (next) }
        button type="button" data-open="changes" { "Show the changes" }
    };
    let title = html! { "Version " (text::name(&name.version)) " exists with other content" };
    let reason = html! { "A deployed version never changes, because jobs and schedules refer to it." };
    Outcome { notice: notice::warning(title, reason, buttons), ..Outcome::default() }
}

/// The deployed file of this version, or else of the latest one.
pub(super) async fn deployed(visit: &Visit, name: &Name) -> Result<Option<Workflow>, Error> {
    for version in [name.version.as_str(), ""] {
        let which = Which { namespace: name.namespace.clone(), name: name.name.clone(), version: version.to_owned() };
        match visit.read(workflows::GET, which).await {
            Err(error) if matches!(error.kind, ErrorKind::NotFound | ErrorKind::InvalidInput) => {}
            result => return result.map(Some),
        }
    }
    Ok(None)
}
