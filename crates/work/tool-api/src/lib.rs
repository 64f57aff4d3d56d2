//! What robots and tool servers must agree on: the constants of their protocol, results, and the rules for local files.
//!
//! It contains no tool. So a change of a tool, or of the readers of tables, does not rebuild the crates that only call tools.

mod browser_defaults;
pub mod disk;
mod media_type;
pub mod protocol;
mod reply;
pub mod reserved;
pub mod spelling;
mod surrogates;
pub mod walls;

pub use browser_defaults::BrowserDefaults;
pub use media_type::media_type;
pub use reply::{FILE_BYTES_MAX, Failure, FailureKind, File, Reply};
pub use surrogates::without_lone_surrogates;

/// The first argument with which a robot starts its own program as the server `files`.
pub const FILES_WORD: &str = "__fleet-files";
