//! The tables of nodes, join tokens and trust.

use fleet_core::{Digest, NodeId};
use fleet_store::Record;

use crate::members::record::{Keyring, NodeRecord, Redemption, TokenRecord, TrustRow};
use crate::table::declare_tables;

declare_tables! {
    /// The nodes of the site, including removed ones.
    NODES(13, "nodes"): NodeId => NodeRecord, backup: All, excerpt: Whole;
    /// Join tokens.
    TOKENS(14, "tokens"): u64 => TokenRecord, backup: Encrypted, excerpt: No;
    /// Replies to joining nodes, by the digest of their public key.
    REDEMPTIONS(15, "redemptions"): Digest => Redemption, backup: Encrypted, excerpt: No;
    /// Trust rows, by (kind, name).
    TRUST(16, "trust"): (u8, String) => TrustRow, backup: Encrypted, excerpt: Whole;
    /// The gossip keys.
    KEYRING(17, "keyring"): () => Keyring, backup: Encrypted, excerpt: Whole;
}

impl Record for NodeRecord {
    const NAME: &'static str = "node";
}

impl Record for TokenRecord {
    const NAME: &'static str = "token";
}

impl Record for Redemption {
    const NAME: &'static str = "redemption";
}

impl Record for TrustRow {
    const NAME: &'static str = "trust";
}

impl Record for Keyring {
    const NAME: &'static str = "keyring";
}
