//! Keeps a decision about a child job and another run of its parent from doing the same work twice.
//!
//! The state machine stops an attempt that has not begun. One may begin between a check and the commit of the decision, so
//! callers check again afterwards.

use fleet_core::{Error, ErrorKind, JobId};
use fleet_jobs::retries_of;
use fleet_model::jobs::children;
use fleet_model::jobs::record::JobState;
use fleet_model::queues::record::ResolutionKind;
use fleet_model::retries::attempts;
use fleet_model::{jobs, queues};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;

use crate::{Retries, resolutions};

/// The id of the choice about such a child job.
pub(super) const CHOICE: &str = "job:repeated";

fn reason(parent: JobId) -> String {
    format!("its parent job {parent} has another attempt or a retry, which repeats its work")
}

/// The choice that a retry of `job` needs, if any.
pub(super) fn about_job(reader: &StateReader, job: JobId) -> Result<Option<v1::RetryChoice>, Error> {
    Ok(attempts::repeating_above(reader, job).map_err(read_failed)?.map(|parent| v1::RetryChoice {
        id: CHOICE.to_owned(),
        reason: reason(parent),
        keep: String::new(),
        again: "it runs anyway, so the work may be done twice".to_owned(),
    }))
}

/// Fails if an attempt has begun to repeat `job` while its `retry` was created.
pub(super) fn check_after_retry(reader: &StateReader, job: JobId, retry: JobId) -> Result<(), Error> {
    let Some(parent) = attempts::repeating_above(reader, job).map_err(read_failed)? else { return Ok(()) };
    let message = format!("job {job} was retried as job {retry}, but {}", reason(parent));
    Err(Error::new(ErrorKind::FailedPrecondition, message)
        .with_next_step(format!("Cancel job {retry}, and check whether the work was done twice.")))
}

/// Refuses to free the reference of `failed` if the next job with it would repeat a child job that an operator has resolved or
/// retried. Nothing links that job to `failed`.
pub(crate) fn check_freeing(reader: &StateReader, failed: JobId) -> Result<(), Error> {
    let Some(spec) = jobs::spec(reader, failed).map_err(read_failed)? else { return Ok(()) };
    if !queues::has_reference(reader, failed, &spec.workflow.namespace).map_err(read_failed)? {
        return Ok(());
    }

    let repeated = children::repeated_by_new_start(reader, failed).map_err(read_failed)?;
    let Some((child, retry)) = children::decided_among(reader, &repeated).map_err(read_failed)? else { return Ok(()) };
    let decision = if retry.is_some() { "retried" } else { "resolved" };
    let message = format!("a new job would repeat job {child}, which was {decision}; retry job {failed} instead");
    Err(Error::new(ErrorKind::FailedPrecondition, message))
}

/// The job above `child` that repeats it, and its last retry, unless that has completed or an operator has settled it.
///
/// A failed one counts only if `child` is resolved alone: a change of many jobs settles whole families, in any order.
fn unsettled_parent(reader: &StateReader, child: JobId, is_alone: bool) -> Result<Option<(JobId, JobId)>, Error> {
    let Some(parent) = attempts::repeating_above(reader, child).map_err(read_failed)? else { return Ok(None) };
    let last = retries_of(reader, parent)?.pop().unwrap_or(parent);
    let is_unfinished = match jobs::job(reader, last).map_err(read_failed)?.map(|row| row.state) {
        None | Some(JobState::Completed | JobState::Cancelled) => false,
        Some(state) => is_alone || !state.is_ended(),
    };
    Ok((is_unfinished && resolutions::decision(reader, last)?.is_none()).then_some((parent, last)))
}

impl Retries {
    /// Resolves `job`, unless its work would run again despite that. Returns whether the decision is new.
    pub(crate) async fn resolve_unless_repeated(
        &self,
        job: JobId,
        note: String,
        is_alone: bool,
    ) -> Result<bool, Error> {
        let is_open = queues::resolution(&self.site.reader()?, job).map_err(read_failed)?.is_none();
        if is_open {
            self.check_resolution(job, is_alone, "cannot be resolved, because")?;
        }

        let is_new = self.resolve(job, ResolutionKind::Resolved, note).await?;
        if is_new {
            self.check_resolution(job, is_alone, "was resolved, but")?;
        }
        Ok(is_new)
    }

    fn check_resolution(&self, job: JobId, is_alone: bool, outcome: &str) -> Result<(), Error> {
        let Some((parent, last)) = unsettled_parent(&self.site.reader()?, job, is_alone)? else { return Ok(()) };
        let message = format!("job {job} {outcome} {}", reason(parent));
        Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(format!(
            "Cancel or resolve job {last}, or resolve its latest child instead: see `fleetctl job list --parent {last}`."
        )))
    }
}
