//! The clock for the validity of certificates: the later of the system time and the last time that the node stored.
//! Some machines start with a clock at 1970 after each boot. Leases and schedules do not use this clock.
//!
//! The clock also knows whether the node *revives* its site: it then renews certificates however long ago they expired.
//!
//! Invariant: the minimum never decreases.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use fleet_core::{Clock, SystemClock, Timestamp};
use rustls_pki_types::UnixTime;

/// The time for which a voter revives its site.
pub const REVIVAL: Duration = Duration::from_secs(30 * 86_400);
/// The largest correction of the clock backwards that a revival outlasts.
const CORRECTION_MAX: Duration = Duration::from_secs(86_400);

/// A cheap handle to the clock for the validity of certificates.
#[derive(Clone)]
pub struct ValidityClock {
    clock: Arc<dyn Clock>,
    floor_ms: Arc<AtomicU64>,
    revives_until_ms: Arc<AtomicU64>,
}

impl ValidityClock {
    /// The time of `clock`, but never earlier than `floor`, the last stored time.
    pub fn new(clock: Arc<dyn Clock>, floor: Timestamp) -> Self {
        Self { clock, floor_ms: Arc::new(AtomicU64::new(floor.0)), revives_until_ms: Arc::default() }
    }

    /// The system time.
    pub fn system() -> Self {
        Self::new(Arc::new(SystemClock), Timestamp(0))
    }

    /// Raises the minimum to `floor`.
    pub fn raise(&self, floor: Timestamp) {
        self.floor_ms.fetch_max(floor.0, Ordering::Relaxed);
    }

    /// Makes this node revive its site until `end`.
    pub fn revive_until(&self, end: Timestamp) {
        self.revives_until_ms.store(end.0, Ordering::Relaxed);
    }

    /// Whether this node revives its site now. A revival that a clock began while it was ahead does not count.
    pub fn is_reviving(&self) -> bool {
        let end = Timestamp(self.revives_until_ms.load(Ordering::Relaxed));
        (end.saturating_sub(REVIVAL + CORRECTION_MAX)..end).contains(&self.now())
    }

    /// The current time.
    pub fn now(&self) -> Timestamp {
        self.clock.now().max(Timestamp(self.floor_ms.load(Ordering::Relaxed)))
    }
}

impl std::fmt::Debug for ValidityClock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("ValidityClock").field(&self.now()).finish()
    }
}

/// `time` for rustls.
pub fn unix_time(time: Timestamp) -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_millis(time.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_time_corrects_a_reset_clock() {
        let far = Timestamp(SystemClock.now().0 + 1_000_000);
        let clock = ValidityClock::new(Arc::new(SystemClock), far);
        assert_eq!(clock.now(), far);
        clock.raise(Timestamp(far.0 + 5));
        clock.raise(Timestamp(1));
        assert_eq!(clock.now(), Timestamp(far.0 + 5));
    }
}
