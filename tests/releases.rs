//! The data of each release opens with every job, and the names of the latest release still exist.
//!
//! `releases/NAME` has the data of the release NAME. `releases/make.sh` adds a release.

mod breaks;
mod contract;
mod data;
mod floors;
mod interfaces;
mod jobs;
mod making;
mod office;
mod opening;
mod tool;
mod upgrade;
mod values;
