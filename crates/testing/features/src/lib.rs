//! Depends on every library of the workspace, and has no code. The tests of each crate depend on it.
//!
//! Cargo gives a library the features that the selected crates ask for. Without this crate, `cargo test -p NAME` would select
//! fewer features than `cargo test`, and compile a second copy of many libraries. No program depends on it.

#![forbid(unsafe_code)]
