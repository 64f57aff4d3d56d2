//! Events and subscriptions.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::output::descriptions::{comment_of, described_by};
use crate::output::{all, document, text, time};

/// An event that a site keeps.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::KeptEvent>)]
pub struct Event {
    pub place: u64,
    pub at: Option<String>,
    pub site: Option<String>,
    pub event: Value,
    /// Who created it; `null` if a node of an earlier release stored it.
    pub origin: Option<EventOrigin>,
}

/// Who created an event.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::EventOrigin>)]
pub struct EventOrigin {
    pub kind: String,
    /// The id of the job, or the name of the trigger or client.
    pub name: Option<String>,
    /// The namespace of the job, or of the trigger's workflow.
    pub namespace: Option<String>,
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
#[schemars(transform = described_by::<v1::ListEventsResponse>)]
pub struct Events {
    pub events: Vec<Event>,
    /// The place after which the next page begins.
    pub next: u64,
    /// The place of the site's latest event.
    #[serde(skip)]
    pub last: u64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

impl From<&v1::ListEventsResponse> for Events {
    fn from(response: &v1::ListEventsResponse) -> Self {
        Self {
            events: all(&response.events),
            next: response.next,
            last: response.last,
            warnings: response.warnings.clone(),
        }
    }
}

/// An event that was published.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct PublishedEvent {
    /// The `id` of the event.
    pub id: String,
    /// Its `source`.
    pub source: String,
    /// Its `type`.
    #[serde(rename = "type")]
    pub type_name: String,
    #[schemars(transform = comment_of::<v1::PublishEventResponse>("place"))]
    pub place: u64,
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
#[schemars(transform = described_by::<v1::Subscription>)]
pub struct Subscription {
    pub site: String,
    pub types: Vec<String>,
    pub read: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
}

impl From<&v1::Subscription> for Subscription {
    fn from(subscription: &v1::Subscription) -> Self {
        Self {
            site: subscription.site.clone(),
            types: subscription.types.clone(),
            read: subscription.read,
            refusal: text(&subscription.refusal),
        }
    }
}

/// All subscriptions of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListSubscriptionsResponse>)]
pub struct Subscriptions {
    pub subscriptions: Vec<Subscription>,
}

impl From<&v1::ListSubscriptionsResponse> for Subscriptions {
    fn from(response: &v1::ListSubscriptionsResponse) -> Self {
        Self { subscriptions: all(&response.subscriptions) }
    }
}
