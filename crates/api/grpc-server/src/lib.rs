//! The gRPC services of the TLS port: for clients, for joining nodes, and for other nodes.
//!
//! A service converts and forwards requests, and makes no decision about jobs. It forwards a request to the leader at most
//! once. `routes` creates the servers, so that only this crate compiles their generated code.

mod admission;
mod catalog;
mod contents;
mod convert;
mod deletion;
mod elsewhere;
mod events;
mod feed;
mod files;
mod fleet;
mod functions;
mod jobs;
mod journal_parts;
mod live;
mod moving;
mod outbox;
mod output;
mod peer;
mod preferences;
mod recover;
pub mod recovery;
mod registry;
mod removal;
mod routes;
mod scoped;
mod site_removal;
mod tasks;
mod tokens;
mod watch;

pub use convert::current_profile;
pub use deletion::free_deleted_jobs;
pub use events::{Events, TASK_EVENTS_WAITING_MAX};
pub use files::{VoterReplicas, delete_old_files, hand_over, hand_over_while_drained};
pub use fleet::{FleetServiceParts, RunDoctor};
pub use functions::BuiltInFunctions;
pub use output::copy_output;
pub use peer::renew_certificate;
pub use preferences::Preferences;
pub use routes::{ServiceParts, ServiceRoutes};
pub use tokens::{create as create_token, live as live_tokens};
