//! Events, and subscriptions to those of other sites.

pub mod views;

use fleet_core::{Clock, Error, ErrorKind, JobId, SystemClock};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

use self::views::{Events, PublishedEvent, Subscriptions};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

/// The source of events whose sender names none.
const SOURCE: &str = "/api/v1/events";

operations! {
    /// Publish an event (CloudEvents 1.0) for the jobs of the site
    PUBLISH: Publication => PublishedEvent = "event publish", FleetPublishEvent, Post "/events", publish;
    /// List the events that the site keeps, oldest first
    LIST: Page => Events = "event list", FleetListEvents, Get "/events", list;
    /// List the subscriptions to events of other sites
    SUBSCRIPTIONS: Nothing => Subscriptions = "event subscriptions", FleetListSubscriptions, Get "/subscriptions", subscriptions;
    /// Receive events of another site here, starting now
    SUBSCRIBE: Subscription => Subscriptions = "event subscribe", FleetSubscribe, Post "/subscriptions", subscribe;
    /// Stop receiving events of another site
    UNSUBSCRIBE: Other => Subscriptions = "event unsubscribe", FleetSubscribe, Delete "/subscriptions/{from}", unsubscribe;
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Publication {
    /// The event. Missing attributes get defaults, except for `type`.
    pub event: Map<String, Value>,
}

/// Gives the missing attributes of `event` their defaults.
pub fn complete(event: &mut Map<String, Value>, source: &str) {
    let defaults = [
        ("specversion", "1.0".to_owned()),
        ("id", JobId::generate().to_string()),
        ("source", source.to_owned()),
        ("time", SystemClock.now().to_string()),
    ];
    for (name, default) in defaults {
        event.entry(name).or_insert(Value::from(default));
    }
}

async fn publish(calls: Calls, Publication { mut event }: Publication) -> Result<PublishedEvent, Error> {
    event.entry("id").or_insert_with(|| calls.change_id().to_string().into());
    complete(&mut event, SOURCE);
    let request = v1::PublishEventRequest { event: Value::Object(event).to_string().into_bytes() };
    let response = calls.fleet(FleetClient::publish_event, request.clone()).await?;
    Ok(PublishedEvent::new(&request, &response))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Page {
    /// Only events of these types.
    #[serde(default, rename = "type")]
    pub types: Vec<String>,
    /// Only events after this number: `next` of the previous page.
    #[serde(default)]
    pub after: u64,
    /// Maximum number of events, 1 to 1000. The default is 50.
    #[serde(default)]
    pub limit: u32,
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
pub struct Subscription {
    /// Name of the other site.
    pub from: String,
    /// Types of the events. They replace those of an earlier subscription.
    pub types: Vec<String>,
}

async fn subscribe(calls: Calls, subscription: Subscription) -> Result<Subscriptions, Error> {
    if subscription.types.is_empty() {
        return Err(Error::new(ErrorKind::InvalidInput, "types: name at least one"));
    }
    let request = v1::SubscribeRequest { site: subscription.from, types: subscription.types };
    Ok(Subscriptions::from(&calls.fleet(FleetClient::subscribe, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Other {
    /// Name of the other site.
    pub from: String,
}

async fn unsubscribe(calls: Calls, other: Other) -> Result<Subscriptions, Error> {
    let request = v1::SubscribeRequest { site: other.from, types: Vec::new() };
    Ok(Subscriptions::from(&calls.fleet(FleetClient::subscribe, request).await?))
}
