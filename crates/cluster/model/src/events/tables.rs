//! The tables of events.

use fleet_core::{Digest, JobId};
use fleet_store::Record;

use crate::events::record::{
    DeletedEvent, EventDemand, EventLog, EventOrigin, EventPlace, KeptEvent, Listening, Subscription,
};
use crate::table::declare_tables;

/// An excerpt has the listeners for types with this start, because a robot reports its tasks only if there are some.
const TASK_EVENTS: &[u8] = b"io.serverlessworkflow.task.";

declare_tables! {
    /// The range of stored events.
    EVENT_LOG(40, "event_log"): () => EventLog, backup: All, excerpt: No;
    /// The stored events, by place.
    EVENTS(41, "events"): u64 => KeptEvent, backup: All, excerpt: No;
    /// The stored events, by (type, place).
    EVENTS_BY_TYPE(42, "events_by_type"): (String, u64) => (), backup: All, excerpt: No;
    /// Places of published events, by the key that identifies repeats.
    EVENT_KEYS(43, "event_keys"): Digest => EventPlace, backup: All, excerpt: No;
    /// The awaited events of each listening job.
    LISTENING(44, "listening"): JobId => Listening, backup: All, excerpt: No;
    /// Listening jobs, by (type, newest event when parked, job).
    LISTENERS(45, "listeners"): (String, u64, JobId) => (), backup: All, excerpt: Prefix(TASK_EVENTS);
    /// Types with more listeners than one entry may queue, and the event up to which they must be queued.
    WAKING(46, "waking"): String => EventPlace, backup: All, excerpt: No;
    /// How long lifecycle events about jobs are stored.
    EVENT_DEMAND(47, "audience"): () => EventDemand, backup: All, excerpt: No;
    /// Subscriptions to events of other sites, by site name.
    SUBSCRIPTIONS(48, "subscriptions"): String => Subscription, backup: All, excerpt: Whole;
    /// How long robots report tasks.
    TASK_EVENT_DEMAND(49, "task_audience"): () => EventDemand, backup: All, excerpt: Whole;
    /// The origins of events that jobs emitted or the state machine created, by place.
    EVENT_ORIGINS(125, "event_origins"): u64 => EventOrigin, backup: All, excerpt: No;
    /// The latest deleted event, by the group of its type.
    DELETED_EVENTS(158, "deleted_events"): u64 => DeletedEvent, backup: All, excerpt: No;
}

impl Record for DeletedEvent {
    const NAME: &'static str = "deleted event";
}

impl Record for EventLog {
    const NAME: &'static str = "event log";
}

impl Record for KeptEvent {
    const NAME: &'static str = "event";
}

impl Record for EventOrigin {
    const NAME: &'static str = "origin of an event";
}

impl Record for EventPlace {
    const NAME: &'static str = "event's place";
}

impl Record for Listening {
    const NAME: &'static str = "listening";
}

impl Record for EventDemand {
    const NAME: &'static str = "audience";
}

impl Record for Subscription {
    const NAME: &'static str = "subscription";
}
