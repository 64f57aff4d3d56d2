//! The metadata that a node publishes to all others: names, slots, addresses, versions and its group. Distributed by
//! custom broadcasts.
//!
//! Metadata is a hint and may be outdated; no decision depends on it. Versions of a node's metadata only grow, even
//! across restarts, because the incarnation is compared first.
//!
//! Wire format of an item: `format u8 | node 16 B | incarnation u64 | counter u64 | body` (big-endian). The body of
//! format 1 is postcard. Fields may be appended, and readers skip those they do not know; the links to other sites were
//! appended to the first version of [`Metadata`]. Items of an unknown format are ignored and counted.

use fleet_core::{Digest, GroupId, NodeId, SiteName};
use serde::{Deserialize, Serialize};

use crate::error::Error;

/// The format written, and the newest one that can be read.
const FORMAT: u8 = 1;
/// Bytes before the body.
const HEAD_BYTES: usize = 1 + 16 + 8 + 8;
/// Largest encoded item, bytes: fits into the smallest datagram in use with its packet header.
pub const ITEM_BYTES_MAX: usize = 1_000;

/// Orders the versions of one node's metadata.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MetadataVersion {
    /// Incarnation of the node when it was published.
    pub incarnation: u64,
    /// Number of earlier publications.
    pub counter: u64,
}

/// Lifecycle state of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum NodeState {
    /// Not ready yet.
    #[default]
    Starting,
    /// Ready.
    Running,
    /// Shutting down.
    Stopping,
    /// Left the ring.
    Left,
}

/// Protocol versions of a node, so that members send it only messages it can read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Protocols {
    /// The gRPC protocol between nodes.
    pub peer: u16,
    /// The messages between actors.
    pub actors: u16,
    /// The newest log command version that it can apply.
    pub commands: u16,
}

/// A node's state of its site's group. A hint for clients and elections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct GroupStatus {
    /// The group.
    pub group: GroupId,
    /// Its epoch.
    pub epoch: u64,
    /// The node's current term.
    pub term: u64,
    /// The leader, as far as the node knows. It lags like [`Metadata::slots_busy`].
    pub leader: Option<NodeId>,
    /// Index of the last entry in the node's log.
    pub last_log_index: u64,
    /// Whether the node is a voter.
    pub is_voter: bool,
}

/// The metadata of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Metadata {
    /// Display name, unique among live nodes.
    pub name: String,
    /// Site.
    pub site: SiteName,
    /// Tags of its robot.
    pub tags: Vec<String>,
    /// Number of tags left out of `tags` because the packet was full.
    pub tags_omitted: u16,
    /// Slots of its robot.
    pub slots: u32,
    /// Busy slots. Unless [`is_small_site`], the figure lags by about a second for each node of the site.
    pub slots_busy: u32,
    /// Address of its TLS listener (`host:port`), for gRPC and actor links.
    pub grpc_address: String,
    /// Address of its HTTP listener (`host:port`).
    pub http_address: String,
    /// Software version.
    pub software_version: String,
    /// Supported protocol versions.
    pub protocols: Protocols,
    /// Status of its site's group; `None` before it joins one.
    pub group: Option<GroupStatus>,
    /// Whether it accepts no new jobs.
    pub is_draining: bool,
    /// Its lifecycle state.
    pub state: NodeState,
    /// Hashes ([`site_hash`]) of the sites it holds a link to; at most [`SITE_LINKS_MAX`].
    #[serde(skip)]
    pub site_links: Vec<u32>,
}

/// Most site links in a node's metadata.
pub const SITE_LINKS_MAX: usize = 64;

/// A short hash for places where the site's name would be too long. Collisions are possible, so it is only a hint.
pub fn site_hash(site: &SiteName) -> u32 {
    let digest = Digest::of(site.as_str().as_bytes()).0;
    digest.first_chunk().map(|head| u32::from_be_bytes(*head)).unwrap_or_default()
}

/// Whether a site has so few `nodes` that each can link to all others, and tell them every change of its load.
pub const fn is_small_site(nodes: usize) -> bool {
    nodes <= 7
}

impl Metadata {
    /// Without the hints that change with every job or election.
    pub(crate) fn without_hints(&self) -> Self {
        let group = self.group.map(|group| GroupStatus { term: 0, leader: None, last_log_index: 0, ..group });
        Self { slots_busy: 0, group, ..self.clone() }
    }

    /// The subset for other sites. It rarely changes and so costs little bandwidth.
    #[must_use]
    pub fn for_other_sites(&self) -> Self {
        let group = self.group.map(|group| GroupStatus { term: 0, last_log_index: 0, ..group });
        Self {
            name: self.name.clone(),
            site: self.site.clone(),
            grpc_address: self.grpc_address.clone(),
            software_version: self.software_version.clone(),
            protocols: self.protocols,
            group,
            state: self.state,
            ..Self::default()
        }
    }
}

/// A node's metadata with its version, as sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetadataItem {
    /// The node.
    pub node: NodeId,
    /// The version.
    pub version: MetadataVersion,
    /// The metadata.
    pub metadata: Metadata,
}

/// Why an item was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ItemProblem {
    /// Written by a newer software version.
    UnknownFormat,
    /// Not a valid item.
    Malformed,
}

impl MetadataItem {
    /// Encodes the item. Tags that do not fit are omitted and counted.
    pub fn encode(&self) -> Result<Vec<u8>, Error> {
        let mut metadata = self.metadata.clone();
        metadata.site_links.truncate(SITE_LINKS_MAX);
        loop {
            let mut bytes = Vec::with_capacity(ITEM_BYTES_MAX);
            bytes.push(FORMAT);
            bytes.extend_from_slice(self.node.as_bytes());
            bytes.extend_from_slice(&self.version.incarnation.to_be_bytes());
            bytes.extend_from_slice(&self.version.counter.to_be_bytes());
            let bytes = postcard::serialize_with_flavor(&metadata, bytes)
                .and_then(|bytes| postcard::serialize_with_flavor(&metadata.site_links, bytes))
                .map_err(|_| Error::MetadataTooLarge { bytes: usize::MAX, bytes_max: ITEM_BYTES_MAX })?;
            if bytes.len() <= ITEM_BYTES_MAX {
                return Ok(bytes);
            }
            if metadata.tags.pop().is_none() {
                return Err(Error::MetadataTooLarge { bytes: bytes.len(), bytes_max: ITEM_BYTES_MAX });
            }
            metadata.tags_omitted = metadata.tags_omitted.saturating_add(1);
        }
    }

    /// Decodes `bytes`.
    pub fn decode(bytes: &[u8]) -> Result<Self, ItemProblem> {
        match bytes.first() {
            Some(&FORMAT) => {}
            Some(&format) if format > FORMAT => return Err(ItemProblem::UnknownFormat),
            _ => return Err(ItemProblem::Malformed),
        }
        let (head, body) = bytes.split_at_checked(HEAD_BYTES).ok_or(ItemProblem::Malformed)?;
        let number = |from: usize| head.get(from..from + 8)?.try_into().ok().map(u64::from_be_bytes);
        let node = head.get(1..17).and_then(NodeId::from_slice).ok_or(ItemProblem::Malformed)?;
        let incarnation = number(17).ok_or(ItemProblem::Malformed)?;
        let counter = number(25).ok_or(ItemProblem::Malformed)?;
        let (mut metadata, grown) = postcard::take_from_bytes::<Metadata>(body).map_err(|_| ItemProblem::Malformed)?;
        if !grown.is_empty() {
            let (site_links, _) = postcard::take_from_bytes(grown).map_err(|_| ItemProblem::Malformed)?;
            metadata.site_links = site_links;
        }
        Ok(Self { node, version: MetadataVersion { incarnation, counter }, metadata })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn item() -> MetadataItem {
        MetadataItem {
            node: NodeId::from_bytes([3; 16]),
            version: MetadataVersion { incarnation: 1 << 32, counter: 9 },
            metadata: Metadata {
                name: "press-4".into(),
                tags: vec!["gpu".into(), "plant-a".into()],
                slots: 8,
                grpc_address: "10.0.0.4:7000".into(),
                group: Some(GroupStatus { term: 4, is_voter: true, ..GroupStatus::default() }),
                site_links: vec![site_hash(&SiteName::default()), 7],
                ..Metadata::default()
            },
        }
    }

    #[test]
    fn item_without_site_links_is_read() {
        let mut old = item();
        old.metadata.site_links.clear();
        let mut bytes = old.encode().unwrap();
        assert_eq!(bytes.pop(), Some(0), "the appended empty list");
        assert_eq!(MetadataItem::decode(&bytes), Ok(old));
    }

    #[test]
    fn other_sites_get_no_load_or_log_position() {
        let mut busy = item().metadata;
        let before = busy.for_other_sites();
        (busy.slots_busy, busy.is_draining, busy.site_links) = (7, true, vec![1]);
        busy.group = Some(GroupStatus { term: 9, last_log_index: 900, is_voter: true, ..GroupStatus::default() });
        assert_eq!(busy.for_other_sites(), before);
        busy.grpc_address = "10.0.0.9:7000".into();
        assert_ne!(busy.for_other_sites(), before);
    }

    #[test]
    fn item_round_trips() {
        let bytes = item().encode().unwrap();
        assert_eq!(MetadataItem::decode(&bytes), Ok(item()));
    }

    #[test]
    fn appended_fields_are_ignored() {
        let mut bytes = item().encode().unwrap();
        bytes.extend_from_slice(&[1, 2, 3]);
        assert_eq!(MetadataItem::decode(&bytes), Ok(item()));
    }

    #[test]
    fn newer_formats_differ_from_malformed_items() {
        let mut bytes = item().encode().unwrap();
        bytes[0] = 2;
        assert_eq!(MetadataItem::decode(&bytes), Err(ItemProblem::UnknownFormat));
        bytes[0] = 0;
        assert_eq!(MetadataItem::decode(&bytes), Err(ItemProblem::Malformed));
        assert_eq!(MetadataItem::decode(&[]), Err(ItemProblem::Malformed));
        assert_eq!(MetadataItem::decode(&[1; 20]), Err(ItemProblem::Malformed));
    }

    #[test]
    fn only_tags_are_omitted_and_counted() {
        let mut large = item();
        large.metadata.tags = (0..64).map(|n| format!("{n:063}")).collect();
        let bytes = large.encode().unwrap();
        assert!(bytes.len() <= ITEM_BYTES_MAX);
        let read = MetadataItem::decode(&bytes).unwrap().metadata;
        assert_eq!(read.tags.len() + usize::from(read.tags_omitted), 64);
        assert!(!read.tags.is_empty());
        assert_eq!(read.grpc_address, large.metadata.grpc_address);
        large.metadata.name = "n".repeat(ITEM_BYTES_MAX);
        assert!(matches!(large.encode(), Err(Error::MetadataTooLarge { .. })));
    }

    #[test]
    fn later_incarnation_supersedes_any_counter() {
        let old = MetadataVersion { incarnation: 1 << 32, counter: 900 };
        assert!(MetadataVersion { incarnation: 2 << 32, counter: 1 } > old);
    }
}
