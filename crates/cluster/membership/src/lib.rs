//! Cluster membership: SWIM gossip (foca) over sealed UDP packets, the resulting view of all members, and their
//! metadata. The nodes of a site form one ring; a few nodes of every site form another. Both share one socket and one
//! thread.
//!
//! Membership only reports which nodes seem alive. It knows nothing about job ownership, the log or gRPC: gossip leads,
//! the log guards. `swim` and `seal` are pure; only `driver` has a socket and a clock.

mod driver;
mod error;
mod handle;
mod health;
pub mod identity;
mod keyring;
mod metadata;
mod metrics;
mod payload;
mod profile;
mod ring;
mod saved;
mod saver;
pub mod seal;
pub mod swim;
mod table;
mod timers;
mod view;
mod wan_transport;

pub use error::{Error, PersistenceError};
pub use handle::{Membership, MembershipConfig};
pub use health::LocalHealth;
pub use keyring::{GossipKey, KEY_BYTES, KEYS_MAX, Keyring};
pub use metadata::{
    GroupStatus, ITEM_BYTES_MAX, ItemProblem, Metadata, MetadataItem, MetadataVersion, NodeState, Protocols,
    SITE_LINKS_MAX, is_small_site, site_hash,
};
pub use profile::Profile;
pub use ring::{WAN_NODES_MAX, wan_nodes};
pub use saved::{NoPersistence, Persistence, SavedMember, SavedMembership};
pub use view::{Change, Member, MemberState, View};
pub use wan_transport::{PacketRoute, WanPacket, WanTransport};
