//! Stored secrets. No view has a value.

use schemars::JsonSchema;
use serde::Serialize;

use super::time;
use fleet_protocol::pb::v1;

/// A secret without its value.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Secret {
    pub name: String,
    pub site: String,
    pub namespaces: Vec<String>,
    pub created_at: Option<String>,
    pub changed_at: Option<String>,
}

impl From<&v1::SecretInfo> for Secret {
    fn from(secret: &v1::SecretInfo) -> Self {
        Self {
            name: secret.name.clone(),
            site: secret.site.clone(),
            namespaces: secret.namespaces.clone(),
            created_at: time(secret.created_ms),
            changed_at: time(secret.changed_ms),
        }
    }
}

/// Secrets without their values.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Secrets {
    pub secrets: Vec<Secret>,
}
