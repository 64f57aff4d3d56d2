//! Webhooks, forms, watched files and mailboxes. Each node receives requests and the reports of its robot, and sends the events to the leader,
//! which stores them and starts the jobs.
//!
//! Requests to the leader are repeated until it responds. So the id of an event, and not the request, identifies it.

mod auth;
mod content;
pub mod deliveries;
mod door;
mod file_copies;
mod firing;
pub mod forms;
mod headers;
mod obstacle;
pub mod polling;
mod request;
mod response;
mod rpc;
pub mod senders;
mod service;
pub mod signature;
pub mod watchers;

use std::time::Duration;

use fleet_core::Error;
use fleet_model::triggers::record::Trigger;
use fleet_node::Node;
use fleet_protocol::client::until_led;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_rpc;
use fleet_protocol::status::error_of;
use fleet_site_access::Site;
use fleet_site_access::forward::answer;
use tonic::{Request, Response};

pub use door::Webhooks;
pub use file_copies::CopyReceiver;
pub use firing::{own_schedule, own_strategy};
pub use obstacle::{WARNING_MARK, shown_error, shown_warning};
pub use rpc::{Triggers, install};

/// The time that a request waits for a leader.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(5);

/// Passes reports about triggers to the leader, and handles them there. A cheap handle.
#[derive(Clone)]
pub struct Hooks {
    site: Site,
    node: Node,
    reserve_bytes: u64,
}

impl Hooks {
    /// For `site`, where `node` watches jobs. The leader refuses events if its disk has less than `reserve_bytes` free.
    pub fn new(site: Site, node: Node, reserve_bytes: u64) -> Self {
        Self { site, node, reserve_bytes }
    }

    /// Sends a report about a trigger to the leader. Waits a few seconds for a leader.
    ///
    /// # Errors
    /// The leader's error, or `Unavailable` if there is no leader.
    pub async fn report(&self, request: &v1::FireTriggerRequest) -> Result<v1::FireTriggerResponse, Error> {
        until_led(LEADER_WAIT_MAX, || async {
            let here = self.clone();
            let request = Request::new(request.clone());
            let response = answer(&self.site, request, |r| here.fire_here(r), fleet_rpc::FIRE_TRIGGER).await;
            response.map(Response::into_inner).map_err(|status| error_of(&status))
        })
        .await
    }
}

/// An empty report about the trigger `name`.
pub fn report_about(name: &str, trigger: &Trigger) -> v1::FireTriggerRequest {
    let trigger_id = trigger.id.to_be_bytes().to_vec();
    v1::FireTriggerRequest { name: name.to_owned(), trigger_id, ..v1::FireTriggerRequest::default() }
}
