//! Decides when a node restarts within its process, and when the process gives up. Pure.

use std::time::Duration;

use fleet_core::timing::doubled;

/// Shortest pause before a restart within the process, so that a failing disk is not overloaded.
pub(super) const PAUSE_MIN: Duration = Duration::from_millis(500);
/// Longest pause.
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// The pause while the disk has no space at all. Each start would send the running calls again, and could not record their results.
/// Returning space ends the pause early.
const PAUSE_WITHOUT_SPACE: Duration = Duration::from_secs(10 * 60);
/// After a run of at least this length, earlier failures no longer count.
const WELL_AFTER: Duration = Duration::from_secs(60);
/// The number of failures in a row at which the process exits. The pauses between them add up to 45 seconds.
pub(super) const FAILURES_MAX: u32 = 8;

/// The reason for a restart.
#[derive(Clone, Copy, Debug)]
pub(super) enum Reason {
    /// Nothing failed.
    Request,
    /// The disk is still full.
    NoSpace,
    /// The disk was full, or has a little space now. A new process would not help.
    FullDisk {
        /// Whether the node had started, and the disk had its reserve before or after the run.
        had_space: bool,
    },
    /// Any other failure of the store, of the group or of the start.
    Failure,
}

/// The decision after a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    RestartAfter(Duration),
    Exit { failures: u32 },
}

/// The recent runs.
#[derive(Debug, Default)]
pub(super) struct Restarts {
    /// Short runs in a row. Each doubles the pause.
    short_runs: u32,
    /// Failures in a row that a full disk does not explain.
    failures: u32,
}

impl Restarts {
    /// The decision after a run in which the node was up for `length`.
    pub(super) fn after(&mut self, reason: Reason, length: Duration) -> Next {
        if matches!(reason, Reason::NoSpace) {
            *self = Self::default();
            return Next::RestartAfter(PAUSE_WITHOUT_SPACE);
        }
        if length >= WELL_AFTER || matches!(reason, Reason::FullDisk { had_space: true }) {
            *self = Self::default();
        }
        self.failures = if matches!(reason, Reason::Failure) { self.failures + 1 } else { 0 };
        if self.failures >= FAILURES_MAX {
            return Next::Exit { failures: self.failures };
        }

        let pause = doubled(PAUSE_MIN, self.short_runs, PAUSE_MAX);
        self.short_runs = self.short_runs.saturating_add(1);
        Next::RestartAfter(pause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decisions(reason: Reason, length: Duration, count: u32) -> Vec<Next> {
        let mut restarts = Restarts::default();
        (0..count).map(|_| restarts.after(reason, length)).collect()
    }

    #[test]
    fn pauses_grow_until_the_process_exits() {
        let pauses = [500, 1_000, 2_000, 4_000, 8_000, 15_000, 15_000];
        let mut expected = pauses.map(|ms| Next::RestartAfter(Duration::from_millis(ms))).to_vec();
        expected.push(Next::Exit { failures: FAILURES_MAX });
        assert_eq!(decisions(Reason::Failure, Duration::ZERO, FAILURES_MAX), expected);
    }

    #[test]
    fn full_disk_and_requests_never_end_the_process() {
        for reason in [Reason::Request, Reason::FullDisk { had_space: false }] {
            assert_eq!(decisions(reason, Duration::ZERO, 100).pop(), Some(Next::RestartAfter(PAUSE_MAX)));
        }
    }

    #[test]
    fn node_that_worked_in_between_restarts_at_once() {
        let at_once = [Next::RestartAfter(PAUSE_MIN); 100];
        assert_eq!(decisions(Reason::Failure, WELL_AFTER, 100), at_once);
        assert_eq!(decisions(Reason::FullDisk { had_space: true }, Duration::ZERO, 100), at_once);
    }
}
