//! How a node becomes a member of the fleet and stays one: founding, joining, certificates and gossip keys.

pub(super) mod enrollment;
pub(super) mod first_entries;
pub(super) mod founding_clock;
pub(super) mod founding_data;
pub(super) mod joining;
pub(super) mod key_rotation;
pub(super) mod keyring;
pub(super) mod last_known_time;
pub(super) mod owner;
pub(super) mod peer_calls;
pub(super) mod removal;
pub(super) mod renewal;
pub(super) mod revival;
#[cfg(test)]
pub(super) mod trust_tests;
pub(super) mod unrecorded_credentials;
