//! API keys.

use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::scope::Scope;
use schemars::JsonSchema;
use serde::Deserialize;

use super::views::{CreatedKey, Keys, RevokedKey};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List the API keys that the site has created
    LIST: Nothing => Keys = "key list", FleetListKeys, Get "/keys", list;
    /// Create an API key; it is shown only in this response
    CREATE: New => CreatedKey = "key create", FleetCreateKey, Post "/keys", create;
    /// Revoke an API key
    REVOKE: Which => RevokedKey = "key revoke", FleetRevokeKey, Delete "/keys/{key}", revoke;
    /// Create an API key in place of another one, which is revoked a day later
    ROTATE: Rotation => CreatedKey = "key rotate", FleetRotateKey, Post "/keys/{key}/rotate", rotate;
}

async fn list(calls: Calls, _: Nothing) -> Result<Keys, Error> {
    Ok(Keys::from(&calls.fleet(FleetClient::list_keys, v1::ListKeysRequest {}).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct New {
    /// Name of the key, 1 to 63 characters.
    pub name: String,
    /// Name of a role: `viewer`, `approver`, `robot`, `developer`, `operator`, `admin`, or a role of the site.
    pub role: String,
    /// Lifetime of the key, milliseconds, at most 366 days. The default is 90 days.
    pub ttl_ms: Option<u64>,
    /// The namespaces, queues and sites to which the role applies. The default is all.
    pub scope: Option<Scope>,
}

async fn create(calls: Calls, new: New) -> Result<CreatedKey, Error> {
    let request =
        v1::CreateKeyRequest { name: new.name, role: new.role, ttl_ms: new.ttl_ms, scope: new.scope.map(Into::into) };
    Ok(CreatedKey::from(&calls.fleet_once(FleetClient::create_key, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Id of the key, or a unique prefix.
    pub key: String,
}

async fn revoke(calls: Calls, which: Which) -> Result<RevokedKey, Error> {
    let request = v1::RevokeKeyRequest { key_id: which.key };
    Ok(RevokedKey::from(&calls.fleet(FleetClient::revoke_key, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Rotation {
    /// Id of the old key, or a unique prefix.
    pub key: String,
    /// How long the old key remains valid, milliseconds. The default is a day.
    pub overlap_ms: Option<u64>,
    /// Lifetime of the new key, milliseconds, at most 366 days. The default is 90 days.
    pub ttl_ms: Option<u64>,
}

async fn rotate(calls: Calls, rotation: Rotation) -> Result<CreatedKey, Error> {
    let Rotation { key, overlap_ms, ttl_ms } = rotation;
    let request = v1::RotateKeyRequest { key_id: key, overlap_ms, ttl_ms };
    Ok(CreatedKey::from(&calls.fleet_once(FleetClient::rotate_key, request).await?))
}
