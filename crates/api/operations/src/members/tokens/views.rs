//! Join tokens.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;
use crate::output::{all, time};

/// A join token without its secret.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Token>)]
pub struct Token {
    pub token_id: String,
    pub site: String,
    pub uses_left: u32,
    pub expires_at: Option<String>,
}

impl From<&v1::Token> for Token {
    fn from(token: &v1::Token) -> Self {
        Self {
            token_id: token.token_id.clone(),
            site: token.site.clone(),
            uses_left: token.uses_left,
            expires_at: time(token.expires_ms),
        }
    }
}

/// The join tokens that can still be used.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListTokensResponse>)]
pub struct Tokens {
    pub tokens: Vec<Token>,
}

impl From<&v1::ListTokensResponse> for Tokens {
    fn from(response: &v1::ListTokensResponse) -> Self {
        Self { tokens: all(&response.tokens) }
    }
}

/// A new join token with its secret. It has no `Debug`, which would print the secret.
#[derive(Clone, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::CreateTokenResponse>)]
pub struct CreatedToken {
    pub token: String,
    pub expires_at: Option<String>,
    /// Id of the token, by which it is listed and revoked.
    pub token_id: String,
}

impl From<&v1::CreateTokenResponse> for CreatedToken {
    fn from(response: &v1::CreateTokenResponse) -> Self {
        Self {
            token: response.token.clone(),
            expires_at: time(response.expires_ms),
            token_id: response.token_id.clone(),
        }
    }
}

/// The id of a join token that was revoked.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::RevokeTokenRequest>)]
pub struct RevokedToken {
    pub token_id: String,
}

impl From<&v1::RevokeTokenRequest> for RevokedToken {
    fn from(request: &v1::RevokeTokenRequest) -> Self {
        Self { token_id: request.token_id.clone() }
    }
}
