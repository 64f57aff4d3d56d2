//! Each release stays compatible: its data opens with every job, and its names still exist.
//!
//! `releases/NAME` has the data and the names of the release NAME. `releases/make.sh` adds a release.

mod contract;
mod data;
mod interfaces;
mod jobs;
mod making;
mod office;
mod opening;
mod tool;
mod upgrade;
