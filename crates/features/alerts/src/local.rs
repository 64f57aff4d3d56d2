//! What each node notices without the log: jumps of its clock, and a site without a leader. Pure.

use std::time::Duration;

use fleet_core::{BootInstant, Timestamp};

use crate::alert::Alert;
use crate::labels::{ALERT_NAME, SEVERITY};

/// The smallest change of the wall clock that is a jump, seconds.
const JUMP_SECONDS_MIN: f64 = 30.0;
/// How long a jump is reported.
const JUMP_REPORTED: Duration = Duration::from_secs(15 * 60);

/// Compares the wall clock with the monotonic one.
#[derive(Debug, Default)]
pub struct ClockWatch {
    last: Option<(BootInstant, Timestamp)>,
    jump: Option<(BootInstant, f64)>,
}

impl ClockWatch {
    /// Takes a reading of both clocks. Returns the size of a recent jump in seconds, negative if it went back; otherwise 0.
    pub fn observe(&mut self, instant: BootInstant, now: Timestamp) -> f64 {
        if let Some((then, wall)) = self.last.replace((instant, now)) {
            let jump = (now.0 as f64 - wall.0 as f64) / 1_000.0 - instant.saturating_since(then).as_secs_f64();
            if jump.abs() >= JUMP_SECONDS_MIN {
                self.jump = Some((instant, jump.round()));
            }
        }
        self.jump.filter(|(at, _)| instant.saturating_since(*at) < JUMP_REPORTED).map_or(0.0, |(_, jump)| jump)
    }
}

/// Measures the time without a leader.
#[derive(Debug, Default)]
pub struct LeaderWatch {
    missing_since: Option<(BootInstant, Timestamp)>,
}

impl LeaderWatch {
    /// Notes whether the site has a leader. Returns the alert once it has had none for `alert_after`.
    pub fn observe(
        &mut self,
        has_leader: bool,
        alert_after: Duration,
        instant: BootInstant,
        now: Timestamp,
    ) -> Option<Alert> {
        if has_leader {
            self.missing_since = None;
            return None;
        }
        let (start, since) = *self.missing_since.get_or_insert((instant, now));
        let labels = [(ALERT_NAME, "NoLeader"), (SEVERITY, "critical")];
        (instant.saturating_since(start) >= alert_after).then(|| Alert {
            labels: labels.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
            summary: "The site has no leader".to_owned(),
            description: "It accepts no jobs until most of its voters are connected. Run `fleetctl doctor`.".to_owned(),
            since,
        })
    }
}
