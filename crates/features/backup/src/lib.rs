//! Backups of a site: their creation, schedule, verification and restore.
//!
//! `capture` writes an [`archive`], and [`Unpacked`] reads it into an empty directory. From there the site is founded again,
//! tried in isolation, or its history is imported. On the leader, one `worker` does this for the `service` and the schedule.
//!
//! Invariants: a node writes archives only below the place of the site's plan. Only encrypted archives have keys. Nothing in
//! an archive runs before an operator releases the restored site.

pub mod archive;
mod capture;
mod context;
pub mod coverage;
mod files;
mod import;
mod integrity;
mod node_files;
pub mod plan;
mod records;
mod refound;
mod release;
mod service;
mod settings;
mod stored_plan;
mod tasks;
mod trial;
mod unpack;
mod worker;

pub use context::Context;
pub use node_files::{Folder, RESTORED};
pub use refound::Refounded;
pub use service::install;
pub use settings::{Credentials, KEEP_MAX, Schedule, Settings};
pub use unpack::{Contents, Unpacked};
