//! `call: grpc`, `call: mcp` over HTTP and `call: a2a` against small local servers. The tests of the guard include tool
//! servers that are child processes.

mod a2a;
pub(crate) mod fixture;
mod grpc;
mod mcp;
