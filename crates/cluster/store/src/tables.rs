//! The tables of the state that the store itself reads. `fleet-model` declares all others.

use std::collections::BTreeSet;

use fleet_core::{Digest, NodeId};
use serde::{Deserialize, Serialize};

use crate::codec::Record;
use crate::table::{InExcerpt, StateTable};
use crate::{BlobUse, Error, StateRead};

/// Number of references to each blob.
pub const BLOB_USES: StateTable<Digest, BlobUse> = StateTable::new(12, "blob_uses", InExcerpt::No);
/// Has a row only on a node that keeps an excerpt instead of the whole state.
pub const EXCERPT: StateTable<(), ExcerptMark> = StateTable::new(159, "excerpt", InExcerpt::Whole);

/// Marks a state as an excerpt, and says from which state it was taken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExcerptMark {
    /// Index of the last entry that was applied to that state.
    pub index: u64,
    /// The voters. During a change there are two sets, the newer one last.
    pub voter_sets: Vec<BTreeSet<NodeId>>,
    /// The other nodes with a copy.
    pub learners: BTreeSet<NodeId>,
}

impl Record for ExcerptMark {
    const NAME: &'static str = "mark of an excerpt";
}

/// Number of rows that reference this blob. An old blob without references may be deleted.
pub fn blob_uses(state: &impl StateRead, digest: Digest) -> Result<u64, Error> {
    Ok(state.get(&BLOB_USES, &digest)?.unwrap_or_default().rows)
}
