//! Commands about API keys, users, roles, policies and the audit log.

use fleet_core::{Digest, NodeId};
use fleet_store::Payload;
use serde::{Deserialize, Serialize};

use crate::accounts::record::{AccessKind, AuditEntry, PolicyKey, Share};
use crate::queues::record::Rate;

/// A command about access.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessCommand {
    /// Creates a row, or replaces its value.
    Put {
        /// Its kind.
        kind: AccessKind,
        /// Its name.
        name: String,
        /// Its value.
        value: Payload,
        /// SHA-256 of the value that it replaces. `None`: the row is new.
        replaces: Option<Digest>,
    },
    /// Deletes a row.
    Delete {
        /// Its kind.
        kind: AccessKind,
        /// Its name.
        name: String,
    },
    /// Appends entries to the audit log. A repeat appends nothing.
    Audit {
        /// The node that was called.
        node: NodeId,
        /// Random number of the node's start.
        start: u64,
        /// Number of the batch since then. Later batches have higher numbers.
        batch: u64,
        /// The entries, oldest first.
        entries: Vec<AuditEntry>,
    },
    /// Creates or replaces a policy. Its counts stay if the period does.
    PutPolicy {
        /// Its namespace and capability.
        key: PolicyKey,
        /// Most starts per namespace.
        quota: Option<Rate>,
        /// The times at which jobs start.
        calendar: Option<String>,
    },
    /// Deletes a policy.
    DeletePolicy(PolicyKey),
    /// Like `PutPolicy`, for a policy that also limits slots or priorities.
    PutPolicyWithShare {
        /// Its namespace and capability.
        key: PolicyKey,
        /// Most starts per namespace.
        quota: Option<Rate>,
        /// The times at which jobs start.
        calendar: Option<String>,
        /// The limits.
        share: Share,
    },
}
