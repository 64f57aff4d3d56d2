//! Protects the schedules that the deployments of a run rewrite or remove.
//!
//! Each is read before its deployment, which would erase an edit. It is read again afterwards, so that its own step can tell
//! a later edit from the changes of the deployment.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;

use super::comparison::Step;
use super::declarations::Origin;
use super::fields::{self, Fields, WORKFLOW};
use super::overlap;
use super::plan::SitePlan;
use super::reading::find;
use super::views::{ObjectAction, ObjectChange, ObjectKind};
use crate::calls::Calls;
use crate::workflow_names::without_version;

/// The schedules of a plan that may belong to a workflow.
pub(super) struct Rewrites(Vec<WatchedSchedule>);

struct WatchedSchedule {
    calls: Calls,
    change: ObjectChange,
    /// Its settings in the plan, or after the last deployment of its workflow. `None` if it did not exist.
    known: Option<Fields>,
    /// Its edits before the last check.
    counts: v1::EditCounts,
}

impl Rewrites {
    pub(super) fn of(sites: &[SitePlan]) -> Self {
        let mut schedules = Vec::new();
        for site in sites.iter().filter(|site| site.is_reached()) {
            schedules.extend(site.steps.iter().filter(|step| is_watched(step)).map(|step| WatchedSchedule {
                calls: site.calls.clone(),
                change: step.change.clone(),
                known: step.seen.clone(),
                counts: v1::EditCounts::default(),
            }));
        }
        Self(schedules)
    }

    /// The known settings of the object of `change`, if it is one of these schedules.
    pub(super) fn known(&self, change: &ObjectChange) -> Option<&Fields> {
        self.0.iter().find(|one| one.change.object == change.object && one.change.site == change.site)?.known.as_ref()
    }

    /// Fails if a deployment of `workflow` would erase an edit.
    pub(super) async fn check(&mut self, workflow: &str) -> Result<(), Error> {
        for schedule in &mut self.0 {
            if schedule.change.object.name != without_version(workflow) {
                continue;
            }
            schedule.counts = overlap::counts(&schedule.calls, &schedule.change.object).await?;
            if let Some(present) = find(&schedule.calls, &schedule.change.object).await? {
                check_unedited(&schedule.change.place(), schedule.known.as_ref(), &present.fields)?;
            }
        }
        Ok(())
    }

    /// Reads what the deployment of `workflow` has made of its schedules. Fails if they were edited since the check.
    pub(super) async fn read_again(&mut self, workflow: &str) -> Result<(), Error> {
        for schedule in &mut self.0 {
            if schedule.change.object.name == without_version(workflow) {
                schedule.known = find(&schedule.calls, &schedule.change.object).await?.map(|present| present.fields);
                let is_rewritten =
                    schedule.known.as_ref().and_then(|known| fields::text(known, WORKFLOW)) == Some(workflow);
                overlap::check(&schedule.calls, &schedule.change.object, &schedule.counts, u64::from(is_rewritten))
                    .await?;
            }
        }
        Ok(())
    }
}

fn is_watched(step: &Step) -> bool {
    let is_deployed = step.desired.as_ref().is_some_and(|desired| desired.origin == Origin::Deployment);
    step.change.object.kind == ObjectKind::Schedule && (is_deployed || step.change.action == ObjectAction::Delete)
}

fn check_unedited(place: &str, known: Option<&Fields>, present: &Fields) -> Result<(), Error> {
    if known.is_some_and(|known| fields::differences(known, present).is_empty()) {
        return Ok(());
    }
    Err(edit_conflict(place))
}

/// The error for a `subject` that somebody else has edited.
pub(super) fn edit_conflict(subject: &str) -> Error {
    Error::new(ErrorKind::Conflict, format!("{subject} has changed since the plan was made"))
        .with_next_step("To keep that change, add it to the folder.")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn edited_or_new_schedule_stops_the_deployment() {
        let every = |period_ms: u64| fields::of(json!({ "everyMs": period_ms }));

        assert!(check_unedited("schedule a/b", Some(&every(1)), &every(1)).is_ok());
        for known in [Some(every(2)), None] {
            let error = check_unedited("schedule a/b", known.as_ref(), &every(1)).unwrap_err();
            assert_eq!(error.message, "schedule a/b has changed since the plan was made");
        }
    }
}
