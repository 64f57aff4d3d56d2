//! Slows gossip down while replies are late.
//!
//! A late reply causes a suspicion, which every node passes on. If the nodes share a machine or a line, these packets delay
//! further replies, and the overload would never end. A dead node sends no late replies, so it is detected as fast as before.

use std::time::Duration;

use super::Swim;
use super::rest::Reply;
use crate::metadata::is_small_site;
use crate::profile::Profile;

const FACTOR_MAX: u32 = 8;
/// A third of the usual deadline. A reply within a third of the current one shows that a shorter one is enough.
const PROMPT_WITHIN: Duration = Duration::from_millis(50);

/// How many times longer than usual the intervals and deadlines are.
#[derive(Debug)]
pub(super) struct Pace {
    factor: u32,
}

impl Pace {
    pub(super) const USUAL: Self = Self { factor: 1 };

    pub(super) fn slow_down(&mut self) {
        self.factor = (2 * self.factor).min(FACTOR_MAX);
    }

    pub(super) fn note(&mut self, reply: Reply) {
        match reply {
            Reply::Late => self.slow_down(),
            Reply::After(time) if time <= PROMPT_WITHIN * self.factor => self.factor = (self.factor - 1).max(1),
            Reply::After(_) => {}
        }
    }
}

impl Swim {
    /// The factor that applies now. A small site and the ring between sites send too little to cause an overload.
    pub(super) fn pace_factor(&self) -> u32 {
        if self.profile == Profile::Lan && !is_small_site(self.members()) { self.pace.factor } else { 1 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pace_settles_where_the_replies_are_in_time() {
        for (round_trip_ms, factor) in [(1, 1), (90, 1), (180, 3), (600, 8)] {
            let mut pace = Pace::USUAL;
            (0..5).for_each(|_| pace.note(Reply::Late));
            (0..20).for_each(|_| pace.note(Reply::After(Duration::from_millis(round_trip_ms))));
            assert_eq!(pace.factor, factor, "{round_trip_ms} ms");
        }
    }
}
