//! Queues and the jobs with terms: their places, references and attempts.
//!
//! A job without terms is in the default queue and has no row in these tables.

pub mod batches;
pub mod command;
pub(crate) mod fsm;
mod oldest;
pub mod record;
pub mod tables;

use fleet_core::JobId;
use fleet_core::limits::{QUEUES_MAX, RETRIES_MAX};
use fleet_store::{Content, Error, Payload, StateRead};

use super::jobs::{input, site, spec};
use crate::jobs::record::JobState;
use crate::queues::record::{
    DEFAULT_QUEUE, FailedAttempt, Queue, QueueCounters, Resolution, ResolutionKind, Terms, TermsUse,
};
use crate::queues::tables::{
    JOBS_BY_QUEUE, KEY_HOLDING_QUEUES, NAMESPACE_REFERENCES, NO_RETRY_STATUSES, QUEUE_COUNTERS, QUEUE_NAMESPACES,
    QUEUES, REFERENCES, RESOLUTIONS, TERMS, TERMS_USES,
};
use crate::retries::tables::FAILED_ATTEMPTS;

pub use self::oldest::oldest_queued;

/// Rows read at once.
const PAGE: usize = 1_000;

/// The queue with this name. The default queue has a row only if an operator set rules or paused it.
pub fn queue(state: &impl StateRead, name: &str) -> Result<Option<Queue>, Error> {
    state.get(&QUEUES, &name.to_owned())
}

/// All queues with a row, by name.
pub fn all(state: &impl StateRead) -> Result<Vec<(String, Queue)>, Error> {
    // The default queue does not count toward the limit.
    state.scan(&QUEUES, &(), None, usize::try_from(QUEUES_MAX).unwrap_or(usize::MAX).saturating_add(1))
}

/// The terms of a job, if it has some.
pub fn terms(state: &impl StateRead, job: JobId) -> Result<Option<Terms>, Error> {
    state.get(&TERMS, &job)
}

/// The changing data of a job with terms. Empty for other jobs.
pub fn terms_use(state: &impl StateRead, job: JobId) -> Result<TermsUse, Error> {
    Ok(state.get(&TERMS_USES, &job)?.unwrap_or_default())
}

/// Number of stored jobs of a queue by state. The default queue has all jobs that are in no other one.
pub fn counters(state: &impl StateRead, queue: &str) -> Result<QueueCounters, Error> {
    if queue != DEFAULT_QUEUE {
        return Ok(state.get(&QUEUE_COUNTERS, &queue.to_owned())?.unwrap_or_default());
    }
    let mut rest = QueueCounters { jobs: site(state)?.counters.jobs };
    let mut after = None;
    loop {
        let rows = state.scan(&QUEUE_COUNTERS, &(), after.as_ref(), PAGE)?;
        for (_, other) in &rows {
            for (count, elsewhere) in rest.jobs.iter_mut().zip(other.jobs) {
                *count = count.saturating_sub(elsewhere);
            }
        }
        if rows.len() < PAGE {
            return Ok(rest);
        }
        after = rows.into_iter().next_back().map(|(name, _)| name);
    }
}

/// The job of a queue that got this reference before command version 18, when all namespaces shared it.
pub fn by_reference(state: &impl StateRead, queue: &str, reference: &str) -> Result<Option<JobId>, Error> {
    state.get(&REFERENCES, &(queue.to_owned(), reference.to_owned()))
}

/// Whether `job`, which belongs to `namespace`, has got a reference and still has it.
pub fn has_reference(state: &impl StateRead, job: JobId, namespace: &str) -> Result<bool, Error> {
    let Some(Terms { queue, reference: Some(reference), .. }) = terms(state, job)? else { return Ok(false) };
    Ok(holder(state, &queue, namespace, &reference)? == Some(job))
}

/// The job of `namespace` that has this reference in a queue.
pub fn holder(state: &impl StateRead, queue: &str, namespace: &str, reference: &str) -> Result<Option<JobId>, Error> {
    let key = (reference.to_owned(), queue.to_owned(), namespace.to_owned());
    if let Some(job) = state.get(&NAMESPACE_REFERENCES, &key)? {
        return Ok(Some(job));
    }
    let Some(job) = by_reference(state, queue, reference)? else { return Ok(None) };
    Ok(spec(state, job)?.is_some_and(|spec| spec.workflow.namespace == namespace).then_some(job))
}

/// The only namespaces whose jobs a queue accepts; empty if it accepts all.
pub fn namespaces(state: &impl StateRead, queue: &str) -> Result<Vec<String>, Error> {
    Ok(state.get(&QUEUE_NAMESPACES, &queue.to_owned())?.map(|row| row.0).unwrap_or_default())
}

/// Whether the jobs of a queue hold their key from their start to their end.
pub fn holds_keys(state: &impl StateRead, queue: &str) -> Result<bool, Error> {
    Ok(state.get(&KEY_HOLDING_QUEUES, &queue.to_owned())?.is_some())
}

/// The statuses of errors that a queue does not retry.
pub fn no_retry_statuses(state: &impl StateRead, queue: &str) -> Result<Vec<u32>, Error> {
    Ok(state.get(&NO_RETRY_STATUSES, &queue.to_owned())?.map(|row| row.0).unwrap_or_default())
}

/// The input of a job that a client has added to a queue, unless it is a blob. Lists show and search it.
pub fn item(state: &impl StateRead, job: JobId) -> Result<Option<Payload>, Error> {
    if terms(state, job)?.is_none_or(|terms| terms.schedule.is_some()) {
        return Ok(None);
    }
    Ok(match input(state, job)? {
        Some(Content::Inline(payload)) => Some(payload),
        _ => None,
    })
}

/// The failed attempts after which a job ran again, oldest first.
pub fn failed_attempts(state: &impl StateRead, job: JobId) -> Result<Vec<FailedAttempt>, Error> {
    let rows = state.scan(&FAILED_ATTEMPTS, &job, None, RETRIES_MAX as usize)?;
    Ok(rows.into_iter().map(|(_, attempt)| attempt).collect())
}

/// An operator's decision about an ended job.
pub fn resolution(state: &impl StateRead, job: JobId) -> Result<Option<Resolution>, Error> {
    state.get(&RESOLUTIONS, &job)
}

/// At most `limit` jobs with terms of a queue in a state, with numbers below `below`, newest first.
pub fn jobs_in(
    state: &impl StateRead,
    queue: &str,
    wanted: JobState,
    below: Option<u64>,
    limit: usize,
) -> Result<Vec<(u64, JobId)>, Error> {
    let (queue, wanted) = (queue.to_owned(), wanted.number());
    let from = (queue.clone(), wanted);
    let rows = state.range_back(&JOBS_BY_QUEUE, &from, &(queue, wanted, below.unwrap_or(u64::MAX)), limit)?;
    Ok(rows.into_iter().map(|((_, _, number), job)| (number, job)).collect())
}

/// The job that retries the ended job `job`, if one was noted.
pub fn retried_as(state: &impl StateRead, job: JobId) -> Result<Option<JobId>, Error> {
    Ok(match resolution(state, job)?.map(|resolution| resolution.kind) {
        Some(ResolutionKind::Retried(retry)) => Some(retry),
        _ => None,
    })
}
