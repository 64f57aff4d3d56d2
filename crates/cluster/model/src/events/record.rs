//! Events that a site keeps for its jobs, and the jobs that wait for them.

pub mod lifecycle;

pub use lifecycle::{About, EventDemand, Milestone};

use fleet_core::{Digest, GroupId, Timestamp};
use fleet_journal::cloud_event::CloudEvent;
use fleet_store::{Content, Error};
use serde::{Deserialize, Serialize};

/// A stored event. Its key is its place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptEvent {
    /// Its type, by which it is found.
    pub type_name: String,
    /// Time of its commit.
    pub at: Timestamp,
    /// Number of jobs accepted before it. Only these jobs may consume it.
    pub jobs: u64,
    /// Identifies repeated publications. Events of jobs have none, because a journal contains each event once.
    pub key: Option<Digest>,
    /// JSON of an [`Envelope`].
    pub content: Content,
}

/// Who created an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventOrigin {
    /// The kind of its creator.
    pub kind: OriginKind,
    /// The id of the job, or the name of the trigger or client. Empty for alerts and for clients without a credential.
    pub name: String,
    /// The namespace of the job, or of the trigger's workflow. Empty if there is none, or if the author of an `emit` may not
    /// deploy to it.
    pub namespace: String,
}

/// The kind of an event's creator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OriginKind {
    /// The fleet itself: the event is about a job, its tasks or approvals, or about an alert.
    Fleet,
    /// A trigger.
    Trigger,
    /// The task `emit` of a job.
    Job,
    /// A client.
    Client,
    /// The task `emit` in a definition of a team. Clients see it as a job.
    Team,
}

impl OriginKind {
    /// Its name in messages and JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Fleet => "fleet",
            Self::Trigger => "trigger",
            Self::Job | Self::Team => "job",
            Self::Client => "client",
        }
    }

    /// The kind with this name.
    pub fn from_word(word: &str) -> Option<Self> {
        [Self::Fleet, Self::Trigger, Self::Job, Self::Client].into_iter().find(|kind| kind.as_str() == word)
    }
}

/// The content of a stored event, as JSON. The record of an `emit` has this form too. Later releases may only add optional
/// members.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Envelope {
    /// The event.
    pub cloud_event: CloudEvent,
    /// The site that it comes from, if it is another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<String>,
    /// Its creator, if the leader has named one. The state has the origins of other events in a table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<EventOrigin>,
}

impl Envelope {
    /// The origin in the `json` of an envelope.
    ///
    /// # Errors
    /// If it is malformed.
    pub fn origin_in(json: &[u8]) -> Result<Option<EventOrigin>, Error> {
        let envelope: Self =
            serde_json::from_slice(json).map_err(|error| Error::corrupt("event", error.to_string()))?;
        Ok(envelope.origin)
    }
}

/// The stored events: every place from the first to the last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventLog {
    /// Place of the oldest event.
    pub first: u64,
    /// Place of the newest event; less than `first` if there are no events.
    pub last: u64,
    /// Total size, as counted by [`KeptEvent::weight`].
    pub bytes: u64,
}

/// The latest deleted event of some types.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedEvent {
    /// Its place.
    pub place: u64,
    /// See [`KeptEvent::jobs`].
    pub jobs: u64,
}

impl DeletedEvent {
    /// The number of groups of types. It limits the rows, however many types there are.
    pub const GROUPS: usize = 1 << 16;

    /// The group of `type_name`.
    pub fn group_of(type_name: &str) -> u64 {
        let [high, low, ..] = Digest::of(type_name.as_bytes()).0;
        u64::from(u16::from_be_bytes([high, low]))
    }
}

impl Default for EventLog {
    fn default() -> Self {
        Self { first: 1, last: 0, bytes: 0 }
    }
}

impl KeptEvent {
    /// Size counted for the rows of an event, so that small events are limited too.
    const ROWS_BYTES: u64 = 256;

    /// Size counted for the event, bytes.
    pub fn weight(&self) -> u64 {
        Self::ROWS_BYTES + self.content.length()
    }
}

/// The place of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EventPlace(pub u64);

/// The events for which a parked job waits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listening {
    /// Types of events, sorted. The empty type stands for all.
    pub types: Vec<String>,
    /// The newest event when the job was parked.
    pub after: EventPlace,
}

/// A type of events for which a job waits, and its read position.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Awaited {
    /// The type; empty for every type.
    pub type_name: String,
    /// Place of the last event that the job has read for this type.
    pub read: EventPlace,
}

/// A subscription to events of another site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscription {
    /// Types of the events, sorted; at least one.
    pub types: Vec<String>,
    /// The read position; `None` until the other site is first reached.
    pub progress: Option<Progress>,
}

/// The read position in the events of another site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The group that numbers the events.
    pub group: GroupId,
    /// The epoch of the group. A later epoch may reuse numbers.
    pub epoch: u64,
    /// Place of the last event that was checked.
    pub read: EventPlace,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn envelopes_keep_their_json() {
        for json in [
            r#"{"cloudEvent":{"id":"1"}}"#,
            r#"{"cloudEvent":{"id":"1"},"site":"plant"}"#,
            r#"{"cloudEvent":{"id":"1"},"origin":{"kind":"trigger","name":"pay","namespace":"shop"}}"#,
        ] {
            let envelope: Envelope = serde_json::from_str(json).unwrap();
            assert_eq!(serde_json::to_string(&envelope).unwrap(), json);
        }
    }
}
