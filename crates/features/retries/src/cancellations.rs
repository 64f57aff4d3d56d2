//! Keeps a retry of failed jobs from overriding a cancellation. A cancelled job fails if its cleanup does not finish.

use std::collections::BTreeSet;

use fleet_core::{Error, JobId};
use fleet_model::jobs;
use fleet_model::jobs::record::cleanup::has_failed_after_cancellation;
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use fleet_workflow::machine::kept::{Choice, Choices};

use crate::resolutions;

/// The id of the choice about such jobs.
pub(super) const CHOICE: &str = "job:cancelled";

/// The choice that a retry of `ended` needs, unless it is among `choices`. The retry may also do the work of the `others`.
pub(super) fn about_jobs(
    reader: &StateReader,
    ended: JobId,
    others: BTreeSet<JobId>,
    choices: &Choices,
) -> Result<Option<v1::RetryChoice>, Error> {
    if choices.get(CHOICE) == Some(&Choice::Again) {
        return Ok(None);
    }

    let mut open = Vec::new();
    for job in std::iter::once(ended).chain(others) {
        if jobs::job(reader, job).map_err(read_failed)?.as_ref().is_some_and(has_failed_after_cancellation) {
            let subject = if job == ended { "it".to_owned() } else { format!("job {job}") };
            let choice = v1::RetryChoice {
                id: CHOICE.to_owned(),
                reason: format!("{subject} was cancelled, and its cleanup did not finish"),
                keep: String::new(),
                again: "the cancelled work runs anyway".to_owned(),
            };
            resolutions::add(&mut open, choice);
        }
    }
    Ok(open.pop())
}
