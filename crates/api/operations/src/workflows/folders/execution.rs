//! Carries out a plan, site by site, and stops at the first failure.
//!
//! It keeps no state of its own, so the next run continues an interrupted one. An ownership is stored after its object. If the
//! run ends between the two, the object belongs to no folder, and is never pruned.

use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use futures_util::future::BoxFuture;

use super::comparison::Step;
use super::declarations::Origin;
use super::plan::{Plan, SitePlan};
use super::previews::Desired;
use super::reading::{Present, find};
use super::rewrites::{Rewrites, edit_conflict};
use super::views::{ObjectAction, ObjectId, ObjectKind, SiteProgress};
use super::{arrival, fields, located, overlap, writing};
use crate::calls::Calls;

impl Plan {
    /// Makes the changes. Afterwards, [`Self::report`] shows which were made.
    ///
    /// # Errors
    /// Unless all selected sites now match the folder.
    pub fn execute(&mut self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            self.report().check_accepted()?;
            let (workflows, deployed): (Vec<String>, Vec<Vec<u8>>) = self
                .sites
                .iter()
                .flat_map(|site| &site.steps)
                .filter(|step| step.change.object.kind == ObjectKind::Workflow)
                .filter_map(|step| Some((step.change.object.name.clone(), step.desired.as_ref()?.file.clone())))
                .unzip();
            let removals = Box::pin(self.removals()).await?;
            let mut run = Run {
                folder: &self.folder,
                home: &self.calls,
                workflows,
                deployed,
                new: self.new_workflows(),
                rewrites: Rewrites::of(&self.sites),
                warnings: &mut self.warnings,
            };

            for site in &mut self.sites {
                if !site.is_reached() {
                    continue;
                }
                if let Err(error) = Box::pin(run.apply(site)).await {
                    site.view.state = SiteProgress::Failed;
                    site.view.error = Some(chain(&error));
                    return Err(self.stopped(error));
                }
                site.view.state = SiteProgress::Applied;
            }
            Box::pin(self.confirm_removals(&removals)).await?;
            self.report().check_reached()
        })
    }

    fn new_workflows(&self) -> Vec<(ObjectId, Vec<u8>)> {
        let changes = self.sites.iter().flat_map(|site| &site.steps).filter(|step| step.change.action.is_change());
        changes
            .filter(|step| step.change.object.kind == ObjectKind::Workflow && !step.is_arrival())
            .filter_map(|step| Some((step.change.object.clone(), step.desired.as_ref()?.file.clone())))
            .collect()
    }

    fn stopped(&self, error: Error) -> Error {
        let report = self.report();
        let done = report.changes.iter().filter(|change| change.done).count();
        let all = report.changes.iter().filter(|change| change.action.is_change()).count();

        let mut sentences = Vec::from_iter(error.next_step.clone());
        sentences.push("Apply the folder again to make the remaining changes.".to_owned());
        for (state, words) in
            [(SiteProgress::Planned, "Sites not begun"), (SiteProgress::Unreachable, "Sites not reached")]
        {
            sentences.extend(
                Some(report.sites_in(state))
                    .filter(|sites| !sites.is_empty())
                    .map(|sites| format!("{words}: {sites}.")),
            );
        }
        located(error, &format!("stopped after {done} of {all} changes")).with_next_step(sentences.join(" "))
    }
}

struct Run<'a> {
    folder: &'a str,
    /// The calls for workflows.
    home: &'a Calls,
    /// The names of the folder's workflows, with their versions.
    workflows: Vec<String>,
    /// The workflow files of the folder.
    deployed: Vec<Vec<u8>>,
    /// The workflows that this run deploys, with their files.
    new: Vec<(ObjectId, Vec<u8>)>,
    rewrites: Rewrites,
    warnings: &'a mut Vec<String>,
}

impl Run<'_> {
    async fn apply(&mut self, site: &mut SitePlan) -> Result<(), Error> {
        for id in &site.released {
            let calls = if id.kind == ObjectKind::Workflow { self.home } else { &site.calls };
            put_ownership(calls, id, "", 0).await?;
        }

        for step in &mut site.steps {
            if step.change.action.is_change() {
                let is_shared = step.change.object.kind == ObjectKind::Workflow && !step.is_arrival();
                let calls = if is_shared { self.home } else { &site.calls };
                let place = format!("{} {}", step.change.action.as_str(), step.change.place());
                let is_deployment = is_shared && step.desired.is_some();

                if is_deployment {
                    Box::pin(self.rewrites.check(&step.change.object.name))
                        .await
                        .map_err(|error| located(error, &place))?;
                }
                Box::pin(self.take(calls, step)).await.map_err(|error| located(error, &place))?;
                step.change.done = true;
                if is_deployment {
                    Box::pin(self.rewrites.read_again(&step.change.object.name))
                        .await
                        .map_err(|error| located(error, &place))?;
                }
            }
        }

        for (id, file) in &self.new {
            let place = format!("{id} at site {}", site.view.name);
            Box::pin(arrival::wait(&site.calls, file)).await.map_err(|error| located(error, &place))?;
        }
        Ok(())
    }

    async fn take(&mut self, calls: &Calls, step: &Step) -> Result<(), Error> {
        // This can take long, so it comes before the object is read and checked.
        if let Some(desired) = &step.desired
            && self.deployed.contains(&desired.file)
        {
            Box::pin(arrival::wait(calls, &desired.file)).await?;
        }
        if step.is_arrival() {
            return Ok(());
        }

        let id = &step.change.object;
        let counts = Box::pin(overlap::counts(calls, id)).await?;
        let present = find(calls, id).await?;
        // An earlier step has created the schedule of its workflow or trigger.
        let is_expected = |present: &Present| match step.created_ms {
            Some(created_ms) => created_ms == present.created_ms,
            None => present.origin != Origin::Plain,
        };
        if !present.as_ref().is_none_or(is_expected) {
            return Err(Error::new(ErrorKind::Conflict, "somebody else has created it since the plan was made"));
        }
        present.iter().try_for_each(|present| self.check_edits(step, present))?;

        let Some(desired) = &step.desired else {
            if present.is_some() {
                writing::delete(calls, id).await?;
                Box::pin(overlap::check(calls, id, &counts, 0)).await?;
            }
            return put_ownership(calls, id, "", 0).await;
        };
        let is_new =
            (present.is_none() || step.change.action == ObjectAction::Create) && desired.origin != Origin::Trigger;
        if is_new {
            // A caller who may not store ownerships must fail before the object exists.
            put_ownership(calls, id, "", 0).await?;
        }

        let own_edits = Box::pin(self.write(calls, id, desired, present)).await?;

        let stored = find(calls, id).await?.ok_or_else(|| Error::new(ErrorKind::Conflict, "it no longer exists"))?;
        if desired.is_stopped && !stored.is_paused {
            Box::pin(writing::stop(calls, id)).await?;
        }
        if is_new {
            put_ownership(calls, id, self.folder, stored.created_ms).await?;
        }
        if own_edits > 0 {
            Box::pin(overlap::check(calls, id, &counts, own_edits)).await?;
        }
        match fields::differences(&stored.fields, &desired.fields).first() {
            Some(change) => {
                Err(Error::new(ErrorKind::Conflict, format!("the site has not made this change: {change}")))
            }
            None => Ok(()),
        }
    }

    /// Fails if `step` would overwrite or delete an edit that is newer than the plan.
    fn check_edits(&self, step: &Step, present: &Present) -> Result<(), Error> {
        if let Some(name) = step.overwritten_edit(&present.fields, self.rewrites.known(&step.change), &self.workflows) {
            return Err(edit_conflict(&format!("its `{name}`")));
        }
        if step.may_lose_secret(present) {
            return Err(Error::new(
                ErrorKind::Conflict,
                "it has changed since the plan was made, and may have a new secret",
            )
            .with_next_step("Check that your folder and your secret are still current."));
        }
        Ok(())
    }

    /// Returns the number of its requests that have set the object.
    async fn write(
        &mut self,
        calls: &Calls,
        id: &ObjectId,
        desired: &Desired,
        mut present: Option<Present>,
    ) -> Result<u64, Error> {
        let deploys = present.is_none() && desired.origin == Origin::Deployment;
        if deploys {
            if let Some(problem) = writing::deploy(self.home, desired, self.warnings).await? {
                return Err(Error::new(ErrorKind::FailedPrecondition, problem));
            }
            present = find(calls, id).await?;
        }
        if desired.hidden_changes.is_empty() && present.as_ref().is_some_and(|present| present.fields == desired.fields)
        {
            return Ok(u64::from(deploys));
        }
        Box::pin(writing::put(calls, id, desired, present.as_ref(), self.warnings)).await?;
        Ok(u64::from(deploys) + 1)
    }
}

/// An empty `folder` ends the ownership.
async fn put_ownership(calls: &Calls, id: &ObjectId, folder: &str, created_ms: u64) -> Result<(), Error> {
    let ownership = v1::Ownership { object: id.key(), folder: folder.to_owned(), created_ms };
    calls.fleet(FleetClient::put_ownership, ownership).await.map(drop)
}
