//! Checks that the deletion of a workflow has reached the selected sites. Until then, they can still run it.

use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::client::until_led;
use futures_util::future::join_all;

use super::arrival::ARRIVES_WITHIN;
use super::located;
use super::plan::{Plan, SitePlan};
use super::users::deletes_workflow;
use super::views::SiteProgress;
use crate::calls::Calls;
use crate::submission::Source;
use crate::workflows::preview;
use crate::workflows::start::if_present;

const ADVICE: &str = "Check the links and the clocks with `fleetctl doctor`. Then run `fleetctl workflow list` on a node \
                      of each of these sites, because the next plan no longer has this deletion.";

/// A workflow that the run deletes. Other sites can be asked about it only with its file.
pub(super) struct Removal {
    workflow: String,
    file: Vec<u8>,
}

impl Plan {
    /// The deletions that other sites must confirm.
    pub(super) async fn removals(&self) -> Result<Vec<Removal>, Error> {
        let mut removals = Vec::new();
        if !self.sites.iter().any(must_confirm) {
            return Ok(removals);
        }

        let workflows: Vec<String> = self
            .sites
            .iter()
            .flat_map(|site| &site.steps)
            .filter(|step| deletes_workflow(step))
            .map(|step| step.change.object.name.clone())
            .collect();
        for workflow in workflows {
            let file = if_present(Source::deployed(workflow.clone()).required(&self.calls).await)?;
            removals.extend(file.map(|file| Removal { workflow, file }));
        }
        Ok(removals)
    }

    /// Waits until no reached site has one of the `removals`.
    pub(super) async fn confirm_removals(&mut self, removals: &[Removal]) -> Result<(), Error> {
        let waits: Vec<_> =
            self.sites.iter_mut().filter(|site| must_confirm(site)).map(|site| wait(site, removals)).collect();
        let Some(error) = join_all(waits).await.into_iter().find_map(Result::err) else { return Ok(()) };

        let report = self.report();
        let failed = report.sites_in(SiteProgress::Failed);
        let advice = match report.sites_in(SiteProgress::Unreachable).as_str() {
            "" => ADVICE.to_owned(),
            unreached => format!("{ADVICE} Apply the folder again for the sites that were not reached: {unreached}."),
        };
        Err(located(error, &format!("a deletion is not confirmed at {failed}")).with_next_step(advice))
    }
}

fn must_confirm(site: &SitePlan) -> bool {
    site.is_reached() && site.calls.site().is_some()
}

async fn wait(site: &mut SitePlan, removals: &[Removal]) -> Result<(), Error> {
    for removal in removals {
        let calls = &site.calls;
        let waited = until_led(ARRIVES_WITHIN, || Box::pin(check(calls, &removal.file))).await;
        if let Err(error) = waited {
            let error = located(error, &format!("workflow {}", removal.workflow));
            site.view.state = SiteProgress::Failed;
            site.view.error = Some(chain(&error));
            return Err(error);
        }
    }
    Ok(())
}

async fn check(calls: &Calls, file: &[u8]) -> Result<(), Error> {
    if preview(calls, file.to_vec()).await?.deployed {
        return Err(Error::new(ErrorKind::Unavailable, "the site can still run it"));
    }
    Ok(())
}
