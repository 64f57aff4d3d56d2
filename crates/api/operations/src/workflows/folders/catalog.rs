//! The workflows of a folder beside those of the fleet. All sites share them, and the called site stores who has created them.

use std::cmp::Ordering;

use fleet_core::{Digest, Error, version};
use fleet_protocol::pb::v1;
use serde_json::json;

use super::comparison::{self, Step};
use super::previews::Desired;
use super::reading::{self, Inventory, Present};
use super::views::{ObjectAction, ObjectKind};
use super::{Application, Folder, fields, invalid, located};
use crate::calls::Calls;
use crate::submission::Source;
use crate::workflow_names::without_version;
use crate::workflows::earlier::Release;
use crate::workflows::start::Start;
use crate::workflows::{self, preview};

/// A workflow of the folder.
pub(super) struct FolderWorkflow {
    /// `namespace/name:version`.
    pub(super) name: String,
    pub(super) is_new: bool,
    /// The site of the schedule in its file.
    pub(super) schedule_site: Option<String>,
    pub(super) start: Option<Start>,
    /// The workflows that it calls.
    pub(super) children: Vec<String>,
    history: v1::StartHistory,
    path: String,
    pub(super) desired: Desired,
}

impl FolderWorkflow {
    pub(super) fn release(&self) -> Release<'_> {
        Release { workflow: &self.name, is_new: self.is_new, start: self.start.as_ref(), history: &self.history }
    }
}

pub(super) struct Catalog {
    calls: Calls,
    /// The latest version of each name comes first.
    workflows: Vec<FolderWorkflow>,
    pub(super) inventory: Inventory,
}

/// Orders workflows by name, and then as jobs choose a version: releases first, and the highest first.
pub(super) fn latest_first(one: &str, other: &str) -> Ordering {
    let (name, one) = one.split_once(':').unwrap_or_default();
    let (other_name, other) = other.split_once(':').unwrap_or_default();
    name.cmp(other_name).then_with(|| version::compare_as_latest(other, one))
}

impl Catalog {
    pub(super) async fn read(calls: &Calls, folder: &Folder) -> Result<Self, Error> {
        let mut inventory = Inventory { ownerships: reading::ownerships(calls).await?, ..Inventory::default() };
        inventory.ownerships.retain(|id, _| id.kind == ObjectKind::Workflow);
        for one in workflows::LIST.call(calls.clone(), workflows::List::default()).await?.workflows {
            inventory.objects.insert(ObjectKind::Workflow.named(&one.workflow), Present::workflow(&one));
        }

        let mut catalog = Self { calls: calls.clone(), workflows: Vec::new(), inventory };
        for (path, text) in &folder.workflows {
            let mut workflow = catalog.examine(path, text).await.map_err(|error| located(error, path))?;
            // The deployment creates the schedule, which must not start a job before its own step pauses it.
            let schedule = folder.schedules.get(without_version(&workflow.name));
            workflow.desired.is_stopped = schedule.is_some_and(|listed| fields::stops(ObjectKind::Schedule, listed));
            if let Some(first) = catalog.find(&workflow.name) {
                return Err(invalid(format!("{} and {path} both have the workflow {}", first.path, first.name)));
            }
            catalog.workflows.push(workflow);
        }
        catalog.workflows.sort_by(|one, other| latest_first(&one.name, &other.name));
        Ok(catalog)
    }

    async fn examine(&self, path: &str, text: &str) -> Result<FolderWorkflow, Error> {
        let preview = preview(&self.calls, text.into()).await?;
        let name = preview.workflow;
        let present = self.inventory.objects.get(&ObjectKind::Workflow.named(&name));
        let mut digest = Digest::from_slice(&preview.digest).unwrap_or_default().to_string();
        let mut desired = Desired { file: text.into(), ..Desired::default() };

        let other_digest = present.and_then(|one| fields::text(&one.fields, "digest")).filter(|known| *known != digest);
        if let Some(deployed) = other_digest.filter(|_| preview.deployed) {
            deployed.clone_into(&mut digest);
            desired.file = Source::deployed(name.clone()).required(&self.calls).await?;
            desired.note = Some("only its comments or layout differ, so the deployed file stays".to_owned());
        } else if other_digest.is_some() {
            desired.obstacle = Some(format!("{path} differs from the deployed file; raise `document.version`"));
        }
        desired.fields = fields::of(json!({ "digest": digest, "trusted": true }));

        let schedule_site = Some(preview.schedule_site).filter(|site| !site.is_empty());
        desired.has_schedule = schedule_site.is_some();
        let start = Start::read(&preview.start)?;
        Ok(FolderWorkflow {
            name,
            is_new: present.is_none(),
            schedule_site,
            start,
            children: preview.children,
            history: preview.history.unwrap_or_default(),
            path: path.to_owned(),
            desired,
        })
    }

    /// The workflow of the folder with this name, with or without a version.
    pub(super) fn find(&self, name: &str) -> Option<&FolderWorkflow> {
        self.workflows.iter().find(|one| one.name == name || without_version(&one.name) == name)
    }

    /// The latest version of each workflow in the folder.
    pub(super) fn latest(&self) -> Vec<&FolderWorkflow> {
        let mut latest: Vec<&FolderWorkflow> = self.workflows.iter().collect();
        latest.dedup_by(|one, other| without_version(&one.name) == without_version(&other.name));
        latest
    }

    /// Whether the folder or the fleet has this workflow.
    pub(super) fn has(&self, name: &str) -> bool {
        self.find(name).is_some()
            || self.inventory.objects.keys().any(|id| id.name == name || without_version(&id.name) == name)
    }

    /// The file for `source`; empty if it names none. The folder's own version comes before those of the fleet.
    pub(super) async fn file(&self, source: Source) -> Result<Vec<u8>, Error> {
        match source.name().and_then(|name| self.find(name)) {
            Some(workflow) => Ok(workflow.desired.file.clone()),
            None => source.optional(&self.calls).await,
        }
    }

    /// The steps for the workflows in the folder, and those for workflows that have left it. Pure.
    ///
    /// Lower versions stay, because retries and other workflows may name them. A higher one must go, or jobs would still run it.
    pub(super) fn steps(&self, application: &Application) -> (Vec<Step>, Vec<Step>) {
        let desired = self.workflows.iter().map(|one| (ObjectKind::Workflow.named(&one.name), Ok(one.desired.clone())));
        let all = comparison::compare(application, None, desired.collect(), &self.inventory);
        let (mut steps, leaving): (Vec<Step>, Vec<Step>) =
            all.into_iter().partition(|step| self.find(without_version(&step.change.object.name)).is_some());
        steps.retain(|step| step.desired.is_some());

        for (id, present) in self.inventory.objects.iter().filter(|(_, one)| one.fields["trusted"] == true) {
            let latest = self.find(without_version(&id.name));
            let Some(lower) = latest.filter(|latest| latest_first(&id.name, &latest.name).is_lt()) else { continue };

            let is_own = self.inventory.owner(id) == Some(application.folder.name.as_str());
            let mut step = Step::new(None, id.clone(), ObjectAction::Delete, Some(present));
            if !version::is_release(&reading::which_workflow(&lower.name).version) {
                step.refuse(format!(
                    "jobs would run it instead of the pre-release in {}; keep the latest release in the folder too",
                    lower.path
                ));
            } else if !(is_own && (application.prune || application.prune_all)) {
                let means = if is_own { "`--prune`" } else { "`fleetctl workflow delete`" };
                step.refuse(format!(
                    "jobs would run it instead of {}; raise the version there, or delete this one with {means}",
                    lower.path
                ));
            }
            steps.push(step);
        }
        (steps, leaving)
    }
}
