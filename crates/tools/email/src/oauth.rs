//! OAuth 2 for mail servers: the argument `oauth`, and the access tokens that it yields.
//!
//! The host of the mail server selects the provider. A token is used until shortly before it expires.

mod exchange;
mod provider;
pub mod sign_in;
mod store;

use std::path::PathBuf;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_oauth::Exchange;
use fleet_tool_server::Failure;
use schemars::JsonSchema;
use serde::Deserialize;

use self::exchange::Client;
pub(super) use self::provider::Provider;
use self::store::{Kept, Store};
use fleet_tool_support::endpoint::Endpoint;

/// A token with less time left is replaced, because clocks differ and a login takes time.
const MARGIN_SECONDS: i64 = 60;

/// A login with OAuth 2.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(inline)]
pub(super) struct OAuth {
    /// The id of the application that is registered at the provider.
    client_id: Option<String>,
    /// The secret of the application. Without `refreshToken`, the application logs in by itself.
    client_secret: Option<String>,
    /// The token from a person's sign-in, which `fleet-tools sign-in` prints.
    refresh_token: Option<String>,
    /// An access token that another program has obtained. It is not renewed.
    access_token: Option<String>,
    /// Microsoft: the id of the directory (tenant).
    tenant: Option<String>,
    /// The address that issues tokens. Default: that of Microsoft or Google, for their mail servers.
    token_url: Option<String>,
    /// The permissions to ask for, separated by spaces. Default: those for mail.
    scope: Option<String>,
    /// A folder on the robot that keeps renewed tokens between jobs, encrypted. Default: they last for one job.
    token_folder: Option<PathBuf>,
}

/// The source of an account's access tokens.
pub(super) struct Tokens {
    provider: Provider,
    source: Source,
}

enum Source {
    Given(String),
    Issued(Box<Grant>),
}

/// The right to ask for tokens.
struct Grant {
    client: Client,
    /// `None`: the client credentials are the grant.
    refresh_token: Option<String>,
    scope: Option<String>,
    folder: Option<PathBuf>,
}

pub(super) struct Token {
    pub(super) text: String,
    /// Whether an earlier call has obtained it.
    pub(super) is_reused: bool,
}

/// Forms send an empty text for a field that was cleared, and pasted values often end with a space.
fn given(field: Option<&String>) -> Option<String> {
    field.map(|text| text.trim().to_owned()).filter(|text| !text.is_empty())
}

impl Tokens {
    pub(super) fn new(oauth: &OAuth, provider: Provider) -> Result<Self, String> {
        let [id, secret, refresh_token, scope] =
            [&oauth.client_id, &oauth.client_secret, &oauth.refresh_token, &oauth.scope].map(|one| given(one.as_ref()));
        if let Some(token) = given(oauth.access_token.as_ref()) {
            if secret.is_some() || refresh_token.is_some() {
                return Err("`oauth` takes `accessToken`, or `clientSecret` and `refreshToken`, not both".to_owned());
            }
            if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
                return Err("`oauth.accessToken` must be only the token, without `Bearer` or spaces".to_owned());
            }
            return Ok(Self { provider, source: Source::Given(token) });
        }
        let Some(id) = id.filter(|_| secret.is_some() || refresh_token.is_some()) else {
            return Err(
                "`oauth` needs `clientId` with `clientSecret` or `refreshToken`, or an `accessToken`".to_owned()
            );
        };
        let is_person = refresh_token.is_some();
        let url = match given(oauth.token_url.as_ref()) {
            Some(url) => url,
            None => provider.token_url(given(oauth.tenant.as_ref()).as_deref(), is_person)?,
        };
        // A refresh without a scope keeps the permissions of the sign-in.
        let scope = scope.or_else(|| provider.application_scope().filter(|_| !is_person).map(str::to_owned));
        let folder = oauth.token_folder.clone().filter(|folder| !folder.as_os_str().is_empty());
        let grant = Grant { client: Client::new(&url, id, secret)?, refresh_token, scope, folder };
        Ok(Self { provider, source: Source::Issued(Box::new(grant)) })
    }

    /// An access token other than the `refused` one. `endpoint` has the trusted authorities.
    pub(super) async fn get(&self, endpoint: &Endpoint, refused: Option<&str>) -> Result<Token, Failure> {
        match &self.source {
            Source::Given(text) => Ok(Token { text: text.clone(), is_reused: false }),
            Source::Issued(grant) => grant.token(endpoint, refused).await,
        }
    }

    /// The usual causes when a server with this `scheme` refuses a token.
    pub(super) fn advice(&self, scheme: &str) -> &'static str {
        match &self.source {
            Source::Given(_) => "`accessToken` may have expired, or be for another `user` or scope",
            Source::Issued(grant) => self.provider.advice(grant.refresh_token.is_some(), scheme.starts_with("smtp")),
        }
    }
}

impl Grant {
    async fn token(&self, endpoint: &Endpoint, refused: Option<&str>) -> Result<Token, Failure> {
        let Client { url, id, secret } = &self.client;
        // A new client secret must not discard a renewed refresh token.
        let credential = self.refresh_token.as_deref().or(secret.as_deref()).unwrap_or_default();
        let store = Store::open(&[url.as_str(), id, credential], self.folder.as_deref()).await?;
        let settings = store::digest(&[secret, &self.scope].map(|text| text.as_deref().unwrap_or_default()));
        let (kept, now) = (store.read()?.unwrap_or_default(), jiff::Timestamp::now().as_second());
        if kept.settings == settings && now + MARGIN_SECONDS < kept.expires_at && refused != Some(&kept.access_token) {
            return Ok(Token { text: kept.access_token, is_reused: true });
        }
        let refresh_token = kept.refresh_token.or_else(|| self.refresh_token.clone());
        let mut fields = match &refresh_token {
            Some(token) => vec![("grant_type", "refresh_token"), ("refresh_token", token.as_str())],
            None => vec![("grant_type", "client_credentials")],
        };
        fields.extend(self.scope.as_deref().map(|scope| ("scope", scope)));
        let issued = self.client.exchange(endpoint, Exchange::new(&fields)).await?;
        store.write(Kept {
            access_token: issued.access_token.clone(),
            expires_at: now.saturating_add_unsigned(issued.lifetime.as_secs()),
            refresh_token: refresh_token.map(|used| issued.refresh_token.unwrap_or(used)),
            settings,
        })?;
        Ok(Token { text: issued.access_token, is_reused: false })
    }
}

impl Token {
    /// `failure` without this token. A server may quote the line with which `user` has logged in.
    pub(super) fn hide(&self, user: &str, failure: Failure) -> Failure {
        let line = STANDARD.encode(fleet_smtp::xoauth2(user, &self.text));
        Failure { message: failure.message.replace(&line, "***").replace(&self.text, "***"), ..failure }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// The address and the scope of the token request, or the refusal.
    fn request(host: &str, oauth: Value) -> String {
        match Tokens::new(&serde_json::from_value(oauth).unwrap(), Provider::of(host)).map(|tokens| tokens.source) {
            Ok(Source::Issued(grant)) => format!("{} {}", grant.client.url, grant.scope.unwrap_or_default()),
            Ok(Source::Given(token)) => token,
            Err(reason) => reason,
        }
    }

    #[test]
    fn host_selects_the_provider() {
        let application = json!({"clientId": "a", "clientSecret": "b", "tenant": "t", "accessToken": ""});
        let person = json!({"clientId": "a", "refreshToken": "c"});
        assert_eq!(
            request("Outlook.Office365.com", application.clone()),
            "https://login.microsoftonline.com/t/oauth2/v2.0/token https://outlook.office365.com/.default"
        );
        for (host, oauth, part) in [
            ("smtp-mail.outlook.com", person.clone(), "https://login.microsoftonline.com/common/oauth2/v2.0/token "),
            ("imap.gmail.com", person.clone(), "https://oauth2.googleapis.com/token "),
            ("imap.gmail.com", application, "needs `refreshToken`"),
            ("smtp.office365.com", json!({"clientId": "a", "clientSecret": "b"}), "`oauth.tenant`"),
            ("notgmail.com", person, "`oauth.tokenUrl`"),
            ("a", json!({"clientId": "a", "clientSecret": "b", "tokenUrl": "http://example.com/"}), "https://"),
            ("a", json!({"accessToken": "Bearer a"}), "without `Bearer`"),
            ("a", json!({"accessToken": "a", "refreshToken": "b"}), "not both"),
            ("a", json!({"clientId": "a"}), "needs `clientId` with"),
        ] {
            let found = request(host, oauth);
            assert!(found.contains(part), "{host}: {found}");
        }
    }
}
