//! A leader that steps down. Pure.
//!
//! openraft cannot transfer leadership. So the leader stops serving and falls silent, and the other voters elect a successor
//! as after a failure. If they elect none, it leads again.

use std::time::Duration;

use fleet_core::BootInstant;

/// How long the leader is silent: enough for several rounds of an election.
const SILENCE: Duration = Duration::from_secs(4);
/// Time between two attempts in one term, so that a site without a successor stays available.
const AGAIN_AFTER: Duration = Duration::from_secs(60);

/// The last attempt to step down: its term and time.
#[derive(Debug, Default)]
pub(crate) struct Handover(Option<(u64, BootInstant)>);

impl Handover {
    /// Starts an attempt, unless one in `term` was recent. Returns whether it did.
    pub(crate) fn begin(&mut self, term: u64, now: BootInstant, patience: u32) -> bool {
        let begins = !self.is_within(AGAIN_AFTER * patience, term, now);
        if begins {
            self.0 = Some((term, now));
        }
        begins
    }

    /// Whether the leader of `term` must not serve or send entries at `now`.
    pub(crate) fn is_silent(&self, term: u64, now: BootInstant, patience: u32) -> bool {
        self.is_within(SILENCE * patience, term, now)
    }

    fn is_within(&self, span: Duration, term: u64, now: BootInstant) -> bool {
        self.0.is_some_and(|(of, at)| of == term && now.saturating_since(at) < span)
    }
}
