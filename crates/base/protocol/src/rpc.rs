//! What the generated clients and the handlers of methods share: gRPC calls over tonic.
//!
//! Tonic's own generator compiles its whole call path again for each method, in each crate that uses the method. Here all
//! unary methods share one path that carries encoded bytes, and only this crate compiles it. The bytes on the wire are the
//! same.

mod client;
mod codec;
mod server;
#[cfg(test)]
mod tests;

pub use client::{Client, Reply, Stub, Transport};
pub use codec::Encoded;
pub use server::{Call, Handler, MessageLimits, Messages, Responding, Rpc, Unary};
