//! Grants.

pub mod views;

use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::{Grant, Grants};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List what the site shares with teams and with other sites
    LIST: Nothing => Grants = "grant list", FleetListGrants, Get "/grants", list;
    /// Share events, a queue, a secret or a workflow with a namespace or another site
    ADD: Which => Grant = "grant add", FleetPutGrant, Post "/grants", add;
    /// Delete a grant
    DELETE: Which => Grant = "grant delete", FleetDeleteGrant, Delete "/grants", delete;
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Which {
    /// What it shares.
    #[schemars(extend("enum" = ["event", "queue", "secret", "workflow"]))]
    pub kind: String,
    /// The type of the events, or the name of the queue, secret or workflow; `*` for all.
    pub name: String,
    /// For events that a team emits, its namespace, or `*` for all events. The default is the events of callers without a scope.
    #[serde(default)]
    pub from: String,
    /// The namespace that receives the events, the queue or the secret; `*` for all.
    #[serde(default)]
    pub to: String,
    /// The site that may send jobs of the workflow, or subscribe to the events; `*` for all.
    #[serde(default)]
    pub to_site: String,
}

impl From<Which> for v1::Grant {
    fn from(Which { kind, name, from, to, to_site }: Which) -> Self {
        Self { kind, name, from, to, to_site }
    }
}

async fn list(calls: Calls, _: Nothing) -> Result<Grants, Error> {
    Ok(Grants::from(&calls.fleet(FleetClient::list_grants, v1::ListGrantsRequest {}).await?))
}

async fn add(calls: Calls, which: Which) -> Result<Grant, Error> {
    Ok(Grant::from(&calls.fleet(FleetClient::put_grant, v1::Grant::from(which)).await?))
}

async fn delete(calls: Calls, which: Which) -> Result<Grant, Error> {
    Ok(Grant::from(&calls.fleet_once(FleetClient::delete_grant, v1::Grant::from(which)).await?))
}
