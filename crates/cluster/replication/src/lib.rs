//! The group of a site: its log, its copies and its time. `fleet-model` has the commands, and applies them.
//!
//! The rest of the node uses [`Group`]. openraft orders the log. Gossip only suggests a leader. Irreversible actions
//! need a committed entry. Gossip, gRPC, placement and robots are not here.

pub mod autopilot;
mod blob_keeper;
mod blobs;
mod consensus;
pub mod contact;
mod copies;
mod election;
mod error;
mod floor;
mod gate;
mod group;
mod handover;
mod leadership;
mod log_storage;
mod member;
mod network;
mod pace;
mod promotion;
mod proposer;
mod read_index;
mod recover;
mod remembered;
mod room;
mod server;
mod site_view;
mod snapshot;
mod state_machine;
mod status;
mod survey;
pub mod takeover;
pub mod timekeeper;
mod timekeeping;
mod upkeep;
pub mod watchdog;
mod wire;

pub use consensus::{EntryData, EntryOutcome, LogId, TypeConfig, VoterId};
pub use copies::EXCERPT_SYNC_EVERY;
pub use copies::following::Attention;
pub use copies::whole_state::WholeState;
pub use error::Error;
pub use floor::Inquirer;
pub use group::{Group, GroupConfig};
pub use log_storage::LogStorage;
pub use member::Solitude;
pub use network::{CallError, CallFuture, GroupNetwork};
pub use read_index::Confirmed;
pub use recover::{NodeFact, Recovered, recover, rejoin, restore, unapplied};
pub use remembered::Remembered;
pub use site_view::{SiteNode, SiteView};
pub use snapshot::SnapshotData;
pub use state_machine::{AppliedEntry, ApplyCommands, StateMachine};
pub use status::{Role, Status};
pub use survey::Survey;
pub use timekeeping::{SynchronizedTime, TimeConfig};
pub use wire::PollAnswer;
