//! Makes `cargo test --test system` build `fleetd`, `fleetctl` and `fleet-tools`, so that the system tests never start
//! outdated programs.
//!
//! Cargo builds the programs of a package only for that package's own tests. So each of the three packages has this
//! empty file as a test with the same name, `system`.
