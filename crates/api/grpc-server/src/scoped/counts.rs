//! Gives a caller with a scope the counts of its own jobs, and names those that include all teams.

use fleet_core::error::chain;
use fleet_protocol::client::SHARED_COUNTS_HEADER;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use prost::Message;

use super::{Answer, Call, decode};
use crate::elsewhere::message::{good, reply};
use crate::elsewhere::other_site_meant;
use crate::fleet::team_counts::{is_shared, occupied_states};

impl Call {
    /// The called node counts the jobs itself, because the status must not need a leader.
    pub(super) async fn status(&self) -> Answer {
        if self.scope.has_whole_sites() {
            return Ok(self.pass(&self.message).await);
        }
        if self.accepts_shared_counts() || other_site_meant(&self.head.headers, &self.sources.site)?.is_some() {
            let label = |status: &mut v1::Status| status.shared_counts = occupied_states(&status.jobs);
            return self.edited(&self.message, label).await;
        }

        let status: v1::Status = decode(reply(self.pass(&self.message).await).await?)?;
        Ok(good(&self.sources.service.narrow_status(status, self.scope.clone()).await?.encode_to_vec()))
    }

    fn accepts_shared_counts(&self) -> bool {
        self.head.headers.contains_key(SHARED_COUNTS_HEADER)
    }

    /// The request for the queue `name`, or for all, with the counts that the caller needs.
    pub(super) fn queues_request(&self, name: &str) -> v1::ListQueuesRequest {
        let namespaces = if self.accepts_shared_counts() { Vec::new() } else { self.scope.namespaces.clone() };
        v1::ListQueuesRequest { name: name.to_owned(), namespaces }
    }

    /// Names the counts that include all teams, because that request had no namespaces or an older leader has ignored them.
    pub(super) fn label_counts(&self, page: &mut v1::ListQueuesResponse) {
        if page.namespaces != self.scope.namespaces {
            for queue in page.queues.iter_mut().filter(|queue| is_shared(queue, &self.scope)) {
                queue.shared_counts = occupied_states(&queue.jobs);
            }
        }
    }

    /// Passes a change of a queue on, and corrects the figures in its response.
    pub(super) async fn change_queue(&self) -> Answer {
        let response = self.pass(&self.message).await;
        let extensions = response.extensions().clone();
        let mut queue: v1::Queue = decode(reply(response).await?)?;
        if is_shared(&queue, &self.scope) {
            queue.oldest_ms = 0;
            queue.shared_counts = occupied_states(&queue.jobs);
        }
        if !queue.shared_counts.is_empty() {
            self.count_again(&mut queue).await;
        }

        let mut response = good(&queue.encode_to_vec());
        *response.extensions_mut() = extensions;
        Ok(response)
    }

    /// The change has been made, and may have deleted the queue. So after a failure, the counts stay labeled as shared.
    async fn count_again(&self, queue: &mut v1::Queue) {
        match self.read::<v1::ListQueuesResponse>(Method::FleetListQueues, self.queues_request(&queue.name)).await {
            Ok(mut page) => {
                self.label_counts(&mut page);
                if let Some(counted) = page.queues.pop() {
                    queue.jobs = counted.jobs;
                    queue.shared_counts = counted.shared_counts;
                }
            }
            Err(error) => tracing::debug!(error = chain(&error), "cannot count the jobs of a team"),
        }
    }
}
