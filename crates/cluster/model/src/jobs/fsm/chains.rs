//! The rows of chains, and the states of workflows, which pass from a job to the one that takes its place.
//!
//! Invariants: only the current job of a chain may be unfinished. A chain exists while one of its jobs is stored.

use fleet_core::JobId;
use fleet_store::{Content, Error, StateRead};

use super::requests;
use crate::fsm::scope::Scope;
use crate::jobs;
use crate::jobs::chains;
use crate::jobs::record::JobState;
use crate::jobs::record::chain::{Chain, ChainLink};
use crate::jobs::tables::{CHAIN_LINKS, CHAINS, CONSUMED_EVENTS, WORKFLOW_STATES};

/// The rows of `job`, or those with which it would begin a chain.
pub(crate) fn load(scope: &Scope<'_, '_>, job: JobId) -> Result<(ChainLink, Chain), Error> {
    let link = ChainLink { chain: job, known_as: job, previous: None, next: None };
    let chain = Chain { current: job, jobs: 1, open_requests: 0, first_number: None };
    Ok(chains::of(scope.transaction, job)?.unwrap_or((link, chain)))
}

/// Makes the new `job` the current one of `chain`.
pub(crate) fn extend(scope: &mut Scope<'_, '_>, job: JobId, link: &ChainLink, chain: &Chain) -> Result<(), Error> {
    scope.transaction.put(&CHAIN_LINKS, &job, link)?;
    scope.transaction.put(&CHAINS, &link.chain, &Chain { current: job, jobs: chain.jobs + 1, ..*chain })
}

/// Lets `retry` take the place of the job `ended`, unless its chain goes on or has completed.
pub(crate) fn note_retry(scope: &mut Scope<'_, '_>, ended: JobId, retry: JobId) -> Result<(), Error> {
    let Some((link, chain)) = chains::of(scope.transaction, ended)? else { return Ok(()) };
    let current = jobs::job(scope.transaction, chain.current)?;
    if current.is_some_and(|job| job.state.is_ended() && job.state != JobState::Completed) {
        extend(scope, retry, &ChainLink { known_as: retry, next: None, ..link }, &chain)?;
    }
    Ok(())
}

/// Gives `job` the state of an `earlier` one, until it sets its own.
pub(crate) fn inherit_state(scope: &mut Scope<'_, '_>, earlier: JobId, job: JobId) -> Result<(), Error> {
    let Some(state) = chains::workflow_state(scope.transaction, earlier)? else { return Ok(()) };
    set_state(scope, job, &state)
}

pub(crate) fn set_state(scope: &mut Scope<'_, '_>, job: JobId, state: &Content) -> Result<(), Error> {
    remove_state(scope, job)?;
    scope.count_blob(state)?;
    scope.transaction.put(&WORKFLOW_STATES, &job, state)
}

pub(crate) fn remove_state(scope: &mut Scope<'_, '_>, job: JobId) -> Result<(), Error> {
    let Some(state) = scope.transaction.take(&WORKFLOW_STATES, &job)? else { return Ok(()) };
    scope.release_blob(&state)
}

/// Deletes at most `limit` notes about events of `chain` before the place `before`. Returns their number.
pub(crate) fn forget_events(
    scope: &mut Scope<'_, '_>,
    chain: JobId,
    before: u64,
    limit: usize,
) -> Result<usize, Error> {
    let rows = scope.transaction.range(&CONSUMED_EVENTS, &(chain, 0_u64), &(chain, before), limit)?;
    for (key, ()) in &rows {
        scope.transaction.remove(&CONSUMED_EVENTS, key)?;
    }
    Ok(rows.len())
}

/// Deletes at most `limit` requests and events of an expired `job`, and returns their number. If that is below the limit, the
/// job has left its chain.
pub(crate) fn forget(scope: &mut Scope<'_, '_>, job: JobId, limit: usize) -> Result<usize, Error> {
    remove_state(scope, job)?;
    let Some((link, chain)) = chains::of(scope.transaction, job)? else { return Ok(0) };

    let is_last = chain.jobs == 1;
    let mut count = requests::forget_taken(scope, link.chain, job, limit)?;
    if is_last {
        count += requests::forget_open(scope, link.chain, limit - count)?;
        count += forget_events(scope, link.chain, u64::MAX, limit - count)?;
    }
    if count == limit {
        return Ok(count);
    }

    scope.transaction.remove(&CHAIN_LINKS, &job)?;
    if is_last {
        scope.transaction.remove(&CHAINS, &link.chain)?;
    } else {
        scope.transaction.put(&CHAINS, &link.chain, &Chain { jobs: chain.jobs - 1, ..chain })?;
    }
    Ok(count)
}
