//! The commands of the designer that act on the site without deploying: test runs, and storing a mail account.

use std::sync::Arc;

use fleet_core::names::TEST_SUFFIX;
use fleet_core::{Error, ErrorKind};
use fleet_operations::submission::SUBMIT;
use fleet_workflow::dsl::start::source_workflow;
use maud::{Html, html};
use serde_json::{Map, Value, json};

use super::draft::{EditedWorkflow, Origin};
use super::preview::{Preview, Results};
use super::request::{Account, DRY_RUN};
use crate::heavy;
use crate::manage::secrets;
use crate::parts::notice;
use crate::visit::Visit;

/// The result of a command.
#[derive(Default)]
pub(super) struct Outcome {
    pub(super) notice: Html,
    /// The id of the new job.
    pub(super) job: Option<String>,
    /// The address of the designer for the workflow that was deployed.
    pub(super) deployed: Option<String>,
}

impl Outcome {
    pub(super) fn failed(error: &Error) -> Self {
        Self { notice: notice::error(error, html! {}), ..Self::default() }
    }

    /// A run has real effects, so it never takes invented values.
    fn needs_input() -> Self {
        let reason = html! { "Nothing has arrived yet. Enter real values under “Start” or “Test”, or deploy and send some. Then run it again." };
        Self { notice: notice::warning(html! { "The run needs an input" }, reason, html! {}), ..Self::default() }
    }

    pub(super) fn invalid(verb: &str) -> Self {
        let error = Error::new(ErrorKind::InvalidInput, format!("cannot {verb} a workflow with errors"));
        Self::failed(&error.with_next_step("Correct the errors that are marked in the form and in the source."))
    }
}

pub(super) async fn run(visit: &Visit, draft: &EditedWorkflow) -> Outcome {
    let input = match (&draft.workflow, &draft.input) {
        (None, _) => return Outcome::invalid("run"),
        (_, Err(reason)) => return Outcome::failed(&Error::new(ErrorKind::InvalidInput, reason)),
        _ if draft.origin == Origin::Example => return Outcome::needs_input(),
        (_, Ok(input)) => input,
    };
    submit(visit, draft.workflow.as_ref().map(|workflow| workflow.source.clone()).unwrap_or_default(), input.clone())
        .await
}

/// Runs the selected task with the data that the page shows for it.
pub(super) async fn run_task(visit: &Visit, draft: &Arc<EditedWorkflow>, results: Results) -> Outcome {
    if draft.workflow.is_none() {
        return Outcome::invalid("run");
    }
    if draft.origin == Origin::Example {
        return Outcome::needs_input();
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
        Ok((workflow, input)) => submit(visit, workflow, input).await,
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
        Ok(job) => Outcome { job: Some(job.job_id), ..Outcome::default() },
        Err(error) => Outcome::failed(&error),
    }
}

/// Runs the source of the poll. The job returns the whole result, so that the author can choose a list in it.
pub(super) async fn probe(visit: &Visit, draft: &EditedWorkflow) -> Outcome {
    let Some(Value::Object(mut workflow)) = source_workflow(&draft.file) else { return Outcome::invalid("run") };
    workflow.shift_remove("output");
    submit(visit, workflow.into(), json!({})).await
}

/// Stores a new secret for the namespace of `draft`. It never replaces one.
pub(super) async fn store_account(visit: &Visit, draft: &EditedWorkflow, account: &Account) -> Result<(), Error> {
    let Account { name, server, user, password } = account;
    let is_complete = [name, server, user, password].iter().all(|value| !value.is_empty());
    let Some(workflow) = draft.name.as_ref().filter(|_| is_complete) else {
        return Err(Error::new(ErrorKind::InvalidInput, "name the workflow, and fill in all fields of the account"));
    };
    let value = json!({ "server": server, "user": user, "password": password });
    secrets::add(visit, &workflow.namespace, name, value).await
}
