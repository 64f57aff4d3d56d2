//! The form that runs an ended job again: where it starts, with which version and input, and what that keeps and repeats.

use axum::body::Body;
use axum::response::{IntoResponse, Redirect, Response};
use fleet_core::{Error, ErrorKind};
use fleet_operations::jobs::states::{JobState, TaskState};
use fleet_operations::jobs::views::Job;
use fleet_operations::jobs::{DEFINITION, GET, Which};
use fleet_operations::retries::views::{RetryChoice, RetryPlan, RetrySteps};
use fleet_operations::retries::{self, Corrections, Options, Preview, Retry};
use fleet_operations::workflows;
use maud::{Html, html};
use serde_json::Value;

use super::correction::{Correction, INPUT};
use super::outcome::{RETRY, address_of_new};
use crate::action::Look;
use crate::address::Address;
use crate::page::{Page, respond};
use crate::pages::{jobs, workflow};
use crate::parts::form::{self, Filled};
use crate::parts::{self, notice, text};
use crate::visit::{DONE, Visit};

/// The start that keeps all finished work.
pub(super) const FAILED_TASK: &str = "failed-task";
/// The start that keeps nothing. No task has this JSON pointer.
pub(super) const BEGINNING: &str = "/";
/// The beginning of the name of a field with a choice.
const CHOICE: &str = "choice:";
/// The field with the start and the version that the preview describes.
const PLANNED: &str = "planned";

fn address(visit: &Visit, job: &Job) -> Address {
    jobs::address(visit, job).below("retry")
}

/// A link to the form, with the start `from` and a `version` that may be empty.
pub(super) fn link(visit: &Visit, job: &Job, label: &str, [from, version]: [&str; 2], look: Look) -> Html {
    let address = address(visit, job).with("from", from).with("version", version);
    html! { @if visit.may(RETRY.operation()) { a class=(look.class()) href=(address) data-dialog { (label) } } }
}

/// A button that runs the job again from `from`. It opens the form if the job was run again before, or needs a choice.
pub(super) fn button(visit: &Visit, job: &Job, label: &str, from: &str, look: Look) -> Html {
    html! {
        @if job.resolution.is_some() {
            (link(visit, job, label, [from, ""], look))
        } @else if visit.may(RETRY.operation()) {
            form method="post" action=(address(visit, job)) {
                (visit.token_field())
                input type="hidden" name="from" value=(from);
                button class=(look.class()) name="run" value="true" { (label) }
            }
        }
    }
}

/// A button that continues the job with this `answer` to the choice `id`.
pub(super) fn answer_button(visit: &Visit, job: &Job, label: &str, [id, answer]: [&str; 2]) -> Html {
    html! {
        form method="post" action=(address(visit, job)) {
            (visit.token_field())
            input type="hidden" name="from" value=(FAILED_TASK);
            input type="hidden" name={ (CHOICE) (id) } value=(answer);
            button class=(Look::Plain.class()) name="run" value="true" { (label) }
        }
    }
}

fn field<'a>(filled: &'a Filled, name: &str) -> &'a str {
    filled.get(name).map_or("", String::as_str)
}

fn start_and_version(filled: &Filled) -> String {
    format!("{} {}", field(filled, "version"), field(filled, "from"))
}

/// The ids of the choices in the form, each with its answer.
fn chosen(filled: &Filled) -> impl Iterator<Item = (&str, &str)> {
    filled.iter().filter_map(|(name, answer)| Some((name.strip_prefix(CHOICE)?, answer.as_str())))
}

/// The options that the form sets.
fn options(job: &Job, schema: &Value, filled: &Filled) -> Result<Options, Error> {
    let input = Correction { input: &job.input, schema }.read(filled)?;
    if input == Some(Value::Null) {
        return Err(Error::new(ErrorKind::InvalidInput, "the input is null").with_next_step("Write `{}` for no input."));
    }
    let from = field(filled, "from");
    let with = |wanted: &str| -> Vec<String> {
        chosen(filled)
            .filter(|(_, answer)| *answer == wanted && (from != BEGINNING || wanted == "again"))
            .map(|(id, _)| id.to_owned())
            .collect()
    };
    let workflow_version = field(filled, "version").to_owned();
    Ok(Options {
        from: (!["", BEGINNING].contains(&from)).then(|| from.to_owned()),
        from_beginning: from == BEGINNING,
        corrections: Corrections {
            workflow_version,
            input,
            input_patch: None,
            keep: with("keep"),
            again: with("again"),
        },
    })
}

/// The schema of the input of `job`; `null` if it has none.
async fn schema_of(visit: &Visit, job: &Job) -> Result<Value, Error> {
    let found = visit.call(DEFINITION, Which { job: job.id().to_owned() }).await?;
    Ok(workflow::input_schema(&found.definition).clone())
}

pub(in crate::pages) async fn page(visit: Visit) -> Result<Page, Error> {
    let job = visit.read(GET, Which { job: visit.segment("job").to_owned() }).await?;
    let from = Some(visit.query("from")).filter(|from| !from.is_empty()).unwrap_or(FAILED_TASK);
    let filled = [("from", from), ("version", visit.query("version"))];
    let mut filled = Filled::from(filled.map(|(name, text)| (name.to_owned(), text.to_owned())));
    if visit.query(INPUT) == "json" {
        filled.insert(INPUT.to_owned(), format!("{:#}", job.input));
    }
    build(&visit, &job, &filled, None).await
}

/// Runs the job again, or shows the form with a new preview.
pub(in crate::pages) async fn post(visit: Visit, body: Body) -> Response {
    let read = async {
        let filled = form::posted(&fleet_http_server::read_body(body).await?);
        Ok((visit.call(GET, Which { job: visit.segment("job").to_owned() }).await?, filled))
    };
    let (job, filled) = match read.await {
        Ok(read) => read,
        Err(error) => return respond(&visit, Err(error)).await,
    };
    let run = async {
        if filled.get(PLANNED).is_some_and(|planned| *planned != start_and_version(&filled)) {
            let error = Error::new(
                ErrorKind::FailedPrecondition,
                "nothing has run, because the start or the version has changed",
            );
            return Err(error.with_next_step("Check the new preview, and run the job again."));
        }
        let options = options(&job, &schema_of(&visit, &job).await?, &filled)?;
        if job.retry.is_some() && options.corrections.input.is_none() && options.corrections.workflow_version.is_empty()
        {
            let error =
                Error::new(ErrorKind::InvalidInput, "nothing is corrected, and the job still waits for its retry");
            return Err(error.with_next_step("Change the input or the version, or go back and choose “Try now”."));
        }
        visit.call(retries::RETRY, Retry { job: job.id().to_owned(), options }).await
    };
    let refused = match if filled.contains_key("run") { Some(Box::pin(run).await) } else { None } {
        Some(Ok(new)) => {
            return Redirect::to(&address_of_new(&visit, &new).with(DONE, RETRY.id).to_string()).into_response();
        }
        Some(Err(error)) => Some(error),
        None => None,
    };
    respond(&visit, Box::pin(build(&visit, &job, &filled, refused)).await).await
}

async fn build(visit: &Visit, job: &Job, filled: &Filled, refused: Option<Error>) -> Result<Page, Error> {
    visit.check(RETRY.operation())?;
    let schema = schema_of(visit, job).await?;
    let preview = async {
        let (jobs, options) = (vec![job.id().to_owned()], options(job, &schema, filled)?);
        visit.call(retries::PREVIEW, Preview { jobs, options, ..Preview::default() }).await
    };
    let (plan, unplanned) = match Box::pin(preview).await {
        Ok(previews) => (previews.plans.into_iter().next().unwrap_or_default(), None),
        Err(error) => (RetryPlan::default(), Some(error)),
    };
    // The preview explains a refusal in the words of this form.
    let error = refused.or(unplanned).filter(|_| plan.refusal.is_none());
    let as_json = address(visit, job).with("from", field(filled, "from")).with("version", field(filled, "version"));
    let input = Correction { input: &job.input, schema: &schema }.render(filled, &as_json.with(INPUT, "json"));
    let content = html! {
        form.ask method="post" action=(address(visit, job)) {
            (visit.token_field())
            h1 { (RETRY.title) }
            @if let Some(error) = &error { (notice::error(error, html! {})) }
            @if job.resolution.is_some() {
                p { strong { "This job was already run again or resolved. " } "A start at a task or at the beginning repeats effects." }
            }
            (input)
            (starts(job, field(filled, "from")))
            (versions(visit, job, field(filled, "version")).await)
            input type="hidden" name=(PLANNED) value=(start_and_version(filled));
            (described(&plan))
            (choices(&plan, filled))
            div.buttons {
                button.main name="run" value="true" { (RETRY.title) }
                button formnovalidate { "Update the preview" }
                a.button href=(jobs::address(visit, job)) data-close { "Back" }
            }
            p.hint { "On the command line: " code { "fleetctl job retry " (job.id()) " --dry-run" } }
        }
    };
    Ok(error.iter().fold(Page::new(RETRY.title, content), Page::failing))
}

fn starts(job: &Job, from: &str) -> Html {
    html! {
        div.field {
            label for="retry-from" { "Start" }
            select #retry-from name="from" {
                @if job.state != JobState::Completed {
                    option value=(FAILED_TASK) selected[from == FAILED_TASK] { "Continue, and keep all finished work" }
                }
                @for task in job.tasks.iter().filter(|task| task.state != TaskState::Pending) {
                    option value=(task.task) selected[task.task == from] {
                        "Repeat " (text::short(&task.name, 60)) " and all later tasks"
                    }
                }
                option value=(BEGINNING) selected[from == BEGINNING] { "Repeat all tasks" }
            }
        }
    }
}

async fn versions(visit: &Visit, job: &Job, selected: &str) -> Html {
    let (namespace, name) = job.workflow_name().split_once('/').unwrap_or_default();
    let deployed =
        visit.glance(workflows::LIST, workflows::List { namespace: namespace.to_owned(), with_files: false }).await;
    let others =
        deployed.iter().flat_map(|all| &all.workflows).filter(|one| one.name == name && one.workflow != job.workflow);
    html! {
        div.field {
            label for="retry-version" { "Version" }
            select #retry-version name="version" {
                option value="" { (job.version()) " (as before)" }
                @for other in others { option selected[other.version == selected] { (other.version) } }
            }
        }
    }
}

/// What `plan` keeps, runs and repeats.
pub(in crate::pages) fn described(plan: &RetryPlan) -> Html {
    let steps =
        |steps: &[RetrySteps]| html! { @if !steps.is_empty() { bdi { (RetrySteps::listed(steps, text::number)) } } };
    let kept = if plan.from_beginning {
        html! { "nothing" }
    } else {
        steps(&plan.kept)
    };
    let facts = [
        ("Workflow", text::name(plan.workflow.as_deref().unwrap_or_default())),
        ("Keeps", kept),
        ("Runs next", text::name(&plan.runs.join(", "))),
        ("Keeps later", steps(&plan.kept_later)),
        ("Repeats", steps(&plan.repeated)),
    ];
    html! {
        (parts::facts(facts))
        @if let Some(refusal) = plan.refusal.as_ref().filter(|_| plan.choices.is_empty()) {
            (notice::warning(html! { "The job cannot run again in this way" }, text::message(&text::capital(refusal)), html! {}))
        } @else if let Some(next_step) = plan.next_step.as_ref().filter(|_| plan.choices.is_empty()) {
            p.quiet { (text::message(next_step)) }
        }
    }
}

/// The open choices of `plan`, and those that the visitor has made.
fn choices(plan: &RetryPlan, filled: &Filled) -> Html {
    let group = |id: &str, legend: Html, answers: [(&str, Option<String>); 2]| {
        let name = format!("{CHOICE}{id}");
        html! {
            fieldset {
                legend { (legend) }
                @for (answer, label) in answers {
                    @if let Some(label) = label {
                        label.choice { input type="radio" name=(name) value=(answer) required checked[field(filled, &name) == answer]; (label) }
                    }
                }
            }
        }
    };
    let is_open = |id: &str| plan.choices.iter().any(|choice| choice.id == id);
    html! {
        @for RetryChoice { id, reason, keep, again } in &plan.choices {
            @let answers = [("keep", keep.as_ref().map(|keep| format!("Keep: {keep}"))), ("again", Some(format!("Run again: {again}")))];
            (group(id, text::message(&text::capital(reason)), answers))
        }
        @for (id, _) in chosen(filled).filter(|(id, _)| !is_open(id)) {
            (group(id, html! { "Your choice for " (text::name(id)) }, [("keep", Some("Keep".to_owned())), ("again", Some("Run again".to_owned()))]))
        }
    }
}
