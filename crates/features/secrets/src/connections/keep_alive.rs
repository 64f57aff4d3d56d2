//! Refreshes idle sign-ins, because providers end those that are not used.
//!
//! The leader asks for a token as a job does, so a rotating refresh token has the same protection. The rounds follow the
//! monotonic clock, so a wrong wall clock causes at most one refresh of a connection per round.

use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Error, site_clock};
use fleet_effects::connections::Auth;
use fleet_model::documents;
use fleet_site_access::documents::{RESTORE_KEY, Stored};
use fleet_site_access::{next_beat, read_failed};

use super::record::{Record, State};
use super::{ConnectionKeeper, all};
use crate::rules;

const ROUND_EVERY: Duration = Duration::from_secs(3_600);

impl ConnectionKeeper {
    /// Refreshes idle sign-ins while this node leads, as long as it runs.
    pub async fn keep_alive(self) {
        loop {
            next_beat(ROUND_EVERY).await;
            let idle = self.idle_sign_ins().unwrap_or_else(|error| {
                tracing::warn!(error = chain(&error), "cannot look for idle sign-ins");
                Vec::new()
            });

            for Stored { name, value, .. } in idle {
                if let Err(error) = self.awaited_token(&name, &value.grant, None).await {
                    tracing::warn!(connection = name, error = chain(&error), "cannot refresh an idle sign-in");
                }
            }
        }
    }

    fn idle_sign_ins(&self) -> Result<Vec<Stored<Record>>, Error> {
        if self.site().group().serving_term().is_none() {
            return Ok(Vec::new());
        }
        let state = self.site().reader()?;
        let awaits_release = documents::row(&state, RESTORE_KEY.0, RESTORE_KEY.1).map_err(read_failed)?.is_some();
        let now = site_clock().now();

        let mut idle = all(&state)?;
        idle.retain(|one| has_signed_in(one) && rules::needs_refresh(one.changed_at, now, awaits_release));
        Ok(idle)
    }
}

/// A refused sign-in counts too, because the provider may have been wrong.
fn has_signed_in(record: &Record) -> bool {
    record.settings.auth() == Auth::OAuth && (record.state == State::Ready || record.problem.is_some())
}

#[cfg(test)]
mod tests {
    use fleet_effects::connections::Settings;

    use super::*;

    #[test]
    fn only_connections_that_a_person_has_signed_in_to_are_refreshed() {
        for (auth, state, problem, expected) in [
            ("oauth", State::Ready, None, true),
            ("oauth", State::NeedsSignIn, Some("invalid_grant"), true),
            ("oauth", State::Refused, Some("invalid_client"), true),
            ("oauth", State::NeedsSignIn, None, false),
            ("bearer", State::Ready, None, false),
            ("bearer", State::Refused, Some("401"), false),
        ] {
            let record = Record {
                kind: "http".to_owned(),
                settings: Settings([("auth".to_owned(), auth.to_owned())].into()),
                created_ms: 0,
                grant: String::new(),
                state,
                problem: problem.map(str::to_owned),
                open_refreshes: 0,
                encrypted: String::new(),
            };
            assert_eq!(has_signed_in(&record), expected, "{auth}, {}, {problem:?}", state.as_str());
        }
    }
}
