//! Records of a job's journal: events of the workflow language as JSON, and the parts that the state machine needs.

use fleet_core::{Digest, JobId, NodeId, Timestamp};
use fleet_journal::error::ErrorObject;
use fleet_journal::event::{EffectPath, Event};
use fleet_journal::notice::Notice;
use fleet_store::{Content, Error};
use serde::{Deserialize, Serialize};

use super::child::ChildJob;
use crate::approvals::record::ApprovalRequest;

/// The part of an event that the state machine needs, so that it does not parse the event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JournalMark {
    /// Nothing.
    Plain,
    /// An effect with `onLost: fail` starts. It is in flight until it ends.
    EffectStarted(String),
    /// An effect has ended.
    EffectEnded(String),
    /// The record contains an event that the job emits. The site stores it for all jobs.
    EventEmitted {
        /// The path of the effect.
        path: String,
        /// The type of the event.
        type_name: String,
    },
    /// The record starts a child job. The mark is dropped when the child is accepted.
    ChildBegun(Box<ChildJob>),
    /// The job no longer waits for this child: it knows the child's end, or the child must end.
    ChildLeft(JobId),
    /// The record opens an approval. The mark is dropped when the approval is stored.
    ApprovalAsked(Box<ApprovalRequest>),
    /// A replay may begin with this record. Only jobs from interpreter version 9 on have such records.
    Checkpoint,
    /// A task has begun to listen for these types of events about jobs or tasks, which the site stores only on demand.
    Listens(Vec<String>),
    /// The workflow has learned of its cancellation, or its own timeout has begun a cleanup.
    Cancelled,
    /// This child job is cancelled, and the job still waits for it.
    ChildCancelled(JobId),
    /// The record has the workflow's new state.
    StateSet,
    /// The workflow has read this request.
    RequestTaken(Digest),
    /// The record has the response to this request, or its rejection.
    RequestAnswered(Digest),
}

/// A record of a journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalRecord {
    /// The node that wrote it; `None` for the group.
    pub node: Option<NodeId>,
    /// The part that the state machine needs.
    pub mark: JournalMark,
    /// The event, JSON of [`Event`].
    pub event: Content,
}

impl JournalRecord {
    /// The record of `event`, written by `node`, with its JSON inline.
    pub fn of_event(node: Option<NodeId>, event: &Event) -> Result<Self, Error> {
        Ok(Self { node, mark: JournalMark::of_event(event), event: Content::inline(json(event)?) })
    }

    /// The group's record in a job that continues `ended`.
    pub fn continued(ended: JobId, at: Timestamp) -> Result<Self, Error> {
        Self::of_event(None, &Event::Continued { job: ended.to_string(), at_ms: at.0 })
    }

    /// The group's record of the start of an attempt that no robot has recorded.
    pub fn started(at: Timestamp, scheduled: Option<Timestamp>) -> Result<Self, Error> {
        Self::of_event(None, &Event::Started { at_ms: at.0, scheduled_ms: scheduled.map(|time| time.0) })
    }

    /// The group's record of a request to clean up.
    pub fn cancelled(at: Timestamp) -> Result<Self, Error> {
        Self::of_event(None, &Event::Cancelled { at_ms: at.0 })
    }

    /// The group's record of an effect at `path` that was lost in flight.
    pub fn effect_lost(path: &str, at: Timestamp) -> Result<Self, Error> {
        Self::of_event(None, &Event::EffectLost { path: EffectPath(path.to_owned()), at_ms: at.0 })
    }
}

impl JournalMark {
    /// The mark of `event`.
    pub fn of_event(event: &Event) -> Self {
        match event {
            Event::EffectStarted { path, .. } => Self::EffectStarted(path.0.clone()),
            Event::EffectEnded { path, .. } => Self::EffectEnded(path.0.clone()),
            Event::EventEmitted { path, cloud_event, .. } => {
                Self::EventEmitted { path: path.0.clone(), type_name: cloud_event.type_name().to_owned() }
            }
            Event::ChildEnded { job, .. } | Event::ChildLeft { job, .. } => {
                job.parse().map_or(Self::Plain, Self::ChildLeft)
            }
            Event::Checkpoint { .. } => Self::Checkpoint,
            Event::Notice { notice, .. } => match notice {
                Notice::State(_) => Self::StateSet,
                Notice::Taken(id) => Digest::from_hex(id).map_or(Self::Plain, Self::RequestTaken),
                Notice::Response { id, .. } | Notice::Rejection { id, .. } => {
                    Digest::from_hex(id).map_or(Self::Plain, Self::RequestAnswered)
                }
            },
            Event::Cancelled { .. } => Self::Cancelled,
            Event::ChildCancelled { job, .. } => job.parse().map_or(Self::Plain, Self::ChildCancelled),
            // The marks of `ChildBegun` need more data than the event has. The code that starts the child job or opens
            // the approval creates them.
            _ => Self::Plain,
        }
    }
}

/// The error of a job whose journal would exceed `bytes_max`.
pub fn journal_full(bytes_max: u64) -> Result<Content, Error> {
    standard_error("Journal full", format!("the job's journal would be larger than {bytes_max} bytes"))
}

/// The error of a job that the group ends. Each member writes it into its state, so its text must never change.
///
/// # Errors
/// If it cannot be encoded.
pub fn standard_error(title: &str, detail: String) -> Result<Content, Error> {
    Ok(Content::inline(json(&ErrorObject::standard("runtime", 500, title, detail))?))
}

pub(crate) fn json(value: &impl Serialize) -> Result<Vec<u8>, Error> {
    serde_json::to_vec(value).map_err(|error| Error::corrupt("journal's JSON", error.to_string()))
}
