//! Runs effects: requests over HTTP and gRPC, messages, and child processes with the guard that ends them.
//!
//! [`Effects`] runs one [`fleet_workflow::machine::effect::Effect`] per call and returns an outcome in the terms of the
//! workflow language. The caller decides when to run an effect and what to do with the outcome.
//!
//! Invariants: no effect begins or continues after its lease has ended (the guard ends a process even if this process
//! is stopped or killed); every request carries the effect's key; all input is bounded.
//!
//! Absent on purpose: actors, the store, the fleet's network, and reading this process's environment unasked.

mod a2a;
mod capacity;
mod code;
pub mod connections;
mod effects;
mod error;
mod event_stream;
mod files;
mod functions;
mod grpc;
pub mod guard;
mod http;
pub mod kernel;
mod mcp;
mod messages;
mod output_text;
mod platform;
mod process;
mod resource;
mod result_size;
mod rpc;
mod sandbox;
mod secret_guard;
mod secrets;
mod tools;
mod uploads;

/// Whether this program is built with Kafka. Its robots then have the capability `kafka`.
pub const SPEAKS_KAFKA: bool = cfg!(feature = "kafka");

pub use capacity::{Capacity, IdleCode};
pub use code::CodeDefinitions;
pub use fleet_code::language_of;
pub use fleet_effect_api::{
    EffectContext, EffectReport, Grace, Interruption, Lease, LeaseKeeper, Stopper, WorkflowAuthor, Workplace,
};
pub use fleet_tool_api::BrowserDefaults;
pub use fleet_tool_api::disk::PARTIAL_PREFIX;
pub use fleet_tool_api::reserved::{Extent, Reach, ReservedFolders};
pub use fleet_tool_api::walls::{Access, Walls, real_path};

pub use effects::{BaseEnvironment, Effects, Options};
pub use error::Error;
pub use files::remove_tree;
pub use fleet_code::Progress;
pub use functions::Functions;
pub use guard::scratch::scratch_folders;
pub use http::certificates::{ClientFiles, TlsFiles};
pub use http::json_client::{JsonClient, JsonRequestError, node_client};
pub use http::proxy::{Proxies, Proxy};
pub use http::public_client::PublicClient;
pub use http::targets::Targets;
pub use http::tls::node_tls_settings;
pub use platform::{Account, Limits, confinement_gaps, enter_subgroup, limits_leave_unit};
pub use process::{OutputReceiver, ProcessRun, engine_variables, program_of, supervised};
pub use sandbox::{NamedFolder, Sandbox, temporary_folder};
pub use secret_guard::SecretGuard;
pub use secrets::{AllowedSecrets, SecretFiles, SecretProvider, SecretService, SecretVariables, masking_warning};
pub use tools::InstalledTools;
