//! Reads from Vault with the node's token.

use std::sync::Arc;

use fleet_core::Error;
use reqwest::header::HeaderValue;
use serde_json::Value;

use super::api::{Api, header, is_denied};
use super::approle::AppRole;
use super::{Credential, Login};

#[derive(Debug)]
pub(super) struct Client {
    api: Api,
    tokens: Tokens,
}

/// The source of tokens.
#[derive(Debug)]
enum Tokens {
    Given(Credential),
    Issued(Arc<AppRole>),
}

impl Client {
    pub(super) fn new(api: Api, login: Login) -> Self {
        let tokens = match login {
            Login::Token(token) => Tokens::Given(token),
            Login::AppRole { mount, role_id, secret_id } => {
                Tokens::Issued(Arc::new(AppRole::new(api.clone(), mount, role_id, secret_id)))
            }
        };
        Self { api, tokens }
    }

    /// The object at `path`; `None` if there is none.
    pub(super) async fn get(&self, path: &str) -> Result<Option<Value>, Error> {
        let role = match &self.tokens {
            Tokens::Given(token) => return self.api.get(path, &header(&token.read().await?)?).await,
            Tokens::Issued(role) => role,
        };
        let token = role.token(None).await?;
        match self.api.get(path, &token).await {
            Err(error) if is_denied(&error) && self.has_expired(&token).await => {
                self.api.get(path, &role.token(Some(token)).await?).await
            }
            response => response,
        }
    }

    /// Vault refuses an expired token like a missing permission. A login for the latter would waste uses of the secret id.
    async fn has_expired(&self, token: &HeaderValue) -> bool {
        self.api.get("auth/token/lookup-self", token).await.is_err_and(|error| is_denied(&error))
    }
}
