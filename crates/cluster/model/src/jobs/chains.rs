//! Queries about chains of jobs, their requests and their states.

use fleet_core::{Digest, JobId};
use fleet_store::{Content, Error, StateRead};

use super::tables::{
    CHAIN_LINKS, CHAINS, CONSUMED_EVENTS, JOBS, LAST_REQUEST, OPEN_REQUESTS, REQUEST_RECEIPTS, TAKEN_REQUESTS,
    WORKFLOW_STATES,
};
use crate::jobs::record::Job;
use crate::jobs::record::chain::{BEFORE_REQUESTS, Chain, ChainLink, RequestReceipt, SentRequest};

/// The place of `job` in its chain, and that chain.
pub fn of(state: &impl StateRead, job: JobId) -> Result<Option<(ChainLink, Chain)>, Error> {
    let Some(link) = state.get(&CHAIN_LINKS, &job)? else { return Ok(None) };
    Ok(state.get(&CHAINS, &link.chain)?.map(|chain| (link, chain)))
}

/// The latest job of the chain if `job` has continued as new, otherwise `job` itself.
pub fn current(state: &impl StateRead, job: JobId) -> Result<JobId, Error> {
    Ok(of(state, job)?.filter(|(link, _)| link.next.is_some()).map_or(job, |(_, chain)| chain.current))
}

/// The job that gets the requests to `job`. Unlike [`current`], it may be the retry of `job`.
pub fn receiver(state: &impl StateRead, job: JobId) -> Result<JobId, Error> {
    Ok(of(state, job)?.map_or(job, |(_, chain)| chain.current))
}

/// See [`ChainLink::known_as`].
pub fn known_as(state: &impl StateRead, job: JobId) -> Result<JobId, Error> {
    Ok(state.get(&CHAIN_LINKS, &job)?.map_or(job, |link| link.known_as))
}

/// The last job that is known as `job`. Unlike [`current`], it stays the same when that job is retried.
pub fn last_known_as(state: &impl StateRead, job: JobId) -> Result<JobId, Error> {
    let mut last = current(state, job)?;
    loop {
        let name = known_as(state, last)?;
        match crate::jobs::spec(state, name)?.and_then(|spec| spec.retry_of) {
            Some(retried) if name != job => last = retried,
            _ => return Ok(last),
        }
    }
}

/// Whether a later stored job needs `job`: callers reach it through that id, or it has retried `job` and answers its requests.
pub fn serves_later_job(state: &impl StateRead, job: JobId) -> Result<bool, Error> {
    match of(state, job)? {
        Some((link, chain)) if (link.known_as == job || link.next.is_none()) && chain.current != job => {
            Ok(state.get(&JOBS, &chain.current)?.is_some())
        }
        _ => Ok(false),
    }
}

/// Whether `job` has read requests that a later job would receive again without their receipts.
pub fn guards_request_keys(state: &impl StateRead, job: JobId) -> Result<bool, Error> {
    let later = receiver(state, job)?;
    Ok(later != job && state.get(&JOBS, &later)?.is_some() && !state.scan(&TAKEN_REQUESTS, &job, None, 1)?.is_empty())
}

/// Whether `job` is a successor that has not had a robot, and does not clean up. Its `row` has the attempts of earlier jobs.
pub fn is_new_successor(state: &impl StateRead, job: JobId, row: &Job) -> Result<bool, Error> {
    Ok(row.attempt > 0 && row.node.is_none() && row.journal_length == 0 && known_as(state, job)? != job)
}

/// The places from `first` to `last` whose events an earlier job of `chain` has read.
pub fn consumed(state: &impl StateRead, chain: JobId, first: u64, last: u64) -> Result<Vec<u64>, Error> {
    let rows = state.range(&CONSUMED_EVENTS, &(chain, first), &(chain, last + 1), usize::MAX)?;
    Ok(rows.into_iter().map(|((_, place), ())| place).collect())
}

/// The position of the latest request to any job.
pub fn last_request(state: &impl StateRead) -> Result<u64, Error> {
    Ok(state.get(&LAST_REQUEST, &())?.map_or(BEFORE_REQUESTS, |place| place.0))
}

/// At most `limit` unread requests to `job` after the position `after`, each with its position.
pub fn open_requests(
    state: &impl StateRead,
    job: JobId,
    after: u64,
    limit: usize,
) -> Result<Vec<(u64, SentRequest)>, Error> {
    let Some(link) = state.get(&CHAIN_LINKS, &job)? else { return Ok(Vec::new()) };
    let rows = state.scan(&OPEN_REQUESTS, &link.chain, Some(&(link.chain, after)), limit)?;
    Ok(rows.into_iter().map(|((_, position), request)| (position, request)).collect())
}

/// Whether `job`, or a job that it retries, has read a request. No job receives that request again.
pub fn has_taken_requests(state: &impl StateRead, job: JobId) -> Result<bool, Error> {
    let mut next = state.get(&CHAIN_LINKS, &job)?.map(|_| job);
    while let Some(reader) = next {
        if !state.scan(&TAKEN_REQUESTS, &reader, None, 1)?.is_empty() {
            return Ok(true);
        }
        next = crate::jobs::spec(state, reader)?.and_then(|spec| spec.retry_of);
    }
    Ok(false)
}

/// The receipt of the request `id` to `job`.
pub fn receipt(state: &impl StateRead, job: JobId, id: Digest) -> Result<Option<RequestReceipt>, Error> {
    let Some(link) = state.get(&CHAIN_LINKS, &job)? else { return Ok(None) };
    state.get(&REQUEST_RECEIPTS, &(link.chain, id))
}

/// The journal's event with the latest state of the workflow of `job`.
pub fn workflow_state(state: &impl StateRead, job: JobId) -> Result<Option<Content>, Error> {
    state.get(&WORKFLOW_STATES, &job)
}
