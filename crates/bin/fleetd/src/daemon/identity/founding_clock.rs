//! Keeps a wrong clock out of the certificates that last for years. Pure, except for new keys.
//!
//! A clock before the release of this program is certainly wrong, so it founds nothing. A clock that is ahead cannot be
//! recognized, so a new root is valid from that release on, and stays valid when the clock is corrected.

use fleet_core::time::EARLIEST_POSSIBLE;
use fleet_core::{Error, ErrorKind, FleetId, Timestamp};
use fleet_trust::authority::Authority;

/// Refuses `operation` if the clock that shows `now` is certainly wrong.
///
/// # Errors
/// `FailedPrecondition` with the clock's time.
pub(crate) fn check(operation: &str, now: Timestamp) -> Result<(), Error> {
    if now >= EARLIEST_POSSIBLE {
        return Ok(());
    }

    let message =
        format!("cannot {operation}: this machine's clock shows {now}, which is before this program was released");
    Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(
        "Set the clock, with a time service or `date --set`, and run this command again. Certificates of this time would be useless.",
    ))
}

/// The root of a new fleet.
///
/// # Errors
/// As [`check`].
pub(crate) fn found_root(now: Timestamp) -> Result<Authority, Error> {
    check("found a fleet", now)?;
    Authority::found_since(FleetId::generate(), EARLIEST_POSSIBLE, now)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use fleet_protocol::identity::RootFacts;

    use super::*;

    #[test]
    fn impossible_clock_founds_no_fleet() {
        let refusal = found_root(Timestamp(60_000)).unwrap_err();
        assert!(refusal.message.contains("clock shows 1970-01-01T00:01:00"), "{refusal}");
        assert!(found_root(Timestamp(EARLIEST_POSSIBLE.0 - 1)).is_err());
        assert!(found_root(EARLIEST_POSSIBLE).is_ok());
    }

    #[test]
    fn root_of_a_clock_that_is_ahead_is_valid_today() {
        let ahead = EARLIEST_POSSIBLE.saturating_add(Duration::from_secs(50 * 365 * 86_400));
        let root = RootFacts::read(found_root(ahead).unwrap().root()).unwrap();
        assert!(root.not_before <= EARLIEST_POSSIBLE && root.not_after > ahead, "{root:?}");
    }
}
