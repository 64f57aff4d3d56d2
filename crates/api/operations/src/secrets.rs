//! Stored secrets.

pub mod connections;
pub mod views;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::secrets_client::SecretsClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use self::views::{Secret, Secrets};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List the stored secrets, without their values
    LIST: Nothing => Secrets = "secret list", SecretsListSecrets, Get "/secrets", list;
    /// Store a secret for jobs
    SET: NewSecret => Secret = "secret set", SecretsSetSecret, Put "/secrets/{name}", set;
    /// Replace the value of a secret; the next effect uses it
    ROTATE: NewValue => Secret = "secret rotate", SecretsRotateSecret, Post "/secrets/{name}/rotate", rotate;
    /// Delete a secret
    DELETE: Which => Secret = "secret delete", SecretsDeleteSecret, Delete "/secrets/{name}", delete;
}

async fn list(calls: Calls, _: Nothing) -> Result<Secrets, Error> {
    let found = calls.fleet(SecretsClient::list_secrets, v1::ListSecretsRequest::default()).await?;
    Ok(Secrets { secrets: found.secrets.iter().map(Secret::from).collect() })
}

#[derive(Clone, Deserialize, JsonSchema)]
pub struct Which {
    /// Name of the secret, as workflows write it in `use.secrets`.
    pub name: String,
}

#[derive(Clone, Deserialize, JsonSchema)]
pub struct NewValue {
    #[serde(flatten)]
    pub which: Which,
    /// A text or a JSON object, at most 64 KiB. Nobody can read it afterwards.
    #[schemars(extend("type" = ["string", "object"], "writeOnly" = true))]
    pub value: Value,
}

impl NewValue {
    /// The name and the text of the value. The parser would repeat a value of the wrong type in its error.
    fn split(self) -> Result<(String, String), Error> {
        match self.value {
            Value::String(text) => Ok((self.which.name, text)),
            object @ Value::Object(_) => Ok((self.which.name, object.to_string())),
            _ => Err(Error::new(ErrorKind::InvalidInput, "value: it must be a string or an object")),
        }
    }
}

#[derive(Clone, Deserialize, JsonSchema)]
pub struct NewSecret {
    #[serde(flatten)]
    pub new: NewValue,
    /// Namespaces whose jobs may use it, or `*` for all. Without any, no team may use a new secret, and an existing one keeps its namespaces.
    #[serde(default)]
    pub namespaces: Vec<String>,
}

async fn set(calls: Calls, NewSecret { new, namespaces }: NewSecret) -> Result<Secret, Error> {
    let (name, value) = new.split()?;
    Ok(Secret::from(&calls.fleet(SecretsClient::set_secret, v1::SetSecretRequest { name, value, namespaces }).await?))
}

async fn rotate(calls: Calls, new: NewValue) -> Result<Secret, Error> {
    let (name, value) = new.split()?;
    Ok(Secret::from(&calls.fleet(SecretsClient::rotate_secret, v1::RotateSecretRequest { name, value }).await?))
}

async fn delete(calls: Calls, Which { name }: Which) -> Result<Secret, Error> {
    Ok(Secret::from(&calls.fleet_once(SecretsClient::delete_secret, v1::DeleteSecretRequest { name }).await?))
}
