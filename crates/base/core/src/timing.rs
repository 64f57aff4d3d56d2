//! Durations of a site's leases and elections, and the inequality behind promise 8.

use std::time::Duration;

/// A timing profile. All durations scale together. The default is [`Timing::LAN`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// How long voters ignore election requests after the last heartbeat of the leader (openraft's
    /// `election_timeout_max`).
    pub group_lease: Duration,
    /// Lower end of openraft's election timeout.
    pub election_min: Duration,
    /// Interval of the leader's heartbeats.
    pub group_heartbeat: Duration,
    /// Interval at which a voter checks whether to request an election.
    pub watchdog_tick: Duration,
    /// Extra delay per rank before a candidate requests an election, with at most three voters.
    pub rank_step_of_three: Duration,
    /// The same with more than three voters; shorter, so that the last candidate is still in time.
    pub rank_step_of_five: Duration,
    /// How long a robot may act without a response from the leader.
    pub robot_lease: Duration,
}

impl Timing {
    /// For nodes with good links to each other.
    pub const LAN: Self = Self {
        group_lease: Duration::from_millis(600),
        election_min: Duration::from_millis(500),
        group_heartbeat: Duration::from_millis(150),
        watchdog_tick: Duration::from_millis(100),
        rank_step_of_three: Duration::from_millis(150),
        rank_step_of_five: Duration::from_millis(100),
        robot_lease: Duration::from_millis(2_000),
    };
    /// The largest factor by which a site may lengthen these times: its *patience*.
    pub const PATIENCE_MAX: u32 = 30;
    /// Safety margin between the robot's clock and the leader's, percent of a lease.
    pub const CLOCK_MARGIN_PERCENT: u32 = 1;

    /// Time allowed for the failover steps other than timeouts: poll, vote, first entry, reconnect and response.
    /// `docs/reference/performance.md` has the measured values.
    pub const FAILOVER_WORK: Duration = Duration::from_millis(150);

    /// Extra delay per rank with `voters` voters.
    pub const fn rank_step(&self, voters: usize) -> Duration {
        if voters > 3 { self.rank_step_of_five } else { self.rank_step_of_three }
    }

    /// The same profile with all durations multiplied by `factor`.
    #[must_use]
    pub fn scaled(&self, factor: u32) -> Self {
        Self {
            group_lease: self.group_lease * factor,
            election_min: self.election_min * factor,
            group_heartbeat: self.group_heartbeat * factor,
            watchdog_tick: self.watchdog_tick * factor,
            rank_step_of_three: self.rank_step_of_three * factor,
            rank_step_of_five: self.rank_step_of_five * factor,
            robot_lease: self.robot_lease * factor,
        }
    }

    /// Interval of a robot's heartbeats: a fifth of its lease.
    pub const fn robot_heartbeat(&self) -> Duration {
        Duration::from_nanos(self.robot_lease.as_nanos() as u64 / 5)
    }

    /// The lease as the robot counts it: shorter by the clock margin.
    pub const fn robot_lease_at_robot(&self) -> Duration {
        Self::without_margin(self.robot_lease)
    }

    /// The time that has certainly passed on every clock while one clock counted `time`.
    pub const fn without_margin(time: Duration) -> Duration {
        Duration::from_nanos(time.as_nanos() as u64 / 100 * (100 - Self::CLOCK_MARGIN_PERCENT as u64))
    }

    /// How long the leader waits for a disconnected robot that may continue a job for `within`: longer by the clock
    /// margin.
    pub fn finish_within_at_leader(within: Duration) -> Duration {
        within.saturating_add(within.saturating_mul(Self::CLOCK_MARGIN_PERCENT) / 100)
    }

    /// The longest time a robot can be without a response after a leader dies, with `voters` voters: group lease,
    /// watchdog tick, the delay of the last rank, `work` for the remaining steps, and two heartbeats.
    pub fn leader_failover_max(&self, voters: usize, work: Duration) -> Duration {
        let ranks = u32::try_from(voters.saturating_sub(2)).unwrap_or(u32::MAX);
        let waiting = self.rank_step(voters).saturating_mul(ranks);
        self.group_lease + self.watchdog_tick + waiting + work + self.robot_heartbeat() * 2
    }

    /// Whether every robot keeps its lease when a leader dies (promise 8), with `work` for the steps other than
    /// timeouts.
    pub fn keeps_failover_promise(&self, voters: usize, work: Duration) -> bool {
        self.leader_failover_max(voters, work) < self.robot_lease_at_robot()
    }
}

/// The pause `first`, doubled `count` times, and at most `longest`.
pub fn doubled(first: Duration, count: u32, longest: Duration) -> Duration {
    first.saturating_mul(2_u32.saturating_pow(count)).min(longest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lan_profile_keeps_promise_8() {
        assert!(Timing::LAN.keeps_failover_promise(3, Duration::from_millis(200)));
        assert!(Timing::LAN.keeps_failover_promise(5, Timing::FAILOVER_WORK));
        let slow = Timing { rank_step_of_five: Timing::LAN.rank_step_of_three, ..Timing::LAN };
        assert!(!slow.keeps_failover_promise(5, Timing::FAILOVER_WORK));
        assert!(Timing::LAN.scaled(8).keeps_failover_promise(5, Timing::FAILOVER_WORK));
        let hasty = Timing { robot_lease: Duration::from_millis(1_000), ..Timing::LAN };
        assert!(!hasty.keeps_failover_promise(3, Duration::from_millis(200)));
    }

    #[test]
    fn robot_lease_ends_before_the_leaders() {
        assert_eq!(Timing::LAN.robot_lease_at_robot(), Duration::from_millis(1_980));
        assert_eq!(Timing::LAN.robot_heartbeat(), Duration::from_millis(400));
        assert_eq!(Timing::finish_within_at_leader(Duration::from_secs(600)), Duration::from_secs(606));
    }
}
