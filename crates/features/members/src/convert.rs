//! Converts the crates' own types to messages of the protocol.

use fleet_core::{Error, NodeId, SiteName, limits};
use fleet_membership::{Member, MemberState, Metadata, View};
use fleet_model::members;
use fleet_model::members::record::{Keyring, NodeProfile, NodeRecord, NodeStanding};
use fleet_model::sites::record::SiteRecord;
use fleet_node::ports::{KnownSite, SiteObstacle};
use fleet_protocol::pb::{peer, v1};
use fleet_replication::Status;
use fleet_replication::autopilot::COPIES;
use fleet_site_access::nodes::name_of;
use fleet_site_access::{NO_VOTE_TAG, read_failed};
use fleet_store::StateReader;
use fleet_trust::identity::Identity;
use fleet_workflow::platform::Platform;

/// The current gossip keys in the site's state.
pub(super) fn keyring(state: &StateReader, identity: &Identity) -> Result<Keyring, Error> {
    let keyring = members::keyring(state).map_err(read_failed)?;
    if !keyring.keys.is_empty() {
        return Ok(keyring);
    }
    // A new node with an empty state has the keys that it received when it joined.
    Ok(identity.keyring())
}

/// The gossip keys as sent to a joiner.
pub(super) fn gossip_keys(keyring: &Keyring) -> Vec<v1::GossipKey> {
    let keys = keyring.keys.iter();
    keys.map(|key| v1::GossipKey { key_id: u32::from(key.key_id), key: key.key.as_slice().to_vec() }).collect()
}

/// The gossip keys as sent to another node.
pub(super) fn peer_gossip_keys(keyring: &Keyring) -> Vec<peer::PeerGossipKey> {
    gossip_keys(keyring).into_iter().map(|key| peer::PeerGossipKey { key_id: key.key_id, key: key.key }).collect()
}

/// A node as known here: its admission in the group's state, and its current state by gossip.
pub(super) fn node(record: &NodeRecord, view: &View, status: &Status) -> v1::Node {
    let member = view.get(record.id);
    let metadata = member.and_then(|member| member.metadata.as_deref());
    let profile = current_profile(&record.profile, metadata);
    let is_windows = profile.capabilities.iter().any(|word| word == Platform::Windows.word());
    v1::Node {
        node_id: record.id.as_bytes().to_vec(),
        name: profile.name,
        site: profile.site.to_string(),
        state: node_state(record, member).to_owned(),
        leader: status.leader == Some(record.id),
        voter: status.voters().contains(&record.id),
        without_copy: !status.has_copy(record.id),
        load_is_old: false,
        platform: if is_windows { "windows" } else { "linux" }.to_owned(),
        tags: profile.tags,
        slots: profile.slots,
        slots_busy: metadata.map_or(0, |metadata| metadata.slots_busy),
        version: profile.version,
        address: profile.address,
        http_address: profile.http_address,
    }
}

/// The node's current profile: from gossip if available, or else from its admission, which may be older than its last
/// restart.
pub fn current_profile(noted: &NodeProfile, metadata: Option<&Metadata>) -> NodeProfile {
    let mut profile = noted.clone();
    // A node's first gossip message has only its name and address.
    if let Some(metadata) = metadata.filter(|metadata| !metadata.software_version.is_empty()) {
        if metadata.tags_omitted == 0 {
            profile.tags.clone_from(&metadata.tags);
        }
        profile.slots = metadata.slots;
        profile.version.clone_from(&metadata.software_version);
        profile.http_address.clone_from(&metadata.http_address);
    }
    if let Some(address) = metadata.map(|metadata| &metadata.grpc_address).filter(|address| !address.is_empty()) {
        profile.address.clone_from(address);
    }
    profile
}

/// The name of a node's state. A node that the group drains is shown as draining while gossip sees it.
fn node_state(record: &NodeRecord, member: Option<&Member>) -> &'static str {
    let state = member.map_or(MemberState::Down, |member| member.state);
    match (record.standing, state) {
        (NodeStanding::ISOLATED, MemberState::Alive | MemberState::Draining) => "isolated",
        (NodeStanding::Draining { .. }, MemberState::Alive) => MemberState::Draining.as_str(),
        _ => state.as_str(),
    }
}

/// This node's site.
pub(super) fn site(name: &str, group: &fleet_replication::Group, nodes: &[NodeRecord], held: bool) -> v1::Site {
    let status = group.status().borrow().clone();
    let name_of = |id: &NodeId| name_of(nodes, *id);
    let voters = status.voter_sets.last().cloned().unwrap_or_default();
    let mut voter_names: Vec<String> = voters.iter().map(name_of).collect();
    voter_names.sort();
    let mut learners: Vec<String> = status.learners.iter().map(name_of).collect();
    // Programs expect each node in one of the two lists, also if it will never get a copy.
    let is_full = voters.len() + learners.len() >= COPIES;
    let stays_without = |node: &&NodeRecord| is_full || node.profile.tags.iter().any(|tag| tag == NO_VOTE_TAG);
    let without_copy = nodes.iter().filter(|node| !status.has_copy(node.id)).filter(stays_without);
    learners.extend(without_copy.map(|node| node.profile.name.clone()));
    learners.sort();
    v1::Site {
        name: name.to_owned(),
        group_id: group.id().as_bytes().to_vec(),
        epoch: status.epoch,
        leader: status.leader.as_ref().map(name_of).unwrap_or_default(),
        voters: voter_names,
        learners,
        held,
        state: if status.leader.is_some() { "alive" } else { "leaderless" }.to_owned(),
        nodes: u32::try_from(nodes.len()).ok(),
        heard_ms: 0,
        through: String::new(),
        disk_full: false,
        own: true,
        contacts: nodes.iter().map(|node| node.profile.address.clone()).take(limits::SITE_CONTACTS_MAX).collect(),
    }
}

/// Another site as known here: its row in the group's state, and the last report over a link, if any.
pub(super) fn other_site(
    name: &SiteName,
    record: &SiteRecord,
    heard: Option<&KnownSite>,
    has_tunnel_failed: bool,
) -> v1::Site {
    let heard_at = heard.and_then(|heard| heard.heard_at);
    let obstacle = heard.and_then(KnownSite::current_obstacle);
    let state = match heard {
        Some(heard) if has_tunnel_failed && heard.through.is_some() => "silent",
        Some(heard) if heard.is_linked && heard.is_leaderless => "leaderless",
        Some(heard) if heard.is_linked => "alive",
        _ if heard_at.is_some() => "silent",
        _ => "unheard",
    };
    v1::Site {
        name: name.to_string(),
        group_id: record.group.as_bytes().to_vec(),
        state: state.to_owned(),
        heard_ms: heard_at.map_or(0, |at| at.0),
        contacts: record.contacts.clone(),
        held: obstacle == Some(SiteObstacle::Held),
        disk_full: obstacle == Some(SiteObstacle::DiskFull),
        through: heard.and_then(|heard| heard.through.as_ref()).map(ToString::to_string).unwrap_or_default(),
        ..v1::Site::default()
    }
}

/// A site that was removed from the fleet, and whose name is not in use again.
pub(super) fn removed_site(name: &SiteName, group: fleet_core::GroupId) -> v1::Site {
    let (name, group_id) = (name.to_string(), group.as_bytes().to_vec());
    v1::Site { name, group_id, state: "removed".to_owned(), ..v1::Site::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restarted_node_shows_its_current_flags() {
        let noted = NodeProfile {
            name: "a".to_owned(),
            site: fleet_core::SiteName::default(),
            address: "old:1".to_owned(),
            http_address: "old:2".to_owned(),
            tags: vec!["old".to_owned()],
            slots: 1,
            capabilities: vec!["http".to_owned()],
            version: "0.1.0".to_owned(),
        };
        assert_eq!(current_profile(&noted, None), noted);
        let first = Metadata { grpc_address: "new:1".to_owned(), ..Metadata::default() };
        let expected = NodeProfile { address: "new:1".to_owned(), ..noted.clone() };
        assert_eq!(current_profile(&noted, Some(&first)), expected, "missing values come from the admission");
        let whole = Metadata {
            tags: vec!["new".to_owned()],
            slots: 8,
            software_version: "0.2.0".to_owned(),
            http_address: "new:2".to_owned(),
            ..first
        };
        let now = current_profile(&noted, Some(&whole));
        assert_eq!((now.tags, now.slots, now.version.as_str()), (vec!["new".to_owned()], 8, "0.2.0"));
        let cut = Metadata { tags: Vec::new(), tags_omitted: 3, ..whole };
        assert_eq!(current_profile(&noted, Some(&cut)).tags, noted.tags, "tags that did not fit are kept");
    }
}
