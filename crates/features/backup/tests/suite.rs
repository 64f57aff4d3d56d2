//! Tests of the archive's format, of places, and of the decisions about schedule and retention.
#![cfg(test)]

mod archive;
mod coverage;
mod places;
mod plan;
