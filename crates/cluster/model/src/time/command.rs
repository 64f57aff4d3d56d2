//! Commands about the site's time and its patience. Each names the state that it changes, so a repeat has no effect.

use fleet_core::{SessionId, Timestamp};
use serde::{Deserialize, Serialize};

/// A command about the site's time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TimeCommand {
    /// Adds the progress of the leader's monotonic clock. The first such command begins the site's timeline.
    Count {
        /// The time counted so far, milliseconds.
        from_ms: u64,
        /// The progress since then, milliseconds.
        added_ms: u64,
    },
    /// Ends the probation of a gap.
    AcceptGap {
        /// The end of the gap.
        to: Timestamp,
        /// Whether more than one clock has confirmed it.
        is_proven: bool,
    },
    /// Sets the site's time back to the time of this command. No other command can do that.
    SetBack {
        /// The site's time so far.
        from: Timestamp,
    },
    /// Notes that more than one clock has confirmed the site's time, and so all its earlier jumps.
    Confirm,
    /// Begins the site's timeline with a gap on probation, which ends at the time of this command.
    BeginAfterGap {
        /// The time of the log before the leader started.
        from: Timestamp,
    },
    /// Notes that the site begins or ceases to continue the time of its log, because no clock is believable.
    Guess {
        /// Whether it does so from now on.
        is_guess: bool,
    },
}

/// A command about slow machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PatienceCommand {
    /// Sets the factor of the times of elections and leases.
    Set {
        /// The factor.
        factor: u32,
        /// Number of earlier changes.
        changes: u64,
    },
    /// Notes that all leases with an earlier, larger factor have ended.
    EndLongerLeases {
        /// Number of changes so far.
        changes: u64,
    },
    /// Notes that a robot has opened a further session. So its process has outlived its earlier ones.
    Reopened(SessionId),
}
