//! Reports the leases that a robot has lost lately.
//!
//! The robot counts them itself. Leases are lost while leaders change, and a new leader has no history of a counter.

use std::collections::VecDeque;
use std::time::Duration;

use fleet_core::BootInstant;

/// How long a loss counts.
const REPORTED: Duration = Duration::from_secs(15 * 60);

/// The times of the recent losses. A session lasts at least a lease, so there are few.
#[derive(Debug, Default)]
pub(super) struct LostLeases(VecDeque<BootInstant>);

impl LostLeases {
    pub(super) fn note(&mut self, now: BootInstant) {
        self.0.push_back(now);
        self.report();
        tracing::warn!(
            recent = self.0.len(),
            "the robot has lost its lease; if that repeats on slow machines, run `fleetctl site patience 5`"
        );
    }

    pub(super) fn forget_old(&mut self, now: BootInstant) {
        if self.0.front().is_some_and(|at| now.saturating_since(*at) >= REPORTED) {
            self.0.pop_front();
        }
        self.report();
    }

    fn report(&self) {
        metrics::gauge!("fleet_robot_leases_lost").set(self.0.len() as f64);
    }
}
