//! Gets a token with an AppRole, and keeps it alive.
//!
//! Logins are scarce: a secret id may allow only one, and a few failed ones lock the role for all its clients. So the token is
//! renewed even while no job needs it, concurrent reads share one login, and refused credentials are held back.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Digest, Error, ErrorKind};
use reqwest::Method;
use reqwest::header::HeaderValue;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::api::{Api, header, is_denied};
use super::{Credential, pace};

#[derive(Debug)]
pub(super) struct AppRole {
    api: Api,
    mount: String,
    role_id: Credential,
    secret_id: Option<Credential>,
    /// Locked during a login.
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    token: Option<HeaderValue>,
    /// The task that renews `token`. Dropping the set ends it. Without the task, the token expires and a login follows.
    renewal: JoinSet<()>,
    failure: Option<FailedLogin>,
}

/// The result for every read that asks before `until` with the same credentials.
#[derive(Debug)]
struct FailedLogin {
    credentials: Digest,
    until: Instant,
    error: Error,
}

impl AppRole {
    pub(super) fn new(api: Api, mount: String, role_id: Credential, secret_id: Option<Credential>) -> Self {
        Self { api, mount, role_id, secret_id, state: Mutex::default() }
    }

    /// The token for a request, other than the `expired` one.
    pub(super) async fn token(self: &Arc<Self>, expired: Option<HeaderValue>) -> Result<HeaderValue, Error> {
        let role = Arc::clone(self);
        // The task outlives a cancelled effect, which would otherwise spend the secret id and lose the token.
        let result = tokio::spawn(async move { role.current_or_new(expired).await }).await;
        let result =
            result.unwrap_or_else(|source| Err(Error::new(ErrorKind::Internal, "it ended").with_source(source)));
        result.map_err(|mut error| {
            error.message = format!("log in with AppRole: {}", error.message);
            error
        })
    }

    async fn current_or_new(&self, expired: Option<HeaderValue>) -> Result<HeaderValue, Error> {
        let asked_at = Instant::now();
        let mut state = self.state.lock().await;
        if let Some(token) = state.token.as_ref().filter(|token| Some(*token) != expired.as_ref()) {
            return Ok(token.clone());
        }
        let role_id = self.role_id.read().await?;
        let secret_id = match &self.secret_id {
            Some(secret_id) => secret_id.read().await?,
            None => String::new(),
        };
        let credentials = Digest::of(format!("{role_id}\n{secret_id}").as_bytes());
        if let Some(failure) = &state.failure
            && failure.credentials == credentials
            && asked_at < failure.until
        {
            return Err(copy(&failure.error));
        }
        let auth = self.log_in(&role_id, &secret_id).await.map_err(|(error, pause)| {
            tracing::warn!(address = self.api.address, error = chain(&error), "the login to Vault failed");
            state.failure = Some(FailedLogin { credentials, until: Instant::now() + pause, error: copy(&error) });
            error
        })?;
        let token = auth["client_token"].as_str();
        let token = header(token.ok_or_else(|| Error::new(ErrorKind::PermissionDenied, "Vault issued no token"))?)?;
        tracing::info!(address = self.api.address, "logged in to Vault");
        *state = State { token: Some(token.clone()), ..State::default() };
        state.renewal.spawn(keep_alive(self.api.clone(), token.clone(), pace::renewal_delay(&auth)));
        Ok(token)
    }

    /// The description of a new token, or the error with the pause before these credentials may be sent again.
    async fn log_in(&self, role_id: &str, secret_id: &str) -> Result<Value, (Error, Duration)> {
        let (path, body) =
            (format!("auth/{}/login", self.mount), json!({ "role_id": role_id, "secret_id": secret_id }));
        let response = self.api.send(Method::POST, &path, |request| request.json(&body)).await;
        let response = response.map_err(|error| (error, Duration::ZERO))?;
        match (pace::login_pause(response.status), response.into_object(&[role_id, secret_id])) {
            (_, Ok(object)) => Ok(object.unwrap_or_default()["auth"].clone()),
            (Some((pause, advice)), Err(error)) => Err((error.with_next_step(advice), pause)),
            (None, Err(error)) => Err((error, Duration::ZERO)),
        }
    }
}

/// Renews `token` after `delay`, and from then on until Vault refuses.
async fn keep_alive(api: Api, token: HeaderValue, mut delay: Option<Duration>) {
    let mut has_failed = false;
    while let Some(regular) = delay {
        sleep(if has_failed { pace::renewal_retry_delay(regular) } else { regular }).await;
        match api.renew(&token).await {
            Ok(auth) => (delay, has_failed) = (pace::renewal_delay(&auth), false),
            Err(error) if is_denied(&error) => {
                tracing::info!(address = api.address, error = chain(&error), "Vault no longer renews the token");
                return;
            }
            Err(error) => {
                if !std::mem::replace(&mut has_failed, true) {
                    tracing::warn!(address = api.address, error = chain(&error), "the Vault token was not renewed");
                }
            }
        }
    }
}

/// `error` with its causes as text.
fn copy(error: &Error) -> Error {
    let mut copy = Error::new(error.kind, chain(error));
    copy.next_step.clone_from(&error.next_step);
    copy
}
