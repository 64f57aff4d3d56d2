//! Events from clients. The called node checks them and names their sender, and the leader stores them.
//!
//! Invariant: no client publishes a type of the fleet. The leader accepts events about tasks from nodes, so only the called
//! node can refuse them.

mod reading;
pub mod refusals;
mod taking;
mod telling;
pub mod withheld;

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, limits};
use fleet_gateway::Gateway;
use fleet_gateway::remote_site::OtherSites;
use fleet_gateway::route::{at_leader, with_request};
use fleet_gateway::scope::{Answer, ScopedCall};
use fleet_journal::lifecycle::TaskMilestone;
use fleet_model::events::record::{EventOrigin, OriginKind};
use fleet_node::Node;
use fleet_protocol::client::until_led;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_rpc;
use fleet_protocol::status::{error_of, status_of};
use fleet_site_access::Site;
use fleet_site_access::forward::answer;
use fleet_trust::caller::PeerIdentity;
use fleet_workflow::cloud_event;
use fleet_workflow::cloud_event::CloudEvent;
use tonic::{Request, Response, Status};

pub use telling::TASK_EVENTS_WAITING_MAX;

use fleet_site_access::check_reserve;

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
    others: OtherSites,
    reserve_bytes: u64,
}

impl Events {
    /// Accepts events for `site` through `node`, if the leader's disk has more than `reserve_bytes` free. It copies the
    /// subscribed events of `others`.
    pub fn new(site: Site, node: Node, others: OtherSites, reserve_bytes: u64) -> Self {
        Self { site, node, others, reserve_bytes }
    }

    /// Stores all `events` of the client `sender`, or none, and returns the place of the last one when a majority has them on disk. Waits a few
    /// seconds for a leader. Events have ids, so repeated requests are safe.
    ///
    /// # Errors
    /// The leader's error, or `Unavailable` if there is no leader.
    pub async fn publish(&self, events: &[CloudEvent], sender: String) -> Result<u64, Error> {
        events.iter().try_for_each(check_type)?;
        self.send(events, sender).await
    }

    /// Stores `events` without a check of the types.
    async fn send(&self, events: &[CloudEvent], sender: String) -> Result<u64, Error> {
        let events = events.iter().map(|event| event.to_json().to_string().into_bytes()).collect();
        let request = v1::PublishEventsRequest { events, sender };
        until_led(LEADER_WAIT_MAX, || async {
            let response = self.to_leader(Request::new(request.clone())).await;
            response.map(|response| response.into_inner().place).map_err(|status| error_of(&status))
        })
        .await
    }

    /// Returns stored events.
    ///
    /// # Errors
    /// The leader's error, or `Unavailable` if there is no leader.
    pub async fn read(&self, request: v1::ListEventsRequest) -> Result<v1::ListEventsResponse, Error> {
        let listed = answer(&self.site, Request::new(request), |request| self.list(request), fleet_rpc::LIST_EVENTS);
        listed.await.map(Response::into_inner).map_err(|status| error_of(&status))
    }

    async fn one(
        &self,
        request: Request<v1::PublishEventRequest>,
    ) -> Result<Response<v1::PublishEventResponse>, Status> {
        let batch =
            |one: v1::PublishEventRequest| v1::PublishEventsRequest { events: vec![one.event], sender: String::new() };
        self.several(request.map(batch)).await
    }

    async fn several(
        &self,
        mut request: Request<v1::PublishEventsRequest>,
    ) -> Result<Response<v1::PublishEventResponse>, Status> {
        let caller = PeerIdentity::of_request(request.extensions());
        if !matches!(caller, PeerIdentity::Node(_)) {
            let checked = read_all(&request.get_ref().events).and_then(|events| events.iter().try_for_each(check_type));
            checked.map_err(|error| status_of(&error))?;
            request.get_mut().sender = caller.to_string();
        }
        self.to_leader(request).await
    }

    async fn to_leader(
        &self,
        request: Request<v1::PublishEventsRequest>,
    ) -> Result<Response<v1::PublishEventResponse>, Status> {
        answer(&self.site, request, |r| self.store(r), fleet_rpc::PUBLISH_EVENTS).await
    }

    async fn store(&self, request: v1::PublishEventsRequest) -> Result<v1::PublishEventResponse, Error> {
        check_reserve(&self.site, self.reserve_bytes)?;
        let with_origin = |event: CloudEvent| origin_of(&event, &request.sender).map(|origin| (event, origin));
        let events: Vec<_> = read_all(&request.events)?.into_iter().map(with_origin).collect::<Result<_, _>>()?;
        let stored = match <[_; 1]>::try_from(events) {
            Ok([(event, origin)]) => self.node.publish(event, origin).await,
            Err(events) => self.node.publish_all(events).await,
        };
        Ok(v1::PublishEventResponse { place: stored.map_err(|error| self.site.node_failed(error))? })
    }
}

/// Serves the events of the site and its subscriptions.
pub fn install(gateway: &mut Gateway, events: Events) {
    gateway
        .feature(Arc::new(events))
        .add(with_request(fleet_rpc::PUBLISH_EVENT, Events::one))
        .add(with_request(fleet_rpc::PUBLISH_EVENTS, Events::several))
        .add(at_leader(fleet_rpc::LIST_EVENTS, Events::list))
        .add(at_leader(fleet_rpc::SUBSCRIBE, Events::subscribe).scope(check_subscribed_site))
        .add(at_leader(fleet_rpc::LIST_SUBSCRIPTIONS, async |events: &Events, _| events.subscriptions().await));
}

/// A caller whose scope names sites subscribes only to those.
async fn check_subscribed_site(call: &ScopedCall, request: v1::SubscribeRequest) -> Answer {
    call.require_site(&request.site)?;
    Ok(call.pass_unchanged().await)
}

/// Refuses a type that only the fleet publishes.
fn check_type(event: &CloudEvent) -> Result<(), Error> {
    event.reservation().map_or(Ok(()), |reason| Err(refused(reason).with_next_step("Use a type of your own.")))
}

/// The origin of an event that a robot reports about a task, or that the client `sender` publishes.
fn origin_of(event: &CloudEvent, sender: &str) -> Result<EventOrigin, Error> {
    if TaskMilestone::of_type(event.type_name()).is_none() {
        check_type(event)?;
        return Ok(EventOrigin { kind: OriginKind::Client, name: sender.to_owned(), namespace: String::new() });
    }
    // The job may be deleted already, but the event names it as `WORKFLOW-JOB.NAMESPACE`.
    let (json, job) = (event.to_json(), event.subject());
    let named = json["data"]["workflow"].as_str().and_then(|name| name.rsplit_once(&format!("-{job}.")));
    let namespace = named.map(|(_, namespace)| namespace.to_owned()).unwrap_or_default();
    Ok(EventOrigin { kind: OriginKind::Fleet, name: job.to_owned(), namespace })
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
    CloudEvent::new(members).map_err(refused)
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
    use fleet_site_fixtures::assert_refused;
    use serde_json::json;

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

    /// An event about the job `7` of the workflow `shop/order`.
    fn event(type_name: &str) -> CloudEvent {
        let data = json!({ "workflow": "order-7.shop" });
        let json =
            json!({ "specversion": "1.0", "id": "1", "source": "/a", "type": type_name, "subject": "7", "data": data });
        read(json.to_string().as_bytes()).unwrap()
    }

    #[test]
    fn clients_publish_no_type_of_the_fleet() {
        assert!(check_type(&event("order.paid")).is_ok());
        for type_name in [
            "io.serverlessworkflow.workflow.completed.v1",
            "io.serverlessworkflow.task.started.v1",
            "io.fleet.approval.granted.v1",
            "fleet.alert.firing",
        ] {
            assert_refused(check_type(&event(type_name)), ErrorKind::InvalidInput, "types that begin with");
        }
    }

    #[test]
    fn origin_is_the_client_or_the_job_of_a_task() {
        for (type_name, kind, name, namespace) in [
            ("order.paid", OriginKind::Client, "ada", ""),
            ("io.serverlessworkflow.task.started.v1", OriginKind::Fleet, "7", "shop"),
        ] {
            let origin = origin_of(&event(type_name), "ada").unwrap();
            assert_eq!((origin.kind, origin.name.as_str(), origin.namespace.as_str()), (kind, name, namespace));
        }
        let about_job = event("io.serverlessworkflow.workflow.completed.v1");
        assert_refused(origin_of(&about_job, "ada"), ErrorKind::InvalidInput, "types that begin with");
    }
}
