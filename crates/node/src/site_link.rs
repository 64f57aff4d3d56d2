//! The link between two sites: one connection, dialled by either side. Both sides use it for calls, reports and gossip
//! packets.
//!
//! [`Protocol`] decides what is sent next and handles received frames. [`FleetMap`] decides which links a site
//! wants, [`DialPlan`] when it dials them, and [`NewsBoard`] what it tells about them.
//! All are pure. [`serve`] runs a protocol over two channels of frames and is the only part with a clock. The daemon
//! connects the channels to a transport.
//!
//! Invariants: all queues are bounded; a large message delays a smaller one of a more urgent kind by at most one window
//! of bytes; a silent link is closed.

mod dial;
mod driver;
mod frame;
mod hubs;
mod inbox;
mod news;
mod outbox;
mod protocol;
mod report;
mod stats;
mod window;

#[cfg(test)]
mod slow_tests;
#[cfg(test)]
mod tests;

pub use dial::{DialAction, DialContext, DialPlan, LinkInfo, LinkRank};
pub use driver::{LinkEvents, LinkRequests, SiteLink, serve};
pub use frame::{FRAME_BYTES_MAX, Frame, GossipPacket, Hello, SiteReport, WanNode};
pub use hubs::{FleetMap, HUBS, HubOffer, LinkChoice, SMALL_FLEET_MAX, SiteFacts, WantedLink, is_large};
pub use news::{Hearsay, INFORMANTS, NEWS_PAGES_MAX, News, NewsBoard, NewsCursor, reading_pause};
pub use protocol::{BELOW_LINK_FLOOR, Command, LINK_VERSION, Protocol};
pub use report::bounded;
pub use stats::{LinkStats, Traffic, TrafficStats};
