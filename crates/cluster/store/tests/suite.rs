//! The integration tests of this crate, in one program.

mod catalog;
mod crash;
mod fixture;
