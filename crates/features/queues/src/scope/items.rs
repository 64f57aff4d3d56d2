//! The checks of scopes for the items of queues: adding them, reading their batches, and claiming them.

use fleet_core::Error;
use fleet_gateway::scope::{Answer, ScopedCall, edited, or_default, own_response};
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_submission::scope::{check_file, named_file, separate_id, usable_queue};

use crate::Queues;

pub(crate) async fn add_jobs(queues: &Queues, call: &ScopedCall, mut request: v1::AddJobsRequest) -> Answer {
    let name = or_default(&request.queue, DEFAULT_QUEUE).to_owned();
    usable_queue(call, &name).await?;
    let mut named = Some(request.deployed.clone()).filter(|deployed| !deployed.is_empty());
    if named.is_none() && request.workflow.is_empty() {
        named = workflow_of_queue(call, name).await?;
    }
    if let Some(workflow) = named {
        request.workflow = named_file(&queues.submissions, call, &workflow).await?;
        request.deployed = workflow;
    }
    check_file(&queues.submissions, call, &request.workflow).await?;

    for item in &mut request.items {
        separate_id(call, &mut item.job_id);
    }
    separate_id(call, &mut request.earlier_batch_id);
    if let Some(file) = &mut request.file {
        separate_id(call, &mut file.batch_id);
    }
    Ok(call.pass(&request).await)
}

async fn workflow_of_queue(call: &ScopedCall, name: String) -> Result<Option<String>, Error> {
    let request = v1::ListQueuesRequest { name, namespaces: Vec::new() };
    let found: v1::ListQueuesResponse = call.read(Method::FleetListQueues, request).await?;
    Ok(found.queues.into_iter().find_map(|queue| queue.rules?.workflow))
}

pub(crate) async fn item_schema(call: &ScopedCall, request: v1::GetItemSchemaRequest) -> Answer {
    let name = or_default(&request.queue, DEFAULT_QUEUE).to_owned();
    call.require_queue(&name)?;
    if let Some(workflow) = workflow_of_queue(call, name).await? {
        call.require_namespace(&workflow)?;
    }
    Ok(call.pass_unchanged().await)
}

pub(crate) async fn list_batches(call: &ScopedCall, request: v1::ListBatchesRequest) -> Answer {
    let request = v1::ListBatchesRequest { within: call.scope_message(), ..request };
    call.require_queue(&request.queue)?;
    let keep_own =
        |page: &mut v1::ListBatchesResponse| page.batches.retain(|batch| call.scope.has_namespace(&batch.workflow));
    edited(call.pass(&request).await, keep_own).await
}

pub(crate) async fn list_rows(call: &ScopedCall, request: v1::ListRowsRequest) -> Answer {
    call.require_queue(&request.queue)?;
    let page: v1::ListRowsResponse = call.read(Method::FleetListRows, request.clone()).await?;
    let is_own = page.batch.as_ref().is_some_and(|batch| call.scope.has_namespace(&batch.workflow));
    call.require(is_own, "batch", &request.batch)?;
    Ok(own_response(page))
}

pub(crate) async fn claim_job(call: &ScopedCall, mut request: v1::ClaimJobRequest) -> Answer {
    if let ("", [only]) = (request.queue.as_str(), &call.scope.queues[..]) {
        request.queue.clone_from(only);
    }
    if request.queue.is_empty() && !call.scope.queues.is_empty() {
        return Err(call.scope.refusal("a claim in any queue").with_next_step("Name one of your queues."));
    }
    call.require_queue(&request.queue)?;
    request.namespaces.iter().try_for_each(|namespace| call.require_namespace(namespace))?;
    if request.namespaces.is_empty() {
        request.namespaces.clone_from(&call.scope.namespaces);
    }
    Ok(call.pass(&request).await)
}
