//! Builds the published view from foca's members and the metadata table.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Effect, Swim};
use crate::identity::Identity;
use crate::metadata::{Metadata, NodeState};
use crate::view::{Member, MemberState, View};

/// Most metadata entries of non-members before they are removed.
const NON_MEMBERS_MAX: usize = 64;

/// The state shown for a member with foca's `state` and its last `metadata`.
fn shown_state(state: foca::State, metadata: Option<&Metadata>) -> MemberState {
    let published = metadata.map(|metadata| (metadata.state, metadata.is_draining));
    match (state, published) {
        (foca::State::Down, Some((NodeState::Left, _))) => MemberState::Left,
        (foca::State::Down, _) => MemberState::Down,
        (foca::State::Suspect, _) => MemberState::Suspect,
        (foca::State::Alive, Some((NodeState::Left, _))) => MemberState::Left,
        (foca::State::Alive, Some((_, true))) => MemberState::Draining,
        (foca::State::Alive, _) => MemberState::Alive,
    }
}

impl Swim {
    fn member(&self, id: &Identity, state: foca::State) -> Member {
        let table = self.table.borrow();
        let known = table.get(id.node);
        // A state that an earlier boot published is not valid for this one.
        let published = known.filter(|(version, _)| {
            version.incarnation >= id.incarnation
                || crate::identity::boot_number(version.incarnation) == crate::identity::boot_number(id.incarnation)
        });
        Member {
            node: id.node,
            address: id.address,
            incarnation: id.incarnation,
            state: shown_state(state, published.map(|(_, metadata)| metadata.as_ref())),
            metadata_version: known.map(|(version, _)| *version).unwrap_or_default(),
            metadata: known.map(|(_, metadata)| Arc::clone(metadata)),
        }
    }

    /// Whether the view differs from foca's members.
    pub(super) fn is_view_outdated(&self) -> bool {
        let mut members = self.foca.iter_membership_state().filter(|member| !self.banned.contains(&member.id().node));
        members.any(|member| {
            let shown = self.view.get(member.id().node).map(|shown| (shown.state, shown.incarnation));
            let now = self.member(member.id(), member.state());
            shown != Some((now.state, now.incarnation))
        })
    }

    /// Rebuilds the view and publishes it if it changed.
    pub(super) fn update_view(&mut self, effects: &mut Vec<Effect>) {
        self.view_is_stale = false;
        let known = self.foca.iter_membership_state().map(|member| self.member(member.id(), member.state()));
        let mut members: BTreeMap<_, _> = known.map(|member| (member.node, member)).collect();
        let own = *self.identity();
        members.retain(|node, _| !self.banned.contains(node));
        members.insert(own.node, self.member(&own, foca::State::Alive));
        let non_members = self.table.borrow().len().saturating_sub(members.len());
        if non_members > NON_MEMBERS_MAX {
            self.table.borrow_mut().retain(|node| members.contains_key(&node));
        }
        let view = View::new(own.node, self.view.revision(), members);
        if view != *self.view {
            self.view = Arc::new(view.with_next_revision());
            effects.push(Effect::View(Arc::clone(&self.view)));
        }
    }
}
