//! Access tokens. Only the leader obtains them, one request per connection at a time, and keeps them in memory.
//!
//! A provider may accept a refresh token only once. So the leader first commits its intent, which a former leader cannot do.
//! It then refreshes, and commits the new refresh token before any robot gets the access token. If it dies in between, the next
//! leader tries the old token, and a refusal raises the alert.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{BootInstant, Clock, Digest, Error, ErrorKind, SystemClock};
use fleet_effects::connections::Auth;
use fleet_oauth::{Exchange, Issued};
use fleet_protocol::client::until_led;
use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;

use super::ConnectionKeeper;
use super::provider::{Refusal, assertion};
use super::record::{Confidential, Record, State};

/// A token is not used this long before it expires, unless that is more than half of its life.
const MARGIN: Duration = Duration::from_secs(60);
/// For this time, all jobs share a failure instead of asking the provider again, unless that has asked for a longer pause.
pub(super) const FAILURE_LASTS: Duration = Duration::from_secs(5);
/// A server that refuses every token causes a refresh only this often.
const RENEWALS_APART: Duration = Duration::from_secs(30);
/// How long a leader that has lost its majority tries to store a new refresh token.
pub(super) const STORED_WITHIN: Duration = Duration::from_secs(3_600);
/// A robot waits a little longer than this for one response, and then asks again.
const ANSWERED_WITHIN: Duration = Duration::from_secs(2);

/// The last outcome for each connection. Its lock is held while a token is obtained.
#[derive(Clone, Default)]
pub(super) struct AccessTokens(Arc<Mutex<HashMap<String, Slot>>>);

type Slot = Arc<tokio::sync::Mutex<Option<Kept>>>;

/// A token, or the reason why there is none.
pub(super) struct Kept {
    grant: String,
    until: BootInstant,
    /// Before this time, a refusal by a server does not replace the token.
    renewable_from: BootInstant,
    outcome: Result<String, Error>,
}

impl AccessTokens {
    pub(super) async fn lock(&self, name: &str) -> OwnedMutexGuard<Option<Kept>> {
        let slot = Arc::clone(self.0.lock().entry(name.to_owned()).or_default());
        slot.lock_owned().await
    }

    pub(super) fn forget(&self, name: &str) {
        self.0.lock().remove(name);
    }
}

impl Kept {
    pub(super) fn new(grant: String, outcome: Result<Issued, Error>) -> Self {
        let usable =
            |issued: &Issued| issued.lifetime.saturating_sub(MARGIN).max(issued.lifetime / 2).max(ANSWERED_WITHIN);
        let failed = |error: &Error| error.retry_after.unwrap_or_default().max(FAILURE_LASTS);
        let until = SystemClock.boot_now().saturating_add(outcome.as_ref().map_or_else(failed, usable));
        Self {
            grant,
            until,
            renewable_from: BootInstant::default(),
            outcome: outcome.map(|issued| issued.access_token),
        }
    }

    fn holds(&self, grant: &str, refused: Option<Digest>) -> bool {
        let is_refused = self.outcome.as_ref().is_ok_and(|token| Some(Digest::of(token.as_bytes())) == refused);
        let now = SystemClock.boot_now();
        self.grant == grant && now < self.until && (!is_refused || now < self.renewable_from)
    }

    fn share(&self) -> Result<String, Error> {
        self.outcome.as_ref().cloned().map_err(|error| {
            let mut copy = Error::new(error.kind, chain(error));
            copy.next_step.clone_from(&error.next_step);
            let pause_left = self.until.saturating_since(SystemClock.boot_now());
            copy.retry_after = error.retry_after.filter(|asked| *asked > FAILURE_LASTS).map(|_| pause_left);
            copy
        })
    }
}

impl ConnectionKeeper {
    /// An access token of this `grant` of the connection `name`, other than the `refused` one.
    pub(super) async fn access_token(&self, name: &str, grant: &str, refused: Option<Digest>) -> Result<String, Error> {
        let slow = |_| Error::new(ErrorKind::Unavailable, "the provider of its tokens has not responded yet");
        tokio::time::timeout(ANSWERED_WITHIN, self.awaited_token(name, grant, refused)).await.map_err(slow)?
    }

    /// The same, however long the provider takes.
    pub(super) async fn awaited_token(
        &self,
        name: &str,
        grant: &str,
        refused: Option<Digest>,
    ) -> Result<String, Error> {
        let mut kept = self.tokens.lock(name).await;
        if let Some(kept) = kept.as_ref().filter(|kept| kept.holds(grant, refused)) {
            return kept.share();
        }
        let keeper = self.clone();
        let [name, grant] = [name, grant].map(str::to_owned);
        to_its_end(async move {
            let outcome = keeper.obtain(&name, &grant).await;
            let kept = kept.insert(Kept::new(grant, outcome));
            if refused.is_some() {
                kept.renewable_from = SystemClock.boot_now().saturating_add(RENEWALS_APART);
            }
            kept.share()
        })
        .await
    }

    async fn obtain(&self, name: &str, grant: &str) -> Result<Issued, Error> {
        let (known, Confidential { secret, refresh_token, .. }) = self.read(name).await?;
        let is_current =
            |record: &Record, stored: &Confidential| record.grant == grant && stored.refresh_token == refresh_token;
        let overtaken = || Error::new(ErrorKind::Unavailable, "it has just been changed");
        if known.grant != grant {
            return Err(overtaken());
        }

        let fields = grant_fields(name, &known, &secret, refresh_token.as_deref())?;
        if refresh_token.is_some() {
            let note_intent = |record: &mut Record, stored: &mut Confidential| {
                record.open_refreshes = record.open_refreshes.saturating_add(1);
                is_current(record, stored).then_some(()).ok_or_else(overtaken)
            };
            self.update(name, note_intent).await?;
        }

        let outcome = self.client.request(&known.settings, &secret, Exchange::new(&fields)).await?;

        // After an attempt with an unknown outcome, the change may already be there.
        let store = |record: &mut Record, stored: &mut Confidential| {
            if is_current(record, stored) {
                note_outcome(record, stored, &outcome);
            }
            Ok(())
        };
        let is_news = refresh_token.is_some() || outcome.is_err() || known.problem.is_some();
        let record = if is_news { until_led(STORED_WITHIN, || self.update(name, store)).await? } else { known.value };
        outcome.map_err(|refusal| {
            if record.problem.is_some() { advising_retry(unusable(name, &record), &refusal) } else { overtaken() }
        })
    }
}

/// Runs `work` to its end, even if the caller stops waiting: its response may have the only valid refresh token.
pub(super) async fn to_its_end<T: Send + 'static>(
    work: impl Future<Output = Result<T, Error>> + Send + 'static,
) -> Result<T, Error> {
    tokio::spawn(work)
        .await
        .map_err(|source| Error::new(ErrorKind::Unavailable, "obtain a token").with_source(source))?
}

fn grant_fields(
    name: &str,
    record: &Record,
    secret: &str,
    refresh_token: Option<&str>,
) -> Result<Vec<(&'static str, String)>, Error> {
    let settings = &record.settings;
    let (kind, field) = match (settings.auth(), refresh_token) {
        (Auth::ServiceAccount, _) => {
            ("urn:ietf:params:oauth:grant-type:jwt-bearer", Some(("assertion", assertion(settings, secret)?)))
        }
        (Auth::ClientCredentials, _) => {
            ("client_credentials", settings.get("scopes").map(|scopes| ("scope", scopes.to_owned())))
        }
        (_, Some(token)) => ("refresh_token", Some(("refresh_token", token.to_owned()))),
        (_, None) => return Err(unusable(name, record)),
    };
    Ok([("grant_type", kind.to_owned())].into_iter().chain(field).collect())
}

/// A refused token stays, so the connection recovers by itself if the provider was wrong.
fn note_outcome(record: &mut Record, stored: &mut Confidential, outcome: &Result<Issued, Refusal>) {
    match outcome {
        Ok(issued) => {
            record.note_success();
            if let (Some(token), Some(next)) = (&mut stored.refresh_token, &issued.refresh_token) {
                token.clone_from(next);
            }
        }
        Err(Refusal { is_of_sign_in, text, .. }) => {
            record.open_refreshes = record.open_refreshes.saturating_sub(1);
            let cause =
                if record.open_refreshes > 0 { "; the response to an earlier refresh may have been lost" } else { "" };
            record.problem = Some(format!("the provider refuses it ({text}){cause}"));
            record.state =
                if *is_of_sign_in && stored.refresh_token.is_some() { State::NeedsSignIn } else { State::Refused };
        }
    }
}

fn unusable(name: &str, record: &Record) -> Error {
    let next_step = match record.state {
        State::NeedsSignIn => format!("Run `fleetctl connection sign-in {name}`."),
        State::Refused | State::Ready => format!("Correct it with `fleetctl connection create {name} --replace`."),
    };
    let reason = record.problem.as_deref().unwrap_or("nobody has signed in yet");
    Error::new(ErrorKind::FailedPrecondition, reason).with_next_step(next_step)
}

/// Puts another attempt before the next step of `error`, unless the `refusal` is final.
fn advising_retry(error: Error, refusal: &Refusal) -> Error {
    if refusal.is_final {
        return error;
    }
    let remedy = error.next_step.as_deref().unwrap_or_default();
    let next_step = format!("Try again later. If the refusal lasts: {remedy}");
    error.with_next_step(next_step)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_final_refusal_asks_for_a_sign_in_at_once() {
        for (code, start) in [
            ("invalid_grant", "Sign in"),
            ("403 Forbidden without a token", "Try again"),
            ("Access Denied", "Try again"),
        ] {
            let error = Error::new(ErrorKind::FailedPrecondition, code).with_next_step("Sign in.");
            let error = advising_retry(error, &Refusal::new(code, code));
            let next_step = error.next_step.as_deref().unwrap();
            assert!(next_step.starts_with(start) && next_step.ends_with("Sign in."), "{code}: {next_step}");
        }
    }
}
