//! Access to the site's group and nodes: proposals to the log, reads of the applied state, forwarding to the leader, channels
//! to the other nodes, and the key of the site's authority, which the state keeps sealed.
//!
//! This crate implements the ports of `fleet-replication`, `fleet-node` and `fleet-membership` over gRPC.

mod actors;
mod beat;
mod catalog;
pub mod cipher;
pub mod custody;
pub mod documents;
pub mod edits;
pub mod ending;
pub mod endpoints;
pub mod forward;
pub mod keeper;
mod link;
mod memory;
mod network;
pub mod nodes;
mod peers;
pub mod revoked;
mod site;
pub mod site_time;
pub mod standby;
mod threads;

pub use actors::{ActorDialer, NodeAnswerer, ServiceAnswerer, cookie};
pub use beat::next_beat;
pub use catalog::CatalogPort;
pub use fleet_replication::EXCERPT_SYNC_EVERY;
pub use link::{LinkPort, pump};
pub use memory::StoreMemory;
pub use network::NetworkPort;
pub use peers::{Peers, Purpose, put_to_use};
pub use site::{Roster, Site, check_gate, check_reserve, gate, not_found, read_failed, refused};
pub use threads::blocking;

/// The tag of a node that gets no vote, and so does not get the keys of its site.
pub const NO_VOTE_TAG: &str = "no-vote";
