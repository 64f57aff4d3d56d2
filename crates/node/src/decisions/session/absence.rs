//! How a leader counts the absence of a robot that may continue a job while disconnected (`onDisconnect: finish`).
//!
//! Why no two robots act for such a job (promise 2). Let `s` be the time when the robot sent its last confirmed
//! heartbeat in the session of its assignment.
//! - The robot acts until `s` + limit on its own clock, and never after its own restart.
//! - A leader counts only while that session can never be renewed: it expired on this leader's clock (which started no
//!   earlier than `s`); or this leader never received a heartbeat of it and the waiting period of a new leader is over
//!   (no earlier leader renewed it later); or the node has opened a newer session. Then only a committed
//!   [`Action::Rebind`] renews the right. It starts the next absence at zero *before* any heartbeat of the new session
//!   is confirmed with the job. So the committed absence never exceeds the time since `s`.
//! - A new leader continues from the committed value. It starts counting when it finds the session ended, which is
//!   later than that commit. So the sum never exceeds the time since `s` either.
//! - The leader reassigns the job only after the limit + 1 %, the margin between clocks. Its command is void if the
//!   absence has another number by then.
//!
//! So when the job may be reassigned, at least the limit has passed since `s` on the robot's clock.
//!
//! [`Action::Rebind`]: fleet_model::command::Action::Rebind

use std::time::Duration;

use fleet_core::BootInstant;
use fleet_core::timing::Timing;
use fleet_model::jobs::record::Absence;
use serde::{Deserialize, Serialize};

/// Number of steps in which an absence is committed.
const STEPS: u32 = 20;

/// A holder that may continue its job while disconnected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Finishing {
    /// How long it may continue after its last confirmation.
    pub within: Duration,
    /// The committed absence when this was read.
    pub absence: Absence,
}

/// The reaction to an absence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AbsenceAction {
    /// Nothing.
    Nothing,
    /// Commit it.
    Commit(Absence),
    /// The limit is reached; the job may be reassigned.
    Expired(Absence),
}

/// Measures a running absence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct AbsenceTimer {
    since: BootInstant,
    /// The elapsed time at the last commit.
    committed: Duration,
}

impl AbsenceTimer {
    /// Starts measuring at `now`.
    pub(super) fn begin(finishing: Finishing, now: BootInstant) -> Self {
        Self { since: now, committed: Duration::from_millis(finishing.absence.elapsed_ms) }
    }

    /// The elapsed time of the absence.
    pub(super) fn elapsed(&self, finishing: Finishing, now: BootInstant) -> Duration {
        Duration::from_millis(finishing.absence.elapsed_ms).saturating_add(now.saturating_since(self.since))
    }

    /// The action due at `now`.
    pub(super) fn due(&mut self, finishing: Finishing, now: BootInstant) -> AbsenceAction {
        let elapsed = self.elapsed(finishing, now);
        let elapsed_ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX);
        let absence = Absence { elapsed_ms, ..finishing.absence };
        if elapsed >= Timing::finish_within_at_leader(finishing.within) {
            return AbsenceAction::Expired(absence);
        }
        if elapsed.saturating_sub(self.committed) >= finishing.within / STEPS {
            self.committed = elapsed;
            return AbsenceAction::Commit(absence);
        }
        AbsenceAction::Nothing
    }
}
