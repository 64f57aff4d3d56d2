//! Join tokens.

pub mod views;

use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::{CreatedToken, RevokedToken, Tokens};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List the join tokens that can still be used
    LIST: Nothing => Tokens = "token list", FleetListTokens, Get "/tokens", list;
    /// Create a join token; it is shown only in this response
    CREATE: New => CreatedToken = "token create", FleetCreateToken, Post "/tokens", create;
    /// Revoke a join token
    REVOKE: Which => RevokedToken = "token revoke", FleetRevokeToken, Delete "/tokens/{token}", revoke;
}

async fn list(calls: Calls, _: Nothing) -> Result<Tokens, Error> {
    Ok(Tokens::from(&calls.fleet(FleetClient::list_tokens, v1::ListTokensRequest {}).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct New {
    /// Lifetime of the token, milliseconds. The default is an hour.
    pub ttl_ms: Option<u64>,
    /// Number of nodes that can join with the token. The default is 1.
    pub uses: Option<u32>,
    /// Site that the nodes join. The default is the site of the called node.
    #[serde(default)]
    pub site: String,
}

async fn create(calls: Calls, new: New) -> Result<CreatedToken, Error> {
    let request = v1::CreateTokenRequest { ttl_ms: new.ttl_ms, uses: new.uses.unwrap_or(1), site: new.site };
    Ok(CreatedToken::from(&calls.fleet_once(FleetClient::create_token, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Id of the token.
    pub token: String,
}

async fn revoke(calls: Calls, which: Which) -> Result<RevokedToken, Error> {
    let request = v1::RevokeTokenRequest { token_id: which.token };
    calls.fleet(FleetClient::revoke_token, request.clone()).await?;
    Ok(RevokedToken::from(&request))
}
