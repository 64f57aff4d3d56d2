//! Gives the triggers in a plan the guards of `workflow deploy`, and withdraws those of earlier starts.

use fleet_core::Error;
use serde_json::Value;

use super::Folder;
use super::catalog::Catalog;
use super::comparison::Step;
use super::declarations::Origin;
use super::fields::{self, Fields, WORKFLOW};
use super::plan::{Plan, SitePlan};
use super::previews::reason;
use super::reading::Inventory;
use super::views::{ObjectAction, ObjectId, ObjectKind};
use crate::workflow_names::without_version;
use crate::workflows::guards::{Protection, has_other_source, needs_replacement};
use crate::workflows::start::is_version_of;

/// Whether `folder` itself decides about the trigger `name`, and not only a start.
pub(super) fn mentions(folder: &Folder, name: &str) -> bool {
    folder.triggers.contains_key(name) || folder.skip.contains(&ObjectKind::Trigger.named(name).key())
}

fn protection(webhook: &Fields) -> Option<Protection> {
    Some(Protection::of(Some(fields::text(webhook, "auth")?), webhook.get("public") == Some(&Value::Bool(true))))
}

impl SitePlan {
    /// Refuses each update that weakens a webhook, or gives a poll another list.
    pub(super) async fn guard_triggers(
        &mut self,
        folder: &Folder,
        inventory: &Inventory,
        catalog: &Catalog,
    ) -> Result<(), Error> {
        for step in &mut self.steps {
            let id = &step.change.object;
            let is_update = id.kind == ObjectKind::Trigger && step.change.action == ObjectAction::Update;
            let (true, Some(present), Some(desired)) = (is_update, inventory.objects.get(id), &step.desired) else {
                continue;
            };

            let protections = protection(&present.fields).zip(protection(&desired.fields));
            let mut refusal = protections.and_then(|(present, wanted)| present.check_kept_by(wanted, &id.name).err());
            if let Some(polled) = fields::text(&present.fields, "poll") {
                let workflow = fields::text(&desired.fields, WORKFLOW).unwrap_or_default();
                let is_listed = folder.triggers.get(&id.name).is_some_and(|listed| listed.contains_key("poll"));
                let declaring =
                    catalog.find(without_version(workflow)).filter(|_| desired.origin == Origin::Start && !is_listed);
                let is_other = match declaring.and_then(|one| one.start.as_ref()?.source.as_ref()) {
                    Some(source) => {
                        has_other_source(&self.calls.clone().at_own_site(), workflow, polled, source).await?
                    }
                    // A source that is a workflow of its own may get a new version, as with `trigger set`.
                    None => !is_version_of(fields::text(&desired.fields, "poll"), polled),
                };
                refusal = is_other.then(|| needs_replacement(&id.name));
            }
            if let Some(refusal) = refusal {
                step.refuse(reason(&refusal));
            }
        }
        Ok(())
    }

    /// Deletes the triggers of starts that the folder's workflows have dropped, also without `--prune`. If the folder has not
    /// created such a trigger, the plan is refused instead. Pure.
    pub(super) fn withdraw_starts(&mut self, folder: &Folder, inventory: &Inventory, catalog: &Catalog) {
        for (id, present) in inventory.objects.iter().filter(|(id, _)| id.kind == ObjectKind::Trigger) {
            let running = fields::text(&present.fields, WORKFLOW).unwrap_or_default();
            let is_of_start =
                catalog.find(without_version(running)).is_some_and(|one| one.release().has_created(&id.name, running));
            let is_decided =
                self.steps.iter().any(|step| step.change.object == *id && step.change.action != ObjectAction::Keep);
            if !is_of_start || is_decided || mentions(folder, &id.name) {
                continue;
            }

            let mut step = Step::new(Some(&self.view.name), id.clone(), ObjectAction::Delete, Some(present));
            let cause = "its workflow no longer has this start";
            step.change.note = Some(cause.to_owned());
            if inventory.owner(id) != Some(folder.name.as_str()) {
                step.refuse(format!(
                    "{cause}, but this folder has not created it; use `fleetctl trigger delete`, or keep it with `skip`"
                ));
            }
            // It goes before the other deletions, which may include its queue.
            self.steps.retain(|other| other.change.object != *id);
            let position = self.steps.iter().take_while(|other| other.change.action != ObjectAction::Delete).count();
            self.steps.insert(position, step);
        }
    }
}

impl Plan {
    /// Refuses to leave the trigger of a dropped start at a site that is not selected, or to poll at a second site.
    pub(super) async fn check_other_sites(&mut self, folder: &Folder, catalog: &Catalog) -> Result<(), Error> {
        for workflow in catalog.latest() {
            let id = ObjectKind::Workflow.named(&workflow.name);
            let polling =
                workflow.start.as_ref().filter(|start| start.polls_at_any_site() && !mentions(folder, &start.name));
            let new_poll =
                polling.map(|start| ObjectKind::Trigger.named(&start.name)).filter(|id| self.creation(id).is_some());
            let release = workflow.release();
            let mut warnings = release.schedule_warnings();

            if workflow.is_new || new_poll.is_some() {
                let found = release.find(&self.calls).await?;
                warnings.extend(found.unread.into_iter().map(|(_, error)| error.message));
                warnings.extend(found.warnings);
                for trigger in found.triggers {
                    if self.sites.iter().any(|site| site.view.name == trigger.site) || mentions(folder, &trigger.name) {
                        continue;
                    }
                    let refusal = if release.declares(&trigger) {
                        new_poll.as_ref().map(|poll| (poll, reason(&trigger.refusal_of_a_second())))
                    } else if trigger.is_previous {
                        Some((
                            &id,
                            format!(
                                "it drops trigger `{}` at site {}; select that site too",
                                trigger.name, trigger.site
                            ),
                        ))
                    } else {
                        warnings.push(trigger.warning_that_it_stays());
                        None
                    };
                    if let Some((object, reason)) = refusal
                        && let Some(step) = self.creation(object)
                    {
                        step.refuse(reason);
                    }
                }
            }

            let noted = if workflow.is_new {
                id
            } else {
                new_poll.unwrap_or_else(|| ObjectKind::Schedule.named(without_version(&workflow.name)))
            };
            if let Some(step) = self.creation(&noted).filter(|_| !warnings.is_empty()) {
                step.change.note = Some(warnings.join("; "));
            }
        }
        Ok(())
    }

    /// The first step that creates the object `id`.
    fn creation(&mut self, id: &ObjectId) -> Option<&mut Step> {
        let mut steps = self.sites.iter_mut().flat_map(|site| &mut site.steps);
        steps.find(|step| step.change.object == *id && step.change.action == ObjectAction::Create)
    }
}
