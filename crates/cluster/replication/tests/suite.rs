//! The integration tests of this crate, in one program.

mod support;

mod blobs;
mod chaos;
mod failure;
mod leadership;
mod recovery;
mod storage;
mod throughput;
mod upgrades;
