//! Join tokens.

use fleet_core::Error;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::views::{CreatedToken, RevokedToken, Tokens};
use schemars::JsonSchema;
use serde::Deserialize;

use super::Nothing;
use crate::calls::Calls;
use crate::operation::Operation;
use crate::operation::Verb::{Delete, Get, Post};

#[rustfmt::skip]
pub(super) fn operations() -> Vec<Operation> {
    vec![
        Operation::new("token list", Method::FleetListTokens, (Get, "/tokens"), "List the join tokens that can still be used", list),
        Operation::new("token create", Method::FleetCreateToken, (Post, "/tokens"), "Create a join token; it is shown only in this response", create),
        Operation::new("token revoke", Method::FleetRevokeToken, (Delete, "/tokens/{token}"), "Revoke a join token", revoke),
    ]
}

async fn list(calls: Calls, _: Nothing) -> Result<Tokens, Error> {
    Ok(Tokens::from(&calls.fleet(FleetClient::list_tokens, v1::ListTokensRequest {}).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct New {
    /// Lifetime of the token, milliseconds. The default is an hour.
    ttl_ms: Option<u64>,
    /// Number of nodes that can join with the token. The default is 1.
    uses: Option<u32>,
    /// Site that the nodes join. The default is the site of the called node.
    #[serde(default)]
    site: String,
}

async fn create(calls: Calls, new: New) -> Result<CreatedToken, Error> {
    let request = v1::CreateTokenRequest { ttl_ms: new.ttl_ms, uses: new.uses.unwrap_or(1), site: new.site };
    Ok(CreatedToken::from(&calls.fleet_once(FleetClient::create_token, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Which {
    /// Id of the token.
    token: String,
}

async fn revoke(calls: Calls, which: Which) -> Result<RevokedToken, Error> {
    let request = v1::RevokeTokenRequest { token_id: which.token };
    calls.fleet(FleetClient::revoke_token, request.clone()).await?;
    Ok(RevokedToken::from(&request))
}
