//! What every crate of Fleet may use: identifiers, fences, sessions, time, error kinds, limits, invariants and the
//! versioned encoding.
//!
//! Types of one domain belong into the crate of that domain. This crate has no I/O except reading the clock, and no async
//! runtime.

pub mod cache;
pub mod duration;
pub mod encoding;
pub mod error;
pub mod fence;
pub mod floors;
pub mod id;
pub mod invariant;
mod job_rules;
pub mod json;
pub mod limits;
pub mod media;
pub mod names;
pub mod session;
pub mod site_clock;
pub mod text;
pub mod time;
pub mod timing;
pub mod upload;
pub mod version;
pub mod wildcard;

pub use error::{Error, ErrorKind};
pub use fence::Fence;
pub use id::{Digest, FleetId, GroupId, InvalidSiteName, JobId, NodeId, SiteName, WorkflowName};
pub use job_rules::JobRules;
pub use session::SessionId;
pub use site_clock::site_clock;
pub use time::{BootInstant, Clock, SystemClock, Timestamp};
