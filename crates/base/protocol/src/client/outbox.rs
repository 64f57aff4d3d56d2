//! Calls of the outbox service.

use fleet_core::Error;

use super::FleetClient;
use crate::pb::v1;
use crate::pb::v1::outbox_client::OutboxClient;

impl FleetClient {
    /// Returns jobs for other sites in pages.
    pub async fn list_outbox(&self, request: v1::ListOutboxRequest) -> Result<v1::ListOutboxResponse, Error> {
        self.call(OutboxClient::list, request).await
    }

    /// Queues a job of a lost site here again. A repeat is refused, because the job is no longer in the outbox.
    pub async fn abandon_move(&self, request: v1::AbandonRequest) -> Result<v1::AbandonResponse, Error> {
        self.call(OutboxClient::abandon, request).await
    }

    /// Recalls a job that is being sent to another site.
    pub async fn recall_job(&self, request: v1::RecallRequest) -> Result<v1::RecallResponse, Error> {
        self.call(OutboxClient::recall, request).await
    }
}
