//! What a deployment would do to triggers, schedules and queues. The author sees it before anything changes.

use fleet_core::{Error, ErrorKind, version};
use fleet_operations::schedules::views::Schedule;
use fleet_operations::workflows::earlier::{Earlier, Release};
use fleet_operations::workflows::start::{Start, Step, is_version_of, noun};
use fleet_operations::workflows::views::Workflow;
use fleet_operations::{consent, queues, triggers, workflows};
use fleet_workflow::dsl::start::declaration;
use maud::{Html, html};

use super::draft::{EditedWorkflow, Name};
use super::start;
use crate::heavy;
use crate::manage::schedules;
use crate::parts::text;
use crate::visit::Visit;

#[derive(Default)]
pub(super) struct Plan {
    /// The changes that follow from the file.
    changes: Vec<Html>,
    /// The start whose present trigger must be deleted first.
    pub(super) replaced: Option<Start>,
    /// The schedules and triggers that were created by hand, and keep another version.
    pub(super) others: Vec<Schedule>,
}

impl Plan {
    /// `latest` is the release that the draft would replace. It fails if the start could not be applied.
    pub(super) async fn read(
        visit: &Visit,
        draft: &EditedWorkflow,
        name: &Name,
        latest: Option<Workflow>,
    ) -> Result<Self, Error> {
        if latest.as_ref().is_some_and(|latest| stays_latest(latest, &name.version)) {
            return Ok(Self::default());
        }

        let workflow = format!("{name}:{}", name.version);
        let wanted = Start::read(&draft.workflow.as_ref().map(declaration).unwrap_or_default())?;
        let earlier = match latest {
            Some(_) => Box::pin(earlier(visit, draft, wanted.as_ref())).await?,
            None => Earlier::default(),
        };
        let file = latest.and_then(|latest| latest.file).unwrap_or_default();
        let read = move || {
            fleet_import::parse_without_advice(file.as_bytes()).is_ok_and(|old| old.workflow.schedule.is_some())
        };
        let had_schedule = heavy::run(read).await?;
        let mut plan = Self::default();

        if let Some(start) = &wanted {
            plan.add_start(visit, start, &workflow, &earlier).await?;
        }
        if let Some(start) = &plan.replaced {
            Box::pin(start.check_replacement(visit.calls(), draft.request.source.clone().into_bytes())).await?;
        }
        for trigger in &earlier.dropped {
            plan.changes.push(
                html! { "Delete the " (noun(trigger.kind)) " " b { (trigger.name) } " at site " (trigger.site) "." },
            );
        }
        plan.changes.extend(earlier.warnings.iter().map(|warning| html! { "Warning: " (text::message(warning)) }));

        // The result of the deployment names the schedules that cannot be listed here.
        let mut all = schedules::all(visit).await.filter(|_| !visit.is_elsewhere()).unwrap_or_default();
        all.retain(|schedule| is_version_of(schedule.workflow.as_deref(), &workflow));
        match (draft.file.get("schedule"), had_schedule || all.iter().any(|schedule| schedule.deployed)) {
            (Some(_), _) => plan.changes.push(html! { "Set the schedule: " (start::times(draft)) "." }),
            (None, true) => plan.changes.push(html! { "Delete the schedule." }),
            (None, false) => {}
        }

        let is_declared = |name: &str| {
            wanted.iter().any(|one| !one.is_queue() && one.name == name)
                || earlier.dropped.iter().any(|one| one.name == name)
        };
        for schedule in all.into_iter().filter(|schedule| !schedule.deployed && !is_declared(&schedule.name)) {
            if schedule.plan.follow_latest {
                plan.changes.push(html! { b { (text::name(&schedule.name)) } " follows the latest release." });
            } else if schedule.workflow.as_ref() != Some(&workflow) {
                plan.others.push(schedule);
            }
        }
        Ok(plan)
    }

    async fn add_start(
        &mut self,
        visit: &Visit,
        start: &Start,
        workflow: &str,
        earlier: &Earlier,
    ) -> Result<(), Error> {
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
        if matches!(step, Step::Create | Step::Replace) {
            earlier.check_creation()?;
        }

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

    pub(super) fn fingerprint(&self) -> String {
        let changes: Vec<String> = self.changes.iter().map(|change| change.clone().into_string()).collect();
        let others: Vec<_> = self.others.iter().map(|other| (&other.name, &other.workflow, other.of_trigger)).collect();
        consent::fingerprint(&serde_json::json!([changes, others]))
    }

    /// `has_changed`: the author has confirmed another plan.
    pub(super) fn render(&self, name: &Name, has_changed: bool) -> Html {
        html! {
            div #plan.notice.running role="group" aria-labelledby="plan-title" data-fingerprint=(self.fingerprint()) {
                strong #plan-title { "Deploying " (text::name(&name.version)) " as the latest release changes how jobs start" }
                @if has_changed { p { b { "The plan has changed since you saw it, so nothing is deployed yet." } } }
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

/// What the earlier deployments of the draft's workflow have left.
async fn earlier(visit: &Visit, draft: &EditedWorkflow, start: Option<&Start>) -> Result<Earlier, Error> {
    let preview = match workflows::preview(visit.calls(), draft.request.source.clone().into_bytes()).await {
        // The leader has a release without starts.
        Err(error) if error.kind == ErrorKind::Unsupported => return Ok(Earlier::default()),
        // The deployment itself needs neither a leader nor the right to preview.
        Err(error) if error.kind.is_retryable() || error.kind == ErrorKind::PermissionDenied => {
            let mut unknown = Earlier::default();
            unknown.warnings.push(
                "the triggers of earlier starts cannot be listed; any that this version drops are deleted".to_owned(),
            );
            return Ok(unknown);
        }
        preview => preview?,
    };
    let history = preview.history.unwrap_or_default();
    Release { workflow: &preview.workflow, is_new: !preview.deployed, start, history: &history }
        .earlier(visit.calls())
        .await
}

/// Whether `latest` still decides how jobs start after the version `added` is deployed.
fn stays_latest(latest: &Workflow, added: &str) -> bool {
    latest.trusted && version::compare_as_latest(&latest.version, added).is_gt()
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;

    use super::*;

    #[test]
    fn only_a_new_latest_release_has_a_plan() {
        for (latest, untrusted, added, stays) in [
            ("1.10.0", false, "1.9.0", true),
            ("1.0.0", false, "2.0.0-rc.1", true),
            ("1.0.0", false, "1.0.0", false),
            ("2.0.0-rc.1", false, "1.0.0", false),
            ("2.0.0", true, "1.0.0", false),
        ] {
            let deployed =
                Workflow::from(&v1::Workflow { version: latest.to_owned(), untrusted, ..Default::default() });
            assert_eq!(stays_latest(&deployed, added), stays, "{latest} and {added}");
        }
    }
}
