//! API keys.

use fleet_core::Error;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::scope::Scope;
use fleet_protocol::views::{CreatedKey, Keys, RevokedKey};
use schemars::JsonSchema;
use serde::Deserialize;

use super::Nothing;
use crate::calls::Calls;
use crate::operation::Operation;
use crate::operation::Verb::{Delete, Get, Post};

#[rustfmt::skip]
pub(super) fn operations() -> Vec<Operation> {
    vec![
        Operation::new("key list", Method::FleetListKeys, (Get, "/keys"), "List the API keys that the site has created", list),
        Operation::new("key create", Method::FleetCreateKey, (Post, "/keys"), "Create an API key; it is shown only in this response", create),
        Operation::new("key revoke", Method::FleetRevokeKey, (Delete, "/keys/{key}"), "Revoke an API key", revoke),
        Operation::new("key rotate", Method::FleetRotateKey, (Post, "/keys/{key}/rotate"), "Create an API key in place of another one, which is revoked a day later", rotate),
    ]
}

async fn list(calls: Calls, _: Nothing) -> Result<Keys, Error> {
    Ok(Keys::from(&calls.fleet(FleetClient::list_keys, v1::ListKeysRequest {}).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct New {
    /// Name of the key, 1 to 63 characters.
    name: String,
    /// Name of a role: `viewer`, `approver`, `robot`, `developer`, `operator`, `admin`, or a role of the site.
    role: String,
    /// Lifetime of the key, milliseconds, at most 366 days. The default is 90 days.
    ttl_ms: Option<u64>,
    /// The namespaces, queues and sites to which the role applies. The default is all.
    scope: Option<Scope>,
}

async fn create(calls: Calls, new: New) -> Result<CreatedKey, Error> {
    let request =
        v1::CreateKeyRequest { name: new.name, role: new.role, ttl_ms: new.ttl_ms, scope: new.scope.map(Into::into) };
    Ok(CreatedKey::from(&calls.fleet_once(FleetClient::create_key, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Which {
    /// Id of the key, or a unique prefix.
    key: String,
}

async fn revoke(calls: Calls, which: Which) -> Result<RevokedKey, Error> {
    let request = v1::RevokeKeyRequest { key_id: which.key };
    Ok(RevokedKey::from(&calls.fleet(FleetClient::revoke_key, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Rotation {
    /// Id of the old key, or a unique prefix.
    key: String,
    /// How long the old key remains valid, milliseconds. The default is a day.
    overlap_ms: Option<u64>,
    /// Lifetime of the new key, milliseconds, at most 366 days. The default is 90 days.
    ttl_ms: Option<u64>,
}

async fn rotate(calls: Calls, rotation: Rotation) -> Result<CreatedKey, Error> {
    let Rotation { key, overlap_ms, ttl_ms } = rotation;
    let request = v1::RotateKeyRequest { key_id: key, overlap_ms, ttl_ms };
    Ok(CreatedKey::from(&calls.fleet_once(FleetClient::rotate_key, request).await?))
}
