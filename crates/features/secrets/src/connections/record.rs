//! A connection as the site stores it.

use fleet_core::{Error, ErrorKind};
use fleet_effects::connections::Settings;
use fleet_site_access::cipher::Cipher;
use fleet_site_access::documents::Document;
use serde::{Deserialize, Serialize};

/// A stored connection.
#[derive(Clone, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Record {
    pub(super) kind: String,
    pub(super) settings: Settings,
    pub(super) created_ms: u64,
    /// A random text that changes with each replacement and each sign-in. Tokens of an earlier one are never used or stored.
    pub(super) grant: String,
    pub(super) state: State,
    /// The refusal, until the provider issues a token or the server accepts the secret again.
    pub(super) problem: Option<String>,
    /// The refreshes that were begun with the stored refresh token, and whose outcome is not known.
    pub(super) open_refreshes: u32,
    /// Its [`Confidential`] part.
    pub(super) encrypted: String,
}

impl Document for Record {
    const KIND: &'static str = "connection";
}

/// Whether a connection needs a person.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum State {
    Ready,
    NeedsSignIn,
    /// The provider refuses the application or the service account, or the server refuses the secret.
    Refused,
}

impl State {
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::NeedsSignIn => "needs_sign_in",
            Self::Refused => "refused",
        }
    }
}

/// The part of a connection that is stored encrypted.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Confidential {
    pub(super) secret: String,
    pub(super) refresh_token: Option<String>,
    pub(super) sign_in: Option<SignIn>,
}

/// A sign-in that waits for its code.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SignIn {
    pub(super) state: String,
    /// The secret of PKCE.
    pub(super) verifier: String,
    pub(super) redirect_uri: String,
}

impl Record {
    pub(super) fn open(&self, name: &str, cipher: &Cipher) -> Result<Confidential, Error> {
        let text = cipher.decrypt(&format!("{}/{name}", Self::KIND), &[], &self.encrypted);
        let text = text.map_err(|error| error.with_next_step("Create it again, with `--replace`."))?;
        serde_json::from_str(&text)
            .map_err(|_| Error::new(ErrorKind::Internal, "its stored secret has an unknown form"))
    }

    /// The provider has issued a token.
    pub(super) fn note_success(&mut self) {
        self.state = State::Ready;
        self.problem = None;
        self.open_refreshes = 0;
    }
}

impl Confidential {
    pub(super) fn seal(&self, name: &str, cipher: &Cipher) -> Result<String, Error> {
        cipher.encrypt(&format!("{}/{name}", Record::KIND), &[], &serde_json::json!(self).to_string())
    }
}
