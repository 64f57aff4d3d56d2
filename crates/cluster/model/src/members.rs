//! Members of the site and data about trust: nodes, tokens, trust rows and gossip keys.

pub mod command;
pub(crate) mod fsm;
pub mod record;
pub mod tables;

use fleet_core::{Digest, NodeId};
use fleet_store::{Error, StateRead};

use crate::members::record::{
    Keyring, NodeRecord, NodeStanding, Redemption, TokenId, TokenRecord, TrustKind, TrustRow,
};
use crate::members::tables::{KEYRING, NODES, REDEMPTIONS, TOKENS, TRUST};

/// Most nodes of a site.
pub const NODES_MAX: usize = 10_000;

/// A node, including removed ones.
pub fn node(state: &impl StateRead, node: NodeId) -> Result<Option<NodeRecord>, Error> {
    state.get(&NODES, &node)
}

/// All nodes by id, including removed ones.
pub fn nodes(state: &impl StateRead) -> Result<Vec<NodeRecord>, Error> {
    Ok(state.scan(&NODES, &(), None, NODES_MAX)?.into_iter().map(|(_, record)| record).collect())
}

/// The node with this `name`, unless it was removed.
pub fn node_named(state: &impl StateRead, name: &str) -> Result<Option<NodeRecord>, Error> {
    let mut nodes = nodes(state)?.into_iter();
    Ok(nodes.find(|record| record.profile.name == name && record.standing != NodeStanding::Removed))
}

/// A token.
pub fn token(state: &impl StateRead, token: TokenId) -> Result<Option<TokenRecord>, Error> {
    state.get(&TOKENS, &token.0)
}

/// At most `limit` tokens by id, after the token `after` if given.
pub fn tokens(
    state: &impl StateRead,
    after: Option<TokenId>,
    limit: usize,
) -> Result<Vec<(TokenId, TokenRecord)>, Error> {
    let rows = state.scan(&TOKENS, &(), after.map(|token| token.0).as_ref(), limit)?;
    Ok(rows.into_iter().map(|(id, record)| (TokenId(id), record)).collect())
}

/// The reply to the node that joined with this public key.
pub fn redemption(state: &impl StateRead, public_key: Digest) -> Result<Option<Redemption>, Error> {
    state.get(&REDEMPTIONS, &public_key)
}

/// A trust row.
pub fn trust(state: &impl StateRead, kind: TrustKind, name: &str) -> Result<Option<TrustRow>, Error> {
    state.get(&TRUST, &(kind.number(), name.to_owned()))
}

/// At most `limit` trust rows of a kind by name, after the name `after` if given.
pub fn trust_of(
    state: &impl StateRead,
    kind: TrustKind,
    after: Option<&str>,
    limit: usize,
) -> Result<Vec<(String, TrustRow)>, Error> {
    let after = after.map(|name| (kind.number(), name.to_owned()));
    let rows = state.scan(&TRUST, &kind.number(), after.as_ref(), limit)?;
    Ok(rows.into_iter().map(|((_, name), row)| (name, row)).collect())
}

/// The gossip keys. Empty before the first keyring.
pub fn keyring(state: &impl StateRead) -> Result<Keyring, Error> {
    Ok(state.get(&KEYRING, &())?.unwrap_or_default())
}
