//! The renewal times of certificates of nodes and sites' authorities, and the time for which an expired one still
//! permits renewal. Pure.
//!
//! Invariant: an expired certificate permits only renewal: for one year, and later only at a voter that revives its site.

use std::time::Duration;

use fleet_core::timing::doubled;
use fleet_core::{BootInstant, Timestamp};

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

/// The pause after the first failed renewal of an expired certificate; it doubles up to [`RETRY_MIN`]. The node cannot work meanwhile.
const EXPIRED_RETRY_MIN: Duration = Duration::from_secs(1);

/// The next step for a node whose certificate is [`CertificateUse::Dead`].
pub const REVIVAL_ADVICE: &str = "Check the clock. Then run `fleetd revive` on a voter of the site.";

/// The permitted uses of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateUse {
    /// All uses.
    Valid,
    /// Only renewal.
    RenewalOnly,
    /// None, unless a voter revives the site.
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

/// The renewals that a node has tried in this process. They limit what a wrong wall clock can cause.
#[derive(Clone, Copy, Debug, Default)]
pub struct Attempts {
    /// Failures since the last success.
    failures: u32,
    last: Option<BootInstant>,
    succeeded: Option<BootInstant>,
    /// New certificates in a row that seemed expired at once. This clock is ahead of the signer's, but perhaps only for a moment.
    expired_on_arrival: u32,
}

impl Attempts {
    /// Whether to renew a certificate that ends at `not_after`, when the clocks show `now` and `boot_now`.
    pub fn is_due(&self, not_after: Timestamp, now: Timestamp, boot_now: BootInstant) -> bool {
        if now > not_after {
            let after = |count: u32, longest| doubled(EXPIRED_RETRY_MIN, count.saturating_sub(1), longest);
            let pause = after(self.failures, RETRY_MIN).max(after(self.expired_on_arrival, RENEWED_PAUSE));
            return self.has_paused(pause, boot_now);
        }
        if self.failures > 0 {
            return self.has_paused(retry_in(self.failures), boot_now);
        }

        let is_due_by_clock = renewal_in(not_after, now).is_zero();
        match self.succeeded.map(|at| boot_now.saturating_since(at)) {
            Some(ago) => ago >= RENEWAL_AGE || (is_due_by_clock && ago >= RENEWED_PAUSE),
            None => is_due_by_clock,
        }
    }

    /// Whether the last attempt was at least `pause` ago.
    pub fn has_paused(&self, pause: Duration, boot_now: BootInstant) -> bool {
        self.last.is_none_or(|at| boot_now.saturating_since(at) >= pause)
    }

    /// Notes a new certificate that ends at `not_after`.
    pub fn note_success(&mut self, not_after: Timestamp, now: Timestamp, boot_now: BootInstant) {
        let expired_on_arrival = if now > not_after { self.expired_on_arrival.saturating_add(1) } else { 0 };
        *self = Self { failures: 0, last: Some(boot_now), succeeded: Some(boot_now), expired_on_arrival };
    }

    /// Notes a failure, and returns the number of failures in a row.
    pub fn note_failure(&mut self, boot_now: BootInstant) -> u32 {
        self.last = Some(boot_now);
        self.failures = self.failures.saturating_add(1);
        self.failures
    }
}

/// The pause after `failures` failed renewals in a row.
pub fn retry_in(failures: u32) -> Duration {
    doubled(RETRY_MIN, failures.saturating_sub(1), RETRY_MAX)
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

    /// The end of a certificate of day 500.
    const END: Timestamp = Timestamp(530 * DAY_MS);
    const DAY_SECONDS: u64 = 86_400;

    fn day(number: u64) -> Timestamp {
        Timestamp(number * DAY_MS)
    }

    fn after(seconds: u64) -> BootInstant {
        BootInstant(Duration::from_secs(seconds))
    }

    #[test]
    fn wrong_clock_neither_loops_nor_prevents_renewal() {
        for (clock_day, due_after_days) in [(500, 10), (525, 1), (900, 1), (100, 10)] {
            let mut attempts = Attempts::default();
            for _ in 0..20 {
                attempts.note_success(END, day(clock_day), after(0));
            }

            let is_due = |seconds| attempts.is_due(END, day(clock_day), after(seconds));
            assert!(!is_due(due_after_days * DAY_SECONDS - 1), "day {clock_day}");
            assert!(is_due(due_after_days * DAY_SECONDS), "day {clock_day}");
        }
        assert!(Attempts::default().is_due(END, day(525), after(0)), "after a start the clock alone is known");
        assert!(!Attempts::default().is_due(END, day(509), after(0)));
    }

    #[test]
    fn expired_certificate_is_renewed_within_a_minute() {
        let mut attempts = Attempts::default();
        attempts.note_success(END, day(500), after(0));
        assert!(attempts.is_due(END, day(600), after(1)), "the clock has jumped after a renewal");

        for _ in 0..20 {
            attempts.note_failure(after(100));
        }
        assert!(!attempts.is_due(END, day(600), after(159)));
        assert!(attempts.is_due(END, day(600), after(160)));
        assert!(!attempts.is_due(END, day(525), after(3_699)), "a valid certificate is not urgent");
        assert!(attempts.is_due(END, day(525), after(3_700)));
    }

    #[test]
    fn certificate_that_a_jump_has_overtaken_is_renewed_again_soon() {
        let mut attempts = Attempts::default();
        for pause in [1, 2, 4] {
            attempts.note_success(END, day(600), after(0));
            let is_due = |seconds| attempts.is_due(END, day(600), after(seconds));
            assert_eq!((is_due(pause - 1), is_due(pause)), (false, true));
        }
    }

    #[test]
    fn failed_renewals_are_retried_with_growing_pauses() {
        assert_eq!(retry_in(1), RETRY_MIN);
        assert_eq!(retry_in(2), RETRY_MIN * 2);
        assert_eq!(retry_in(u32::MAX), RETRY_MAX);
    }
}
