//! Events from clients. The called node forwards them to the leader, which checks and stores them.

mod reading;
mod taking;
mod telling;

use std::time::Duration;

use fleet_api::pb::v1;
use fleet_api::pb::v1::fleet_client::FleetClient;
use fleet_api::status::error_of;
use fleet_core::{Error, ErrorKind, limits};
use fleet_gateway::Site;
use fleet_gateway::forward::{answer, until_led};
use fleet_node::Node;
use fleet_workflow::cloud_event::{self, ALERT_TYPES, CloudEvent};
use tonic::{Request, Response, Status};

pub use telling::TASK_EVENTS_WAITING_MAX;

use super::fleet::check_reserve;
use super::hooks::Hooks;

// `fleet-workflow` uses no other crate of the workspace, so it has its own constant.
const _: () = assert!(cloud_event::EVENT_BYTES_MAX == limits::EVENT_BYTES_MAX);

/// The operation's name in errors.
const OPERATION: &str = "publish an event";
/// The time that an event waits for a leader if it came over HTTP: its sender knows no other node.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(5);

/// Accepts events for the site on any of its nodes. A cheap handle.
#[derive(Clone)]
pub struct Events {
    site: Site,
    node: Node,
    reserve_bytes: u64,
}

impl Events {
    /// Accepts events for `site` through `node`, if the leader's disk has more than `reserve_bytes` free.
    pub fn new(site: Site, node: Node, reserve_bytes: u64) -> Self {
        Self { site, node, reserve_bytes }
    }

    /// The receiver of webhooks and of reports about files, for the same site.
    pub fn hooks(&self) -> Hooks {
        Hooks::new(self.site.clone(), self.node.clone(), self.reserve_bytes)
    }

    /// Stores all of `events`, or none, and returns the place of the last one when a majority has them on disk. Waits a few
    /// seconds for a leader. Events have ids, so repeated requests are safe.
    ///
    /// # Errors
    /// The leader's error, or `Unavailable` if there is no leader.
    pub async fn publish(&self, events: &[CloudEvent]) -> Result<u64, Error> {
        let events: Vec<Vec<u8>> = events.iter().map(|event| event.to_json().to_string().into_bytes()).collect();
        until_led(LEADER_WAIT_MAX, || async {
            let response = match events.as_slice() {
                [event] => self.one(Request::new(v1::PublishEventRequest { event: event.clone() })).await,
                _ => self.several(Request::new(v1::PublishEventsRequest { events: events.clone() })).await,
            };
            response.map(|response| response.into_inner().place).map_err(|status| error_of(&status))
        })
        .await
    }

    /// Returns stored events.
    ///
    /// # Errors
    /// The leader's error, or `Unavailable` if there is no leader.
    pub async fn read(&self, request: v1::ListEventsRequest) -> Result<v1::ListEventsResponse, Error> {
        self.list(Request::new(request)).await.map(Response::into_inner).map_err(|status| error_of(&status))
    }

    pub(super) async fn one(
        &self,
        request: Request<v1::PublishEventRequest>,
    ) -> Result<Response<v1::PublishEventResponse>, Status> {
        answer(&self.site, request, |r| self.one_here(r), FleetClient::publish_event).await
    }

    pub(super) async fn several(
        &self,
        request: Request<v1::PublishEventsRequest>,
    ) -> Result<Response<v1::PublishEventResponse>, Status> {
        answer(&self.site, request, |r| self.several_here(r), FleetClient::publish_events).await
    }

    async fn one_here(&self, request: v1::PublishEventRequest) -> Result<v1::PublishEventResponse, Error> {
        check_reserve(&self.site, self.reserve_bytes)?;
        let event = read(&request.event)?;
        let place = self.node.publish(&event).await.map_err(|error| self.site.node_failed(error))?;
        Ok(v1::PublishEventResponse { place })
    }

    async fn several_here(&self, request: v1::PublishEventsRequest) -> Result<v1::PublishEventResponse, Error> {
        check_reserve(&self.site, self.reserve_bytes)?;
        let events = read_all(&request.events)?;
        let place = self.node.publish_all(&events).await.map_err(|error| self.site.node_failed(error))?;
        Ok(v1::PublishEventResponse { place })
    }
}

fn refused(what: impl std::fmt::Display) -> Error {
    Error::new(ErrorKind::InvalidInput, format!("{OPERATION}: {what}"))
}

/// The event in `json`.
///
/// # Errors
/// `InvalidInput` with the reason.
fn read(json: &[u8]) -> Result<CloudEvent, Error> {
    let (length, bound) = (json.len(), limits::EVENT_BYTES_MAX);
    if length > bound {
        return Err(refused(format!("it has {length} bytes, but may have at most {bound}")));
    }
    let members = serde_json::from_slice(json).map_err(|error| refused(format!("it is not a JSON object: {error}")))?;
    let event = CloudEvent::new(members).map_err(refused)?;
    if event.type_name().starts_with(ALERT_TYPES) {
        return Err(refused(format!("types that begin with `{ALERT_TYPES}` belong to alerts")));
    }
    Ok(event)
}

/// The events of a batch.
fn read_all(events: &[Vec<u8>]) -> Result<Vec<CloudEvent>, Error> {
    let (count, bound) = (events.len(), limits::EVENTS_PER_BATCH_MAX);
    if !(1..=bound).contains(&count) {
        return Err(refused(format!("a request must have 1 to {bound} events, not {count}")));
    }
    events.iter().map(|event| read(event)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_events_are_refused_with_the_reason() {
        let good = br#"{"specversion":"1.0","id":"1","source":"/a","type":"t","data":[1]}"#;
        assert_eq!(read(good).expect("it is good").type_name(), "t");
        let large = vec![b' '; limits::EVENT_BYTES_MAX + 1];
        for (json, part) in [
            (b"[1]".as_slice(), "not a JSON object"),
            (b"{}".as_slice(), "`specversion` is missing"),
            (
                br#"{"specversion":"1.0","id":"1","source":"/a","type":"t","Data":1}"#.as_slice(),
                "no name for an attribute",
            ),
            (large.as_slice(), "at most 65536"),
        ] {
            let error = read(json).expect_err(part);
            assert_eq!(error.kind, ErrorKind::InvalidInput);
            assert!(error.message.contains(part), "{error}");
        }
        assert_eq!(read_all(&vec![good.to_vec(); 2]).expect("they are good").len(), 2);
        assert!(read_all(&[good.to_vec(), b"{}".to_vec()]).is_err(), "one invalid event refuses the batch");
        assert!(read_all(&[]).is_err());
        assert!(read_all(&vec![good.to_vec(); limits::EVENTS_PER_BATCH_MAX + 1]).is_err());
    }
}
