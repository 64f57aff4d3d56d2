//! Publishes the events about tasks that this node's robot reports.

use fleet_core::limits::EVENTS_PER_BATCH_MAX;
use fleet_workflow::cloud_event::CloudEvent;
use metrics::counter;
use tokio::sync::mpsc;

use crate::Events;

/// The size of the queue of events about tasks. A robot drops further ones.
pub const TASK_EVENTS_WAITING_MAX: usize = 4_096;

impl Events {
    /// Publishes events from the channel `told` for as long as the node runs. Events that are not accepted within some
    /// seconds are dropped, because jobs do not depend on them.
    pub async fn tell(self, mut told: mpsc::Receiver<CloudEvent>) {
        let mut events = Vec::with_capacity(EVENTS_PER_BATCH_MAX);
        while told.recv_many(&mut events, EVENTS_PER_BATCH_MAX).await > 0 {
            if let Err(error) = self.send(&events, String::new()).await {
                tracing::warn!(error = %fleet_core::error::chain(&error), "events about tasks dropped");
                counter!("fleet_task_events_dropped_total").increment(events.len() as u64);
            }
            events.clear();
        }
    }
}
