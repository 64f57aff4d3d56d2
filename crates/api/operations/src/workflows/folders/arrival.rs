//! Checks that other sites have the workflows of a folder. A site holds back a deployment that is ahead of its clock.
//!
//! A missing workflow is not deployed again, because that would also rewrite its schedule, which the plan does not show.

use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::client::until_led;

use super::catalog::Catalog;
use super::comparison::Step;
use super::previews::Desired;
use super::views::{ObjectAction, ObjectKind};
use crate::calls::Calls;
use crate::workflows::preview;

/// The time for a new workflow or a deletion to reach another site.
pub(super) const ARRIVES_WITHIN: Duration = Duration::from_secs(60);
const MISSING: &str = "the site has not received this version of the workflow";
const ADVICE: &str = "If this persists, check the link and the clocks with `fleetctl doctor`. If a clock was ahead during \
                      the deployment, run `fleetctl workflow deploy` with the same file.";

/// A step for each latest workflow of the folder that is deployed, but missing at the site of `calls`.
pub(super) async fn steps(calls: &Calls, catalog: &Catalog) -> Result<Vec<Step>, Error> {
    let mut steps = Vec::new();
    let Some(site) = calls.site() else { return Ok(steps) };

    for workflow in catalog.latest() {
        let is_deployed = !workflow.is_new && workflow.desired.obstacle.is_none();
        if is_deployed && !preview(calls, workflow.desired.file.clone()).await?.deployed {
            steps.push(waiting_step(site, &workflow.name, workflow.desired.clone()));
        }
    }
    Ok(steps)
}

fn waiting_step(site: &str, workflow: &str, desired: Desired) -> Step {
    let mut step = Step::new(Some(site), ObjectKind::Workflow.named(workflow), ObjectAction::Update, None);
    step.change.note = Some(format!("{MISSING}. {ADVICE}"));
    step.desired = Some(desired);
    step
}

/// Waits until the site of `calls` has the workflow in `file`.
pub(super) async fn wait(calls: &Calls, file: &[u8]) -> Result<(), Error> {
    if calls.site().is_none() {
        return Ok(());
    }
    until_led(ARRIVES_WITHIN, || Box::pin(check(calls, file))).await
}

async fn check(calls: &Calls, file: &[u8]) -> Result<(), Error> {
    if preview(calls, file.to_vec()).await?.deployed {
        return Ok(());
    }
    Err(Error::new(ErrorKind::Unavailable, MISSING).with_next_step(ADVICE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_workflow_is_a_difference_and_names_the_remedy() {
        let step = waiting_step("plant", "shop/order:1.1.0", Desired::default());
        assert!(step.change.action.is_change() && step.is_arrival());
        assert_eq!(step.change.place(), "workflow shop/order:1.1.0 at site plant");
        assert!(step.change.note.unwrap().contains("`fleetctl workflow deploy`"));
    }
}
