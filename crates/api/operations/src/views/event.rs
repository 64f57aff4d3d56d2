//! Events and subscriptions.

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::{all, document, text, time};
use crate::pb::v1;

/// An event that a site keeps.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Event {
    place: u64,
    at: Option<String>,
    site: Option<String>,
    event: Value,
    /// Who created it; `null` if a node of an earlier release stored it.
    origin: Option<EventOrigin>,
}

/// Who created an event.
#[derive(Clone, Debug, JsonSchema, Serialize)]
struct EventOrigin {
    /// `fleet`, `trigger`, `job` or `client`.
    kind: String,
    /// The id of the job, or the name of the trigger or client.
    name: Option<String>,
    /// The namespace of the job, or of the trigger's workflow.
    namespace: Option<String>,
}

impl From<&v1::KeptEvent> for Event {
    fn from(kept: &v1::KeptEvent) -> Self {
        let origin = kept.origin.as_ref().map(|origin| EventOrigin {
            kind: origin.kind.clone(),
            name: text(&origin.name),
            namespace: text(&origin.namespace),
        });
        Self { place: kept.place, at: time(kept.at_ms), site: text(&kept.site), event: document(&kept.event), origin }
    }
}

/// A page of events.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Events {
    events: Vec<Event>,
    /// The place after which the next page begins.
    next: u64,
}

impl From<&v1::ListEventsResponse> for Events {
    fn from(response: &v1::ListEventsResponse) -> Self {
        Self { events: all(&response.events), next: response.next }
    }
}

/// An event that was published.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct PublishedEvent {
    id: String,
    source: String,
    #[serde(rename = "type")]
    type_name: String,
    place: u64,
}

impl PublishedEvent {
    /// The event of `request` at the place that `response` gives.
    pub fn new(request: &v1::PublishEventRequest, response: &v1::PublishEventResponse) -> Self {
        let event = document(&request.event);
        let member = |name: &str| event[name].as_str().unwrap_or_default().to_owned();
        Self { id: member("id"), source: member("source"), type_name: member("type"), place: response.place }
    }
}

/// A subscription to events of another site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Subscription {
    site: String,
    types: Vec<String>,
    read: Option<u64>,
}

impl From<&v1::Subscription> for Subscription {
    fn from(subscription: &v1::Subscription) -> Self {
        Self { site: subscription.site.clone(), types: subscription.types.clone(), read: subscription.read }
    }
}

/// All subscriptions of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Subscriptions {
    subscriptions: Vec<Subscription>,
}

impl From<&v1::ListSubscriptionsResponse> for Subscriptions {
    fn from(response: &v1::ListSubscriptionsResponse) -> Self {
        Self { subscriptions: all(&response.subscriptions) }
    }
}
