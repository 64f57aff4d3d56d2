//! A job without a cleanup ends at once when it is stopped. Whatever waits for its end would overtake the cleanup of its child, so
//! such a job cannot start an awaited child that has one.

use fleet_core::{JobId, WorkflowName};
use fleet_model::jobs::{chains, children};
use fleet_model::schedules::record::Overlap;
use fleet_model::{jobs, queues, schedules};
use fleet_store::{Error, StateReader};
use fleet_workflow::machine::event::ErrorObject;

/// Whether `job` may start and await the workflow `child`, which has a cleanup.
pub(super) fn check(reader: &StateReader, job: JobId, child: &WorkflowName) -> Result<Result<(), ErrorObject>, Error> {
    let Some(spec) = jobs::spec(reader, job)?.filter(|spec| spec.cleanup_ms().is_none()) else { return Ok(Ok(())) };
    let Some(follower) = follower_of(reader, job)? else { return Ok(Ok(())) };

    let detail = format!(
        "`{}` cannot start `{child}`, which has a cleanup; set `cleanup` in this workflow too, because otherwise a stopped job \
         ends at once, and {follower} overtakes the child's cleanup",
        spec.workflow
    );
    Ok(Err(ErrorObject::standard("configuration", 400, "workflow needs a cleanup", detail)))
}

/// Names what waits for the end of `job`.
fn follower_of(reader: &StateReader, job: JobId) -> Result<Option<&'static str>, Error> {
    if is_awaited(reader, job)? {
        return Ok(Some("its parent"));
    }

    let Some(terms) = queues::terms(reader, job)? else { return Ok(None) };
    if terms.key.is_some() && queues::holds_keys(reader, &terms.queue)? {
        return Ok(Some("the next job with its key"));
    }

    let Some(by) = terms.schedule else { return Ok(None) };
    let overlap = schedules::schedule(reader, &by.schedule)?.map(|schedule| schedule.plan.overlap);
    Ok((overlap == Some(Overlap::CancelPrevious)).then_some("the next job of its schedule"))
}

/// Whether `job` is an awaited child, or continues one. An operator's retry has no parent until one adopts it.
fn is_awaited(reader: &StateReader, job: JobId) -> Result<bool, Error> {
    let mut next = Some(job);
    while let Some(current) = next {
        if let Some(parent) = children::parent(reader, current)? {
            return Ok(parent.awaits);
        }
        next = jobs::spec(reader, chains::known_as(reader, current)?)?.and_then(|spec| spec.retry_of);
    }
    Ok(false)
}
