//! The integration tests of this crate, in one program.

mod actors;
mod many_sites;
mod session_model;
