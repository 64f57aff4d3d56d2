//! The commands about approvals.

use fleet_core::JobId;
use fleet_store::Content;
use serde::{Deserialize, Serialize};

/// A command about approvals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ApprovalCommand {
    /// Decides an open approval. The first decision wins; a repeat of the same decision changes nothing.
    Decide {
        /// The approval.
        approval: JobId,
        /// Whether it is granted.
        is_granted: bool,
        /// Name of the person who decides.
        by: String,
        /// The note or reason; may be empty.
        note: String,
        /// The data of the form, checked by its schema; the output of the task.
        data: Content,
        /// Whether this is an emergency override.
        is_override: bool,
    },
}
