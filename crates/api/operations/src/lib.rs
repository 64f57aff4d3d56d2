//! Everything that a client can ask a fleet to do. Each operation is one constant with its name, input, output, RPC and route.
//!
//! ```text
//! fleetctl, web UI ──────────── queues::SET ──┐
//!                                             ├── Calls ── gRPC ── the services of a node
//! REST, MCP, playbooks ── all(), by name ─────┘
//! ```
//!
//! Code that knows its operation calls the [constant](Operation), so a renamed field is a compile error. The others use the
//! [untyped table](all), which is derived from the constants. There is one module for each noun, and [`views`] has the outputs.
//! The services decide who may call a method, so this crate has no access rules.

#![expect(
    missing_docs,
    reason = "the comments of inputs and outputs enter the OpenAPI document, and a test checks those"
)]

pub mod alerts;
pub mod approvals;
pub mod audit;
pub mod backups;
pub mod batches;
pub mod breakers;
pub mod changes;
pub mod connections;
pub mod consent;
pub mod contracts;
pub mod diagnostics;
pub mod events;
pub mod filter;
pub mod folders;
pub mod grants;
pub mod graphs;
pub mod incidents;
pub mod jobs;
pub mod keys;
pub mod leases;
pub mod maintenance;
pub mod monitor;
pub mod node_logs;
pub mod nodes;
pub mod notifications;
pub mod policies;
pub mod queues;
pub mod receivers;
pub mod requests;
pub mod retries;
pub mod schedules;
pub mod secrets;
pub mod services;
pub mod shortlist;
pub mod sites;
pub mod state;
pub mod status;
pub mod tokens;
pub mod triggers;
pub mod users;
pub mod variables;
pub mod workflows;

mod calls;
mod declaration;
mod functions;
pub mod input;
pub mod support;
mod table;
pub mod unread_requests;
mod untyped;
pub mod views;
pub mod words;

pub use calls::{Caller, Calls, Transport};
pub use declaration::{Declaration, Operation, Verb};
pub use input::Nothing;
pub use table::all;
pub use untyped::{AnyOperation, parse, schema};
