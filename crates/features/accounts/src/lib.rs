//! API keys, roles, users, policies, grants and the audit log of the site.
//!
//! Only the leader signs keys, because only voters have the key of the site's authority. The log has the description of each
//! key, but not the key.

pub mod audit;
pub mod caller;
pub mod grants;
pub mod keys;
pub mod policies;
pub mod provider;
pub mod roles;
mod rpc;
pub mod users;

use fleet_core::limits::ACCESS_ROWS_MAX;
use fleet_core::{Digest, Error, ErrorKind};
use fleet_model::accounts::access;
use fleet_model::accounts::command::AccessCommand;
use fleet_model::accounts::record::{AccessKind, AccessRow};
use fleet_model::command::Action;
use fleet_protocol::pb::v1;
use fleet_site_access::{Site, read_failed};
use fleet_store::{Payload, StateReader};
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use audit::Auditor;
pub use keys::{end_rotated, known_keys, note_certificate};
pub use provider::{GroupRole, Provider, ProviderSettings};
pub use rpc::{Accounts, install};
pub use users::SiteUsers;

/// The keys and users of the site.
///
/// # Errors
/// If this node does not lead or the store failed.
pub async fn credentials(site: &Site) -> Result<(Vec<v1::Key>, Vec<v1::User>), Error> {
    Ok((keys::list(site, None).await?.keys, users::list(site).await?.users))
}

/// All rows of a kind, by name.
fn rows<Value: DeserializeOwned>(
    state: &StateReader,
    kind: AccessKind,
) -> Result<Vec<(String, AccessRow, Value)>, Error> {
    let rows = access::rows(state, kind, ACCESS_ROWS_MAX).map_err(read_failed)?;
    rows.into_iter().map(|(name, row)| decode(&row).map(|value| (name, row, value))).collect()
}

/// The row of `kind` called `name`.
fn row<Value: DeserializeOwned>(
    state: &StateReader,
    kind: AccessKind,
    name: &str,
) -> Result<Option<(AccessRow, Value)>, Error> {
    let row = access::row(state, kind, name).map_err(read_failed)?;
    row.map(|row| decode(&row).map(|value| (row, value))).transpose()
}

fn decode<Value: DeserializeOwned>(row: &AccessRow) -> Result<Value, Error> {
    let failed = |source| Error::new(ErrorKind::Internal, "read the access data of the site").with_source(source);
    serde_json::from_slice(row.value.as_slice()).map_err(failed)
}

/// Writes `value` under `name`. It replaces `known`, the row that was read before.
async fn put(
    site: &Site,
    (kind, name): (AccessKind, &str),
    value: &impl Serialize,
    known: Option<&AccessRow>,
) -> Result<(), Error> {
    let failed = |source| Error::new(ErrorKind::Internal, "write the access data of the site").with_source(source);
    let value = Payload::from(serde_json::to_vec(value).map_err(failed)?);
    let replaces = known.map(|known| Digest::of(known.value.as_slice()));
    change(site, AccessCommand::Put { kind, name: name.to_owned(), value, replaces }).await
}

async fn change(site: &Site, command: AccessCommand) -> Result<(), Error> {
    site.propose(Action::Access(Box::new(command))).await.map(drop)
}
