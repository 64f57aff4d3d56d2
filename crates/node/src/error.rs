//! Errors of the node's actors and handle.

use fleet_core::{ErrorKind, NodeId};
use fleet_model::command::Refusal;

/// An error of this crate.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The store failed or contains unreadable data.
    #[error("{operation}")]
    Store {
        /// The failed operation.
        operation: &'static str,
        /// The store's error.
        #[source]
        source: fleet_store::Error,
    },
    /// Encoding or decoding JSON failed.
    #[error("{operation}")]
    Json {
        /// The failed operation.
        operation: &'static str,
        /// The codec's error.
        #[source]
        source: serde_json::Error,
    },
    /// The group rejected a command.
    #[error("{operation}: {refusal}")]
    Refused {
        /// The failed operation.
        operation: &'static str,
        /// The reason.
        refusal: Refusal,
    },
    /// This node is not the leader.
    #[error("{operation}: this node does not lead its site")]
    NotLeader {
        /// The failed operation.
        operation: &'static str,
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// An error of the group.
    #[error(transparent)]
    Group(#[from] fleet_core::Error),
    /// No job has this id or id prefix.
    #[error("no job has the id or prefix `{0}`")]
    JobUnknown(String),
    /// Several jobs have this id prefix.
    #[error("more than one job has the prefix `{0}`")]
    JobAmbiguous(String),
    /// The job has not ended, so it cannot be retried.
    #[error("retry job {0}: it has not ended; if it waits for a decision, `fleetctl job resume` continues it")]
    JobNotEnded(fleet_core::JobId),
    /// The job was not recalled, or has gone on since.
    #[error("cannot send job {0} again: it does not wait after a recall; `fleetctl job get` shows its state")]
    JobNotRecalled(fleet_core::JobId),
    /// No known site has this name.
    #[error("unknown site `{site}`; known sites: {known}")]
    SiteUnknown {
        /// The name.
        site: fleet_core::SiteName,
        /// The known names.
        known: String,
    },
    /// No node has this name or id.
    #[error("no node has the name or id `{0}`")]
    NodeUnknown(String),
    /// An actor or thread could not be started, or has stopped.
    #[error("{0}")]
    Actor(String),
}

impl Error {
    /// The error kind for callers.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store { source, .. } => source.kind(),
            Self::Json { .. } => ErrorKind::Internal,
            Self::Refused { refusal, .. } => refusal.kind(),
            Self::NotLeader { .. } => ErrorKind::NotLeader,
            Self::Group(error) => error.kind,
            Self::JobUnknown(_) | Self::NodeUnknown(_) | Self::SiteUnknown { .. } => ErrorKind::NotFound,
            Self::JobAmbiguous(_) => ErrorKind::InvalidInput,
            Self::JobNotEnded(_) | Self::JobNotRecalled(_) => ErrorKind::FailedPrecondition,
            Self::Actor(_) => ErrorKind::Unavailable,
        }
    }

    /// For `map_err`: wraps a store error of `operation`.
    pub(crate) fn store(operation: &'static str) -> impl FnOnce(fleet_store::Error) -> Self {
        move |source| Self::Store { operation, source }
    }

    /// For `map_err`: wraps a JSON error of `operation`.
    pub(crate) fn json(operation: &'static str) -> impl FnOnce(serde_json::Error) -> Self {
        move |source| Self::Json { operation, source }
    }
}
