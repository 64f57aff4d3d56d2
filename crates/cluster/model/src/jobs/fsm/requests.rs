//! Requests to running jobs, and their responses.
//!
//! Invariants: a request has a receipt, and a row in either `OPEN_REQUESTS` or `TAKEN_REQUESTS`. Its first response is final.

use fleet_core::{Digest, JobId};
use fleet_store::{Content, Error, StateRead};

use super::chains::load;
use super::transition::Transition;
use crate::command::{Outcome, Refusal};
use crate::events;
use crate::events::record::EventPlace;
use crate::events::tables::LISTENING;
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::chains;
use crate::jobs::record::JobState;
use crate::jobs::record::chain::{Chain, OPEN_REQUESTS_MAX, RequestReceipt, SentRequest};
use crate::jobs::tables::{CHAIN_LINKS, CHAINS, LAST_REQUEST, OPEN_REQUESTS, REQUEST_RECEIPTS, TAKEN_REQUESTS};

/// Stores `request` for the current job in the chain of `job`, and queues that job if it is parked to listen.
pub(crate) fn send(scope: &mut Scope<'_, '_>, job: JobId, request: &SentRequest) -> Result<Outcome, Halt> {
    if let Some(known) = chains::receipt(scope.transaction, job, request.id)? {
        return if known.digest == request.digest {
            Ok(Outcome::Unchanged)
        } else {
            Err(Refusal::RequestConflict.into())
        };
    }

    let (link, chain) = load(scope, job)?;
    let mut transition = Transition::load(scope, chain.current)?;
    let state = transition.job.state;
    if state.is_ended() {
        return Err(Refusal::JobEnded { job: chain.current, state }.into());
    }
    if state == JobState::Transferring {
        return Err(Refusal::WrongState { job, state, wanted: JobState::Queued }.into());
    }
    if chain.open_requests >= OPEN_REQUESTS_MAX {
        return Err(Refusal::TooManyRequests(chain.open_requests).into());
    }

    let position = chains::last_request(scope.transaction)? + 1;
    let after_event = events::log(scope.transaction)?.last;
    let receipt =
        RequestReceipt { digest: request.digest, position, after_event, taken_by: None, response: None, at: scope.now };
    scope.count_blob(&request.content)?;
    scope.transaction.put(&LAST_REQUEST, &(), &EventPlace(position))?;
    scope.transaction.put(&OPEN_REQUESTS, &(link.chain, position), request)?;
    scope.transaction.put(&REQUEST_RECEIPTS, &(link.chain, request.id), &receipt)?;
    scope.transaction.put(&CHAIN_LINKS, &job, &link)?;
    scope.transaction.put(&CHAINS, &link.chain, &Chain { open_requests: chain.open_requests + 1, ..chain })?;

    if let Some(assignment) = transition.job.assignment {
        scope.emit(Event::RequestStored(assignment.session.node));
    } else if scope.transaction.get(&LISTENING, &chain.current)?.is_some() {
        transition.rest(JobState::Queued, None);
        transition.save(scope)?;
    }
    Ok(Outcome::Done)
}

/// The workflow of `job` has read the request `id`.
pub(crate) fn take(scope: &mut Scope<'_, '_>, job: JobId, id: Digest) -> Result<(), Error> {
    let Some(receipt) = chains::receipt(scope.transaction, job, id)? else { return Ok(()) };
    let (link, chain) = load(scope, job)?;
    let Some(request) = scope.transaction.take(&OPEN_REQUESTS, &(link.chain, receipt.position))? else { return Ok(()) };

    scope.release_blob(&request.content)?;
    scope.transaction.put(&TAKEN_REQUESTS, &(job, id), &())?;
    scope.transaction.put(&REQUEST_RECEIPTS, &(link.chain, id), &RequestReceipt { taken_by: Some(job), ..receipt })?;
    scope.transaction.put(&CHAINS, &link.chain, &Chain { open_requests: chain.open_requests - 1, ..chain })
}

/// The workflow of `job` has answered the request `id`.
pub(crate) fn answer(scope: &mut Scope<'_, '_>, job: JobId, id: Digest, response: &Content) -> Result<(), Error> {
    let receipt = chains::receipt(scope.transaction, job, id)?;
    let Some(receipt) = receipt.filter(|receipt| receipt.response.is_none()) else { return Ok(()) };

    let (link, _) = load(scope, job)?;
    scope.count_blob(response)?;
    scope.transaction.put(
        &REQUEST_RECEIPTS,
        &(link.chain, id),
        &RequestReceipt { response: Some(response.clone()), ..receipt },
    )
}

/// Deletes at most `limit` requests that `job` has read. Returns their number.
pub(crate) fn forget_taken(scope: &mut Scope<'_, '_>, chain: JobId, job: JobId, limit: usize) -> Result<usize, Error> {
    let rows = scope.transaction.scan(&TAKEN_REQUESTS, &job, None, limit)?;
    for (key, ()) in &rows {
        scope.transaction.remove(&TAKEN_REQUESTS, key)?;
        forget_receipt(scope, chain, key.1)?;
    }
    Ok(rows.len())
}

/// Deletes at most `limit` unread requests of `chain`. Returns their number.
pub(crate) fn forget_open(scope: &mut Scope<'_, '_>, chain: JobId, limit: usize) -> Result<usize, Error> {
    let rows = scope.transaction.scan(&OPEN_REQUESTS, &chain, None, limit)?;
    for (key, request) in &rows {
        scope.transaction.remove(&OPEN_REQUESTS, key)?;
        scope.release_blob(&request.content)?;
        forget_receipt(scope, chain, request.id)?;
    }
    Ok(rows.len())
}

fn forget_receipt(scope: &mut Scope<'_, '_>, chain: JobId, id: Digest) -> Result<(), Error> {
    let receipt = scope.transaction.take(&REQUEST_RECEIPTS, &(chain, id))?;
    receipt.and_then(|receipt| receipt.response).map_or(Ok(()), |response| scope.release_blob(&response))
}
