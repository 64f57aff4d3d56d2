//! When the node renews its token, and when it may repeat a failed login. Pure.

use std::time::Duration;

use reqwest::StatusCode;
use serde_json::Value;

const RENEWAL_DELAY_MIN: Duration = Duration::from_millis(500);
const RENEWAL_RETRY_DELAY_MAX: Duration = Duration::from_secs(30);
/// By default, Vault locks a role at the fifth wrong secret id, and restarts that count after 15 minutes without one.
const WRONG_ID_PAUSE: Duration = Duration::from_secs(60 * 60);
/// Vault neither checks nor counts a secret id while its role is locked.
const LOCKED_PAUSE: Duration = Duration::from_secs(60);

/// The time until the renewal of the token that `auth` describes; `None` if a renewal cannot help. Two thirds of the token's life
/// remain for an outage.
pub(super) fn renewal_delay(auth: &Value) -> Option<Duration> {
    // A renewal would spend one of the uses.
    let has_limited_uses = auth["num_uses"].as_u64().is_some_and(|uses| uses > 0);
    let seconds = auth["lease_duration"].as_u64().filter(|seconds| *seconds > 0)?;
    (auth["renewable"] == true && !has_limited_uses).then(|| RENEWAL_DELAY_MIN.max(Duration::from_secs(seconds) / 3))
}

/// The time until the next attempt, after the renewal that had this `delay` has failed.
pub(super) fn renewal_retry_delay(delay: Duration) -> Duration {
    (delay / 4).clamp(RENEWAL_DELAY_MIN, RENEWAL_RETRY_DELAY_MAX)
}

/// For a login that Vault refused with `status`: how long its credentials are not sent again, and the advice.
pub(super) fn login_pause(status: StatusCode) -> Option<(Duration, &'static str)> {
    match status {
        StatusCode::BAD_REQUEST => Some((
            WRONG_ID_PAUSE,
            "Repeated failures cause a lockout of the role for all its clients, so the node sends these credentials only \
             once an hour. Write a new secret id to `vault.secret-id-file`, or correct the settings and restart the node.",
        )),
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Some((
            LOCKED_PAUSE,
            "Failed logins may have caused a lockout of the role: see `vault read sys/locked-users`. Otherwise check \
             `vault.approle-mount` and `vault.namespace`. The node tries again after a minute.",
        )),
        _ => None,
    }
}
