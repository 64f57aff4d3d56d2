//! Deploys the text of the designer. If that changes how jobs start, the author first confirms a [`Plan`].

use fleet_core::{Error, ErrorKind};
use fleet_operations::schedules::views::Schedule;
use fleet_operations::submission::Source;
use fleet_operations::workflows::start::{NEEDS_REPLACEMENT, noun};
use fleet_operations::workflows::views::{DeployedWorkflow, StartChange, Workflow};
use fleet_operations::workflows::{self, Deployment, List, Which, next_version};
use fleet_operations::{schedules, triggers};
use fleet_workflow::source::portable;
use maud::{Html, html};

use super::draft::{EditedWorkflow, Name};
use super::plan::Plan;
use super::publish::Outcome;
use super::request::Consent;
use super::start::whole_address;
use crate::parts::{self, notice, text};
use crate::visit::Visit;

pub(super) async fn deploy(visit: &Visit, draft: &EditedWorkflow, consent: Option<&Consent>) -> Outcome {
    let (Some(name), Some(_)) = (&draft.name, &draft.workflow) else { return Outcome::invalid("deploy") };
    attempt(visit, draft, name, consent).await.unwrap_or_else(|error| Outcome::failed(&error))
}

async fn attempt(
    visit: &Visit,
    draft: &EditedWorkflow,
    name: &Name,
    consent: Option<&Consent>,
) -> Result<Outcome, Error> {
    let existing = version(visit, name, &name.version).await?.and_then(|existing| existing.file);
    if existing.is_some_and(|file| file.into_bytes() != portable(draft.request.source.clone().into_bytes())) {
        return Ok(version_exists(visit, name).await);
    }
    let plan = Plan::read(visit, draft, name, version(visit, name, "").await?).await?;
    if !plan.is_empty() && consent.is_none_or(|consent| consent.fingerprint != plan.fingerprint()) {
        return Ok(Outcome { notice: plan.render(name, consent.is_some()), ..Outcome::default() });
    }

    let mut result = match send(visit, draft).await {
        Err(error) if error.kind == ErrorKind::Conflict => return Ok(version_exists(visit, name).await),
        result => result?,
    };
    // The old trigger goes only when the site has accepted the file as its latest release.
    let needs_replacement = result.start_error.as_ref().is_some_and(|error| error.contains(NEEDS_REPLACEMENT));
    if let Some(start) = plan.replaced.as_ref().filter(|_| needs_replacement) {
        let replaced = Box::pin(start.replace_trigger(visit.calls(), &result.workflow)).await?;
        result = DeployedWorkflow { new: result.new, ..send(visit, draft).await? };
        // Only the creation shows the secret.
        result.start.retain(|change| change.name != replaced.name);
        result.start.insert(0, replaced);
    }

    let mut updates = Vec::new();
    for other in plan.others.iter().filter(|other| consent.is_some_and(|consent| consent.updates.contains(&other.name)))
    {
        updates.push((other.name.as_str(), update(visit, other, &result.workflow).await));
        result.pinned_schedules.retain(|name| *name != other.name);
    }
    let address = visit.to("/designer").with("workflow", name).with("version", &name.version);
    Ok(Outcome {
        notice: report(visit, draft, name, &result, &updates),
        job: None,
        deployed: Some(address.to_string()),
    })
}

async fn send(visit: &Visit, draft: &EditedWorkflow) -> Result<DeployedWorkflow, Error> {
    let mut deployed = visit.call(workflows::DEPLOY, Deployment { files: vec![draft.request.source.clone()] }).await?;
    deployed.workflows.pop().ok_or_else(|| Error::new(ErrorKind::Internal, "the site has deployed no workflow"))
}

/// Lets a schedule or its trigger run `workflow`.
async fn update(visit: &Visit, schedule: &Schedule, workflow: &str) -> Result<(), Error> {
    let source = Source::deployed(workflow.to_owned());
    let name = schedule.name.clone();
    if schedule.of_trigger {
        let change = triggers::Change { trigger: name, source, settings: triggers::Settings::default() };
        return visit.call(triggers::SET, change).await.map(drop);
    }
    let change = schedules::Change { schedule: name, source, settings: schedules::Settings::default() };
    visit.call(schedules::SET, change).await.map(drop)
}

fn report(
    visit: &Visit,
    draft: &EditedWorkflow,
    name: &Name,
    result: &DeployedWorkflow,
    updates: &[(&str, Result<(), Error>)],
) -> Html {
    let warning =
        |title: &str, reason: &str| notice::warning(html! { (title) }, text::message(&text::capital(reason)), html! {});
    html! {
        @if let Some(error) = &result.start_error {
            (notice::fault(html! { "The start is not applied" }, text::message(&text::capital(error)), html! {}))
        } @else if result.start.is_empty() && draft.start_name().is_some() {
            (warning("The start is unchanged", "Only the latest release sets it. Deploy a higher version."))
        }
        @if let Some(error) = &result.schedule_error { (warning("The schedule is unchanged", error)) }
        @for reason in &result.warnings { (warning("Check this deployment", reason)) }
        @for (name, update) in updates {
            @if let Err(error) = update { (warning(&format!("{name} keeps its version"), &error.message)) }
        }
        div.notice.completed {
            p {
                strong { (text::name(&result.workflow)) @if result.new { " is deployed." } @else { " was already deployed." } } " "
                @if let Some(change) = &result.schedule { "Schedule: " (change) ". " }
                @for (name, _) in updates.iter().filter(|(_, update)| update.is_ok()) { (text::name(name)) " runs it now. " }
                a href=(visit.to("/workflows").below(&name.namespace).below(&name.name)) { "Open the workflow" }
                " to run it, or to be notified when it fails."
            }
            @for change in &result.start { (start_change(visit, draft, change)) }
            button.small type="button" data-close-outcome { "Close" }
        }
        @if !result.pinned_schedules.is_empty() {
            (notice::warning(html! { "Schedules or triggers keep an older version" }, html! {
                "A form or webhook among them stays open until you delete it. "
                @for name in &result.pinned_schedules { a href=(visit.to("/schedules").below(name)) { (text::name(name)) } " " }
            }, html! {}))
        }
    }
}

fn start_change(visit: &Visit, draft: &EditedWorkflow, change: &StartChange) -> Html {
    let object = if change.kind == "queue" { "queue" } else { "trigger" };
    let address = change.address.as_ref().map(|address| whole_address(visit, draft, address));
    html! {
        p {
            "The " (noun(&change.kind)) " " b { (change.name) } " is " (change.change) ". "
            @if change.disabled { strong { "It is disabled. " } }
            @if change.needs_secret { strong { "It refuses all calls until you enter the sender's secret on its page. " } }
            @if change.change != "removed" {
                a href=(visit.to(&format!("/{object}s")).below(&change.name)) { "Open the " (object) }
                @if change.kind == "webhook" { " to see how to call it" } "."
            }
        }
        @if let Some(address) = address {
            div #start-address.buttons {
                (parts::copyable(&address))
                @if change.kind == "form" && !address.starts_with('/') { a.button.small href=(address) { "Open the form" } }
            }
        }
        @if let Some(secret) = &change.secret {
            div #start-secret.buttons { (parts::copyable(secret)) span { "This secret is shown only once." } }
        }
    }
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

/// The deployed workflow with this version. An empty one means the latest release.
async fn version(visit: &Visit, name: &Name, version: &str) -> Result<Option<Workflow>, Error> {
    let which = Which { namespace: name.namespace.clone(), name: name.name.clone(), version: version.to_owned() };
    match visit.read(workflows::GET, which).await {
        Err(error) if matches!(error.kind, ErrorKind::NotFound | ErrorKind::InvalidInput) => Ok(None),
        result => result.map(Some),
    }
}

/// The deployed file of this version, or else of the latest one.
pub(super) async fn deployed(visit: &Visit, name: &Name) -> Result<Option<Workflow>, Error> {
    match version(visit, name, &name.version).await? {
        None => version(visit, name, "").await,
        found => Ok(found),
    }
}
