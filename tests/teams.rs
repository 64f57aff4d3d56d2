//! Teams and sites that share a fleet, but not their rights.

mod secrets;
mod sites;
