//! Everything that a client can ask a fleet to do. Each operation is one constant with its name, input, output, RPC and route.
//!
//! ```text
//! fleetctl, web UI ──────────── queues::SET ──┐
//!                                             ├── Calls ── gRPC ── the services of a node
//! REST, MCP, playbooks ── all(), by name ─────┘
//! ```
//!
//! Code that knows its operation calls the [constant](Operation), so a renamed field is a compile error. The others use the
//! [untyped table](all), which is derived from the constants. The services decide who may call a method, so this crate has no
//! access rules.
//!
//! Each feature has one module with its operations and their inputs. Further nouns of a feature are its submodules, such as
//! [`queues::batches`]. The outputs are beside their operations, in a submodule `views`. [`input`] and [`output`] have the parts
//! that all features share.
//!
//! An input that derives `clap::Args` is also the flags of its command in `fleetctl`. The comment of a field is then both its
//! description in the API and its help, unless `#[arg(help = …)]` replaces the help.

#![expect(
    missing_docs,
    reason = "the comments of inputs and outputs enter the OpenAPI document, and a test checks those"
)]

pub mod accounts;
pub mod alerts;
pub mod approvals;
pub mod backup;
pub mod checks;
pub mod diagnostics;
pub mod events;
pub mod graphs;
pub mod jobs;
pub mod logs;
pub mod maintenance;
pub mod members;
pub mod monitor;
pub mod queues;
pub mod retries;
pub mod schedules;
pub mod schemas;
pub mod secrets;
pub mod services;
pub mod state;
pub mod submission;
pub mod triggers;
pub mod workflows;

mod calls;
pub mod consent;
mod declaration;
mod functions;
pub mod input;
pub mod output;
pub mod shortlist;
mod table;
mod untyped;
pub mod words;
pub mod workflow_names;

pub use calls::{Caller, Calls, Transport};
pub use declaration::{Declaration, Operation, Verb};
pub use input::Nothing;
pub use table::all;
pub use untyped::{AnyOperation, parse, schema};
