//! The interface between processes: the generated protocol, the mapping between error kinds and gRPC
//! statuses, the identity in a certificate, and the client side of every connection.
//!
//! This crate has no server, no actors and no store, and makes no decision about jobs.
//!
//! Invariants: requests are sent only after the peer has proved that it belongs to the expected fleet. Every call has a
//! deadline. TLS sessions are never resumed, so every handshake checks certificates and revocations again.

pub mod api_key;
pub mod backup;
pub mod chain;
pub mod changes;
pub mod check;
pub mod client;
pub mod comments;
pub mod connect;
pub mod credential;
pub mod cut;
pub mod download;
pub mod flags;
pub mod identity;
pub mod methods;
pub mod node_logs;
pub mod output;
pub mod pages;
pub mod pb;
pub mod peer;
mod platform;
mod reach;
pub mod retries;
pub mod revocation;
pub mod roles;
pub mod row_digests;
pub mod rpc;
pub mod scope;
pub mod status;
pub mod terms;
pub mod text;
pub mod tls;
pub mod ui;
pub mod validity;
pub mod variables;

pub use api_key::ApiKey;
pub use chain::{AuthorityMark, Chain, Issuer, Signer, SiteFacts, Voucher};
pub use client::{ClientOptions, FleetConnection, JobWatch};
pub use credential::Credential;
pub use identity::{CertificateFacts, CertificateName, Subject};
pub use peer::PeerDialer;
pub use revocation::{Revocation, Revocations};
pub use validity::ValidityClock;
