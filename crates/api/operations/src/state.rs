//! The state between jobs.

pub mod variables;
pub mod views;

use clap::Args;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::state_client::StateClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use self::views::{ChangedState, StateEntries, StateEntry};
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List the keys that jobs share, with their values
    LIST: Selection => StateEntries = "state list", StateListState, Get "/state", list;
    /// Show the value and the version of a key
    GET: Which => StateEntry = "state get", StateListState, Get "/state/{namespace}/{key}", get;
    /// Store a value for the jobs of a namespace
    SET: NewValue => ChangedState = "state set", StateChangeState, Put "/state/{namespace}/{key}", set;
    /// Delete a key
    DELETE: Target => ChangedState = "state delete", StateChangeState, Delete "/state/{namespace}/{key}", delete;
}

#[derive(Args, Debug, Deserialize, JsonSchema)]
pub struct Selection {
    /// Only this namespace.
    pub namespace: Option<String>,
    /// Only keys that begin with this text.
    #[arg(long, value_name = "TEXT")]
    pub prefix: Option<String>,
    /// Most keys in the response. The default is 100.
    #[arg(long, value_name = "COUNT", help = "Most keys to list [default: 100]")]
    pub limit: Option<u32>,
    /// The `nextPage` of the previous response.
    #[arg(long, help = "Continue an earlier list at this page")]
    pub page: Option<String>,
}

async fn list(calls: Calls, selection: Selection) -> Result<StateEntries, Error> {
    let request = v1::ListStateRequest {
        namespaces: Vec::from_iter(selection.namespace),
        key: None,
        prefix: selection.prefix.unwrap_or_default(),
        limit: selection.limit.unwrap_or_default(),
        page: selection.page.unwrap_or_default(),
    };
    Ok(StateEntries::from(&calls.fleet(StateClient::list_state, request).await?))
}

#[derive(Args, Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// The namespace whose jobs use the key.
    #[arg(help = "Namespace whose jobs use the key")]
    pub namespace: String,
    /// The key.
    pub key: String,
}

impl Which {
    fn missing(&self) -> Error {
        Error::new(ErrorKind::NotFound, format!("key `{}` does not exist in namespace `{}`", self.key, self.namespace))
            .with_next_step("Run `fleetctl state list` for all keys.")
    }
}

/// The entry of a key, if it exists.
///
/// # Errors
/// Those of the site.
pub async fn find(calls: &Calls, which: &Which) -> Result<Option<StateEntry>, Error> {
    let namespaces = vec![which.namespace.clone()];
    let request = v1::ListStateRequest { namespaces, key: Some(which.key.clone()), ..Default::default() };
    Ok(calls.fleet(StateClient::list_state, request).await?.entries.first().map(StateEntry::from))
}

async fn get(calls: Calls, which: Which) -> Result<StateEntry, Error> {
    find(&calls, &which).await?.ok_or_else(|| which.missing())
}

/// The key of a change.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Target {
    #[serde(flatten)]
    pub which: Which,
    /// Refuse the change unless the key has this version; 0 means that it must not exist.
    pub if_version: Option<u64>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NewValue {
    #[serde(flatten)]
    pub target: Target,
    /// Any JSON value, at most 32 KiB.
    pub value: Value,
    /// The lifetime of the value, milliseconds. Without it, the value does not expire.
    pub expires_in_ms: Option<u64>,
}

async fn set(calls: Calls, NewValue { target, value, expires_in_ms }: NewValue) -> Result<ChangedState, Error> {
    let edit = v1::ChangeStateRequest {
        operation: "set".to_owned(),
        value: value.to_string(),
        expires_in_ms,
        ..Default::default()
    };
    change(&calls, target, edit).await
}

async fn delete(calls: Calls, target: Target) -> Result<ChangedState, Error> {
    change(&calls, target, v1::ChangeStateRequest { operation: "delete".to_owned(), ..Default::default() }).await
}

async fn change(
    calls: &Calls,
    Target { which, if_version }: Target,
    edit: v1::ChangeStateRequest,
) -> Result<ChangedState, Error> {
    let request = v1::ChangeStateRequest {
        namespace: which.namespace.clone(),
        key: which.key.clone(),
        if_version,
        request_id: calls.request_id(),
        ..edit
    };
    let response = calls.fleet(StateClient::change_state, request).await?;

    match response.version {
        version if response.changed => Ok(ChangedState { namespace: which.namespace, key: which.key, version }),
        0 => Err(which.missing()),
        version => Err(Error::new(
            ErrorKind::Conflict,
            format!("key `{}` was not changed: it has version {version}", which.key),
        )
        .with_next_step("Read it again with `fleetctl state get`.")),
    }
}
