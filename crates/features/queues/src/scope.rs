//! The checks of scopes for queues.
//!
//! A team uses the two queues that every site has, those that its scope names, and those that name its namespace: in their
//! rules, by their workflow or by a grant.

mod counts;
pub(crate) mod items;

use fleet_core::Error;
use fleet_gateway::scope::{Answer, ScopedCall, edited};
use fleet_jobs::team_counts::is_shared;
use fleet_protocol::pb::v1;
use fleet_submission::scope::is_team_of;

use self::counts::{change_queue, label_counts, queues_request};

/// Refuses a caller who may not change the queue `name`.
pub fn own_queue(call: &ScopedCall, name: &str) -> Result<(), Error> {
    call.require(call.scope.can_change_queues(), "a change of queue", name)?;
    call.require_queue(name)
}

/// Refuses a `request` for a queue or a workflow outside the scope.
pub fn check_change(call: &ScopedCall, request: v1::PutQueueRequest) -> Result<(), Error> {
    own_queue(call, &request.name)?;
    request.rules.and_then(|rules| rules.workflow).map_or(Ok(()), |workflow| call.require_namespace(&workflow))
}

pub(crate) async fn put_queue(call: &ScopedCall, request: v1::PutQueueRequest) -> Answer {
    check_change(call, request)?;
    Box::pin(change_queue(call)).await
}

pub(crate) async fn control_queue(call: &ScopedCall, request: v1::ControlQueueRequest) -> Answer {
    own_queue(call, &request.name)?;
    Box::pin(change_queue(call)).await
}

pub(crate) async fn list_queues(call: &ScopedCall, request: v1::ListQueuesRequest) -> Answer {
    let name = request.name;
    if !name.is_empty() {
        call.require_queue(&name)?;
    }
    let mut is_hidden = false;
    let edit = |page: &mut v1::ListQueuesResponse| {
        label_counts(call, page);
        page.queues.retain_mut(|queue| show_queue(call, queue));
        is_hidden = page.queues.is_empty();
    };
    let response = edited(call.pass(&queues_request(call, &name)).await, edit).await?;
    call.require(name.is_empty() || !is_hidden, "queue", &name).map(|()| response)
}

/// Whether the caller may see `queue`. Removes what may describe the jobs or the workflow of another team.
fn show_queue(call: &ScopedCall, queue: &mut v1::Queue) -> bool {
    if is_shared(queue, &call.scope) {
        queue.oldest_ms = 0;
    }
    if !call.scope.queues.is_empty() {
        return call.scope.has_queue(&queue.name);
    }
    if !is_team_of(call, queue) {
        return false;
    }
    queue.teams = None;
    let Some(rules) = &mut queue.rules else { return true };
    if rules.workflow.as_ref().is_some_and(|workflow| !call.scope.has_namespace(workflow)) {
        (rules.workflow, rules.key) = (None, None);
    }
    rules.namespaces.is_empty() || rules.namespaces.iter().any(|namespace| call.scope.has_namespace(namespace))
}
