//! The parts of a tool server: tables of tools, the Model Context Protocol, and the tools for files.
//!
//! `fleet-tools` builds its servers from these parts. `fleetd` and `fleetctl` contain the server `files`, so workflows
//! can use files without another program. The crate has no async code and uses only `tables` and `tool-api` of
//! Fleet, so it also builds for Windows.

mod arguments;
pub mod files;
mod platform;
pub mod protocol;
pub mod stdio;
mod toolset;

pub use fleet_tool_api::{BrowserDefaults, FILE_BYTES_MAX, Failure, FailureKind, File, Reply, without_lone_surrogates};
pub use toolset::{Call, Description, Server, State, Toolset};
