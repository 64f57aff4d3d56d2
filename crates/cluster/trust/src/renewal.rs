//! The renewal times of certificates of nodes and sites' authorities, and the time for which an expired one still
//! permits renewal. Pure.
//!
//! Invariant: an expired certificate permits only renewal, for one year.

use std::time::Duration;

use fleet_core::Timestamp;

use crate::authority::{NODE_LIFETIME, SITE_LIFETIME};

/// Age of a node's certificate at its first renewal attempt.
pub const RENEWAL_AGE: Duration = Duration::from_secs(10 * 86_400);
/// Age of the certificate of a site's authority at its first renewal attempt: 3 of its 5 years, so that two years
/// remain for one connection to the first site.
pub const AUTHORITY_RENEWAL_AGE: Duration = Duration::from_secs(3 * 365 * 86_400);
/// Time after its end for which a certificate permits renewal: a machine may be off that long.
pub const EXPIRED_MAX: Duration = Duration::from_secs(365 * 86_400);
/// The pause after the first failed renewal; it doubles up to [`RETRY_MAX`].
pub const RETRY_MIN: Duration = Duration::from_secs(60);
/// The pause after a renewal, whatever the clock shows: if it is ahead, every new certificate seems due at once.
pub const RENEWED_PAUSE: Duration = Duration::from_secs(86_400);
/// The longest pause between two attempts.
pub const RETRY_MAX: Duration = Duration::from_secs(3_600);

/// The permitted uses of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateUse {
    /// All uses.
    Valid,
    /// Only renewal.
    RenewalOnly,
    /// None.
    Dead,
}

/// The permitted uses at `now` of a node's certificate that ends at `not_after`.
pub fn permitted_use(not_after: Timestamp, now: Timestamp) -> CertificateUse {
    if now <= not_after {
        CertificateUse::Valid
    } else if now <= not_after.saturating_add(EXPIRED_MAX) {
        CertificateUse::RenewalOnly
    } else {
        CertificateUse::Dead
    }
}

/// Time from `now` until a node renews a certificate that ends at `not_after`; zero if it is due.
pub fn renewal_in(not_after: Timestamp, now: Timestamp) -> Duration {
    not_after.saturating_sub(NODE_LIFETIME - RENEWAL_AGE).saturating_since(now)
}

/// Whether at `now` the certificate of a site's authority that ends at `not_after` is due for renewal.
pub fn is_authority_due(not_after: Timestamp, now: Timestamp) -> bool {
    not_after.saturating_sub(SITE_LIFETIME - AUTHORITY_RENEWAL_AGE) <= now
}

/// Time from `now` until the next renewal attempt, after `failures` failed ones since the last success. `renewed` is
/// the time since that success, if it occurred in this process. The wall clock decides, within limits that a wrong
/// clock cannot exceed.
pub fn next_try_in(not_after: Timestamp, now: Timestamp, failures: u32, renewed: Option<Duration>) -> Duration {
    if failures > 0 {
        return retry_in(failures);
    }
    let by_clock = renewal_in(not_after, now);
    match renewed {
        Some(ago) => by_clock.min(RENEWAL_AGE.saturating_sub(ago)).max(RENEWED_PAUSE.saturating_sub(ago)),
        None => by_clock,
    }
}

/// The pause after `failures` failed renewals in a row.
pub fn retry_in(failures: u32) -> Duration {
    RETRY_MIN.saturating_mul(1 << failures.saturating_sub(1).min(16)).min(RETRY_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: u64 = 86_400_000;

    #[test]
    fn certificate_is_valid_then_renewable_then_useless() {
        let end = Timestamp(1_000 * DAY_MS);
        for (now, expected) in [
            (0, CertificateUse::Valid),
            (end.0, CertificateUse::Valid),
            (end.0 + 1, CertificateUse::RenewalOnly),
            (end.0 + 365 * DAY_MS, CertificateUse::RenewalOnly),
            (end.0 + 365 * DAY_MS + 1, CertificateUse::Dead),
        ] {
            assert_eq!(permitted_use(end, Timestamp(now)), expected, "{now}");
        }
    }

    #[test]
    fn renewal_is_due_from_the_tenth_day() {
        let issued = Timestamp(500 * DAY_MS);
        let end = issued.saturating_add(NODE_LIFETIME);
        assert_eq!(renewal_in(end, issued), RENEWAL_AGE);
        assert_eq!(renewal_in(end, Timestamp(issued.0 + 10 * DAY_MS)), Duration::ZERO);
        assert_eq!(renewal_in(end, Timestamp(issued.0 + 90 * DAY_MS)), Duration::ZERO);
    }

    #[test]
    fn authority_renewal_is_due_after_three_years() {
        let issued = Timestamp(500 * DAY_MS);
        let end = issued.saturating_add(SITE_LIFETIME);
        for (day, expected) in [(0, false), (3 * 365 - 1, false), (3 * 365, true), (5 * 365, true), (9 * 365, true)] {
            assert_eq!(is_authority_due(end, Timestamp(issued.0 + day * DAY_MS)), expected, "day {day}");
        }
    }

    #[test]
    fn wrong_clock_neither_loops_nor_prevents_renewal() {
        let issued = Timestamp(500 * DAY_MS);
        let end = issued.saturating_add(NODE_LIFETIME);
        let at = |days: u64| Timestamp(days * DAY_MS);
        let day = Duration::from_secs(86_400);
        assert_eq!(next_try_in(end, at(500), 0, Some(Duration::ZERO)), RENEWAL_AGE);
        assert_eq!(next_try_in(end, at(525), 0, Some(Duration::ZERO)), RENEWED_PAUSE, "25 days ahead of the signer");
        assert_eq!(next_try_in(end, at(525), 0, Some(day * 2)), Duration::ZERO);
        assert_eq!(next_try_in(end, at(100), 0, Some(day * 4)), day * 6, "a year behind");
        assert_eq!(next_try_in(end, at(100), 0, Some(day * 11)), Duration::ZERO);
        assert_eq!(next_try_in(end, at(525), 2, Some(Duration::ZERO)), retry_in(2));
        assert_eq!(next_try_in(end, at(525), 0, None), Duration::ZERO, "after a start the clock alone is known");
    }

    #[test]
    fn failed_renewals_are_retried_with_growing_pauses() {
        assert_eq!(retry_in(1), RETRY_MIN);
        assert_eq!(retry_in(2), RETRY_MIN * 2);
        assert_eq!(retry_in(u32::MAX), RETRY_MAX);
    }
}
