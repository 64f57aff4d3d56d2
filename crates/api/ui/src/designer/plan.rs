//! What a deployment would do to triggers, schedules and queues. The author sees it before anything changes.

use fleet_core::{Error, version};
use fleet_operations::views::{Schedule, Workflow};
use fleet_operations::workflows::start::{Start, Step, is_version_of, noun};
use fleet_operations::{queues, triggers};
use fleet_workflow::dsl::start::declaration;
use maud::{Markup, html};

use super::draft::{Draft, Name};
use super::start;
use crate::heavy;
use crate::manage::schedules;
use crate::parts::text;
use crate::visit::Visit;

#[derive(Default)]
pub(super) struct Plan {
    /// The changes that follow from the file.
    changes: Vec<Markup>,
    /// The start whose present trigger must be deleted first.
    pub(super) replaced: Option<Start>,
    /// The schedules and triggers that were created by hand, and keep another version.
    pub(super) others: Vec<Schedule>,
}

impl Plan {
    /// `latest` is the release that the draft would replace. It fails if the start could not be applied.
    pub(super) async fn read(
        visit: &Visit,
        draft: &Draft,
        name: &Name,
        latest: Option<Workflow>,
    ) -> Result<Self, Error> {
        if latest.as_ref().is_some_and(|latest| stays_latest(latest, &name.version)) {
            return Ok(Self::default());
        }

        let workflow = format!("{name}:{}", name.version);
        let wanted = Start::read(&draft.workflow.as_ref().map(declaration).unwrap_or_default())?;
        let file = latest.and_then(|latest| latest.file).unwrap_or_default();
        let read = move || {
            fleet_import::parse_without_advice(file.as_bytes())
                .map(|old| (declaration(&old.workflow), old.workflow.schedule.is_some()))
        };
        let (earlier, had_schedule) = heavy::run(read).await?.unwrap_or_default();
        let earlier = Start::read(&earlier)?;
        let mut plan = Self::default();

        if let Some(start) = &wanted {
            plan.add_start(visit, start, &workflow).await?;
        }
        if let Some(start) = &plan.replaced {
            Box::pin(start.check_replacement(visit.calls(), draft.request.source.clone().into_bytes())).await?;
        }
        if let Some(start) = earlier.as_ref().filter(|earlier| earlier.is_dropped_by(wanted.as_ref()))
            && let Some(present) = start.present_trigger(visit.calls()).await?
            && is_version_of(present.workflow.as_deref(), &workflow)
        {
            plan.changes.push(html! { "Delete the " (noun(&start.kind)) " " b { (start.name) } "." });
        }

        // The result of the deployment names the schedules that cannot be listed here.
        let mut all = schedules::all(visit).await.filter(|_| !visit.is_elsewhere()).unwrap_or_default();
        all.retain(|schedule| is_version_of(schedule.workflow.as_deref(), &workflow));
        match (draft.file.get("schedule"), had_schedule || all.iter().any(|schedule| schedule.deployed)) {
            (Some(_), _) => plan.changes.push(html! { "Set the schedule: " (start::times(draft)) "." }),
            (None, true) => plan.changes.push(html! { "Delete the schedule." }),
            (None, false) => {}
        }

        let is_declared = |name: &str| wanted.iter().chain(&earlier).any(|one| !one.is_queue() && one.name == name);
        for schedule in all.into_iter().filter(|schedule| !schedule.deployed && !is_declared(&schedule.name)) {
            if schedule.plan.follow_latest {
                plan.changes.push(html! { b { (text::name(&schedule.name)) } " follows the latest release." });
            } else if schedule.workflow.as_ref() != Some(&workflow) {
                plan.others.push(schedule);
            }
        }
        Ok(plan)
    }

    async fn add_start(&mut self, visit: &Visit, start: &Start, workflow: &str) -> Result<(), Error> {
        let step = if start.is_queue() {
            let step = start.queue_step(workflow, start.present_queue(visit.calls()).await?.as_ref())?;
            if step == Step::Create {
                visit.check(&queues::CREATE)?;
            }
            step
        } else {
            visit.check(&triggers::SET)?;
            let present = start.present_trigger(visit.calls()).await?;
            start.trigger_step(visit.calls(), workflow, present.as_ref()).await?
        };

        let (verb, consequence) = match step {
            Step::Create => ("Create", ""),
            Step::Update => ("Update", " Its new jobs run this version."),
            Step::ChangeAuth => {
                ("Update", " Its callers must identify themselves in the new way, and its old secret ends.")
            }
            Step::Replace => {
                ("Delete the present trigger, and create", " It does not remember what has already started a job.")
            }
        };
        self.changes.push(html! {
            (verb) " the " (noun(&start.kind)) " " b { (start.name) } "." (consequence)
            @if step == Step::Replace { " It is enabled, and loses all settings that were made by hand, such as a queue or limits." }
            @if start.is_open() { " Anybody who reaches its address can start jobs." }
        });
        self.replaced = (step == Step::Replace).then(|| start.clone());
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.others.is_empty()
    }

    pub(super) fn render(&self, name: &Name) -> Markup {
        html! {
            div #plan.notice.running role="group" aria-labelledby="plan-title" data-replaces[self.replaced.is_some()] {
                strong #plan-title { "Deploying " (text::name(&name.version)) " as the latest release changes how jobs start" }
                @for change in &self.changes { p { (change) } }
                @for other in &self.others {
                    label.choice {
                        input type="checkbox" value=(other.name) checked;
                        span {
                            "Update the " @if other.of_trigger { "trigger " } @else { "schedule " } b { (text::name(&other.name)) }
                            ", which runs " (text::name(other.workflow.as_deref().unwrap_or_default()))
                        }
                    }
                }
                div.buttons {
                    button #confirm-deploy.main type="button" { "Deploy with these changes" }
                    button type="button" data-close-outcome { "Cancel" }
                }
            }
        }
    }
}

/// Whether `latest` still decides how jobs start after the version `added` is deployed.
fn stays_latest(latest: &Workflow, added: &str) -> bool {
    let by_release = version::is_release(&latest.version).cmp(&version::is_release(added));
    latest.trusted && by_release.then_with(|| version::compare(&latest.version, added)).is_gt()
}
