//! The choice that keeps a retry from repeating a half-undone saga of another job: a child job, or a later retry.

use std::collections::BTreeSet;

use fleet_core::{Error, JobId};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use fleet_store::record::JobState;
use fleet_store::state::{chains, children, jobs};
use fleet_workflow::machine::kept::Choice;

use super::super::FleetService;
use super::order::RetryOrder;
use super::{resolutions, retries_of};

/// The id of the choice.
pub(super) const CHOICE: &str = "other-jobs:compensation";

impl FleetService {
    /// The choice for a retry of `ended`, if it needs one. The plan asks about that job itself, and about those that it continues.
    pub(super) async fn about_other_sagas(
        &self,
        ended: JobId,
        order: &RetryOrder,
    ) -> Result<Option<v1::RetryChoice>, Error> {
        if !order.may_drop_steps() || order.choices.get(CHOICE) == Some(&Choice::Again) {
            return Ok(None);
        }

        let related = related_with_cleanup(&self.site.reader()?, ended)?;
        let mut choices = Vec::new();
        for job in related {
            let rows = self.jobs.rows(&self.site.reader()?, job)?;
            for doubt in self.doubts_about_sagas(&rows).await? {
                let choice = v1::RetryChoice {
                    id: CHOICE.to_owned(),
                    reason: format!("{doubt} in job {job}"),
                    keep: String::new(),
                    again: "you have undone these steps yourself".to_owned(),
                };
                resolutions::add(&mut choices, choice);
            }
        }
        Ok(choices.pop())
    }
}

/// The jobs with a cleanup that have not completed, among the last retries of `ended` and of the jobs below it.
fn related_with_cleanup(reader: &StateReader, ended: JobId) -> Result<Vec<JobId>, Error> {
    let mut open = children::begun_by(reader, ended).map_err(read_failed)?;
    open.push(ended);
    let mut seen = BTreeSet::from([ended]);

    let mut found = Vec::new();
    while let Some(job) = open.pop() {
        let retry = retries_of(reader, job)?.pop().unwrap_or(job);
        let last = chains::current(reader, retry).map_err(read_failed)?;
        let row = jobs::job(reader, last).map_err(read_failed)?;
        if row.is_none_or(|row| row.state == JobState::Completed) || !seen.insert(last) {
            continue;
        }

        open.extend(children::begun_by(reader, last).map_err(read_failed)?);
        if jobs::spec(reader, last).map_err(read_failed)?.is_some_and(|spec| spec.cleanup_ms().is_some()) {
            found.push(last);
        }
    }
    Ok(found)
}
