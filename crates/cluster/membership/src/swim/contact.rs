//! Contacts made by this node itself: seeds, saved or failed members while it is isolated, and members with missing
//! metadata. Also selects the members to save.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use fleet_core::NodeId;
use rand::RngExt;

use super::{Effect, Swim};
use crate::identity::{Identity, boot_number};
use crate::payload::Payload;
use crate::saved::{MEMBERS_MAX, SavedMember, SavedMembership};
use crate::view::MemberState;

/// Most saved members contacted at once.
const CONTACTS_AT_ONCE: usize = 8;
/// Most members that seem down contacted at once when a link is back.
const DOWN_CONTACTS_AT_ONCE: usize = 16;
/// Contact interval of an isolated node.
const CONTACT_EVERY_ISOLATED: Duration = Duration::from_secs(1);
/// How often a node with active peers contacts seeds that are not members. This heals a split that gossip cannot
/// detect.
const CONTACT_EVERY: Duration = Duration::from_secs(30);
/// Interval of requests for missing metadata.
const METADATA_REQUEST_EVERY: Duration = Duration::from_secs(1);
/// How long metadata may take to arrive by gossip before it is requested.
const METADATA_REQUEST_AFTER: Duration = Duration::from_millis(400);
/// Most metadata requests at once.
const METADATA_REQUESTS_AT_ONCE: usize = 32;
/// Most seed addresses.
const SEEDS_MAX: usize = 64;

/// The saved identity of a member.
fn identity(member: &SavedMember) -> Identity {
    Identity { node: member.node, address: member.address, incarnation: member.incarnation }
}

/// The addresses and members to contact, and when.
#[derive(Debug)]
pub(super) struct Contacts {
    seeds: Vec<SocketAddr>,
    saved: Vec<SavedMember>,
    next_contact: usize,
    contact_at: Duration,
    contact_if_isolated_at: Duration,
    request_metadata_at: Duration,
    contact_down_at: Duration,
}

impl Contacts {
    pub(super) fn new(seeds: Vec<SocketAddr>, saved: &[SavedMember]) -> Self {
        let mut contacts = Self {
            seeds: Vec::new(),
            saved: saved.to_vec(),
            next_contact: 0,
            contact_at: Duration::ZERO,
            contact_if_isolated_at: Duration::ZERO,
            request_metadata_at: Duration::MAX,
            contact_down_at: Duration::MAX,
        };
        seeds.into_iter().for_each(|seed| contacts.add_seed(seed));
        contacts
    }

    /// Adds `seed`, replacing the oldest one if the list is full. Host names may resolve to new addresses again and
    /// again.
    pub(super) fn add_seed(&mut self, seed: SocketAddr) {
        if self.seeds.contains(&seed) {
            return;
        }
        if self.seeds.len() >= SEEDS_MAX {
            self.seeds.remove(0);
        }
        self.seeds.push(seed);
    }

    /// The members saved before the start, as inactive.
    pub(super) fn saved(&self) -> BTreeMap<NodeId, SavedMember> {
        self.saved.iter().map(|member| (member.node, SavedMember { was_active: false, ..*member })).collect()
    }

    pub(super) fn contact_down_soon(&mut self, now: Duration) {
        self.contact_down_at = self.contact_down_at.min(now);
    }

    pub(super) fn request_metadata_soon(&mut self, now: Duration) {
        self.request_metadata_at = self.request_metadata_at.min(now + METADATA_REQUEST_AFTER);
    }
}

impl Swim {
    /// The members to save for a restart: all that have not left. A disconnected node must find the others again,
    /// however long they seemed down.
    pub fn saved(&self) -> SavedMembership {
        let mut members = self.contacts.saved();
        for member in self.view.members().filter(|member| member.node != self.view.own_node()) {
            if member.state == MemberState::Left {
                members.remove(&member.node);
            } else {
                let saved = SavedMember {
                    node: member.node,
                    address: member.address,
                    incarnation: member.incarnation,
                    was_active: member.state.is_active(),
                };
                members.insert(member.node, saved);
            }
        }
        let mut members: Vec<_> = members.into_values().collect();
        members.retain(|member| !self.banned.contains(&member.node));
        members.sort_by_key(|member| (!member.was_active, member.node));
        members.truncate(MEMBERS_MAX);
        members.sort_by_key(|member| member.node);
        SavedMembership { incarnation: self.identity().incarnation, members }
    }

    /// Restores the members saved before a restart and contacts some of them, because their identities may have
    /// changed.
    pub(super) fn resume(&mut self, saved: &[SavedMember], effects: &mut Vec<Effect>) {
        let own_node = self.identity().node;
        let others = || saved.iter().filter(|member| member.node != own_node);
        let active = others().filter(|member| member.was_active).map(|member| foca::Member::alive(identity(member)));
        if self.foca.apply_many(active, false, &mut self.runtime).is_err() {
            effects.push(Effect::Dropped("remembered"));
        }
        for member in others().filter(|member| member.was_active).take(CONTACTS_AT_ONCE) {
            self.announce(identity(member), effects);
        }
    }

    pub(super) fn contact_if_due(&mut self, now: Duration, effects: &mut Vec<Effect>) {
        let is_isolated = self.foca.num_members() == 0;
        if now >= self.contacts.contact_at || (is_isolated && now >= self.contacts.contact_if_isolated_at) {
            self.contact(now, effects);
        }
    }

    /// Contacts seeds that are not active members. An isolated node also contacts previously known members.
    pub(super) fn contact(&mut self, now: Duration, effects: &mut Vec<Effect>) {
        self.contacts.contact_at = now + self.jittered(CONTACT_EVERY);
        self.contacts.contact_if_isolated_at = now + self.jittered(CONTACT_EVERY_ISOLATED);
        let own_address = self.identity().address;
        let answered: Vec<_> = self.foca.iter_members().map(|member| member.id().address).collect();
        let seeds = self.contacts.seeds.iter().filter(|seed| **seed != own_address && !answered.contains(seed));
        for seed in seeds.copied().collect::<Vec<_>>() {
            self.send(seed, Payload::IdentityRequest, effects);
        }
        if answered.is_empty() {
            self.contact_known(effects);
        }
    }

    /// Contacts members that seem down, or a random selection if there are many.
    pub(super) fn contact_down(&mut self, effects: &mut Vec<Effect>) {
        let down = self.foca.iter_membership_state().filter(|member| member.state() == foca::State::Down);
        let mut down: Vec<_> = down.map(|member| *member.id()).collect();
        for _ in 0..down.len().min(DOWN_CONTACTS_AT_ONCE) {
            let member = down.swap_remove(self.random.random_range(0..down.len()));
            self.announce(member, effects);
        }
    }

    /// Contacts members that seem down after this node learned that it was declared down itself: a disconnect has
    /// ended. The contact shows the others that this node is alive, and their reply tells it the same about them. So
    /// recovery spreads through all nodes at once instead of waiting for each node's next attempt.
    pub(super) fn contact_down_if_due(&mut self, now: Duration, effects: &mut Vec<Effect>) {
        if now >= self.contacts.contact_down_at {
            self.contacts.contact_down_at = Duration::MAX;
            self.contact_down(effects);
        }
    }

    fn contact_known(&mut self, effects: &mut Vec<Effect>) {
        let own_node = self.identity().node;
        let down = self.foca.iter_membership_state().map(|member| *member.id());
        let mut known: Vec<_> = self.contacts.saved.iter().map(identity).chain(down).collect();
        known.retain(|member| member.node != own_node && !self.banned.contains(&member.node));
        // Only the latest identity of each node counts.
        known.sort_by_key(|member| (member.node, std::cmp::Reverse(member.incarnation)));
        known.dedup_by_key(|member| member.node);
        let count = known.len().min(CONTACTS_AT_ONCE);
        for index in 0..count {
            let member = known[(self.contacts.next_contact + index) % known.len()];
            self.announce(member, effects);
            // Its identity may be outdated; the node at this address replies with the current one.
            self.send(member.address, Payload::IdentityRequest, effects);
        }
        self.contacts.next_contact = self.contacts.next_contact.wrapping_add(count);
    }

    /// Requests metadata from active members that gossip has not delivered.
    pub(super) fn request_metadata_if_due(&mut self, now: Duration, effects: &mut Vec<Effect>) {
        if now < self.contacts.request_metadata_at {
            return;
        }
        let missing: Vec<_> = {
            let table = self.table.borrow();
            let lacks = |member: &Identity| {
                table
                    .get(member.node)
                    .is_none_or(|(version, _)| boot_number(version.incarnation) < boot_number(member.incarnation))
            };
            let members = self.foca.iter_members().map(|member| *member.id());
            members.filter(lacks).take(METADATA_REQUESTS_AT_ONCE).collect()
        };
        self.contacts.request_metadata_at =
            if missing.is_empty() { Duration::MAX } else { now + METADATA_REQUEST_EVERY };
        for member in missing {
            self.send(member.address, Payload::MetadataRequest, effects);
        }
    }
}
