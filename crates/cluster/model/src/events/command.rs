//! Events from outside the site.

use fleet_core::{Digest, SiteName};
use fleet_store::Content;
use serde::{Deserialize, Serialize};

use crate::events::record::{Progress, Subscription};

/// An event from outside. Everything that needs no state was checked before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Publication {
    /// Its type.
    pub type_name: String,
    /// Identifies repeats: a digest of the event's source and id.
    pub key: Digest,
    /// JSON of an object whose member `cloudEvent` is the event.
    pub content: Content,
}

/// Events of another site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Taken {
    /// The other site.
    pub site: SiteName,
    /// The subscription at the time of the request, so that a late repeat has no effect.
    pub from: Subscription,
    /// The read position after these events.
    pub upto: Progress,
    /// The events, in the other site's order.
    pub events: Vec<Publication>,
}
