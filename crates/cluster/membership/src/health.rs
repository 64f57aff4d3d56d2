//! Local health, after Lifeguard (Dadgar et al.). A node whose own timers fire late also processes replies late. It
//! therefore waits longer before it declares a suspect down.
//!
//! A pure function of the measured lateness; it reads no clock.

use std::time::Duration;

/// Lateness below this is normal on a busy machine.
const LATE_FROM: Duration = Duration::from_millis(50);
/// Each step of this length raises the score by one.
const LATE_STEP: Duration = Duration::from_millis(100);
/// How long timers must be punctual before the score drops by a quarter.
const PUNCTUAL_PERIOD: Duration = Duration::from_secs(1);
/// Increase of the suspicion timeout per point, percent. Slight load must not delay failure detection beyond its limit.
const PERCENT_PER_POINT: u32 = 25;
/// Maximum score: the suspicion timeout is eight times as long.
const SCORE_MAX: u32 = 28;

/// The health score of this node, from 0 (healthy) to 28.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LocalHealth {
    score: u32,
    punctual_since: Duration,
    blocked: Duration,
}

impl LocalHealth {
    /// Records that the earliest due timer fired `late` at `now`.
    pub fn observe(&mut self, now: Duration, late: Duration) {
        if late >= LATE_FROM {
            let steps = u32::try_from(late.as_millis() / LATE_STEP.as_millis()).unwrap_or(SCORE_MAX);
            self.score = self.score.saturating_add(1).saturating_add(steps).min(SCORE_MAX);
            self.punctual_since = now;
            self.blocked = self.blocked.saturating_add(late);
        } else if self.score > 0 && now.saturating_sub(self.punctual_since) >= PUNCTUAL_PERIOD {
            self.score -= (self.score / 4).max(1);
            self.punctual_since = now;
        }
    }

    /// The suspicion timeout in percent of a healthy node's timeout.
    pub fn suspicion_percent(&self) -> u32 {
        100 + self.score * PERCENT_PER_POINT
    }

    /// Total time during which this node was blocked.
    pub fn blocked(&self) -> Duration {
        self.blocked
    }

    /// When a suspicion ends that began at `began`, with [`Self::blocked`] at `blocked_before` and a normal timeout of
    /// `suspicion`. Time during which this node was blocked does not count against the suspect.
    pub fn suspicion_end(&self, began: Duration, blocked_before: Duration, suspicion: Duration) -> Duration {
        began + suspicion * self.suspicion_percent() / 100 + self.blocked.saturating_sub(blocked_before)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn millis(value: u64) -> Duration {
        Duration::from_millis(value)
    }

    #[test]
    fn suspicion_timeout_grows_and_shrinks_with_lateness() {
        let mut health = LocalHealth::default();
        health.observe(millis(100), millis(10));
        assert_eq!((health.suspicion_percent(), health.blocked()), (100, millis(0)));
        health.observe(millis(200), millis(60));
        assert_eq!(health.suspicion_percent(), 125);
        health.observe(millis(1_000), millis(620));
        assert_eq!((health.suspicion_percent(), health.blocked()), (300, millis(680)));
        health.observe(millis(1_900), millis(0));
        assert_eq!(health.suspicion_percent(), 300, "timers were not punctual for long enough");
        health.observe(millis(2_000), millis(0));
        assert_eq!(health.suspicion_percent(), 250);
        for second in 3..10 {
            health.observe(millis(second * 1_000), millis(0));
        }
        assert_eq!(health.suspicion_percent(), 100);
    }

    #[test]
    fn late_timers_extend_a_running_suspicion() {
        let mut health = LocalHealth::default();
        health.observe(millis(500), millis(90));
        let blocked_before = health.blocked();
        let end = |health: &LocalHealth| health.suspicion_end(millis(10_000), blocked_before, millis(1_000));
        assert_eq!(end(&health), millis(11_250), "an earlier delay extends it slightly");
        health.observe(millis(11_000), millis(400));
        assert_eq!(end(&health), millis(10_000 + 2_500 + 400), "a later delay extends it by the blocked time too");
    }

    #[test]
    fn suspicion_timeout_is_bounded() {
        let mut health = LocalHealth::default();
        health.observe(millis(1), Duration::MAX);
        health.observe(millis(2), Duration::MAX);
        assert_eq!(health.suspicion_percent(), 800);
    }
}
