//! The configuration as a document of keys, each with its value and origin. Pure.
//!
//! A file is parsed, its variables are expanded and its aliases renamed. The files are then merged. `fleetd` reads its typed
//! settings from the result.

mod aliases;
mod document;
mod environment;
mod hints;
mod keys;
mod parsing;
mod redaction;
mod variables;

pub use document::Document;
pub use environment::Environment;
pub use keys::{RELOADABLE, is_reloadable};
pub(crate) use keys::{is_per_node, must_be_equal};
pub use variables::Lookup;
