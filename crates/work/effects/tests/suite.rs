//! The integration tests of this crate, in one program; only the guard needs its own `main`.

mod calls;
mod closed_port;
mod http;
mod messages;
#[path = "../../../../tests/harness/ports.rs"]
mod ports;
mod tls;
