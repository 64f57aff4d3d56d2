//! Gives a caller with a scope the counts of its own jobs, and names those that include all teams.

use fleet_core::error::chain;
use fleet_gateway::scope::{Answer, ScopedCall, decoded, encoded};
use fleet_jobs::team_counts::{accepts_shared_counts, is_shared, occupied_states};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;

/// The request for the queue `name`, or for all, with the counts that the caller needs.
pub(super) fn queues_request(call: &ScopedCall, name: &str) -> v1::ListQueuesRequest {
    let namespaces = if accepts_shared_counts(call) { Vec::new() } else { call.scope.namespaces.clone() };
    v1::ListQueuesRequest { name: name.to_owned(), namespaces }
}

/// Names the counts that include all teams, because that request had no namespaces or an older leader has ignored them.
pub(super) fn label_counts(call: &ScopedCall, page: &mut v1::ListQueuesResponse) {
    if page.namespaces != call.scope.namespaces {
        for queue in page.queues.iter_mut().filter(|queue| is_shared(queue, &call.scope)) {
            queue.shared_counts = occupied_states(&queue.jobs);
        }
    }
}

/// Passes a change of a queue on, and corrects the figures in its response.
pub(super) async fn change_queue(call: &ScopedCall) -> Answer {
    let mut response = decoded::<v1::Queue>(call.pass_unchanged().await).await?;

    let queue = response.get_mut();
    if is_shared(queue, &call.scope) {
        queue.oldest_ms = 0;
        queue.shared_counts = occupied_states(&queue.jobs);
    }
    if !queue.shared_counts.is_empty() {
        count_again(call, queue).await;
    }
    Ok(encoded(response))
}

/// The change has been made, and may have deleted the queue. So after a failure, the counts stay labeled as shared.
async fn count_again(call: &ScopedCall, queue: &mut v1::Queue) {
    match call.read::<v1::ListQueuesResponse>(Method::FleetListQueues, queues_request(call, &queue.name)).await {
        Ok(mut page) => {
            label_counts(call, &mut page);
            if let Some(counted) = page.queues.pop() {
                queue.jobs = counted.jobs;
                queue.shared_counts = counted.shared_counts;
            }
        }
        Err(error) => tracing::debug!(error = chain(&error), "cannot count the jobs of a team"),
    }
}
