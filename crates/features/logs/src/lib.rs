//! Logs of a node: files with rotation, outputs, traces, and the search across nodes.
//!
//! [`capture`] turns the events of `tracing` into [`Line`]s, and [`Logs`] passes them to the outputs: [`files`] and
//! [`export`]. [`LogsService`] searches and archives the files of all nodes of a site.
//!
//! Invariant: logging never blocks or fails its caller. An output that cannot keep up drops lines, and its [`Health`] counts
//! and reports them.

pub mod capture;
pub mod export;
pub mod files;
mod health;
mod line;
mod logs;
mod service;
pub mod settings;
pub mod traces;

pub use health::Health;
pub use line::{Entry, Level, Line};
pub use logs::Logs;
pub use service::install;
