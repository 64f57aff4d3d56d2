//! A person's sign-in: the authorization code flow with PKCE (RFC 7636).
//!
//! The verifier is stored with the connection. So any node can finish the sign-in, and the code is useless to whoever sees it.

use fleet_core::{Error, ErrorKind};
use fleet_effects::connections::Auth;
use fleet_oauth::{Exchange, Issued, challenge};
use fleet_protocol::client::until_led;
use fleet_protocol::pb::v1;
use reqwest::Url;

use super::provider::address;
use super::record::{Confidential, Record, SignIn};
use super::tokens::{Kept, STORED_WITHIN, to_its_end};
use super::{ConnectionKeeper, check_name, random_text};

const REDIRECT_BYTES_MAX: usize = 2_048;
/// The starts of the permissions that a person can leave out at Google, which lists the granted ones under the same names.
/// Other providers rename, merge and omit permissions in their lists, so a difference proves nothing there.
const OPTIONAL_SCOPES: [&str; 2] = ["https://www.googleapis.com/auth/", "https://mail.google.com/"];

impl ConnectionKeeper {
    pub(super) async fn begin(&self, request: v1::BeginSignInRequest) -> Result<v1::SignInPage, Error> {
        let v1::BeginSignInRequest { name, redirect_uri, within } = request;
        check_name(&name, within)?;
        if redirect_uri.len() > REDIRECT_BYTES_MAX || Url::parse(&redirect_uri).is_err() {
            return Err(Error::new(ErrorKind::InvalidInput, "redirectUri: it must be an address"));
        }

        let state = format!("{}.{}.{}", self.site().name(), name.replace('/', "."), random_text());
        let verifier = random_text();
        let challenge = challenge(&verifier);
        let sign_in = SignIn { state: state.clone(), verifier, redirect_uri: redirect_uri.clone() };
        let store = |record: &mut Record, stored: &mut Confidential| {
            stored.sign_in = Some(sign_in);
            let needless = || failed(format!("`{name}` has no sign-in, because it does not have `auth=oauth`"));
            (record.settings.auth() == Auth::OAuth).then_some(()).ok_or_else(needless)
        };
        let settings = self.update(&name, store).await?.settings;

        let mut url = address(&settings, "authorizeUrl")?;
        url.query_pairs_mut()
            .extend_pairs([("response_type", "code"), ("redirect_uri", &redirect_uri), ("state", &state)])
            .extend_pairs([("code_challenge_method", "S256"), ("code_challenge", &challenge)])
            .extend_pairs(settings.get("clientId").map(|id| ("client_id", id)))
            .extend_pairs(settings.get("scopes").map(|scopes| ("scope", scopes)));
        Ok(v1::SignInPage { url: url.into(), state })
    }

    pub(super) async fn finish(&self, request: v1::FinishSignInRequest) -> Result<v1::ConnectionInfo, Error> {
        check_name(&request.name, request.within.clone())?;
        // Only existing connections get a lock.
        self.read(&request.name).await?;

        let mut kept = self.tokens.lock(&request.name).await;
        let keeper = self.clone();
        to_its_end(async move {
            let (record, token) = keeper.redeem(&request).await?;
            *kept = Some(token);
            keeper.info(&request.name, &record)
        })
        .await
    }

    async fn redeem(&self, request: &v1::FinishSignInRequest) -> Result<(Record, Kept), Error> {
        let v1::FinishSignInRequest { name, state, code, .. } = request;
        let over = || {
            failed("this sign-in is already finished, or was replaced")
                .with_next_step("Sign in again if the connection needs it.")
        };
        let (known, Confidential { secret, sign_in, .. }) = self.read(name).await?;
        let sign_in = sign_in.filter(|sign_in| sign_in.state == *state).ok_or_else(over)?;

        let grant = Exchange::of_code(code, &sign_in.redirect_uri, &sign_in.verifier);
        let issued = self.client.request(&known.settings, &secret, grant).await?.map_err(|refusal| {
            failed(format!("the provider refuses the sign-in ({})", refusal.text))
                .with_next_step("Check `clientId` and the secret, and sign in again.")
        })?;
        if issued.refresh_token.is_none() {
            return Err(failed("the provider has issued no refresh token, so the sign-in would not last")
                .with_next_step("Add `offline_access` to `scopes`, or store a permanent token with `auth=bearer`."));
        }
        require_scopes(known.settings.get("scopes").unwrap_or_default(), &issued)?;

        let grant = random_text();
        let store = |record: &mut Record, stored: &mut Confidential| {
            if record.grant == known.grant {
                record.grant.clone_from(&grant);
                record.note_success();
                stored.refresh_token.clone_from(&issued.refresh_token);
                stored.sign_in = None;
            }
            (record.grant == grant).then_some(()).ok_or_else(over)
        };
        let record = until_led(STORED_WITHIN, || self.update(name, store)).await?;
        Ok((record, Kept::new(grant, Ok(issued))))
    }
}

/// Refuses a sign-in at which the person has withheld some of the `asked` permissions.
fn require_scopes(asked: &str, issued: &Issued) -> Result<(), Error> {
    let Some(granted) = &issued.scope else { return Ok(()) };
    let missing: Vec<&str> = asked
        .split_whitespace()
        .filter(|scope| OPTIONAL_SCOPES.iter().any(|start| scope.starts_with(start)))
        .filter(|scope| !granted.split_whitespace().any(|own| own == *scope))
        .collect();
    if missing.is_empty() {
        return Ok(());
    }
    Err(failed(format!("the sign-in has not granted {}", missing.join(", ")))
        .with_next_step("Sign in again and select all permissions, or create the connection with fewer `scopes`."))
}

fn failed(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::FailedPrecondition, message)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const DRIVE: &str = "https://www.googleapis.com/auth/drive";
    const SEND: &str = "https://www.googleapis.com/auth/gmail.send";

    fn verdict(asked: &str, granted: Option<&str>) -> Result<(), String> {
        let body = json!({ "access_token": "a", "scope": granted }).to_string();
        let Ok(issued) = Exchange::of_code("", "", "").read(200, body.as_bytes()) else { panic!("it has a token") };
        require_scopes(asked, &issued).map_err(|error| error.to_string())
    }

    #[test]
    fn sign_in_names_the_withheld_permissions() {
        let both = format!("{DRIVE} {SEND}");
        let message = verdict(&both, Some(DRIVE)).unwrap_err();
        assert!(message.contains(SEND) && !message.contains(DRIVE), "{message}");

        assert_eq!(verdict(&both, Some(format!("{SEND} openid {DRIVE}").as_str())), Ok(()));
        assert_eq!(verdict(&both, None), Ok(()));
        assert_eq!(verdict("offline_access Mail.Read", Some("https://graph.microsoft.com/Mail.Read")), Ok(()));
    }
}
