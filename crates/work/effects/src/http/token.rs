//! Requests tokens of OAuth 2.0 and OpenID Connect, which are sent as bearer tokens, and caches them until shortly
//! before they expire.
//!
//! The cache is in memory only. Its key is a digest of the token request. At most one request for a token is in progress,
//! and others wait for its result: a server may accept a refresh token only once. If it issues a new refresh token, the
//! next request uses that one.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use fleet_core::limits::RESOURCE_TIMEOUT;
use fleet_oauth::{Exchange, Issued};
use fleet_workflow::machine::effect::{TokenRequest, TokenSource};
use fleet_workflow::machine::event::ErrorObject;
use parking_lot::Mutex;
use reqwest::header::AUTHORIZATION;
use serde_json::Value;
use tokio::time::Instant;

use super::request::{self, Prepared};
use super::response::HttpResponse;
use super::{HttpClient, Purpose};

/// Most token requests whose tokens are in the cache.
const GRANTS_MAX: usize = 256;
/// A token is not used this long before it expires.
const MARGIN: Duration = Duration::from_secs(30);
/// Longest time a token stays in the cache.
const LIFE_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// Path of a provider's configuration below its authority.
const CONFIGURATION: &str = "/.well-known/openid-configuration";
/// The field with the refresh token.
const REFRESH_TOKEN: &str = "refresh_token";

/// The error code for a refresh token that is not valid any more.
const INVALID_GRANT: &str = "invalid_grant";

/// Digest of a token request.
type Key = [u8; 32];

/// The token cache of a node.
#[derive(Clone, Debug, Default)]
pub(super) struct Tokens(Arc<Mutex<HashMap<Key, Entry>>>);

#[derive(Debug)]
struct Entry {
    /// Locked during a request.
    grant: Arc<tokio::sync::Mutex<Grant>>,
    used: Instant,
}

/// The tokens that a server has issued for one token request.
#[derive(Default)]
struct Grant {
    /// The access token, and when to stop using it.
    access: Option<(String, Instant)>,
    /// The newest refresh token.
    refresh: Option<String>,
    /// The last failure, and when it happened.
    failed: Option<(Instant, ErrorObject)>,
}

impl std::fmt::Debug for Grant {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Grant").finish_non_exhaustive()
    }
}

impl Grant {
    fn access(&self) -> Option<String> {
        self.access.as_ref().filter(|(_, end)| *end > Instant::now()).map(|(token, _)| token.clone())
    }

    /// Stores the tokens of a response.
    fn keep(&mut self, issued: &Issued) {
        let life = issued.lifetime.min(LIFE_MAX).saturating_sub(MARGIN);
        self.access = Some((issued.access_token.clone(), Instant::now() + life));
        self.refresh = issued.refresh_token.clone().or(self.refresh.take());
    }

    /// The fields of the next request: those of the author, with the newest refresh token.
    fn fields(&self, fields: &[(String, String)]) -> Vec<(String, String)> {
        let newest = |name: &str| self.refresh.clone().filter(|_| name == REFRESH_TOKEN);
        fields.iter().map(|(name, text)| (name.clone(), newest(name).unwrap_or_else(|| text.clone()))).collect()
    }
}

impl Tokens {
    /// The tokens for `key`. Removes the ones that were not used for the longest time if there are too many.
    fn grant(&self, key: Key) -> Arc<tokio::sync::Mutex<Grant>> {
        let mut entries = self.0.lock();
        if entries.len() >= GRANTS_MAX
            && !entries.contains_key(&key)
            && let Some(oldest) = entries.iter().min_by_key(|(_, entry)| entry.used).map(|(key, _)| *key)
        {
            entries.remove(&oldest);
        }
        let used = Instant::now();
        let entry = entries.entry(key).or_insert_with(|| Entry { grant: Arc::default(), used });
        entry.used = used;
        Arc::clone(&entry.grant)
    }

    /// Removes a rejected access token, unless it was replaced already. `None` stands for any.
    pub(super) fn forget(&self, request: &TokenRequest, rejected: Option<&str>) {
        // If the lock is taken, a new token is being requested.
        if let Ok(mut grant) = self.grant(key_of(request)).try_lock() {
            grant.access.take_if(|(token, _)| rejected.is_none_or(|rejected| rejected == token));
        }
    }
}

/// A digest of the whole request with its secrets, so that other credentials never get the same token.
fn key_of(request: &TokenRequest) -> Key {
    let TokenRequest { source, fields, client, is_json, issuers } = request;
    let (kind, place) = match source {
        TokenSource::Endpoint(endpoint) => ("endpoint", endpoint),
        TokenSource::Authority(authority) => ("authority", authority),
        TokenSource::Settings { settings, is_discovered: false } => ("oauth2", &**settings.expose()),
        TokenSource::Settings { settings, is_discovered: true } => ("oidc", &**settings.expose()),
    };
    // The debug form quotes each text, so different requests cannot have the same form.
    let parts = (kind, place, fields.expose(), client.expose(), is_json, issuers.expose());
    let mut key = Key::default();
    key.copy_from_slice(digest(&SHA256, format!("{parts:?}").as_bytes()).as_ref());
    key
}

impl HttpClient {
    /// The token for `request`, and whether it was in the cache.
    pub(crate) async fn token(&self, effect: &str, request: &TokenRequest) -> Result<(String, bool), ErrorObject> {
        let (asked_at, grant) = (Instant::now(), self.tokens.grant(key_of(request)));
        let mut grant = grant.lock().await;
        if let Some(token) = grant.access() {
            return Ok((token, true));
        }
        // All who waited for a request share its failure, so a silent server delays them only once.
        if let Some((_, error)) = grant.failed.as_ref().filter(|(failed_at, _)| *failed_at > asked_at) {
            return Err(error.clone());
        }
        let token = self.request_token(&mut grant, effect, request).await;
        grant.failed = token.as_ref().err().map(|error| (Instant::now(), error.clone()));
        Ok((token?, false))
    }

    async fn request_token(
        &self,
        grant: &mut Grant,
        effect: &str,
        request: &TokenRequest,
    ) -> Result<String, ErrorObject> {
        let unusable = |why| ErrorObject::standard("configuration", 400, "authentication not usable", why);
        let request = request.settled().map_err(|error| unusable(error.to_string()))?;
        let endpoint = match &request.source {
            TokenSource::Endpoint(endpoint) => endpoint.clone(),
            TokenSource::Authority(authority) => self.discover(effect, authority).await?,
            TokenSource::Settings { .. } => return Err(unusable("the settings refer to another secret".to_owned())),
        };
        let fields = grant.fields(request.fields.expose());
        let mut exchange = Exchange::new(&fields);
        if let Some((id, secret)) = request.client.expose() {
            exchange = exchange.with_client_in_header(id, secret);
        }
        let mut prepared = request::prepare_fields(&endpoint, &fields, request.is_json)?;
        if let Some(authorization) = exchange.authorization() {
            prepared.headers.insert(AUTHORIZATION, request::credentials(authorization)?);
        }

        let response = self.ask_provider(&prepared).await?;
        let issued = exchange.read(response.status.as_u16(), response.text().as_bytes()).map_err(|denial| {
            // The token of the author may still be valid.
            grant.refresh.take_if(|_| denial.error == INVALID_GRANT);
            // The error enters the job's history, so it has none of the provider's own words.
            match denial.code() {
                None if response.status.is_success() => refused(&prepared, "the response has no `access_token`"),
                code => refused(&prepared, returned(&response, code.unwrap_or_default()).trim_end()),
            }
        })?;
        grant.keep(&issued);

        let issuers = request.issuers.expose();
        if !issuers.is_empty() && !issuer(&issued.access_token).is_some_and(|issuer| issuers.contains(&issuer)) {
            grant.access = None;
            return Err(refused(&prepared, "the issuer of the token is not in `issuers`"));
        }
        Ok(issued.access_token)
    }

    async fn discover(&self, effect: &str, authority: &str) -> Result<String, ErrorObject> {
        let prepared = request::prepare_get(effect, &format!("{authority}{CONFIGURATION}"))?;
        let response = self.ask_provider(&prepared).await?;
        if !response.status.is_success() {
            return Err(refused(&prepared, returned(&response, "").trim_end()));
        }

        let configuration: Value = serde_json::from_str(&response.text()).unwrap_or_default();
        let endpoint = configuration["token_endpoint"].as_str();
        endpoint.map(str::to_owned).ok_or_else(|| refused(&prepared, "the configuration has no `token_endpoint`"))
    }

    async fn ask_provider(&self, prepared: &Prepared) -> Result<HttpResponse, ErrorObject> {
        let sent = tokio::time::timeout(RESOURCE_TIMEOUT, self.send(prepared, None, Purpose::Call)).await;
        sent.map_err(|_| refused(prepared, "the server did not respond in time"))?
    }
}

fn returned(response: &HttpResponse, code: &str) -> String {
    format!("the server returned {} {code}", response.status)
}

fn refused(prepared: &Prepared, why: &str) -> ErrorObject {
    ErrorObject::standard("authentication", 401, "no token", format!("{prepared}: {why}"))
}

/// The issuer of a JWT. The service that receives the token checks its signature.
fn issuer(token: &str) -> Option<String> {
    let claims: Value = jsonwebtoken::dangerous::insecure_decode_claims(token).ok()?;
    claims.get("iss")?.as_str().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use fleet_workflow::machine::effect::Redacted;

    use super::*;

    fn request(field: &str) -> TokenRequest {
        TokenRequest {
            source: TokenSource::Endpoint("http://h/token".to_owned()),
            fields: Redacted::hidden(vec![("scope".to_owned(), field.to_owned())]),
            client: None.into(),
            is_json: false,
            issuers: Vec::new().into(),
        }
    }

    fn issued(seconds: u64, refresh_token: Option<&str>) -> Issued {
        Issued {
            access_token: "t".to_owned(),
            refresh_token: refresh_token.map(str::to_owned),
            lifetime: Duration::from_secs(seconds),
            scope: None,
            id_token: None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn access_token_is_cached_until_shortly_before_it_expires() {
        let mut grant = Grant::default();
        grant.keep(&issued(90, None));
        tokio::time::advance(Duration::from_secs(59)).await;
        assert_eq!(grant.access().as_deref(), Some("t"));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(grant.access(), None);
        grant.keep(&issued(u64::MAX, None));
        assert!(grant.access().is_some());
    }

    #[test]
    fn newest_refresh_token_replaces_that_of_the_author() {
        let fields = |token: &str| {
            vec![("grant_type".to_owned(), REFRESH_TOKEN.to_owned()), (REFRESH_TOKEN.to_owned(), token.to_owned())]
        };
        let mut grant = Grant::default();
        assert_eq!(grant.fields(&fields("first")), fields("first"));
        grant.keep(&issued(90, Some("second")));
        assert_eq!(grant.fields(&fields("first")), fields("second"));
        grant.keep(&issued(90, None));
        assert_eq!(grant.fields(&fields("first")), fields("second"), "a response without one does not change it");
    }

    #[tokio::test(start_paused = true)]
    async fn cache_is_bounded_and_forgets_only_the_rejected_token() {
        let tokens = Tokens::default();
        let access = |field: &str| tokens.grant(key_of(&request(field))).try_lock().expect("nobody has it").access();
        let keep = |field: &str| {
            tokens.grant(key_of(&request(field))).try_lock().expect("nobody has it").keep(&issued(90, None));
        };
        keep("a");
        assert_eq!(access("b"), None, "another request has another token");
        tokens.forget(&request("a"), Some("older"));
        assert!(access("a").is_some());
        tokens.forget(&request("a"), Some("t"));
        assert_eq!(access("a"), None);
        for number in 0..=GRANTS_MAX {
            tokio::time::advance(Duration::from_millis(1)).await;
            keep(&number.to_string());
        }
        assert_eq!(tokens.0.lock().len(), GRANTS_MAX);
        assert!(access("1").is_some());
        assert_eq!(access("0"), None, "the one not used for the longest time was removed");
    }

    #[test]
    fn issuer_is_read_from_jwts_only() {
        let claims = URL_SAFE_NO_PAD.encode(r#"{"iss":"https://a"}"#);
        assert_eq!(issuer(&format!("x.{claims}.y")).as_deref(), Some("https://a"));
        assert_eq!((issuer("opaque"), issuer("a.b.c")), (None, None));
    }
}
