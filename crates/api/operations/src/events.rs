//! Events, and subscriptions to those of other sites.

use fleet_core::{Clock, Error, ErrorKind, JobId, SystemClock};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::views::{Events, PublishedEvent, Subscriptions};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

use super::Nothing;
use crate::calls::Calls;
use crate::operation::Operation;
use crate::operation::Verb::{Delete, Get, Post};

/// The source of events whose sender names none.
const SOURCE: &str = "/api/v1/events";

#[rustfmt::skip]
pub(super) fn operations() -> Vec<Operation> {
    vec![
        Operation::new("event publish", Method::FleetPublishEvent, (Post, "/events"), "Publish an event (CloudEvents 1.0) for the jobs of the site", publish),
        Operation::new("event list", Method::FleetListEvents, (Get, "/events"), "List the events that the site keeps, oldest first", list),
        Operation::new("event subscriptions", Method::FleetListSubscriptions, (Get, "/subscriptions"), "List the subscriptions to events of other sites", subscriptions),
        Operation::new("event subscribe", Method::FleetSubscribe, (Post, "/subscriptions"), "Receive events of another site here, starting now", subscribe),
        Operation::new("event unsubscribe", Method::FleetSubscribe, (Delete, "/subscriptions/{from}"), "Stop receiving events of another site", unsubscribe),
    ]
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Publication {
    /// The event. Missing attributes get defaults, except for `type`.
    event: Map<String, Value>,
}

async fn publish(calls: Calls, publication: Publication) -> Result<PublishedEvent, Error> {
    let mut event = publication.event;
    let defaults = [
        ("specversion", "1.0".to_owned()),
        ("id", JobId::generate().to_string()),
        ("source", SOURCE.to_owned()),
        ("time", SystemClock.now().to_string()),
    ];
    for (name, default) in defaults {
        event.entry(name).or_insert(Value::from(default));
    }
    let request = v1::PublishEventRequest { event: Value::Object(event).to_string().into_bytes() };
    let response = calls.fleet(FleetClient::publish_event, request.clone()).await?;
    Ok(PublishedEvent::new(&request, &response))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Page {
    /// Only events of these types.
    #[serde(default, rename = "type")]
    types: Vec<String>,
    /// Only events after this number: `next` of the previous page.
    #[serde(default)]
    after: u64,
    /// Maximum number of events, 1 to 1000. The default is 50.
    #[serde(default)]
    limit: u32,
}

async fn list(calls: Calls, page: Page) -> Result<Events, Error> {
    let request = v1::ListEventsRequest { types: page.types, after: page.after, limit: page.limit, own: false };
    Ok(Events::from(&calls.fleet(FleetClient::list_events, request).await?))
}

async fn subscriptions(calls: Calls, _: Nothing) -> Result<Subscriptions, Error> {
    let request = v1::ListSubscriptionsRequest {};
    Ok(Subscriptions::from(&calls.fleet(FleetClient::list_subscriptions, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Subscription {
    /// Name of the other site.
    from: String,
    /// Types of the events. They replace those of an earlier subscription.
    types: Vec<String>,
}

async fn subscribe(calls: Calls, subscription: Subscription) -> Result<Subscriptions, Error> {
    if subscription.types.is_empty() {
        return Err(Error::new(ErrorKind::InvalidInput, "types: name at least one"));
    }
    let request = v1::SubscribeRequest { site: subscription.from, types: subscription.types };
    Ok(Subscriptions::from(&calls.fleet(FleetClient::subscribe, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Other {
    /// Name of the other site.
    from: String,
}

async fn unsubscribe(calls: Calls, other: Other) -> Result<Subscriptions, Error> {
    let request = v1::SubscribeRequest { site: other.from, types: Vec::new() };
    Ok(Subscriptions::from(&calls.fleet(FleetClient::subscribe, request).await?))
}
