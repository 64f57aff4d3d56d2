//! Reads all selected sites, and puts their steps in order. It changes nothing, so a mistake anywhere stops the run before it begins.

use std::collections::BTreeMap;

use fleet_core::error::chain;
use fleet_core::limits::SCHEDULES_QUEUE;
use fleet_core::names::is_name;
use fleet_core::{Error, ErrorKind, wildcard};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::scope::Scope;
use futures_util::future::{BoxFuture, join_all};
use serde_json::json;

use super::catalog::Catalog;
use super::comparison::{self, Step};
use super::declarations::{self, Origin};
use super::fields::{self, Fields, WORKFLOW};
use super::previews::{Previewer, refusal, secret_variable};
use super::reading::Inventory;
use super::starts::mentions;
use super::users::deletes_workflow;
use super::views::{FolderReport, FolderSite, ObjectAction, ObjectChange, ObjectId, ObjectKind, SiteProgress};
use super::{Application, arrival, invalid, located};
use crate::calls::Calls;
use crate::consent;
use crate::workflow_names::without_version;

/// Most sites that are read at the same time.
const SITES_AT_ONCE: usize = 16;

/// The changes that make sites match a folder.
pub struct Plan {
    pub(super) folder: String,
    /// The calls to the site of the called node.
    pub(super) calls: Calls,
    pub(super) sites: Vec<SitePlan>,
    unused_secrets: Vec<String>,
    pub(super) warnings: Vec<String>,
}

/// The turn of one site. The first site also deploys the workflows, and the last one deletes those that have left the folder.
pub(super) struct SitePlan {
    pub(super) view: FolderSite,
    pub(super) calls: Calls,
    pub(super) steps: Vec<Step>,
    pub(super) released: Vec<ObjectId>,
    /// The settings of all objects after the run.
    pub(super) remaining: BTreeMap<ObjectId, Fields>,
    /// The kinds that the caller may not list.
    pub(super) hidden: Vec<ObjectKind>,
    /// Whether an object that the folder has created remains.
    keeps_own: bool,
}

impl Plan {
    /// Reads the sites, and compares them with the folder.
    ///
    /// # Errors
    /// If the folder as a whole is invalid. Refused objects and unreachable sites are part of the plan.
    pub fn prepare<'a>(calls: &'a Calls, application: &'a Application) -> BoxFuture<'a, Result<Self, Error>> {
        Box::pin(async move {
            check_name(&application.folder.name)?;
            let names = selected_sites(calls, &application.sites).await?;
            let calls = calls.clone().at_own_site();
            let catalog = Box::pin(Catalog::read(&calls, &application.folder)).await?;

            let mut sites = Vec::new();
            for group in names.chunks(SITES_AT_ONCE) {
                let reads: Vec<_> =
                    group.iter().map(|site| SitePlan::read(&calls, site, application, &catalog)).collect();
                sites.extend(join_all(reads).await.into_iter().collect::<Result<Vec<_>, _>>()?);
            }

            let folder = application.folder.name.clone();
            let mut plan = Self { folder, calls, sites, unused_secrets: Vec::new(), warnings: Vec::new() };
            plan.add_workflows(application, &catalog)?;
            Box::pin(plan.check_other_sites(&application.folder, &catalog)).await?;
            Box::pin(plan.protect_used_workflows(&catalog)).await?;
            plan.guard_against_wrong_folder(application, &catalog);
            plan.check_secrets(application)?;

            let prunes_workflow = plan.sites.iter().any(|site| site.steps.iter().any(deletes_workflow));
            let warning = Box::pin(scope_warning(&plan.calls, application, prunes_workflow)).await?;
            plan.warnings.extend(warning);
            Ok(plan)
        })
    }

    pub fn report(&self) -> FolderReport {
        FolderReport {
            folder: self.folder.clone(),
            unused_secrets: self.unused_secrets.clone(),
            warnings: self.warnings.clone(),
            sites: self.sites.iter().map(|site| site.view.clone()).collect(),
            changes: self.sites.iter().flat_map(|site| &site.steps).map(|step| step.change.clone()).collect(),
            fingerprint: self.fingerprint(),
        }
    }

    /// A consent counts only for the plan that was `shown`.
    ///
    /// # Errors
    /// `FailedPrecondition` if this plan has another fingerprint.
    pub fn check_shown(&self, shown: &str) -> Result<(), Error> {
        if self.fingerprint() == shown {
            return Ok(());
        }
        Err(Error::new(ErrorKind::FailedPrecondition, "nothing was changed, because the plan differs from its preview")
            .with_next_step("Check the new plan, and confirm it."))
    }

    /// Covers the lines that a person reads and the content of each change, but not the progress of the execution.
    fn fingerprint(&self) -> String {
        let mut lines = Vec::new();
        for site in &self.sites {
            lines.push(json!([site.view.name, site.is_reached(), site.released]));
            for Step { change, created_ms, .. } in site.steps.iter().filter(|step| step.change.is_notable()) {
                lines.push(json!([change.object, change.action, change.fields, change.note, created_ms]));
            }
            lines.extend(site.steps.iter().filter(|step| step.change.action.is_change()).map(Step::content));
        }
        consent::fingerprint(&json!([self.warnings, lines]))
    }

    fn add_workflows(&mut self, application: &Application, catalog: &Catalog) -> Result<(), Error> {
        for workflow in catalog.latest().into_iter().filter(|workflow| workflow.is_new) {
            let mut sites = workflow.schedule_site.iter().chain(workflow.start.iter().flat_map(|start| &start.site));
            if let Some(site) = sites.find(|name| self.sites.iter().all(|site| site.view.name != **name)) {
                return Err(invalid(format!(
                    "the file of {} starts jobs at site {site}, which is not selected",
                    workflow.name
                ))
                .with_next_step("Select that site too, or move its times to the folder's `schedules`."));
            }
        }

        for start in catalog.latest().into_iter().filter_map(|workflow| workflow.start.as_ref()) {
            if self.sites.len() > 1 && start.polls_at_any_site() && !mentions(&application.folder, &start.name) {
                return Err(invalid(format!(
                    "trigger `{}` would start a job at every site for each new item",
                    start.name
                ))
                .with_next_step("Set `metadata.fleet.site` in its workflow, or confirm by listing it in `triggers`."));
            }
        }

        let (steps, leaving) = catalog.steps(application);
        if let Some(first) = self.sites.iter_mut().find(|site| site.is_reached()) {
            first.released.extend(comparison::released(application, &steps, &catalog.inventory));
            let is_earlier = |step: &&Step| step.desired.is_some() && step.change.object.kind < ObjectKind::Workflow;
            let position = first.steps.iter().take_while(is_earlier).count();
            first.steps.splice(position..position, steps);
        }
        if let Some(last) = self.sites.iter_mut().rfind(|site| site.is_reached()) {
            last.steps.extend(leaving);
        }
        Ok(())
    }

    /// Finds the given secrets that belong to no trigger, and refuses one that would belong to two.
    fn check_secrets(&mut self, application: &Application) -> Result<(), Error> {
        for key in application.secrets.keys() {
            let objects = self.sites.iter().flat_map(|site| &site.steps).map(|step| &step.change.object);
            let mut users = objects
                .filter(|id| id.kind == ObjectKind::Trigger && (id.name == *key || secret_variable(&id.name) == *key));
            let Some(first) = users.next() else {
                self.unused_secrets.push(key.clone());
                continue;
            };
            if let Some(second) = users.find(|other| *other != first) {
                return Err(invalid(format!("{first} and {second} would share the secret in {key}; rename one")));
            }
        }
        Ok(())
    }

    /// An emptied folder, or another one with the same name, has none of the objects that were created under that name.
    fn guard_against_wrong_folder(&mut self, application: &Application, catalog: &Catalog) {
        let stays = |id: &ObjectId| {
            catalog.inventory.owner(id) == Some(self.folder.as_str())
                && catalog.find(without_version(&id.name)).is_some()
        };
        let keeps_own = self.sites.iter().any(|site| site.keeps_own) || catalog.inventory.objects.keys().any(stays);
        if keeps_own || application.prune_all || !application.prune {
            return;
        }
        for step in self.sites.iter_mut().flat_map(|site| &mut site.steps) {
            if step.change.action == ObjectAction::Delete {
                step.refuse(
                    "nothing would remain of all that this folder has created; confirm with `--prune-all`".to_owned(),
                );
            }
        }
    }
}

impl SitePlan {
    pub(super) fn is_reached(&self) -> bool {
        self.view.state != SiteProgress::Unreachable
    }

    async fn read(calls: &Calls, site: &v1::Site, application: &Application, catalog: &Catalog) -> Result<Self, Error> {
        let mut plan = Self {
            view: FolderSite { name: site.name.clone(), state: SiteProgress::Planned, error: None },
            calls: if site.own { calls.clone() } else { calls.clone().at_site(&site.name)? },
            steps: Vec::new(),
            released: Vec::new(),
            remaining: BTreeMap::new(),
            hidden: Vec::new(),
            keeps_own: false,
        };
        match Box::pin(plan.compare(application, catalog)).await {
            Err(error) if error.kind.is_retryable() => {
                plan.view.state = SiteProgress::Unreachable;
                plan.view.error = Some(chain(&error));
            }
            compared => compared.map_err(|error| located(error, &format!("site {}", site.name)))?,
        }
        Ok(plan)
    }

    async fn compare(&mut self, application: &Application, catalog: &Catalog) -> Result<(), Error> {
        let folder = &application.folder;
        let declared = declarations::all(folder, catalog, &self.view.name)?;
        let needed = declared.keys().map(|id| id.kind).collect();
        let mut inventory = Inventory::read(&self.calls, &folder.name, needed).await?;
        let arrivals = Box::pin(arrival::steps(&self.calls, catalog)).await?;
        let previewer = Previewer { calls: &self.calls, catalog };

        let mut desired = Vec::new();
        for (id, declared) in &declared {
            inventory.complete(&self.calls, id).await?;
            let secret =
                application.secrets.get(&id.name).or_else(|| application.secrets.get(&secret_variable(&id.name)));
            match Box::pin(previewer.desired(id, declared, secret.cloned())).await {
                Ok(mut one) => {
                    let has_schedule = id.kind == ObjectKind::Trigger && !one.file.is_empty();
                    one.schedule = folder.schedules.get(&id.name).filter(|_| has_schedule).cloned();
                    desired.push((id.clone(), Ok(one)));
                }
                Err(error) => desired.push((id.clone(), Err(refusal(error)?))),
            }
        }

        // A trigger's schedule follows it at once, because it has the queue for the trigger's jobs.
        desired.sort_by_cached_key(|(id, _)| match declared[id].origin {
            Origin::Trigger => ObjectKind::Trigger.named(&id.name),
            _ => id.clone(),
        });
        self.steps = comparison::compare(application, Some(&self.view.name), desired, &inventory);
        Box::pin(self.guard_triggers(folder, &inventory, catalog)).await?;
        self.withdraw_starts(folder, &inventory, catalog);
        self.check_relations(&inventory, catalog);
        self.name_outdated(&inventory, catalog);
        self.released = comparison::released(application, &self.steps, &inventory);
        self.keeps_own = declared.keys().any(|id| inventory.owner(id) == Some(folder.name.as_str()));
        // The schedule of a trigger is part of that trigger, unless its own settings need attention.
        self.steps.retain(|Step { change, .. }| {
            let is_implied =
                declared.get(&change.object).is_some_and(|one| one.origin == Origin::Trigger && !one.is_listed);
            !is_implied || change.action == ObjectAction::Update || change.note.is_some()
        });

        // The execution compares these with whole objects.
        for step in &mut self.steps {
            if step.change.action == ObjectAction::Delete {
                Box::pin(inventory.complete(&self.calls, &step.change.object)).await?;
                step.seen = inventory.objects.get(&step.change.object).map(|present| present.fields.clone());
            }
        }
        self.steps.extend(arrivals);
        self.hidden = inventory.hidden;
        Ok(())
    }

    /// Adds what follows from the relations between objects. Pure.
    fn check_relations(&mut self, inventory: &Inventory, catalog: &Catalog) {
        for (id, present) in inventory.objects.iter().filter(|(_, present)| present.origin == Origin::Deployment) {
            let is_dropped =
                catalog.find(&id.name).is_some_and(|workflow| workflow.is_new) && self.calls.site().is_none();
            let is_declared = |step: &Step| {
                step.change.object == *id && !matches!(step.change.action, ObjectAction::Keep | ObjectAction::Delete)
            };
            if is_dropped && !self.steps.iter().any(is_declared) {
                let mut step = Step::new(Some(&self.view.name), id.clone(), ObjectAction::Delete, Some(present));
                step.change.note = Some("the new version of its workflow has no `schedule` here".to_owned());
                self.steps.retain(|other| other.change.object != *id);
                self.steps.push(step);
            }
        }

        self.remaining = inventory.objects.iter().map(|(id, one)| (id.clone(), one.fields.clone())).collect();
        for Step { change: ObjectChange { object, action, .. }, desired, .. } in &self.steps {
            if *action == ObjectAction::Delete {
                self.remaining.remove(object);
                if object.kind == ObjectKind::Trigger {
                    self.remaining.remove(&ObjectKind::Schedule.named(&object.name));
                }
            } else if *action != ObjectAction::Keep {
                self.remaining
                    .insert(object.clone(), desired.as_ref().map(|one| one.fields.clone()).unwrap_or_default());
            }
        }

        let mut steps = std::mem::take(&mut self.steps);
        for step in steps.iter_mut().filter(|step| step.change.action.is_change()) {
            let ObjectId { kind, name } = &step.change.object;
            let reason = match &step.desired {
                None => self.user_of("queue", name).filter(|_| *kind == ObjectKind::Queue),
                Some(desired) => fields::text(&desired.fields, "queue")
                    .filter(|queue| *queue != SCHEDULES_QUEUE && !inventory.hidden.contains(&ObjectKind::Queue))
                    .filter(|queue| !self.remaining.contains_key(&ObjectKind::Queue.named(*queue)))
                    .map(|queue| format!("its queue `{queue}` would not exist")),
            };
            reason.into_iter().for_each(|reason| step.refuse(reason));
        }
        self.steps = steps;
    }

    /// Adds a line for each foreign object that stays on another version of a workflow in the folder.
    fn name_outdated(&mut self, inventory: &Inventory, catalog: &Catalog) {
        for (id, present) in inventory.objects.iter().filter(|(id, _)| id.kind > ObjectKind::Workflow) {
            let workflow = fields::text(&present.fields, WORKFLOW).unwrap_or_default();
            let is_outdated = catalog.find(without_version(workflow)).is_some_and(|latest| latest.name != workflow);
            if is_outdated && self.steps.iter().all(|step| step.change.object != *id) {
                let mut step = Step::new(Some(&self.view.name), id.clone(), ObjectAction::Keep, Some(present));
                let kind = id.kind.as_str();
                step.change.note = Some(format!(
                    "it is not in the folder, and runs {workflow}; add it, or use `fleetctl {kind} delete`"
                ));
                self.steps.push(step);
            }
        }
    }

    /// A sentence about a remaining object whose `setting` has this `name`.
    fn user_of(&self, setting: &str, name: &str) -> Option<String> {
        let (user, _) = self
            .remaining
            .iter()
            .find(|(_, fields)| fields::text(fields, setting).map(without_version) == Some(name))?;
        Some(format!("it has left the folder, but {user} at site {} still uses it", self.view.name))
    }
}

/// A warning if the caller's scope may hide objects from pruning. It does not reveal whether there are any.
async fn scope_warning(
    calls: &Calls,
    application: &Application,
    prunes_workflow: bool,
) -> Result<Option<String>, Error> {
    if !application.prune && !application.prune_all {
        return Ok(None);
    }

    let scope = scope_of(calls).await?;
    let sees_all = if application.sites.is_empty() { scope.has_whole_sites() } else { scope.is_unlimited() };
    let risk = if prunes_workflow { ", and others may still use a workflow that it deletes" } else { "" };
    Ok((!sees_all)
        .then(|| format!("pruning sees only your scope ({scope}), so this folder's objects outside it stay{risk}")))
}

/// The scope of the caller. `calls` are those to the site of the called node.
pub(super) async fn scope_of(calls: &Calls) -> Result<Scope, Error> {
    Ok(Scope::from(calls.fleet(FleetClient::get_caller, v1::GetCallerRequest {}).await?.scope))
}

pub(super) fn check_name(folder: &str) -> Result<(), Error> {
    if is_name(folder) {
        return Ok(());
    }
    Err(invalid("the name of a folder has 1 to 63 of a-z, 0-9, `-`, `_` and `.`, and begins with a letter or digit"))
}

/// The sites that `patterns` select, by name, but the called one first: a deployment creates its schedules there.
pub(super) async fn selected_sites(calls: &Calls, patterns: &[String]) -> Result<Vec<v1::Site>, Error> {
    if calls.site().is_some() && !patterns.is_empty() {
        return Err(invalid("use either `site` or `sites`"));
    }
    let patterns: Vec<&str> = patterns.iter().map(String::as_str).chain(calls.site()).collect();
    let mut sites = calls.clone().at_own_site().fleet(FleetClient::list_sites, v1::ListSitesRequest {}).await?.sites;
    sites.retain(|site| site.state != "removed");

    let selects = |pattern: &str, site: &v1::Site| wildcard::matches(pattern, &site.name, false);
    if let Some(unused) = patterns.iter().find(|pattern| !sites.iter().any(|site| selects(pattern, site))) {
        return Err(Error::new(ErrorKind::NotFound, format!("no site matches `{unused}`"))
            .with_next_step("Run `fleetctl site list` for all sites."));
    }
    sites.retain(|site| patterns.iter().any(|pattern| selects(pattern, site)) || (patterns.is_empty() && site.own));
    sites.sort_by_key(|site| (!site.own, site.name.clone()));
    Ok(sites)
}
