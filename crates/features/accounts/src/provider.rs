//! Sign-in at an OpenID provider, with an authorization code and PKCE.
//!
//! The leader redeems the code itself, so no other node can invent a person. It receives the ID token directly from the
//! provider. So TLS proves the sender in place of the token's signature (OpenID Connect Core, 3.1.3.7).

mod claims;

use std::sync::Arc;

use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use fleet_job_runtime::JsonClient;
use fleet_oauth::{Exchange, challenge};
use fleet_protocol::pb::v1;
use fleet_protocol::scope::Scope;
use serde_json::Value;
use tokio::sync::OnceCell;

pub use claims::Person;

/// The section `oidc` of the settings. `Debug` does not print the secret.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct ProviderSettings {
    /// Address of the provider.
    pub issuer: String,
    /// The id that the provider has for this site.
    pub client_id: String,
    /// Its secret. A public client has none.
    pub client_secret: Option<String>,
    /// Whether the provider expects the secret in the form, and not as basic authentication.
    pub posts_secret: bool,
    /// The scopes to request besides `openid`.
    pub scopes: Vec<String>,
    /// The claim with the groups of a person.
    pub groups_claim: String,
    /// The claim with the name of a person, in place of the verified email address.
    pub name_claim: Option<String>,
    /// The first entry with a group of the person applies.
    pub roles: Vec<GroupRole>,
}

/// What the members of a group may do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupRole {
    /// The provider's name for the group.
    pub group: String,
    /// Their role.
    pub role: String,
    /// Their scope.
    pub scope: Scope,
}

impl std::fmt::Debug for ProviderSettings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ProviderSettings").field("issuer", &self.issuer).finish_non_exhaustive()
    }
}

/// An OpenID provider.
pub struct Provider {
    settings: ProviderSettings,
    client: JsonClient,
    /// Its description, read at the first sign-in.
    description: OnceCell<Value>,
}

impl Provider {
    /// The provider in `settings`.
    pub fn new(settings: ProviderSettings, client: JsonClient) -> Arc<Self> {
        Arc::new(Self { settings, client, description: OnceCell::new() })
    }

    /// The address that the provider's description has under `name`.
    async fn endpoint(&self, name: &str) -> Result<&str, Error> {
        let address = format!("{}/.well-known/openid-configuration", self.settings.issuer.trim_end_matches('/'));
        let description = self.description.get_or_try_init(|| self.client.get(&address, None)).await;
        description.map_err(failed)?[name].as_str().ok_or_else(|| failed(format!("{address} has no `{name}`")))
    }

    /// The address of the sign-in page.
    pub async fn authorization_url(&self) -> Result<String, Error> {
        let page = self.endpoint("authorization_endpoint").await?;
        let scopes = format!("openid {}", self.settings.scopes.join(" "));
        let query =
            form(&[("response_type", "code"), ("client_id", &self.settings.client_id), ("scope", scopes.trim())]);
        Ok(format!("{page}{}{query}", if page.contains('?') { '&' } else { '?' }))
    }

    /// The person who has received `code`.
    ///
    /// # Errors
    /// `Unauthenticated` if the provider does not confirm a person, `PermissionDenied` if no group has a role.
    pub async fn person(&self, code: &v1::ProviderCode) -> Result<Person, Error> {
        let ProviderSettings { client_id, client_secret, posts_secret, .. } = &self.settings;
        let exchange = Exchange::of_code(&code.code, &code.redirect_uri, &code.verifier);
        let exchange = match client_secret.as_deref() {
            Some(secret) if !posts_secret => exchange.with_client_in_header(client_id, secret),
            secret => exchange.with_client_in_form(client_id, secret),
        };
        let issued = self.client.exchange(self.endpoint("token_endpoint").await?, &exchange).await.map_err(failed)?;

        let token = issued.id_token.as_deref().unwrap_or_default();
        let nonce = challenge(&code.verifier);
        let mut known = claims::of_token(&self.settings, token, &nonce, SystemClock.now()).map_err(failed)?;
        if !claims::are_complete(&self.settings, &known)
            && let Ok(address) = self.endpoint("userinfo_endpoint").await
        {
            let bearer = format!("Bearer {}", issued.access_token);
            claims::add(&mut known, self.client.get(address, Some(bearer)).await.map_err(failed)?);
        }
        claims::person(&self.settings, &known)
    }
}

fn form(fields: &[(&str, &str)]) -> String {
    form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish()
}

/// Only the person who signs in sees the error, so the operator gets it in the log.
fn failed(reason: impl std::fmt::Display) -> Error {
    let reason = reason.to_string();
    tracing::warn!(reason, "cannot sign in with the OpenID provider");
    Error::new(ErrorKind::Unauthenticated, format!("sign in with the OpenID provider: {reason}"))
        .with_next_step("Try again. If it fails again, check the section `oidc` in the settings of the site's leader.")
}
