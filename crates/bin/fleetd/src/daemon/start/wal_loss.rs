//! `--accept-wal-loss`: starts a site of one node without the entries that were only in its write-ahead file.
//!
//! The value of the flag names one loss, so a flag that stays in a unit file accepts no later one. A node of a larger site is
//! always refused: the others count on the entries that it has acknowledged, and they have the data.
//!
//! The site continues in a new epoch, as after `site recover`. Otherwise it would use the positions of the lost entries again.

use fleet_core::{GroupId, NodeId};
use fleet_members::recovery::{ASKED, MARK};
use fleet_model::members;
use fleet_model::members::record::NodeStanding;
use fleet_store::{Acceptance, LostEntries};
use fleet_trust::identity::Identity;

/// The decision about a lost write-ahead file, and its explanation.
pub(super) struct WalLoss {
    /// This node and its group; `None` if the directory belongs to no fleet.
    member: Option<(NodeId, GroupId)>,
    /// The value of the flag.
    accepted: Option<String>,
    /// The value that would accept the loss that was found. `None` if the site has other nodes.
    acceptable: Option<String>,
}

impl WalLoss {
    pub(super) fn new(identity: Option<&Identity>, accepted: Option<String>) -> Self {
        Self { member: identity.map(|identity| (identity.node_id, identity.group_id)), accepted, acceptable: None }
    }

    /// Accepts `lost` if the flag names it and the site has no other node.
    pub(super) fn decide(&mut self, lost: &LostEntries<'_>) -> Result<Option<Acceptance>, fleet_store::Error> {
        let Some((own, group)) = self.member else { return Ok(None) };
        let nodes = members::nodes(&lost.reader(group)?)?;
        let remaining = nodes.iter().filter(|node| node.standing != NodeStanding::Removed);
        if !remaining.map(|node| node.id).eq([own]) {
            return Ok(None);
        }

        self.acceptable = Some(lost.name());
        if self.accepted != self.acceptable {
            return Ok(None);
        }
        tracing::warn!(
            loss = lost.name(),
            "starting without the write-ahead file, as --accept-wal-loss requests: jobs of the last second before the crash \
             may be missing, and steps of that second may run again"
        );
        Ok(Some(vec![(MARK.to_owned(), ASKED.to_vec())]))
    }

    /// The next step after a refusal.
    pub(super) fn next_step(&self) -> String {
        let remedy = match &self.acceptable {
            Some(name) => format!(
                "Otherwise start with `--accept-wal-loss {name}` (or FLEET_ACCEPT_WAL_LOSS={name}): the site then loses \
                 the changes of about the last second before the crash. The value accepts only this loss."
            ),
            None => "Otherwise join with an empty directory, or restore a backup. `--accept-wal-loss` works only if this is the \
                     only node of its site."
                .to_owned(),
        };
        format!("If you copied the data directory, copy `fleet.wal` too. {remedy}")
    }
}
