//! The integration tests of this crate, in one program.

mod loopback;
mod random_bytes;
mod sim;
mod timing;
mod two_rings;
